"""Measures that compare two masks.

To add one, write a function of a `MaskPair`, list it in `_COMMON_MEASURES`, and declare its column
in workflow/schemas/columns.yaml. The tables of scores, their pages and the tests follow from that.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from quorum.core.table_schemas import Column, load_schema
from quorum.metrics import masks
from quorum.metrics.masks import MaskPair
from quorum.metrics.scale import length_factor


class EmptyMasks(NamedTuple):
    """How empty masks count; see `ScoringRules.empty_masks`."""

    penalty_mm: float = np.nan
    """The distance between an empty mask and any other."""
    do_agree: bool = False
    """Whether two empty masks agree perfectly. Otherwise, they have no overlap or distance."""


_NO_PENALTY = EmptyMasks()
_LENGTH_POWERS = {"mm": 1, "mm³": 3}


@dataclass(frozen=True, kw_only=True)
class Measure:
    """A measure, and what the tests and the report have to know about it."""

    name: str
    """Its column in the table `scores`."""
    label: str
    """Its name in the report."""
    function: Callable[[MaskPair], float]
    example: float
    """Its value for a cube of 6 mm (the subject) against one half of it, 3 mm along x.

    The grid has 1 mm, and the readers' distance is 0.5 mm.
    """
    larger_is_better: bool | None
    """None for a measure with a sign, whose mean is a bias."""
    is_overlap: bool = False
    """Whether it is 0, its worst value, if one mask is empty."""
    is_distance: bool = False
    """Whether it is a penalty if one mask is empty."""
    is_symmetric: bool = True
    """Whether subject and reference can be swapped."""
    is_of_surface: bool = False
    """Whether it compares surfaces. These mislead where images end at the readers' contours."""
    decimals: int = 3
    """How many decimals the page of `quorum compare` shows."""

    @property
    def unit(self) -> str | None:
        """Its unit in the table's schema. For photographs, the values are in pixels despite it."""
        return self._column.unit

    @property
    def definition(self) -> str:
        """What it is, in a sentence without a full stop."""
        return self._column.meaning

    def heading(self, length_unit: str) -> str:
        """Return its label with its unit, for lengths that are shown in `mm`, `µm` or `pixels`."""
        label = self.label if length_unit == "mm" else self.label.replace("1 mm", "1 pixel")
        if not self.unit:
            return label
        if length_unit == "pixels" and self.unit in _LENGTH_POWERS:
            return f"{label}, pixels"
        return f"{label}, {self.unit.replace('mm', length_unit)}"

    def factor(self, length_unit: str) -> float:
        """Return what converts its values to the unit of its `heading`."""
        return float(length_factor(length_unit) ** _LENGTH_POWERS.get(self.unit or "", 0))

    def between_readers(self, pair: MaskPair, empty: EmptyMasks = _NO_PENALTY) -> float:
        """Return the `value` of two masks of which neither is the reference.

        For a measure that isn't symmetric, this is the mean of both directions.
        """
        if self.is_symmetric:
            return self.value(pair, empty)
        return (self.value(pair, empty) + self.value(pair.swapped, empty)) / 2

    def value(self, pair: MaskPair, empty: EmptyMasks = _NO_PENALTY) -> float:
        """Return the measure of a pair. If one mask is empty, an overlap is 0.

        For measures of surfaces, a mask without one counts as empty; see `has_surfaces`.
        """
        is_undefined = pair.num_empty or (self.is_of_surface and not pair.has_surfaces)
        if not (is_undefined and (self.is_overlap or self.is_distance)):
            return float(self.function(pair))
        best, worst = (1.0, 0.0) if self.is_overlap else (0.0, empty.penalty_mm)
        if not np.array_equal(pair.subject.mask, pair.reference.mask):
            return worst
        return best if empty.do_agree else np.nan

    @property
    def _column(self) -> Column:
        return next(column for column in load_schema("scores").columns if column.name == self.name)


DICE = Measure(
    name="dice",
    label="Dice",
    function=masks.pair_dice,
    example=2 / 3,
    larger_is_better=True,
    is_overlap=True,
)
HD95 = Measure(
    name="hd95_mm",
    label="HD95",
    function=masks.hd95_mm,
    example=3,
    larger_is_better=False,
    is_distance=True,
    is_of_surface=True,
    decimals=1,
)
ASSD = Measure(
    name="assd_mm",
    label="ASSD",
    function=masks.assd_mm,
    example=188 / 244,
    larger_is_better=False,
    is_distance=True,
    is_of_surface=True,
    decimals=2,
)

_COMMON_MEASURES = (
    DICE,
    Measure(
        name="iou",
        label="IoU",
        function=masks.pair_iou,
        example=0.5,
        larger_is_better=True,
        is_overlap=True,
    ),
    HD95,
    ASSD,
)
# Only a model's scores have these. The tables of readers' agreement are clearer without them.
_FURTHER_MEASURES = (
    Measure(
        name="hd95_pooled_mm",
        label="HD95 with both directions pooled",
        function=masks.hd95_pooled_mm,
        example=3,
        larger_is_better=False,
        is_distance=True,
        is_of_surface=True,
    ),
    Measure(
        name="surface_dice_1mm",
        label="surface Dice at 1 mm",
        function=masks.surface_dice_1mm,
        example=0.7753925,
        larger_is_better=True,
        is_overlap=True,
        is_of_surface=True,
    ),
    Measure(
        name="surface_dice_readers",
        label="surface Dice at the distance between readers",
        function=masks.surface_dice_readers,
        example=0.6539898,
        larger_is_better=True,
        is_overlap=True,
        is_of_surface=True,
    ),
    Measure(
        name="center_distance_mm",
        label="distance between centres",
        function=masks.center_distance_mm,
        example=1.5,
        larger_is_better=False,
        is_distance=True,
    ),
    Measure(
        name="volume_error_mm3",
        label="volume error",
        function=masks.volume_error_mm3,
        example=108,
        larger_is_better=None,
        is_symmetric=False,
    ),
    Measure(
        name="absolute_volume_error_mm3",
        label="absolute volume error",
        function=masks.absolute_volume_error_mm3,
        example=108,
        larger_is_better=False,
    ),
    Measure(
        name="volume_error_share",
        label="relative volume error",
        function=masks.volume_error_share,
        example=1,
        larger_is_better=None,
        is_symmetric=False,
    ),
)

COMMON_MEASURES = {measure.name: measure for measure in _COMMON_MEASURES}
"""The measures of every table that compares masks, of models or of readers, by name."""
MEASURES = {measure.name: measure for measure in (*_COMMON_MEASURES, *_FURTHER_MEASURES)}
"""All measures by name, in the order of their columns."""
STORED_MEASURES = (DICE, HD95, ASSD)
"""What make_samples measures between readers. A change here retrains every model."""
