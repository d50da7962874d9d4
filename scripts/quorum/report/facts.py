"""The run's results as numbers for the cards, checklists and summary, which format them."""

import json

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.run_files import read_record
from quorum.evaluation.analysis_plan import TEST
from quorum.evaluation.fifth_reader import averaging_gain
from quorum.report.inputs import tables_by_schema
from quorum.report.tables import plain, records
from quorum.report.words import KINDS, told
from quorum.samples.consensus import TIE_RULE
from quorum.sources.catalog import read_catalog

# The register's name for the collection with the outlines.
MARKED = "lidc_idri"
MOST_RECIPES = 3  # in the methods paragraph
PHANTOM_WORDS = "**PHANTOM DATA: simulated images; no number here is about patients.** "


def read_facts(args) -> dict:
    """Return all variables of the templates."""
    tables, _ = tables_by_schema(args.tables)
    if not len(tables["scores"]):
        raise InputError(
            "the scores contain no nodule", "at least one scored run", "train and score one first"
        )
    runs, by_name = [read_record(path) for path in args.records], {}
    for run in runs:
        by_name.setdefault(run["experiment"], []).append(run)
    experiments = [experiment_facts(n, by_name[n], tables["summary"]) for n in by_name]
    network = next((e for e in reversed(experiments) if e["method"] == "network"), None)
    shown = (network or experiments[0])["name"]
    tests, groups = records(tables["fifth_reader"]), records(tables["performance"])
    own = [test for test in tests if test["experiment"] == shown]
    own = [test for test in own if test["part"] == TEST] or own
    return {
        **cohort_facts(tables),
        "settings": json.loads(args.settings),
        "experiments": experiments,
        "network": network,
        "recipes": recipes(experiments),
        "folds": sorted({run["fold"] for run in runs}),
        "seeds": sorted({run["seed"] for run in runs}),
        "correction": next(iter(tables["pairs"]["correction"]), None),
        "title": shown,
        "tests": own,
        "averaging": averaging_gain(own),
        "is_test_open": any(test["part"] == TEST for test in tests),
        "groups": [row for row in groups if row["experiment"] == shown],
        "tie_rule": TIE_RULE,
        "versions": runs[0].get("made_by", {}).get("versions", {}),
        "dataset": read_catalog(args.datasets)[MARKED],
    }


def recipes(experiments: list) -> list:
    """Return how the networks were trained, and the names of those that share it.

    Of more than MOST_RECIPES, such as in a sweep, only that of the last network.
    """
    found = {}
    for one in experiments:
        if one["method"] == "network":
            found.setdefault(told("training", one["settings"]), []).append(one["name"])
    shared = [{"names": names, "words": words} for words, names in found.items()]
    return shared if len(shared) <= MOST_RECIPES else shared[-1:]


def experiment_facts(name: str, runs: list, summary: pd.DataFrame) -> dict:
    """Return an experiment's settings, totals over its runs' records, and rows of the summary."""
    rows = summary[(summary["experiment"] == name) & (summary["subset"] == "whole")]
    found = {(row["measure"], row["reference"]): row for row in records(rows)}
    settings = runs[0].get("plan", {}).get("settings", {})
    durations = [run["duration_s"] for run in runs if run.get("duration_s") is not None]
    hardware = runs[0].get("hardware", {})
    return {
        "name": name, "settings": settings, "num_runs": len(runs),
        "method": settings.get("method", "unknown"),
        **{key: runs[0].get(key) for key in ("num_parameters", "num_steps")},
        "answers": [run["answer"] for run in runs if run.get("answer")],
        "duration_s": float(sum(durations)) if durations else None,
        "hardware": hardware.get("gpu") or hardware.get("processor", "unknown"),
        "dice": found.get(("dice", "consensus")),
        "share_empty": found.get(("share_empty", "consensus")),
        "hit_rate": found.get(("hit_rate", "consensus")),
        "beside": found.get(("dice", "others")),
        "reader": found.get(("reader_dice", "others")),
    }  # fmt: skip


def cohort_facts(tables: dict) -> dict:
    """Return facts about data and cohort."""
    table, findings = records(tables["table_one"]), tables["findings"]
    parts = {}
    for row in table:
        parts.setdefault(row["part"], {}).setdefault(row["characteristic"], []).append(row)
    size, agreement = parts["all"]["size"][0], tables["agreement"]
    against = agreement.loc[agreement["kind"] == "against_others", "dice"].mean()
    decisions = findings["decision"].value_counts()
    return {
        "kind": size["data_kind"],
        "is_phantom": size["data_kind"] == "phantom",
        "mark": PHANTOM_WORDS if size["data_kind"] == "phantom" else "",
        "kind_words": KINDS[size["data_kind"]],
        **{name: size[name] for name in ("num_patients", "num_series", "num_nodules")},
        **{f"num_{key}": int(decisions.get(key, 0)) for key in ("excluded", "repaired", "partial")},
        "num_dropped": len(tables["dropped_samples"]),
        "num_scored": int(tables["scores"]["sample_id"].nunique()),
        "attrition": records(tables["attrition"]),
        "parts": parts,
        "readers_dice": plain(against),
    }
