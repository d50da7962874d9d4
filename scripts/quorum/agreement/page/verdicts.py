"""What the page, the write-up and the console say of a comparison's models."""

from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property

import pandas as pd

from quorum.agreement.fifth_reader import wording
from quorum.agreement.fifth_reader.endpoints import combine
from quorum.agreement.model_differences import DIFFERENCE_CLAIMS, MODEL_MEASURES
from quorum.agreement.page import charts
from quorum.agreement.tables import ReaderComparison
from quorum.core.files import safe_file_name
from quorum.images.legend import UNNAMED_STRUCTURE
from quorum.metrics.failures import PairedLead
from quorum.pages.failures import describe_lead, format_cancelling_rate, format_lead
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import (
    Record,
    format_count,
    format_number,
    python_rows,
)
from quorum.pages.scores import format_score
from quorum.pages.tables import Table


class StructureVerdicts:
    """The fifth-reader test of one structure, in sentences, tables and figures.

    Attributes:
        name: The structure's name.
        title: Its heading.
        key: What the names of its files start with.
        statements: Each model's verdict, by its name.
        power: Its rows of the table `power`.
    """

    def __init__(self, comparison: ReaderComparison, name: str) -> None:
        self.name = name
        self.title = "Region of interest" if name == UNNAMED_STRUCTURE else name
        self.key = safe_file_name(name)
        self._own = comparison.of_structure(name)
        self._tests = _by_model(self._own.fifth_reader)
        self.statements = {
            model: wording.Statement.of(model, rows) for model, rows in self._tests.items()
        }
        self.power = python_rows(self._own.power)

    def sample_size_advice(self) -> str:
        """Return how many patients a study needs, in a sentence; empty if that isn't known."""
        return wording.sample_size_advice(self.power)

    def figures(self, colors: Mapping[str, str]) -> list[RenderedChart]:
        """Return the charts that its data allow."""
        figures = [
            charts.advantages(f"{self.key}-model{number}", model, rows)
            for number, (model, rows) in enumerate(self._tests.items(), start=1)
            if rows[0]["num_cases"]
        ]
        if self.power:
            curve = charts.power_curve(f"{self.key}-power", self.power)
            note = f"{self.sample_size_advice()} This is predicted from the readers’ masks alone."
            figures.append(replace(curve, note=note))
        return figures

    def tables(self, colors: Mapping[str, str] | None = None) -> list[Table]:
        """Return the tables that have rows, with the `colors` of the readers and models."""
        key = self.key
        tables = [
            Table.of_texts(f"{key}-models", "Fifth-reader test", self._test_rows, colors),
            Table.of_texts(f"{key}-sensitivity", "Sensitivity analyses", self._part_rows, colors),
        ]
        return [table for table in tables if table.rows]

    @cached_property
    def _test_rows(self) -> list[dict[str, str]]:
        return [
            {
                "Model": row["name"],
                "Endpoint": wording.ENDPOINT_LABELS[row["endpoint"]],
                "Cases": format_number(row["num_cases"]),
                "Model’s mean": wording.format_value(row["endpoint"], row["model"]),
                "Readers’ mean": wording.format_value(row["endpoint"], row["reader"]),
                "Advantage": wording.format_advantage(row),
                "Margin": wording.format_value(row["endpoint"], -row["margin"], has_sign=True),
                "Answer": wording.ANSWERS[row["answer"]],
            }
            for row in python_rows(self._own.fifth_reader)
        ]

    @cached_property
    def _part_rows(self) -> list[dict[str, str]]:
        """Return a row per sensitivity analysis, with the endpoint that does worst in it."""
        rows = []
        table = self._own.sensitivity
        for (model, analysis), results in table.groupby(["name", "analysis"], sort=False):
            endpoints = python_rows(results.dropna(subset="difference"))
            worst = min(endpoints, key=lambda row: row["difference"] / row["margin"])
            rows.append(
                {
                    "Model": model,
                    "Part": analysis,
                    "Patients": format_number(worst["num_patients"]),
                    "Weakest endpoint": wording.ENDPOINT_LABELS[worst["endpoint"]],
                    "Advantage": wording.format_advantage(worst),
                    "Answer": wording.ANSWERS[combine(results["answer"])],
                }
            )
        return rows


def box_verdicts(comparison: ReaderComparison) -> list[StructureVerdicts]:
    """Return the test of each class of boxes. Those of masks are among the `structure_sections`."""
    if comparison.object_kind != "boxes":
        return []
    names = dict.fromkeys([*comparison.fifth_reader["structure"], *comparison.power["structure"]])
    return [StructureVerdicts(comparison, name) for name in names]


def overall_verdicts(comparison: ReaderComparison) -> list[str]:
    """Return a sentence on each model over all structures; none if only one was tested."""
    if comparison.fifth_reader["structure"].nunique() < 2:
        return []
    tests = _by_model(comparison.fifth_reader)
    return [wording.summarize_verdicts(model, rows) for model, rows in tests.items()]


def training_remarks(comparison: ReaderComparison) -> list[str]:
    """Return a sentence on each model that has learned from some of the cases."""
    cases = format_count(comparison.cases["case"].nunique(), "case")
    return [
        f"{name} has learned from {len(learned):,} of the {cases}, so it agrees with the readers "
        "better here than it will on new images."
        for name, learned in comparison.training_cases.items()
        if learned
    ]


def difference_sentences(comparison: ReaderComparison) -> list[str]:
    """Return a sentence for every two models and each measure, over all structures."""
    overall = comparison.model_differences.drop_duplicates(["name", "baseline", "measure"])
    return [
        f"{DIFFERENCE_CLAIMS[row['answer']].format_map(row)} in {MODEL_MEASURES[row['measure']]}: "
        f"{format_number(row['mean'], 3)} against {format_number(row['baseline_mean'], 3)}, a "
        f"difference of {_difference(row)}, on {format_count(row['num_cases'], 'case')}; "
        f"{describe_lead(_lead(row), _winner(row))}."
        for row in python_rows(overall)
    ]


def differences_table(comparison: ReaderComparison) -> Table:
    """Return the models' differences by structure; no rows if there is only one structure."""
    differences = comparison.model_differences
    rows = [
        {
            "Structure": row["structure"] or "all",
            "Models": f"{row['name']} minus {row['baseline']}",
            "Measure": MODEL_MEASURES[row["measure"]],
            "Cases": format_number(row["num_cases"]),
            "Difference": _difference(row),
            "Answer": row["answer"],
            "Patients won": format_lead(_lead(row), _winner(row)),
            "Further failures that would cancel the gain": format_cancelling_rate(_lead(row)),
        }
        for row in python_rows(differences)
        if differences["structure"].nunique() > 1
    ]
    return Table.of_texts("model-differences", "Paired differences between models", rows)


def _difference(row: Record) -> str:
    return format_score(row, "difference", 3)


def _lead(row: Record) -> PairedLead:
    return PairedLead(row["num_patients_won"], row["num_patients"], row["cancelling_failure_rate"])


def _winner(row: Record) -> str:
    is_ahead = (row["difference"] > 0) == (row["measure"] != "count_error")
    return str(row["name" if is_ahead else "baseline"])


def _by_model(tests: pd.DataFrame) -> dict[str, list[Record]]:
    return {model: python_rows(rows) for model, rows in tests.groupby("name", sort=False)}
