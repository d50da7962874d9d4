"""Compare each prediction with the folder's reference, as soon as it is made."""

import math
import statistics
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, lru_cache, partial
from itertools import compress
from pathlib import Path
from typing import NamedTuple

from markupsafe import Markup

from quorum.agreement.consensus import MAJORITY, consensus_method, single_reader
from quorum.agreement.consensus.readings import ImageReadings
from quorum.agreement.lesion_scores.instances import InstanceScorer
from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.measurements.measuring import ImageMeasurer
from quorum.agreement.objects import CaseObjects
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import (
    ALL_SCORES,
    CONSENSUS,
    MODEL,
    CaseScores,
    lesion_scorer,
    score_case,
)
from quorum.agreement.structure import StructureMasks
from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.loading import load_case
from quorum.cases.planes import Outline
from quorum.cases.reading import CaseImage, CaseMasks
from quorum.core.errors import Dropped
from quorum.core.logs import LOG
from quorum.core.tables import Row, round_significant
from quorum.images.instances import Instance
from quorum.images.legend import ObjectKind
from quorum.images.mask import Mask
from quorum.inference.batch import PredictCase, ReadCase
from quorum.inference.classes import ClassifiedImage
from quorum.inference.description import ClassifierDescription
from quorum.inference.external_test.matching import StructureMatch
from quorum.inference.heat_map_scores import score_heat_map, scored_maps
from quorum.inference.lesion_errors import ScoredImage, mask_outlines, match_outlines, worst_errors
from quorum.inference.masks import SegmentedImage
from quorum.inference.results import CasePredictions, Prediction
from quorum.metrics.scale import MICROMETRE, is_microscopic, pixel_size_mm
from quorum.pages.formatting import Record
from quorum.spreadsheets.cells import is_missing

CLASS_SCORES = "evaluated_classes"
STRUCTURE_SCORES = "evaluated_structures"
LESION_SCORES = "evaluated_lesions"
LESION_COUNTS = "evaluated_lesion_counts"
SCORES = "evaluated_scores"
HEAT_MAP_SCORES = "heat_map_scores"
"""These rows become a table once all masks are known, by `with_fixed_point`."""
VOTES = "votes"
"""These rows only serve the fifth-reader test, and get no file."""


class _ScoredMasks(NamedTuple):
    """An image's rows by their table, and what its picture and a structure's close-ups show."""

    rows: dict[str, list[Row]]
    whole: Callable[[], ScoredImage]
    of_structure: Callable[[str], ScoredImage]


