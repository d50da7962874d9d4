"""Read MedMNIST's files: NumPy archives with `train_images`, `train_labels`, `val_images`, etc."""

from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.core.archives import ARCHIVE_ERRORS
from quorum.core.arrays import IntArray
from quorum.core.errors import reading
from quorum_medmnist.datasets.medmnist.sets import MedMnistSet, Part


class LabelledImages(NamedTuple):
    """One part of a set.

    Attributes:
        images: (images, channels, z, y, x), from 0 to 255. A 2D image has one slice.
        labels: (images, 1), the number of each one's class. In a multi-label set (images, classes),
            0 or 1.
    """

    images: IntArray
    labels: IntArray


def read_part(path: Path, entry: MedMnistSet, part: Part) -> LabelledImages:
    """Return the images and labels of one part of a set's file, whose checksum was verified.

    Raises:
        InputError: If it isn't a file of this set's format.
    """
    expected = f"MedMNIST's {entry.file_name}"
    errors = (*ARCHIVE_ERRORS, KeyError)
    with reading(path, expected, f"download {entry.url}", errors), np.load(path) as archive:
        stored = archive[f"{part}_images"]
        labels = archive[f"{part}_labels"]
        # The files have the channels last, and omit axes of length 1.
        images = stored.reshape(len(labels), *entry.shape_vox, entry.num_channels)
    return LabelledImages(np.moveaxis(images, -1, 1), labels.astype(np.int64))
