"""Write the tables and figures of the READMEs and of benchmarks.md from results/published."""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import matplotlib
import numpy as np
import pandas as pd
import yaml
from extension_rows import CHARTED, draw_comparison, extension_rows, read_comparisons
from matplotlib.figure import Figure
from network_runs import (
    CLINICAL_RUNS,
    FIRST_RUNS,
    NETWORK_SETS,
    PAIRED_RUNS,
    PRIVATE_RUNS,
    NetworkRun,
)
from prose_figures import benchmark_phrases, readme_phrases
from registration_rows import registration_rows, registration_task
from restoration_rows import readme_rows, restoration_rows
from scipy.stats import rankdata
from wrong_label_rows import wrong_label_rows

from quorum.agreement.fifth_reader.wording import format_advantage, format_value
from quorum.config.network import NETWORKS
from quorum.metrics.bootstrap import MIN_PATIENTS, Bootstrap
from quorum.metrics.intervals import proportion
from quorum.pages.formatting import python_rows
from quorum.results.papers.paper import find_paper

PROJECT = Path(__file__).resolve().parents[2]
README = PROJECT / "README.md"
BENCHMARKS = PROJECT / "docs/explanations/benchmarks.md"
PUBLISHED = PROJECT / "results/published"
RECIPES = PUBLISHED / "recipes"
FIFTH_READER = PUBLISHED / "fifth_reader"
SETS = yaml.safe_load(Path(__file__).with_name("sets.yaml").read_text(encoding="utf-8"))
MEANS_OF_CASES = ("Dice", "AJI", "F1")
README_HEAT_MAPS = "breast-normal"
NUM_RESAMPLES = 1000
MINUTE_TICKS = (2, 5, 10, 20, 50, 100)
RECALLS = np.linspace(0, 1, 101)
RECIPE_TITLES = {
    "unet": "the default",
    "recipe2021_cpu": "the original recipe, on an older processor",
    "nnunet_small": "nnU-Net's own trainer, cut short",
}
ENDPOINT_TITLES = {
    "others": "Dice with the majority of the other three radiologists",
    "readers": "Dice with single radiologists",
    "volume": "Relative volume error",
}
NETWORK_COLUMNS = ("Network", "Million weights", "Steps", "CPU minutes", "Score (95 % interval)")
POLYPS = PUBLISHED / "papers/zhang2021_cpu"
POLYP_SETS = {"Kvasir": "Kvasir", "CVC-ClinicDB": "ClinicDB", "CVC-ColonDB": "ColonDB"}
POLYP_MODELS = {"transfuse": "TransFuse-S in Quorum", "default": "Quorum's default"}
POLYP_EXPERIMENTS = {"transfuse": "polyps_transfuse_cpu", "default": "polyps_default"}
POLYP_MEASURES = {
    "mean_dice": "the paper's mean Dice",
    "dice": "Dice at 0.5",
    "mask_dice": "Dice after post-processing",
}
NEW_PATIENTS = "new_patients"
"""The part of the test set that had no share in the recipe's development."""


def main() -> None:
    """Bring the documents up to date, and print the table of all runs."""
    runs = read_runs(PUBLISHED)
    for path, text in with_current_figures(runs).items():
        path.write_text(text, encoding="utf-8")
    _draw(runs, PROJECT / "docs/images/score_by_time.svg")
    _draw_validation(PROJECT / "docs/images/recipes.svg")
    for name, scores in read_comparisons(PUBLISHED).items():
        if name in CHARTED:
            _save(draw_comparison(scores), PROJECT / f"docs/images/extension_{name}.svg")
    print(format_table(runs))


def read_runs(published: Path) -> pd.DataFrame:
    """Return a row per set and budget: the set's entry, and a summary of its seeds' runs."""
    rows = []
    for name, entry in SETS.items():
        by_budget: dict[int, list[Path]] = {}
        for path in sorted(published.glob(f"{name}_*/run.json")):
            by_budget.setdefault(json.loads(path.read_text())["budget"], []).append(path)
        for budget, paths in sorted(by_budget.items()):
            rows.append(entry | {"set": name, "budget": budget} | _summarize_seeds(paths, entry))
    if not rows:
        raise SystemExit(f"{published} has no runs; to get ours back, run: git restore results")
    return pd.DataFrame(rows)


