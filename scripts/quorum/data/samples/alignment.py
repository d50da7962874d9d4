"""Check that masks are aligned with the edges in their images.

At a nodule's edge, the contrast between voxels just inside and just outside the mask is largest.
Over a set of nodules, this contrast must be highest with every mask at its stored position: not
shifted along an axis, not mirrored, and not swapped with another nodule's.

Only images and masks are used.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import Array, FloatArray, paste
from quorum.data.samples.checks import ALL_SHARDS, Check
from quorum.images.geometry import tight_box

SHIFTS_VOX = (-2, -1, 0, 1, 2)
# ASSUME: fewer nodules prove nothing, because walls and vessels pull single masks aside.
MIN_NODULES = 10

_AXIS_NAMES = ("z", "y", "x")
# ASSUME: outside -1000 to 100 HU, contrast says nothing about a nodule's edge in the lung (calcium
# and bone would dominate).
_MIN_HU = -1000.0
_MAX_HU = 100.0
# ASSUME: a set's masks may be up to 0.3 voxels off their edges, or 2.5 standard errors for small
# sets (readers draw on whole pixels; half a 1 mm voxel, or half a slice, exceeds this).
_MAX_OFFSET_VOX = 0.3
_MAX_OFFSET_SE = 2.5
# ASSUME: mirrored masks must lose some contrast. If they were stored mirrored, they would gain.
_MIN_MIRRORED_LOSS_SE = 0.0
# ASSUME: swapped masks must lose 3 standard errors. If they were stored swapped, they would lose
# nothing.
_MIN_SWAPPED_LOSS_SE = 3.0
_NUM_SWAPS = 5


@dataclass(frozen=True, eq=False)
class _Nodule:
    """A nodule's cube [HU], its mask and its coverage, all (z, y, x)."""

    image: Array
    mask: Array
    coverage: Array | None

    def contrast(self, mask: Array) -> float:
        """Return the `alignment_score` of any mask in this nodule's image [HU]."""
        return alignment_score(self.image, mask, self.coverage)


def judge_alignment(
    images: Sequence[Array], masks: Sequence[Array], coverages: Sequence[Array | None]
) -> list[Check]:
    """Check the alignment of a set of nodules. A set that is too small to tell passes.

    Args:
        images: Each nodule's cube, (z, y, x) [HU].
        masks: Its mask.
        coverages: Where its image has data.

    Returns:
        `shift_z`, `shift_y`, `shift_x`: the masks fit best within 0.3 voxels of where they are, or
        within 2.5 standard errors. `flip_z`, `flip_y`, `flip_x`: mirrored masks fit worse.
        `exchange`: the masks of the next five nodules fit worse.
    """
    box = _reach_of(masks)
    nodules = [
        _Nodule(image[box], mask[box], None if coverage is None else coverage[box])
        for image, mask, coverage in zip(images, masks, coverages, strict=True)
    ]
    stored_contrasts = [nodule.contrast(nodule.mask) for nodule in nodules]

    checks = []
    for axis, axis_name in enumerate(_AXIS_NAMES):
        curves = [
            _contrast_by_shift(nodule, axis, contrast)
            for nodule, contrast in zip(nodules, stored_contrasts, strict=True)
        ]
        checks.append(_judge_shift(axis_name, np.reshape(curves, (-1, len(SHIFTS_VOX)))))
    for axis, axis_name in enumerate(_AXIS_NAMES):
        mirrored = [nodule.contrast(np.flip(nodule.mask, axis)) for nodule in nodules]
        checks.append(
            _judge_loss(f"flip_{axis_name}", stored_contrasts, mirrored, _MIN_MIRRORED_LOSS_SE)
        )
    swapped = [_contrast_of_next_masks(nodules, index) for index in range(len(nodules))]
    checks.append(_judge_loss("exchange", stored_contrasts, swapped, _MIN_SWAPPED_LOSS_SE))
    return checks


def alignment_score(image: Array, mask: Array, coverage: Array | None = None) -> float:
    """Return the contrast across a mask's surface: the mean one voxel inside minus one outside.

    All arrays are (z, y, x), on one grid. The image and the result are in HU.

    Values are clipped to -1000 to 100 HU, and voxels without coverage are ignored. If either side
    has no voxel, the result is nan.
    """
    mask = np.asarray(mask, bool)
    box = tight_box(mask)
    mask = mask[box]
    hu = np.clip(image[box].astype(np.float32), _MIN_HU, _MAX_HU)
    inner_shell = mask & ~scipy.ndimage.binary_erosion(mask, border_value=1)
    outer_shell = scipy.ndimage.binary_dilation(mask) & ~mask
    if coverage is not None:
        is_covered = coverage[box] > 0
        inner_shell &= is_covered
        outer_shell &= is_covered
    if not inner_shell.any() or not outer_shell.any():
        return float("nan")
    return float(hu[inner_shell].mean() - hu[outer_shell].mean())


def shifted(mask: Array, axis: int, shift_vox: int) -> Array:
    """Return a mask shifted by whole voxels along an axis. What leaves the cube is lost."""
    start = np.zeros(mask.ndim, int)
    start[axis] = shift_vox
    return paste(mask, start, mask.shape)


