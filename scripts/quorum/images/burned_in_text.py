"""Find text that is burned into an image's pixels, such as a patient's name.

The text isn't read. It is recognised by its form, whatever its value: thin strokes that stand out
from their surroundings (`_Ink`) form letters, letters of one height and value form a row
(`_rows_of_letters`), and a row is text if it is as regular and as clear as print (`Evidence`).
`text_bars` covers such rows, unless the neighbouring slices show that they are anatomy.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

import numpy as np
import scipy  # Loads its parts on first use.
from PIL import Image

from quorum.core.arrays import Array, BoolArray, IntArray, strips

Box: TypeAlias = tuple[slice, slice]

# ASSUME: burned-in text has 4 or more letters, each at least 5 pixels high, in a horizontal or
# vertical line. The limits below were tuned on a part of tests/bench/bench_burned_in_text.py.
_MIN_HEIGHT_PX = 5
# Larger letters, and wider strokes, are found after the image is shrunk, time and again.
_MAX_HEIGHT_PX = 32
_STROKE_PX = 7
_SHRINKAGE = 3
_NEIGHBOURHOOD_PX = 13
_MIN_AREA_PX = 5
_MAX_AREA_PX = 10_000
_MIN_SPIKE_PX = 20
_RIM_PX = 3
# Half the range of int16, so that differences fit.
_NUM_LEVELS = 16_000
_MIN_CONTRAST_LEVELS = 4
# Every fifth row and column are enough for an image's percentiles.
_SAMPLED = np.s_[::5, ::5]

# These are in units of a letter's height.
_MAX_GAP = 1.3
_MAX_OVERLAP = 0.3
_MAX_HEIGHT_RATIO = 1.6
_MAX_MISALIGNMENT = 0.1
_MIN_ROW_LENGTH = 2.2
_MAX_ROW_HEIGHT = 1.8
_COVERED_ABOVE_AND_BELOW = 0.5
_COVERED_AT_ENDS = 1.5

# As a share of the letters' contrast.
_MAX_VALUE_DIFFERENCE = 0.35
_MIN_STEEPEST_EDGE = 0.5

_MIN_STROKES = 4
_MIN_TWO_STROKE_SHARE = 0.1
_USUAL_STROKES_PER_HEIGHT = 1.5
# Only ladders and grids are straighter.
_MAX_ALIGNMENT = 0.65
# As shares of the image's range. A higher contrast doesn't make text more likely.
_CONTRAST_RANGE = (0.02, 0.5)


class Evidence(NamedTuple):
    """What tells a line of text from a row of vessels, ribs, hairs or noise."""

    log_num_letters: float
    log_contrast: float
    """As a share of the image's range."""
    alignment: float
    """The share of columns whose ink ends on one line, averaged over the top and the bottom."""
    letter_alignment: float
    """The same share of the letters."""
    clutter: float
    """The other ink in and around the row, per pixel of the letters: its square root."""
    odd_density: float
    """How far the number of strokes per length is from that of print, as a logarithm."""

    @property
    def score(self) -> float:
        """The weighted sum: the higher, the more like text."""
        return sum(weight * value for weight, value in zip(_WEIGHTS, self, strict=True))


# A logistic regression: `python tests/bench/bench_burned_in_text.py --fit`.
_WEIGHTS = Evidence(
    log_num_letters=4.1,
    log_contrast=2.4,
    alignment=6.5,
    letter_alignment=5.5,
    clutter=-6.2,
    odd_density=-1.2,
)
# Above all but one of the 12,694 rows that weren't text in that fit.
_MIN_SCORE = 9.4


