"""What the page, the write-up and the console say of a comparison."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import cached_property

import numpy as np
import pandas as pd

from quorum.agreement.lesion_scores.display import describe_counts
from quorum.agreement.measurements.display import MeasuredStructure, measured_structures
from quorum.agreement.measures import COMMON_MEASURES
from quorum.agreement.page import charts
from quorum.agreement.page.styles import Units
from quorum.agreement.page.verdicts import StructureVerdicts
from quorum.agreement.presence import SPECIFICITY
from quorum.agreement.scoring import CONSENSUS
from quorum.agreement.settings import COMPARED_METHODS
from quorum.agreement.tables import ReaderComparison
from quorum.images.legend import UNNAMED_STRUCTURE
from quorum.pages.failures import describe_failures, failures_in
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import (
    Record,
    capitalize,
    digits_for,
    enough_digits,
    format_count,
    format_number,
    python_rows,
)
from quorum.pages.private_names import PrivateNames
from quorum.pages.scores import format_interval, format_score, score_name
from quorum.pages.tables import Table

ALL_CASES = "all cases"

_LESION_HEADINGS = {
    "num_lesions_found": "Lesions found",
    "num_lesions_missed": "Missed",
    "num_lesions_extra": "Marked by no other reader",
}
_OBJECT_MEASURES = {name: score_name(name) for name in ("f1", "mean_iou", "panoptic_quality")}
_NUM_SHOWN_LESIONS = 5


class StructureSection(StructureVerdicts):
    """The sentences, tables and figures of one structure.

    Attributes:
        pixel_mm: The typical size of its images' pixels.
        summary: Its row of the table `structures`.
        units: Those of its lengths and sizes.
    """

    def __init__(self, comparison: ReaderComparison, name: str) -> None:
        super().__init__(comparison, name)
        (self.summary,) = python_rows(self._own.structures)
        cases = self._own.cases
        typical_mm3 = cases["volume_any_mm3"].median()
        self.pixel_mm = float(cases["pixel_mm"].median())
        self.units = Units.of(
            self.summary["unit"], typical_mm3, is_2d=cases["is_2d"].iloc[0], pixel_mm=self.pixel_mm
        )

    @cached_property
    def lowest_dice(self) -> float:
        """The lowest of the readers' mean Dice and each model's; 1 if all masks are empty."""
        values = [row["dice"] for row in (self.summary, *self._models)]
        return min((value for value in values if value is not None), default=1)

    @property
    def has_models(self) -> bool:
        """Whether any model was scored."""
        return bool(self._models)

    def overview_row(self) -> dict[str, str]:
        """Return the readers' mean Dice and each model's."""
        rows = {"Between readers": self.summary}
        rows |= {f"Model {row['reader']}": row for row in self._models}
        scores = {heading: format_score(row, "dice", 3) for heading, row in rows.items()}
        return {"Structure": self.title, **scores}

    def headline(self) -> str:
        """Return how well the readers agree, in a sentence."""
        summary = self.summary
        within = ""
        if summary["dice_within"] is not None:
            dice = format_score(summary, "dice_within", 3)
            within = f" Within a reader, repeated readings agree with a Dice of {dice}."
        if not summary["num_cases"]:
            return f"Each case has one reader, whose mask is the reference.{within}"
        if summary["dice"] is None:
            return "All readers’ masks are empty."
        cases = format_count(summary["num_cases"], "case")
        readers = f"{summary['num_readers']} readers"
        if self._own.object_kind:
            cases += ", with each reader’s objects joined into one mask"
        return f"On {cases}, {readers} agree with {self._scores(summary)}.{within}"

    def model_scores(self) -> list[str]:
        """Return a sentence with each model's means against the readers."""
        cases = format_count(len(self._own.cases), "case")
        return [
            f"{row['reader']} has a mask for {row['num_cases']:,} of {cases}, of which "
            f"{row['num_empty_masks']:,} are empty. It has {self._scores(row)}."
            + self._false_positives(row["reader"])
            + self._failures(row["reader"])
            for row in self._models
        ]

    def lesion_counts(self) -> list[str]:
        """Return a line with each reader's and model's counts, if the structure is a lesion."""
        if not self.summary["is_lesion"]:
            return []
        lines = []
        readers = self._own.readers.dropna(subset="num_lesions_found")
        masks = self._own.masks.dropna(subset="num_lesions_found")
        for row in python_rows(readers):
            counts = describe_counts(
                row["num_lesions_found"],
                row["num_lesions_found"] + row["num_lesions_missed"],
                row["num_lesions_extra"],
            )
            cases = format_count(masks["reader"].eq(row["reader"]).sum(), "case")
            readers = "reader" if row["is_model"] else "other reader"
            lines.append(
                f"  {row['reader']} against the majority in {cases}: {counts} that no {readers} "
                "marked"
            )
        return lines

    def figures(self, colors: Mapping[str, str]) -> list[RenderedChart]:
        """Return the charts that its data allow."""
        figures = super().figures(colors)
        pairs = self._own.pairs.dropna(subset="dice")
        if pairs.empty:
            return figures
        masks = self._own.masks
        for chart in charts.reader_charts(self.key, pairs, masks, colors, self.units):
            needs_note = chart.name.endswith(("-pairs", "-bias"))
            figures.append(replace(chart, note=chart.description) if needs_note else chart)
        if len(sides := self._own.sides):
            figures.append(charts.distance_by_side(f"{self.key}-sides", sides, self.units))
        return figures

    def tables(self, colors: Mapping[str, str] | None = None) -> list[Table]:
        """Return the tables that have rows, with the `colors` of the readers and models."""
        key = self.key
        tables = [
            *super().tables(colors),
            Table.of_texts(
                f"{key}-subgroups", "Readers’ agreement by subgroup", self._subgroup_rows
            ),
            Table.of_texts(f"{key}-agreement", "Agreement between readers", self._agreement_rows),
            Table.of_texts(
                f"{key}-readers", "Each reader against the others", self._reader_rows, colors
            ),
            Table.of_texts(f"{key}-lesions", "Largest lesions that were missed", self._lesion_rows),
        ]
        return [table for table in tables if table.rows]

    @cached_property
    def _models(self) -> list[Record]:
        return [row for row in python_rows(self._own.readers) if row["is_model"]]

    def _failures(self, model: str) -> str:
        """Return the sentences on its failures against the consensus, unless its pass has them."""
        if model in self.statements and self.statements[model].verdict == "not_inferior":
            return ""
        for row in python_rows(self._own.summary):
            failures = failures_in(row)
            if failures and (row["name"], row["reference"]) == (model, CONSENSUS):
                return f" {describe_failures(failures)}"
        return ""

    def _false_positives(self, model: str) -> str:
        """Return a sentence on the cases without the structure, which no mean includes."""
        for row in python_rows(self._own.summary):
            if (row["name"], row["measure"]) == (model, SPECIFICITY):
                num_marked = round((1 - row["value"]) * row["num_samples"])
                cases = format_count(row["num_samples"], "case")
                return f" This omits {cases} that no reader marked; it marks {num_marked} of them."
        return ""

    def _scores(self, row: Record) -> str:
        if row["dice"] is None:
            return "no mean Dice"
        dice = f"a mean Dice of {format_score(row, 'dice', 3)}"
        if row["hd95_mm"] is None:
            return dice
        hd95 = f"an HD95 of {self._hd95(row)} {self.units.length}"
        if num_penalized := row["num_penalized"]:
            hd95 += f", with the penalty for an empty mask in {format_count(num_penalized, 'case')}"
        return f"{dice} and {hd95}"

    @cached_property
    def _subgroup_rows(self) -> list[dict[str, str]]:
        return [
            {
                "Subgroup": row["subgroup"],
                "Cases": format_number(row["num_cases"]),
                "Dice": format_score(row, "dice", 3),
            }
            for row in python_rows(self._own.subgroups)
        ]

    @cached_property
    def _agreement_rows(self) -> list[dict[str, str]]:
        if not self.summary["num_cases"]:
            return []
        units = self.units
        measures = [
            *(
                (name, capitalize(measure.heading(units.length)), measure.decimals)
                for name, measure in COMMON_MEASURES.items()
            ),
            ("dice_within", "Dice within a reader", 3),
            ("conformity_index", "Conformity index", 3),
            ("surface_dice", "Surface Dice", 3),
            ("added_path_length_mm", f"Added path length, {units.length}", 0),
            ("volume_icc_2_1", f"ICC(2,1) of {units.size_noun}s", 3),
            ("volume_icc_1_1", f"ICC(1,1) of {units.size_noun}s", 3),
            ("lesion_agreement", "Agreement on lesions", 3),
        ]
        values = {
            label: self._measure(self.summary, column, digits)
            for column, label, digits in measures
            if self.summary[column] is not None
        }
        if num_penalized := self.summary["num_penalized"]:
            values["Cases with the penalty for an empty mask"] = format_number(num_penalized)
        cases = self._own.cases
        for name in COMPARED_METHODS:
            mean_mm3 = cases[f"volume_{name}_mm3"].mean()
            label = f"Mean {units.size_noun} of the consensus “{name}”, {units.size}"
            values[label] = self._size(mean_mm3)
        return [{"Measure": label, "Value": value} for label, value in values.items()]

    @cached_property
    def _reader_rows(self) -> list[dict[str, str]]:
        has_repeats = self.summary["dice_within"] is not None
        counts = {} if self._own.object_kind else _LESION_HEADINGS
        return [
            {
                "Reader": row["reader"],
                "Cases": format_number(row["num_cases"]),
                "Dice": format_score(row, "dice", 3),
                **({"Dice within": format_score(row, "dice_within", 3)} if has_repeats else {}),
                f"HD95, {self.units.length}": self._hd95(row),
                "Cases with a penalty": format_number(row["num_penalized"]),
                self._size_heading: self._size(row["volume_mm3"]),
                "Empty masks": format_number(row["num_empty_masks"]),
                **{heading: format_number(row[column], 0) for column, heading in counts.items()},
            }
            for row in python_rows(self._own.readers)
        ]

    @cached_property
    def _lesion_rows(self) -> list[dict[str, str]]:
        lesions = self._own.lesions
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

    def _hd95(self, row: Record) -> str:
        return self._measure(row, "hd95_mm", 1)

    def _measure(self, row: Record, column: str, digits: int) -> str:
        """Return a mean with its interval. A length is in the page's unit."""
        if row[column] is None or not column.endswith("_mm"):
            return format_score(row, column, digits)
        columns = (column, f"{column}_low", f"{column}_high")
        value, low, high = self.units.length_factor * np.array([row[key] for key in columns], float)
        return format_interval(value, low, high, enough_digits(value, digits))

    @property
    def _size_heading(self) -> str:
        return f"{capitalize(self.units.size_noun)}, {self.units.size}"

    def _size(self, volume_mm3: float) -> str:
        size = volume_mm3 * self.units.size_factor
        return format_number(size, 0 if self.units.length == "pixels" else digits_for(size))


