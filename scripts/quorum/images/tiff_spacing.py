"""The voxel size that a TIFF file states: in its tags, or as ImageJ, OME and Aperio write it."""

import math
import re
from xml.etree import ElementTree

import tifffile

from quorum.images.lengths import UNKNOWN_STEPS, Steps, length_mm

# ASSUME: a resolution of 72 or 96 pixels per inch is a screen's, even if it is stated per cm, and
# one pixel per cm is a default (choice).
_PLACEHOLDERS_MM = (25.4 / 72, 25.4 / 96, 10.0)
# ImageJ writes no slice distance if it is one unit, which it also is if nobody has set it.
# ASSUME: it was meant if the slices are then 0.5 to 20 pixels apart (choice).
_PLAUSIBLE_SLICE_DISTANCE_PX = (0.5, 20)
_APERIO_PIXEL_UM = re.compile(r"\|\s*MPP\s*=\s*(\d*[.,]?\d+)")


def stated_spacing(file: tifffile.TiffFile) -> Steps:
    """Return the spacing of a file's first image. A description counts before the plain tags."""
    z_mm, y_mm, x_mm = UNKNOWN_STEPS
    if file.imagej_metadata and "unit" in file.imagej_metadata:
        z_mm, y_mm, x_mm = _from_imagej(file)
    elif file.ome_metadata:
        z_mm, y_mm, x_mm = _from_ome(file.ome_metadata)
    elif file.is_svs and (match := _APERIO_PIXEL_UM.search(file.pages.first.description)):
        y_mm = x_mm = length_mm(float(match[1].replace(",", ".")), "µm")
    if not (y_mm or x_mm):
        y_mm, x_mm = _from_tags(file.pages.first)
    return (z_mm, y_mm, x_mm) if y_mm or x_mm else UNKNOWN_STEPS


def _from_imagej(file: tifffile.TiffFile) -> Steps:
    fields = file.imagej_metadata or {}
    # ImageJ writes µ and Å as Java's escapes.
    z_unit, y_unit, x_unit = (
        re.sub(r"\\u(\w{4})", lambda code: chr(int(code[1], 16)), str(unit))
        for unit in (fields.get(key, fields["unit"]) for key in ("zunit", "yunit", "unit"))
    )
    y_mm, x_mm = _pixel_size_mm(file.pages.first, y_unit, x_unit)
    if fields.get("slices", fields.get("images", 1) // fields.get("channels", 1)) == 1:
        return (None, y_mm, x_mm)
    # A stack that was reversed has a negative spacing.
    z_mm = length_mm(abs(fields.get("spacing", 1)), z_unit)
    if "spacing" not in fields and z_mm and x_mm:
        lowest, highest = _PLAUSIBLE_SLICE_DISTANCE_PX
        z_mm = z_mm if lowest <= z_mm / x_mm <= highest else None
    return (z_mm, y_mm, x_mm)


def _from_ome(xml: str) -> Steps:
    try:
        pixels = ElementTree.fromstring(xml).find("{*}Image/{*}Pixels")
    except ElementTree.ParseError as error:
        raise ValueError(f"its OME-XML is damaged: {error}") from error
    fields = {} if pixels is None else pixels.attrib
    z_mm, y_mm, x_mm = (
        length_mm(float(fields.get(key, "nan")), fields.get(f"{key}Unit", "µm"))
        for key in ("PhysicalSizeZ", "PhysicalSizeY", "PhysicalSizeX")
    )
    return (z_mm, y_mm, x_mm)


def _from_tags(page: tifffile.TiffPage) -> tuple[float | None, float | None]:
    # tifffile also knows the units mm and µm, which aren't in TIFF 6.0.
    unit = getattr(page.resolutionunit, "name", "")
    y_mm, x_mm = _pixel_size_mm(page, unit, unit)
    if x_mm and any(math.isclose(x_mm, mm, rel_tol=1e-3) for mm in _PLACEHOLDERS_MM):
        return (None, None)
    return (y_mm, x_mm)


def _pixel_size_mm(
    page: tifffile.TiffPage, y_unit: str, x_unit: str
) -> tuple[float | None, float | None]:
    def size_mm(pixels_per_unit: float, unit: str) -> float | None:
        unit_mm = length_mm(1, unit)
        return unit_mm / pixels_per_unit if unit_mm and pixels_per_unit > 0 else None

    columns_per_unit, rows_per_unit = page.resolution
    return (size_mm(rows_per_unit, y_unit), size_mm(columns_per_unit, x_unit))
