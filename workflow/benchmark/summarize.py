"""Write the tables of the README and of benchmarks.md, and their figure, from results/published."""

import json
import re
from pathlib import Path

import matplotlib
import numpy as np
import pandas as pd
import yaml
from matplotlib.figure import Figure
from sklearn.metrics import roc_auc_score

PROJECT = Path(__file__).resolve().parents[2]
PUBLISHED = PROJECT / "results/published"
SETS = yaml.safe_load(Path(__file__).with_name("sets.yaml").read_text(encoding="utf-8"))
NUM_RESAMPLES = 1000
MIN_PATIENTS = 10
RECALLS = np.linspace(0, 1, 101)
# A document's generated table is the one with this column.
_TABLE = re.compile(r"^\|.*\| Published, on a GPU \|\n(\|.*\n)+", re.MULTILINE)


def main() -> None:
    """Bring the documents up to date, and print the table of all runs."""
    runs = read_runs(PUBLISHED)
    for path, text in with_current_tables(runs).items():
        path.write_text(text, encoding="utf-8")
    _draw(runs, PROJECT / "docs/images/score_by_time.svg")
    print(format_table(runs))


def read_runs(published: Path) -> pd.DataFrame:
    """Return a row per run: its set's entry, its record, and a summary of its cases' scores."""
    runs = []
    for name, entry in SETS.items():
        for path in sorted(published.glob(f"{name}_*/run.json")):
            run = entry | json.loads(path.read_text())
            scores = pd.read_csv(path.with_name("scores.csv"))
            run["details"] = _details(scores, counts_lesions=entry.get("counts_lesions", False))
            if run["measure"] in ("Dice", "AJI"):
                scores = scores.groupby(["patient", "case"])["value"].mean().dropna().reset_index()
            run["value"] = measure(scores, run["measure"])
            run["interval"] = _interval(scores, run["measure"])
            run["num_cases"] = scores["case"].nunique()
            run["cpu_minutes"] = (run["training_cpu_s"] or np.nan) / 60
            runs.append(run)
    if not runs:
        raise SystemExit(f"{published} has no runs; to get ours back, run: git restore results")
    return pd.DataFrame(runs)


def with_current_tables(runs: pd.DataFrame) -> dict[Path, str]:
    """Return the text of each document, with its table made from the result of `read_runs`."""
    tables = {
        PROJECT / "README.md": _format_first_runs(runs),
        PROJECT / "docs/explanations/benchmarks.md": format_table(runs),
    }
    texts = {}
    for path, table in tables.items():
        texts[path], num_tables = _TABLE.subn(table, path.read_text(encoding="utf-8"))
        if num_tables != 1:
            raise SystemExit(f"{path} must have one table that ends in 'Published, on a GPU'")
    return texts


def measure(scores: pd.DataFrame, name: str) -> float:
    """Return a set's measure from rows of score.py; for Dice and AJI, one row per case."""
    if name == "AUROC":
        return float(roc_auc_score(scores["is_true"], scores["value"]))
    if name == "AP50":
        labels, values, is_true = (scores[key].to_numpy() for key in ("label", "value", "is_true"))
        classes = [labels == label for label in sorted(set(labels[is_true]))]
        return float(np.mean([_average_precision(values[rows], is_true[rows]) for rows in classes]))
    return float(scores["value"].mean())


def format_table(runs: pd.DataFrame) -> str:
    """Return the result of `read_runs` as Markdown."""
    rows = [
        {
            "Data set": f"{run.title}, with seed {run.seed}" if run.seed else run.title,
            "Budget": run.budget,
            "CPU minutes": "unknown" if pd.isna(run.cpu_minutes) else f"{run.cpu_minutes:.0f}",
            "Held-out cases": run.num_cases,
            "Score (95 % interval)": _format_score(run, digits=3) + run.details,
            "Published, on a GPU": run.published,
        }
        for _, run in runs.iterrows()
    ]
    return _markdown(rows)


