"""What an ensemble says of one new image."""

from collections.abc import Sequence
from typing import NamedTuple

from markupsafe import Markup

from quorum.core.tables import Row
from quorum.images.mask import Mask


class Prediction(NamedTuple):
    """One ensemble's result."""

    rows: list[Row]
    """For its table."""
    agreement: float | None
    """How well its runs agree, from 0 to 1; None for a single run."""
    remarks: list[str]
    """The result in words."""
    contours: dict[str, Mask]
    """What the page draws on the image, by name."""


class CaseResult(NamedTuple):
    """An image as the page lists it."""

    name: str
    expected_quality: float | None
    """The lowest agreement of its predictions."""
    remarks: list[str]
    pictures: Sequence[Markup] = ()
