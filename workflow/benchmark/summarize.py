"""Write the published runs' table, README.md, and their figure, from each case's score."""

import argparse
import json
from pathlib import Path

import matplotlib
import numpy as np
import pandas as pd
from matplotlib.figure import Figure
from sklearn.metrics import roc_auc_score

NUM_RESAMPLES = 1000
MIN_PATIENTS = 10
RECALLS = np.linspace(0, 1, 101)


def main() -> None:
    """Summarise the folder that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("published", type=Path)
    published = parser.parse_args().published
    runs = read_runs(published)
    table = format_table(runs)
    (published / "README.md").write_text(table, encoding="utf-8")
    _draw(runs, published / "score_by_time.svg")
    print(table)


def read_runs(published: Path) -> pd.DataFrame:
    """Return each run's record, with its `value` and the 95 % interval from `low` to `high`.

    The interval is a bootstrap over patients. It is nan for fewer than ten.
    """
    runs = []
    for path in sorted(published.glob("*/run.json")):
        run = json.loads(path.read_text())
        scores = pd.read_csv(path.with_name("scores.csv"))
        if run["measure"] in ("Dice", "AJI"):
            scores = scores.groupby(["patient", "case"])["value"].mean().dropna().reset_index()
        patients = list(scores.groupby("patient").indices.values())
        low = high = np.nan
        if len(patients) >= MIN_PATIENTS:
            draws = np.random.default_rng(0).choice(len(patients), (NUM_RESAMPLES, len(patients)))
            resamples = (np.concatenate([patients[number] for number in draw]) for draw in draws)
            values = [measure(scores.iloc[rows], run["measure"]) for rows in resamples]
            low, high = np.nanpercentile(values, (2.5, 97.5))
        run["value"] = measure(scores, run["measure"])
        run["num_cases"] = scores["case"].nunique()
        run["cpu_minutes"] = (run["training_cpu_s"] or np.nan) / 60
        runs.append({**run, "low": low, "high": high})
    return pd.DataFrame(runs)


def measure(scores: pd.DataFrame, name: str) -> float:
    """Return a set's measure from rows of score.py; for Dice and AJI, one row per case."""
    if name == "AUROC":
        return float(roc_auc_score(scores["is_true"], scores["value"]))
    if name == "AP50":
        classes = [boxes for _, boxes in scores.groupby("label") if boxes["is_true"].any()]
        return float(np.mean([_average_precision(boxes) for boxes in classes]))
    return float(scores["value"].mean())


def format_table(runs: pd.DataFrame) -> str:
    """Return the result of `read_runs` as Markdown."""
    lines = [
        "| Data set | Cases | Budget | Seed | Score (95 % interval) | CPU minutes | Published |",
        "|---|---|---|---|---|---|---|",
    ]
    for run in runs.itertuples():
        interval = "too few patients" if pd.isna(run.low) else f"{run.low:.3f} to {run.high:.3f}"
        score = f"{run.measure} {run.value:.3f} ({interval})"
        minutes = "resumed" if pd.isna(run.cpu_minutes) else f"{run.cpu_minutes:.0f}"
        cells = (run.title, run.num_cases, run.budget, run.seed, score, minutes, run.published)
        lines.append(f"| {' | '.join(map(str, cells))} |")
    return "\n".join(lines) + "\n"


def _average_precision(boxes: pd.DataFrame) -> float:
    """Return COCO's mean of the best precision at 101 recalls."""
    ranked = boxes[boxes["value"].notna()].sort_values("value", ascending=False, kind="stable")
    num_found = ranked["is_true"].to_numpy().cumsum()
    precisions = np.append(num_found / np.arange(1, len(ranked) + 1), 0)
    best_from_here = np.maximum.accumulate(precisions[::-1])[::-1]
    recalls = num_found / boxes["is_true"].sum()
    return float(best_from_here[np.searchsorted(recalls, RECALLS)].mean())


def _draw(runs: pd.DataFrame, path: Path) -> None:
    figure = Figure(figsize=(8, 4.5), layout="constrained")
    axes = figure.subplots()
    axes.set_prop_cycle(color=matplotlib.color_sequences["tab20"])
    for (name, measure_name), rows in runs.groupby(["set", "measure"]):
        means = rows.groupby("budget")[["cpu_minutes", "value"]].mean()
        axes.plot(means["cpu_minutes"], means["value"], "o-", label=f"{name}, {measure_name}")
    axes.set(xlabel="CPU minutes from the folder to the report", ylabel="held-out score")
    figure.legend(loc="outside right center", frameon=False)
    with matplotlib.rc_context({"svg.hashsalt": "", "svg.fonttype": "none"}):
        figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    main()
