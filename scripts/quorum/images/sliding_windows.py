"""Apply a network to an image that is larger than its crop, in overlapping windows.

The probabilities of 100 structures in a whole CT would take 60 GB. So they never exist at once. The
image is cut into tiles that the same windows cover, and a tile is handed on as soon as its last
window is done. Only the overlaps wait in memory. The result is that of blending the whole image.

On a GPU, an operation on a small tile takes longer to start than to run. So there, the tiles are as
large as the memory allows: whole rows, whole slices or, usually, the whole image.

Source: Isensee 2021, nnU-Net (doi 10.1038/s41592-020-01008-z).
"""

import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import numpy as np

from quorum.core.array_backend import NUMPY, ArrayBackend, DeviceArray
from quorum.core.arrays import Array, FloatArray
from quorum.images.tiles import Box, Tile, outer

# ASSUME: windows overlap by half and are weighted less towards their edges (as in nnU-Net,
# doi 10.1038/s41592-020-01008-z).
WINDOW_OVERLAP = 0.5
# ASSUME: in a large image, by a quarter (as in MONAI), which takes a third of the time in 3D.
LARGE_IMAGE_WINDOW_OVERLAP = 0.25
# ASSUME: an image is large if it has more voxels than 20 crops.
LARGE_IMAGE_NUM_CROPS = 20

MAX_WAITING_BYTES = 2 << 30
"""The most that the overlap of two layers of windows may take on the CPU. Beyond it, an image is
stitched in bands along y, and the windows between two bands are predicted twice."""

# As in MONAI.
_SIGMA_PER_WINDOW = 0.125
_BYTES_PER_VALUE = 4


class SlidingWindow(NamedTuple):
    """A crop that a network sees."""

    start: tuple[int, ...]
    """Its first voxel in the image, (z, y, x); negative if the image is smaller than the window."""
    core: Box
    """The image's voxels that are nearer to its centre than to any other window's."""

    def core_tile(self, values: DeviceArray) -> Tile:
        """Return its values (channel, z, y, x) in its `core`, as a tile on the image's own grid."""
        sides = zip(self.core, self.start, strict=True)
        core = values[:, *(slice(side.start - start, side.stop - start) for side, start in sides)]
        return Tile(self.core, core, [np.eye(side, dtype=np.float32) for side in core.shape[1:]])


def stitch(
    predict: Callable[[Sequence[SlidingWindow]], Iterator[DeviceArray]],
    weights: Sequence[FloatArray],
    window_vox: Sequence[int],
    num_channels: int,
    *,
    starts: Sequence[Sequence[int]],
    backend: ArrayBackend,
) -> Iterator[Tile]:
    """Run sliding-window inference, and yield the result on a target grid, tile by tile.

    Overlapping windows are blended, with less weight towards their edges.

    Args:
        predict: Yields the values (channel, z, y, x) of each of some windows, in their order.
        weights: The `grid_weights` from the image to the target grid: (target, image) voxels along
            z, y and x. With identity matrices, the target is the image's own grid.
        window_vox: The windows' size along z, y, x.
        num_channels: The number of values per voxel.
        starts: The windows' first voxels along z, y and x, such as `even_starts`.
        backend: The operations on the values.
    """
    axes = [_Axis(*axis, backend) for axis in zip(weights, window_vox, starts, strict=True)]
    for spans in _plan_tiles(axes, num_channels * _BYTES_PER_VALUE, backend.gpu_bytes):
        yield from _stitch_spans(predict, axes, spans, backend)


