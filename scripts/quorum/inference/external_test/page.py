"""The page of an external test: the measures, and the worst cases."""

import functools
import math
import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
from markupsafe import Markup

from quorum.agreement.fifth_reader.endpoints import Criteria
from quorum.agreement.fifth_reader.wording import Statement
from quorum.agreement.lesion_scores.display import (
    describe_counts,
    describe_pooling,
    describe_rules,
    describe_scores,
    draw_charts,
)
from quorum.agreement.lesion_scores.summary import (
    FALSE_POSITIVES,
    MAIN_LESION_MEASURES,
    MAIN_OBJECT_MEASURES,
    LesionScores,
)
from quorum.agreement.measurements.display import MeasuredStructure, measured_structures
from quorum.agreement.measurements.quantities import list_quantities
from quorum.agreement.measurements.reliability import MEASUREMENT_AGREEMENT, agreement_rows
from quorum.agreement.measures import MEASURES
from quorum.agreement.page.styles import reader_colors
from quorum.agreement.presence import PRESENCE_MEASURES
from quorum.agreement.scoring import CONSENSUS
from quorum.cases.data_set import StatedDataSet
from quorum.core.errors import DropReason
from quorum.core.many_structures import MAX_LISTED, list_scores, shown_structures
from quorum.core.tables import make_table, round_table, write_table
from quorum.core.terminal import printable
from quorum.inference.batch import FAILED, TOO_LARGE
from quorum.inference.description import describe_scales
from quorum.inference.diagnostic_measures import ALL_CLASSES
from quorum.inference.external_test import check_first
from quorum.inference.external_test.scoring import (
    CLASS_SCORES,
    LESION_COUNTS,
    LESION_SCORES,
    STRUCTURE_SCORES,
    length_unit,
    worst_structure,
)
from quorum.inference.external_test.summary import (
    SUMMARY,
    heat_map_scores,
    judge_model,
    lesion_scores,
    measurements_of,
    summarize,
)
from quorum.inference.external_test.thresholds import (
    THRESHOLDS,
    format_thresholds,
    measure_thresholds,
)
from quorum.inference.heat_map_scores import (
    HEAT_MAP_MEASURES,
    HOW_MAPS_ARE_SCORED,
    format_heat_map_scores,
)
from quorum.inference.heat_maps import describe_heat_maps, describe_withheld_maps
from quorum.inference.lesion_errors import describe_colors, error_gallery, worst_errors
from quorum.inference.page import ReviewPage
from quorum.inference.postprocessing import describe_dropped
from quorum.inference.predictor import Predictor
from quorum.inference.results import CaseResult
from quorum.metrics.bootstrap import Estimate
from quorum.metrics.intervals import why_no_interval
from quorum.pages.failures import describe_failures, describe_poor_masks, failures_in
from quorum.pages.formatting import (
    Record,
    capitalize,
    enough_digits,
    format_count,
    python_rows,
)
from quorum.pages.page import Page
from quorum.pages.parts import (
    CasePicture,
    Gallery,
    Grid,
    PageSection,
    Paragraph,
    Part,
    excluded_section,
    link_tables,
    warning_paragraphs,
)
from quorum.pages.private_names import PrivateNames
from quorum.pages.result_table import result_lines
from quorum.pages.scores import format_score, score_name, state_estimate
from quorum.pages.tables import Table

_SUMMARY_FILE = "summary.csv"
_VERDICT_FILE = "fifth_reader.csv"
_AGREEMENT_FILE = "measurement_agreement.csv"
_ESTIMATES = ("value", "low", "high", "internal", "internal_low", "internal_high")
_HEAT_MAPS_FILE = "heat_map_scores.csv"
_THRESHOLDS_FILE = "thresholds.csv"
_FLATTERS = (
    "A threshold that is chosen on these cases flatters the model on them. "
    "Confirm it on other patients."
)
_HOW_TO_USE_THRESHOLDS = Markup(
    "A class is predicted if its probability reaches the threshold. To use one, pass it to "
    "<code>quorum predict</code> as <code>--threshold</code>. <strong>{}</strong>"
)
_HOW_TO_READ = (
    "The internal figures are from the model’s card: its own study’s held-out patients, if it had "
    "any. Each figure counts the patients that it rests on (n): a sensitivity, for example, only "
    "the positive ones. In brackets are 95 % intervals over patients."
)
# The console gives only these, and the page all.
_MAIN_MEASURES = (
    "prevalence",
    "auroc",
    "sensitivity",
    "specificity",
    "dice",
    *MAIN_LESION_MEASURES,
    *PRESENCE_MEASURES,
)
# The distance between readers is only known in a study of LIDC-IDRI.
_SHOWN_MASK_MEASURES = {*MEASURES, *PRESENCE_MEASURES} - {"surface_dice_readers"}
_OVERALL_MEASURES = ("accuracy", "balanced_accuracy", "weighted_kappa", "hd95_mm")


