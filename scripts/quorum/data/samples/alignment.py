"""Check that masks are aligned with the edges in their images.

At a lesion's edge, the contrast between voxels just inside and just outside the mask is largest,
whether the lesion is brighter or darker than its surroundings. Over a set of lesions, this contrast
must be highest with every mask at its stored position: not shifted along an axis, not mirrored, and
not swapped with another lesion's.

Only images and masks are used.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Self

import numpy as np
import scipy  # loads its parts on first use
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, FloatArray, paste
from quorum.data.samples.checks import ALL_SHARDS, DataCheck
from quorum.images.geometry import tight_box
from quorum.metrics.overlap import dice

SHIFTS_VOX = (-2, -1, 0, 1, 2)
# ASSUME: fewer lesions prove nothing, because walls and vessels pull single masks aside.
MIN_NODULES = 10

_AXIS_NAMES = ("z", "y", "x")
# ASSUME: below air, and more than 100 HU above both a lesion and its surroundings, contrast says
# nothing about its edge (calcium and bone would dominate). Soft tissue is never clipped.
_MIN_HU = -1000.0
_HEADROOM_HU = 100.0
# ASSUME: a set's masks may be up to 0.3 voxels off their edges, or 2.5 standard errors for small
# sets (readers draw on whole pixels; half a 1 mm voxel, or half a slice, exceeds this).
_MAX_OFFSET_VOX = 0.3
_MAX_OFFSET_SE = 2.5
# ASSUME: a mask that is shifted or mirrored only fits better if it gains this share of its
# contrast. A symmetric mask gains or loses less than that by chance (choice).
_MIN_GAIN_SHARE = 0.03
# ASSUME: swapped or displaced masks must lose 3 standard errors. If they were stored so, they would
# lose nothing.
_MIN_MISPLACED_LOSS_SE = 3.0
_NUM_SWAPS = 5
# ASSUME: swapping two masks that overlap more than this proves nothing (choice).
_MAX_SWAPPED_DICE = 0.9
# ASSUME: your readers may draw a few voxels wider or tighter than the edge, and all be off by less
# than one of the scan's voxels. A shift by whole voxels is found (choice).
_OWN_SHELL_VOX = 4
_OWN_OFFSET_SHARE = 0.75
_MAX_OWN_OFFSET_VOX = 1.5
_DISPLACEMENT_VOX = 8


@dataclass(frozen=True, eq=False)
class _Lesion:
    """A lesion's cube [HU], its mask and its coverage, all (z, y, x)."""

    image: Array
    mask: Array
    coverage: Array | None
    shell_vox: int
    max_hu: float

    @classmethod
    def of(cls, image: Array, mask: Array, coverage: Array | None, shell_vox: int) -> Self:
        box = tight_box(mask)
        is_inside = np.asarray(mask[box], bool)
        sides = (image[box][is_inside], image[box][~is_inside])
        brighter_hu = max([0.0, *(float(np.median(side)) for side in sides if side.size)])
        return cls(image, mask, coverage, shell_vox, brighter_hu + _HEADROOM_HU)

    def contrast(self, mask: Array) -> float:
        """Return the `alignment_score` of any mask in this lesion's image [HU]."""
        return alignment_score(
            self.image, mask, self.coverage, shell_vox=self.shell_vox, max_hu=self.max_hu
        )


def judge_alignment(
    images: Sequence[Array], masks: Sequence[Array], coverages: Sequence[Array | None]
) -> list[DataCheck]:
    """Check the alignment of masks that follow their edges closely. Too small a set passes.

    Args:
        images: Each lesion's cube, (z, y, x) [HU].
        masks: Its mask.
        coverages: Where its image has data.

    Returns:
        `shift_z`, `shift_y`, `shift_x`: the masks fit best within 0.3 voxels of where they are, or
        within 2.5 standard errors. `flip_z`, `flip_y`, `flip_x`: mirrored masks fit no better.
        `exchange`: the masks of the next five lesions fit worse.
    """
    lesions = _cropped(images, masks, coverages, shell_vox=1, reach_vox=max(SHIFTS_VOX))
    stored = np.array([lesion.contrast(lesion.mask) for lesion in lesions])
    swapped = [_contrast_of_next_masks(lesions, index) for index in range(len(lesions))]
    return [
        *_judge_shifts(lesions, stored, [_MAX_OFFSET_VOX] * 3, min_gain_share=0),
        *_judge_flips(lesions, stored),
        _judge_loss("exchange", stored, swapped, stored - swapped, _MIN_MISPLACED_LOSS_SE),
    ]


