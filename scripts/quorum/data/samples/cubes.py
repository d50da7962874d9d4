"""Cut the cube around a nodule out of its scan. Only the voxels that it needs are read."""

from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.agreement.consensus import staple_probability
from quorum.config.samples import SamplesConfig
from quorum.core.arrays import Array, FloatArray, ReaderBits, paste
from quorum.core.errors import Dropped
from quorum.data.samples.reader_masks import NativeMasks, resample_readers
from quorum.data.samples.sample import MAX_READERS
from quorum.images.cropping import crop_with_margin
from quorum.images.geometry import Geometry, cube_geometry
from quorum.images.scans import Scan, read_cube


class CubeGrid(NamedTuple):
    """A cube's number of voxels along z, y and x, and the side of a voxel."""

    shape_vox: tuple[int, int, int]
    spacing_mm: float


class Cube(NamedTuple):
    """A nodule with its surroundings. Arrays are (z, y, x).

    Attributes:
        image_hu: The CT.
        coverage: 1 where the scan has data.
        readers: The readers' masks.
        geometry: That of the arrays.
        labels: The values of `quorum.data.samples.fields.CUBE_FIELDS`, except for the image.
    """

    image_hu: Array
    coverage: Array
    readers: ReaderBits
    geometry: Geometry
    labels: dict[str, ArrayLike]


def cube_grid(config: SamplesConfig) -> CubeGrid:
    """Return the grid that a study's settings give each cube.

    Raises:
        InputError: If it has no fixed size, or its voxels aren't cubic.
    """
    config.check_cubes()
    assert config.shape_vox
    assert config.spacing_mm
    return CubeGrid(config.shape_vox, config.spacing_mm[0])


def cut_cube(
    scan: Scan, native: NativeMasks, center_lps_mm: FloatArray, config: SamplesConfig
) -> Cube:
    """Return the cube around a nodule, with every reader's mask and their STAPLE.

    Args:
        scan: The nodule's scan.
        native: Its readers' masks, with an empty border of at least one voxel of the cube.
        center_lps_mm: The cube's centre, (x, y, z).
        config: The cube's grid.

    Raises:
        Dropped: If the scan has no data in the cube.
        InputError: As `cube_grid` does.
    """
    shape_vox, spacing_mm = cube_grid(config)
    geometry = cube_geometry(scan.geometry, center_lps_mm, shape=shape_vox, spacing_mm=spacing_mm)
    image_hu, coverage = read_cube(scan, geometry)
    if not coverage.any():
        raise Dropped("outside the images", "the series has no data in the cube")

    # STAPLE sees the whole nodule, even where it extends beyond the cube.
    whole_masks, start = resample_readers(native, geometry)
    whole_masks, start = crop_with_margin(whole_masks, start, config.staple_padding_vox)
    staple = staple_probability(whole_masks, native.num_readers).astype(np.float16)
    readers = paste(whole_masks, start, shape_vox)

    labels: dict[str, ArrayLike] = {
        "staple": paste(staple, start, shape_vox),
        "is_truncated": np.count_nonzero(readers) < np.count_nonzero(whole_masks),
        "center_lps_mm": center_lps_mm,
        "native_spacing_mm": np.array(scan.geometry.spacing_mm),
        "images_uid": scan.images_uid,
        "volume_native_mm3": pad_readers(native.volumes_mm3()),
        "consensus_native_mm3": native.consensus_mm3(),
    }
    return Cube(image_hu, coverage, readers, geometry, labels)


def pad_readers(values: FloatArray | list[float]) -> FloatArray:
    """Return one value for each of the eight readers, (8,); nan for those that don't exist."""
    padded = np.full(MAX_READERS, np.nan)
    padded[: len(values)] = values
    return padded
