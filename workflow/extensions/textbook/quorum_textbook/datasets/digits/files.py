"""Read MNIST's files, and the digits that come with scikit-learn."""

import functools
import gzip
import math
import struct
import zlib
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import IntArray
from quorum.core.errors import InputError

_MNIST_PREFIXES = {"train": "train", "test": "t10k"}
# The first number of an IDX file of bytes is this plus its number of axes.
_IDX_MAGIC = 0x800
_GZIP_MAGIC = b"\x1f\x8b"
_BRIGHTEST_IN_SCIKIT_LEARN = 16


class Digits(NamedTuple):
    """Which digits they are, (n,), and their images, (n, y, x)."""

    labels: IntArray
    images: NDArray[np.uint8]


@functools.cache
def read_scikit_learn_digits() -> Digits:
    """Return scikit-learn's 1797 digits of 8 x 8 pixels, scaled to 0 to 255."""
    # It takes a second to import, and MNIST doesn't need it.
    from sklearn.datasets import load_digits

    pixels, labels = load_digits(return_X_y=True)
    images = pixels.reshape(-1, 8, 8) * (255 / _BRIGHTEST_IN_SCIKIT_LEARN)
    return Digits(labels, images.astype(np.uint8))


@functools.cache
def read_mnist(root: Path, part: str) -> Digits:
    """Return the part `train` or `test` of MNIST, from its files, packed with gzip or not.

    Raises:
        InputError: If a file is missing or damaged.
    """
    prefix = _MNIST_PREFIXES[part]
    return Digits(
        labels=_read_idx(root, f"{prefix}-labels-idx1-ubyte", num_axes=1),
        images=_read_idx(root, f"{prefix}-images-idx3-ubyte", num_axes=3),
    )


def _read_idx(root: Path, name: str, *, num_axes: int) -> NDArray[np.uint8]:
    """Return the array in the file `name*` of MNIST's format IDX; an InputError if it is wrong."""
    expected = f"the four files of the MNIST data set, such as {name}.gz"
    paths = sorted(root.glob(f"{name}*"))
    if not paths:
        raise InputError(
            f"{root} has no {name}*",
            expected,
            "set source.root in your config file to the folder with those files",
        )

    path = paths[0]
    damaged = InputError(f"{path} is damaged", expected, "download it again")
    # Big-endian integers: the magic number, then the length of each axis.
    header = struct.Struct(f">{1 + num_axes}i")
    content = path.read_bytes()
    try:
        # Some browsers unpack a download, but keep its name.
        if content.startswith(_GZIP_MAGIC):
            content = gzip.decompress(content)
        magic, *shape = header.unpack_from(content)
    except (EOFError, OSError, zlib.error, struct.error) as error:
        raise damaged from error
    if magic != _IDX_MAGIC + num_axes or len(content) != header.size + math.prod(shape):
        raise damaged
    return np.frombuffer(content, np.uint8, offset=header.size).reshape(shape)