def peak_offset(curve: Sequence[float] | FloatArray) -> float:
    """Return the shift at which a curve peaks [voxels].

    A parabola through the highest value and its two neighbours refines it to a fraction of a voxel.
    A peak at either end isn't refined.

    Args:
        curve: One value for each of `SHIFTS_VOX`.
    """
    peak = int(np.argmax(curve))
    if peak in (0, len(curve) - 1):
        return float(SHIFTS_VOX[peak])
    left, middle, right = curve[peak - 1 : peak + 2]
    curvature = left - 2 * middle + right
    correction = 0.5 * (left - right) / curvature if curvature else 0.0
    return float(SHIFTS_VOX[peak] + correction)


def _reach_of(masks: Sequence[Array]) -> tuple[slice, ...]:
    """Return the middle of the cubes that holds all masks and their shells, shifted or mirrored."""
    if not len(masks):
        return ()
    union = np.logical_or.reduce(masks)
    return tight_box(union, np.flip(union), margin=max(SHIFTS_VOX) + 1)


def _contrast_by_shift(nodule: _Nodule, axis: int, stored_contrast: float) -> list[float]:
    """Return a nodule's contrast with its mask shifted along an axis by each of `SHIFTS_VOX`.

    `stored_contrast` is the contrast without a shift, which the caller has already computed.
    """
    return [
        nodule.contrast(shifted(nodule.mask, axis, shift)) if shift else stored_contrast
        for shift in SHIFTS_VOX
    ]


def _contrast_of_next_masks(nodules: Sequence[_Nodule], index: int) -> float:
    """Return the mean contrast in one nodule's image with the masks of the next few nodules."""
    num_swaps = min(_NUM_SWAPS, len(nodules) - 1)
    others = [nodules[(index + step) % len(nodules)] for step in range(1, num_swaps + 1)]
    contrasts = [nodules[index].contrast(other.mask) for other in others]
    return float(np.nanmean(contrasts)) if np.isfinite(contrasts).any() else np.nan


def _judge_shift(axis_name: str, curves: FloatArray) -> Check:
    """Check that masks fit best where they are, given the contrasts (nodule, shift)."""
    name = f"alignment, shift_{axis_name}"
    curves = curves[np.isfinite(curves).all(axis=1)]
    if len(curves) < MIN_NODULES:
        return _too_few_to_tell(name, len(curves), _MAX_OFFSET_VOX)
    # Scale each curve by its largest contrast, so that faint nodules count as much as dense ones.
    curves = curves / np.maximum(np.abs(curves).max(axis=1, keepdims=True), 1.0)
    offset = peak_offset(curves.mean(axis=0))
    limit = max(_MAX_OFFSET_VOX, _MAX_OFFSET_SE * _offset_standard_error(curves))
    detail = f"the masks of {len(curves)} nodules fit best {offset:+.2f} voxels away in {axis_name}"
    return Check(name, ALL_SHARDS, abs(offset) <= limit, offset, limit, detail)


def _offset_standard_error(curves: FloatArray) -> float:
    """Return the standard error of the mean curve's `peak_offset`, by a jackknife [voxels].

    Source: Efron 1982, The Jackknife, the Bootstrap and Other Resampling Plans, eq. 3.5.

    Args:
        curves: The contrasts, (nodule, shift).
    """
    count = len(curves)
    total = curves.sum(axis=0)
    means_without_one = [(total - curve) / (count - 1) for curve in curves]
    offsets = np.array([peak_offset(mean) for mean in means_without_one])
    return float(np.sqrt((count - 1) / count * ((offsets - offsets.mean()) ** 2).sum()))


def _judge_loss(
    change: str, stored: Sequence[float], changed: Sequence[float], min_loss_se: float
) -> Check:
    """Check that mirrored or swapped masks have less contrast than the stored ones.

    Args:
        change: What was done to the masks, for the check's name.
        stored: Each nodule's contrast with its own mask [HU].
        changed: Its contrast after the change.
        min_loss_se: By how many standard errors the mean must drop.
    """
    name = f"alignment, {change}"
    drops_hu = np.subtract(stored, changed)
    drops_hu = drops_hu[np.isfinite(drops_hu)]
    if len(drops_hu) < MIN_NODULES:
        return _too_few_to_tell(name, len(drops_hu), min_loss_se)
    standard_error = max(float(drops_hu.std(ddof=1)) / np.sqrt(len(drops_hu)), 1e-6)
    drop_in_se = float(drops_hu.mean() / standard_error)
    detail = f"contrast drops by {drops_hu.mean():.0f} HU on average over {len(drops_hu)} nodules"
    return Check(name, ALL_SHARDS, drop_in_se >= min_loss_se, drop_in_se, min_loss_se, detail)


def _too_few_to_tell(name: str, num_nodules: int, limit: float) -> Check:
    """Return a check that passes without a value, because there are too few nodules."""
    detail = f"{num_nodules} nodules; at least {MIN_NODULES} are needed"
    return Check(name, ALL_SHARDS, True, float("nan"), limit, detail)
