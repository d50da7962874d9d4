"""Each rule's peak memory and time in two studies of real size, beside its request under SLURM.

    python tests/bench/bench_real_size.py my_folder               # about 70 CPU minutes, on Linux
    python tests/bench/bench_real_size.py my_trial --shape 75 128 128 --num-xrays 2000

If it is interrupted, the same command resumes. `quorum train` runs one job at a time on this
machine, on generated images. The requests come from a dry run with the SLURM profile. No job should
need more than two thirds of its first request; otherwise, the exit status is 1. The parts are:

cts      `--study full` on 4 and on 12 noisy CTs with 15 organs, extrapolated linearly to 300. One
         fold of four is run. A tiny network stands in for nnU-Net's. It learns little, so the true
         masks, shifted, replace its predictions before they are scored and reported.
xrays    100,000 images of 32 x 32 pixels with 14 findings in a table, up to a report that Chromium
         opens. One random layer stands in for DINOv2, with as many features.
reading  The rules that read the images, on 50 and on 200 of 1024 x 1024 pixels, extrapolated.
crops    Reading crops with many labels should take at most twice as long as with one.

The time of a rule that runs a stand-in is shown, but exempt. Its memory isn't.
"""

import argparse
import functools
import itertools
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from unittest import mock

import h5py
import numpy as np
import pandas as pd
import SimpleITK as sitk
import torch
from isal import igzip
from PIL import Image
from scipy.spatial import KDTree

from quorum.core.files import write_text
from quorum.data.samples.expected_size import DataSetSize
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.label_map import LabelMap
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import plan_run
from quorum.jobs.profiles import SLURM_PROFILE
from quorum.learning.training.batches import clip_starts, fixed_spec
from quorum.learning.training.crops import read_crops
from quorum.learning.training.store import StreamedStore

ROOT = Path(__file__).resolve().parents[2]
CROP_VOX = (128, 128, 128)
RESULTS = Path("results", "studies", "data")
PREDICTIONS = "predict_samples/unet/fold0_seed0.h5"
MAX_SHARE = 2 / 3
NUM_CTS = 300
IMAGES_PER_PATIENT = 3
PREVALENCES = {  # those of ChestX-ray14 (Wang 2017, arXiv 1705.02315)
    "Infiltration": 0.177,
    "Effusion": 0.119,
    "Atelectasis": 0.103,
    "Nodule": 0.056,
    "Mass": 0.052,
    "Pneumothorax": 0.047,
    "Consolidation": 0.042,
    "Pleural_Thickening": 0.030,
    "Cardiomegaly": 0.025,
    "Emphysema": 0.022,
    "Edema": 0.021,
    "Fibrosis": 0.015,
    "Pneumonia": 0.013,
    "Hernia": 0.002,
}
TRAINING = {
    "network": {"name": "dynunet", "channels": [4, 8, 16], "strides": [[1] * 3, [2] * 3, [2] * 3]},
    "crop_vox": [64, 64, 64],
    "training_crop_vox": [16, 16, 16],
    "batch_size": 2,
    "optimizer": {"name": "adamw", "learning_rate": 0.1},
    "max_steps": 150,
    "validate_every_steps": 150,
    "try_largest_component": [],
}
RULES_WITH_STAND_IN = (
    "train_model",
    "predict_samples",
    "measure_fit",
    "check_labels",
    "extract_features",
)
COSTS = ["peak MB", "wall min", "CPU min"]


@dataclass(frozen=True)
class Run:
    """A working directory with a study of its subfolder `data`."""

    folder: Path
    num_cases: int
    flags: Sequence[str] = ()

    def generate(self, write: Callable[[Path, int], None]) -> None:
        """Write the cases, unless an earlier attempt has."""
        if not (self.folder / "data").exists():
            partial = self.folder / "partial"
            shutil.rmtree(partial, ignore_errors=True)
            (partial / "images").mkdir(parents=True)
            write(partial, self.num_cases)
            partial.rename(self.folder / "data")

    def train(self, *flags: str) -> None:
        """Run this clone's `quorum train`. Each of its jobs adds a line to `usage.csv`."""
        command = [sys.executable, "-m", "quorum", "train", "--data", "data", "--cores", "1"]
        subprocess.run([*command, *flags, *self.flags], cwd=self.folder, check=True)

    def costs(self) -> pd.DataFrame:
        """Return the `COSTS` of each rule's most expensive job, and its number of jobs."""
        jobs = pd.read_csv(self.folder / "usage.csv", names=["rule", "job", *COSTS])
        by_rule = jobs.drop_duplicates("job", keep="last").groupby("rule", sort=False)
        return by_rule[COSTS].max().assign(jobs=by_rule.size())

    def describe(self) -> str:
        """Return a heading for its costs."""
        size_gb = sum(path.stat().st_size for path in (self.folder / RESULTS).rglob("*")) / 1e9
        return f"\nmeasured on {self.num_cases:,} cases, with {size_gb:.2f} GB of results"

    def requests(self) -> pd.DataFrame:
        """Return each rule's first request under the SLURM profile. Local rules have none."""
        flags = ["--directory", str(self.folder), "--workflow-profile", str(SLURM_PROFILE)]
        call = SnakemakeCall.build(
            [*flags, "--forceall", "--cores", "64", *self.flags], data=self.folder / "data"
        )
        with mock.patch.dict(os.environ, BENCH_SKIPS_HASHING="1"):
            jobs = [job for job in plan_run(call).jobs if not job.is_local]
        table = pd.DataFrame({"rule": job.rule, **job.resources} for job in jobs)
        by_rule = table.groupby("rule")
        return by_rule[["mem_mb", "runtime"]].min().assign(jobs=by_rule.size())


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


