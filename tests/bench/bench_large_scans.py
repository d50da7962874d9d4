"""Peak memory of every job on scans with 100 labels, and the time to read crops of their labels.

    python tests/bench/bench_large_scans.py                        # about 40 CPU minutes, on Linux
    python tests/bench/bench_large_scans.py --shape 150 128 128    # a trial

It writes two synthetic CTs of 512 x 512 x 600 voxels. `quorum train --data` makes samples of them
at full resolution, trains a small network on one for a few steps, and predicts, scores and reports
the other, which then goes through `quorum predict`. The two differ in spacing, so both are
resampled. That network learns too little to mark many labels, so its masks are then replaced by the
true ones, shifted, and are scored and reported again.

No job should take more than 8 GB, nor more than the `mem_mb` that its rule requests. A batch of
crops with 100 labels should take at most twice as long to read as one with a single label.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import h5py
import numpy as np
import pandas as pd
import SimpleITK as sitk
import torch
from scipy.spatial import KDTree

from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.label_map import LabelMap
from quorum.learning.training.batches import clip_starts, fixed_spec
from quorum.learning.training.crops import read_crops
from quorum.learning.training.store import StreamedStore

ROOT = Path(__file__).resolve().parents[2]
CROP_VOX = (128, 128, 128)
SPACINGS_MM = {"learned": (0.78, 0.78, 1.0), "held_out": (0.82, 0.82, 1.05)}
SAMPLE_SPACING_MM = (1.025, 0.8, 0.8)
TRAINING = {
    "network": {"name": "dynunet", "channels": [4, 8, 16], "strides": [[1] * 3, [2] * 3, [2] * 3]},
    "crop_vox": [64, 64, 64],
    "training_crop_vox": [16, 16, 16],
    "batch_size": 2,
    "optimizer": {"name": "adamw", "learning_rate": 0.1},
    "max_steps": 150,
    "validate_every_steps": 150,
}
# At its exit, a process records the kernel's high-water mark of its memory, and its CPU time.
RECORDER = """
import atexit, pathlib, re, sys, time

@atexit.register
def record():
    program = pathlib.Path(sys.argv[0])
    name = program.stem
    if name == "__main__":
        name = "quorum " + sys.argv[1] if program.parent.name == "quorum" else program.parent.name
    peak_kib = re.search(r"VmHWM:\\s+(\\d+)", pathlib.Path("/proc/self/status").read_text())[1]
    with open({path!r}, "a") as table:
        print(name, int(peak_kib) * 1024 / 1e6, time.process_time(), sep=",", file=table)
