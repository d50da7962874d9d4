"""A paper's table of segmentation methods, and what a reader needs to know beside it."""

from dataclasses import replace

import pandas as pd

from quorum.agreement.consensus import single_reader
from quorum.agreement.presence import SPECIFICITY
from quorum.core.many_structures import MAX_LISTED
from quorum.pages.failures import failures_in, format_failures
from quorum.pages.formatting import Record, format_count, python_rows
from quorum.pages.scores import score_name
from quorum.pages.tables import Heading, Table
from quorum.results.evaluation.paired_tests import MODEL_TEST
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.tables import make_table

ALL_STRUCTURES = "whole"
_REDUCED_NOTE = (
    "A “reduced” network was made smaller than the published one, so that a CPU can train it. "
    "Its score doesn’t show how good the published one is."
)
MAX_NAMED_STRUCTURES = 3


def method_table(inputs: ReportInputs) -> Table | None:
    """Return a row for each of the `compared_methods`; None if there are none."""
    if not inputs.compared_methods:
        return None
    terms = inputs.terms
    summary = inputs.tables["summary"].query("reference == 'consensus' and subset != 'truncated'")
    structures = [name for name in summary["subset"].unique() if name != ALL_STRUCTURES]
    named = structures if len(structures) <= MAX_LISTED else []
    specificities = summary[summary["measure"] == SPECIFICITY]
    headings = [
        Heading("method", "method"),
        *(Heading(f"dice_of_{name}", name.replace("_", " "), 3, best=max) for name in named),
        _tested_heading(Heading("dice", "mean Dice" if structures else "Dice", 3, best=max)),
        _tested_heading(Heading("hd95_mm", terms.measure_label("hd95_mm"), 2, best=min)),
        failures_heading(inputs),
        *(_specificity_heading(name, inputs) for name in shown_subsets(specificities)),
        Heading("num_parameters", "parameters"),
    ]
    rows = _method_rows(inputs, summary)
    caption = f"Dice and HD95 of each method against {describe_reference(inputs)}"
    table = make_table("methods", caption, rows, headings, terms=terms)
    sentences = [
        "Each structure’s column shows the Dice of that structure." if named else "",
        f"Mean ± standard deviation over {terms.samples}, after averaging any seeds.",
        "A failure is a mask with an IoU below 0.1.",
        _describe_absence(specificities, inputs),
        _describe_penalties(summary, inputs),
        _REDUCED_NOTE if any(map(inputs.is_reduced, inputs.compared_methods)) else "",
        "The best value is bold.",
        *_describe_tests(inputs),
    ]
    titles = {inputs.method_name(name): terms.title_of(name) for name in inputs.compared_methods}
    return replace(
        table,
        note=" ".join(filter(None, sentences)),
        label_of=lambda _, value: titles.get(str(value), str(value)),
    )


def describe_reference(inputs: ReportInputs) -> str:
    """Return a phrase for the mask that a model's is compared with."""
    consensus = str(inputs.study.consensus)
    if inputs.samples is None or inputs.samples.num_readers.max() < 2:
        return "the mask of one reader"
    if single_reader(consensus):
        return f"the mask of one reader ({consensus})"
    return f"the consensus of the readers ({inputs.consensus_method.title})"


def failures_heading(inputs: ReportInputs) -> Heading:
    """Return the heading of a column of `format_failures`."""
    return Heading("failures", f"{inputs.terms.patients} with a failure (upper 95 % limit)")


def shown_subsets(rows: pd.DataFrame) -> list[str]:
    """Return the structures in rows of `summary`; for one or many, the subset of their mean."""
    structures = list(rows["subset"][~rows["subset"].isin([ALL_STRUCTURES, "truncated"])].unique())
    return structures if 0 < len(structures) <= MAX_NAMED_STRUCTURES else [ALL_STRUCTURES]


