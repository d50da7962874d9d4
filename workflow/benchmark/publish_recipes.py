"""Publish fold 0 of some experiments of the study `nodules`, for the table that compares recipes.

    python workflow/benchmark/publish_recipes.py results/studies/nodules recipe2021_cpu

docs/explanations/benchmarks.md has the command that trains them. `make docs` then writes the table.
"""

import argparse
import json
from pathlib import Path

import numpy as np
import pandas as pd
from summarize import RECIPE_TITLES, RECIPES

_RUN = "fold0_seed0"


def main() -> None:
    """Write a folder for each experiment that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path)
    parser.add_argument("experiments", nargs="+", choices=RECIPE_TITLES)
    options = parser.parse_args()
    for name in options.experiments:
        scores = nodule_scores(options.results / "score_segmentations" / name / f"{_RUN}.csv")
        out = RECIPES / name
        out.mkdir(parents=True, exist_ok=True)
        if name.startswith("nnunet"):
            run = _describe_nnunet(options.results / "train_nnunet" / name / f"{_RUN}.json")
        else:
            folder = options.results / "train_model" / name / _RUN
            run = describe_training(folder)
            history = pd.read_csv(folder / "history.csv", usecols=["step", "validation_dice"])
            history.dropna().to_csv(out / "validation.csv", index=False, float_format="%.6g")
        (out / "run.json").write_text(json.dumps(run, indent=1) + "\n")
        scores.to_csv(out / "scores.csv", index=False, float_format="%.6g")


def describe_training(folder: Path) -> dict[str, object]:
    """Return the length and the cost of the training in a folder of `train_model`."""
    record = json.loads((folder / "record.json").read_text())
    # Of an interrupted attempt, only the wall time is known.
    earlier_s = record["training"]["earlier_sessions_s"]
    return {
        "commit": record["git"]["commit"][:8],
        "processor": record["hardware"]["processor"],
        "precision": record["training"]["speed"]["precision"],
        "num_steps": record["training"]["num_steps"],
        "batch_size": record["run"]["experiment"]["settings"]["batch_size"],
        "training_cpu_s": round(earlier_s + record["hardware"]["cpu_s"]),
        "was_resumed": earlier_s > 0,
    }


def nodule_scores(path: Path) -> pd.DataFrame:
    """Return the study's own Dice against the other readers: the model's, and a reader's.

    Each is the mean over the left-out readers, for a click at the centre of a nodule that fits
    into its cube.
    """
    rows = pd.read_csv(path).query("offset_mm == 0 and not is_truncated")
    rows = rows[rows["reference"].str.startswith("others")]
    rows = rows.assign(column=np.where(rows["subject"] == "model", "value", "reader_value"))
    means = rows.pivot_table("dice", ["sample_id", "patient_id"], "column")
    return means.reset_index(names=["case", "patient"])


def _describe_nnunet(path: Path) -> dict[str, object]:
    record = json.loads(path.read_text())
    return {
        "processor": record["hardware"]["processor"],
        "patch_vox": record["patch_vox"],
        "num_steps": record["epochs"] * record["iterations_per_epoch"],
        "batch_size": record["batch_size"],
        "training_cpu_s": round(record["hardware"]["cpu_s"] - record["prediction_cpu_s"]),
    }


if __name__ == "__main__":
    main()