class Candidate(NamedTuple):
    """A row of shapes that may be letters."""

    box: Box
    """What to cover if they are."""
    evidence: Evidence
    letters: BoolArray
    """The shapes' pixels in `letters_box`, as squares of `scale` pixels."""
    letters_box: Box
    scale: int = 1

    def transposed(self) -> Candidate:
        """Return it with rows and columns exchanged."""
        return self._replace(
            box=self.box[::-1], letters=self.letters.T, letters_box=self.letters_box[::-1]
        )

    def enlarged(self, scale: int) -> Candidate:
        """Return it in a plane that is so many times as large."""
        box, letters_box = _enlarge(self.box, scale), _enlarge(self.letters_box, scale)
        return self._replace(box=box, letters_box=letters_box, scale=self.scale * scale)


def find_text(plane: Array, shrinkage: int = 1) -> Iterator[Candidate]:
    """Yield each line of text in a plane (y, x), which may first be shrunk. They may overlap."""
    shrunk = _shrink(plane, shrinkage)
    return (line.enlarged(shrinkage) for line in find_candidates(shrunk, _MIN_SCORE))


def has_text(image: Array) -> bool:
    """Return whether any channel of a 2D image (channel, y, x) has text."""
    return any(any(find_text(plane)) for plane in distinct_channels(image))


def distinct_channels(image: Array) -> Array:
    """Return a 2D image's channels, or only the first if it is grey but stored in colour."""
    return image[:1] if (image[1:] == image[0]).all() else image


def find_candidates(plane: Array, min_score: float = -np.inf) -> Iterator[Candidate]:
    """Yield the rows of shapes in a plane (y, x) whose evidence reaches a score.

    They may be bright or dark, horizontal or vertical, and of any size.
    """
    grey = np.nan_to_num(plane.astype(np.float32), copy=False, posinf=0, neginf=0)
    lowest, highest = grey.min(), grey.max()
    if lowest == highest:
        return
    grey = (grey - lowest) * (_NUM_LEVELS / (highest - lowest))
    usual_range = max(np.ptp(np.percentile(grey[_SAMPLED], [1, 99])), 1)
    for scale, ink in _inks(grey):
        for candidate in _candidates_in(ink, usual_range, min_score):
            yield candidate.enlarged(scale)
        for candidate in _candidates_in(ink.transposed(), usual_range, min_score):
            yield candidate.transposed().enlarged(scale)


class _Shapes(NamedTuple):
    """Connected components of ink, with an entry for each in every array."""

    label: IntArray
    top: IntArray
    bottom: IntArray
    left: IntArray
    right: IntArray
    value: IntArray
    """Its highest level."""
    contrast: IntArray
    """Its highest relief."""
    num_runs: IntArray
    """How many separate stretches it has in all rows together."""
    num_column_runs: IntArray

    @property
    def height(self) -> IntArray:
        return self.bottom - self.top

    def transposed(self) -> _Shapes:
        return self._replace(
            top=self.left,
            bottom=self.right,
            left=self.top,
            right=self.bottom,
            num_runs=self.num_column_runs,
            num_column_runs=self.num_runs,
        )

    def select(self, chosen: Array) -> _Shapes:
        return _Shapes(*(column[chosen] for column in self))


@dataclass(frozen=True)
class _Ink:
    """The pixels of a plane (y, x) that may be strokes. Their levels are the higher ones."""

    levels: Array
    relief: Array
    """How far each pixel stands out from its background."""
    labels: Array
    """The number of each pixel's connected component; 0 without ink."""
    shapes: _Shapes

    @staticmethod
    def of(levels: Array, relief: Array, is_ink: BoolArray) -> _Ink:
        labels, _ = scipy.ndimage.label(is_ink, np.ones((3, 3)))
        return _Ink(levels, relief, labels, _sharp_shapes(levels, relief, labels, is_ink))

    def transposed(self) -> _Ink:
        return _Ink(self.levels.T, self.relief.T, self.labels.T, self.shapes.transposed())


def _inks(grey: Array) -> Iterator[tuple[int, _Ink]]:
    """Yield all that could be ink in a plane, each with the factor by which it was shrunk."""
    yield 1, _opaque_ink(grey.astype(np.int16))
    scale = 1
    while min(grey.shape) > _MIN_HEIGHT_PX and max(grey.shape) > 4 * _MIN_HEIGHT_PX:
        levels = grey.astype(np.int16)
        yield scale, _bright_ink(levels)
        yield scale, _bright_ink(-levels)
        grey = _shrink(grey, _SHRINKAGE)
        scale *= _SHRINKAGE


