"""A paper's table of segmentation methods, and what a reader needs to know beside it."""

from dataclasses import replace

import pandas as pd

from quorum.pages.formatting import Record, python_rows
from quorum.results.evaluation.paired_tests import SEED_TEST
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.tables import Heading, Table, make_table

_ALL_STRUCTURES = "whole"


def method_table(inputs: ReportInputs) -> Table | None:
    """Return a row for each of the `compared_methods`; None if there are none."""
    if not inputs.compared_methods:
        return None
    terms = inputs.terms
    summary = inputs.tables["summary"].query("reference == 'consensus' and subset != 'truncated'")
    structures = [name for name in summary["subset"].unique() if name != _ALL_STRUCTURES]
    headings = [
        Heading("method", "method"),
        *(Heading(f"dice_of_{name}", name.replace("_", " "), 3, best=max) for name in structures),
        _tested_heading(Heading("dice", "mean Dice" if structures else "Dice", 3, best=max)),
        _tested_heading(Heading("hd95_mm", terms.measure_label("hd95_mm"), 2, best=min)),
        Heading("num_parameters", "parameters"),
    ]
    rows = _method_rows(inputs, summary)
    table = make_table("methods", "Dice and HD95 of each method", rows, headings, terms=terms)
    sentences = [
        "A structure’s column has its Dice." if structures else "",
        f"Mean ± standard deviation over {terms.samples}, after averaging any seeds.",
        "The best value is bold.",
        _describe_mark(inputs),
        describe_test_scope(inputs),
    ]
    return replace(table, note=" ".join(filter(None, sentences)))


def describe_test_scope(inputs: ReportInputs) -> str:
    """Return whether the paired tests are about methods or trained models; "" without tests."""
    pairs = [pair for pair in inputs.pairs if pair.get("p_value") is not None]
    without_seeds = [pair["experiment_a"] for pair in pairs if pair["test"] != SEED_TEST]
    included = f"include the variance between {inputs.terms.patients} and between training seeds."
    excluded = "compare only these trained models: training again may give another result."
    if not pairs:
        return ""
    if not without_seeds:
        return f"The tests {included}"
    if len(without_seeds) == len(pairs):
        return f"The tests {excluded}"
    names = ", ".join(dict.fromkeys(without_seeds))
    return f"The tests of {names} {excluded} The others {included}"


def _tested_heading(heading: Heading) -> Heading:
    return replace(heading, spread=f"{heading.key}_sd", mark=f"{heading.key}_is_different")


def _method_rows(inputs: ReportInputs, summary: pd.DataFrame) -> list[Record]:
    rows: dict[str, Record] = {name: {"method": name} for name in inputs.compared_methods}
    for mean in python_rows(summary):
        row, measure = rows[mean["experiment"]], mean["measure"]
        if mean["subset"] == _ALL_STRUCTURES:
            row[measure] = mean["value"]
            row[f"{measure}_sd"] = mean.get("standard_deviation")
        else:
            row[f"{measure}_of_{mean['subset']}"] = mean["value"]
    for pair in inputs.pairs:
        if pair["reference"] == "consensus":
            rows[pair["experiment_a"]][f"{pair['measure']}_is_different"] = pair.get("is_different")
    for run in python_rows(inputs.tables.get("runs", pd.DataFrame())):
        if run["experiment"] in rows and run["method"] == "network":
            rows[run["experiment"]]["num_parameters"] = run.get("num_parameters")
    return list(rows.values())


def _describe_mark(inputs: ReportInputs) -> str:
    test = next((pair for pair in inputs.pairs if pair.get("is_different") is not None), None)
    if test is None:
        return "These data allow no claim that the methods differ."
    return (
        f"An asterisk marks a significant difference from {inputs.reference_experiment}, "
        f"after correction for {test['num_tests']} tests ({test['correction'].capitalize()})."
    )
