"""TIFF files from science: their axes and pixel sizes, as ImageJ, OME and nnU-Net write them."""

import html
import json
import math
import re
from pathlib import Path

import numpy as np
import tifffile
from PIL import Image

from quorum.core.arrays import Array
from quorum.images.geometry import Geometry
from quorum.images.limits import BadFile, check_size
from quorum.images.parse_errors import unreadable
from quorum.images.volume_files import ImageHeader

SUFFIXES = (".tif", ".tiff")

# Inches are missing on purpose: dots per inch say how to print a picture, not what it shows.
_MM_PER_UNIT = {"nm": 1e-6, "mm": 1.0, "cm": 10.0} | dict.fromkeys(
    ("um", "µm", "μm", "\\u00B5m", "micron", "microns"), 1e-3
)
_PLAIN_COLOURS = (tifffile.PHOTOMETRIC.MINISBLACK, tifffile.PHOTOMETRIC.RGB)
_CHANNEL_AXES = "CS"
# tifffile calls an axis Q or I if the file doesn't say what it is.
_SPATIAL_AXES = "ZYXQI"
# ImageJ's label of a plane may also be its file, or its place as in `c:1/2 z:1/9`.
_CHANNEL_NAME = re.compile(r"(?!c:\d|.*\.[a-z]{2})\S.{0,39}", re.IGNORECASE)
# The pixels that Pillow returns unchanged: type, bits per sample, and samples.
_PILLOW_LAYOUTS = {
    ("bool", 1, 1),
    ("uint8", 8, 1),
    ("uint8", 8, 3),
    ("uint16", 16, 1),
    ("int16", 16, 1),
    ("int32", 32, 1),
    ("float32", 32, 1),
}
_MAX_SIDE_FILE_BYTES = 1 << 20


def is_array(path: Path) -> bool:
    """Return whether a file is a TIFF that holds a plain array, not a picture to be displayed.

    Raises:
        BadFile: If it is damaged, or holds several images, such as time points or scenes.
    """
    if not path.name.lower().endswith(SUFFIXES):
        return False
    with unreadable(), tifffile.TiffFile(path) as file:
        _require_one_image(file)
        page = file.pages.first
        is_upright = page.tags.valueof("Orientation", 1) == 1
        has_alpha = tifffile.EXTRASAMPLE.UNASSALPHA in page.extrasamples and page.dtype == np.uint8
        return page.photometric in _PLAIN_COLOURS and is_upright and not has_alpha


def has_grey_channels(path: Path) -> bool:
    """Return whether a file is a TIFF whose channels, however many, aren't declared as colours."""
    if not is_array(path):
        return False
    with unreadable(), tifffile.TiffFile(path) as file:
        return file.pages.first.photometric != tifffile.PHOTOMETRIC.RGB


def channel_names(path: Path) -> tuple[str, ...]:
    """Return what ImageJ or OME call a readable file's channels, if each has a name of its own."""
    if not path.name.lower().endswith(SUFFIXES):
        return ()
    with unreadable(), tifffile.TiffFile(path) as file:
        series = file.series[0]
        num_channels = dict(zip(series.axes, series.shape, strict=True)).get("C", 1)
        if file.ome_metadata:
            escaped = re.findall(r'<(?:\w+:)?Channel\b[^<>]*\sName="([^"]*)"', file.ome_metadata)
            labels = list(map(html.unescape, escaped))
        else:
            labels = (file.imagej_metadata or {}).get("Labels", [])
    if num_channels == 1 or not isinstance(labels, list):
        return ()
    first_lines = (label.partition("\n")[0].strip() for label in labels[:num_channels])
    names = tuple(filter(_CHANNEL_NAME.fullmatch, first_lines))
    return names if len(set(map(str.casefold, names))) == num_channels else ()


def read_header(path: Path) -> ImageHeader:
    """Return the number of channels and the geometry of a file that `is_array`."""
    with unreadable(), tifffile.TiffFile(path) as file:
        series = file.series[0]
        lengths = dict(zip(series.axes, series.shape, strict=True))
        num_series = len(_stacked_series(file))
        check_size((num_series, *series.shape))
        axes = zip(series.axes, series.shape, strict=True)
        depths = [num_series, *(n for axis, n in axes if axis not in f"YX{_CHANNEL_AXES}")]
        if sum(depth > 1 for depth in depths) > 1:
            raise BadFile(
                "too many axes",
                f"its axes are {series.axes}; save each time point as a separate file",
            )
        shape = (math.prod(depths), lengths["Y"], lengths["X"])
        spacing_mm = _side_file_spacing(path) or _tagged_spacing(file)
        if not all(0 < step < math.inf for step in spacing_mm):
            raise BadFile("no spacing", f"its voxels are {spacing_mm} mm (z, y, x)")
        num_channels = math.prod(lengths.get(axis, 1) for axis in _CHANNEL_AXES)
        return ImageHeader(num_channels, Geometry.regular(shape, spacing_mm))