class ExternalTestPage(ReviewPage):
    """Keeps the results of a `Scorer`, the worst first.

    Args:
        predictor: The models.
        folder: What they are tested on.
        criteria: Those of the analysis plan.
        warnings: Why the scores may mislead, as sentences without a full stop.
        notes: How they were made, likewise.
        max_pictured: Most images to show.
    """

    kind = "evaluate"

    def __init__(
        self,
        predictor: Predictor,
        folder: StatedDataSet,
        criteria: Criteria,
        warnings: Sequence[str],
        notes: Sequence[str],
        max_pictured: int,
    ) -> None:
        super().__init__((), (), max_pictured)
        self._predictor = predictor
        self._folder = folder
        self._criteria = criteria
        self._verdicts: dict[str, Statement] = {}
        self._measured: Sequence[MeasuredStructure] = ()
        self._warnings = warnings
        self._notes = notes
        self._category_of = {case.name: case.category for case in folder.cases}

    def order(self, case: CaseResult) -> tuple[bool, float, str]:
        """Put wrong classes first, then sort by the Dice, lesions or class probability."""
        classes: list[Record] = case.rows.get(CLASS_SCORES, [])
        structures: list[Record] = case.rows.get(STRUCTURE_SCORES, [])
        errors = [abs(row["probability"] - row["is_true"]) for row in classes]
        overlaps = [row["dice"] for row in structures]
        if known := [dice for dice in overlaps if not math.isnan(dice)]:
            errors.append(1 - statistics.fmean(known))
        counts: list[Record] = case.rows.get(LESION_COUNTS, [])
        errors += [_share_of_errors(row) for row in counts if row["left_out"] is None]
        is_correct = all(row["is_called"] == row["is_true"] for row in classes)
        return is_correct, -max(errors, default=0), case.name

    @functools.cached_property
    def summary(self) -> pd.DataFrame:
        """The table `SUMMARY`. Ask for it after all cases are added."""
        return summarize(self.cases, self._predictor, self._criteria.bootstrap)

    @functools.cached_property
    def thresholds(self) -> pd.DataFrame | None:
        """The table `THRESHOLDS`, if any class was scored. Ask for it after all cases are added."""
        classifier = self._predictor.classifier
        table = measure_thresholds(self.cases, classifier.ensemble) if classifier else None
        return None if table is None or table.empty else table

    @functools.cached_property
    def _lesions(self) -> LesionScores:
        return lesion_scores(self.cases)

    @functools.cached_property
    def _heat_maps(self) -> pd.DataFrame | None:
        return heat_map_scores(self.cases)

    @functools.cached_property
    def _check_first(self) -> str:
        return check_first.describe_check_first(self.cases, self._criteria.bootstrap)

    def console_lines(self) -> list[str]:
        """Return a sentence and a table of the main measures for each model, after `write`."""
        lines = [f"warning: {printable(warning)}" for warning in self._poor_models()]
        for title, rows in self._by_model():
            # The first label is `all`, or else the only one.
            is_first_label = rows["of"] == rows["of"].iloc[0]
            is_overall = is_first_label & rows["measure"].isin(_OVERALL_MEASURES)
            main = rows[is_overall | rows["measure"].isin(_MAIN_MEASURES)]
            if (kind := self._lesions.kind) and _is_of_segmenter(rows):
                main = rows[rows["measure"].isin(MAIN_OBJECT_MEASURES[kind])]
            patients = format_count(self._num_patients(rows), "patient")
            sentence = f"The {title} was tested on {patients}"
            if result := self._mask_result(rows):
                sentence = f"On {patients}, the {title} {result}"
            lead = [self._failures(rows)]
            dice = _dice_by_structure(rows)
            if len(dice) > MAX_LISTED:
                main = main[main["of"].isin([ALL_CLASSES, *shown_structures(dice)])]
                lead.append(f"Of {len(dice)} structures, these have the lowest Dice:")
            why = why_no_interval(has_classes=not _is_of_segmenter(rows))
            note = why if main["low"].isna().any() else ""
            lines += ["", *result_lines(sentence, self._table(main), note, lead=lead)]
        lines += describe_pooling(self._lesions)
        by_structure = self._lesions.by_structure()
        lines += [describe_scores(scores, name) for name, scores in by_structure.items()]
        if len(self._measured) == 1:
            lines += ["", *self._measured[0].console_lines()]
        if len(self._verdicts) > MAX_LISTED:
            lines += ["", f"The page and {_VERDICT_FILE} have each structure's fifth-reader test."]
        else:
            for structure, verdict in self._verdicts.items():
                lines += ["", f"Fifth-reader test of {structure}:", *verdict.lines()]
        if self._check_first:
            lines += ["", f"{check_first.QUESTION} {self._check_first}"]
        if self._heat_maps is not None:
            sentence = "The heat maps were compared with the masks (95 % CI)"
            lines += ["", *result_lines(sentence, format_heat_map_scores(self._heat_maps))]
        if self._withheld_maps:
            lines += ["", *self._withheld_maps]
        if self.thresholds is not None:
            lines += ["", *self._threshold_lines(self.thresholds), _FLATTERS]
        return lines

    def write(self, folder: Path, excluded: Mapping[str, DropReason], files: Sequence[str]) -> None:
        """Write summary.csv, and index.html with links to some files. The page has pseudonyms."""
        write_table(self.summary, folder / _SUMMARY_FILE, SUMMARY)
        if len(tests := self._judge(excluded)):
            write_table(tests, folder / _VERDICT_FILE, "compared_fifth_reader")
            files = [_VERDICT_FILE, *files]
            self._verdicts = Statement.by_structure(tests["name"].iloc[0], python_rows(tests))
        if self.thresholds is not None:
            write_table(self.thresholds, folder / _THRESHOLDS_FILE, THRESHOLDS)
            files = [_THRESHOLDS_FILE, *files]
        if self._heat_maps is not None:
            write_table(self._heat_maps, folder / _HEAT_MAPS_FILE, "evaluated_heat_maps")
            files = [*files, _HEAT_MAPS_FILE]
        names = PrivateNames.numbered(
            [*(case.name for case in self._folder.cases), *excluded]
            + [case.patient for case in self._folder.cases]
        )
        measurements = measurements_of(self.cases)
        agreement = [row for each in list_quantities(measurements) for row in agreement_rows(each)]
        table = round_table(make_table(agreement, MEASUREMENT_AGREEMENT))
        if agreement:
            write_table(table, folder / _AGREEMENT_FILE, MEASUREMENT_AGREEMENT)
            files = [*files, _AGREEMENT_FILE]
        self._measured = measured_structures(measurements, table, names=names)
        sections = [
            *(self._measures_section(title, rows) for title, rows in self._by_model()),
            *(
                PageSection(f"Fifth-reader test of {structure}", [verdict.html()])
                for structure, verdict in self._verdicts.items()
            ),
            *self._measurement_sections(measurements),
            self._lesions_section(names),
            PageSection(check_first.QUESTION, [self._check_first] if self._check_first else []),
            self._heat_maps_section(),
            self._thresholds_section(),
            self._cases_section(names),
            excluded_section(
                "Not scored", "image", [(name, *why) for name, why in excluded.items()], names
            ),
        ]
        title = f"External test on {format_count(len(self.cases), 'image')}"
        header = self._header(names, [_SUMMARY_FILE, *files])
        Page(title, _lead(len(excluded)), sections, header, names).write(folder)

    def _header(self, names: PrivateNames, files: Sequence[str]) -> list[Part]:
        return [
            *warning_paragraphs(
                [*self._warnings, *self._poor_models(), *self._image_warnings()], names
            ),
            *(f"Note: {names.in_text(note)}." for note in self._notes),
            link_tables(files),
            *describe_scales(self._predictor.models),
        ]

    def _mask_result(self, rows: pd.DataFrame) -> str:
        """Return a predicate with a model's mean Dice; empty for classes and objects."""
        dice = _overall(rows, "dice")
        if self._lesions.kind or not dice or dice["value"] is None:
            return ""
        value, low, high = np.array([dice["value"], dice["low"], dice["high"]], float)
        return f"reaches a Dice of {state_estimate(Estimate(value, low, high))}".replace("**", "")

    def _failures(self, rows: pd.DataFrame) -> str:
        """Return the sentences on a model's failed masks, unless its pass has them."""
        dice = _overall(rows, "dice")
        has_passed = [each.verdict for each in self._verdicts.values()] == ["not_inferior"]
        if self._lesions.kind or has_passed or not dice or not (failures := failures_in(dice)):
            return ""
        return describe_failures(failures)

    def _poor_models(self) -> list[str]:
        warnings = []
        for name, rows in self.summary.groupby("experiment", sort=False):
            dice, hits = _overall(rows, "dice"), _overall(rows, "hit_rate")
            if self._lesions.kind or not dice or not hits or not (failures := failures_in(dice)):
                continue
            if poor := describe_poor_masks(dice["value"], hits["value"], failures):
                warnings.append(f"on these images, {name} is {poor}")
        return warnings

    def _image_warnings(self) -> list[str]:
        """Count the images that have warnings, since the gallery may not show them."""
        num_warned = sum(bool(case.warnings) for case in self.cases)
        counted = f"{num_warned:,} of {format_count(len(self.cases), 'image')}"
        warning = f"the tables' column image_warnings has warnings about {counted}"
        return [warning] if num_warned else []

    def _measures_section(self, title: str, rows: pd.DataFrame) -> PageSection:
        dice = _dice_by_structure(rows)
        has_classes = not all(_is_of_segmenter(rows) for _, rows in self._by_model())
        result = self._mask_result(rows)
        parts: list[Part] = [
            f"The {title} {result}." if result else "",
            self._failures(rows),
            f"Dice: {list_scores(dice)}." if len(dice) > MAX_LISTED else "",
            f"{_HOW_TO_READ} {why_no_interval(has_classes=has_classes)}",
            Table.of_texts("", f"Measures of the {title}", self._table(rows)),
        ]
        return PageSection(f"The {title}", parts)

    def _measurement_sections(self, measurements: pd.DataFrame) -> list[PageSection]:
        sources = measurements.loc[measurements["source_type"] != "consensus", "source"]
        colors = reader_colors(list(sources.unique()))
        are_few = len(self._measured) <= MAX_LISTED
        return [
            each.section(colors, has_figures=are_few, is_open=len(self._measured) == 1)
            for each in self._measured
        ]

    def _lesions_section(self, names: PrivateNames) -> PageSection:
        parts: list[Part] = []
        for number, (name, scores) in enumerate(self._lesions.by_structure().items()):
            figures = draw_charts(scores, f"lesions{number}", name, self._unit)
            parts += [describe_scores(scores, name), Grid(figures)]
        if parts:
            parts = [Paragraph(describe_rules(self._lesions), "note"), *parts, *self._errors(names)]
        return PageSection(f"{capitalize(self._lesions.noun)}s found and missed", parts)

    @property
    def _withheld_maps(self) -> list[str]:
        classifier = self._predictor.classifier
        return describe_withheld_maps(classifier.model) if classifier else []

    def _heat_maps_section(self) -> PageSection:
        parts: list[Part] = [*self._withheld_maps]
        if self._heat_maps is not None and (classifier := self._predictor.classifier):
            table = format_heat_map_scores(self._heat_maps)
            parts = [
                HOW_MAPS_ARE_SCORED,
                Table.of_texts("", "Heat maps compared with the masks", table),
                Paragraph(describe_heat_maps(classifier.model)),
            ]
        return PageSection("Do the heat maps find the lesions?", parts, "heat-maps")

    def _thresholds_section(self) -> PageSection:
        parts: list[Part] = []
        if self.thresholds is not None:
            table = format_thresholds(self.thresholds)
            parts = [
                Paragraph(_HOW_TO_USE_THRESHOLDS.format(_FLATTERS)),
                Table.of_texts("", "Measures at several thresholds", table),
            ]
        return PageSection("Sensitivity and specificity at several thresholds", parts)

    def _cases_section(self, names: PrivateNames) -> PageSection:
        kind = self._lesions.kind
        key = ""
        if kind:
            key = describe_colors(kind)
        elif any(STRUCTURE_SCORES in case.rows for case in self.cases):
            key = f"Each image shows the structure with its lowest Dice. {describe_colors(None)}"
        elif self._heat_maps is not None:
            key = "An image with a mask shows its heat map, and the mask as a dashed line."
        cases = [
            CasePicture(
                case.name,
                list(map(Markup, case.pictures)),
                remarks=self._caption(case),
                warnings=case.warnings,
            ).with_pseudonyms(names)
            for case in self.cases[: self._max_pictured]
        ]
        gallery = Gallery(cases, width_rem=30 if kind else 15, style="scored")
        return PageSection("The worst cases first", [key, gallery])

    @functools.cached_property
    def _unit(self) -> str:
        return length_unit(self._folder)

    def _judge(self, excluded: Mapping[str, DropReason]) -> pd.DataFrame:
        """Return the segmenter's fifth-reader test. A failed prediction prevents a pass."""
        num_failed = sum(drop.reason in (FAILED, TOO_LARGE) for drop in excluded.values())
        objection = (
            f"it has no mask for {format_count(num_failed, 'image')}" if num_failed else None
        )
        rows = judge_model(self.cases, self._criteria, objection)
        name = self._predictor.models[0].name
        return make_table([row | {"name": name} for row in rows], "compared_fifth_reader")

    def _errors(self, names: PrivateNames) -> list[Part]:
        """Return the worst lesions of the cases that have pictures."""
        errors = [
            row | {"close_up": close_up._replace(picture=names.in_picture(close_up.picture))}
            for case in self.cases[: self._max_pictured]
            for row, close_up in zip(
                worst_errors(case.rows.get(LESION_SCORES, ())), case.close_ups, strict=False
            )
        ]
        close_ups = [
            (f"{names.of(row['image'])}, {row['structure']}", row["close_up"])
            for row in worst_errors(errors)
        ]
        has_all = len(self.cases) <= self._max_pictured
        scope = "" if has_all else f", from the {self._max_pictured} worst cases"
        return error_gallery(close_ups, scope, self._lesions.kind)

    def _threshold_lines(self, thresholds: pd.DataFrame) -> list[str]:
        if thresholds["class"].nunique() > 1:
            return [
                "The page shows each class's sensitivity and specificity at several thresholds."
            ]
        sentence = "At several thresholds, of which --threshold takes one (n: patients)"
        return result_lines(sentence, format_thresholds(thresholds))

    def _num_patients(self, rows: pd.DataFrame) -> int:
        """Return how many patients one model's rows are from. A Dice leaves out the healthy."""
        tables = (STRUCTURE_SCORES, LESION_COUNTS) if _is_of_segmenter(rows) else (CLASS_SCORES,)
        scores = (row for case in self.cases for name in tables for row in case.rows.get(name, ()))
        return len({row["patient_id"] for row in scores})

    def _by_model(self) -> list[tuple[str, pd.DataFrame]]:
        titles = {card.experiment: card.title for card in self._predictor.cards}
        # The verdict compares the model with a reader, and summary.csv has all references.
        rows = self.summary[~self.summary["measure"].isin(HEAT_MAP_MEASURES)]
        is_listed = rows["measure"].isin(_SHOWN_MASK_MEASURES)
        is_shown = rows["reference"].isna() | (is_listed & (rows["reference"] == CONSENSUS))
        by_experiment = rows[is_shown].groupby("experiment", sort=False)
        return [(titles.get(str(name), str(name)), rows) for name, rows in by_experiment]

    def _table(self, rows: pd.DataFrame) -> pd.DataFrame:
        """Return one model's measures as text, with a column for each site."""
        has_internal = rows["internal"].notna().any()
        lines: dict[tuple[str, str], dict[str, str]] = {}
        for row in map(self._in_shown_unit, python_rows(rows)):
            first_cells = {"label": row["of"], "measure": self._measure_name(row["measure"])}
            cells = lines.setdefault((row["of"], row["measure"]), first_cells)
            digits = enough_digits(row["value"], 2) if "_mm" in row["measure"] else 2
            value = format_score(row, digits=digits)
            if row["site"]:
                cells[f"site {row['site']}"] = f"{value}, n = {row['num_patients']}"
                continue
            cells["patients"] = str(row["num_patients"])
            cells["external (95 % CI)"] = value
            if has_internal:
                cells["internal"] = format_score(row, "internal", digits)
                cells["internal"] += f", n = {row['internal_patients']}"
        return pd.DataFrame(lines.values()).fillna("")

    def _in_shown_unit(self, row: Record) -> Record:
        if row["measure"] not in MEASURES:
            return row
        factor = MEASURES[row["measure"]].factor(self._unit)
        return row | {key: factor * row[key] for key in _ESTIMATES if row[key] is not None}

    def _measure_name(self, name: str) -> str:
        if name in MEASURES:
            return MEASURES[name].heading(self._unit)
        return score_name(name)

    def _caption(self, case: CaseResult) -> list[str]:
        lines = []
        if classes := case.rows.get(CLASS_SCORES):
            findings = ", ".join(str(row["class"]) for row in classes if row["is_true"])
            predicted = [
                f"{row['class']} ({row['probability']:.2f})"
                for row in case.rows["classified_images"]
                if row["is_called"]
            ]
            lines.append(f"reference: {self._category_of[case.name] or findings or 'no finding'}")
            lines.append(f"prediction: {', '.join(predicted) or 'no finding'}")
        if self._lesions.kind:
            return lines + _describe_counts(case, self._lesions.noun)
        if structures := case.rows.get(STRUCTURE_SCORES):
            worst = worst_structure(structures)
            dice = "correctly absent" if math.isnan(worst["dice"]) else f"Dice {worst['dice']:.2f}"
            place = f" at point {worst['point']} of {len(structures)}" if "point" in worst else ""
            lines.append(f"{worst['structure']}{place}: {dice}")
            lines += _describe_counts(case, self._lesions.noun)
            segmented = case.rows.get("segmented_images", ())
            lines += [
                describe_dropped(shown.name, shown.removed, shown.confidence)
                for shown, row in zip(case.structures, segmented, strict=True)
                if row["is_dropped"] and shown.confidence is not None
            ]
        return lines


