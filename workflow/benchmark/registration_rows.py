"""The documents' rows on registration, from the published scores of score_registration.py."""

import json
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
import yaml

from quorum.metrics.bootstrap import MIN_PATIENTS, Bootstrap

RUNS = yaml.safe_load(Path(__file__).with_name("registration.yaml").read_text(encoding="utf-8"))
README_RUN = "acdc"


def registration_rows(published: Path) -> Iterator[dict[str, object]]:
    """Yield a row for each run that was made."""
    for name, entry in RUNS.items():
        folder = published / "registration" / name
        if not folder.is_dir():
            continue
        scores = pd.read_csv(folder / "scores.csv")
        cpu_s = json.loads((folder / "run.json").read_text())["cpu_s"]
        error = ""
        if "error_mm" in scores:
            error = f"{scores['error_before_mm'].mean():.1f} → {scores['error_mm'].mean():.2f}"
        yield {
            "Registered images": entry["title"],
            "Pairs": len(scores),
            "Dice, before → after": f"{scores['value_before'].mean():.3f} → {_dice(scores, 3)}",
            "Error [mm]": error,
            "Folded voxels": f"{scores['folded_percent'].mean():.2f} %",
            "CPU seconds": f"{np.mean(list(cpu_s.values())):.1f}",
            "Published, on a GPU": entry["published"],
        }


def registration_task(published: Path) -> dict[str, object]:
    """Return the README's row."""
    scores = pd.read_csv(published / "registration" / README_RUN / "scores.csv")
    return {
        "Task": "[Registration](docs/guides/registration.md)",
        "Data set": "ACDC, the heart from diastole to systole, without training",
        "Held-out score (95 % interval)": f"Dice {_dice(scores, 2)}",
        "Published, on a GPU": "VoxelMorph 0.75",
    }


def _dice(scores: pd.DataFrame, digits: int) -> str:
    text = f"{scores['value'].mean():.{digits}f}"
    if len(scores) < MIN_PATIENTS:
        return text
    mean = Bootstrap().mean(scores["value"], scores["patient"])
    return f"{text} ({mean.low:.{digits}f}\N{EN DASH}{mean.high:.{digits}f})"