def _bright_ink(levels: Array) -> _Ink:
    """Return the thin strokes that are brighter than their background: the top-hat transform."""
    background = _filter(np.maximum, _filter(np.minimum, levels, _STROKE_PX), _STROKE_PX)
    relief = levels - background
    noise = _median(relief[_SAMPLED].ravel())
    peak = _filter(np.maximum, relief, _NEIGHBOURHOOD_PX)
    # A stroke's edge is a little less than halfway from the noise to the highest stroke nearby.
    edge = noise + (peak - noise) * 2 // 5
    is_ink = (relief > edge) & (relief > 2 * noise) & (peak > 3 * noise + _MIN_CONTRAST_LEVELS)
    return _Ink.of(levels, relief, is_ink)


def _opaque_ink(levels: Array) -> _Ink:
    """Return the pixels whose value is a spike in the histogram.

    This finds text that crosses bright and dark parts, unless it was smoothed or compressed.
    """
    counts = np.bincount(levels.ravel())
    values = np.flatnonzero(counts)
    padded = np.pad(counts[values], 1)
    is_spike = np.zeros(len(counts), bool)
    is_spike[values] = counts[values] > 2 * np.maximum(padded[:-2], padded[2:]) + _MIN_SPIKE_PX
    is_ink = is_spike.take(levels)
    binary = is_ink * np.int16(_NUM_LEVELS)
    return _Ink.of(binary, binary, is_ink)


def _sharp_shapes(levels: Array, relief: Array, labels: Array, is_ink: BoolArray) -> _Shapes:
    """Return the components that aren't specks, and whose edges are steep, unlike most anatomy."""
    positions = np.flatnonzero(is_ink)
    owners = labels.take(positions).astype(int)
    areas = np.bincount(owners, minlength=1)
    # Neither specks nor what fills much of the plane can be letters.
    is_sized = (areas >= _MIN_AREA_PX) & (areas <= _MAX_AREA_PX)
    is_kept = is_sized[owners]
    positions, owners = positions[is_kept], owners[is_kept]

    def highest(values: Array) -> IntArray:
        maxima = np.full(len(areas), np.iinfo(np.int32).min)
        np.maximum.at(maxima, owners, values.astype(int, copy=False))
        return maxima

    def total(values: Array) -> IntArray:
        return np.bincount(owners, values, len(areas)).astype(int)

    width = levels.shape[1]
    y, x = np.divmod(positions, width)
    values = levels.take(positions)
    nearby = [levels.take(positions + offset, mode="clip") for offset in (-1, 1, -width, width)]
    shapes = _Shapes(
        label=np.arange(len(areas)),
        top=-highest(-y),
        bottom=highest(y) + 1,
        left=-highest(-x),
        right=highest(x) + 1,
        value=highest(values),
        contrast=highest(relief.take(positions)),
        num_runs=total(~is_ink.take(positions - 1)),
        num_column_runs=total(~is_ink.take(positions - width)),
    )
    is_sharp = highest(values - np.min(nearby, axis=0)) >= _MIN_STEEPEST_EDGE * shapes.contrast
    return shapes.select(is_sharp & is_sized)


def _candidates_in(ink: _Ink, usual_range: float, min_score: float) -> Iterator[Candidate]:
    best = Evidence(
        log_num_letters=0,
        log_contrast=np.log(_CONTRAST_RANGE[1]),
        alignment=_MAX_ALIGNMENT,
        letter_alignment=1,
        clutter=0,
        odd_density=0,
    )
    min_letters = np.exp((min_score - best.score) / _WEIGHTS.log_num_letters)
    for letters in _rows_of_letters(ink.shapes, min_letters):
        contrast = np.clip(_median(letters.contrast) / usual_range, *_CONTRAST_RANGE)
        at_best = best._replace(
            log_num_letters=np.log(len(letters.label)),
            log_contrast=np.log(contrast),
            letter_alignment=_letter_alignment(letters),
        )
        # Most rows end here, before their pixels are looked at.
        if at_best.score < min_score:
            continue
        evidence = _weigh_pixels(ink, letters, at_best)
        if evidence and evidence.score >= min_score:
            yield Candidate(_whole_line(ink, letters), evidence, *_pixels_of(ink, letters))


