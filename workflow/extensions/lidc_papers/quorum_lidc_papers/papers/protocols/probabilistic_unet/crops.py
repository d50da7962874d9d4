"""Read Kohl's crops of LIDC-IDRI as the notebook of DeepMind's release does.

    test/images/LIDC-IDRI-0001/z-105.0_c0.png      a slice's crop number 0
    test/gt/LIDC-IDRI-0001/z-105.0_c0_l0.png       its masks, l0 to l3

The release's README numbers the readers from 1, but its notebook reads them from 0.
"""

import io
import re
import tarfile
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np
from PIL import Image

from quorum.core.archives import ARCHIVE_ERRORS
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import reading
from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import NUM_READERS, RELEASED_PX

_IMAGE_NAME = re.compile(r"(?P<top>(.*/)?)images/(?P<patient>[^/]+)/(?P<crop>z[^/]+)\.png")
_WHITE_BY_MODE = {"1": 1, "L": 255, "I;16": 65535}


class ReleasedCrops(NamedTuple):
    """One part of the release.

    Attributes:
        images: (images, y, x), from 0 to 1.
        masks: (images, readers, y, x).
        patients: Each image's patient.
    """

    images: FloatArray
    masks: BoolArray
    patients: list[str]


def read_crops(path: Path) -> ReleasedCrops:
    """Return all crops in a tar archive, in the order of their names. Nothing is unpacked to disk.

    Raises:
        InputError: If the archive is damaged, has no images, or an image lacks a mask.
    """
    expected = (
        "the archive of LIDC crops that the authors of the Probabilistic U-Net released, with "
        f"grey PNG files of {RELEASED_PX} x {RELEASED_PX} pixels in images/ and gt/"
    )
    fix = "delete the file, and repeat your command to download it again"
    with reading(path, expected, fix, ARCHIVE_ERRORS), tarfile.open(path) as archive:
        members = {member.name: member for member in archive if member.isfile()}
        matches = [match for name in sorted(members) if (match := _IMAGE_NAME.fullmatch(name))]
        if not matches:
            raise ValueError("it has no images")
        images = np.empty((len(matches), RELEASED_PX, RELEASED_PX), np.float32)
        masks = np.empty((len(matches), NUM_READERS, RELEASED_PX, RELEASED_PX), bool)
        for number, match in enumerate(matches):
            images[number] = _read_png(archive, members, match.string)
            for reader in range(NUM_READERS):
                name = f"{match['top']}gt/{match['patient']}/{match['crop']}_l{reader}.png"
                masks[number, reader] = _read_png(archive, members, name) > 0
    return ReleasedCrops(images, masks, [match["patient"] for match in matches])


def _read_png(
    archive: tarfile.TarFile, members: Mapping[str, tarfile.TarInfo], name: str
) -> FloatArray:
    """Return a file's pixels (y, x), from 0 to 1; raise ValueError if it isn't such a crop."""
    stream = archive.extractfile(members[name]) if name in members else None
    if stream is None:
        raise ValueError(f"{name} is missing")
    # Pillow asks a stream for its file descriptor, on which a tar's member fails.
    with stream, Image.open(io.BytesIO(stream.read()), formats=["PNG"]) as image:
        if image.size != (RELEASED_PX, RELEASED_PX) or image.mode not in _WHITE_BY_MODE:
            raise ValueError(f"{name} has the size {image.size} and the mode {image.mode}")
        return np.asarray(image, np.float32) / _WHITE_BY_MODE[image.mode]