def with_current_figures(runs: pd.DataFrame) -> dict[Path, str]:
    """Return the text of each document, with the figures of `read_runs` and of the other runs."""
    tables = {
        README: [
            _format_endpoints("test"),
            _format_first_runs(runs)
            + _markdown_rows([registration_task(PUBLISHED), *readme_rows(PUBLISHED)]),
            _format_polyps(),
        ],
        BENCHMARKS: [
            format_table(runs),
            _format_heat_maps(),
            _markdown(list(wrong_label_rows(PUBLISHED))),
            _format_polyps_by_measure(),
            format_networks(PUBLISHED, FIRST_RUNS, title="First run"),
            format_networks(PUBLISHED, PAIRED_RUNS, title="Method, then its baseline"),
            _format_endpoints("test"),
            _format_endpoints(NEW_PATIENTS),
            _format_endpoints("cross_validation"),
            _format_recipes(),
            _markdown(list(registration_rows(PUBLISHED))),
            _markdown(list(restoration_rows(PUBLISHED))),
            format_networks(PUBLISHED, PRIVATE_RUNS, title="Training"),
            _format_clinical(),
        ],
    }
    for name, scores in read_comparisons(PUBLISHED).items():
        readme = PROJECT / "workflow/extensions" / name / "README.md"
        tables[readme] = [_markdown(extension_rows(scores))]
    texts = {path: path.read_text(encoding="utf-8") for path in tables}
    for path in tables:
        for table in tables[path]:
            header = table.partition("\n")[0]
            texts[path], count = re.subn(rf"{re.escape(header)}\n(\|.*\n)+", table, texts[path])
            if count != 1:
                raise SystemExit(f"{path} must have one table with the header {header}")
    for path, phrases in {README: readme_phrases, BENCHMARKS: benchmark_phrases}.items():
        for phrase in phrases(PUBLISHED):
            texts[path] = phrase.fill_into(texts[path])
    return texts


def measure(scores: pd.DataFrame, name: str) -> float:
    """Return a set's measure from rows of score.py; for a mean of cases, one row per case."""
    if name == "AUROC":
        return _area_under_roc(scores["value"].to_numpy(), scores["is_true"].to_numpy(bool))
    if name == "AP50":
        labels, values, is_true = (scores[key].to_numpy() for key in ("label", "value", "is_true"))
        classes = [labels == label for label in sorted(set(labels[is_true]))]
        return float(np.mean([_average_precision(values[rows], is_true[rows]) for rows in classes]))
    return float(scores["value"].mean())


def format_table(runs: pd.DataFrame) -> str:
    """Return the result of `read_runs` as Markdown."""
    rows = [
        {
            "Data set": run.title,
            "Budget": run.budget,
            "CPU minutes": _format_minutes(run),
            "Held-out cases": run.num_cases,
            "Score (95 % interval)": _format_score(run, digits=3) + run.details,
            "Published, on a GPU": run.published,
        }
        for _, run in runs.iterrows()
    ]
    return _markdown(rows)


def format_networks(published: Path, runs: Mapping[str, NetworkRun], *, title: str) -> str:
    """Return a table in Markdown of some runs of networks.yaml, including those not made yet."""
    rows = []
    for name, run in runs.items():
        entry = NETWORK_SETS[run.data_set]
        row = {title: f"`{name}`", "Data set": entry["title"]}
        path = published / "networks" / name / "run.json"
        if path.is_file():
            rows.append(row | _describe_network_run(path, entry))
        else:
            rows.append(row | dict.fromkeys(NETWORK_COLUMNS, "") | {NETWORK_COLUMNS[-1]: "not run"})
    return _markdown(rows)


def _describe_network_run(path: Path, entry: dict[str, Any]) -> dict[str, object]:
    record = json.loads(path.read_text())
    summary = pd.Series(entry | _summarize_seeds([path], entry))
    cells = (
        NETWORKS.parse(record["settings"]["network"]).display_name(),
        f"{record['num_weights'] / 1e6:.2f}",
        f"{record['num_steps']:,}",
        _format_minutes(summary, digits=1),
        _format_score(summary, digits=3),
    )
    return dict(zip(NETWORK_COLUMNS, cells, strict=True))


