"""Cut one nodule's cube from its scan and outlines; only the voxels needed are read."""

import numpy as np

from quorum.core.errors import Dropped
from quorum.datasets.lidc.ratings import RATINGS
from quorum.images.geometry import Axis, Geometry, cube_geometry, to_place
from quorum.images.contours import Contour
from quorum.images.scans import Scan, read_cube
from quorum.samples.consensus import staple_probability
from quorum.samples.reader_masks import (
    NativeMasks,
    rasterize_readers,
    crop_with_margin,
    paste,
    resample_readers,
)
from quorum.samples.sample import GRID, TEXT, Field, Sample
from quorum.samples.sample import MAX_READERS

# Additional fields of a nodule's cube.
FIELDS = (
    Field("image", "int16", f"channel {GRID}", "HU", "the scan; uncovered: nearest covered"),
    Field("staple", "float16", GRID, "probability", "STAPLE's probability of being inside"),
    Field("center_lps_mm", "float64", (3,), "mm", "the nodule's centre: x y z in LPS"),
    Field("native_spacing_mm", "float64", (3,), "mm", "voxel spacing of the series: z y x"),
    Field("volume_native_mm3", "float64", (8,), "mm3", "each reader's volume on the native grid"),
    Field("consensus_native_mm3", "float64", (), "mm3", "the majority's volume on the native grid"),
    Field("diameter_mm", "float64", (), "mm", "mean of the readers' diameters"),
    Field("is_truncated", "bool", (), "", "a reader's outline extends beyond the cube"),
    Field("reader_status", "uint8", (8,), "", "0 none, 1 marked, 2 not marked, 3 small or other"),
    Field("ratings", "float64", (9, 8), "", "the nine ratings by reader; nan if missing"),
    Field("images_uid", TEXT, (), "", "SeriesInstanceUID of the images"),
    Field("series_uid", TEXT, (), "", "SeriesInstanceUID of the annotated series"),
    Field("annotation_ids", TEXT, (), "", "space-separated, in the readers' order"),
)
LATENT = Field("latent", "uint8", GRID, "", "phantoms only: 1 inside the true surface")


def make_cube(nodule, outlines: list, scan: Scan, *, shape, spacing_mm: float, padding_vox: int):
    """Return a nodule's Sample, given its row of the table nodules.

    `outlines` has a list of Contour per reader, in the order of its annotation_ids, `shape` the
    cube's voxels along z, y, x; STAPLE sees the readers' box with `padding_vox`. Raises Dropped if
    the scan has no data in the cube, or no outline encloses a voxel.
    """
    raster = scan.raster
    places = (nodule[f"center_{name}"] for name in ("row_px", "column_px", "z_mm"))
    center = raster.center_lps_mm(*places)
    cube = cube_geometry(raster.geometry, center, shape=shape, spacing_mm=spacing_mm)
    native = rasterize_readers(outlines, raster, margin_mm=spacing_mm)
    if not native.readers.any():
        raise Dropped("no voxel inside", "no reader's outline encloses a voxel")
    block, start = crop_with_margin(*resample_readers(native, cube), padding_vox)
    readers = paste(block, start, shape)
    image, coverage = read_cube(scan, cube)
    if not coverage.any():
        raise Dropped("outside the images", "the series has no data in the cube")
    staple = staple_probability(block, native.num_readers)
    labels = {
        "staple": paste(staple.astype(np.float16), start, shape),
        "is_truncated": np.count_nonzero(readers) < np.count_nonzero(block),
        "center_lps_mm": center,
        "native_spacing_mm": np.array(raster.geometry.spacing_mm),
        "images_uid": str(scan.first_row["images_uid"]),
        **reader_labels(nodule, native),
    }
    if isinstance(scan.first_row["latent"], str):
        labels["latent"] = latent_mask(scan, cube, str(nodule["sample_id"]))
    ids, kind = (str(nodule["sample_id"]), str(nodule["patient_id"])), str(scan.first_row["data_kind"])
    arrays = image[None], readers[None], native.num_readers, coverage
    return Sample(*ids, *arrays, cube, kind, labels)


def reader_labels(nodule, native: NativeMasks) -> dict:
    """Return the readers' volumes and ratings, and the ids of their annotations."""
    count = native.num_readers
    volumes = np.full(MAX_READERS, np.nan)
    volumes[:count] = native.volumes_mm3()
    ratings = np.full((len(RATINGS), MAX_READERS), np.nan)
    for row, name in enumerate(RATINGS):
        values = np.asarray(nodule[f"{name}_values"], float)[:count]
        ratings[row, : len(values)] = values
    return {
        "volume_native_mm3": volumes,
        "consensus_native_mm3": native.consensus_mm3(),
        "diameter_mm": float(nodule["diameter_mm"]),
        "reader_status": reader_status(nodule, count),
        "ratings": ratings,
        "series_uid": str(nodule["series_uid"]),
        "annotation_ids": " ".join(nodule["annotation_ids"]),
    }


def reader_status(nodule, count: int) -> np.ndarray:
    """Return what each reader did, uint8 (8,); without sessions, only who marked it is known."""
    known = nodule.get("reader_status")
    known = list(known)[:MAX_READERS] if isinstance(known, list | np.ndarray) else []
    status = (np.arange(MAX_READERS) < count).astype(np.uint8)
    status[: len(known)] = known
    return status


def latent_mask(scan: Scan, cube: Geometry, sample_id: str) -> np.ndarray:
    """Return a phantom's true surface on the cube's grid: uint8 (z, y, x)."""
    from quorum.datasets.phantom.latent import read_latent

    latent, z_mm = read_latent(scan.first_row["latent"], sample_id)
    spacing = scan.raster.geometry.spacing_mm
    pad = np.ceil(np.divide(cube.spacing_mm, spacing)).astype(int) + 1
    mask = np.pad(latent.mask, [(width, width) for width in pad])
    first = latent.start_zyx - pad
    slices, *in_plane = zip(first, first + mask.shape, strict=True)
    known = Axis.uneven(scan.raster.z_to_position(z_mm), spacing[0])
    axis_z = Axis.uneven([to_place(known, index) for index in range(*slices)], spacing[0])
    native = NativeMasks(mask.astype(np.uint8), 1, scan.raster.part(axis_z, *in_plane))
    block, start = resample_readers(native, cube)
    return paste(block, start, cube.shape)


def outlines_of(row: dict) -> list:
    """Return a nodule's outlines, one list of Contour per reader, from its row of the list."""
    return [
        [Contour(z_mm, is_inclusion, np.asarray(rows), np.asarray(columns))
         for z_mm, is_inclusion, rows, columns in own]
        for own in row["outlines"]
    ]  # fmt: skip