def describe_test_scope(inputs: ReportInputs) -> str:
    """Return whether the paired tests are about methods or trained models; "" without tests."""
    pairs = [pair for pair in inputs.pairs if pair.get("p_value") is not None]
    of_models = [pair["experiment_a"] for pair in pairs if pair["test"] == MODEL_TEST]
    included = (
        f"include the variance between {inputs.terms.patients} and between repeated trainings."
    )
    excluded = (
        "compare only these trained models, not the methods: training again could change the "
        "result, so no difference is called significant. To compare the methods, train each with "
        "several folds or several seeds."
    )
    if not pairs:
        return ""
    if not of_models:
        return f"The tests {included}"
    if len(of_models) == len(pairs):
        return f"The tests {excluded}"
    names = ", ".join(map(inputs.display_name, dict.fromkeys(of_models)))
    return f"The tests of {names} {excluded} The others {included}"


def _tested_heading(heading: Heading) -> Heading:
    return replace(heading, spread=f"{heading.key}_sd", mark=f"{heading.key}_is_different")


def _specificity_heading(subset: str, inputs: ReportInputs) -> Heading:
    label = score_name(SPECIFICITY)
    if subset == ALL_STRUCTURES:
        return Heading(SPECIFICITY, label, 2, best=max)
    label = f"{inputs.structure_label(subset)}: {label}"
    return Heading(f"{SPECIFICITY}_of_{subset}", label, 2, best=max)


def _method_rows(inputs: ReportInputs, summary: pd.DataFrame) -> list[Record]:
    rows: dict[str, Record] = {
        name: {"method": inputs.method_name(name)} for name in inputs.compared_methods
    }
    for mean in python_rows(summary):
        row, measure = rows[mean["experiment"]], mean["measure"]
        if mean["subset"] == ALL_STRUCTURES:
            row[measure] = mean["value"]
            row[f"{measure}_sd"] = mean.get("standard_deviation")
            if failures := failures_in(mean):
                row["failures"] = format_failures(failures)
        else:
            row[f"{measure}_of_{mean['subset']}"] = mean["value"]
    for pair in inputs.pairs:
        if pair["reference"] == "consensus":
            rows[pair["experiment_a"]][f"{pair['measure']}_is_different"] = pair.get("is_different")
    for run in python_rows(inputs.tables.get("runs", pd.DataFrame())):
        if run["experiment"] in rows and run["method"] == "network":
            rows[run["experiment"]]["num_parameters"] = run.get("num_parameters")
    return list(rows.values())


def _describe_absence(specificities: pd.DataFrame, inputs: ReportInputs) -> str:
    if specificities.empty:
        return ""
    cases = format_count(specificities["num_samples"].max(), inputs.terms.sample)
    return (
        f"In {cases}, a structure is absent. Dice and HD95 ignore false positives there, so the "
        "table also gives the specificity: the share of those cases without a false positive."
    )


def _describe_penalties(summary: pd.DataFrame, inputs: ReportInputs) -> str:
    distances = summary[(summary["measure"] == "hd95_mm") & (summary["subset"] == ALL_STRUCTURES)]
    counts = [
        f"{format_count(row['num_penalized'], inputs.terms.sample)} "
        f"for {inputs.display_name(row['experiment'])}"
        for row in python_rows(distances)
        if row.get("num_penalized")
    ]
    penalty = (
        "If either the prediction or the reference is empty, HD95 is set to the length of the "
        "image’s diagonal. This penalty affects"
    )
    return f"{penalty} {', '.join(counts)}." if counts else ""


def _describe_tests(inputs: ReportInputs) -> list[str]:
    if {pair.get("test") for pair in inputs.pairs} == {MODEL_TEST}:
        return [
            "The differences are those of these trained models, and another training could end "
            "differently. To compare the methods, train each with several folds or seeds."
        ]
    return [_describe_mark(inputs), describe_test_scope(inputs)]


def _describe_mark(inputs: ReportInputs) -> str:
    test = next((pair for pair in inputs.pairs if pair.get("is_different") is not None), None)
    if test is None:
        return "These data allow no claim that the methods differ."
    reference = inputs.display_name(inputs.reference_experiment)
    return (
        f"An asterisk marks a significant difference from {reference}, "
        f"after correction for {test['num_tests']} tests ({test['correction'].capitalize()})."
    )