@dataclass(frozen=True)
class Scorer:
    """Adds the tables of scores by class, by structure and by lesion to a predictor's results.

    Attributes:
        read_image: How `quorum predict` reads and predicts a case.
        classifier: The classifier that is scored, if any.
        classes: From `match_classes`.
        structures: From `match_structures`.
        rules: How masks are scored.
        lesions: Those of the `structures` that are also scored lesion by lesion.
        unit: That of lengths.
        object_kind: From `match_object_kind`. With one, objects are scored in place of lesions.
        model_name: The segmenter's, as a source of measurements.
        heat_references: From `reference_structures`, if the classifier's heat maps are scored.
    """

    read_image: ReadCase
    classifier: ClassifierDescription | None
    classes: Mapping[str, str]
    structures: Mapping[str, StructureMatch]
    rules: ScoringRules
    lesions: tuple[str, ...]
    unit: str
    object_kind: ObjectKind | None
    model_name: str
    heat_references: Mapping[str, Sequence[str]]

    def read_case(self, case: FolderCase, root: Path) -> PredictCase:
        """Read an image with its reference, and return what predicts and scores it.

        Raises:
            Dropped: If it doesn't suit the models, or has no reference for any of their outputs.
        """
        predict = self.read_image(case, root)
        true_classes = self._true_classes(case)
        masks = load_case(case, root).masks if self.structures and case.masks else None
        if masks and masks.is_sparse:
            raise Dropped(
                "sparse masks",
                "only some of this image's voxels are labelled (scribbles, or every few slices), "
                "and a Dice on those alone says little",
            )
        matches = self.structures.values()
        if masks and not any(self._readers(case, masks, each.references) for each in matches):
            masks = None
        if not (true_classes or masks):
            raise Dropped(
                "no reference",
                "this image has no reference mask or class for any of the labels that the model "
                "predicts, so it can't be scored",
            )
        return lambda folder: self._score(case, root, predict(folder), true_classes, masks)

    def _true_classes(self, case: FolderCase) -> dict[str, bool]:
        """Return whether a case has each of the classifier's outputs, as far as that is known."""
        model = self.classifier
        if model is None:
            return {}
        # One class excludes the others, but a finding that the folder never names is unknown.
        has_one_class = case.category and (model.is_exclusive or model.negative_class)
        known = [name for name in model.classes if has_one_class or name in self.classes]
        target = case.target([self.classes.get(name, name) for name in known])
        pairs = zip(known, target, strict=True)
        true_classes = {name: bool(is_true) for name, is_true in pairs if not math.isnan(is_true)}
        if (
            model.is_exclusive
            and true_classes
            and (sum(target) != 1 or len(known) < len(model.classes))
        ):
            raise Dropped(
                "unclear class",
                "the model expects exactly one class for each image, but this image's labels "
                "don't single out one of the model's classes",
            )
        return true_classes

    def _readers(self, case: FolderCase, masks: CaseMasks, parts: Sequence[str]) -> list[str]:
        """Return those who labelled all parts of a structure; none if it has no consensus."""
        everyone = case.legend.readers
        drawn = [masks.by_structure.get(part, {}) for part in parts]
        readers = [reader for reader in everyone if all(reader in part for part in drawn)]
        number = single_reader(self.rules.consensus)
        if number and len(everyone) > 1 and case.legend.reader_name(number - 1) not in readers:
            return []
        return readers

    def _drawn(self, case: FolderCase, masks: CaseMasks, parts: Sequence[str]) -> dict[str, Mask]:
        """Return the union of a structure's parts, for each of its `_readers`."""
        shape = masks.geometry.shape
        return {
            reader: Mask.merge(shape, (masks.by_structure[part][reader] for part in parts))
            for reader in self._readers(case, masks, parts)
        }

    def _consensus(self, case: FolderCase, masks: CaseMasks) -> dict[str, Mask]:
        """Return the reference of each scored structure that has one."""
        parts = {name: match.references for name, match in self.structures.items()}
        return self._combined(case, masks, parts)

    def _combined(
        self, case: FolderCase, masks: CaseMasks, parts_of: Mapping[str, Sequence[str]]
    ) -> dict[str, Mask]:
        """Return the consensus of each union of structures that has one."""
        scored = list(parts_of.values())
        # As in a study, the folder's other structures compete for the voxels at their borders.
        others = [(name,) for name in masks.by_structure if not any(name in s for s in scored)]
        drawn = [self._drawn(case, masks, parts) for parts in (*scored, *others)]
        readings = ImageReadings.of_names(drawn, masks.geometry, case.legend, masks.ignored)
        # A folder's only reader is the reference, whichever reader the model's study chose.
        rule = self.rules.consensus if len(case.legend.readers) > 1 else MAJORITY
        combined = zip(parts_of, readings.consensus(consensus_method(rule)), strict=False)
        return dict(compress(combined, drawn))

    def _structure(
        self, case: FolderCase, masks: CaseMasks, predicted: Prediction, name: str, consensus: Mask
    ) -> StructureMasks:
        """Return the readers' masks of a structure and the model's, each a union of its parts."""
        match = self.structures[name]
        outputs = [predicted.contours[output]() for output in match.outputs]
        return StructureMasks(
            self._drawn(case, masks, match.references),
            {MODEL: Mask.merge(masks.geometry.shape, outputs)},
            masks.geometry,
            legend=case.legend,
            coverage=masks.coverage,
            stored={CONSENSUS: consensus},
        )

    def _score_labelled(
        self,
        case: FolderCase,
        masks: CaseMasks,
        predicted: Prediction,
        consensus: Mapping[str, Mask],
    ) -> Iterator[tuple[str, CaseScores]]:
        """Yield the name and the scores of each structure that has a consensus."""
        for name, reference in consensus.items():
            structure = self._structure(case, masks, predicted, name, reference)
            yield name, score_case(structure, self.rules, ALL_SCORES)

    def _measurer(self, case: FolderCase, masks: CaseMasks, image: CaseImage) -> ImageMeasurer:
        has_spacing = self.unit != "pixels"
        return ImageMeasurer(
            masks.geometry, has_spacing, image, case.legend, self.rules.min_lesion, masks.coverage
        )

    def _score_structures(
        self, case: FolderCase, image: CaseImage, masks: CaseMasks, predicted: Prediction
    ) -> _ScoredMasks:
        """Score masks and their lesions. The picture shows the worst structure."""
        rows: dict[str, list[Row]] = defaultdict(list)
        consensus = self._consensus(case, masks)
        measurer = self._measurer(case, masks, image)
        for name, scored in self._score_labelled(case, masks, predicted, consensus):
            key: Row = {"structure": name}
            models = {self.model_name: scored.masks.whole_models[MODEL]}
            measured = measurer.mask_rows(scored.masks.whole_readers, consensus[name], models)
            rows[MEASUREMENTS] += [key | row for row in measured]
            add_scores(rows, scored, key, has_test=len(case.legend.readers) > 1)
            if name in self.lesions:
                outputs = self.structures[name].outputs
                objects = [each for each in predicted.objects if each.structure in outputs]
                mask = scored.masks.whole_models[MODEL]
                lesions, counts = lesion_scorer(scored).score_model(mask, objects, key)
                rows[LESION_SCORES] += lesions
                rows[LESION_COUNTS] += counts

        @lru_cache(maxsize=1)
        def shown(name: str) -> ScoredImage:
            structure = self._structure(case, masks, predicted, name, consensus[name])
            return scored_image(case, image, structure)

        worst = worst_structure(rows[STRUCTURE_SCORES])["structure"]
        return _ScoredMasks(rows, partial(shown, worst), shown)

    def _score_objects(
        self,
        case: FolderCase,
        image: CaseImage,
        masks: CaseMasks,
        predicted: Prediction,
        kind: ObjectKind,
    ) -> _ScoredMasks:
        """Score instances or boxes. The picture shows all classes."""
        references = {name: match.references for name, match in self.structures.items()}
        outputs = {name: match.outputs for name, match in self.structures.items()}
        readers = {
            reader: _as_scored(masks.instances[reader], references, kind)
            for reader in _first_readings(case, masks.instances)
        }
        objects = _as_scored(predicted.objects, outputs, kind)
        scorer = InstanceScorer(
            readers, kind, list(outputs), masks.geometry, masks.coverage, self.rules.min_iou
        )
        lesions, counts = scorer.score_model(objects, {})
        rows = defaultdict(list, {LESION_SCORES: lesions, LESION_COUNTS: counts})
        marked = CaseObjects.beside(scorer, objects, self.rules.pairs_iou)
        if len(case.legend.readers) > 1:
            rows[VOTES] = marked.vote_rows(outputs, masks.geometry.shape)
        named = replace(marked, models={self.model_name: marked.models[MODEL]})
        measurer = self._measurer(case, masks, image)
        for name in outputs:
            measured = measurer.object_rows(named, name)
            rows[MEASUREMENTS] += [row | {"structure": name} for row in measured]
        if kind == "instances":
            consensus = self._consensus(case, masks)
            for name, scored in self._score_labelled(case, masks, predicted, consensus):
                add_scores(rows, scored, {"structure": name}, has_test=False)

        @cache
        def shown() -> ScoredImage:
            outlines = match_outlines(scorer.match(objects), kind)
            return _with_outlines(case, image, outlines)

        return _ScoredMasks(rows, shown, lambda _: shown())

    def _score_heat_maps(
        self,
        case: FolderCase,
        root: Path,
        results: CasePredictions,
        true_classes: Mapping[str, bool],
    ) -> tuple[list[Row], Callable[[], list[Markup]]]:
        """Return the rows of the maps that have a mask, and what draws the last of them."""
        rows: list[Row] = []
        draw = results.draw
        classified = next(part for part in results.parts if isinstance(part, ClassifiedImage))
        try:
            masks = load_case(case, root).masks
        except Dropped as dropped:
            # Its class can be scored all the same.
            LOG.warning("warning: a heat map isn't scored: %s", dropped.reason)
            return rows, draw
        if masks.is_sparse or masks.geometry.shape != classified.image.original.geometry.shape:
            return rows, draw
        assert self.classifier
        present = [name for name, is_true in true_classes.items() if is_true]
        outputs = scored_maps(self.classifier, self.heat_references, present, classified.explained)
        for name, output in outputs.items():
            parts = [part for part in self.heat_references[name] if part in masks.by_structure]
            mask = self._combined(case, masks, {name: parts}).get(name) if parts else None
            if mask and mask.num_voxels and (heat := classified.heat_map(output)) is not None:
                reorient = classified.image.orientation.apply
                rows.append(
                    {"map": name, **score_heat_map(reorient(heat), reorient(mask.to_array()))}
                )
                reference = Outline("reference", "reference", mask, is_reference=True)
                draw = partial(classified.draw_heat_map, output, [reference])
        return rows, draw

    def _score(
        self,
        case: FolderCase,
        root: Path,
        results: CasePredictions,
        true_classes: Mapping[str, bool],
        masks: CaseMasks | None,
    ) -> CasePredictions:
        by_table = {prediction.table: prediction for prediction in results.predictions}
        rows: dict[str, list[Row]] = {}
        if true_classes:
            rows[CLASS_SCORES] = _class_rows(by_table["classified_images"], true_classes)
            if self.heat_references and case.masks:
                rows[HEAT_MAP_SCORES], draw = self._score_heat_maps(
                    case, root, results, true_classes
                )
                results = results._replace(draw=draw)
        if masks:
            predicted = by_table["segmented_images"]
            any_contour, *_ = predicted.contours.values()
            if any_contour().shape != masks.geometry.shape:
                raise Dropped(
                    "other grid",
                    "this case's reference masks were drawn on another series than that of the "
                    "model's first channel, so they don't line up with the prediction",
                )
            (image,) = (
                part.image.original for part in results.parts if isinstance(part, SegmentedImage)
            )
            if self.object_kind:
                scored = self._score_objects(case, image, masks, predicted, self.object_kind)
            else:
                scored = self._score_structures(case, image, masks, predicted)
            rows |= scored.rows
            results = results._replace(
                # The model's measurements are now those of the scored structures and voxels.
                predictions=[each for each in results.predictions if each.table != MEASUREMENTS],
                draw=lambda: scored.whole().draw_whole(),
                draw_close_ups=lambda: [
                    scored.of_structure(row["structure"]).close_up(row, self.unit)
                    for row in worst_errors(scored.rows.get(LESION_SCORES, ()))
                ],
            )

        return with_scores(results, case, rows)


