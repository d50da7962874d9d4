"""Benchmark from a folder in nnU-Net's raw format to the first training step, by number of cases.

    python tests/bench/bench_make_samples.py

The cases are synthetic: CT of 64 x 128 x 128 voxels with an organ and a tumour. Every script runs
in its own process, two at a time where the workflow allows it.
Required: 20 cases in 15 s, linear time, constant memory.
"""

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import SimpleITK as sitk

from quorum.core.paths import PROJECT
from quorum.jobs.study import Study

SHAPE = (64, 128, 128)
NUMBERS_OF_CASES = (10, 20, 40)
REQUIRED_S = 15
SHARD_TABLES = ("samples", "structure_agreement", "dropped")
CHECKED_TABLES = ("checks", "volumes", "grid", *SHARD_TABLES)


@dataclass(frozen=True)
class Job:
    """A script with its flags. It is ended as soon as there is a checkpoint in `until`."""

    script: str
    flags: dict[str, object]
    until: Path | None = None


@dataclass(frozen=True)
class Cost:
    wall_s: float
    cpu_s: float
    peak_mb: float


def main():
    """Measure each number of cases, in a process of its own so that peaks don't carry over."""
    if len(sys.argv) == 2:
        with tempfile.TemporaryDirectory() as folder:
            report(Path(folder), int(sys.argv[1]))
        return
    for num_cases in NUMBERS_OF_CASES:
        subprocess.run([sys.executable, __file__, str(num_cases)], check=True)


def report(folder: Path, num_cases: int):
    """Write cases, run all stages up to the first training step, and print what they cost."""
    write_cases(folder / "data", num_cases)
    costs = {jobs[0].script: run_together(jobs) for jobs in stages(folder / "data", folder / "out")}
    samples = costs["make_samples"]
    wall_s = sum(cost.wall_s for cost in costs.values())
    cpu_s = sum(cost.cpu_s for cost in costs.values())
    print(
        f"{num_cases} cases: {samples.wall_s:.1f} s for the samples ({samples.cpu_s:.1f} s of CPU, "
        f"peak {samples.peak_mb:.0f} MB), {wall_s:.1f} s to the end of the first training step "
        f"({cpu_s:.1f} s of CPU), {wall_s / REQUIRED_S:.2f} of {REQUIRED_S} s"
    )


def write_cases(root: Path, num_cases: int):
    """Write noisy CTs in nnU-Net's format, each with a round organ around a round tumour."""
    shape = np.array(SHAPE)
    voxels = np.stack(np.indices(SHAPE, np.float32), axis=-1)
    for number in range(num_cases):
        rng = np.random.default_rng(number)
        center = shape * rng.uniform(0.4, 0.6, 3)
        squared_distance = (((voxels - center) / shape) ** 2).sum(axis=-1)
        is_organ = squared_distance < 0.06
        is_tumour = squared_distance < 0.01
        # The tumour is in the organ, so the labels are 1 for the organ and 2 for the tumour.
        mask = is_organ.astype(np.uint8) + is_tumour
        image = (rng.normal(-50, 25, SHAPE) + 90 * mask).astype(np.int16)
        write_volume(root / "imagesTr" / f"case{number:03d}_0000.nii.gz", image)
        write_volume(root / "labelsTr" / f"case{number:03d}.nii.gz", mask)
    description = {
        "channel_names": {"0": "CT"},
        "labels": {"background": 0, "organ": [1, 2], "tumour": 2},
    }
    (root / "dataset.json").write_text(json.dumps(description))


def write_volume(path: Path, array):
    path.parent.mkdir(parents=True, exist_ok=True)
    volume = sitk.GetImageFromArray(array)
    volume.SetSpacing((0.8, 0.8, 1.5))
    sitk.WriteImage(volume, path, useCompression=True)


def stages(root: Path, out: Path) -> list[list[Job]]:
    """Return the jobs up to training. Those of one stage run side by side."""
    source = {"kind": "folder", "root": str(root)}
    study = Study.from_config({"source": source, "train_model": {"checkpoint_every_steps": 1}})
    whole_images = {"spacing_mm": None, "shape_vox": None}
    listed = out / "listed.parquet"
    description = out / "description.json"
    assignments = [out / "shard00.parquet", out / "shard01.parquet"]
    shards = [path.with_suffix(".h5") for path in assignments]

    listing = {
        "source": json.dumps(source),
        "threads": 2,
        "out_samples": listed,
        "out_description": description,
        "out_dropped": out / "left_out.csv",
        "out_names": out / "names.csv",
        **whole_images,
    }
    assigning = {"samples": listed, "out_shards": assignments, "out_summary": out / "shards.csv"}
    making = [
        {
            "assignment": assignment,
            "description": description,
            "out_shard": shard,
            **{f"out_{name}": shard.with_suffix(f".{name}.csv") for name in SHARD_TABLES},
            **whole_images,
        }
        for assignment, shard in zip(assignments, shards, strict=True)
    ]
    checking = {
        "listed": listed,
        "left_out": out / "left_out.csv",
        "description": description,
        "shards": shards,
        **{name: [flags[f"out_{name}"] for flags in making] for name in SHARD_TABLES},
        **{f"out_{name}": out / f"{name}.csv" for name in CHECKED_TABLES},
    }
    splitting = {"samples": listed, "out_splits": out / "splits.csv"}
    planning = {
        "experiment": json.dumps(study.experiment("unet").to_dict()),
        "grid": out / "grid.csv",
        "out_experiment": out / "experiment.yaml",
    }
    training = {
        "experiment": out / "experiment.yaml",
        "splits": out / "splits.csv",
        "shards": shards,
        "fold": 0,
        "num_folds": 5,
        "seed": 0,
        "threads": 2,
        "checkpoints": out / "checkpoints",
        "out_model": out / "model.pt",
        "out_history": out / "history.csv",
        "out_record": out / "record.json",
    }
    return [
        [Job("list_samples", listing)],
        [Job("plan_shards", assigning)],
        [Job("make_samples", flags) for flags in making],
        [Job("check_samples", checking), Job("split_patients", splitting)],
        [Job("plan_experiment", planning)],
        [Job("train_model", training, until=out / "checkpoints")],
    ]


def run_together(jobs: list[Job]) -> Cost:
    """Run jobs at the same time, and return their joint cost."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    started = time.perf_counter()
    with ThreadPoolExecutor() as pool:
        list(pool.map(run, jobs))
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Cost(
        wall_s=time.perf_counter() - started,
        cpu_s=after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime,
        peak_mb=after.ru_maxrss / 1024,
    )


def run(job: Job):
    """Run a job's script to its end, or until it has written a checkpoint into `job.until`."""
    command = [sys.executable, str(PROJECT / "scripts" / f"{job.script}.py")]
    for name, value in job.flags.items():
        values = value if isinstance(value, list) else [value]
        command += [f"--{name.replace('_', '-')}", *map(str, values)]
    # As Snakemake does.
    environment = os.environ | {"OMP_NUM_THREADS": str(job.flags.get("threads", 1))}
    with subprocess.Popen(command, stderr=subprocess.PIPE, env=environment, text=True) as process:
        while job.until and process.poll() is None:
            if any(job.until.rglob("step*.pt")):
                process.kill()
                return
            time.sleep(0.1)
        _, log = process.communicate()
    if process.returncode:
        raise RuntimeError(log)


if __name__ == "__main__":
    main()
