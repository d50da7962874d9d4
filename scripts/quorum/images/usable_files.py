"""Read images and masks from a user's files. One bad file drops one sample, not the whole run."""

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np

from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_header, read_image
from quorum.images.limits import MAKE_SMALLER, TOO_LARGE, BadFile

# ASSUME: two grids are equal if their corners are less than a tenth of a voxel apart (rounding in
# headers is far smaller, a shift by one voxel far larger).
_GRID_TOLERANCE_VOX = 0.1


def read_usable_image(path: str | Path) -> tuple[Array, Geometry]:
    """Return an image (channel, z, y, x) and its geometry, like `read_image`.

    Raises:
        Dropped: If the file can't be used.
    """
    with _dropping_if_unusable(path):
        return read_image(path)


def read_usable_geometry(path: str | Path) -> Geometry:
    """Return an image's geometry, from its header.

    Raises:
        Dropped: If the file can't be used.
    """
    with _dropping_if_unusable(path):
        _, geometry = read_header(path)
    return geometry


def require_same_grid(
    path: str | Path,
    geometry: Geometry,
    reference_name: str | Path,
    reference: Geometry,
    tolerance_vox: float = _GRID_TOLERANCE_VOX,
) -> None:
    """Check that a file has the size and position of another.

    Args:
        path: The file, for the message.
        geometry: Its geometry.
        reference_name: What the message calls the other file.
        reference: The other file's geometry.
        tolerance_vox: How far their corners may be apart.

    Raises:
        Dropped: If the grids differ.
    """
    require_same_size(path, geometry.shape, reference_name, reference.shape)
    last = np.subtract(reference.shape, 1)
    corners = [np.zeros(3, int), *np.diag(last), last]
    shifts = [reference.lps_to_index(geometry.index_to_lps(corner)) - corner for corner in corners]
    distance_vox = float(np.abs(shifts).max())
    if distance_vox > tolerance_vox:
        detail = (
            f"{path} doesn't line up with {reference_name}: by their headers, it is "
            f"{round(distance_vox, 3)} voxels away"
        )
        raise Dropped("other position", detail)


def require_same_size(
    path: str | Path, shape: Sequence[float], reference_name: str | Path, reference: Sequence[int]
) -> None:
    """Raise `Dropped` if a file has, or is meant for, another shape (z, y, x) than another."""
    if shape != reference:
        size, reference_size = _format_size(shape), _format_size(reference)
        is_one_plane = shape[0] == 1 and shape[1:] in (reference[1:], reference[:2])
        detail = f"{path} has {size} voxels, but {reference_name} has {reference_size}"
        raise Dropped("2D labels of a stack" if is_one_plane else "other size", detail)


@contextlib.contextmanager
def _dropping_if_unusable(path: str | Path) -> Iterator[None]:
    """Turn an `InputError` about an image file into `Dropped`, so that the run goes on."""
    try:
        yield
    except InputError as error:
        cause = error.__cause__
        if isinstance(cause, BadFile):
            remedy = f"; {MAKE_SMALLER}" if cause.reason == TOO_LARGE else ""
            raise Dropped(cause.reason, f"{path}: {cause.detail}{remedy}") from error
        raise Dropped("unusable file", f"{path}: {error.what}") from error


def _format_size(shape: Sequence[float]) -> str:
    """Return a size in the order of viewers, x first: `512 x 512 x 133`."""
    return " x ".join(f"{side:g}" for side in reversed(shape))
