"""Cut the cube around a nodule out of its scan. Only the voxels that it needs are read."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.agreement.consensus import staple_probability
from quorum.config.samples import SamplesConfig
from quorum.core.arrays import FloatArray, IntArray, paste
from quorum.core.errors import Dropped
from quorum.data.samples.reader_masks import (
    NativeMasks,
    box_center_vox,
    resample_readers,
    stack_readers,
)
from quorum.data.samples.sample import MAX_READERS, ListedSample, Sample
from quorum.images.cropping import crop_with_margin
from quorum.images.geometry import cube_geometry
from quorum.images.label_map import LabelMap
from quorum.images.scans import Scan, read_cube


class CubeGrid(NamedTuple):
    """A cube's number of voxels along z, y and x, and the side of a voxel."""

    shape_vox: tuple[int, int, int]
    spacing_mm: float


def cube_grid(config: SamplesConfig) -> CubeGrid:
    """Return the grid that a study's settings give each cube.

    Raises:
        InputError: If it has no fixed size, or its voxels aren't cubic.
    """
    config.check_cubes()
    assert config.fixed_shape_vox
    assert config.spacing_mm
    return CubeGrid(config.fixed_shape_vox, config.spacing_mm[0])


def cut_cube(
    scan: Scan,
    native: NativeMasks,
    center_lps_mm: FloatArray,
    config: SamplesConfig,
    *,
    sample_id: str,
    patient_id: str,
) -> Sample:
    """Return the cube around a nodule, with every reader's mask and the values of `CUBE_FIELDS`.

    Args:
        scan: The nodule's scan.
        native: Its readers' masks, with an empty border of at least one voxel of the cube.
        center_lps_mm: The cube's centre, (x, y, z).
        config: The cube's grid.
        sample_id: The nodule's id.
        patient_id: Its patient's.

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
    return Sample(
        sample_id=sample_id,
        patient_id=patient_id,
        image=image_hu[None],
        masks=LabelMap.from_readers(readers[None]),
        num_readers=native.num_readers,
        coverage=coverage,
        geometry=geometry,
        data_kind=scan.data_kind,
        labels=labels,
    )


def cut_lesion(
    listed: ListedSample, scan: Scan, voxels_by_reader: Sequence[IntArray], config: SamplesConfig
) -> Sample:
    """Return the cube of a lesion whose masks are on its scan's grid, centred on their box.

    Args:
        listed: The lesion's ids.
        scan: Its scan.
        voxels_by_reader: For each reader, the indices (z, y, x) of the marked voxels: (n, 3).
        config: The cube's grid.

    Returns:
        A sample with the values of `LESION_FIELDS`.

    Raises:
        Dropped: As `cut_cube` does.
    """
    native = stack_readers(voxels_by_reader, scan.geometry, cube_grid(config).spacing_mm)
    center_lps_mm = scan.geometry.index_to_lps(box_center_vox(voxels_by_reader))
    cube = cut_cube(
        scan,
        native,
        center_lps_mm,
        config,
        sample_id=listed.sample_id,
        patient_id=listed.patient_id,
    )
    ball_diameters_mm = np.cbrt(6 * native.volumes_mm3() / np.pi)
    labels = {**cube.labels, "diameter_mm": ball_diameters_mm.mean()}
    return replace(cube, labels=labels, repairs=scan.repairs)


def pad_readers(values: FloatArray | list[float]) -> FloatArray:
    """Return one value for each of the eight readers, (8,); nan for those that don't exist."""
    padded = np.full(MAX_READERS, np.nan)
    padded[: len(values)] = values
    return padded
