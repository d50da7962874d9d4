"""Write a restored image in the kind of format that its original has, marked as derived."""

import copy
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pydicom
from pydicom.dataset import Dataset
from pydicom.uid import generate_uid

from quorum.core.arrays import Array
from quorum.core.files import private_files, safe_file_name
from quorum.core.logs import LOG
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_raster, write_volume
from quorum.images.legend import COLOURS, HU
from quorum.images.padding import OUTSIDE_HU
from quorum.images.scans import Scan
from quorum.inference.preparation import NewImage

RESTORED_FOLDER = "restored"
DERIVED = "DERIVED: made by a neural network in Quorum; not for diagnosis"

_MAX_DESCRIPTION_LENGTH = 64
# These describe the original's pixels.
_STALE_KEYWORDS = ("SmallestImagePixelValue", "LargestImagePixelValue", "IconImageSequence")


def write_restored(
    folder: Path,
    name: str,
    values: Array,
    units: Sequence[str],
    image: NewImage,
    *,
    has_dicom: bool,
) -> None:
    """Write an image (channel, z, y, x) as NIfTI, PNG or TIFF.

    Channels other than colours get a file each, whose names end in `_0000`, `_0001` and so on.

    Args:
        folder: It is made if it is missing.
        name: The image's name.
        values: On the grid of the original.
        units: That of each channel.
        image: The original.
        has_dicom: Whether a DICOM series is also written as one, into a subfolder of that name.
    """
    folder.mkdir(parents=True, exist_ok=True)
    stem = safe_file_name(name)
    is_raster = image.suffix != ".nii.gz"
    if is_raster and len(values) == len(COLOURS) and values.dtype == np.uint8:
        _write_raster(folder, stem, np.moveaxis(values, 0, -1), image.original.geometry)
        return
    for number, (channel, unit) in enumerate(zip(values, units, strict=True)):
        channel_stem = f"{stem}_{number:04}" if len(values) > 1 else stem
        if is_raster:
            _write_raster(folder, channel_stem, channel, image.original.geometry)
        else:
            # ITK, and so most viewers, would read NaN as 0 HU, which is water.
            intercept = OUTSIDE_HU if unit == HU and not np.isfinite(channel).all() else 0
            path = folder / f"{channel_stem}.nii.gz"
            write_volume(path, channel, image.original.geometry, DERIVED, intercept=intercept)
    if not (has_dicom and image.scan):
        return
    if len(values) == 1 and _has_plain_slices(image.scan):
        _write_series(folder / stem, values[0], image.scan)
    else:
        LOG.warning(
            "warning: the restored image is only written as NIfTI, since DICOM needs a CT or MR "
            "series with one file per slice, and with even, untilted slices"
        )


def _write_raster(folder: Path, stem: str, pages: Array, geometry: Geometry) -> None:
    """Write pages (z, y, x) or (z, y, x, 3): as PNG if that holds them, or else as TIFF."""
    has_png_depth = pages.dtype in (np.uint8, np.uint16)
    suffix = ".png" if has_png_depth and len(pages) == 1 else ".tif"
    pages = pages if has_png_depth else pages.astype(np.float32)
    write_raster(folder / f"{stem}{suffix}", pages, geometry, DERIVED)


def _has_plain_slices(scan: Scan) -> bool:
    """Return whether each slice of the image is the pixel data of one of the series' files."""
    is_one_per_file = scan.rows["frame_index"].isna().all()
    is_regular = scan.geometry.axes[0].is_even and not any(scan.raster.lean)
    return bool(is_one_per_file and is_regular and scan.modality in ("CT", "MR"))


def _write_series(folder: Path, values: Array, scan: Scan) -> None:
    """Write slices (z, y, x) as a new series of the original's study."""
    series_uid = generate_uid(prefix=None)
    with private_files():
        folder.mkdir()
        for number, (path, plane) in enumerate(zip(scan.rows["path"], values, strict=True), 1):
            derived = _derive(pydicom.dcmread(Path(scan.root, path), force=True), plane, series_uid)
            derived.save_as(folder / f"{number:04}.dcm", enforce_file_format=True)


def _derive(original: Dataset, plane: Array, series_uid: str) -> Dataset:
    """Return a slice with other pixels (y, x), marked as in DICOM PS3.3 C.7.6.1.1.2 and C.12.4."""
    derived = Dataset({element.tag: copy.copy(element) for element in original})
    derived.remove_private_tags()
    source = Dataset()
    source.ReferencedSOPClassUID = original.SOPClassUID
    source.ReferencedSOPInstanceUID = original.SOPInstanceUID
    derived.SourceImageSequence = [source]
    derived.ImageType = ["DERIVED", "SECONDARY", *list(original.get("ImageType", []))[2:3]]
    derived.DerivationDescription = DERIVED
    description = f"Restored: {original.get('SeriesDescription', '')}"
    derived.SeriesDescription = description[:_MAX_DESCRIPTION_LENGTH].strip()
    derived.SeriesInstanceUID = series_uid
    derived.SOPInstanceUID = generate_uid(prefix=None)
    for keyword in _STALE_KEYWORDS:
        derived.pop(keyword, None)

    slope = float(original.get("RescaleSlope") or 1)
    stored = np.rint((plane - float(original.get("RescaleIntercept") or 0)) / slope)
    dtype = np.dtype(np.int16 if original.PixelRepresentation else np.uint16)
    pixels = stored.clip(np.iinfo(dtype).min, np.iinfo(dtype).max).astype(dtype)
    photometric = original.PhotometricInterpretation
    derived.set_pixel_data(pixels, photometric, bits_stored=16, generate_instance_uid=False)
    return derived
