"""Names for NumPy arrays by the kind of their elements, and pasting one array into another."""

from collections.abc import Sequence
from typing import Any, TypeAlias

import numpy as np
from numpy.typing import ArrayLike, NDArray

Array: TypeAlias = NDArray[Any]
"""An array whose element type follows its input, such as an image as a file stores it."""
FloatArray: TypeAlias = NDArray[np.floating[Any]]
IntArray: TypeAlias = NDArray[np.integer[Any]]
BoolArray: TypeAlias = NDArray[np.bool_]

ReaderBits: TypeAlias = IntArray
"""All readers' masks in one array of `reader_dtype`: bit k is set where reader k + 1 drew."""

MAX_NAMED_READERS = 63
"""The bits of an int64, without its sign."""

_VALUES_PER_STRIP = 1 << 21


def reader_dtype(num_readers: int) -> np.dtype[np.integer[Any]]:
    """Return the smallest type with a bit for each of up to `MAX_NAMED_READERS` readers."""
    # PyTorch can't shift unsigned integers of more than 8 bits.
    for dtype in (np.uint8, np.int16, np.int32):
        if num_readers <= np.iinfo(dtype).max.bit_length():
            return np.dtype(dtype)
    return np.dtype(np.int64)


def distinct_values(array: Array) -> Array:
    """Return an array's values, sorted. For masks, this is much faster than `np.unique`."""
    flat = array.ravel(order="K")
    after_a_change = flat[1:][flat[1:] != flat[:-1]]
    return np.unique(np.append(after_a_change, flat[0]))


def strips(array: Array, multiple: int = 1) -> list[Array]:
    """Return views of an array (..., y, x) that divide its rows, each a `multiple` of rows high.

    What is computed strip by strip needs no temporary arrays of a large image's size.
    """
    num_rows = array.shape[-2]
    height = multiple * max(1, _VALUES_PER_STRIP * num_rows // max(multiple * array.size, 1))
    return np.split(array, range(height, num_rows, height), axis=-2)


def paste(array: Array, start: ArrayLike, shape: Sequence[int] | IntArray, fill: int = 0) -> Array:
    """Return `shape` filled with a value, and an array inserted; what extends beyond is cut off.

    `start` is the index, in the result, of the array's first voxel. It may be negative.
    """
    start = np.asarray(start)
    overlap_start = np.maximum(start, 0)
    overlap_stop = np.maximum(np.minimum(start + array.shape, shape), overlap_start)
    in_result = tuple(map(slice, overlap_start, overlap_stop))
    in_array = tuple(map(slice, overlap_start - start, overlap_stop - start))
    result = np.full(tuple(shape), fill, array.dtype)
    result[in_result] = array[in_array]
    return result