def _rows_of_letters(shapes: _Shapes, min_letters: float) -> Iterator[_Shapes]:
    """Yield chains of neighbours that are alike. Letters that touch are one long shape."""
    shapes = shapes.select((shapes.height >= _MIN_HEIGHT_PX) & (shapes.height <= _MAX_HEIGHT_PX))
    num_shapes = len(shapes.label)
    num_strokes = shapes.num_runs / shapes.height
    if num_shapes < min_letters or num_strokes.sum() < _MIN_STROKES:
        return
    first, second = _neighbours(shapes)
    # Each shape takes the lowest number in its chain. For short chains, a sparse graph is slower.
    rows = np.arange(num_shapes)
    while (rows[first] != rows[second]).any():
        np.minimum.at(rows, first, rows[second])
        np.minimum.at(rows, second, rows[first])
    lengths = np.bincount(rows, (shapes.right - shapes.left) / shapes.height)
    is_long = (lengths >= _MIN_ROW_LENGTH) & (np.bincount(rows, num_strokes) >= _MIN_STROKES)
    for row in np.flatnonzero(is_long & (np.bincount(rows) >= min_letters)):
        yield shapes.select(rows == row)


def _neighbours(shapes: _Shapes) -> tuple[IntArray, IntArray]:
    """Return the indices of the pairs of shapes that could be consecutive letters."""
    # Stretched along y, the square in which the tree searches is flat.
    stretched_y = 3 * (shapes.top + shapes.bottom)
    reach = _MAX_GAP * _MAX_HEIGHT_PX
    ends = scipy.spatial.cKDTree(np.column_stack([shapes.right, stretched_y]))
    starts = scipy.spatial.cKDTree(np.column_stack([shapes.left, stretched_y]))
    pairs = ends.sparse_distance_matrix(starts, reach, np.inf, "ndarray")
    first, second = shapes.select(pairs["i"]), shapes.select(pairs["j"])

    height = np.maximum(first.height, second.height)
    gap = second.left - first.right
    is_near = (gap >= -_MAX_OVERLAP * height) & (gap <= _MAX_GAP * height)
    is_as_high = height <= _MAX_HEIGHT_RATIO * np.minimum(first.height, second.height)
    misalignment = np.minimum(abs(first.top - second.top), abs(first.bottom - second.bottom))
    is_aligned = misalignment <= np.maximum(_MAX_MISALIGNMENT * height, 1)
    contrast = np.maximum(first.contrast, second.contrast)
    is_as_bright = abs(first.value - second.value) <= _MAX_VALUE_DIFFERENCE * contrast
    linked = pairs[is_near & is_as_high & is_aligned & is_as_bright]
    return linked["i"], linked["j"]


def _weigh_pixels(ink: _Ink, letters: _Shapes, evidence: Evidence) -> Evidence | None:
    """Complete the evidence that a row is text; None if it is too plain, like dashes or a ruler."""
    top, bottom = int(letters.top.min()), int(letters.bottom.max())
    height = _median(letters.height)
    if bottom - top > _MAX_ROW_HEIGHT * height:
        return None
    left, right = int(letters.left.min()), int(letters.right.max())
    is_letter, box = _pixels_of(ink, letters)
    inked_columns = is_letter[:, is_letter.any(axis=0)]
    if (_count_runs(inked_columns) > 1).mean() < _MIN_TWO_STROKE_SHARE:
        return None

    alignment = np.mean([_alignment(inked_columns[::step], height) for step in (1, -1)])
    strokes_per_height = letters.num_runs.sum() / (right - left)
    return evidence._replace(
        alignment=min(float(alignment), _MAX_ALIGNMENT),
        clutter=np.sqrt(np.count_nonzero(ink.labels[box]) / is_letter.sum() - 1),
        odd_density=abs(np.log(strokes_per_height / _USUAL_STROKES_PER_HEIGHT)),
    )