def _lead(num_excluded: int) -> Markup:
    link = f'<a href="#excluded">Not scored: {num_excluded}</a>. ' if num_excluded else ""
    return Markup(
        f"Unless a note says otherwise, each model keeps its own thresholds. {link}"
        "For research only."
    )


def _is_of_segmenter(summary: pd.DataFrame) -> bool:
    return bool(summary["measure"].isin(["dice", FALSE_POSITIVES]).any())


def _overall(summary: pd.DataFrame, measure: str) -> Record | None:
    """Return a model's mean against the consensus, over all sites and structures, if it has one."""
    rows = summary[(summary["measure"] == measure) & (summary["reference"] == CONSENSUS)]
    return next(iter(python_rows(rows.head(1).dropna(subset="value"))), None)


def _dice_by_structure(summary: pd.DataFrame) -> dict[str, float]:
    """Return the mean Dice over all sites of each structure that has one."""
    is_overall = summary["site"].fillna("") == ""
    rows = summary[is_overall & (summary["measure"] == "dice") & (summary["of"] != ALL_CLASSES)]
    return {row["of"]: row["value"] for row in python_rows(rows.dropna(subset="value"))}


def _describe_counts(case: CaseResult, noun: str) -> list[str]:
    """Return a line per structure; of several, only for those with anything to count."""
    counts: list[Record] = case.rows.get(LESION_COUNTS, [])
    counts = [row for row in counts if row["left_out"] is None]
    return [
        f"{row['structure']}: "
        + describe_counts(row["num_found"], row["num_lesions"], row["num_false_positives"], noun)
        for row in counts
        if len(counts) == 1 or row["num_lesions"] or row["num_false_positives"]
    ]


def _share_of_errors(counts: Record) -> float:
    """Return the share of misses and false positives in a row of `LESION_COUNTS`."""
    total: int = counts["num_lesions"] + counts["num_false_positives"]
    num_found: int = counts["num_found"]
    return 1 - num_found / total if total else 0
