"""Put slices that are unevenly spaced, or have gaps, on evenly spaced positions."""

import math
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import Array, BoolArray, IntArray
from quorum.images.geometry import MAX_SLICE_OFFSET, TOLERANCE_MM, Axis, are_gaps
from quorum.images.limits import check_size
from quorum.images.resampling import linear_weights

# Uneven slices get the spacing that this share of their steps is below.
_FINE_STEP_QUANTILE = 0.1


class EvenSlices(NamedTuple):
    """Evenly spaced slices over the extent of stored ones.

    Attributes:
        stored: The positions of the stored slices.
        axis: Those of the even ones.
        nearest: (slices,), the index of the stored slice that is nearest to each.
        is_covered: (slices,), false in gaps.
    """

    stored: Axis
    axis: Axis
    nearest: IntArray
    is_covered: BoolArray

    @property
    def extent_error(self) -> float:
        """By which share, on average, the even slices in a stored one miss its extent."""
        counts = np.bincount(self.nearest[self.is_covered], minlength=len(self.stored))
        return float(np.abs(counts * self.axis.spacing_mm / self.stored.extents_mm - 1).mean())

    def interpolate(self, values: Array, is_padding: BoolArray) -> Array:
        """Return stored values (z, y, x) on these slices, linear between their true positions.

        In gaps, and beside padding, they are those of the nearest stored slice.
        """
        if self.stored.is_even:
            return values
        even: Array = values[self.nearest]
        all_weights = linear_weights(self.stored, self.axis.centers_mm)
        for plane, weights in zip(even, all_weights, strict=True):
            sources = np.flatnonzero(weights)
            blended = np.tensordot(weights[sources], values[sources], axes=1)
            if np.issubdtype(values.dtype, np.integer):
                blended = np.rint(blended)
            np.copyto(plane, blended, casting="unsafe", where=~is_padding[sources].any(axis=0))
        return even


def even_slices(stored: Axis, num_parts: int = 1) -> EvenSlices:
    """Return evenly spaced slices over at least two stored ones.

    If those are uneven, the spacing is one of their shortest steps, divided into `num_parts`. The
    two slices at the ends of that step keep their positions.

    Raises:
        BadFile: If there would be too many slices.
    """
    centers_mm = stored.centers_mm
    if stored.is_even:
        spacing_mm = round(float(np.diff(centers_mm).mean()), 6)
        even = Axis.regular(len(stored), spacing_mm, first_mm=float(centers_mm[0]))
        return EvenSlices(stored, even, np.arange(len(stored)), np.ones(len(stored), bool))

    steps_mm = np.diff(centers_mm).round(6)
    fine_step = np.argsort(steps_mm, kind="stable")[int(_FINE_STEP_QUANTILE * len(steps_mm))]
    anchor_mm = centers_mm[fine_step]
    spacing_mm = steps_mm[fine_step] / num_parts
    num_below = math.ceil((anchor_mm - stored.lower_mm[0]) / spacing_mm)
    num_above = math.ceil((stored.upper_mm[-1] - anchor_mm) / spacing_mm)
    check_size([num_below + num_above, len(stored)])
    positions_mm = anchor_mm + spacing_mm * np.arange(-num_below, num_above + 1)
    first, *_, last = np.flatnonzero(stored.contains(positions_mm)).tolist()
    even = Axis.regular(last + 1 - first, spacing_mm, first_mm=float(positions_mm[first]))
    # As in `contains`, a position on the border of two slices belongs to the upper one.
    nearest = stored.nearest(even.centers_mm + TOLERANCE_MM)
    return EvenSlices(stored, even, nearest, stored.contains(even.centers_mm))


def describe_steps(stored: Axis) -> str | None:
    """Return a phrase on the uneven steps that are interpolated, if there are any."""
    steps_mm = np.diff(stored.centers_mm)
    steps_mm = steps_mm[~are_gaps(steps_mm, stored.spacing_mm)]
    if stored.is_even or np.ptp(steps_mm) <= MAX_SLICE_OFFSET * stored.spacing_mm:
        return None
    step_range = f"{steps_mm.min():.4g} to {steps_mm.max():.4g} mm"
    return f"its slices are {step_range} apart, and were interpolated"