def judge_own_alignment(
    images: Sequence[Array],
    masks: Sequence[Array],
    coverages: Sequence[Array | None],
    native_voxel_vox: FloatArray,
) -> list[DataCheck]:
    """Check the alignment of a user's masks, whose readers' style is unknown.

    The arguments are those of `judge_alignment`, and the size (z, y, x) of the scans' typical voxel
    in the cubes' voxels.

    Returns:
        The shifts and flips of `judge_alignment`, with wider shells and limits. `displaced`: masks
        fit worse 8 voxels away. That fails if they lie on plain tissue, as those of another scan
        do, or those that were mirrored in the whole scan.
    """
    lesions = _cropped(images, masks, coverages, _OWN_SHELL_VOX, reach_vox=_DISPLACEMENT_VOX)
    stored = np.array([lesion.contrast(lesion.mask) for lesion in lesions])
    displaced = np.array([_displaced_contrast(lesion) for lesion in lesions])
    # Relative to its contrast, so that faint lesions count as much as dense ones.
    losses = (stored - displaced) / np.maximum(stored + displaced, 1.0)
    limits_vox = np.clip(_OWN_OFFSET_SHARE * native_voxel_vox, _MAX_OFFSET_VOX, _MAX_OWN_OFFSET_VOX)
    return [
        *_judge_shifts(lesions, stored, limits_vox.tolist(), _MIN_GAIN_SHARE),
        *_judge_flips(lesions, stored),
        _judge_loss("displaced", stored, displaced, losses, _MIN_MISPLACED_LOSS_SE),
    ]


def alignment_score(
    image: Array,
    mask: Array,
    coverage: Array | None = None,
    *,
    shell_vox: int = 1,
    max_hu: float = _HEADROOM_HU,
) -> float:
    """Return the contrast across a mask's surface: how much the shells inside and outside differ.

    All arrays are (z, y, x), on one grid. The image and the result, which is never negative, are
    in HU. Each shell is `shell_vox` thick.

    Values are clipped to between air and `max_hu`, and voxels without coverage are ignored. If
    either side has no voxel, the result is nan.
    """
    mask = np.asarray(mask, bool)
    box = tight_box(mask, margin=shell_vox)
    mask = mask[box]
    hu = np.clip(image[box].astype(np.float32), _MIN_HU, max_hu)
    inner_shell = mask & ~scipy.ndimage.binary_erosion(mask, iterations=shell_vox, border_value=1)
    outer_shell = scipy.ndimage.binary_dilation(mask, iterations=shell_vox) & ~mask
    if coverage is not None:
        is_covered = coverage[box] > 0
        inner_shell &= is_covered
        outer_shell &= is_covered
    if not inner_shell.any() or not outer_shell.any():
        return float("nan")
    return float(abs(hu[inner_shell].mean() - hu[outer_shell].mean()))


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


def _cropped(
    images: Sequence[Array],
    masks: Sequence[Array],
    coverages: Sequence[Array | None],
    shell_vox: int,
    reach_vox: int,
) -> list[_Lesion]:
    """Return the middle of the cubes that holds all masks and their shells, moved or mirrored."""
    if not len(masks):
        return []
    union = np.logical_or.reduce(masks)
    box = tight_box(union, np.flip(union), margin=reach_vox + shell_vox)
    return [
        _Lesion.of(image[box], mask[box], None if coverage is None else coverage[box], shell_vox)
        for image, mask, coverage in zip(images, masks, coverages, strict=True)
    ]


def _contrast_by_shift(lesion: _Lesion, axis: int, stored_contrast: float) -> list[float]:
    """Return a lesion's contrast with its mask shifted along an axis by each of `SHIFTS_VOX`.

    `stored_contrast` is the contrast without a shift, which the caller has already computed.
    """
    return [
        lesion.contrast(shifted(lesion.mask, axis, shift)) if shift else stored_contrast
        for shift in SHIFTS_VOX
    ]


def _contrast_of_next_masks(lesions: Sequence[_Lesion], index: int) -> float:
    """Return the mean contrast in one lesion's image with the masks of the next few lesions."""
    lesion = lesions[index]
    num_swaps = min(_NUM_SWAPS, len(lesions) - 1)
    others = [lesions[(index + step) % len(lesions)].mask for step in range(1, num_swaps + 1)]
    different = [
        mask for mask in others if dice(mask > 0, lesion.mask > 0, if_empty=1) <= _MAX_SWAPPED_DICE
    ]
    return _mean_contrast(lesion, different)


def _displaced_contrast(lesion: _Lesion) -> float:
    shifts_vox = (-_DISPLACEMENT_VOX, _DISPLACEMENT_VOX)
    masks = [shifted(lesion.mask, axis, shift) for axis in range(3) for shift in shifts_vox]
    return _mean_contrast(lesion, masks)