def _summarize_seeds(records: Sequence[Path], entry: dict[str, Any]) -> dict[str, object]:
    """Return the mean score and CPU time of some runs that differ only in their seeds."""
    name = entry["measure"]
    runs = pd.DataFrame(json.loads(path.read_text()) for path in records)
    by_seed = [pd.read_csv(path.with_name("scores.csv")) for path in records]
    if "part" in entry:
        by_seed = [scores[scores["part"] == entry["part"]] for scores in by_seed]
    details = _count_lesions(by_seed) if entry.get("counts_lesions") else ""
    if name == "F1":
        details = _compare_with_readers(pd.concat(by_seed))
    if name in MEANS_OF_CASES:
        by_case = (scores.groupby(["patient", "case"])["value"] for scores in by_seed)
        by_seed = [values.mean().dropna().reset_index() for values in by_case]
    values = [measure(scores, name) for scores in by_seed]
    if len(values) > 1:
        details = f"; mean of {len(values)} seeds, {min(values):.3f} to {max(values):.3f}{details}"
    return {
        "value": np.mean(values),
        "interval": _interval(by_seed, name),
        "details": details,
        "num_cases": by_seed[0]["case"].nunique(),
        "cpu_minutes": runs["training_cpu_s"].astype(float).mean() / 60,
        "has_bf16": runs["processor"].str.endswith("with bf16").any(),
        "has_uncommitted_changes": runs["has_uncommitted_changes"].any(),
    }


def _format_first_runs(runs: pd.DataFrame) -> str:
    shown = runs.query("budget == 1").dropna(subset="readme_task")
    rows = [
        {
            "Task": run.readme_task,
            "Data set": run.title,
            "Held-out score (95 % interval)": _format_score(run, digits=2),
            "Published, on a GPU": run.published,
        }
        for _, run in shown.iterrows()
    ]
    rows.insert(1, _heat_map_task())
    return _markdown(rows)


def _heat_map_task() -> dict[str, object]:
    """Return the README's row on heat maps."""
    scores = _read_heat_map_parts(README_HEAT_MAPS)["BrEaST"].dropna(subset="pointing")
    pointing = _format_mean(scores, "pointing")
    fixed = scores["fixed_point_pointing"].mean()
    return {
        "Task": "[Heat maps](docs/guides/heat-maps.md)",
        "Data set": "BrEaST, lesions found from diagnoses alone",
        "Held-out score (95 % interval)": f"peak in lesion {pointing}; fixed point {fixed:.2f}",
        "Published, on a GPU": "",
    }


def _format_heat_maps() -> str:
    """Return a row for each held-out part of the sets whose heat maps are scored."""
    rows = []
    for name, entry in SETS.items():
        for part, scores in _read_heat_map_parts(name).items() if "heat_maps" in entry else ():
            lesions = scores.dropna(subset="pointing")
            rows.append(
                {
                    "Classes learned from": entry["heat_maps"],
                    "Scored on": part,
                    "AUROC": f"{measure(scores, 'AUROC'):.3f}",
                    "Images with a lesion": len(lesions),
                    "Peak in the lesion": _format_mean(lesions, "pointing"),
                    "A fixed point": f"{lesions['fixed_point_pointing'].mean():.2f}",
                    "Dice of the map": _format_mean(lesions, "heat_map_dice"),
                }
            )
    return _markdown(rows)


def _read_heat_map_parts(name: str) -> dict[str, pd.DataFrame]:
    """Return the scores of a set's first run by their held-out part; none if it wasn't made."""
    path = PUBLISHED / f"{name}_budget1_seed0/scores.csv"
    by_part = pd.read_csv(path).groupby("part") if path.is_file() else ()
    return {str(part): scores for part, scores in by_part}


def _format_mean(scores: pd.DataFrame, column: str) -> str:
    estimate = proportion if column == "pointing" else Bootstrap().mean
    mean = estimate(scores[column].astype(float), scores["patient"])
    return f"{mean.value:.2f} ({_format_interval([mean.low, mean.high], digits=2)})"


def _format_polyps() -> str:
    """Return the paper's mean Dice on polyps, followed by ours by the same measure."""
    published = {figure.measurement: figure.value for figure in find_paper(POLYPS.name).figures}
    measured = pd.read_csv(POLYPS / "measurements.csv", index_col="measurement")["value"]
    training_s = json.loads((POLYPS / "run.json").read_text())["training_cpu_s"]
    rows = [_polyp_row("TransFuse-S, as published", "a GPU", published, "transfuse")]
    for model, title in POLYP_MODELS.items():
        minutes = training_s[POLYP_EXPERIMENTS[model]] / 60
        training = f"{minutes:.0f} minutes on one CPU core"
        rows.append(_polyp_row(title, training, measured, model))
    return _markdown(rows)