def write_cts(folder: Path, count: int, shape: Sequence[int], num_labels: int) -> None:
    """Write CTs and their label maps. They cover equal volumes, but all must be resampled."""
    (folder / "masks").mkdir()
    for number in range(count):
        arrays = make_scan(shape, num_labels, seed=number)
        for role, array in zip(("images", "masks"), arrays, strict=True):
            image = sitk.GetImageFromArray(array)
            zoom = 1 + 0.02 * (number % 4)
            image.SetSpacing((0.78 * zoom, 0.78 * zoom, 1.5 / zoom**2))
            path = folder / role / f"{number:06d}.nii"
            sitk.WriteImage(image, path)
            path.with_suffix(".nii.gz").write_bytes(igzip.compress(path.read_bytes()))
            path.unlink()


def write_xrays(folder: Path, count: int, side_px: int) -> None:
    """Write noisy PNGs and their table. Each finding adds a faint pattern of its own."""
    rng = np.random.default_rng(0)
    patterns = rng.normal(0, 1.5, (len(PREVALENCES), 32, 32))
    for number, has_finding in enumerate(write_findings(folder, count)):
        coarse = rng.normal(120, 20, (32, 32)) + patterns[has_finding].sum(axis=0)
        smooth = Image.fromarray(coarse.astype(np.float32)).resize((side_px, side_px))
        pixels = np.clip(smooth + rng.normal(0, 2, smooth.size), 0, 255).astype(np.uint8)
        Image.fromarray(pixels).save(folder / "images" / f"{number:06d}.png", compress_level=1)


def write_findings(folder: Path, count: int) -> np.ndarray:
    """Write a table like ChestX-ray14's, and return its labels: bool (images, findings)."""
    labels = np.random.default_rng(1).random((count, len(PREVALENCES))) < list(PREVALENCES.values())
    names = np.array(list(PREVALENCES))
    table = {
        "Image Index": [f"{number:06d}.png" for number in range(count)],
        "Finding Labels": ["|".join(names[row]) or "No Finding" for row in labels],
        "Patient ID": [f"p{number // IMAGES_PER_PATIENT}" for number in range(count)],
    }
    pd.DataFrame(table).to_csv(folder / "labels.csv", index=False)
    return labels


def replace_predictions(results: Path) -> None:
    """Replace the predicted masks by the true ones, shifted by two voxels."""
    samples = open_shards(sorted(results.glob("make_samples/*.h5")))
    with h5py.File(results / PREDICTIONS, "r+") as predictions:
        for row, name in enumerate(predictions["sample_id"].asstr()):
            truth = samples.native_masks(samples.index_of[name]).masks
            predictions[f"label_map/{row}"][...] = np.roll(truth.values, 2, axis=-1)
            del predictions[f"label_table/{row}"]
            predictions[f"label_table/{row}"] = truth.table


def enlarge(run: Run, num_cases: int, flags: Sequence[str] = ()) -> Run:
    """Return a study of links to a run's cases, with its plan and the sizes that it would list."""

    def link(folder: Path, count: int) -> None:
        for role in filter(Path.is_dir, (run.folder / "data").iterdir()):
            (folder / role.name).mkdir(exist_ok=True)
            for number, file in zip(range(count), itertools.cycle(sorted(role.iterdir()))):
                (folder / role.name / f"{number:06d}{''.join(file.suffixes)}").hardlink_to(file)
        if (run.folder / "data" / "labels.csv").exists():
            write_findings(folder, count)

    large = Run(run.folder.with_name(f"{run.folder.name}_as_{num_cases}"), num_cases, flags)
    large.generate(link)
    size = DataSetSize.read_if_known(run.folder / RESULTS / "list_samples" / "size.json")
    size = size.replace(
        num_samples=num_cases,
        total_file_vox=size.total_file_vox * num_cases // run.num_cases,
        total_sample_vox=size.total_sample_vox * num_cases // run.num_cases,
    )
    write_text(large.folder / RESULTS / "list_samples" / "size.json", size.model_dump_json())
    for plan in run.folder.glob(f"{RESULTS}/plan_experiment/*.yaml"):
        write_text(large.folder / plan.relative_to(run.folder), plan.read_text())
    return large


