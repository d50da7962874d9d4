"""What the page, the write-up and the console say of a comparison."""

from collections.abc import Mapping
from typing import NamedTuple

import pandas as pd

from quorum.agreement.page import charts
from quorum.agreement.page.styles import Units
from quorum.agreement.tables import Comparison
from quorum.core.files import safe_file_name
from quorum.images.legend import UNNAMED_STRUCTURE
from quorum.pages.figures import Figure
from quorum.pages.formatting import (
    MISSING,
    Record,
    capitalize,
    format_count,
    format_interval,
    format_number,
    python_rows,
)

_STATISTIC_LABELS = {
    "observed_agreement": "observed agreement",
    "cohen_kappa": "Cohen’s κ",
    "fleiss_kappa": "Fleiss’ κ",
    "alpha_nominal": "Krippendorff’s α, nominal",
    "alpha_ordinal": "Krippendorff’s α, ordinal",
    "alpha_interval": "Krippendorff’s α, interval",
    "icc_1_1": "ICC(1,1)",
    "icc_2_1": "ICC(2,1)",
}
_NUM_SHOWN_LESIONS = 5


class Table(NamedTuple):
    """A table as a paper prints it: its file's name, its caption, and its texts by heading."""

    name: str
    caption: str
    rows: list[dict[str, str]]