"""


def make_scan(shape: Sequence[int], num_labels: int, seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Return a noisy CT [HU] and its labels: a body in air, half of it in touching organs."""
    rng = np.random.default_rng(seed)
    coarse_shape = -(-np.array(shape) // 4)
    points = np.stack(
        np.meshgrid(*(np.linspace(-1, 1, side) for side in coarse_shape), indexing="ij")
    )
    centers = np.random.default_rng(0).uniform(-1, 1, (num_labels, 3)) * (0.9, 0.5, 0.5)
    nearest = KDTree(centers + rng.normal(0, 0.02, centers.shape)).query(points.reshape(3, -1).T)[1]
    radius = np.hypot(points[1], points[2])
    labels = np.where(radius < 0.6, nearest.reshape(coarse_shape) + 1, 0).astype(np.uint8)
    hu = np.where(radius < 0.85, 4 * labels.astype(np.int16) - 100, -1000).astype(np.int16)

    def enlarged(array: np.ndarray) -> np.ndarray:
        return array.repeat(4, 0).repeat(4, 1).repeat(4, 2)[tuple(map(slice, shape))]

    return enlarged(hu) + rng.integers(-20, 20, shape, np.int16), enlarged(labels)


def write_folder(folder: Path, shape: Sequence[int], num_labels: int) -> None:
    """Write the scans into `images` and their label maps into `masks`."""
    for seed, (name, spacing_mm) in enumerate(SPACINGS_MM.items()):
        arrays = make_scan(shape, num_labels, seed)
        for subfolder, array in zip(("images", "masks"), arrays, strict=True):
            image = sitk.GetImageFromArray(array)
            image.SetSpacing(spacing_mm)
            (folder / subfolder).mkdir(parents=True, exist_ok=True)
            sitk.WriteImage(image, folder / subfolder / f"{name}.nii")


def run_quorum(folder: Path, *arguments: object) -> None:
    """Run this clone's `quorum`. Each of its Python processes adds a line to `usage.csv`."""
    (folder / "sitecustomize.py").write_text(RECORDER.format(path=str(folder / "usage.csv")))
    paths = [str(folder), str(ROOT / "scripts"), os.environ.get("PYTHONPATH")]
    variables = os.environ | {"PYTHONPATH": os.pathsep.join(filter(None, paths))}
    command = [sys.executable, "-m", "quorum", *map(str, arguments)]
    subprocess.run(command, cwd=folder, env=variables, check=True)


def requested_mb(folder: Path) -> dict[str, float]:
    """Return each rule's `mem_mb` from Snakemake's logs, in MB."""
    text = "".join(path.read_text() for path in sorted(folder.glob(".snakemake/log/*.log")))
    pairs = re.findall(r"rule (\w+):\n(?: {4}.*\n)*? {4}resources: .*\bmem_mb=(\d+)", text)
    return {rule: float(amount) for rule, amount in pairs}


def replace_predictions(results: Path) -> None:
    """Replace the predicted masks by the true ones, shifted by two voxels."""
    samples = open_shards(sorted(results.glob("make_samples/*.h5")))
    truth = samples.native_masks(samples.index_of["held_out"]).masks
    with h5py.File(results / "predict_samples/unet/fold0_seed0.h5", "r+") as predictions:
        predictions["label_map/0"][...] = np.roll(truth.values, 2, axis=-1)
        del predictions["label_table/0"]
        predictions["label_table/0"] = truth.table


def measure_jobs(folder: Path, options: argparse.Namespace) -> pd.DataFrame:
    data = folder / "scans"
    splits = folder / "splits.json"
    if not splits.exists():
        write_folder(data, options.shape, options.labels)
        splits.write_text(json.dumps([{"train": ["learned"], "val": ["held_out"]}]))
    settings = {
        "source": {"splits": str(splits), "joins_copies": False},
        "make_samples": {"spacing_mm": SAMPLE_SPACING_MM},
        "train_model": TRAINING | json.loads(options.train_model),
    }
    flags = [f"{block}={json.dumps(values)}" for block, values in settings.items()]
    cores = ["--cores", options.cores, "--max-threads", 1]
    train = ["train", "--data", data, *cores, "--config", *flags]
    run_quorum(folder, *train)
    models = folder / "results" / "studies" / data.name
    if not (out := folder / "predicted").exists():
        scan = data / "images" / "held_out.nii"
        run_quorum(folder, "predict", scan, "--models", models, "--out-folder", out, "--threads", 1)
    sizes = pd.read_csv(out / "structures.csv")["num_voxels"]
    print(f"{(sizes > 0).sum()} labels were predicted, in {sizes.sum():,} voxels")
    replace_predictions(models)
    run_quorum(folder, *train)

    usage = pd.read_csv(folder / "usage.csv", names=["job", "peak MB", "CPU s"])
    jobs = usage.groupby("job").agg({"peak MB": "max", "CPU s": "sum"})
    return jobs.assign(mem_mb=pd.Series(requested_mb(folder), dtype=float))


def crop_reading_s(folder: Path, num_labels: int) -> dict[int, float]:
    """Return the CPU time to read a batch of two crops, with one label and with many."""
    shape = (192, 192, 192)
    hu, labels = make_scan(shape, num_labels, seed=0)
    starts = clip_starts(np.random.default_rng(0).integers(0, 64, (10, 2, 3)), shape, CROP_VOX)
    seconds = {}
    for count in (1, num_labels):
        masks = LabelMap(labels.clip(max=count), np.eye(count + 1, dtype=np.uint8)[:, 1:])
        path = folder / f"labels{count}.h5"
        names = [f"label{number}" for number in range(count)]
        with ShardWriter(path, spacing_mm=(1, 1, 1), structures=names) as writer:
            writer.add(Sample("scan", "scan", hu[None], masks, num_readers=1))
        store = StreamedStore(open_shards(path), [0])
        durations = []
        for batch_starts in starts:
            began = time.process_time()
            read_crops(store, fixed_spec([0, 0], batch_starts), CROP_VOX)
            durations.append(time.process_time() - began)
        seconds[count] = float(np.median(durations))
    return seconds


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--shape", type=int, nargs=3, default=(600, 512, 512), help="z, y and x")
    parser.add_argument("--labels", type=int, default=100)
    parser.add_argument("--train-model", default="{}", help="more settings, as JSON")
    parser.add_argument("--cores", type=int, default=1)
    parser.add_argument("--only", choices=["jobs", "crops"])
    parser.add_argument("--work", type=Path, help="keep the run here; one that exists is resumed")
    options = parser.parse_args()
    torch.set_num_threads(1)
    with tempfile.TemporaryDirectory() as temporary:
        folder = (options.work or Path(temporary)).resolve()
        folder.mkdir(parents=True, exist_ok=True)
        if options.only != "crops":
            jobs = measure_jobs(folder, options)
            print(f"\n{options.labels} labels in {tuple(options.shape)} voxels")
            print(jobs.sort_values("peak MB", ascending=False).round().to_string(na_rep=""))
        if options.only != "jobs":
            one_s, many_s = crop_reading_s(folder, options.labels).values()
            print(f"two crops of {CROP_VOX}: {one_s:.3f} s with one label, {many_s:.3f} s with")
            print(f"{options.labels}; the ratio is {many_s / one_s:.2f}")


if __name__ == "__main__":
    main()