def _format_first_runs(runs: pd.DataFrame) -> str:
    shown = runs.query("budget == 1 and seed == 0").dropna(subset="readme_task")
    rows = [
        {
            "Task": run.readme_task,
            "Data set": run.title,
            "Held-out score (95 % interval)": _format_score(run, digits=2),
            "Published, on a GPU": run.published,
        }
        for _, run in shown.iterrows()
    ]
    return _markdown(rows)


def _format_score(run: pd.Series, *, digits: int) -> str:
    interval = "\N{EN DASH}".join(f"{end:.{digits}f}" for end in run.interval)
    return f"{run.measure} {run.value:.{digits}f} ({interval or 'too few patients'})"


def _markdown(rows: list[dict[str, object]]) -> str:
    lines = [f"| {' | '.join(rows[0])} |", "|---" * len(rows[0]) + "|"]
    lines += [f"| {' | '.join(map(str, row.values()))} |" for row in rows]
    return "\n".join(lines) + "\n"


def _interval(scores: pd.DataFrame, name: str) -> list[float]:
    """Return the ends of a 95 % bootstrap interval over patients; none for fewer than ten."""
    patients = list(scores.groupby("patient").indices.values())
    if len(patients) < MIN_PATIENTS:
        return []
    draws = np.random.default_rng(0).choice(len(patients), (NUM_RESAMPLES, len(patients)))
    resamples = (np.concatenate([patients[number] for number in draw]) for draw in draws)
    measured = scores.filter(["label", "value", "is_true"])
    values = [measure(measured.iloc[rows], name) for rows in resamples]
    return list(np.nanpercentile(values, (2.5, 97.5)))


def _details(scores: pd.DataFrame, *, counts_lesions: bool) -> str:
    """Return what a mean Dice doesn't show, as clauses that follow it."""
    if "reader_value" in scores:
        return f"; a radiologist has {scores['reader_value'].mean():.3f}"
    if not counts_lesions:
        return ""
    found = f"; finds {scores['num_found'].sum()} of {scores['num_components'].sum()} lesions"
    is_marked = scores.query("num_components == 0")["num_false"] > 0
    if is_marked.empty:
        return f"{found}, with {scores['num_false'].mean():.1f} false positives per case"
    return f"{found}, and marks {is_marked.sum()} of {len(is_marked)} healthy cases"


def _average_precision(confidences: np.ndarray, is_true: np.ndarray) -> float:
    """Return COCO's mean of the best precision at 101 recalls. NaN stands for a missed box."""
    is_predicted = ~np.isnan(confidences)
    ranked = np.argsort(-confidences[is_predicted], kind="stable")
    num_found = is_true[is_predicted][ranked].cumsum()
    precisions = np.append(num_found / np.arange(1, len(ranked) + 1), 0)
    best_from_here = np.maximum.accumulate(precisions[::-1])[::-1]
    recalls = num_found / is_true.sum()
    return float(best_from_here[np.searchsorted(recalls, RECALLS)].mean())


def _draw(runs: pd.DataFrame, path: Path) -> None:
    figure = Figure(figsize=(8, 4.5), layout="constrained")
    axes = figure.subplots()
    axes.set_prop_cycle(color=matplotlib.color_sequences["tab20"])
    # The legend has the order of the first runs' scores.
    ranked = runs.sort_values(["budget", "value"], ascending=[True, False])
    for (title, name), rows in ranked.groupby(["title", "measure"], sort=False):
        means = rows.groupby("budget")[["cpu_minutes", "value"]].mean()
        label = f"{title.partition(',')[0]} ({name})"
        axes.plot(means["cpu_minutes"], means["value"], "o-", label=label)
    axes.set(xlabel="CPU minutes from the folder to the report", ylabel="held-out score", xlim=0)
    figure.legend(loc="outside right center", frameon=False)
    with matplotlib.rc_context({"svg.hashsalt": "", "svg.fonttype": "none"}):
        figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    main()
