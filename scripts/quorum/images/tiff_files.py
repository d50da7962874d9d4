"""TIFF files from science: their axes and pixel sizes, as ImageJ, OME and nnU-Net write them."""

import html
import json
import math
import re
from collections.abc import Sequence
from pathlib import Path
from typing import BinaryIO

import numpy as np
import tifffile
from PIL import Image, TiffImagePlugin

from quorum.core.arrays import Array
from quorum.images.geometry import Geometry
from quorum.images.lengths import unless_placeholder
from quorum.images.limits import BadFile, check_size
from quorum.images.parse_errors import unreadable
from quorum.images.suffixes import TIFF_SUFFIXES
from quorum.images.tiff_spacing import stated_spacing
from quorum.images.volume_files import ImageHeader

_PLAIN_COLOURS = (tifffile.PHOTOMETRIC.MINISBLACK, tifffile.PHOTOMETRIC.RGB)
# What a slide scanner stores beside the slide.
_ASSOCIATED_IMAGE = re.compile(r"(label|macro|overview|thumbnail)( image)?", re.IGNORECASE)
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
_MM_PER_CM = 10


def is_array(path: Path) -> bool:
    """Return whether a file is a TIFF that holds a plain array, not a picture to be displayed.

    Raises:
        BadFile: If it is damaged, or holds several images, such as time points or scenes.
    """
    if not path.name.lower().endswith(TIFF_SUFFIXES):
        return False
    with unreadable(), tifffile.TiffFile(path) as file:
        _require_one_image(file)
        page = file.pages.first
        is_upright = page.tags.valueof("Orientation", 1) == 1
        has_alpha = tifffile.EXTRASAMPLE.UNASSALPHA in page.extrasamples and page.dtype == np.uint8
        is_plain = page.photometric in _PLAIN_COLOURS or _is_jpeg_in_colour(page)
        return is_plain and is_upright and not has_alpha


def has_grey_channels(path: Path) -> bool:
    """Return whether a file is a TIFF whose channels, however many, aren't declared as colours."""
    if not is_array(path):
        return False
    with unreadable(), tifffile.TiffFile(path) as file:
        return file.pages.first.photometric == tifffile.PHOTOMETRIC.MINISBLACK


def has_jpeg(path: Path) -> bool:
    """Return whether a readable file is a TIFF that is compressed by JPEG, and so with loss."""
    if not path.name.lower().endswith(TIFF_SUFFIXES):
        return False
    with unreadable(), tifffile.TiffFile(path) as file:
        return file.pages.first.compression == tifffile.COMPRESSION.JPEG


def read_description(path: Path) -> str:
    """Return the description of a TIFF file's first page; raises BadFile."""
    with unreadable(), tifffile.TiffFile(path) as file:
        return file.pages.first.description


def page_numbers(path: Path) -> list[int]:
    """Return the pages that form a file's image, without a pyramid's other levels or previews."""
    with unreadable(), tifffile.TiffFile(path) as file:
        shape = file.pages.first.shape
        return [number for number, page in enumerate(file.pages) if page.shape == shape]


def channel_names(path: Path) -> tuple[str, ...]:
    """Return what ImageJ or OME call a readable file's channels, if each has a name of its own."""
    if not path.name.lower().endswith(TIFF_SUFFIXES):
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
        further = (length for axis, length in lengths.items() if axis not in "YX")
        check_size((lengths["X"], lengths["Y"], num_series, *further))
        axes = zip(series.axes, series.shape, strict=True)
        depths = [num_series, *(n for axis, n in axes if axis not in f"YX{_CHANNEL_AXES}")]
        if sum(depth > 1 for depth in depths) > 1:
            raise BadFile(
                "too many axes",
                f"its axes are {series.axes}; save each time point as a separate file",
            )
        shape = (math.prod(depths), lengths["Y"], lengths["X"])
        num_channels = math.prod(lengths.get(axis, 1) for axis in _CHANNEL_AXES)
        return ImageHeader(num_channels, Geometry.regular(shape, _spacing(path, file)))


def read_spacing(path: Path) -> Sequence[float | None]:
    """Return the spacing (z, y, x) of any file's stored pixels [mm]; None where it is unknown."""
    with unreadable(), tifffile.TiffFile(path) as file:
        return _spacing(path, file)


def read_array(path: Path) -> tuple[Array, Geometry]:
    """Return the values (channel, z, y, x) and the geometry of a file that `is_array`."""
    num_channels, geometry = read_header(path)
    with unreadable(), tifffile.TiffFile(path) as file:
        parts = [_read_series(path, series) for series in _stacked_series(file)]
        values = np.stack(parts) if parts[1:] else parts[0][None]
        axes = enumerate(file.series[0].axes, start=1)
        channel_axes = [index for index, axis in axes if axis in _CHANNEL_AXES]
        values = np.moveaxis(values, channel_axes, range(len(channel_axes)))
        values = values.reshape(num_channels, *geometry.shape)
    return (values * np.uint8(255) if values.dtype == bool else values), geometry


