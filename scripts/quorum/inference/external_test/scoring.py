"""Compare each prediction with the folder's reference, as soon as it is made."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from markupsafe import Markup

from quorum.agreement.measures import STORED_MEASURES, MaskPair, diagonal_mm
from quorum.agreement.structure import StructureMasks
from quorum.core.errors import Dropped
from quorum.core.tables import Row
from quorum.folders.cases import Case
from quorum.folders.preview.planes import Outline, draw_planes
from quorum.folders.reading import CaseMasks, read_channels, read_masks
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.batch import PredictCase, ReadCase
from quorum.inference.description import ClassifierDescription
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
    """

    read_image: ReadCase
    classifier: ClassifierDescription | None
    classes: Mapping[str, str]
    structures: Mapping[str, str]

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
        if masks and not any(masks.by_structure.get(name) for name in self.structures.values()):
            masks = None
        if not (true_classes or masks):
            raise Dropped("no reference", "none of the model's labels is known for it")
        return lambda folder: self._score(case, root, predict(folder), true_classes, masks)

    def _true_classes(self, case: Case) -> dict[str, bool]:
        """Return whether a case has each of the classifier's outputs, as far as that is known."""
        model = self.classifier
        if model is None:
            return {}
        target = case.target([self.classes.get(name, name) for name in model.classes])
        pairs = zip(model.classes, target, strict=True)
        true_classes = {name: bool(is_true) for name, is_true in pairs if not math.isnan(is_true)}
        if model.is_exclusive and true_classes and sum(target) != 1:
            raise Dropped("unclear class", "the model expects exactly one class for each image")
        return true_classes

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
            rows[CLASS_SCORES] = _class_rows(by_table["classified_images"].rows, true_classes)
        if masks:
            predicted = by_table["segmented_images"].contours
            measures = {
                name: _measure(case, masks, masks.by_structure[reference_name], predicted[name]())
                for name, reference_name in self.structures.items()
                if masks.by_structure.get(reference_name)
            }
            rows[STRUCTURE_SCORES] = [{"structure": name, **row} for name, row in measures.items()]
            worst = worst_structure(rows[STRUCTURE_SCORES])["structure"]
            reader_masks = masks.by_structure[self.structures[worst]]
            results = results._replace(
                draw=partial(_draw, case, root, worst, reader_masks, predicted)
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


def _class_rows(predicted: Sequence[Row], true_classes: Mapping[str, bool]) -> list[Row]:
    row_of = {row["class"]: row for row in predicted}
    return [
        {
            "class": name,
            "probability": row_of[name]["probability"],
            "is_called": row_of[name]["is_called"],
            "is_true": is_true,
        }
        for name, is_true in true_classes.items()
    ]


def _measure(
    case: Case, masks: CaseMasks, reader_masks: Mapping[str, Mask], predicted: Mask
) -> Row:
    """Return the measures of a predicted mask against the readers' majority, as a study does."""
    if predicted.shape != masks.geometry.shape:
        raise Dropped("other grid", "its masks are on another series than the model's first")
    legend = case.legend
    first_readings = legend.first_readings(sorted(map(legend.readers.index, reader_masks)))
    structure = StructureMasks(
        readers={name: reader_masks[name] for name in map(legend.reader_name, first_readings)},
        models={_MODEL: predicted},
        geometry=masks.geometry,
        coverage=None if masks.ignored is None else ~masks.ignored,
    )
    pair = MaskPair(structure.models[_MODEL], structure.on_grid(structure.majority("inside")))
    penalty_mm = diagonal_mm(masks.geometry.shape, structure.spacing_mm)
    return {measure.name: round(measure.value(pair, penalty_mm), 4) for measure in STORED_MEASURES}


def _draw(
    case: Case,
    root: Path,
    structure: str,
    reader_masks: Mapping[str, Mask],
    predicted: Mapping[str, Callable[[], Mask]],
) -> list[Markup]:
    """Return an image's planes with the readers' masks of one structure, and the model's."""
    outlines = [
        Outline(structure, name, mask, is_reference=True) for name, mask in reader_masks.items()
    ]
    outlines.append(Outline(structure, f"{structure}, predicted", predicted[structure]()))
    image = read_channels(case, root)
    # With all of the model's structures, each has the same colour as on other pages.
    legend = Legend(case.legend.channels, tuple(map(Structure, predicted)))
    return draw_planes(replace(case, legend=legend), image.values, image.geometry, outlines)