def _pixels_of(ink: _Ink, letters: _Shapes) -> tuple[BoolArray, Box]:
    """Return which pixels are those of some letters, in a box with a rim around them."""
    rows = _widen(int(letters.top.min()), int(letters.bottom.max()), _RIM_PX)
    columns = _widen(int(letters.left.min()), int(letters.right.max()), _RIM_PX)
    is_letter = (ink.labels[rows, columns, None] == letters.label).any(axis=-1)
    return is_letter, (rows, columns)


def _letter_alignment(letters: _Shapes) -> float:
    if len(letters.label) <= 2:
        # Any two are on one line.
        return 0.5
    offsets = [abs(ends - _median(ends)) for ends in (letters.top, letters.bottom)]
    return float(np.mean(np.array(offsets) <= _median(letters.height) // 12))


def _alignment(inked_columns: BoolArray, height: float) -> float:
    """Return the largest share of columns whose ink starts within an eighth of a height."""
    counts = np.bincount(inked_columns.argmax(axis=0))
    return float(np.convolve(counts, np.ones(max(round(height / 8), 1))).max() / counts.sum())


def _whole_line(ink: _Ink, letters: _Shapes) -> Box:
    """Return a box around a row, and around further ink of its value that continues it."""
    top, bottom = int(letters.top.min()), int(letters.bottom.max())
    height = bottom - top
    differences = abs(ink.levels[top:bottom] - _median(letters.value))
    is_alike = differences <= _MAX_VALUE_DIFFERENCE * _median(letters.contrast)
    is_inked = np.asarray((is_alike & (ink.labels[top:bottom] > 0)).any(axis=0))
    is_inked[letters.left.min() : letters.right.max()] = True
    reach = int(_COVERED_AT_ENDS * height)
    stretches, _ = scipy.ndimage.label(scipy.ndimage.maximum_filter1d(is_inked, 2 * reach + 1))
    columns = np.flatnonzero(stretches == stretches[letters.left[0]])
    rows = _widen(top, bottom, int(_COVERED_ABOVE_AND_BELOW * height) + 1)
    return rows, slice(columns[0], columns[-1] + 1)


def _count_runs(mask: BoolArray) -> IntArray:
    """Return for each column of a mask how many separate stretches it has."""
    counts: IntArray = (mask[1:] > mask[:-1]).sum(axis=0) + mask[0]
    return counts


def _median(values: Array) -> int:
    """Return the upper median. For a few values, this is ten times as fast as NumPy's."""
    return int(np.sort(values)[len(values) // 2])


def _filter(extreme: Callable[[Array, Array], Array], plane: Array, size: int) -> Array:
    """Return the minimum or maximum in a square around each pixel, far faster than SciPy does."""
    plane = np.pad(plane, size // 2, mode="edge")
    side = 1
    while side < size:
        step = min(side, size - side)
        plane = extreme(plane[step:], plane[:-step])
        plane = extreme(plane[:, step:], plane[:, :-step])
        side += step
    return plane


def _shrink(plane: Array, scale: int) -> Array:
    """Return the means of a plane's squares of `scale` pixels."""
    images = (Image.fromarray(strip.astype(np.float32)) for strip in strips(plane, scale))
    return np.concatenate([np.asarray(image.reduce(scale)) for image in images])


def _widen(start: int, stop: int, margin: int) -> slice:
    return slice(max(start - margin, 0), stop + margin)


def _enlarge(box: Box, scale: int) -> Box:
    rows, columns = (slice(side.start * scale, side.stop * scale) for side in box)
    return rows, columns
