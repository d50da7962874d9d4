"""Have a release write a small example of each stored format, and the values that it reads in them.

    git worktree add ../release COMMIT
    python tests/migrations/write_examples.py ../release tests/migrations/examples/3.1.zip

The release trains tiny networks on simulated balls, for a few minutes. Never write the examples of
a release again with other code.
"""

import os
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

import nibabel
import numpy as np
import yaml

VALUES = "values.npz"

_SIDE_VOX = 24
_TRAINING = {"budget": None, "crop_vox": [16, 16, 16], "max_steps": 2, "batch_size": 2}
_CLASSIFY = {"name": "classification", "label": "class"}
_STACK = {"channels": [2, 4], "strides": [2, 2]}
_ATTENTION = {"width": 6, "depth": 1, "num_heads": 2}
_EXPERIMENTS = {
    "segmenter": {
        "network": {"name": "compact_unet", "channels": [4, 4]},
        "max_steps": 60,
        "optimizer": {"learning_rate": 0.01},
    },
    "classifier": {"task": _CLASSIFY, "network": {"name": "class_map", **_STACK}},
}
# The networks that the next release replaced.
_NETWORKS_OF_3_0 = {
    "bixnas": {"channels": [2, 2, 3]},
    "mctrans": {"channels": [2, 2, 3], **_ATTENTION},
    "normalized_inputs": {"channels": [2, 3], "normaliser_channels": [2, 2]},
    "prob_unet": {"channels": [2, 3], "latent_channels": [2], "num_latents": 2},
    "transfuse": {"channels": [2, 3], **_ATTENTION},
    "xprotonet": {"num_prototypes": 2, "width": 4, **_STACK},
}


def write_examples(release: Path, archive: Path) -> None:
    """Run this script again under a checkout's code, in an empty folder."""
    folders = [release / "scripts", release, release / "tests" / "helpers"]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, folders))}
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, Path(__file__).resolve(), archive]
        subprocess.run(command, cwd=folder, env=environment, check=True)


def _write_here(archive: Path) -> None:
    from shard_factory import make_shard
    from stored_values import IMAGE, STUDY, example_files, read_values

    from quorum import __version__

    _write_balls(Path("balls"))
    IMAGE.write_bytes(Path("balls/images", IMAGE).read_bytes())
    make_shard(Path("cubes.h5"), 2, shape=(6, 8, 8), radii_mm=[2, 3])
    if __version__.startswith("1.0"):
        _make_shard_of_1_0(STUDY)
        examples = [(path, read) for path, read in example_files() if path.suffix == ".h5"]
    else:
        _run_study(STUDY, has_former_networks=__version__.startswith("3.0"))
        _write_small_files(STUDY)
        examples = list(example_files())

    np.savez(VALUES, allow_pickle=False, **read_values(examples))
    files = [each for path, _ in examples for each in (path, *path.glob("*")) if each.is_file()]
    tables = [*STUDY.glob("split_patients/splits.csv*"), *STUDY.glob("plan_shards/shards.csv*")]
    with zipfile.ZipFile(archive, "w", zipfile.ZIP_LZMA) as zipped:
        for file in [*files, *tables, IMAGE, VALUES]:
            zipped.write(file)


