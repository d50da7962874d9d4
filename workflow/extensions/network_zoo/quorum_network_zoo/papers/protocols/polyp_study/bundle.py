"""The test sets in PraNet's bundle."""

from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import InputError
from quorum.core.walking import list_data_files
from quorum.images.image_files import read_image
from quorum_network_zoo.datasets.pranet import TEST_FOLDER

CLINIC_DB = "CVC-ClinicDB"
COLON_DB = "CVC-ColonDB"
ENDOSCENE = "CVC-300"
TEST_SETS = ("Kvasir", CLINIC_DB, COLON_DB, ENDOSCENE, "ETIS-LaribPolypDB")

# As in PraNet's eval/main.m.
_MAX_BACKGROUND = 128


class PolypFrame(NamedTuple):
    """A test image and its mask."""

    name: str
    image: Path
    mask: Path

    def read_mask(self) -> BoolArray:
        """Return the polyps (y, x)."""
        return read_grey(self.mask) > _MAX_BACKGROUND


def list_frames(bundle: Path, test_set: str) -> list[PolypFrame]:
    """Return a test set's frames; none if the bundle lacks that set.

    Raises:
        InputError: If an image has no mask, or a mask has no image.
    """
    folder = bundle / TEST_FOLDER / test_set
    images = files_by_name(folder / "images")
    masks = files_by_name(folder / "masks")
    if unpaired := images.keys() ^ masks.keys():
        raise InputError(
            f"{len(unpaired)} frames in {folder}, such as {min(unpaired)}, lack an image or a mask",
            "a file of the same name in both subfolders, images and masks",
            "unpack the archive of PraNet's polyp test sets again, completely",
        )
    return [PolypFrame(name, images[name], masks[name]) for name in sorted(images)]


def files_by_name(folder: Path) -> dict[str, Path]:
    """Return a folder's files by their names without the suffix; none if it doesn't exist."""
    names = list_data_files(folder) if folder.is_dir() else ()
    return {Path(name).stem: folder / name for name in names}


def read_grey(path: Path) -> Array:
    """Return a mask or a probability map as (y, x), from 0 to 255."""
    channels, _ = read_image(path)
    grey: Array = channels[0, 0]
    # A file of one bit per pixel is read as 0 and 1.
    return np.uint8(255) * grey if grey.max() <= 1 else grey