def _polyp_row(
    title: str, training: str, measurements: Mapping[Any, float], model: str
) -> dict[str, object]:
    cells: dict[str, object] = {"Mean Dice on polyps": title, "Training": training}
    for test_set, column in POLYP_SETS.items():
        mean_dice = measurements[f"{model}/{test_set}/mean_dice"]
        cells[column] = f"{mean_dice:.3f}"
    return cells


def _format_polyps_by_measure() -> str:
    """Return our models' scores on polyps by each measure, with their 95 % intervals."""
    measured = pd.read_csv(POLYPS / "measurements.csv", index_col="measurement")
    rows = []
    for model, title in POLYP_MODELS.items():
        for name, measure_title in POLYP_MEASURES.items():
            cells: dict[str, object] = {"Model": title, "Measure (95 % interval)": measure_title}
            for test_set, column in POLYP_SETS.items():
                score = measured.loc[f"{model}/{test_set}/{name}"]
                interval = _format_interval([score.low, score.high], digits=3)
                cells[column] = f"{score.value:.3f} ({interval})"
            rows.append(cells)
    return _markdown(rows)


def _format_endpoints(part: str) -> str:
    """Return the fifth-reader test's table for one value of `part` in endpoints.csv."""
    endpoints = pd.read_csv(FIFTH_READER / "endpoints.csv")
    kind = "training" if part == "cross_validation" else "test"
    rows = []
    for row in python_rows(endpoints[endpoints["part"] == part]):
        name = row["endpoint"]
        cohort = f"{row['num_samples']} {kind} nodules of {row['num_patients']} patients"
        cells: dict[str, object] = {
            cohort: ENDPOINT_TITLES[name],
            "Model": format_value(name, row["model"]),
            "Radiologist": format_value(name, row["reader"]),
            "Model's advantage (95 % interval)": format_advantage(row),
        }
        if row["verdict"] != "none":
            cells["Non-inferiority margin"] = format_value(name, -row["margin"], has_sign=True)
        rows.append(cells)
    return _markdown(rows)


def _format_recipes() -> str:
    rows = []
    for name, title in RECIPE_TITLES.items():
        run = json.loads((RECIPES / name / "run.json").read_text())
        scores = pd.read_csv(RECIPES / name / "scores.csv")
        value, interval = measure(scores, "Dice"), _interval([scores], "Dice")
        score = pd.Series({"measure": "Dice", "value": value, "interval": interval})
        rows.append(
            {
                "Recipe": title,
                "Training crops": f"{run['num_steps'] * run['batch_size']:,}",
                "CPU minutes": f"{run['training_cpu_s'] / 60:.0f}",
                "Nodules": len(scores),
                "Model (95 % interval)": _format_score(score, digits=3),
                "Radiologist": f"{scores['reader_value'].mean():.3f}",
            }
        )
    return _markdown(rows)


def _format_clinical() -> str:
    rows: list[dict[str, object]] = []
    for name, run in CLINICAL_RUNS.items():
        entry = NETWORK_SETS[run.data_set]
        path = PUBLISHED / "networks" / name / "run.json"
        score = "not run"
        if path.is_file():
            score = _format_score(pd.Series(entry | _summarize_seeds([path], entry)), digits=3)
        rows.append({"Inputs": f"`{name}`", "Data set": entry["title"], NETWORK_COLUMNS[-1]: score})
    return _markdown(rows)


def _format_minutes(run: pd.Series, *, digits: int = 0) -> str:
    if pd.isna(run.cpu_minutes):
        return "unknown"
    return f"{run.cpu_minutes:.{digits}f}{' (bf16)' if run.has_bf16 else ''}"


def _format_score(run: pd.Series, *, digits: int) -> str:
    interval = _format_interval(run.interval, digits=digits)
    return f"{run.measure} {run.value:.{digits}f} ({interval or 'too few patients'})"


def _format_interval(ends: Sequence[float], *, digits: int) -> str:
    return "\N{EN DASH}".join(f"{end:.{digits}f}" for end in ends)


def _markdown(rows: list[dict[str, object]]) -> str:
    return f"| {' | '.join(rows[0])} |\n{'|---' * len(rows[0])}|\n{_markdown_rows(rows)}"


def _markdown_rows(rows: Iterable[dict[str, object]]) -> str:
    return "".join(f"| {' | '.join(map(str, row.values()))} |\n" for row in rows)


