"""Benchmark of scoring: 897 nodules with all metrics in under 3 minutes, with linear time.

Run: OMP_NUM_THREADS=1 python tests/bench/bench_score_predictions.py [--small N] [--large N]
Prints seconds and peak memory of score_predictions for both sizes, the ratio of CPU times per
nodule, and the seconds of compare_experiments and compare_with_readers for the larger size. The
nodules have LIDC-IDRI's sizes: diameters from 3 to 47 mm, median 10 mm.
"""

import os
import resource
import shlex
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import pandas as pd
import tyro

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests/helpers")]

from image_tables import fill_rows  # noqa: E402
from score_factory import ANALYSIS_PLAN, freeze  # noqa: E402
from shard_factory import make_shard  # noqa: E402

from quorum.core.tables import write_table  # noqa: E402
from quorum.jobs.params import format_flags  # noqa: E402
from quorum.prediction.prediction_files import PredictionsWriter  # noqa: E402
from quorum.samples.shards import SampleSet, open_shards  # noqa: E402

# LIDC-IDRI's 897: median diameter 10.1 mm, largest 46.8 mm.
MEDIAN_RADIUS_MM = 5.05
NODULES_PER_SHARD = 113
OFFSETS_MM = (0.0, 2.0, 4.0, 8.0)


def main(small: int = 224, large: int = 897, num_samples: int = 0) -> None:
    """Time a small and a large cohort, with this many sampled masks per nodule."""
    with tempfile.TemporaryDirectory() as folder:
        small_s = time_scoring(Path(folder), small, num_samples)
    with tempfile.TemporaryDirectory() as folder:
        large_s = time_scoring(Path(folder), large, num_samples)
        time_comparisons(Path(folder))
    print(f"CPU seconds per nodule, large against small: {large_s / large / (small_s / small):.2f}")


def time_scoring(folder: Path, num_nodules: int, num_samples: int) -> float:
    """Make a cohort and its predictions, and return the CPU seconds of scoring them."""
    generator = np.random.default_rng(0)
    cubes = write_shards(folder, num_nodules, generator)
    write_predictions(folder / "run.h5", cubes, num_samples, generator)
    write_tables(folder, cubes)
    print(f"{num_nodules} nodules, {num_samples} samples")
    return run_script(
        "score_predictions",
        predictions=folder / "run.h5",
        shards=cubes.paths,
        splits=folder / "splits.csv",
        agreement=folder / "agreement.csv",
        consensus="majority",
        **outputs(folder, "scores", "distributions", "calibration"),
    )


def time_comparisons(folder: Path) -> None:
    """Time the rules that use the scores."""
    tables = ("summary", "offsets", "pairs", "spread", "ranks", "bland_altman", "calibration")
    run_script(
        "compare_experiments",
        scores=folder / "scores.csv",
        distributions=folder / "distributions.csv",
        calibrations=folder / "calibration.csv",
        analysis_plan=ANALYSIS_PLAN,
        **outputs(folder / "compared", *tables),
    )
    run_script(
        "compare_with_readers",
        scores=folder / "scores.csv",
        samples=folder / "samples.csv",
        frozen_plan=freeze(folder),
        access_log=folder / "test_set_accesses",
        **outputs(folder / "compared", "fifth_reader", "by_group", "results", "test_set_accesses"),
    )


def write_shards(folder: Path, num_nodules: int, generator) -> SampleSet:
    """Write shards of nodules with log-normal radii, and return them opened."""
    radii_mm = np.clip(generator.lognormal(np.log(MEDIAN_RADIUS_MM), 0.5, num_nodules), 1.5, 19)
    paths = []
    for number, first in enumerate(range(0, num_nodules, NODULES_PER_SHARD)):
        its_radii_mm = radii_mm[first : first + NODULES_PER_SHARD]
        paths.append(folder / f"shard{number:02d}.h5")
        make_shard(
            paths[-1], len(its_radii_mm), first=first, data_kind="scan", radii_mm=its_radii_mm
        )
    return open_shards(paths)


def write_predictions(path: Path, cubes: SampleSet, num_samples: int, generator) -> None:
    """Write predictions that are the readers' vote plus noise, shifted for each further click.

    Each nodule also gets `num_samples` sampled masks.
    """
    attributes = {
        "experiment": "bench",
        "fold": 0,
        "seed": 0,
        "part": "fold0",
        "threshold": 0.5,
        "data_kind": cubes.data_kind,
        "method": "network",
        "made_by": {},
    }
    box = [0, 0, 0, *cubes.shape_vox]
    with PredictionsWriter(
        path,
        attributes,
        sample_id=cubes.sample_id.tolist(),
        offsets_mm=OFFSETS_MM,
        cube_vox=cubes.shape_vox,
        num_samples=num_samples,
    ) as writer:
        for row in range(len(cubes)):
            # The share of the four readers who drew each voxel; each has one bit.
            share = np.bitwise_count(cubes.readers(row)[0]) / 4
            noise = generator.normal(0, 0.1, share.shape) * (share > 0)
            probability = np.clip(share + noise, 0, 1)
            for click_number in range(len(OFFSETS_MM)):
                shifted = np.roll(probability, click_number, axis=2)
                writer.put(row, click_number, click=[20, 40, 40], box=box, probability=shifted)
            if num_samples:
                masks = [np.roll(share, shift % 3, axis=1) >= 0.5 for shift in range(num_samples)]
                writer.put_samples(row, box, np.stack(masks))


def write_tables(folder: Path, cubes: SampleSet) -> None:
    """Write the splits.csv, agreement.csv and samples.csv that scoring these cubes needs."""
    splits = pd.DataFrame({"patient_id": np.unique(cubes.patient_id), "part": "fold0"})
    write_table(splits.assign(site=None, num_nodules=2), folder / "splits.csv", "splits")
    pairs = [{"sample_id": name, "kind": "pair", "assd_mm": 0.5} for name in cubes.sample_id]
    write_table(fill_rows("agreement", pairs), folder / "agreement.csv", "agreement")
    samples = fill_rows("samples", [{"sample_id": name} for name in cubes.sample_id])
    samples = samples.drop(columns="covariate_*").assign(
        covariate_diameter_mm=cubes.columns["diameter_mm"]
    )
    write_table(samples, folder / "samples.csv", "samples")


def outputs(folder: Path, *names: str) -> dict[str, Path]:
    """Return a step's arguments `out_<name>`, each a CSV file in the folder."""
    return {f"out_{name}": folder / f"{name}.csv" for name in names}


def run_script(rule: str, **flags) -> float:
    """Run a rule's script, print its times with its imports, and return its CPU seconds."""
    command = [sys.executable, ROOT / "scripts" / f"{rule}.py", *shlex.split(format_flags(**flags))]
    before = os.times()
    started_s = time.monotonic()
    subprocess.run(command, check=True, capture_output=True)
    wall_s = time.monotonic() - started_s
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu_s = usage.ru_utime + usage.ru_stime - before.children_user - before.children_system
    print(f"{rule}: {wall_s:.1f} s ({cpu_s:.1f} s of CPU), peak {usage.ru_maxrss / 1024:.0f} MB")
    return cpu_s


if __name__ == "__main__":
    tyro.cli(main)
