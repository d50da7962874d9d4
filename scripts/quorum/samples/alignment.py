"""Check that masks are aligned with the edges in the images; any misplaced mask fails.

At a nodule's edge, the contrast between voxels just inside and just outside the mask is largest.
Over a set of nodules, this contrast must be highest with every mask at its stored position: not
shifted along an axis, not mirrored, and not swapped with another nodule's.

Only images and masks are used, so phantom and real cubes are treated the same.
"""

import numpy as np
import scipy  # loads its parts on first use

from quorum.images.geometry import tight_box
from quorum.samples.checks import Check
from quorum.samples.reader_masks import paste

AXES = ("z", "y", "x")
SHIFTS_VOX = (-2, -1, 0, 1, 2)
# ASSUME: outside -1000 to 100 HU, contrast says nothing about a nodule's edge in lung (calcium and
# bone would dominate)
HU_RANGE = (-1000.0, 100.0)
# ASSUME: fewer nodules prove nothing, because walls and vessels pull single masks aside
MIN_NODULES = 10
# ASSUME: a set's masks may be up to 0.3 voxels off their edges, or 2.5 standard errors for small
# sets (readers draw on whole pixels; half a 1 mm voxel, or half a slice, exceeds this)
MAX_OFFSET_VOX, MAX_OFFSET_SE = 0.3, 2.5
# ASSUME: mirrored masks must lose any contrast, swapped ones at least 3 standard errors
# (if stored mirrored, they would gain contrast; if already swapped, they would lose nothing)
MIN_LOSS_SE = {"flip_z": 0.0, "flip_y": 0.0, "flip_x": 0.0, "exchange": 3.0}
NUM_EXCHANGES = 5


def alignment_score(image, mask, coverage=None) -> float:
    """Return the contrast across a mask's surface: mean HU one voxel inside minus one outside.

    Values are clipped to HU_RANGE, and voxels without coverage ignored; nan if either side has no
    voxels.
    """
    mask = np.asarray(mask, bool)
    box = tight_box(mask)
    image, mask = np.asarray(image)[box], mask[box]
    image = np.clip(image.astype(np.float32), *HU_RANGE)
    inner = mask & ~scipy.ndimage.binary_erosion(mask, border_value=1)
    outer = scipy.ndimage.binary_dilation(mask) & ~mask
    if coverage is not None:
        known = np.asarray(coverage)[box] > 0
        inner, outer = inner & known, outer & known
    if not inner.any() or not outer.any():
        return float("nan")
    return float(image[inner].mean() - image[outer].mean())


def shifted(mask: np.ndarray, axis: int, vox: int) -> np.ndarray:
    """Return a mask shifted by whole voxels along an axis; what leaves the cube is lost."""
    start = np.zeros(mask.ndim, int)
    start[axis] = vox
    return paste(mask, start, mask.shape)


def nodule_scores(image, mask, coverage) -> dict:
    """Return a nodule's contrast with its mask in place, shifted and mirrored.

    By name: `own`; `z-2` .. `x+2`; `flip_z`, `flip_y`, `flip_x`: mirrored at the cube's centre.
    """
    mask = np.asarray(mask, bool)
    scores = {"own": alignment_score(image, mask, coverage)}
    for axis, name in enumerate(AXES):
        for vox in SHIFTS_VOX:
            if vox:
                moved = shifted(mask, axis, vox)
                scores[f"{name}{vox:+d}"] = alignment_score(image, moved, coverage)
        scores[f"flip_{name}"] = alignment_score(image, np.flip(mask, axis), coverage)
    return scores


def peak_offset(values) -> float:
    """Return where a curve over SHIFTS_VOX peaks, interpolated with a parabola [voxel]."""
    best = int(np.argmax(values))
    if best in (0, len(values) - 1):
        return float(SHIFTS_VOX[best])
    left, middle, right = values[best - 1 : best + 2]
    bend = left - 2 * middle + right
    return float(SHIFTS_VOX[best] + (0.5 * (left - right) / bend if bend else 0.0))