def with_scores(
    results: CasePredictions, case: FolderCase, rows: Mapping[str, Sequence[Row]]
) -> CasePredictions:
    """Return a case's predictions with its scores, which are given by their tables' names."""
    cell = str(case.labels.get("site", ""))
    site = None if is_missing(cell) else cell
    key: Row = {"image": case.name, "patient_id": case.patient, "site": site}
    scores = [
        Prediction(table, [key | row for row in table_rows], None, [], {})
        for table, table_rows in rows.items()
    ]
    return results._replace(predictions=[*results.predictions, *scores])


def length_unit(folder: StatedDataSet) -> str:
    """Return what a page shows a folder's lengths in: `mm`, `µm` or `pixels`."""
    if not folder.legend.has_spacing:
        return "pixels"
    pixels_mm = [pixel_size_mm(image.spacing_mm) for image in folder.images.values()]
    return MICROMETRE if is_microscopic(statistics.median(pixels_mm)) else "mm"


def worst_structure(rows: Sequence[Record]) -> Record:
    """Return the row of `STRUCTURE_SCORES` with the lowest Dice."""
    return min(rows, key=lambda row: (math.isnan(row["dice"]), row["dice"]))


def _first_readings(case: FolderCase, readings: Iterable[str]) -> list[str]:
    legend = case.legend
    return list(map(legend.reader_name, legend.first_readings(map(legend.readers.index, readings))))


