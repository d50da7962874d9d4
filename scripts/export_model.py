"""Export a trained network as a self-contained MONAI bundle, and as ONNX.

Reads
    --results  the results folder: train_model/<experiment>/fold<fold>_seed<seed>/model.pt
               and record.json
Writes
    --out-bundle     a folder: configs/inference.json and metadata.json, models/model.pt (weights)
                     and model.onnx, docs/README.md and onnx.json, scripts (the network's code),
                     LICENSE. To run it from that folder:
                     python -m monai.bundle run --config_file configs/inference.json
                     --image scan.nii.gz --point_lps_mm "[x,y,z]"
Method
    torch.onnx exports, onnxruntime runs on the CPU; the error is the largest difference on a crop
    of noise. For an ensemble, export each run and average the probabilities; masks:
    export_masks.py --ensemble.
Source
    MONAI bundle specification (docs.monai.io)
"""

import importlib.metadata
import json
import shutil
from pathlib import Path

import torch

from quorum.core.code_digest import SCRIPTS, code_digest, collect_imports
from quorum.core.command import LOG, make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.model_files import read_model
from quorum.core.run_files import read_record, require_packages, run_file, run_name
from quorum.export.onnx import export_onnx
from quorum.prediction.predict import fitted_network
from quorum.prediction.regions import refuse_unfit
from quorum.report.cards import environment
from quorum.tasks.segmentation.targets import num_heads


def refuse_other_code(record: dict):
    """Raise an InputError if the model was trained with different code."""
    theirs, ours = record.get("made_by", {}).get("code_digest"), code_digest("train_model")
    if theirs != ours:
        raise InputError(
            f"the model was trained with different code (digest {theirs}, now {ours})",
            "the code that trained the model, so that its network is the same",
            "train it again, or pass --other-code if the network's file hasn't changed",
        )


def bundle_texts(model: dict, record: dict) -> dict:
    """Return the texts of a bundle by path, from the templates in workflow/handover/bundle."""
    templates = environment()
    templates.filters["json"] = json.dumps
    templates.globals["version_of"] = importlib.metadata.version
    answer = record.get("answer", {}) if model["settings"]["has_validation_fold"] else {}
    values = {
        "temperature": 1.0,
        **model,
        "num_outputs": num_heads(model["settings"]["target"]),
        "dice": answer.get("validation_dice"),
        "not_for_care": "Research only: not a medical device, not for diagnosis.",
    }
    return {
        path: templates.get_template(f"bundle/{path.rpartition('/')[2]}.j2").render(values) + "\n"
        for path in ("configs/inference.json", "configs/metadata.json", "docs/README.md")
    }


def write_bundle(model: dict, record: dict, folder: Path, threads: int) -> dict:
    """Write the bundle's files into an empty folder; return the comparison with ONNX."""
    LOG.info("device: cpu (models are always exported there)")
    network = fitted_network(model)
    for name in ("configs", "models", "docs"):
        (folder / name).mkdir()
    # Named as in the bundle's ProbabilityNetwork.
    torch.save(network.state_dict(prefix="network."), folder / "models" / "model.pt")
    crop, path = model["settings"]["crop_vox"], folder / "models" / "model.onnx"
    onnx = export_onnx(network, path, (1, *crop), threads, model.get("temperature", 1.0))
    comparison = {**onnx, "threads": threads, "crop_vox": list(crop)}
    texts = {"docs/onnx.json": json.dumps(comparison, indent=2) + "\n"}
    for name, text in (texts | bundle_texts(model, record)).items():
        (folder / name).write_text(text, encoding="utf-8")
    # The parts of this project that the bundle imports, and its network.
    own = SCRIPTS / f"quorum/networks/{model['settings']['network']['name']}.py"
    for path in collect_imports([SCRIPTS / "quorum/export/bundle_parts.py", own]):
        target = folder / "scripts" / path.relative_to(SCRIPTS)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, target)
    shutil.copyfile(SCRIPTS.parent / "LICENSE", folder / "LICENSE")
    return onnx


def main(argv=None):
    """Read the run, write the bundle."""
    flags = "results=results experiment=unet3d fold=0 seed=0 threads=1"
    parser = make_parser(__doc__, flags, outputs="bundle")
    parser.add_argument("--other-code", action="store_true", help="accept a model of other code")
    args = parser.parse_args(argv)
    require_packages("onnx", "onnxruntime", "onnxscript", "ignite")
    torch.set_num_threads(args.threads)
    name = run_name(args.fold, args.seed)
    run = run_file(args.results, "train_model", args.experiment, name=name)
    model, record = read_model(run / "model.pt"), read_record(run / "record.json")
    refuse_unfit(model)
    if model.get("encoder"):
        raise InputError(f"{args.experiment} also sees an encoder's features", "a network alone",
                         "export an experiment that doesn't start from an encoder")  # fmt: skip
    if not args.other_code:
        refuse_other_code(record)
    with write_whole_folder(args.out_bundle) as folder:
        onnx = write_bundle(model, record, folder, args.threads)
    LOG.info("bundle of %s: %s", args.experiment, json.dumps(onnx))


if __name__ == "__main__":
    run_command(main)