def judge_alignment(images: list, masks: list, coverages: list) -> list:
    """Return the Checks on a set of nodules: their images [HU], masks and coverages (z, y, x).

    `shift_z`, `shift_y`, `shift_x`: the set's masks are within 0.3 voxels of the edges (or 2.5
    standard errors, which is then `limit`); `flip_z`, `flip_y`, `flip_x`: mirrored masks fit worse;
    `exchange`: the masks of the next 5 nodules fit worse. A set that is too small to tell passes.
    """
    scores, steps = [], range(1, min(NUM_EXCHANGES + 1, len(masks)))
    for index, (image, mask, coverage) in enumerate(zip(images, masks, coverages, strict=True)):
        others = [masks[(index + step) % len(masks)] for step in steps]
        found = [alignment_score(image, other, coverage) for other in others]
        mean = float(np.nanmean(found)) if np.isfinite(found).any() else np.nan
        scores.append({**nodule_scores(image, mask, coverage), "exchange": mean})
    shifts = [judge_shift(name, scores) for name in AXES]
    return shifts + [judge_loss(name, scores) for name in MIN_LOSS_SE]


def judge_shift(axis: str, scores: list) -> Check:
    """Return whether the masks fit best at their stored position along an axis."""
    names = [f"{axis}{vox:+d}" if vox else "own" for vox in SHIFTS_VOX]
    table = np.array([[score[name] for name in names] for score in scores]).reshape(-1, len(names))
    table = table[np.isfinite(table).all(axis=1)]
    if len(table) < MIN_NODULES:
        return too_few(f"shift_{axis}", len(table), MAX_OFFSET_VOX)
    # Faint nodules count as much as dense ones.
    table = table / np.maximum(np.abs(table).max(axis=1, keepdims=True), 1.0)
    offset, error = peak_offset(table.mean(axis=0)), offset_error(table)
    limit = max(MAX_OFFSET_VOX, MAX_OFFSET_SE * error)
    detail = f"the masks of {len(table)} nodules fit best {offset:+.2f} voxels away in {axis}"
    return Check(f"alignment, shift_{axis}", "all", abs(offset) <= limit, offset, limit, detail)


def offset_error(table: np.ndarray) -> float:
    """Return the standard error of the peak's position, by jackknife over nodules [voxel].

    Source: Efron 1982, The Jackknife, the Bootstrap and Other Resampling Plans, eq. 3.5.
    """
    count, total = len(table), table.sum(axis=0)
    places = np.array([peak_offset((total - row) / (count - 1)) for row in table])
    return float(np.sqrt((count - 1) / count * ((places - places.mean()) ** 2).sum()))


def judge_loss(check: str, scores: list) -> Check:
    """Return whether mirrored or swapped masks fit worse than the stored ones."""
    pairs = np.array([[score["own"], score[check]] for score in scores]).reshape(-1, 2)
    pairs, limit = pairs[np.isfinite(pairs).all(axis=1)], MIN_LOSS_SE[check]
    if len(pairs) < MIN_NODULES:
        return too_few(check, len(pairs), limit)
    loss = pairs[:, 0] - pairs[:, 1]
    error = max(float(loss.std(ddof=1)) / np.sqrt(len(loss)), 1e-6)
    value = float(loss.mean() / error)
    detail = f"contrast drops by {loss.mean():.0f} HU on average over {len(loss)} nodules"
    return Check(f"alignment, {check}", "all", value >= limit, value, limit, detail)


def too_few(check: str, count: int, limit: float) -> Check:
    """Return the check, without a value, of a set that is too small to tell."""
    detail = f"{count} nodules; at least {MIN_NODULES} are needed"
    return Check(f"alignment, {check}", "all", True, float("nan"), limit, detail)
