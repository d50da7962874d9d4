"""Handwritten digits: the 1797 of scikit-learn, or MNIST's 70,000 if `root` has its files."""

import contextlib
import functools
import gzip
import zlib
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import InputError
from quorum.samples.sample import TEXT, Field, Sample

SOURCE = "Alpaydin and Kaynak 1998 (doi 10.24432/C50P49, CC BY 4.0); LeCun 1998, MNIST"
NAMES = "digit", "digit"
IS_TINY = True  # a second thread has nothing to do
KEYS = {"num_samples": None}
FILES = {"train": "train-{}-idx{}-ubyte*", "test": "t10k-{}-idx{}-ubyte*"}
HIGHEST = 16  # scikit-learn's brightest pixel
FIELDS = [Field("class", TEXT, meaning="the digit, 0 to 9")]


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per digit; MNIST's official test set stays the test set."""
    parts = []
    for part in FILES if source["root"] else (None,):
        digits = read_digits(source["root"], part)[0][: source["num_samples"]]
        numbers = {"number": range(len(digits)), "published_part": part}
        parts.append(pd.DataFrame({"class": digits.astype(str), **numbers}))
    table = pd.concat(parts, ignore_index=True)
    # ASSUME: each digit has its own writer, because the files don't name them.
    names = [f"digit{number:05d}" for number in range(len(table))]
    return table.assign(sample_id=names, patient_id=names)


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a digit: one channel of bytes."""
    image = read_digits(source["root"], row["published_part"])[1][row["number"]]
    labels = {"class": row["class"]}
    return Sample(row["sample_id"], row["patient_id"], image[None, None], labels=labels)


@functools.cache
def read_digits(root: str | None, part: str | None) -> tuple:
    """Return the digits of a part of MNIST, or scikit-learn's, and their images (n, y, x)."""
    if root:
        labels, images = (FILES[part].format(*one) for one in (("labels", 1), ("images", 3)))
        return read_idx(Path(root), labels, 1), read_idx(Path(root), images, 3)
    from sklearn.datasets import load_digits

    pixels, digits = load_digits(return_X_y=True)
    return digits, (pixels.reshape(-1, 8, 8) * (255 / HIGHEST)).astype(np.uint8)


def read_idx(root: Path, pattern: str, num_axes: int) -> np.ndarray:
    """Return the bytes of a file in MNIST's format, packed or not."""
    found = sorted(root.glob(pattern))
    expected = f"MNIST's four files, such as {pattern.rstrip('*')}.gz"
    if not found:
        raise InputError(f"{root} has no {pattern}", expected, "correct source.root")
    content = found[0].read_bytes()
    with contextlib.suppress(EOFError, OSError, zlib.error):  # what remains is too short
        content = gzip.decompress(content) if found[0].suffix == ".gz" else content
    start = 4 * (num_axes + 1)
    magic, *shape = np.frombuffer(content[:start], ">i4").tolist() or [0]
    if magic != 0x800 + num_axes or len(content) != start + np.prod(shape):
        raise InputError(f"{found[0]} is damaged", expected, "download it again")
    return np.frombuffer(content, np.uint8, offset=start).reshape(shape)
