"""From a detector's heat map to nodule candidates: its peaks."""

from typing import NamedTuple

import numpy as np
from scipy.special import logit

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.morphology import dilate, maximum_in_cube

MAX_CANDIDATES = 100
"""Only this many candidates of a scan count, the most probable ones."""


# ASSUME: of two peaks less than 5 voxels (1 cm) apart, the higher one counts.
PEAK_WINDOW_VOX = 5
# ASSUME: nodules at the wall can be centred up to 2 voxels (4 mm) outside the lungs' mask.
LUNG_MARGIN_VOX = 2
# Keeps the logits of probabilities of 0 and 1 finite.
MAX_LOGIT = 16


class Candidates(NamedTuple):
    """The peaks of a scan's heat map, the highest first."""

    centers_vox: FloatArray
    """(n, 3): z, y and x, between voxels."""
    probabilities: FloatArray
    """(n,)."""


def find_peaks(heat: FloatArray, lungs: BoolArray, limit: int = MAX_CANDIDATES) -> Candidates:
    """Return the peaks of a heat map in and near the lungs.

    Args:
        heat: Probabilities: (z, y, x).
        lungs: (z, y, x).
        limit: How many to return at most.
    """
    peaks = _local_maxima(heat, dilate(lungs, steps=LUNG_MARGIN_VOX), limit)
    return Candidates(_refined(heat, peaks), heat[*peaks.T].astype(float))


def _local_maxima(heat: FloatArray, region: BoolArray, limit: int) -> IntArray:
    """Return the voxels of the highest peaks in a region, the highest first: (n, 3)."""
    highest = maximum_in_cube(heat, radius=PEAK_WINDOW_VOX // 2)
    is_peak = (heat == highest) & region & (heat > 0)
    order = np.argsort(-heat[is_peak], kind="stable")
    # Twice as many as needed, because repeated ones are removed below.
    peaks = np.argwhere(is_peak)[order[: 2 * limit]]
    # Neighbours can be equally high, above all in bf16: the first one counts.
    are_neighbours = np.abs(peaks[:, None] - peaks).max(2) <= PEAK_WINDOW_VOX // 2
    has_earlier_neighbour = np.triu(are_neighbours, 1).any(0)
    distinct_peaks: IntArray = peaks[~has_earlier_neighbour][:limit]
    return distinct_peaks


def _refined(heat: FloatArray, peaks: IntArray) -> FloatArray:
    """Move peaks (n, 3) along each axis to the top of a parabola through three voxels' logits."""

    def logits_at(voxels: IntArray) -> FloatArray:
        inside = voxels.clip(0, np.array(heat.shape) - 1)
        logits: FloatArray = logit(heat[*inside.T].astype(float)).clip(-MAX_LOGIT, MAX_LOGIT)
        return logits

    centers = peaks.astype(float)
    for axis, step in enumerate(np.eye(3, dtype=int)):
        rise = logits_at(peaks) - logits_at(peaks - step)
        fall = logits_at(peaks) - logits_at(peaks + step)
        is_curved = rise + fall > 0
        centers[is_curved, axis] += (rise - fall)[is_curved] / (rise + fall)[is_curved] / 2
    return centers.clip(0, np.array(heat.shape) - 1)
