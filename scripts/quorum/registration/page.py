"""The page of a registration: its figures, checkerboards before and after, and the warped masks."""

from collections.abc import Sequence
from functools import partial

import numpy as np

from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, draw_planes
from quorum.cases.reading import split_labels
from quorum.core.arrays import Array, BoolArray
from quorum.images.alignment.registration import Registration, Stage, mean_distance_mm
from quorum.images.alignment.volumes import Volume, limited_grid, normalized
from quorum.images.display import Display, best_slices
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.images.shareable import shareable
from quorum.pages.page import Page
from quorum.pages.parts import CasePicture, Gallery, PageSection, Paragraph
from quorum.pages.pictures import structure_color
from quorum.pages.pixels import ShareablePixels
from quorum.pages.tables import Table
from quorum.registration.inputs import MovingMask

PAGE_KIND = "register"
"""The kind of its output folder."""

_SQUARES_PER_SIDE = 8
_MAX_OUTLINES = 150
_MAX_SHOWN_VOXELS = 4_000_000
_WINDOW = Display((0, 1))
_MEASURES_NOTE = (
    "The mutual information is 0 for unrelated images, and 1 for identical ones. The overlap is "
    "the share of the smaller image that lies in the other. Where a deformation folds, it turns "
    "tissue inside out, and is certainly wrong."
)


def describe(registration: Registration, grid: Geometry, *, has_spacing: bool) -> list[str]:
    """Return the result in a few sentences, the most important first."""
    before, after = registration.before, registration.after
    if registration.keeps_scanner_position:
        return [
            "The images share a frame of reference, and no alignment fits clearly better than the "
            "scanner's, so the transform moves nothing.",
            "If they share few edges, a motion between the scans can go unnoticed, so look at the "
            "checkerboard.",
        ]
    if after is before:
        return ["The images were aligned already, so the transform moves nothing."]
    unit = "mm" if has_spacing else "pixels"
    distance = mean_distance_mm(before, after, grid)
    return [
        f"The {after.name} transform moves a point by {distance:.3g} {unit} on average.",
        f"Its fit is {registration.fit:.2f}, where a false alignment has about 0.",
        f"The images' mutual information went from {before.similarity.mutual_information:.3f} to "
        f"{after.similarity.mutual_information:.3f}.",
        f"{100 * after.folded_share:.2f} % of the voxels are folded.",
    ]


def registration_page(
    registration: Registration,
    fixed: Volume,
    moving: Volume,
    warped_masks: Sequence[MovingMask],
    summary: Sequence[str],
    warnings: Sequence[str],
) -> Page:
    """Return the page. It names no file and no structure, as these names may be a patient's."""
    grid = limited_grid(fixed.geometry, _MAX_SHOWN_VOXELS)
    (shown_fixed,) = _shown_on(grid, fixed, [None])
    before, after = _shown_on(grid, moving, [registration.before, registration.after])
    outlines = _outlines(warped_masks, fixed.geometry, grid)
    slices = best_slices([outline.mask for outline in outlines], grid.shape)
    is_fixed = _checkerboard(grid)

    def in_turn(first: Array, second: Array) -> Array:
        return np.where(is_fixed, first, second)

    def picture(
        title: str, image: ShareablePixels, shown_outlines: Sequence[Outline] = ()
    ) -> CasePicture:
        case = FolderCase(title, title)
        return CasePicture(
            title, draw_planes(case, image, grid, shown_outlines, _WINDOW, slices=slices)
        )

    checkerboards = [
        picture("Before", shown_fixed.map(in_turn, before)),
        picture("After", shown_fixed.map(in_turn, after)),
    ]
    images = [
        picture("Fixed image", shown_fixed, outlines),
        picture("Warped image", after, outlines),
    ]
    rows = [_row("before", registration.before), _row("after", registration.after)]
    sections = [
        PageSection(
            "Checkerboard",
            [
                "The squares show the two images in turn. Where they are aligned, edges run on "
                "from one square into the next.",
                Gallery(checkerboards),
            ],
        ),
        PageSection(
            "Side by side",
            ["The warped masks are outlined on both images." if outlines else "", Gallery(images)],
        ),
        PageSection(
            "Measures", [Table.of_texts("", "Measures", rows), Paragraph(_MEASURES_NOTE, "note")]
        ),
    ]
    header = [Paragraph(warning, "callout") for warning in warnings]
    return Page("Registration", " ".join(summary), sections, header)


def _shown_on(
    grid: Geometry, image: Volume, stages: Sequence[Stage | None]
) -> list[ShareablePixels]:
    """Return an image from 0 to 1 on a grid, as each stage warps it, or else where it is."""
    values, geometry = normalized(image)

    def warp(stage: Stage | None, covered: Array) -> Array:
        return Volume(covered[0], geometry).on_grid(grid, stage.transform if stage else None)[None]

    whole = shareable(values[None])
    return [whole.map(partial(warp, stage)) for stage in stages]


def _row(name: str, stage: Stage) -> dict[str, object]:
    return {
        "images": name,
        "transform": stage.name,
        "mutual information": f"{stage.similarity.mutual_information:.3f}",
        "overlap": f"{100 * stage.similarity.overlap:.0f} %",
        "folded voxels": f"{100 * stage.folded_share:.2f} %",
    }


def _outlines(masks: Sequence[MovingMask], geometry: Geometry, grid: Geometry) -> list[Outline]:
    """Return each label of some masks on a geometry as an outline on another grid."""
    structures: list[Mask] = []
    for mask in masks:
        structures += split_labels(Volume(mask.labels, geometry).labels_on_grid(grid), [0]).values()
    return [
        Outline("mask", "warped mask", mask, color=structure_color(number))
        for number, mask in enumerate(structures[:_MAX_OUTLINES])
    ]


def _checkerboard(grid: Geometry) -> BoolArray:
    """Return a pattern (z, y, x) of cubes."""
    side_mm = max(np.ptp(axis.centers_mm) for axis in grid.axes) / _SQUARES_PER_SIDE
    z, y, x = (
        ((axis.centers_mm - axis.centers_mm[0]) / side_mm).astype(int) % 2 == 0
        for axis in grid.axes
    )
    is_even: BoolArray = z[:, None, None] ^ y[:, None] ^ x
    return is_even