def _as_scored[ObjectT: Instance](
    objects: Iterable[ObjectT], classes: Mapping[str, Sequence[str]], kind: ObjectKind
) -> list[ObjectT]:
    """Return objects under the names that their classes are scored by; for boxes, as boxes."""
    scored = []
    for each in objects:
        mask = Mask.filled(each.mask.shape, each.mask.box) if kind == "boxes" else each.mask
        names = (name for name, members in classes.items() if each.structure in members)
        scored += [replace(each, mask=mask, structure=name) for name in names]
    return scored


def _class_rows(predicted: Prediction, true_classes: Mapping[str, bool]) -> list[Row]:
    row_of = {row["class"]: row for row in predicted.rows}
    probability_of = dict(zip(row_of, predicted.probabilities, strict=True))
    return [
        {
            "class": name,
            "probability": probability_of[name],
            "is_called": row_of[name]["is_called"],
            "is_true": is_true,
        }
        for name, is_true in true_classes.items()
    ]


def add_scores(rows: dict[str, list[Row]], scored: CaseScores, key: Row, *, has_test: bool) -> None:
    """Add a structure to the tables of masks and, for the fifth-reader test, to the `VOTES`."""
    masks = scored.masks
    values = scored.against(CONSENSUS)[0].values
    row = key | {name: round_significant(value, 4) for name, value in values.items()}
    row |= {"is_absent": masks.is_absent, "is_marked": masks.models[MODEL].num_voxels > 0}
    rows[STRUCTURE_SCORES].append(row)
    rows[SCORES] += [key | each for each in scored.rows()]
    if has_test:
        rows[VOTES].append(key | scored.votes().as_row())


def scored_image(case: FolderCase, image: CaseImage, structure: StructureMasks) -> ScoredImage:
    """Return an image with the model's mask of one structure, and its reference."""
    reference = structure.uncropped(structure.stored[CONSENSUS])
    prediction = structure.uncropped(structure.models[MODEL])
    return _with_outlines(case, image, mask_outlines(reference, prediction))


def _with_outlines(case: FolderCase, image: CaseImage, outlines: Sequence[Outline]) -> ScoredImage:
    channels = case.legend.channels
    return ScoredImage(
        case.name, lambda box: image.values[:, *box], channels, image.geometry, outlines
    )
