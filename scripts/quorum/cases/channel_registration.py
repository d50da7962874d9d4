"""Align the channels of a case that were scanned in different positions."""

from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from quorum.cases.case import FolderCase
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.images.dicom.files import read_identity
from quorum.images.geometry import Geometry
from quorum.images.limits import BadFile

if TYPE_CHECKING:
    import SimpleITK as sitk


class ChannelRegistration:
    """Brings a case's channels onto the grid of one of them, by rigid transforms.

    DICOM series that share a frame of reference move together. Any other file moves by itself.

    Args:
        case: Its legend says whether any channel is to be registered.
        root: The folder that the files of its series are relative to.
        grid_image: The one of the case's `images` that stays.

    Raises:
        Dropped: If a series' header can't be read.
    """

    def __init__(self, case: FolderCase, root: Path, grid_image: str) -> None:
        frames = dict.fromkeys(case.images, "")
        if case.legend.registers_channels:
            frames = dict(zip(case.images, _frames(case, root), strict=True))
        self._frame_of = {
            image: frame for image, frame in frames.items() if frame != frames[grid_image]
        }
        self._transforms: dict[str, sitk.Transform] = {}

    def moves(self, image: str) -> bool:
        """Return whether one of the case's `images` is registered."""
        return image in self._frame_of

    def on_grid(
        self, image: str, moving: tuple[Array, Geometry], fixed: tuple[Array, Geometry]
    ) -> tuple[Array, float]:
        """Return the channels of an image that `moves`, and the share of the grid that they cover.

        Args:
            image: One of the case's `images`.
            moving: Its values (channel, z, y, x) and geometry.
            fixed: Those of the image that stays.

        Raises:
            Dropped: If they can't be aligned.
        """
        # Most folders need none of this, and it takes a while to import.
        from quorum.images.alignment.registration import register
        from quorum.images.alignment.volumes import Volume, mean_of_channels
        from quorum.images.alignment.warping import warp

        (values, geometry), (_, grid) = moving, fixed
        frame = self._frame_of[image]
        if frame not in self._transforms:
            volumes = mean_of_channels(*fixed), mean_of_channels(*moving)
            try:
                registration = register(*volumes, "rigid", trusts_positions=False)
            except InputError as error:
                detail = f"two of its channels can't be aligned, because {error.what}"
                raise Dropped("registration failed", detail) from error
            self._transforms[frame] = registration.after.transform
        transform = self._transforms[frame]
        covered = Volume(np.ones(geometry.shape, np.uint8), geometry).labels_on_grid(
            grid, transform
        )
        return warp(values.astype(np.float32), geometry, grid, transform), float(covered.mean())


def frame_of_reference(path: Path) -> str:
    """Return the UID of a DICOM file's coordinates; raises `BadFile`."""
    header = read_identity(path)
    # ASSUME: series that have lost this UID share their coordinates within a study (choice).
    return str(header.get("FrameOfReferenceUID") or header.get("StudyInstanceUID"))


def _frames(case: FolderCase, root: Path) -> list[str]:
    if not case.is_series:
        return list(case.images)
    try:
        return [frame_of_reference(root / slices[0]) for slices in case.series_files]
    except BadFile as error:
        raise Dropped(error.reason, error.detail) from error