def even_starts(shape_vox: Sequence[int], window_vox: Sequence[int]) -> list[list[int]]:
    """Return the first voxels of a whole image's windows along z, y and x.

    As in nnU-Net, they are spread evenly. A window that is larger than the image is centred on it.
    """
    is_large = math.prod(shape_vox) > LARGE_IMAGE_NUM_CROPS * math.prod(window_vox)
    overlap = LARGE_IMAGE_WINDOW_OVERLAP if is_large else WINDOW_OVERLAP
    starts = []
    for length, size in zip(shape_vox, window_vox, strict=True):
        spare = length - size
        if spare <= 0:
            starts.append([spare // 2])
            continue
        num_steps = math.ceil(spare / _stride(size, overlap))
        starts.append([int(k * spare / num_steps + 0.5) for k in range(num_steps + 1)])
    return starts


def stitch_volume(
    predict: Callable[[Array], FloatArray], volume: Array, window_vox: Sequence[int], overlap: float
) -> FloatArray:
    """Return the result of `stitch` for one value per voxel, as one array (z, y, x).

    As in MONAI, the windows have a fixed stride, and the last moves back to end with the volume.

    Args:
        predict: From a window (1, z, y, x) to one value for each of its voxels, (z, y, x).
        volume: (z, y, x), at least as large as a window.
        window_vox: As for `stitch`.
        overlap: The share of a window that its neighbour covers too, from 0 to below 1.
    """

    def predict_windows(windows: Sequence[SlidingWindow]) -> Iterator[FloatArray]:
        for window in windows:
            box = map(slice, window.start, np.add(window.start, window_vox))
            yield predict(volume[None, *box])[None]

    starts = [
        [*range(0, length - size, _stride(size, overlap)), length - size]
        for length, size in zip(volume.shape, window_vox, strict=True)
    ]
    same_grid = [np.eye(side) for side in volume.shape]
    tiles = stitch(predict_windows, same_grid, window_vox, 1, starts=starts, backend=NUMPY)
    stitched = np.zeros(volume.shape, np.float32)
    for tile in tiles:
        stitched[tile.box] = tile.probabilities[0]
    return stitched


class _Span(NamedTuple):
    """A tile along one axis."""

    target: range
    """Its voxels on the target grid."""
    source: range
    """The image's voxels that they are interpolated from."""
    windows: range
    """The numbers of the windows that cover any of these."""


class _Axis:
    """The windows and the tiles along one axis. The arguments are one axis of `stitch`'s."""

    def __init__(
        self, weights: FloatArray, size: int, starts: Sequence[int], backend: ArrayBackend
    ) -> None:
        self.weights = weights
        self.length = weights.shape[1]
        self.size = size
        self.starts = starts
        self.shares = backend.from_numpy(self._shares())
        self.spans = self._spans()

    @property
    def whole(self) -> list[_Span]:
        """Its spans, joined into one."""
        first, last = self.spans[0], self.spans[-1]
        windows = range(first.windows.start, last.windows.stop)
        return [_Span(range(len(self.weights)), range(self.length), windows)]

    @property
    def num_open(self) -> int:
        """The most voxels in the tiles that one window adds to."""
        return max(
            sum(len(span.source) for span in self.spans if window in span.windows)
            for window in range(len(self.starts))
        )

    @property
    def num_waiting(self) -> int:
        """The most voxels whose tiles wait for another window."""
        return max(
            sum(len(span.source) for span in self.spans if window in span.windows[:-1])
            for window in range(len(self.starts))
        )

    def covered(self, window: int, voxels: range) -> range:
        """Return those of some voxels that a window covers."""
        start = self.starts[window]
        return range(max(voxels.start, start), min(voxels.stop, start + self.size))

    def core(self, window: int) -> slice:
        """Return the voxels that are nearer to a window's centre than to any other's."""
        middles = [
            (left + right + self.size) // 2 for left, right in itertools.pairwise(self.starts)
        ]
        borders = [0, *middles, self.length]
        return slice(borders[window], borders[window + 1])

    def _shares(self) -> FloatArray:
        """Return each window's weight in each voxel, (window, voxel); a voxel's add up to 1."""
        from_center = np.arange(self.size, dtype=np.float32) - (self.size - 1) / 2
        profile = np.exp(from_center**2 / (-2 * (_SIGMA_PER_WINDOW * self.size) ** 2))
        shares = np.zeros((len(self.starts), self.length), np.float32)
        for window, start in enumerate(self.starts):
            voxels = self.covered(window, range(self.length))
            shares[window, _slice(voxels)] = profile[_slice(voxels, start)]
        shares /= shares.sum(axis=0)
        return shares

    def _spans(self) -> list[_Span]:
        """Return the runs of target voxels that need the same windows."""
        is_used = self.weights != 0
        lowest = is_used.argmax(axis=1)
        highest = self.length - 1 - is_used[:, ::-1].argmax(axis=1)
        first = np.searchsorted(np.add(self.starts, self.size), lowest, side="right")
        stop = np.searchsorted(self.starts, highest, side="right")
        changes = np.flatnonzero(np.diff(first) | np.diff(stop)) + 1
        return [
            _Span(
                target=range(begin, end),
                source=range(lowest[begin:end].min(), highest[begin:end].max() + 1),
                windows=range(first[begin], stop[begin]),
            )
            for begin, end in itertools.pairwise([0, *changes.tolist(), len(self.weights)])
        ]


def _plan_tiles(
    axes: Sequence[_Axis], voxel_bytes: int, gpu_bytes: int
) -> list[list[Sequence[_Span]]]:
    """Return the spans along z, y and x of each pass over the image, so that its tiles fit."""
    z, y, x = axes
    gpu_vox = gpu_bytes // voxel_bytes
    if z.length * y.length * x.length <= gpu_vox:
        return [[z.whole, y.whole, x.whole]]
    if z.num_open * y.length * x.length <= gpu_vox:
        return [[z.spans, y.whole, x.whole]]
    along_x = x.whole if z.num_open * y.num_open * x.length <= gpu_vox else x.spans
    # Unfinished tiles stay in memory. Working in bands along y limits their total size.
    row_bytes = z.num_waiting * x.length * voxel_bytes
    max_rows = (gpu_bytes or MAX_WAITING_BYTES) / max(row_bytes, 1)
    return [[z.spans, band, along_x] for band in _bands(y.spans, max_rows)]


def _bands(spans: Sequence[_Span], max_voxels: float) -> list[list[_Span]]:
    """Return successive spans in groups of at most `max_voxels`, or of a single span."""
    bands: list[list[_Span]] = [[]]
    for span in spans:
        if bands[-1] and sum(len(member.source) for member in (*bands[-1], span)) > max_voxels:
            bands.append([])
        bands[-1].append(span)
    return bands


def _stitch_spans(
    predict: Callable[[Sequence[SlidingWindow]], Iterator[DeviceArray]],
    axes: Sequence[_Axis],
    spans: Sequence[Sequence[_Span]],
    backend: ArrayBackend,
) -> Iterator[Tile]:
    """Yield the tiles of some spans along z, y and x. Only the windows that they need are run."""
    # For each axis: the spans that each window covers, by its number.
    spans_of = [_by_window(axis_spans) for axis_spans in spans]
    all_numbers = list(itertools.product(*spans_of))
    windows = [
        SlidingWindow(
            tuple(axis.starts[number] for axis, number in zip(axes, numbers, strict=True)),
            tuple(map(_Axis.core, axes, numbers)),
        )
        for numbers in all_numbers
    ]
    waiting: dict[tuple[_Span, ...], DeviceArray] = {}
    predictions = predict(windows)
    for numbers in all_numbers:
        values = next(predictions)
        for tile in itertools.product(*map(dict.__getitem__, spans_of, numbers)):
            if tile not in waiting:
                waiting[tile] = backend.zeros_like(values, [len(span.source) for span in tile])
            _add_window(waiting[tile], values, axes, tile, numbers, backend)
            if numbers == tuple(span.windows[-1] for span in tile):
                yield from _finished(waiting.pop(tile), axes, tile).split(backend.gpu_bytes)
        # Otherwise, they would still take memory while the next window is predicted.
        del values


def _by_window(spans: Sequence[_Span]) -> dict[int, list[_Span]]:
    numbers = sorted({number for span in spans for number in span.windows})
    return {number: [span for span in spans if number in span.windows] for number in numbers}


def _add_window(
    total: DeviceArray,
    values: DeviceArray,
    axes: Sequence[_Axis],
    tile: Sequence[_Span],
    numbers: Sequence[int],
    backend: ArrayBackend,
) -> None:
    """Add a window's weighted values (channel, z, y, x) to the sum of a tile that it covers."""
    in_tile = []
    in_window = []
    shares = []
    for axis, span, number in zip(axes, tile, numbers, strict=True):
        voxels = axis.covered(number, span.source)
        in_tile.append(_slice(voxels, span.source.start))
        in_window.append(_slice(voxels, axis.starts[number]))
        shares.append(axis.shares[number, _slice(voxels)])
    backend.add_weighted(total[:, *in_tile], values[:, *in_window], outer(*shares))


def _finished(total: DeviceArray, axes: Sequence[_Axis], tile: Sequence[_Span]) -> Tile:
    box = tuple(_slice(span.target) for span in tile)
    weights = [
        axis.weights[_slice(span.target), _slice(span.source)]
        for axis, span in zip(axes, tile, strict=True)
    ]
    return Tile(box, total, weights)


def _stride(size: int, overlap: float) -> int:
    return max(int(size * (1 - overlap)), 1)


def _slice(voxels: range, origin: int = 0) -> slice:
    return slice(voxels.start - origin, voxels.stop - origin)
