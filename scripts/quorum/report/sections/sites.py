"""Networks that were trained at some sites only, on the nodules of every site."""

import json

import numpy as np

from quorum.core.bootstrap import ends_of
from quorum.core.yaml_files import merge
from quorum.report.sections import started
from quorum.report.tables import Section, declared, make_table, records

TITLE = "Who trained on whom"
PLACES = {"index": 26, "models": 27}
NEEDS = ("runs",)
USES = ("by_group", "splits", *started.MEASURES)
FIRST = {"experiment": "model", "trained_on": "trained on", "trained_patients": "training patients"}


def section(inputs) -> Section | None:
    """Return each network's measures by site, for outlines beside the radiologist left out."""
    trained = trained_on(inputs)
    tables = [*beside_readers(inputs, trained), *by_measure(inputs, trained)] if trained else []
    return Section("", {}, tables) if tables else None


def by_measure(inputs, trained: dict) -> list:
    """Return the measures of other tasks, and of outlines without four radiologists."""
    if "splits" not in inputs.tables:
        return []
    site_of, rows = inputs.tables["splits"].set_index("patient_id")["site"], []
    for table, (words, prepare, measure) in started.MEASURES.items():
        if table not in inputs.tables or table == "sample_results":
            continue
        scores = prepare(inputs.ordered(table))
        scores = scores[scores["experiment"].isin(trained)]
        sites = scores["patient_id"].map(site_of)
        for (name, site), part in scores.groupby(["experiment", sites], sort=False):
            ends = ends_of(started.mean_over_seeds(part, measure))
            about = {"experiment": name, **trained[name], "site": site}
            count = part["patient_id"].nunique()
            rows.append({**about, "measure": words, **ends, "num_patients": count})
    return [declared("sites-measures", rows)] if rows else []


def beside_readers(inputs, trained: dict) -> list:
    """Return each network's Dice by site, and the difference from the radiologist left out."""
    if "by_group" not in inputs.tables:
        return []
    runs, groups = inputs.tables["runs"], inputs.ordered("by_group")
    groups = groups[(groups["group"] == "site") & groups["experiment"].isin(trained)]
    if groups.empty:
        return []
    groups = groups[groups["part"] == groups["part"].iloc[0]]  # not the test set as well
    minutes = (runs.groupby("experiment")["cpu_s"].sum() / 60).to_dict()
    sites = {site: f"site{k}" for k, site in enumerate(dict.fromkeys(groups["level"]))}
    gaps, means, readers = [], [], {"experiment": "radiologist left out"}
    for name, part in groups.groupby("experiment", sort=False):
        gap = {"experiment": name, **trained[name]}
        mean = {**gap, "minutes": minutes.get(name)}
        for row in records(part):
            key = sites[row["level"]]
            gap |= {key: row["difference"], f"{key}_low": row["low"], f"{key}_high": row["high"]}
            mean[key], readers[key] = row["model_dice"], row["reader_dice"]
        for row, column in ((mean, "model_dice"), (readers, "reader_dice")):
            row["overall"] = float(np.average(part[column], weights=part["num_nodules"]))
        gaps.append(gap)
        means.append(mean)
    counts = groups.drop_duplicates("level").set_index("level")["num_nodules"]
    words = {site: f"on {site} (n = {counts[site]})" for site in sites}
    ends = {f"{key} {key}_low {key}_high": words[site] for site, key in sites.items()}
    own = {key: words[site] for site, key in sites.items()}
    own = {**FIRST, "overall": "on all", **own, "minutes": ("processor time, minutes", 1)}
    title = "Dice with the majority of the other radiologists"
    return [
        make_table("sites", "Dice, model minus radiologist (95 % CI)", gaps, FIRST | ends),
        make_table("sites-dice", title, [*means, readers], own),
    ]


def trained_on(inputs) -> dict:
    """Return each network's `trained_on` and number of patients there; empty with a single site."""
    splits, found = inputs.tables.get("splits"), {}
    if splits is None or splits["site"].nunique() < 2:
        return found
    runs, block = inputs.tables["runs"], inputs.settings.get("train_model", {})
    for name, run in runs.groupby("experiment", sort=False).first().iterrows():
        settings = merge(block, json.loads(run["diff"]))
        sites = settings.get("training_samples", {}).get("site") or "all"
        words = ", ".join(sites) if isinstance(sites, list) else sites
        if settings.get("federated", {}).get("rounds"):
            words += ", federated"
        privacy = settings.get("privacy", {})
        if epsilon := privacy.get("epsilon"):
            words += f", private (epsilon {epsilon:g} per patient, delta {privacy['delta']:g})"
        found[name] = {"trained_on": words, "trained_patients": run["num_patients"]}
    return found