class StructureSection:
    """The sentences, tables and figures of one structure.

    Attributes:
        name: The structure's name.
        title: Its heading.
        key: What the names of its files start with.
        summary: Its row of the table `structures`.
        units: Those of its lengths and sizes.
    """

    def __init__(self, comparison: Comparison, name: str, key: str) -> None:
        self.name = name
        self.title = "Region of interest" if name == UNNAMED_STRUCTURE else name
        self.key = key
        self._comparison = comparison
        (self.summary,) = python_rows(self._rows(comparison.structures))
        cases = self._rows(comparison.cases)
        typical_mm3 = cases["volume_any_mm3"].median()
        self.units = Units.of(self.summary["unit"], typical_mm3, is_2d=cases["is_2d"].iloc[0])

    def headline(self) -> str:
        """Return how well the readers agree, in a sentence."""
        summary = self.summary
        if not summary["num_cases"]:
            return "Each case has one reader, whose mask is the reference."
        if summary["dice"] is None:
            return "All readers’ masks are empty."
        cases = format_count(summary["num_cases"], "case")
        return f"On {cases}, {summary['num_readers']} readers agree with {self._scores(summary)}."

    def verdicts(self) -> list[str]:
        """Return a few sentences on each model."""
        readers = self._rows(self._comparison.readers)
        return [self._verdict(row) for row in python_rows(readers[readers["is_model"]])]

    def figures(self, colors: Mapping[str, str]) -> list[Figure]:
        """Return the charts that its data allow."""
        comparison = self._comparison
        tests = self._rows(comparison.fifth_reader).groupby("name")
        figures = [
            charts.advantages(f"{self.key}-model{number}", test)
            for number, (_, test) in enumerate(tests, start=1)
        ]
        pairs = self._rows(comparison.pairs).dropna(subset="dice")
        if pairs.empty:
            return figures
        masks = self._rows(comparison.masks)
        figures += charts.reader_charts(self.key, pairs, masks, colors, self.units)
        if len(sides := self._rows(comparison.sides)):
            figures.append(charts.distance_by_side(f"{self.key}-sides", sides, self.units))
        return figures

    def tables(self) -> list[Table]:
        """Return the tables that have rows."""
        tables = [
            Table(f"{self.key}-models", "Fifth-reader test", self._test_rows()),
            Table(f"{self.key}-agreement", "Agreement between readers", self._agreement_rows()),
            Table(f"{self.key}-readers", "Each reader against the others", self._reader_rows()),
            Table(f"{self.key}-lesions", "Largest lesions that were missed", self._lesion_rows()),
        ]
        return [table for table in tables if table.rows]

    def _rows(self, table: pd.DataFrame) -> pd.DataFrame:
        return table[table["structure"] == self.name]

    def _scores(self, row: Record) -> str:
        dice = f"a mean Dice of {_estimate(row, 'dice', 3)}"
        if row["hd95_mm"] is None:
            return dice
        return f"{dice} and an HD95 of {_estimate(row, 'hd95_mm', 1)} {self.units.length}"

    def _verdict(self, model: Record) -> str:
        name = model["reader"]
        tests = self._rows(self._comparison.fifth_reader)
        endpoints = python_rows(tests[tests["name"] == name])
        cases = format_count(len(self._rows(self._comparison.cases)), "case")
        scores = f"On {model['num_cases']:,} of {cases}, {name} has {self._scores(model)}."
        if not endpoints:
            return scores
        first = endpoints[0]
        failed = [row["endpoint"] for row in endpoints if not row["is_above_margin"]]
        failed_labels = ", ".join(charts.ENDPOINT_LABELS[endpoint] for endpoint in failed)
        verdict = {
            "not_inferior": "It is non-inferior to a reader.",
            "not_shown": f"Non-inferiority to a reader is not shown ({failed_labels}).",
            "none": f"No verdict ({first['no_verdict_reason']}).",
        }[first["verdict"]]
        warning = f" Warning: {first['warning']}." if first["warning"] else ""
        return f"{scores} {verdict}{warning}"

    def _test_rows(self) -> list[dict[str, str]]:
        return [
            {
                "Model": row["name"],
                "Endpoint": charts.ENDPOINT_LABELS[row["endpoint"]],
                "Cases": format_number(row["num_cases"]),
                "Model’s mean": format_number(row["model"]),
                "Readers’ mean": format_number(row["reader"]),
                "Advantage": format_interval(row["difference"], row["low"], row["high"]),
                "Margin": format_number(-row["margin"]),
                "Passed": {True: "yes", False: "no", None: MISSING}[row["is_above_margin"]],
            }
            for row in python_rows(self._rows(self._comparison.fifth_reader))
        ]

    def _agreement_rows(self) -> list[dict[str, str]]:
        if not self.summary["num_cases"]:
            return []
        units = self.units
        measures = [
            ("dice", "Dice", 3),
            ("conformity_index", "Conformity index", 3),
            ("hd95_mm", f"HD95, {units.length}", 1),
            ("assd_mm", f"ASSD, {units.length}", 2),
            ("surface_dice", "Surface Dice", 3),
            ("added_path_length_mm", f"Added path length, {units.length}", 0),
            ("volume_icc_2_1", f"ICC(2,1) of {units.size_noun}s", 3),
            ("volume_icc_1_1", f"ICC(1,1) of {units.size_noun}s", 3),
            ("lesion_agreement", "Agreement on lesions", 3),
        ]
        values = {
            label: _estimate(self.summary, column, digits)
            for column, label, digits in measures
            if self.summary[column] is not None
        }
        cases = self._rows(self._comparison.cases)
        for column, label in (("majority", "the majority"), ("staple", "STAPLE")):
            mean_mm3 = cases[f"volume_{column}_mm3"].mean()
            values[f"Mean {units.size_noun} of {label}, {units.size}"] = self._size(mean_mm3)
        return [{"Measure": label, "Value": value} for label, value in values.items()]

    def _reader_rows(self) -> list[dict[str, str]]:
        return [
            {
                "Reader": row["reader"],
                "Cases": format_number(row["num_cases"]),
                "Dice": _estimate(row, "dice", 3),
                f"HD95, {self.units.length}": _estimate(row, "hd95_mm", 1),
                self._size_heading: self._size(row["volume_mm3"]),
                "Empty masks": format_number(row["num_empty_masks"]),
                "Lesions found": format_number(row["num_lesions_found"]),
                "Missed": format_number(row["num_lesions_missed"]),
                "Extra": format_number(row["num_lesions_extra"]),
            }
            for row in python_rows(self._rows(self._comparison.readers))
        ]

    def _lesion_rows(self) -> list[dict[str, str]]:
        lesions = self._rows(self._comparison.lesions)
        missed = lesions[lesions["missed_by"].fillna("") != ""]
        return [
            {
                "Case": row["case"],
                self._size_heading: self._size(row["volume_any_mm3"]),
                "Marked by": row["marked_by"],
                "Missed by": row["missed_by"],
            }
            for row in python_rows(missed.nlargest(_NUM_SHOWN_LESIONS, "volume_any_mm3"))
        ]

    @property
    def _size_heading(self) -> str:
        return f"{capitalize(self.units.size_noun)}, {self.units.size}"

    def _size(self, volume_mm3: float) -> str:
        size = volume_mm3 * self.units.size_factor
        return format_number(size, None if self.units.length == "mm" else 0)


def structure_sections(comparison: Comparison) -> list[StructureSection]:
    """Return a section for each structure."""
    names = comparison.structures["structure"]
    return [StructureSection(comparison, name, safe_file_name(name)) for name in names]


def ratings_table(comparison: Comparison) -> Table:
    """Return the agreement on classes and ratings."""
    rows = [
        {
            "Rating": row["rating"],
            "Statistic": _STATISTIC_LABELS[row["statistic"]],
            "Value": format_interval(row["value"], row["low"], row["high"]),
            "Cases": format_number(row["num_cases"]),
            "Patients": format_number(row["num_patients"]),
            "Readers": format_number(row["num_readers"]),
        }
        for row in python_rows(comparison.ratings)
    ]
    return Table("ratings", "Agreement on classes and ratings", rows)


def _estimate(row: Record, column: str, digits: int) -> str:
    return format_interval(row[column], row[f"{column}_low"], row[f"{column}_high"], digits)