def read_array(path: Path) -> tuple[Array, Geometry]:
    """Return the values (channel, z, y, x) and the geometry of a file that `is_array`."""
    num_channels, geometry = read_header(path)
    with unreadable(), tifffile.TiffFile(path) as file:
        values = np.stack([_read_series(path, series) for series in _stacked_series(file)])
        axes = enumerate(file.series[0].axes, start=1)
        channel_axes = [index for index, axis in axes if axis in _CHANNEL_AXES]
        values = np.moveaxis(values, channel_axes, range(len(channel_axes)))
        values = values.reshape(num_channels, *geometry.shape)
    return (values * np.uint8(255) if values.dtype == bool else values), geometry


def side_files(path: Path) -> list[Path]:
    """Return nnU-Net's file with the spacing, if there is one: x.json for x.tif and x_0000.tif."""
    if not path.name.lower().endswith(SUFFIXES):
        return []
    stems = (path.stem, re.sub(r"_\d{4}$", "", path.stem))
    return [file for stem in stems if (file := path.with_name(f"{stem}.json")).is_file()][:1]


def _require_one_image(file: tifffile.TiffFile) -> None:
    remedy = "split it into a file for each"
    if file.is_ome and len(file.series) > 1:
        raise BadFile("several scenes", f"it holds {len(file.series)} scenes; {remedy}")
    for axis, length in zip(file.series[0].axes, file.series[0].shape, strict=True):
        if length == 1 or axis in _SPATIAL_AXES + _CHANNEL_AXES:
            continue
        if axis == "T":
            remedy += " or, if they are slices, say so in ImageJ's Image > Properties"
            raise BadFile("several time points", f"it holds {length} time points; {remedy}")
        name = tifffile.TIFF.AXES_NAMES.get(axis, axis)
        raise BadFile("several scenes", f"its axis `{name}` holds {length} images; {remedy}")


def _stacked_series(file: tifffile.TiffFile) -> list[tifffile.TiffPageSeries]:
    """Return the series that form the image: a stack that was written page by page has many."""
    return [series for series in file.series if series.shape == file.series[0].shape]


def _read_series(path: Path, series: tifffile.TiffPageSeries) -> Array:
    """Return a series' values. Without the large package imagecodecs, Pillow decodes LZW."""
    page = series.keyframe
    has_decompressor = page.compression in tifffile.TIFF.DECOMPRESSORS
    if has_decompressor and page.predictor in tifffile.TIFF.UNPREDICTORS:
        return series.asarray()
    layout = (series.dtype.name, page.bitspersample, page.samplesperpixel)
    # Pillow swaps the bytes of these twice.
    is_swapped = page.parent.byteorder == ">" and series.dtype.kind in "if"
    if layout not in _PILLOW_LAYOUTS or is_swapped or page.extrasamples:
        raise BadFile("unreadable", "its compression needs a package: pip install imagecodecs")
    planes = []
    with unreadable(Image.DecompressionBombError), Image.open(path, formats=["TIFF"]) as image:
        for member in series.pages:
            if member is None or member.parent is not page.parent:
                raise BadFile("truncated", "some of its pages are missing, or in other files")
            image.seek(member.index)
            plane = np.asarray(image, series.dtype)
            planes.append(np.moveaxis(plane, -1, 0) if page.axes == "SYX" else plane)
    return np.reshape(planes, series.shape)


def _side_file_spacing(path: Path) -> tuple[float, ...] | None:
    for file in side_files(path):
        if file.stat().st_size <= _MAX_SIDE_FILE_BYTES:
            content = json.loads(file.read_bytes())
            if isinstance(content, dict) and "spacing" in content:
                return (1.0, *map(float, content["spacing"]))[-3:]
    return None


def _tagged_spacing(file: tifffile.TiffFile) -> tuple[float, ...]:
    """Return the spacing (z, y, x) [mm] in a file's tags; 1 where they have none."""
    if file.ome_metadata:
        return tuple(_ome_step_mm(file.ome_metadata, axis) for axis in "ZYX")
    page = file.pages.first
    imagej = file.imagej_metadata or {}
    is_per_cm = page.resolutionunit == tifffile.RESUNIT.CENTIMETER
    unit_mm = _MM_PER_UNIT.get(imagej.get("unit", "cm" if is_per_cm else ""))
    if unit_mm is None:
        return (1.0, 1.0, 1.0)
    columns_per_unit, rows_per_unit = page.resolution
    # ImageJ omits a distance of one unit.
    is_stack = imagej.get("slices", 1) > 1
    step_z_mm = unit_mm * imagej.get("spacing", 1) if is_stack else 1.0
    return (step_z_mm, unit_mm / rows_per_unit, unit_mm / columns_per_unit)


def _ome_step_mm(xml: str, axis: str) -> float:
    size = re.search(rf'PhysicalSize{axis}="([^"]+)"', xml)
    unit = re.search(rf'PhysicalSize{axis}Unit="([^"]+)"', xml)
    return float(size[1]) * _MM_PER_UNIT[unit[1] if unit else "µm"] if size else 1.0
