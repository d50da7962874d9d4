"""Compare each prediction with the folder's reference, as soon as it is made."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import numpy as np
from markupsafe import Markup

from quorum.agreement.consensus import consensus_mask, single_reader
from quorum.agreement.measures import STORED_MEASURES, MaskPair, diagonal_mm
from quorum.agreement.structure import StructureMasks
from quorum.core.arrays import BoolArray, paste, reader_dtype
from quorum.core.errors import Dropped
from quorum.core.tables import Row
from quorum.folders.cases import Case
from quorum.folders.preview.planes import Outline, draw_planes
from quorum.folders.voxels.reading import CaseMasks, read_channels, read_masks
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.batch import PredictCase, ReadCase
from quorum.inference.description import ClassifierDescription
from quorum.inference.external_test.matching import StructureMatch
from quorum.inference.results import CasePredictions, Prediction
from quorum.pages.formatting import Record

CLASS_SCORES = "evaluated_classes"
STRUCTURE_SCORES = "evaluated_structures"


_MODEL = "model"


@dataclass(frozen=True)
class Scorer:
    """Adds the tables `CLASS_SCORES` and `STRUCTURE_SCORES` to a predictor's results.

    Attributes:
        read_image: How `quorum predict` reads and predicts a case.
        classifier: The classifier that is scored, if any.
        classes: From `match_classes`.
        structures: From `match_structures`.
        consensus: How the readers' masks are combined; see `consensus_mask`.
    """

    read_image: ReadCase
    classifier: ClassifierDescription | None
    classes: Mapping[str, str]
    structures: Mapping[str, StructureMatch]
    consensus: str | float

    def read_case(self, case: Case, root: Path) -> PredictCase:
        """Read an image with its reference, and return what predicts and scores it.

        Raises:
            Dropped: If it doesn't suit the models, or has no reference for any of their outputs.
        """
        predict = self.read_image(case, root)
        true_classes = self._true_classes(case)
        masks = read_masks(case, root) if self.structures and case.masks else None
        if masks and masks.is_sparse:
            raise Dropped("sparse masks", "a Dice on the labelled voxels alone says little")
        if masks and not any(self._readers(case, masks, name) for name in self.structures):
            masks = None
        if not (true_classes or masks):
            raise Dropped("no reference", "none of the model's labels is known for it")
        return lambda folder: self._score(case, root, predict(folder), true_classes, masks)

    def _true_classes(self, case: Case) -> dict[str, bool]:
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
            raise Dropped("unclear class", "the model expects exactly one class for each image")
        return true_classes

    def _readers(self, case: Case, masks: CaseMasks, name: str) -> list[str]:
        """Return those who labelled all parts of a structure, and count for the consensus."""
        readers = case.legend.readers
        if (number := single_reader(self.consensus)) and len(readers) > 1:
            readers = readers[number - 1 : number]
        parts = [masks.by_structure.get(part, {}) for part in self.structures[name].references]
        return [reader for reader in readers if all(reader in part for part in parts)]

    def _structure(
        self, case: Case, masks: CaseMasks, predicted: Mapping[str, Callable[[], Mask]], name: str
    ) -> StructureMasks:
        """Return the readers' masks of a structure and the model's, each a union of its parts."""
        match = self.structures[name]
        shape = masks.geometry.shape
        outputs = [predicted[output]() for output in match.outputs]
        if outputs[0].shape != shape:
            raise Dropped("other grid", "its masks are on another series than the model's first")
        parts = [masks.by_structure[part] for part in match.references]
        return StructureMasks(
            readers={
                reader: Mask.merge(shape, (part[reader] for part in parts))
                for reader in self._readers(case, masks, name)
            },
            models={_MODEL: Mask.merge(shape, outputs)},
            geometry=masks.geometry,
            coverage=None if masks.ignored is None else ~masks.ignored,
        )

    def _score(
        self,
        case: Case,
        root: Path,
        results: CasePredictions,
        true_classes: Mapping[str, bool],
        masks: CaseMasks | None,
    ) -> CasePredictions:
        by_table = {prediction.table: prediction for prediction in results.predictions}
        rows: dict[str, list[Row]] = {}
        if true_classes:
            rows[CLASS_SCORES] = _class_rows(by_table["classified_images"], true_classes)
        if masks:
            structure = partial(self._structure, case, masks, by_table["segmented_images"].contours)
            rows[STRUCTURE_SCORES] = [
                {"structure": name, **_measure(structure(name), self.consensus)}
                for name in self.structures
                if self._readers(case, masks, name)
            ]
            worst = worst_structure(rows[STRUCTURE_SCORES])["structure"]
            results = results._replace(
                draw=lambda: _draw(case, root, structure(worst), self.consensus)
            )

        site = case.labels.get("site") or None
        key: Row = {"image": case.name, "patient_id": case.patient, "site": site}
        scores = [
            Prediction(table, [key | row for row in table_rows], None, [], {})
            for table, table_rows in rows.items()
        ]
        return results._replace(predictions=[*results.predictions, *scores])


def worst_structure(rows: Sequence[Record]) -> Record:
    """Return the row of `STRUCTURE_SCORES` with the lowest Dice."""
    return min(rows, key=lambda row: (math.isnan(row["dice"]), row["dice"]))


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


def _reference(structure: StructureMasks, consensus: str | float) -> BoolArray:
    """Return the readers' consensus in the structure's box, as a study defines it."""
    masks = [reader.mask for reader in structure.readers.values()]
    if len(masks) == 1:
        return masks[0]
    bits = np.zeros(masks[0].shape, reader_dtype(len(masks)))
    for reader, mask in enumerate(masks):
        bits[mask] |= 1 << reader
    staple = structure.staple if consensus == "staple" else None
    return consensus_mask(bits, len(masks), staple, consensus)


def _measure(structure: StructureMasks, consensus: str | float) -> Row:
    pair = MaskPair(structure.models[_MODEL], structure.on_grid(_reference(structure, consensus)))
    penalty_mm = diagonal_mm(structure.geometry.shape, structure.spacing_mm)
    return {
        **{measure.name: round(measure.value(pair, penalty_mm), 4) for measure in STORED_MEASURES},
        "is_absent": not any(reader.num_voxels for reader in structure.readers.values()),
        "is_marked": pair.subject.num_voxels > 0,
    }


def _draw(
    case: Case, root: Path, structure: StructureMasks, consensus: str | float
) -> list[Markup]:
    """Return an image's planes with the model's mask of one structure, and its reference."""
    # In this order, they are yellow and blue.
    masks = {
        "prediction": structure.models[_MODEL].mask,
        "reference": _reference(structure, consensus),
    }
    outlines = []
    for name, inside in masks.items():
        mask = Mask.of(paste(inside, structure.start, structure.geometry.shape))
        outlines.append(Outline(name, name, mask, is_reference=name == "reference", has_halo=True))
    image = read_channels(case, root)
    legend = Legend(case.legend.channels, tuple(map(Structure, masks)))
    return draw_planes(replace(case, legend=legend), image.values, image.geometry, outlines)
