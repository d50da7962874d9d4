"""A paper's table and figures of one model: each structure's Dice and HD95."""

from dataclasses import dataclass, replace

import pandas as pd

from quorum.pages import charts
from quorum.pages.failures import failures_in, format_failures
from quorum.pages.figures import GREY, RenderedChart
from quorum.pages.formatting import Record, python_rows
from quorum.pages.tables import Heading, Table
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.method_table import ALL_STRUCTURES, describe_reference, failures_heading
from quorum.results.report.summary import estimate_in
from quorum.results.report.tables import make_table

_DIGITS = {"dice": 3, "hd95_mm": 2}


@dataclass(frozen=True)
class StructureScores:
    """A model's scores beside the earlier round's, or else beside a reader's, or else alone.

    Attributes:
        inputs: The study.
        experiment: The model.
        means: Rows as in the table `summary`, by structure and measure.
        sides: By the prefix of their measures, the titles of the model and of any rival.
        reference: A phrase on what both are scored against.
    """

    inputs: ReportInputs
    experiment: str
    means: dict[str, dict[str, Record]]
    sides: dict[str, str]
    reference: str

    @staticmethod
    def of(inputs: ReportInputs, experiment: str) -> StructureScores | None:
        """Return an experiment's scores; None if it has no Dice."""
        terms = inputs.terms
        summary = _rows_of(inputs, "summary", experiment)
        summary = [row for row in summary if row["subset"] != "truncated"]
        means = _by_structure([row for row in summary if row["reference"] == "consensus"])
        if not means:
            return None
        sides = {"": terms.title_of(experiment)}
        reference = describe_reference(inputs)
        beside_readers = _by_structure([row for row in summary if row["reference"] == "others"])
        if beside_earlier := _by_structure(_rows_of(inputs, "round_structures", experiment)):
            means = beside_earlier
            sides["earlier_"] = "earlier model"
            reference += f", on the {terms.samples} that both rounds held out"
        elif beside_readers:
            sides["reader_"] = terms.reader
            fallback = "" if means.keys() <= beside_readers.keys() else ", or else the only reader"
            reference = f"the majority of the other {terms.reader}s{fallback}"
            means |= beside_readers
        # The mean over the structures comes last.
        means = dict(sorted(means.items(), key=lambda item: item[0] == ALL_STRUCTURES))
        return StructureScores(inputs, experiment, means, sides, reference)

    def table(self) -> Table:
        """Return a row for each structure."""
        terms = self.inputs.terms
        headings = [Heading("structure", "structure"), Heading("num_samples", terms.samples)]
        for measure, digits in _DIGITS.items():
            for prefix, title in self.sides.items():
                label = terms.measure_label(measure)
                label += f" ({title})" if len(self.sides) > 1 else ""
                key = prefix + measure
                headings.append(Heading(key, label, digits, spread=f"{key}_sd"))
        rows = []
        for subset, means in self.means.items():
            row = {"structure": self._label(subset), "num_samples": means["dice"]["num_samples"]}
            for key, mean in means.items():
                row |= {key: mean["value"], f"{key}_sd": mean.get("standard_deviation")}
            if failures := failures_in(means["dice"]):
                row["failures"] = format_failures(failures)
            rows.append(row)
        model = self.inputs.display_name(self.experiment)
        caption = f"Dice and HD95 of {model} against {self.reference}"
        headings.append(failures_heading(self.inputs))
        table = make_table("structure-scores", caption, rows, headings, terms=terms)
        note = (
            f"Mean ± standard deviation over {terms.samples}, after averaging any seeds. HD95 is "
            "the 95th percentile of the distance between two surfaces or, for an empty mask, the "
            "image’s diagonal."
        )
        if any("failures" in row for row in rows):
            note += " A failure is a mask of the model with an IoU below 0.1."
        return replace(table, note=note)

    def figures(self) -> list[RenderedChart]:
        """Return a forest plot of each measure; none if it would have a single row."""
        if len(self.means) * len(self.sides) == 1:
            return []
        return [self._draw(measure) for measure in _DIGITS]

    def _draw(self, measure: str) -> RenderedChart:
        rows = [
            charts.IntervalRow(
                self._label(subset) + (f": {title}" if len(self.sides) > 1 else ""),
                estimate_in(means[prefix + measure]),
                GREY if prefix else 0,
            )
            for subset, means in self.means.items()
            for prefix, title in self.sides.items()
            if prefix + measure in means
        ]
        label = self.inputs.terms.measure_label(measure)
        name = f"structure-{measure.removesuffix('_mm')}"
        return charts.intervals(name, f"{label}, by structure", rows, x_label=label)

    def _label(self, subset: str) -> str:
        if subset != ALL_STRUCTURES:
            return self.inputs.structure_label(subset)
        labels = self.inputs.structure_labels
        return labels[0] if len(labels) == 1 else "mean"


def _rows_of(inputs: ReportInputs, table: str, experiment: str) -> list[Record]:
    rows = python_rows(inputs.tables.get(table, pd.DataFrame()))
    return [row for row in rows if row["experiment"] == experiment]


def _by_structure(rows: list[Record]) -> dict[str, dict[str, Record]]:
    """Return the rows by subset and measure, for the subsets that have a Dice."""
    means: dict[str, dict[str, Record]] = {}
    for row in rows:
        if row["value"] is not None:
            means.setdefault(row["subset"], {})[row["measure"]] = row
    return {subset: by_measure for subset, by_measure in means.items() if "dice" in by_measure}
