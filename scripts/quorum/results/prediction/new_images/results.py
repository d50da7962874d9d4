"""What ensembles say of one new image."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from markupsafe import Markup

from quorum.core.tables import Row
from quorum.images.mask import Mask

FILE_BY_TABLE = {
    "segmented_images": "structures.csv",
    "classified_images": "classes.csv",
    "predicted_boxes": "boxes.csv",
    "predicted_ratings": "ratings.csv",
}


class Prediction(NamedTuple):
    """One ensemble's result for an image, or for a finding in it."""

    table: str
    rows: list[Row]
    agreement: float | None
    """How well its runs agree, from 0 to 1; None for a single run."""
    remarks: list[str]
    """The result in words."""
    contours: Mapping[str, Callable[[], Mask]]
    """Returns what the page draws on the image, by name. One mask at a time is in memory."""


class CasePredictions(NamedTuple):
    """All results for an image."""

    predictions: list[Prediction]
    draw: Callable[[], list[Markup]]
    """Returns their pictures, which only the most doubtful images need."""


class CaseResult(NamedTuple):
    """An image as the page lists it."""

    name: str
    expected_quality: float | None
    """The lowest agreement of its predictions."""
    remarks: list[str]
    pictures: Sequence[Markup] = ()


def lowest(agreements: Iterable[float | None]) -> float | None:
    """Return the lowest of the agreements that are known, if any."""
    return min((value for value in agreements if value is not None), default=None)