def _mean_contrast(lesion: _Lesion, masks: Sequence[Array]) -> float:
    contrasts = list(map(lesion.contrast, masks))
    return float(np.nanmean(contrasts)) if np.isfinite(contrasts).any() else np.nan


def _judge_shifts(
    lesions: Sequence[_Lesion],
    stored: FloatArray,
    limits_vox: Sequence[float],
    min_gain_share: float,
) -> Iterator[DataCheck]:
    """Check along each axis that masks fit best where they are, or gain little elsewhere."""
    for axis, axis_name in enumerate(_AXIS_NAMES):
        name = f"alignment, shift_{axis_name}"
        by_lesion = zip(lesions, stored, strict=True)
        rows = [_contrast_by_shift(lesion, axis, contrast) for lesion, contrast in by_lesion]
        curves = np.reshape(rows, (-1, len(SHIFTS_VOX)))
        curves = curves[np.isfinite(curves).all(axis=1)]
        if len(curves) < MIN_NODULES:
            yield _too_few_to_tell(name, len(curves), limits_vox[axis])
            continue
        # Each curve is scaled by its peak, so that faint lesions count as much as dense ones.
        curves = curves / np.maximum(curves.max(axis=1, keepdims=True), 1.0)
        mean = curves.mean(axis=0)
        offset = peak_offset(mean)
        limit = max(limits_vox[axis], _MAX_OFFSET_SE * _offset_standard_error(curves))
        gain = mean.max() - mean[SHIFTS_VOX.index(0)]
        is_passed = abs(offset) <= limit or bool(gain < min_gain_share)
        detail = f"{len(curves)} masks fit best {offset:+.2f} voxels away in {axis_name}"
        if min_gain_share:
            detail += f", and gain {gain:.0%} there; below {min_gain_share:.0%}, any offset passes"
        yield DataCheck(name, ALL_SHARDS, is_passed, offset, limit, detail)


def _offset_standard_error(curves: FloatArray) -> float:
    """Return the standard error of the mean curve's `peak_offset`, by a jackknife [voxels].

    Source: Efron 1982, The Jackknife, the Bootstrap and Other Resampling Plans, eq. 3.5.

    Args:
        curves: The contrasts, (lesion, shift).
    """
    count = len(curves)
    total = curves.sum(axis=0)
    means_without_one = [(total - curve) / (count - 1) for curve in curves]
    offsets = np.array([peak_offset(mean) for mean in means_without_one])
    return float(np.sqrt((count - 1) / count * ((offsets - offsets.mean()) ** 2).sum()))


def _judge_flips(lesions: Sequence[_Lesion], stored: FloatArray) -> Iterator[DataCheck]:
    """Check along each axis that mirrored masks gain less than `_MIN_GAIN_SHARE`."""
    for axis, axis_name in enumerate(_AXIS_NAMES):
        mirrored = [lesion.contrast(np.flip(lesion.mask, axis)) for lesion in lesions]
        losses_hu = (1 + _MIN_GAIN_SHARE) * stored - mirrored
        yield _judge_loss(f"flip_{axis_name}", stored, mirrored, losses_hu, min_loss_se=0)


def _judge_loss(
    change: str, stored: FloatArray, changed: ArrayLike, losses: FloatArray, min_loss_se: float
) -> DataCheck:
    """Check that mirrored, swapped or displaced masks have less contrast than the stored ones.

    Args:
        change: What was done to the masks, for the check's name.
        stored: Each lesion's contrast with its own mask [HU].
        changed: Its contrast after the change.
        losses: What it lost, on the scale that is tested; nan if that is unknown.
        min_loss_se: By how many standard errors their mean must exceed 0.
    """
    name = f"alignment, {change}"
    is_known = np.isfinite(losses)
    losses = losses[is_known]
    if len(losses) < MIN_NODULES:
        return _too_few_to_tell(name, len(losses), min_loss_se)
    standard_error = max(float(losses.std(ddof=1)) / np.sqrt(len(losses)), 1e-6)
    loss_in_se = float(losses.mean() / standard_error)
    drop_hu = (stored - np.asarray(changed))[is_known].mean()
    detail = f"contrast drops by {drop_hu:.0f} HU on average over {len(losses)} masks"
    return DataCheck(name, ALL_SHARDS, loss_in_se >= min_loss_se, loss_in_se, min_loss_se, detail)


def _too_few_to_tell(name: str, num_masks: int, limit: float) -> DataCheck:
    """Return a check that passes without a value, because there are too few masks."""
    detail = f"{num_masks} masks can be compared; at least {MIN_NODULES} are needed"
    return DataCheck(name, ALL_SHARDS, True, float("nan"), limit, detail)
