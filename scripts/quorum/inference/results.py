"""The ensembles' results for one new image."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from markupsafe import Markup

from quorum.agreement.measurements import MEASUREMENTS
from quorum.core.tables import Row
from quorum.core.yaml_files import Block
from quorum.images.instances import PredictedObject
from quorum.images.mask import Mask
from quorum.pages.parts import CasePicture

POINTS_TABLE = "predicted_points"

_PREDICTED = "predicted_"
_FILE_BY_TABLE = {
    "segmented_images": "structures.csv",
    MEASUREMENTS: "measurements.csv",
    "classified_images": "classes.csv",
    "evaluated_classes": "class_scores.csv",
    "evaluated_structures": "structure_scores.csv",
    "evaluated_scores": "scores.csv",
    "evaluated_lesions": "lesion_scores.csv",
    "evaluated_lesion_counts": "lesion_counts.csv",
}

MAX_KEPT_CLOSE_UPS = 20
MAX_DROPPED_CLOSE_UPS = 4


class CloseUp(NamedTuple):
    """A lesion on the page: its picture as HTML, and its size and confidence in words."""

    picture: str
    label: str
    """Its number, or the kind of error that it is."""
    size: str
    confidence: str
    is_dropped: bool

    def shown(self, remarks: Sequence[str]) -> CasePicture:
        """Return it as a part of a page."""
        return CasePicture(self.label, [Markup(self.picture)], self.size, remarks)


class StructureRow(NamedTuple):
    """A row of an image's table of structures on the page. Its sizes are in words."""

    name: str
    size: str
    removed: str
    """What post-processing removed, if anything."""
    confidence: float | None
    """None for boxes, which have no Dice."""
    dice_between_runs: float | None


class Prediction(NamedTuple):
    """One ensemble's result for an image, or for a finding in it."""

    table: str
    """The schema of the `rows`. They are written to its `file_of`."""
    rows: list[Row]
    expected_quality: float | None
    """From 0 to 1: how well its runs agree or, for one run's masks, how sure it is of them."""
    remarks: list[str]
    """The result in words."""
    contours: Mapping[str, Callable[[], Mask]]
    """Returns what the page draws on the image, by name."""
    structures: Sequence[StructureRow] = ()
    probabilities: Sequence[float] = ()
    """For a classifier: each row's probability before it was rounded."""
    objects: Sequence[PredictedObject] = ()
    """For a segmenter: its lesions, including the dropped ones."""


class CasePredictions(NamedTuple):
    """All results for an image."""

    predictions: list[Prediction]
    draw: Callable[[], list[Markup]]
    """Returns their pictures, which only the most uncertain images need."""
    warnings: Sequence[str] = ()
    """Why the results need review."""
    channels: str = ""
    """Which file became which channel; empty for grey and colour images."""
    draw_close_ups: Callable[[], list[CloseUp]] = list
    """Returns those of its lesions."""
    coco: Block | None = None
    """For instances or boxes in 2D: its `coco_image`."""
    parts: Sequence[object] = ()
    """The `ImageResult` of each inferer, for a caller that scores them."""


class CaseResult(NamedTuple):
    """An image as the tables and the page list it, in plain values."""

    name: str
    expected_quality: float | None
    """The lowest of its predictions."""
    remarks: list[str]
    warnings: list[str]
    rows: dict[str, list[Row]]
    """By the name of their table."""
    pictures: Sequence[str] = ()
    """As HTML."""
    channels: str = ""
    """See `CasePredictions`."""
    structures: Sequence[StructureRow] = ()
    close_ups: Sequence[CloseUp] = ()
    coco: Block | None = None
    is_training_image: bool = False
    """Whether the models are known to have learned from it."""

    @staticmethod
    def of(name: str, results: CasePredictions) -> CaseResult:
        """Return the record of an image's predictions, without pictures."""
        predictions = results.predictions
        rows: dict[str, list[Row]] = {}
        for prediction in predictions:
            rows.setdefault(prediction.table, []).extend(prediction.rows)
        return CaseResult(
            name,
            expected_quality=lowest(prediction.expected_quality for prediction in predictions),
            remarks=[remark for prediction in predictions for remark in prediction.remarks],
            warnings=list(results.warnings),
            rows=rows,
            channels=results.channels,
            structures=[row for prediction in predictions for row in prediction.structures],
            coco=results.coco,
        )


def file_of(table: str) -> str | None:
    """Return a table's file in the output folder, if any: boxes.csv for `predicted_boxes`."""
    if table.startswith(_PREDICTED):
        return f"{table.removeprefix(_PREDICTED)}.csv"
    return _FILE_BY_TABLE.get(table)


def with_warnings(rows: Iterable[Row], warnings: Sequence[str]) -> list[Row]:
    """Return an image's rows with its warnings, so that no number is read without them."""
    return [row | {"image_warnings": "; ".join(warnings) or None} for row in rows]


def lowest(agreements: Iterable[float | None]) -> float | None:
    """Return the lowest of the agreements that are known, if any."""
    return min((value for value in agreements if value is not None), default=None)
