"""Check and measure Quorum on this machine's GPU, beside nnU-Net. It takes about an hour.

    make env-nnunet
    python tests/bench/bench_gpu.py SETS WORK [--parts study nnunet] [--cubes FOLDER]

SETS is the folder of `make benchmark`, with BTCV. The parts are:

checks      `make check-gpu`, which ends with the time of a step beside nnU-Net's.
budgets     The held-out Dice on BTCV and the time of the steps, for each of `--budgets`.
study       The same for `--study gpu`.
nnunet      The same for nnU-Net, which trains as long as that study did, or `--nnunet-seconds`.
precision   The time to predict a CT with that study's model, and its masks in 16 bits.
recipe      The original recipe's 20,000 steps on the cubes: one fold alone, then four at once.

Each run on BTCV leaves `run.json` and `scores.csv` in its folder below WORK, and isn't repeated.
To measure the defaults, set QUORUM_GPU_SPEEDUPS=0, and choose another WORK.
"""

import argparse
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pandas as pd

ROOT = Path(__file__).resolve().parents[2]
BENCHMARK = ROOT / "workflow/benchmark"
NNUNET_PYTHON = ROOT / ".venv-nnunet/bin/python"
QUORUM = [sys.executable, "-m", "quorum"]
PARTS = ("checks", "budgets", "study", "nnunet", "precision", "recipe")


def timed(folder: Path, *argv: object) -> float:
    """Run a command in a folder, and return its time on the clock [s]."""
    started_s = time.monotonic()
    with (folder / "console.log").open("a") as log:
        subprocess.run(list(map(str, argv)), cwd=folder, stdout=log, stderr=log, check=True)
    return round(time.monotonic() - started_s, 1)


def run_quorum(data: Path, folder: Path, *settings: str) -> dict[str, object]:
    """Train `--study gpu` with some further settings, and predict the held-out scans."""
    flags = ["--study", "gpu", "--config", "pathvars={results: results}", *settings]
    command_s = timed(folder, *QUORUM, "train", "--data", data / "training", *flags)
    paths = ["--models", "results", "--out-folder", "predictions"]
    prediction_s = timed(folder, *QUORUM, "predict", data / "held_out/images", *paths)
    (path,) = folder.glob("results/train_model/unet/*/record.json")
    record = json.loads(path.read_text())
    return {
        "gpu": record["hardware"]["gpu"],
        "num_steps": record["training"]["num_steps"],
        "training_s": record["training"]["training_s"],
        "command_s": command_s,
        "prediction_s": prediction_s,
        "speed": record["training"]["speed"],
        "experiment": record["run"]["experiment"],
    }


def run_nnunet(data: Path, folder: Path, seconds: float) -> dict[str, object]:
    """Train nnU-Net for a time, and predict the held-out scans."""
    timed(folder, NNUNET_PYTHON, ROOT / "tests/bench/train_nnunet_for_seconds.py", data, seconds)
    return json.loads((folder / "nnunet.json").read_text())


def measure(run, data: Path, folder: Path, *arguments: object) -> dict[str, object]:
    """Make and score a run unless that has been done, print its line, and return its record."""
    record_path, scores_path = folder / "run.json", folder / "scores.csv"
    if not scores_path.is_file():
        folder.mkdir(parents=True, exist_ok=True)
        record = {"measure": "Dice", **run(data, folder, *arguments)}
        record_path.write_text(json.dumps(record, indent=1) + "\n")
        score = [sys.executable, BENCHMARK / "score.py"]
        timed(folder, *score, record_path, data / "held_out", scores_path)
    record = json.loads(record_path.read_text())
    dice = pd.read_csv(scores_path).groupby("case")["value"].mean().mean()
    print(
        f"{folder.name}: Dice {dice:.3f} after {record['num_steps']} steps in "
        f"{record['training_s']:.0f} s; the prediction took {record['prediction_s']:.0f} s",
        flush=True,
    )
    return record


def measure_recipe(folder: Path, cubes: Path | None) -> None:
    """Train the original recipe with STAPLE, and print its result and the time of each fold."""
    folder.mkdir(exist_ok=True)
    settings = ["consensus=staple", "experiments=[recipe2021]", "pathvars={results: results}"]
    settings += [f"source={{root: {json.dumps(str(cubes.resolve()))}}}"] if cubes else []
    for folds in ([0], [0, 1, 2, 3, 4]):
        flags = ["--study", "recipe2021_cubes", "--config", *settings, f"run_folds={folds}"]
        command_s = timed(folder, *QUORUM, "train", *flags)
        print(f"the recipe's folds {folds} took {command_s:.0f} s more")
    for path in sorted(folder.glob("results/train_model/recipe2021/*/record.json")):
        training_s = json.loads(path.read_text())["training"]["training_s"]
        print(f"  the steps of {path.parent.name}: {training_s:.0f} s")
    lines = (folder / "console.log").read_text().splitlines()
    print(*(line for line in lines if line.startswith("result")), sep="\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sets", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("--budgets", type=int, nargs="*", default=[1, 1000])
    parser.add_argument("--nnunet-seconds", type=float)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--cubes", type=Path, help="a local copy, in place of their download")
    options = parser.parse_args()
    work = options.work.resolve()
    data = work / "btcv"
    if not data.is_dir():
        lay_out = [sys.executable, BENCHMARK / "lay_out.py", "btcv", options.sets, data]
        subprocess.run(lay_out, check=True)

    os.environ.setdefault("QUORUM_DEVICE", "cuda")
    os.environ.setdefault("QUORUM_GPU_SPEEDUPS", "1")
    if "checks" in options.parts:
        subprocess.run(["make", "check-gpu"], cwd=ROOT, check=True)
    for budget in options.budgets if "budgets" in options.parts else ():
        measure(run_quorum, data, work / f"budget{budget}", f"train_model={{budget: {budget}}}")
    seconds = options.nnunet_seconds
    if "study" in options.parts:
        study = measure(run_quorum, data, work / "study")
        seconds = seconds or study["training_s"]
    if "nnunet" in options.parts:
        measure(run_nnunet, data, work / "nnunet", seconds)
    if "precision" in options.parts:
        (model,) = work.glob("study/results/train_model/unet/*/model.pt")
        bench = [sys.executable, ROOT / "tests/bench/bench_prediction.py"]
        subprocess.run([*bench, model, data / "held_out/images"], check=True)
    if "recipe" in options.parts:
        measure_recipe(work / "recipe", options.cubes)


if __name__ == "__main__":
    main()
