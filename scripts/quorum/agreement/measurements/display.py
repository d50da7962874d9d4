"""What the pages and the console of `quorum compare` and `evaluate` say of measurements."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import pandas as pd

from quorum.agreement.measurements import charts
from quorum.agreement.measurements.groups import GROUP_DIFFERENCES, conclude
from quorum.agreement.measurements.quantities import Quantity, list_quantities
from quorum.core.files import safe_file_name
from quorum.core.tables import make_table
from quorum.images.legend import UNNAMED_STRUCTURE
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import (
    MISSING,
    Record,
    capitalize,
    digits_for,
    format_number,
    python_rows,
)
from quorum.pages.parts import Bullets, Details, Grid, PageSection, Paragraph, Part
from quorum.pages.private_names import PrivateNames
from quorum.pages.scores import format_score
from quorum.pages.tables import Table

_ICC_FORMS = {"icc_2_1": "ICC(2,1)", "icc_1_1": "ICC(1,1)"}
_BLAND_ALTMAN_NOTE = (
    "A dot is one image, and a solid line a source’s bias. The dashed lines are the 95 % limits of "
    "agreement between readers or, with a single reader, those of the first model."
)
_GROUPS_NOTE = (
    "A source is a reader, the consensus or a model. A patient’s images are averaged. The "
    "intervals aren’t corrected for the number of groups, but the p values above are."
)


@dataclass(frozen=True, eq=False)
class MeasuredStructure:
    """The sentences, figures and tables on one structure's measurements.

    Attributes:
        name: The structure's.
        quantities: What was measured.
        agreement: Its rows of the table `measurement_agreement`.
        differences: Those of `group_differences`.
    """

    name: str
    quantities: Sequence[Quantity]
    agreement: Sequence[Record]
    differences: pd.DataFrame

    @property
    def title(self) -> str:
        """Its heading."""
        return "Measurements" if self.name == UNNAMED_STRUCTURE else f"Measurements of {self.name}"

    def sentences(self) -> list[str]:
        """Return one for each quantity, with the readers' ICC and each source's mean."""
        sentences = []
        for quantity in self.quantities:
            rows = self._rows(quantity)
            digits = self._digits(quantity)
            means = ", ".join(
                f"{row['source']} {format_number(row['mean'], digits)}"
                for row in rows
                if row["source"]
            )
            sentence = f"{capitalize(quantity.heading)}, mean of the images: {means}."
            if rows[0]["source"] is None and rows[0]["icc"] is not None:
                sentence += f" Readers’ {_ICC_FORMS[rows[0]['icc_form']]} {_icc(rows[0])}."
            sentences.append(sentence)
        return sentences

    @cached_property
    def conclusions(self) -> dict[str, list[str]]:
        """By the name of each grouping, whether the sources agree on each quantity."""
        labels = {quantity.measure: capitalize(quantity.label) for quantity in self.quantities}
        return {
            str(grouping): [
                f"{labels[str(measure)]}. {conclude(rows)}"
                for measure, rows in its_rows.groupby("measure", sort=False)
            ]
            for grouping, its_rows in self.differences.groupby("grouping", sort=False)
        }

    def console_lines(self) -> list[str]:
        """Return its title, its `sentences` and its `conclusions`."""
        lines = [f"{self.title} (measurements.csv)", *(f"  {each}" for each in self.sentences())]
        for grouping, conclusions in self.conclusions.items():
            lines += [_question(grouping), *(f"  {each}" for each in conclusions)]
        return lines

    def section(
        self, colors: Mapping[str, str], *, has_figures: bool, is_open: bool
    ) -> PageSection:
        """Return the groups' differences, and then the agreement."""
        key = safe_file_name(self.name)
        parts: list[Part] = []
        for number, (grouping, conclusions) in enumerate(self.conclusions.items(), start=1):
            rows = self.differences[self.differences["grouping"] == grouping]
            name = f"{key}-groups{number}"
            parts += [Paragraph(_question(grouping), "answer"), Bullets(conclusions)]
            if has_figures:
                figure = charts.group_differences(name, self.quantities, rows, colors)
                parts.append(Grid([replace(figure, note=_GROUPS_NOTE)]))
                table = self._differences_table(name, rows, colors)
                parts.append(Details("The values in this figure", [table]))
        if self._is_compared:
            parts.append(Paragraph("How well do the measurements agree?", "answer"))
        parts.append(Bullets(self.sentences()))
        if has_figures and self._is_compared:
            parts.append(Grid([self._bland_altman(f"{key}-bland-altman", colors)]))
        parts.append(self.table(colors))
        return PageSection(
            self.title, parts, f"measurements-{key}", "open" if is_open else "closed"
        )

    def table(self, colors: Mapping[str, str] | None = None) -> Table:
        """Return each source's mean and bias, and the ICCs."""
        cells = [
            self._cells(row, quantity)
            for quantity in self.quantities
            for row in self._rows(quantity)
        ]
        filled = [name for name in cells[0] if any(row[name] != MISSING for row in cells)]
        rows = [{name: row[name] for name in filled} for row in cells]
        name = f"{safe_file_name(self.name)}-measurements"
        return Table.of_texts(name, "Measurements by source", rows, colors)

    @property
    def _is_compared(self) -> bool:
        return any(row["bias"] is not None for row in self.agreement)

    def _rows(self, quantity: Quantity) -> list[Record]:
        return [row for row in self.agreement if row["measure"] == quantity.measure]

    def _digits(self, quantity: Quantity) -> int:
        return digits_for(max(abs(row["mean"] or 0) for row in self._rows(quantity)) / 2)

    def _bland_altman(self, name: str, colors: Mapping[str, str]) -> RenderedChart:
        return replace(charts.bland_altman(name, self.quantities, colors), note=_BLAND_ALTMAN_NOTE)

    def _cells(self, row: Record, quantity: Quantity) -> dict[str, str]:
        digits = self._digits(quantity)
        limits = [format_number(row[end], digits) for end in ("lower_limit", "upper_limit")]
        return {
            "Source": row["source"] or "all readers",
            "Measure": quantity.heading,
            "Cases": format_number(row["num_cases"]),
            "Mean": format_number(row["mean"], digits),
            "Bias": format_score(row, "bias", digits),
            "Limits of agreement": MISSING if MISSING in limits else " to ".join(limits),
            "ICC": _icc(row),
        }

    def _differences_table(self, name: str, rows: pd.DataFrame, colors: Mapping[str, str]) -> Table:
        shown = {each.measure: (each.heading, self._digits(each)) for each in self.quantities}
        cells = []
        for row in python_rows(rows):
            heading, digits = shown[row["measure"]]
            cells.append(
                {
                    "Source": row["source"],
                    "Measure": heading,
                    "Group": row["group"],
                    "Patients": f"{row['num_patients']} and {row['num_control_patients']}",
                    "Difference": format_score(row, "difference", digits),
                }
            )
        return Table.of_texts(
            name, f"Each group minus group {rows['control'].iloc[0]}", cells, colors
        )


def measured_structures(
    measurements: pd.DataFrame,
    agreement: pd.DataFrame,
    differences: pd.DataFrame | None = None,
    names: PrivateNames | None = None,
) -> list[MeasuredStructure]:
    """Return each structure of the three tables. With `names`, its images have pseudonyms."""
    if differences is None:
        differences = make_table([], GROUP_DIFFERENCES)
    if names:
        measurements = measurements.assign(image=measurements["image"].map(names.of))
    by_structure: dict[str, list[Quantity]] = {}
    for quantity in list_quantities(measurements):
        by_structure.setdefault(quantity.structure, []).append(quantity)
    agreement_of: dict[str, list[Record]] = {name: [] for name in by_structure}
    for row in python_rows(agreement):
        agreement_of[row["structure"]].append(row)
    differences_of = dict(list(differences.groupby("structure", sort=False)))
    none = differences.iloc[:0]
    return [
        MeasuredStructure(name, quantities, agreement_of[name], differences_of.get(name, none))
        for name, quantities in by_structure.items()
    ]


def _question(grouping: str) -> str:
    return f"Do the groups of {grouping} differ, whoever drew the masks?"


def _icc(row: Record) -> str:
    return format_score(row, "icc", 3)
