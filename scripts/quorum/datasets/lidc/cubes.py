"""Cut one nodule's cube out of its scan. Only the voxels that it needs are read."""

import numpy as np
from numpy.typing import ArrayLike

from quorum.config.samples import SamplesConfig
from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import Dropped, InputError
from quorum.datasets.lidc.nodules import Nodule
from quorum.datasets.lidc.ratings import RATINGS
from quorum.datasets.phantom.latent import read_latent
from quorum.images.geometry import Axis, Geometry, cube_geometry
from quorum.images.scans import Raster, ScanIndex, choose_scan, read_cube
from quorum.samples.consensus import staple_probability
from quorum.samples.reader_masks import (
    NativeMasks,
    crop_with_margin,
    paste,
    rasterize_readers,
    resample_readers,
)
from quorum.samples.sample import MAX_READERS, Sample


def make_cube(nodule: Nodule, images: ScanIndex, grid: SamplesConfig) -> Sample:
    """Return the cube around a nodule, with every reader's mask and the values of `CUBE_FIELDS`.

    Raises:
        Dropped: If the nodule has too many readers, its scan has no data in the cube, or no contour
            encloses a voxel.
        InputError: If the grid has no fixed size, or its voxels aren't cubic.
    """
    num_readers = len(nodule.annotation_ids)
    if num_readers > MAX_READERS:
        raise Dropped("too many annotations", f"{num_readers}, but a shard can store {MAX_READERS}")
    shape_vox, spacing_mm = _cubic_grid(grid)
    scan = choose_scan(images.scans(nodule.series_uid, nodule.sample_id), vars(nodule))
    center_mm = scan.raster.center_lps_mm(
        nodule.center_row_px, nodule.center_column_px, nodule.center_z_mm
    )
    cube = cube_geometry(scan.geometry, center_mm, shape=shape_vox, spacing_mm=spacing_mm)

    native = rasterize_readers(nodule.contours, scan.raster, margin_mm=spacing_mm)
    if not native.readers.any():
        raise Dropped("no voxel inside", "no reader's contour encloses a voxel")
    image, coverage = read_cube(scan, cube)
    if not coverage.any():
        raise Dropped("outside the images", "the series has no data in the cube")

    # STAPLE sees the whole nodule, even where it extends beyond the cube.
    whole_masks, start = resample_readers(native, cube)
    whole_masks, start = crop_with_margin(whole_masks, start, grid.staple_padding_vox)
    staple = staple_probability(whole_masks, num_readers).astype(np.float16)
    readers = paste(whole_masks, start, shape_vox)

    labels: dict[str, ArrayLike] = {
        "staple": paste(staple, start, shape_vox),
        "is_truncated": np.count_nonzero(readers) < np.count_nonzero(whole_masks),
        "center_lps_mm": center_mm,
        "native_spacing_mm": np.array(scan.geometry.spacing_mm),
        "images_uid": scan.images_uid,
        "volume_native_mm3": _pad_readers(native.volumes_mm3()),
        "consensus_native_mm3": native.consensus_mm3(),
        "diameter_mm": nodule.diameter_mm,
        "reader_status": _reader_status(nodule),
        "ratings": [_pad_readers(nodule.ratings[name][:num_readers]) for name in RATINGS],
        "series_uid": nodule.series_uid,
        "annotation_ids": " ".join(nodule.annotation_ids),
    }
    if scan.latent_path:
        labels["latent"] = _latent_mask(scan.latent_path, nodule.sample_id, scan.raster, cube)
    return Sample(
        sample_id=nodule.sample_id,
        patient_id=nodule.patient_id,
        image=image[None],
        readers=readers[None],
        num_readers=num_readers,
        coverage=coverage,
        geometry=cube,
        data_kind=scan.data_kind,
        labels=labels,
    )


def _cubic_grid(grid: SamplesConfig) -> tuple[tuple[int, int, int], float]:
    if grid.spacing_mm is None or len(set(grid.spacing_mm)) > 1:
        what = f"make_samples.spacing_mm is {grid.spacing_mm}"
        raise InputError(what, "cubic voxels for nodules", "set it to three equal numbers")
    if grid.shape_vox is None:
        what = "make_samples.shape_vox is empty"
        raise InputError(what, "the size of a nodule's cube", "set it, such as to [40, 80, 80]")
    return grid.shape_vox, grid.spacing_mm[0]


def _pad_readers(values: FloatArray | list[float]) -> FloatArray:
    """Return one value for each of the eight readers; nan for those that don't exist."""
    padded = np.full(MAX_READERS, np.nan)
    padded[: len(values)] = values
    return padded


def _reader_status(nodule: Nodule) -> Array:
    """Return what each reader did, uint8 (8,). Without sessions, only who marked it is known."""
    status = (np.arange(MAX_READERS) < len(nodule.annotation_ids)).astype(np.uint8)
    known = nodule.reader_status[:MAX_READERS]
    status[: len(known)] = known
    return status


def _latent_mask(path: str, sample_id: str, raster: Raster, cube: Geometry) -> Array:
    """Return a phantom's true surface on the cube's grid: uint8 (z, y, x)."""
    latent, slice_z_mm = read_latent(path, sample_id)
    spacing_mm = raster.geometry.spacing_mm
    # Resampling needs an empty border of at least one voxel of the cube.
    border = np.ceil(np.divide(cube.spacing_mm, spacing_mm)).astype(int) + 1
    mask = np.pad(latent.mask, [(width, width) for width in border])
    start = latent.start_zyx - border
    slice_range, row_range, column_range = zip(start, start + mask.shape, strict=True)

    # The border may lie beyond the series' slices.
    series_axis = Axis.uneven(raster.z_to_position(slice_z_mm), spacing_mm[0])
    positions_mm = [series_axis.index_to_mm(index) for index in range(*slice_range)]
    geometry = raster.part(Axis.uneven(positions_mm, spacing_mm[0]), row_range, column_range)
    resampled, corner = resample_readers(NativeMasks(mask.astype(np.uint8), 1, geometry), cube)
    return paste(resampled, corner, cube.shape)