def extrapolate(small: Run, medium: Run, large: Run) -> pd.DataFrame:
    """Return the costs of `large`, on the line through those of two runs, with its requests."""
    requests = large.requests()
    first, second = small.costs()[COSTS], medium.costs()[COSTS]
    factors = pd.Series(
        (large.num_cases - medium.num_cases) / (medium.num_cases - small.num_cases), second.index
    )
    # This job only has one shard. The largest is taken to have 1.5 times the mean.
    few, more = (
        pd.read_csv(run.folder / RESULTS / "plan_shards" / "shards.csv")["num_samples"].max()
        for run in (small, medium)
    )
    most = 1.5 * large.num_cases / requests.loc["make_samples", "jobs"]
    factors["make_samples"] = (most - more) / (more - few)
    costs = second + (second - first).clip(lower=0).mul(factors, axis=0)
    for run in (small, medium):
        print(run.describe(), run.costs().round(2).to_string(), sep="\n")
    print(f"\nextrapolated to {large.num_cases:,} cases")
    return costs.loc[second.index].join(requests)


def measure_cts(options: argparse.Namespace) -> pd.DataFrame:
    study = ["--configfile", str(ROOT / "config" / "studies" / "full.yaml")]
    study += ["--config", f"train_model={json.dumps(TRAINING)}", "source={joins_copies: false}"]
    study.append(f"pathvars={{results: {RESULTS}}}")
    flags = [*study, "split_patients={num_folds: 4}", "run_folds=[0]"]
    # With little memory, the training streams its samples, as it does with 300 CTs.
    flags += ["predict_samples={flips: false}", "--set-resources", "train_model:mem_mb=1000"]
    small, medium = (Run(options.work / f"cts{count}", count, flags) for count in (4, 12))
    for run in (small, medium):
        run.generate(functools.partial(write_cts, shape=options.shape, num_labels=options.labels))
        if not (run.folder / RESULTS / "score_segmentations").exists():
            run.train(str(RESULTS / PREDICTIONS))
            replace_predictions(run.folder / RESULTS)
        run.train()
    return extrapolate(small, medium, enlarge(medium, NUM_CTS, study))


def measure_xrays(options: argparse.Namespace) -> pd.DataFrame:
    run = Run(options.work / f"xrays{options.num_xrays}", options.num_xrays)
    run.generate(functools.partial(write_xrays, side_px=32))
    run.train()
    for page in sorted((run.folder / RESULTS / "write_report").glob("*.html")):
        began_s = time.monotonic()
        picture = run.folder / f"{page.stem}.png"
        browser = ["chromium", "--headless", "--no-sandbox", "--window-size=1200,1600"]
        subprocess.run(
            [*browser, f"--screenshot={picture}", page.as_uri()], check=True, capture_output=True
        )
        size_mb = page.stat().st_size / 1e6
        print(
            f"Chromium opened {page.name} ({size_mb:.1f} MB) in {time.monotonic() - began_s:.1f} s"
        )
    print(run.describe())
    costs = run.costs().rename({"train_model": "fit_linear_probe"})
    return costs[COSTS].join(run.requests())


def measure_reading(options: argparse.Namespace) -> pd.DataFrame:
    small, medium = (Run(options.work / f"reading{count}", count) for count in (50, 200))
    for run in (small, medium):
        run.generate(functools.partial(write_xrays, side_px=1024))
        run.train("--until", "check_samples")
    return extrapolate(small, medium, enlarge(medium, options.num_xrays))


def print_shares(table: pd.DataFrame) -> bool:
    """Print costs with their shares of the requests, and return whether all are small enough."""
    shares = pd.DataFrame(
        {
            "of mem_mb": table["peak MB"] / table["mem_mb"],
            "of runtime": (table["wall min"] / table["runtime"]).mask(
                table.index.isin(RULES_WITH_STAND_IN)
            ),
        }
    )
    print(table.join(shares).round(2).to_string(na_rep=""), flush=True)
    return not (shares > MAX_SHARE).any(axis=None)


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
    studies = {"cts": measure_cts, "xrays": measure_xrays, "reading": measure_reading}
    parts = [*studies, "crops"]
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("work", type=lambda path: Path(path).resolve(), help="about 8 GB")
    parser.add_argument("--only", nargs="+", choices=parts, default=parts)
    parser.add_argument("--shape", type=int, nargs=3, default=(300, 512, 512), help="z, y and x")
    parser.add_argument("--labels", type=int, default=15)
    parser.add_argument("--num-xrays", type=int, default=100_000)
    options = parser.parse_args()
    options.work.mkdir(parents=True, exist_ok=True)
    torch.set_num_threads(1)
    paths = [Path(__file__).resolve().with_name("real_size_jobs"), ROOT / "scripts"]
    os.environ["PYTHONPATH"] = os.pathsep.join(map(str, paths))

    fits = [print_shares(studies[name](options)) for name in options.only if name in studies]
    if "crops" in options.only:
        one_s, many_s = crop_reading_s(options.work, options.labels).values()
        print(f"two crops of {CROP_VOX}: {one_s:.3f} s with one label, {many_s:.3f} s with")
        print(f"{options.labels}; the ratio is {many_s / one_s:.2f}")
    sys.exit(0 if all(fits) else 1)


if __name__ == "__main__":
    main()
