"""Cover the text that is burned into an image or a volume, and spare its anatomy.

In one slice, loops of bowel or vertebrae can pass for letters. But anatomy fades from slice to
slice, whereas text is either there or not.
"""

import numpy as np

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.images.burned_in_text import Candidate, distinct_channels, find_text

# A picture that shrinks an image shows no letter that isn't found at twice the picture's size.
_SEARCHED_OVER_SHOWN = 2
# ASSUME: another slice has a line's letters from this agreement on, and no trace of them up to the
# second (choice, checked on BTCV with tests/bench/bench_burned_in_text.py).
_PRESENT = 0.75
_ABSENT = 0.3
# ASSUME: in a stored slice, anatomy never reaches this score. BTCV's highest is 10.7.
_CLEAR_SCORE = 13
# Fewer slices can't form a letter across them.
_MIN_DEPTH_VOX = 6


def find_bars(image: Array, normal: int, index: int, shown_px: int | None = None) -> BoolArray:
    """Return a bar over each line of text in one plane of an image, (z, y, x), one voxel thick.

    Args:
        image: (channel, z, y, x), with whole planes. A close-up may cut a name too short.
        normal: The axis across the plane: 0 for z, 1 for y, or 2 for x.
        index: Its position on that axis.
        shown_px: The longer side of the picture that the plane becomes. With it, a large plane is
            searched faster, and not for letters that are too small to read in that picture.
    """
    planes = np.moveaxis(image, 1 + normal, 1)
    bars = np.zeros(planes.shape[2:], bool)
    shrinkage = max(bars.shape) // (_SEARCHED_OVER_SHOWN * (shown_px or np.inf))
    for channel, plane in enumerate(distinct_channels(planes[:, index])):
        for line in find_text(plane, int(np.clip(shrinkage, 1, min(bars.shape)))):
            if _is_text(line, planes[channel], index, is_stored=normal == 0):
                bars[line.box] = True
    return np.expand_dims(bars, normal)


def find_bars_in_volume(image: Array, normal: int = 0) -> BoolArray:
    """Return the bars (z, y, x) of a whole image, whose stored slices lie across an axis.

    The planes across the other axes are only searched if two of five have text, as when another
    program has reoriented a coronal or sagittal series.
    """
    if 1 in image.shape[1:]:
        return find_bars(image, image.shape[1:].index(1), 0)
    slices = np.moveaxis(image, 1 + normal, 1)
    bars = _find_in_all_planes(slices, 0)
    covered = draw_bars(slices, bars)
    for other in (1, 2) if len(bars) >= _MIN_DEPTH_VOX else ():
        tried = np.linspace(0, bars.shape[other], 7, dtype=int)[1:-1]
        if sum(find_bars(covered, other, index).any() for index in tried) >= 2:
            bars |= _find_in_all_planes(slices, other)
    return np.moveaxis(bars, 0, normal)


def draw_bars(image: Array, bars: BoolArray) -> Array:
    """Return an image (channel, z, y, x) with bars (z, y, x); without any, the image itself.

    A bar is black in 8-bit images, and otherwise has each channel's lowest value.
    """
    if not bars.any():
        return image
    lowest = 0 if image.dtype == np.uint8 else np.nan_to_num(image).min((1, 2, 3), keepdims=True)
    return np.where(bars, lowest, image)


def _find_in_all_planes(image: Array, normal: int) -> BoolArray:
    """Return the bars of all planes across an axis. A name that most have is covered in all."""
    indices = range(image.shape[1 + normal])
    bars: BoolArray = np.concatenate([find_bars(image, normal, index) for index in indices], normal)
    if bars.any():
        bars |= np.count_nonzero(bars, axis=normal, keepdims=True) > len(indices) / 2
    return bars


def _is_text(line: Candidate, planes: Array, index: int, *, is_stored: bool) -> bool:
    """Return whether a line in one of some planes (n, y, x) is text, given the others.

    It is if most planes have it. Otherwise, it must be clear or end abruptly in a stored slice, and
    both in any other plane, which only has text if another program has reoriented the file.
    """
    is_clear = line.evidence.score >= _CLEAR_SCORE
    if len(planes) == 1 or (is_stored and is_clear):
        return True
    values = _around_letters(line, planes)
    agreements = _edge_agreements(line.letters, values, index)
    if np.median(agreements) >= _PRESENT:
        return True
    if not (is_stored or is_clear):
        return False
    # Anatomy whose edges have moved still leaves a trace where it was.
    traces = np.maximum(agreements, abs(_correlations(line.letters, values)))
    sides = np.s_[index::-1], np.s_[index:]
    first_without = [traces[side][agreements[side] < _PRESENT][:1] for side in sides]
    return bool((np.concatenate(first_without) <= _ABSENT).all())


def _around_letters(line: Candidate, planes: Array) -> FloatArray:
    """Return the part of each plane that a line's `letters` cover, at the scale of these."""
    values = np.nan_to_num(planes[:, *line.letters_box].astype(np.float32), posinf=0, neginf=0)
    for axis in (1, 2):
        starts = np.arange(0, values.shape[axis], line.scale)
        counts = np.add.reduceat(np.ones_like(values[:1]), starts, axis)
        values = np.add.reduceat(values, starts, axis) / counts
    return values


def _edge_agreements(letters: BoolArray, values: FloatArray, index: int) -> FloatArray:
    """Return how well each plane repeats the letters' edges of one: 1 fully, 0 by chance."""
    steps = [np.diff(values, axis=1 + axis)[:, np.diff(letters, axis=axis)] for axis in (0, 1)]
    signs = np.sign(np.hstack(steps))
    agreements: FloatArray = signs @ signs[index] / max(np.count_nonzero(signs[index]), 1)
    return agreements


def _correlations(letters: BoolArray, values: FloatArray) -> FloatArray:
    """Return the correlation of each plane's values with the letters; 0 for a blank plane."""
    pattern = (letters - letters.mean()).ravel()
    centred = (values - values.mean(axis=(1, 2), keepdims=True)).reshape(len(values), -1)
    norms = np.linalg.norm(centred, axis=1) * np.linalg.norm(pattern)
    correlations: FloatArray = centred @ pattern / np.where(norms > 0, norms, 1)
    return correlations