def structure_sections(comparison: ReaderComparison) -> list[StructureSection]:
    """Return a section for each structure; none if no two masks can be compared."""
    if comparison.pairs.empty and comparison.repeats.empty:
        return []
    return [StructureSection(comparison, name) for name in comparison.structures["structure"]]


def overview_table(sections: Iterable[StructureSection]) -> Table:
    """Return each structure's mean Dice, from the lowest up."""
    ranked = sorted(sections, key=lambda section: section.lowest_dice)
    rows = pd.DataFrame(section.overview_row() for section in ranked)
    return Table.of_texts("overview", "Mean Dice of each structure, from the lowest up", rows)


def object_sentences(comparison: ReaderComparison) -> list[str]:
    """Return how objects were matched, and then how the readers and each model agree by class."""
    kind, objects = comparison.object_kind, comparison.objects
    if objects.empty:
        return []
    sentences = [
        f"The {kind} were matched one to one, at an IoU of at least {comparison.min_iou:g}, and "
        "pooled over the cases."
    ]
    for row in python_rows(objects[objects["reader_b"].isna() & objects["subgroup"].isna()]):
        subject = f"{row['reader_a']} against the readers" if row["reader_a"] else "between readers"
        prefix = "" if row["structure"] == UNNAMED_STRUCTURE else f"{row['structure']}, "
        scores = ", ".join(
            f"{label} {format_score(row, column, 3)}"
            for column, label in _OBJECT_MEASURES.items()
            if row[column] is not None
        )
        cases = format_count(row["num_cases"], "case")
        sentences.append(f"{prefix}{subject} on {cases}: {scores or 'no objects'}")
    return sentences


