"""Lengths in an NRRD or MetaImage header. ITK takes them all for mm, and a missing one for 1."""

import re

from quorum.images.geometry import Geometry
from quorum.images.lengths import length_mm

_FIELD = re.compile(r"^ *([a-z ]+?) *[=:](.*)", re.MULTILINE)
_SPACING_FIELDS = {"elementspacing", "elementsize", "spacings", "space directions"}


def in_stated_units(geometry: Geometry, header: str) -> Geometry:
    """Return a geometry from ITK in mm, given the start of its file as Latin-1."""
    units_xyz = _units(header, geometry)
    if set(units_xyz) == {"mm"}:
        return geometry
    pairs = zip(geometry.spacing_mm, reversed(units_xyz), strict=True)
    spacing_mm = [length_mm(step, unit) for step, unit in pairs]
    origin_mm = geometry.origin_lps_mm * [length_mm(1, unit) or 1 for unit in units_xyz]
    return Geometry.regular(geometry.shape, spacing_mm, origin_mm, geometry.direction)


def _units(header: str, geometry: Geometry) -> list[str]:
    """Return the unit along x, y and z. It is empty where the header has no spacing."""
    text = header.partition("\n\n")[0].encode("latin-1").decode(errors="replace")
    fields = dict(_FIELD.findall(text.lower()))
    if _SPACING_FIELDS.isdisjoint(fields):
        return ["", "", ""]
    # An axis of channels has no unit.
    named = re.findall(r'"([^"]+)"', fields.get("space units") or fields.get("units", ""))
    units = [*named, "", ""][:3] if named else ["mm", "mm", "mm"]
    steps = fields.get("spacings", "").split()
    if len(steps) == len(units) and geometry.shape[0] > 1:
        return ["" if step == "nan" else unit for step, unit in zip(steps, units, strict=True)]
    return units