def _write_balls(folder: Path) -> None:
    """Write ten volumes with two readers' masks of a ball and a cube.

    In case8, the cube is one voxel, which resampling loses. In case9, it is absent.
    """
    for number in range(10):
        center = np.reshape([9 + number % 3, 10, 9 + number // 3], (3, 1, 1, 1))
        distance = np.linalg.norm(np.indices((_SIDE_VOX,) * 3) - center, axis=0)
        cube_end = {8: 17, 9: 16}.get(number, 22)
        volumes = {}
        for reader, radius in (("ann", 5), ("bob", 6)):
            mask = (distance < radius).astype(np.int16)
            mask[16:cube_end, 16:cube_end, 16:cube_end] = 2
            volumes[f"masks/{reader}"] = mask
        # With the same background, shifted balls would count as duplicates.
        blocks = np.random.default_rng(number).integers(0, 200, (6, 6, 6), np.int16)
        background = np.kron(blocks, np.ones((_SIDE_VOX // 6,) * 3, np.int16))
        volumes["images"] = 300 * volumes["masks/ann"] + background
        for name, values in volumes.items():
            (folder / name).mkdir(parents=True, exist_ok=True)
            nibabel.Nifti1Image(values, np.eye(4)).to_filename(
                folder / name / f"case{number}.nii.gz"
            )
    rows = [f"case{number},{'benign' if number % 2 else 'malignant'}\n" for number in range(10)]
    (folder / "labels.csv").write_text("".join(["case,class\n", *rows]))
    patterns = {"images": "images/{case}.nii.gz", "masks": "masks/{reader}/{case}.nii.gz"}
    (folder / "quorum.yaml").write_text(yaml.safe_dump(patterns))


def _make_shard_of_1_0(study: Path) -> None:
    """Call the step by hand, since its rule would record the data's absolute path."""
    from quorum.steps.make_samples import SamplesConfig, make_samples

    assignment = study / "plan_shards/shard00.parquet"
    _train([assignment])
    make_samples(
        assignment=assignment,
        description=study / "list_samples/description.json",
        out_shard=study / "make_samples/shard00.h5",
        out_samples=Path("samples.csv"),
        out_structure_agreement=Path("agreement.csv"),
        out_dropped=Path("dropped.csv"),
        config=SamplesConfig(shape_vox=None, spacing_mm=(2, 2, 2)),
    )


def _run_study(study: Path, *, has_former_networks: bool) -> None:
    experiments = dict(_EXPERIMENTS)
    if has_former_networks:
        for name, settings in _NETWORKS_OF_3_0.items():
            experiments[name] = {"network": {"name": name, **settings}}
        experiments["prob_unet"] |= {"target": "random_reader"}
        experiments["xprotonet"] |= {"task": _CLASSIFY | {"name": "prototypes"}}
    Path("config/experiments").mkdir(parents=True)
    for name, changes in experiments.items():
        Path(f"config/experiments/{name}.yaml").write_text(yaml.safe_dump(_TRAINING | changes))

    models = {name: study / f"train_model/{name}/fold0_seed0/model.pt" for name in experiments}
    targets = [
        *models.values(),
        study / "predict_samples/segmenter/fold0_seed0.h5",
        study / "explain_predictions/classifier/fold0_seed0.h5",
        study / "freeze_plan/plan.json",
    ]
    _train(targets, f"experiments=[{', '.join(experiments)}]", "run_folds=[0]")

    from quorum.cli.export_onnx import export_onnx

    export_onnx(models=[models[name] for name in _EXPERIMENTS], out_folder=Path("exported"))


def _train(targets: list[Path], *settings: str) -> None:
    config = ["plan_shards={num_shards: 1}", "make_samples={spacing_mm: [2, 2, 2]}", *settings]
    flags = ["--data", "balls", "--cores", "1", "--config", *config]
    subprocess.run([sys.executable, "-m", "quorum", "train", *targets, *flags], check=True)


def _write_small_files(study: Path) -> None:
    from quorum.data.datasets.lidc.latent import Latent, write_latent
    from quorum.results.evaluation.analysis_plan import log_test_set_access, read_frozen_plan

    latent = Latent(np.eye(3, dtype=bool)[None], (1, 2, 3))
    write_latent(Path("latent.h5"), {"nodule": latent}, z_mm=[0, 2.5], seed=0)
    frozen = read_frozen_plan(study / "freeze_plan/plan.json")
    predictions = study.glob("predict_samples/*/*.h5")
    log_test_set_access(Path("accesses"), "segmenter", predictions=predictions, frozen=frozen)


if __name__ == "__main__":
    paths = [Path(argument).resolve() for argument in sys.argv[1:]]
    if len(paths) == 2:
        write_examples(*paths)
    else:
        _write_here(*paths)
