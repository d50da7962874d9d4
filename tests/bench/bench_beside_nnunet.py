"""CPU time per CT beside nnU-Net's: from the folder to a shard, and from a scan to its mask file.

    make env-nnunet
    python tests/bench/bench_beside_nnunet.py build/beside    # about 10 CPU minutes, and 10 GB

The CTs are noisy, and have 512 x 512 x 300 voxels and 15 organs. Both tools resample them to the
same voxel size, on one thread, and predict with the same stand-in network and crop, without
mirroring. Each keeps its own interpolation and overlap of windows. Starting Python doesn't count.
A second call measures only Quorum again.
"""

import argparse
import contextlib
import json
import shutil
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from unittest import mock

import numpy as np
import SimpleITK as sitk
from bench_real_size import make_scan
from time_nnunet import CASE, DATASET, SPACING_MM, StandIn

from quorum.cli.predict import predict
from quorum.learning.training.model_files import TrainedModel

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "helpers"))

import steps_in_process  # noqa: E402

NUM_LABELS = 15
PIXEL_MM = {CASE: 0.76, "ct1": 0.82}
# This only has to give a model's file. The crop is nnU-Net's for these CTs.
TRAINING = {
    "network": {"name": "dynunet", "channels": [2, 2, 2], "strides": [[1] * 3, [2] * 3, [2] * 3]},
    "crop_vox": [96, 160, 128],
    "training_crop_vox": [16, 16, 16],
    "batch_size": 2,
    "max_steps": 1,
    # nnU-Net's post-processing is a command of its own, which isn't timed either.
    "largest_component": [],
}
UP_TO_SHARDS = ("list_samples", "plan_shards", "make_samples", "check_samples")


def write_folder(work: Path, shape: tuple[int, ...]) -> None:
    """Write the CTs in nnU-Net's layout, and each label's HU for the stand-in network."""
    for seed, (name, pixel_mm) in enumerate(PIXEL_MM.items()):
        hu, labels = make_scan(shape, NUM_LABELS, seed)
        for stem, array in ((f"imagesTr/{name}_0000", hu), (f"labelsTr/{name}", labels)):
            image = sitk.GetImageFromArray(array)
            image.SetSpacing((pixel_mm, pixel_mm, SPACING_MM[0]))
            path = work / DATASET / f"{stem}.nii.gz"
            path.parent.mkdir(parents=True, exist_ok=True)
            sitk.WriteImage(image, path)
    is_body = hu > -500
    label_hu = [hu[is_body & (labels == label)].mean() for label in range(NUM_LABELS + 1)]
    np.save(work / "label_hu.npy", np.float32(label_hu))
    description = {
        "channel_names": {"0": "CT"},
        "labels": {"background": 0} | {f"organ{k}": k for k in range(1, NUM_LABELS + 1)},
        "numTraining": len(PIXEL_MM),
        "file_ending": ".nii.gz",
    }
    (work / DATASET / "dataset.json").write_text(json.dumps(description))


def time_steps(work: Path) -> dict[str, float]:
    """Call a study's steps up to its model; return the CPU time per CT of `UP_TO_SHARDS` [s]."""
    seconds = Counter()
    call = steps_in_process._call

    def timed_call(command: steps_in_process.Command) -> None:
        began = time.process_time()
        call(command)
        seconds[command.rule] += (time.process_time() - began) / len(PIXEL_MM)

    (work / "splits.json").write_text(json.dumps([{"train": ["ct1"], "val": [CASE]}]))
    settings = {
        "source": {"splits": str(work / "splits.json"), "joins_copies": False},
        "make_samples": {"spacing_mm": SPACING_MM},
        "train_model": TRAINING,
    }
    blocks = [f"{block}={json.dumps(values)}" for block, values in settings.items()]
    model = f"results/studies/{DATASET}/train_model/unet/fold0_seed0/model.pt"
    flags = [model, "--data", DATASET, "--cores", "1", "--config", *blocks]
    with contextlib.chdir(work), mock.patch.object(steps_in_process, "_call", timed_call):
        steps_in_process.call_steps(flags, skipped_rules=())
    return {rule: seconds[rule] for rule in UP_TO_SHARDS}


def time_prediction(work: Path) -> float:
    """Return the CPU time of `quorum predict` for one CT, with its tables and its page [s]."""

    def stand_in(model: TrainedModel, _device: object = None) -> StandIn:
        low, high = model.settings.intensity_window
        return StandIn(work, (low + high) / 2, (high - low) / 2, first_label=1)

    began = time.process_time()
    with mock.patch.object(TrainedModel, "load_network", stand_in):
        predict(
            images=work / DATASET / "imagesTr" / f"{CASE}_0000.nii.gz",
            models=list(work.glob("results/**/train_model/*/*/model.pt")),
            out_folder=work / "results" / "predicted",
            overwrite=True,
            threads=1,
        )
    return time.process_time() - began


def print_stages(tool: str, seconds: dict[str, float]) -> None:
    print(f"{tool}: " + ", ".join(f"{stage} {value:.1f} s" for stage, value in seconds.items()))


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("work", type=Path, help="a folder for the CTs and the results")
    parser.add_argument("--shape", type=int, nargs=3, default=(300, 512, 512), help="z, y and x")
    parser.add_argument("--nnunet-python", type=Path, default=ROOT / ".venv-nnunet/bin/python")
    options = parser.parse_args()
    work = options.work.resolve()
    if not (work / DATASET / "dataset.json").exists():
        work.mkdir(parents=True)
        write_folder(work, options.shape)
    shutil.rmtree(work / "results", ignore_errors=True)
    ours = time_steps(work) | {"predict": time_prediction(work)}
    print_stages("Quorum", ours)
    if not (work / "nnunet.json").exists():
        script = Path(__file__).with_name("time_nnunet.py")
        subprocess.run([options.nnunet_python, script, work], check=True)
    theirs = json.loads((work / "nnunet.json").read_text())
    print_stages("nnU-Net", theirs)

    print(f"from a scan to its mask: {ours.pop('predict') / theirs.pop('predict'):.2f}")
    print(f"from the folder to a shard: {sum(ours.values()) / sum(theirs.values()):.2f}")
    (our_file,) = work.glob(f"results/predicted/**/{CASE}*.nii.gz")
    files = (our_file, work / "nnunet" / f"{CASE}.nii.gz")
    first, second = (sitk.GetArrayFromImage(sitk.ReadImage(file)) for file in files)
    print(f"equal labels in the two masks: {(first == second)[(first | second) > 0].mean():.1%}")


if __name__ == "__main__":
    main()
