"""Whole series as arrays on regular axes, with the masks of their DICOM SEG and RTSTRUCT files."""

from functools import partial
from itertools import permutations
from pathlib import Path

import numpy as np
import scipy  # loads its parts on first use
from pydicom.pixels import iter_pixels

from quorum.core.errors import Dropped
from quorum.images.dicom_files import group_value, open_header, read_whole
from quorum.images.geometry import Axis, Geometry
from quorum.images.limits import BadFile, check_bounds
from quorum.images.scans import Scan

# ASSUME: a mask belongs to a slice that lies within a tenth of the spacing (as in series_geometry).
OFF_SLICE_SHARE = 0.1
SAME_PX = 1e-4  # over 512 pixels, rounded positions add up to a twentieth of a pixel
HALF = 0.5  # interpolated and fractional masks: at least half of a pixel is inside
SIZE = ("Rows", "Columns", "NumberOfFrames", "BitsAllocated", "Modality")


def axial_order(geometry: Geometry) -> tuple:
    """Return which array axes run closest to z, y and x of LPS: 0, 1, 2 for an axial scan."""
    # Row: the patient's axis; column: the array's.
    closeness = np.abs(geometry.direction[::-1, ::-1])
    return max(permutations(range(3)), key=lambda order: closeness[:, order].trace())


def to_axial(geometry: Geometry, *arrays) -> tuple:
    """Return a geometry and its arrays (.., z, y, x) with axes ordered as in an axial scan.

    Axes are swapped, never resampled; each can still point backwards (`canonical_flips`).
    """
    order = axial_order(geometry)
    if order == (0, 1, 2):
        return geometry, *arrays
    direction = np.column_stack([geometry.vector(axis) for axis in reversed(order)])
    axes = tuple(geometry.axes[axis] for axis in order)
    turned = [array.transpose(*range(array.ndim - 3), *(a - 3 for a in order)) for array in arrays]
    return Geometry(axes, geometry.origin_lps_mm, direction), *turned


def even_slices(scan: Scan) -> tuple:
    """Return a regular axis for all slices, their nearest stored ones, and which are covered."""
    axis = scan.raster.geometry.axes[0]
    count = round((axis.centers_mm[-1] - axis.centers_mm[0]) / axis.spacing_mm) + 1
    even = Axis.regular(count, axis.spacing_mm, first_mm=float(axis.centers_mm[0]))
    return even, axis.nearest(even.centers_mm), axis.holds(even.centers_mm)


def even_geometry(scan: Scan) -> Geometry:
    """Return the geometry of `read_series`, without reading the images."""
    own = scan.raster.geometry
    return Geometry((even_slices(scan)[0], *own.axes[1:]), own.origin_lps_mm, own.direction)


def read_series(scan: Scan) -> tuple:
    """Return a whole series, float32 (z, y, x), where it is covered, and its (regular) geometry.

    Values are HU for CT, otherwise as rescaled by the files. They are meaningless where not
    covered: in missing slices, padding, and outside a tilted series' slices.
    """
    _, nearest, is_covered = even_slices(scan)
    values, is_padding = scan.read([(0, length) for length in scan.raster.geometry.shape])
    if not np.array_equal(nearest, np.arange(len(values))):
        values, is_padding = values[nearest], is_padding[nearest]
    return values, ~is_padding & is_covered[:, None, None], even_geometry(scan)


def draw_masks(scan: Scan, outlines: list, num_structures: int) -> np.ndarray:
    """Return the readers' bits of structures in SEG and RTSTRUCT files: uint8 (structure, z, y, x).

    They are on the grid of `read_series`. `outlines` has (path, name, structure, bit) for each
    wanted name in a file: the number of a structure that it belongs to, and the reader's bit.

    Raises Dropped for an unusable file, and if an outline lies where the series has no image.
    """
    geometry, (_, nearest, is_covered) = scan.raster.geometry, even_slices(scan)
    drawn, num_found, num_lost = np.zeros((num_structures, *geometry.shape), np.uint8), 0, 0
    for path in dict.fromkeys(path for path, *_ in outlines):
        own = [outline for outline in outlines if outline[0] == path]
        try:
            for found, index, plane in read_planes(Path(path), geometry, {one[1] for one in own}):
                num_found += 1
                num_lost += index is None
                for _, name, structure, bit in own if index is not None else ():
                    if name == found:
                        drawn[structure, index] |= plane.astype(np.uint8) << np.uint8(bit)
        except BadFile as error:
            raise Dropped(error.reason, f"the mask {path}: {error.detail}") from error
    if num_lost:
        detail = f"{num_lost} of {num_found} outlined slices are missing in the series"
        raise Dropped("outlines without image", detail)
    return drawn[:, nearest] * is_covered[:, None, None]


def read_planes(path: Path, geometry: Geometry, names: set):
    """Yield (name, slice, mask (y, x)) of a file's outlines on the grid of a series.

    The slice is None if the series has none there. Raises BadFile.
    """
    with open_header(path, SIZE) as (_, header):
        draw = contour_planes
        if header.get("Modality") == "SEG":
            check_bounds(header)
            draw = segment_planes
        yield from draw(read_whole(path), geometry, names)