def _interval(by_seed: Sequence[pd.DataFrame], name: str) -> list[float]:
    """Return a 95 % bootstrap interval of the seeds' mean, over at least ten patients, or none."""
    num_patients = by_seed[0]["patient"].nunique()
    if num_patients < MIN_PATIENTS:
        return []
    if name in MEANS_OF_CASES:
        by_case = pd.concat(by_seed).groupby(["patient", "case"], as_index=False)["value"].mean()
        mean = Bootstrap().mean(by_case["value"], by_case["patient"])
        return [mean.low, mean.high]
    draws = np.random.default_rng(0).choice(num_patients, (NUM_RESAMPLES, num_patients))
    values = np.mean([_measure_resamples(scores, name, draws) for scores in by_seed], axis=0)
    return list(np.nanpercentile(values, (2.5, 97.5)))


def _measure_resamples(scores: pd.DataFrame, name: str, draws: np.ndarray) -> list[float]:
    """Return the measure for each row of `draws`, which numbers the patients in sorted order."""
    patients = list(scores.groupby("patient").indices.values())
    resamples = (np.concatenate([patients[number] for number in draw]) for draw in draws)
    columns = scores.filter(["label", "value", "is_true"])
    # Numbers are much faster to compare than names.
    measured = columns.assign(label=pd.factorize(scores["label"])[0]) if name == "AP50" else columns
    return [measure(measured.iloc[rows], name) for rows in resamples]


def _count_lesions(by_seed: Sequence[pd.DataFrame]) -> str:
    """Return what a mean Dice doesn't show, as clauses that follow it. Counts are per seed."""
    scores = pd.concat(by_seed)
    num_found, num_lesions = scores[["num_found", "num_components"]].sum() / len(by_seed)
    found = f"; finds {num_found:.0f} of {num_lesions:.0f} lesions"
    is_marked = scores.query("num_components == 0")["num_false"] > 0
    if is_marked.empty:
        return f"{found}, with {scores['num_false'].mean():.1f} false positives per case"
    num_marked, num_healthy = is_marked.agg(["sum", "size"]) / len(by_seed)
    return f"{found}, and marks {num_marked:.0f} of {num_healthy:.0f} healthy cases"


def _compare_with_readers(scores: pd.DataFrame) -> str:
    """Return the readers' own F1 and everyone's mean count, as clauses that follow an F1."""
    counts = scores.filter(like="count_").mean()
    return (
        f" with single experts, who have {scores['reader_value'].mean():.3f} with each other;"
        f" counts {scores['count'].mean():.0f} per image, and they {counts.min():.0f} to"
        f" {counts.max():.0f}"
    )


def _area_under_roc(values: np.ndarray, is_true: np.ndarray) -> float:
    """Return the AUROC by Mann and Whitney's U; scikit-learn's checks outlast it many times."""
    num_positive, num_negative = is_true.sum(), (~is_true).sum()
    u = rankdata(values)[is_true].sum() - num_positive * (num_positive + 1) / 2
    return float(u / (num_positive * num_negative))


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
        label = f"{title.partition(',')[0]}, {name}"
        axes.plot(rows["cpu_minutes"], rows["value"], "o-", label=label)
    # A white dot makes a point look hollow.
    hollow = runs[~runs["has_bf16"]]
    axes.plot(hollow["cpu_minutes"], hollow["value"], "w.")
    time_label = "CPU minutes from the folder to the report; hollow points are without bf16"
    axes.set(xlabel=time_label, ylabel="held-out score", xscale="log")
    axes.set_xticks(MINUTE_TICKS, map(str, MINUTE_TICKS))
    figure.legend(loc="outside right center", frameon=False)
    _save(figure, path)


def _draw_validation(path: Path) -> None:
    """Plot each recipe's validation Dice against the number of training crops."""
    figure = Figure(figsize=(6, 3.5), layout="constrained")
    axes = figure.subplots()
    for table in sorted(RECIPES.glob("*/validation.csv"), reverse=True):
        rows = pd.read_csv(table)
        num_crops = rows["step"] * json.loads(table.with_name("run.json").read_text())["batch_size"]
        label = RECIPE_TITLES[table.parent.name].partition(",")[0]
        axes.plot(num_crops, rows["validation_dice"], "o-", label=label)
    axes.set(xlabel="training crops", ylabel="Dice on the validation fold", xlim=0)
    axes.legend(frameon=False)
    _save(figure, path)


def _save(figure: Figure, path: Path) -> None:
    with matplotlib.rc_context({"svg.hashsalt": "", "svg.fonttype": "none"}):
        figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    main()