def write_pages(stream: BinaryIO, pages: Array, geometry: Geometry, note: str) -> None:
    """Write pages (z, y, x) or (z, y, x, RGB), with as much of their spacing as is known.

    The pixel size is in the plain tags, which all programs read, and so in cm. The slice distance
    has no such tag, so it is in a description for ImageJ.
    """
    z_cm, y_cm, x_cm = (step and step / _MM_PER_CM for step in geometry.known_spacing_mm)
    resolution = (1 / x_cm, 1 / y_cm) if x_cm and y_cm else None
    is_colour = pages.ndim == 4
    if resolution and z_cm and len(pages) > 1:
        axes = "ZYXS" if is_colour else "ZYX"
        note = tifffile.imagej_description(pages.shape, axes, unit="cm", spacing=z_cm, note=note)
    tifffile.imwrite(
        stream,
        pages,
        photometric="rgb" if is_colour else "minisblack",
        compression="zlib",
        resolution=resolution,
        resolutionunit="CENTIMETER" if resolution else None,
        description=note or None,
        metadata=None,
    )


def side_files(path: Path) -> list[Path]:
    """Return nnU-Net's file with the spacing, if there is one: x.json for x.tif and x_0000.tif."""
    if not path.name.lower().endswith(TIFF_SUFFIXES):
        return []
    stems = (path.stem, re.sub(r"_\d{4}$", "", path.stem))
    return [file for stem in stems if (file := path.with_name(f"{stem}.json")).is_file()][:1]


def _require_one_image(file: tifffile.TiffFile) -> None:
    remedy = "split it into a file for each"
    if file.is_ome and (num_scenes := len(_scenes(file))) > 1:
        raise BadFile("several scenes", f"it holds {num_scenes} scenes; {remedy}")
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
    return [series for series in _scenes(file) if series.shape == file.series[0].shape]


def _scenes(file: tifffile.TiffFile) -> list[tifffile.TiffPageSeries]:
    first, *others = file.series
    return [first, *(series for series in others if not _ASSOCIATED_IMAGE.fullmatch(series.name))]


def _is_jpeg_in_colour(page: tifffile.TiffPage) -> bool:
    """Return whether a page is stored as YCbCr, which the decoder of JPEG turns into RGB."""
    return (
        page.photometric == tifffile.PHOTOMETRIC.YCBCR
        and page.compression == tifffile.COMPRESSION.JPEG
        and page.planarconfig == tifffile.PLANARCONFIG.CONTIG
    )


def _read_series(path: Path, series: tifffile.TiffPageSeries) -> Array:
    """Return a series' values. Without the large package imagecodecs, Pillow decodes LZW."""
    page = series.keyframe
    has_decompressor = page.compression in tifffile.TIFF.DECOMPRESSORS
    if has_decompressor and page.predictor in tifffile.TIFF.UNPREDICTORS:
        return series.asarray()
    layout = (series.dtype.name, page.bitspersample, page.samplesperpixel)
    # Pillow swaps the bytes of these twice.
    is_swapped = page.parent.byteorder == ">" and series.dtype.kind in "if"
    is_unknown = page.compression not in TiffImagePlugin.COMPRESSION_INFO
    if layout not in _PILLOW_LAYOUTS or is_swapped or is_unknown or page.extrasamples:
        raise BadFile("no decoder", "its compression needs a package: pip install imagecodecs")
    planes = []
    with unreadable(Image.DecompressionBombError), Image.open(path, formats=["TIFF"]) as image:
        for member in series.pages:
            if member is None or member.parent is not page.parent:
                raise BadFile("truncated", "some of its pages are missing, or in other files")
            image.seek(member.index)
            plane = np.asarray(image, series.dtype)
            planes.append(np.moveaxis(plane, -1, 0) if page.axes == "SYX" else plane)
    return np.reshape(planes, series.shape)


def _spacing(path: Path, file: tifffile.TiffFile) -> Sequence[float | None]:
    for side_file in side_files(path):
        if side_file.stat().st_size <= _MAX_SIDE_FILE_BYTES:
            content = json.loads(side_file.read_bytes())
            if isinstance(content, dict) and "spacing" in content:
                steps_mm = list(map(float, content["spacing"]))
                if not all(0 < step < math.inf for step in steps_mm):
                    raise BadFile("no spacing", f"its voxels are {steps_mm} mm (z, y, x)")
                return (None, *unless_placeholder(steps_mm))[-3:]
    return stated_spacing(file)