def segment_planes(data, geometry: Geometry, names: set):
    """Yield the planes of a SEG's segments; fractional ones end where half a pixel is inside."""
    labels = {int(one.SegmentNumber): str(one.SegmentLabel) for one in data.SegmentSequence}
    has_numbers = data.SegmentationType == "LABELMAP"  # as pixels, not by frame
    half = HALF * float(data.get("MaximumFractionalValue") or 1)
    for frame in range(int(data.get("NumberOfFrames") or 1)):
        value = partial(group_value, data, frame)
        own = labels if has_numbers else [
            value("SegmentIdentificationSequence", "ReferencedSegmentNumber")
        ]  # fmt: skip
        if own := [number for number in own if labels[number] in names]:
            stored = read_frame(data, frame)
            for number in own:
                mask = stored == number if has_numbers else stored >= half
                if mask.any():
                    yield labels[number], *place_plane(mask, geometry, value)


def read_frame(data, frame: int) -> np.ndarray:
    """Return the stored values (y, x) of a SEG's frame; pydicom can't find packed bits of one."""
    if data.BitsAllocated > 1 or data.file_meta.TransferSyntaxUID.is_encapsulated:
        return next(iter_pixels(data, indices=[frame], raw=True))
    size = data.Rows * data.Columns
    start, skip = divmod(frame * size, 8)
    stored = np.frombuffer(data.PixelData, np.uint8, (skip + size + 7) // 8, start)
    bits = np.unpackbits(stored, bitorder="little")[skip : skip + size]
    return bits.reshape(data.Rows, data.Columns)


def place_plane(mask, geometry: Geometry, value) -> tuple:
    """Return the slice of a SEG's frame, and its mask there; `value` reads the frame's elements."""
    corner = value("PlanePositionSequence", "ImagePositionPatient")
    right, down = np.reshape(value("PlaneOrientationSequence", "ImageOrientationPatient"), (2, 3))
    spacing = value("PixelMeasuresSequence", "PixelSpacing")
    ends = np.array([corner, corner + down * spacing[0], corner + right * spacing[1]], float)
    places = to_grid(ends, geometry)
    steps = (places[1:] - places[0]).T  # along z, rows and columns, for the frame's row and column
    if np.abs(steps[0]).max() * max(mask.shape) > OFF_SLICE_SHARE * geometry.spacing_mm[0]:
        raise BadFile("mask on other planes", "its slices aren't parallel to those of the series")
    first, index = places[0, 1:], slice_at(places[0, 0], geometry)
    apart = np.abs([*(steps[1:] - np.eye(2)), first]).max()
    if apart < SAME_PX and mask.shape == geometry.shape[1:]:
        return index, mask
    back = np.linalg.inv(steps[1:])
    moved = scipy.ndimage.affine_transform(
        mask.astype(np.float32), back, -back @ first, geometry.shape[1:], order=1,
        mode="grid-constant",
    )  # fmt: skip
    return index, moved >= HALF


def contour_planes(data, geometry: Geometry, names: set):
    """Yield the planes of an RTSTRUCT's structures; a contour inside another is a hole."""
    from matplotlib.path import Path as Polygon

    labels = {one.ROINumber: str(one.ROIName) for one in data.StructureSetROISequence}
    for structure in data.ROIContourSequence:
        name, planes = labels.get(structure.ReferencedROINumber), {}
        for contour in structure.get("ContourSequence") or () if name in names else ():
            places = to_grid(np.reshape(contour.ContourData, (-1, 3)).astype(float), geometry)
            if np.ptp(places[:, 0]) > OFF_SLICE_SHARE * geometry.spacing_mm[0]:
                raise BadFile("mask on other planes", "its contours aren't parallel to the slices")
            low = np.maximum(np.floor(places[:, 1:].min(0)).astype(int), 0)
            high = np.minimum(np.ceil(places[:, 1:].max(0)).astype(int) + 1, geometry.shape[1:])
            index = slice_at(places[0, 0], geometry)
            mask = planes.setdefault(index, np.zeros(geometry.shape[1:], bool))
            if len(places) > 2 and (high > low).all():
                rows, columns = np.mgrid[low[0] : high[0], low[1] : high[1]]
                pixels = np.column_stack([rows.ravel(), columns.ravel()])
                inside = Polygon(places[:, 1:]).contains_points(pixels).reshape(rows.shape)
                mask[low[0] : high[0], low[1] : high[1]] ^= inside
        yield from ((name, *plane) for plane in planes.items())


def to_grid(points, geometry: Geometry) -> np.ndarray:
    """Return LPS points (n, 3) on a series' grid: z along its slices' normal [mm], row, column."""
    places = ((np.asarray(points, float) - geometry.origin_lps_mm) @ geometry.direction)[:, ::-1]
    for number, axis in enumerate(geometry.axes[1:], 1):
        places[:, number] = (places[:, number] - axis.centers_mm[0]) / axis.spacing_mm
    return places


def slice_at(place_mm: float, geometry: Geometry) -> int | None:
    """Return which stored slice lies at a position along the slices' normal, if any."""
    axis = geometry.axes[0]
    index = int(axis.nearest(place_mm))
    apart = abs(axis.centers_mm[index] - place_mm) / axis.spacing_mm
    if OFF_SLICE_SHARE < apart < HALF - OFF_SLICE_SHARE:
        detail = f"its slices lie {apart:.1f} of a slice beside those of the series"
        raise BadFile("mask on other slices", detail)
    return index if apart <= OFF_SLICE_SHARE else None