def objects_table(comparison: ReaderComparison) -> Table:
    """Return the agreement on instances or boxes of each pair, and in each subgroup."""
    objects = comparison.objects
    measures = {name: label for name, label in _OBJECT_MEASURES.items() if objects[name].count()}
    has_classes = objects["structure"].nunique() > 1
    rows = [
        {
            **({"Class": row["structure"]} if has_classes else {}),
            "Pair": row["subgroup"] or f"{row['reader_a']} and {row['reader_b']}",
            "Cases": format_number(row["num_cases"]),
            "Objects": f"{row['num_objects_a']:,} and {row['num_objects_b']:,}",
            "Matched": format_number(row["num_matched"]),
            **({"Other class": format_number(row["num_other_class"])} if has_classes else {}),
            **{capitalize(label): format_score(row, name, 3) for name, label in measures.items()},
        }
        for row in python_rows(objects.dropna(subset=["reader_b", "subgroup"], how="all"))
    ]
    return Table.of_texts("objects", f"Agreement on {comparison.object_kind}", rows)


def measurement_sections(
    comparison: ReaderComparison, names: PrivateNames | None = None
) -> list[MeasuredStructure]:
    """Return the `measured_structures` of a comparison."""
    return measured_structures(
        comparison.measurements,
        comparison.measurement_agreement,
        comparison.group_differences,
        names,
    )


def rating_scales(comparison: ReaderComparison) -> dict[str, str]:
    """Return how each column of the ratings was read."""
    return dict(zip(comparison.ratings["rating"], comparison.ratings["scale"], strict=True))


def ratings_table(comparison: ReaderComparison) -> Table:
    """Return the agreement on classes and ratings."""
    rows = [
        {
            "Rating": row["rating"],
            "Agreement": f"{row['readers']} readers",
            "Subgroup": row["subgroup"] or ALL_CASES,
            "Statistic": score_name(row["statistic"]),
            "Value": format_score(row),
            "Cases": format_number(row["num_cases"]),
            "Patients": format_number(row["num_patients"]),
            "Readers": format_number(row["num_readers"]),
        }
        for row in python_rows(comparison.ratings)
    ]
    return Table.of_texts("ratings", "Agreement on classes and ratings", rows)
