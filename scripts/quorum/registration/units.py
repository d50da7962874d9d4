"""Give two images the same unit of length, so that they can be registered."""

from dataclasses import replace

from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry
from quorum.images.lengths import spacing_line
from quorum.registration.inputs import InputImage


def in_unit_of(fixed: InputImage, moving: InputImage) -> tuple[InputImage, list[str]]:
    """Return the moving image in the fixed one's unit, and warnings.

    If only one of them has a spacing, they are compared voxel for voxel, like two that have none.

    Raises:
        InputError: If one has a spacing along only some of its axes.
    """
    for image in (fixed, moving):
        if image.geometry.has_partial_spacing:
            raise InputError(
                f"the image {image.grid.path} states its voxel size along only some axes",
                "a pixel size and a slice distance",
                f"add the line `{spacing_line(image.geometry.known_spacing_mm)}` to a file "
                f"{SETTINGS_FILE} in its folder, with the missing distance in mm",
            )
    grid = fixed.geometry
    if grid.has_spacing == moving.geometry.has_spacing:
        return moving, []
    origin_lps_mm = grid.index_to_lps((0, 0, 0))
    alike = Geometry.regular(
        moving.geometry.shape, grid.known_spacing_mm, origin_lps_mm, grid.direction
    )
    warning = (
        f"only the {'fixed' if grid.has_spacing else 'moving'} image states its pixel size, so the "
        "pixels of both were taken to be equally large; if they aren't, "
        f"state the other's as `spacing_mm` in a file {SETTINGS_FILE} in its folder"
    )
    return replace(moving, grid=moving.grid._replace(stored=alike, geometry=alike)), [warning]
