"""Measure what a test-time flip gains and costs on volumes.

    python tests/bench/bench_volume_flip.py my_sets acdc

workflow/benchmark/sets.yaml says what my_sets must hold. One model learns from three quarters of
the set's training patients, and predicts the others twice. Nothing is post-processed, because the
thresholds for that were chosen for only one of the two ways. The run resumes if repeated.
"""

import argparse
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pandas as pd

from quorum.learning.training.model_files import load_model

BENCHMARK = Path(__file__).resolve().parents[2] / "workflow/benchmark"
sys.path.append(str(BENCHMARK))

from score import score_masks  # noqa: E402

EVERY_NTH = 4


def set_aside(training: Path, validation: Path) -> None:
    """Move every fourth patient's images and masks."""
    patients = sorted({patient_of(path) for path in training.glob("labelsTr/*")})
    for old, new in (("imagesTr", "images"), ("labelsTr", "masks")):
        (validation / new).mkdir(parents=True)
        for path in sorted((training / old).iterdir()):
            if patient_of(path) in patients[::EVERY_NTH]:
                path.rename(validation / new / path.name)


def patient_of(path: Path) -> str:
    return path.name.removesuffix(".nii.gz").partition("_")[0]


def quorum(work: Path, *arguments: str) -> float:
    """Run a command, and return its CPU time [s]."""
    before = os.times()
    subprocess.run([sys.executable, "-m", "quorum", *arguments], cwd=work, check=True)
    after = os.times()
    return sum(after[2:4]) - sum(before[2:4])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sets", type=Path)
    parser.add_argument("name", choices=("acdc", "lgg"))
    options = parser.parse_args()

    work = Path("build/volume_flip", options.name)
    if not work.exists():
        lay_out = [sys.executable, BENCHMARK / "lay_out.py", options.name, options.sets, work]
        subprocess.run(lay_out, check=True)
        set_aside(work / "training", work / "validation")
    flags = ["--data", "training", "--cores", "1", "--until", "train_model"]
    quorum(work, "train", *flags, "--config", "pathvars={results: results}", "run_folds=[]")

    (path,) = work.glob("results/train_model/*/*/model.pt")
    model = load_model(path)
    for name, is_flipped in (("plain", False), ("flipped", True)):
        calibration = model.calibration.replace(is_flipped=is_flipped)
        replace(model, calibration=calibration).save(work / f"{name}.pt")
        paths = ["--models", f"{name}.pt", "--out-folder", name]
        cpu_s = quorum(work, "predict", "validation/images", *paths, "--keep-all")
        scores = pd.DataFrame(score_masks(work / "validation", work / name))
        dice = scores.groupby("case")["value"].mean()
        print(f"{name}: Dice {dice.mean():.4f} on {len(dice)} volumes, in {cpu_s:.0f} CPU s")


if __name__ == "__main__":
    main()
