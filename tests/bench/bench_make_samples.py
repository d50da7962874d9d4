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
from functools import partial
from pathlib import Path

import numpy as np
import SimpleITK as sitk

ROOT = Path(__file__).resolve().parents[2]
SHAPE = (64, 128, 128)
COUNTS = (10, 20, 40)


def make_folder(root: Path, count: int):
    """Write the cases and dataset.json."""
    z, y, x = np.indices(SHAPE, np.float32)
    for number in range(count):
        chance = np.random.default_rng(number)
        middle = np.array(SHAPE) * chance.uniform(0.4, 0.6, 3)
        away = sum(((a - m) / n) ** 2 for a, m, n in zip((z, y, x), middle, SHAPE, strict=True))
        mask = (away < 0.06).astype(np.uint8) + (away < 0.01)
        image = (chance.normal(-50, 25, SHAPE) + 90 * mask).astype(np.int16)
        for folder, name, array in (("imagesTr", "_0000", image), ("labelsTr", "", mask)):
            (root / folder).mkdir(parents=True, exist_ok=True)
            volume = sitk.GetImageFromArray(array)
            volume.SetSpacing((0.8, 0.8, 1.5))
            sitk.WriteImage(volume, root / folder / f"case{number:03d}{name}.nii.gz", True)
    about = {
        "channel_names": {"0": "CT"},
        "labels": {"background": 0, "organ": [1, 2], "tumour": 2},
    }
    (root / "dataset.json").write_text(json.dumps(about))


def run(script: str, *, until=None, **flags) -> dict:
    """Run a script; return its seconds, and the peak memory of a process.

    `until` is a folder: the script is ended as soon as there is a checkpoint in it.
    """
    words = [sys.executable, ROOT / "scripts" / f"{script}.py"]
    for name, value in flags.items():
        values = value if isinstance(value, list) else [value]
        words += [f"--{name.replace('_', '-')}", *values]
    start, cpu_s = time.perf_counter(), used_cpu_s()
    own = os.environ | {"OMP_NUM_THREADS": str(flags.get("threads", 1))}  # as Snakemake does
    with subprocess.Popen(list(map(str, words)), stderr=subprocess.PIPE, env=own) as process:
        while until and process.poll() is None and not list(until.rglob("step*.pt")):
            time.sleep(0.1)
        wall_s = time.perf_counter() - start
        if until:
            process.kill()
        told = process.stderr.read().decode()
    if process.returncode and not until:
        raise RuntimeError(told)
    wall_s = wall_s if until else time.perf_counter() - start
    peak_mb = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024
    return {"wall_s": wall_s, "cpu_s": used_cpu_s() - cpu_s, "peak_mb": peak_mb}


def side_by_side(*jobs) -> dict:
    """Start jobs together; return the figures of the last to end, whose CPU time includes all."""
    with ThreadPoolExecutor() as pool:
        return max(pool.map(lambda job: job(), jobs), key=lambda one: one["wall_s"])


def used_cpu_s() -> float:
    """Return the CPU time of all processes that have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def measure(folder: Path, count: int) -> dict:
    """Return the time and memory of all steps up to the first training step."""
    sys.path.insert(0, str(ROOT / "scripts"))
    from quorum.core.config import experiment_settings
    from quorum.jobs.flags import read_config, with_data

    root, out = folder / f"data{count}", folder / f"out{count}"
    make_folder(root, count)
    settings = experiment_settings(read_config(with_data([], str(root))), "unet3d")
    settings |= {"checkpoint_every_steps": 1}
    out.mkdir()
    listed, about = out / "listed.parquet", out / "about.json"
    plans, shards = ([out / f"shard0{k}.{end}" for k in range(2)] for end in ("parquet", "h5"))
    source = json.dumps({"kind": "folder", "root": str(root)})
    found = {"list_samples": run(
        "list_samples", source=source, threads=2, out_samples=listed, out_about=about,
        out_dropped=out / "left_out.csv", out_names=out / "names.csv")}  # fmt: skip
    found["plan_shards"] = run(
        "plan_shards", samples=listed, num_shards=2, out_shards=plans,
        out_summary=out / "shards.csv")  # fmt: skip
    made = {name: [one.with_suffix(f".{name}.csv") for one in shards]
            for name in ("samples", "outlines", "dropped")}  # fmt: skip

    found["make_samples"] = side_by_side(*(
        partial(run, "make_samples", plan=plans[k], about=about, out_shard=shards[k],
                **{f"out_{name}": paths[k] for name, paths in made.items()})
        for k in range(2)))  # fmt: skip
    checked = ("checks", "volumes", "samples", "outlines", "dropped", "grid")
    found["check_samples"] = side_by_side(
        partial(run, "check_samples", listed=listed, left_out=out / "left_out.csv", about=about,
                shards=shards, **made, **{f"out_{name}": out / f"{name}.csv" for name in checked}),
        partial(run, "split_patients", samples=listed, num_folds=5, test_fraction=0.2, seed=0,
                out_splits=out / "splits.csv"))  # fmt: skip
    found["plan_experiment"] = run(
        "plan_experiment", experiment="unet3d", settings=json.dumps(settings), consensus="majority",
        grid=out / "grid.csv", out_plan=out / "plan.yaml")  # fmt: skip
    found["train_model"] = run(
        "train_model", plan=out / "plan.yaml", splits=out / "splits.csv", shards=shards, fold=0,
        num_folds=5, seed=0, threads=2, checkpoints=out / "checkpoints",
        until=out / "checkpoints", out_model=out / "model.pt",
        out_history=out / "history.csv", out_record=out / "record.json")  # fmt: skip
    return found


def main():
    """Measure a number of cases in its own process, or print all of them."""
    if len(sys.argv) == 3:
        print(json.dumps(measure(Path(sys.argv[1]), int(sys.argv[2]))))
        return
    with tempfile.TemporaryDirectory() as folder:
        for count in COUNTS:
            words = [sys.executable, __file__, folder, str(count)]
            done = subprocess.run(words, check=True, capture_output=True, text=True)
            found = json.loads(done.stdout.splitlines()[-1])
            own = found["make_samples"]
            wall_s, cpu_s = (sum(one[key] for one in found.values()) for key in ("wall_s", "cpu_s"))
            print(f"{count} cases: {own['wall_s']:.1f} s for the samples ({own['cpu_s']:.1f} s of "
                  f"CPU, peak {own['peak_mb']:.0f} MB), {wall_s:.1f} s to the end of the first "
                  f"training step ({cpu_s:.1f} s of CPU), {wall_s / 15:.2f} of 15 s")  # fmt: skip


if __name__ == "__main__":
    main()
