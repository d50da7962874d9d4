"""Read the masks in DICOM SEG and RTSTRUCT files, on the grid of their series."""

import contextlib
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Set
from pathlib import Path
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.
from numpy.typing import ArrayLike
from pydicom.dataset import Dataset
from pydicom.pixels.utils import iter_pixels

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, ReaderBits
from quorum.core.errors import Dropped
from quorum.images.dicom_files import frame_value, open_header, read_dicom
from quorum.images.geometry import Geometry
from quorum.images.limits import BadFile, check_bounds, count_frames
from quorum.images.scans import Scan
from quorum.images.whole_series import even_slices

# ASSUME: a mask belongs to a slice that lies within a tenth of the spacing (as in series_geometry).
_MAX_SLICE_OFFSET = 0.1
# Over 512 pixels, rounded positions add up to a twentieth of a pixel.
_SAME_GRID_PX = 1e-4
# A pixel of an interpolated or fractional mask is inside if at least half of it is.
_MIN_INSIDE_SHARE = 0.5
_SIZE_KEYWORDS = ("Rows", "Columns", "NumberOfFrames", "BitsAllocated", "Modality")


class MaskSource(NamedTuple):
    """Where one reader's mask of one structure is stored.

    Attributes:
        path: A SEG or RTSTRUCT file.
        name: The segment's or ROI's name in it.
        structure: The index of the structure that it belongs to.
        bit: The reader's bit.
    """

    path: str | Path
    name: str
    structure: int
    bit: int


def read_masks(scan: Scan, sources: Iterable[MaskSource], num_structures: int) -> ReaderBits:
    """Return the readers' masks (structure, z, y, x), on the grid of `read_series`.

    Raises:
        Dropped: If a file is unusable, or a mask lies where the series has no image.
    """
    sources_by_file = defaultdict(list)
    for source in sources:
        sources_by_file[Path(source.path)].append(source)

    readers = np.zeros((num_structures, *scan.geometry.shape), np.uint8)
    num_planes = 0
    num_lost = 0
    for path, file_sources in sources_by_file.items():
        for plane in _read_planes(path, scan.geometry, {source.name for source in file_sources}):
            num_planes += 1
            if plane.slice_index is None:
                num_lost += 1
                continue
            for source in file_sources:
                if source.name == plane.name:
                    bits = plane.mask.astype(np.uint8) << np.uint8(source.bit)
                    readers[source.structure, plane.slice_index] |= bits
    if num_lost:
        detail = f"{num_lost} of {num_planes} segmented slices are missing in the series"
        raise Dropped("contours without image", detail)

    slices = even_slices(scan)
    # From the stored slices to evenly spaced ones: each takes the nearest, or stays empty in a gap.
    readers = readers[:, slices.nearest]
    readers[:, ~slices.is_covered] = 0
    return readers


def read_manual_segments(path: Path, geometry: Geometry) -> dict[int, IntArray]:
    """Return the segments of a SEG file that were drawn by hand, even if they share a name.

    Args:
        path: The file.
        geometry: That of its series, as a `Scan` has it.

    Returns:
        By SegmentNumber, the index (z, y, x) of each voxel in the segment, (n, 3). An empty segment
        is left out.

    Raises:
        Dropped: If the file is unusable, or a segment lies where the series has no image.
    """
    with _open_masks(path) as seg:
        names = {
            int(segment.SegmentNumber): str(segment.SegmentNumber)
            for segment in seg.SegmentSequence
            if segment.SegmentAlgorithmType == "MANUAL"
        }
        planes = list(_segment_planes(seg, geometry, names))

    voxels_by_number = defaultdict(list)
    for plane in planes:
        if plane.slice_index is None:
            raise Dropped("contours without image", f"the series lacks a slice of the mask {path}")
        for row, column in np.argwhere(plane.mask):
            voxels_by_number[int(plane.name)].append((plane.slice_index, row, column))
    return {number: np.array(voxels) for number, voxels in sorted(voxels_by_number.items())}


class _Plane(NamedTuple):
    """A structure's mask (y, x) in one slice. The index is None if the series has none there."""

    name: str
    slice_index: int | None
    mask: BoolArray


@contextlib.contextmanager
def _open_masks(path: Path) -> Iterator[Dataset]:
    """Yield the data set of a SEG or RTSTRUCT file.

    A fault in the file is raised as `Dropped`, also if it only shows in the caller's `with` block.
    """
    try:
        # A SEG's claimed size is checked from its header, before the whole file is read.
        with open_header(path, _SIZE_KEYWORDS) as (_, header):
            if header.get("Modality") == "SEG":
                check_bounds(header)
            yield read_dicom(path)
    except BadFile as error:
        raise Dropped(error.reason, f"the mask {path}: {error.detail}") from error


def _read_planes(path: Path, geometry: Geometry, names: Set[str]) -> Iterator[_Plane]:
    """Yield the slices of the named structures in a SEG or RTSTRUCT file, on a series' grid.

    Raises:
        Dropped: If the file is damaged, or doesn't fit the series' slices.
    """
    with _open_masks(path) as file:
        if file.get("Modality") != "SEG":
            yield from _contour_planes(file, geometry, names)
            return
        wanted = {
            int(segment.SegmentNumber): str(segment.SegmentLabel)
            for segment in file.SegmentSequence
            if str(segment.SegmentLabel) in names
        }
        yield from _segment_planes(file, geometry, wanted)


def _segment_planes(seg: Dataset, geometry: Geometry, names: Mapping[int, str]) -> Iterator[_Plane]:
    """Yield the non-empty planes of those segments whose SegmentNumber has a name in `names`.

    A frame of a label map holds all segments, by number. Any other frame belongs to one segment.
    """
    described_numbers = [int(segment.SegmentNumber) for segment in seg.SegmentSequence]
    is_label_map = seg.SegmentationType == "LABELMAP"
    threshold = _MIN_INSIDE_SHARE * float(seg.get("MaximumFractionalValue") or 1)
    for frame in range(count_frames(seg)):
        if is_label_map:
            numbers = list(names)
        else:
            numbers = [
                frame_value(seg, frame, "SegmentIdentificationSequence", "ReferencedSegmentNumber")
            ]
        if not set(numbers) <= set(described_numbers):
            raise BadFile("unreadable", f"its frame {frame + 1} belongs to no segment")
        wanted_numbers = [number for number in numbers if number in names]
        if not wanted_numbers:
            continue
        stored = _read_frame(seg, frame)
        for number in wanted_numbers:
            mask = stored == number if is_label_map else stored >= threshold
            if mask.any():
                yield _move_to_grid(names[number], mask, _frame_points(seg, frame), geometry)


def _read_frame(seg: Dataset, frame: int) -> Array:
    """Return the stored values (y, x) of one frame of a SEG.

    Uncompressed frames of one bit per pixel are unpacked here instead of by pydicom, because such a
    frame may start in the middle of a byte.
    """
    if seg.BitsAllocated > 1 or seg.file_meta.TransferSyntaxUID.is_encapsulated:
        return next(iter_pixels(seg, indices=[frame], raw=True))
    num_pixels = seg.Rows * seg.Columns
    first_byte, first_bit = divmod(frame * num_pixels, 8)
    num_bytes = (first_bit + num_pixels + 7) // 8
    packed = np.frombuffer(seg.PixelData, np.uint8, num_bytes, first_byte)
    bits = np.unpackbits(packed, bitorder="little")[first_bit : first_bit + num_pixels]
    return bits.reshape(seg.Rows, seg.Columns)


def _frame_points(seg: Dataset, frame: int) -> FloatArray:
    """Return the LPS points of a frame's pixels (0, 0), (1, 0) and (0, 1)."""
    corner = frame_value(seg, frame, "PlanePositionSequence", "ImagePositionPatient")
    orientation = frame_value(seg, frame, "PlaneOrientationSequence", "ImageOrientationPatient")
    spacing_mm = frame_value(seg, frame, "PixelMeasuresSequence", "PixelSpacing")
    right, down = np.reshape(orientation, (2, 3))
    return np.array([corner, corner + down * spacing_mm[0], corner + right * spacing_mm[1]], float)


def _move_to_grid(
    name: str, mask: BoolArray, frame_points: FloatArray, geometry: Geometry
) -> _Plane:
    """Return a frame's mask (y, x) on a series' grid; interpolated only if its pixels differ.

    `frame_points` is the result of `_frame_points`.

    Raises:
        BadFile: If the frame isn't parallel to the series' slices, or lies between two.
    """
    points = _to_grid(frame_points, geometry)
    corner = points[0]
    corner_px = corner[1:]
    # What one pixel down (column 0) and one pixel right (column 1) in the frame are in the series.
    steps = (points[1:] - corner).T
    normal_steps_mm = steps[0]
    to_series = steps[1:]  # (2, 2), to the series' rows and columns
    off_plane_mm = np.abs(normal_steps_mm).max() * max(mask.shape)  # across the whole frame
    if off_plane_mm > _MAX_SLICE_OFFSET * geometry.spacing_mm[0]:
        raise BadFile("mask on other planes", "its slices aren't parallel to those of the series")
    slice_index = _slice_at(corner[0], geometry)

    # On the same grid, the steps are the identity and the corner is the pixel (0, 0).
    deviation_px = np.abs([*(to_series - np.eye(2)), corner_px]).max()
    if deviation_px < _SAME_GRID_PX and mask.shape == geometry.shape[1:]:
        return _Plane(name, slice_index, mask)
    to_frame = np.linalg.inv(to_series)
    share = scipy.ndimage.affine_transform(
        mask.astype(np.float32),
        matrix=to_frame,
        offset=-to_frame @ corner_px,
        output_shape=geometry.shape[1:],
        order=1,
        mode="grid-constant",
    )
    return _Plane(name, slice_index, share >= _MIN_INSIDE_SHARE)


def _contour_planes(rtstruct: Dataset, geometry: Geometry, names: Set[str]) -> Iterator[_Plane]:
    """Yield the filled contours of an RTSTRUCT's ROIs with these names, slice by slice."""
    labels = {roi.ROINumber: str(roi.ROIName) for roi in rtstruct.StructureSetROISequence}
    for roi in rtstruct.ROIContourSequence:
        name = labels.get(roi.ReferencedROINumber)
        if name is None or name not in names:
            continue
        masks: dict[int | None, BoolArray] = {}
        for contour in roi.get("ContourSequence") or ():
            points = _to_grid(np.reshape(contour.ContourData, (-1, 3)), geometry)
            if np.ptp(points[:, 0]) > _MAX_SLICE_OFFSET * geometry.spacing_mm[0]:
                raise BadFile("mask on other planes", "its contours aren't parallel to the slices")
            slice_index = _slice_at(points[0, 0], geometry)
            mask = masks.setdefault(slice_index, np.zeros(geometry.shape[1:], bool))
            _toggle_polygon(mask, points[:, 1:])
        for slice_index, mask in masks.items():
            yield _Plane(name, slice_index, mask)


def _toggle_polygon(mask: BoolArray, corners_px: FloatArray) -> None:
    """Invert a mask's pixels inside a polygon in place, so that a contour inside another is a hole.

    `mask` is (y, x), and `corners_px` is (corners, 2): row and column.
    """
    from matplotlib.path import Path as Polygon

    low = np.maximum(np.floor(corners_px.min(axis=0)).astype(int), 0)
    high = np.minimum(np.ceil(corners_px.max(axis=0)).astype(int) + 1, mask.shape)
    if len(corners_px) < 3 or (high <= low).any():
        return
    rows, columns = np.mgrid[low[0] : high[0], low[1] : high[1]]
    pixels = np.column_stack([rows.ravel(), columns.ravel()])
    is_inside = Polygon(corners_px).contains_points(pixels).reshape(rows.shape)
    mask[low[0] : high[0], low[1] : high[1]] ^= is_inside


def _to_grid(points_lps_mm: ArrayLike, geometry: Geometry) -> FloatArray:
    """Convert LPS points (n, 3) to a series' coordinates, (n, 3), which mix two units.

    Column 0 is the position along the slices' normal [mm]. Columns 1 and 2 are the fractional row
    and column [pixels].
    """
    offsets_mm: FloatArray = np.asarray(points_lps_mm, float) - geometry.origin_lps_mm
    along_xyz_mm = offsets_mm @ geometry.direction
    points = along_xyz_mm[:, ::-1]
    for index, axis in enumerate(geometry.axes[1:], start=1):
        points[:, index] = (points[:, index] - axis.centers_mm[0]) / axis.spacing_mm
    return points


def _slice_at(position_mm: float, geometry: Geometry) -> int | None:
    """Return the index of the slice at a position along the slices' normal.

    The result is None if the series has no slice there: about half a spacing or more from the
    nearest one. A position that is nearer than that, but not on the slice, raises BadFile.
    """
    axis = geometry.axes[0]
    index = int(axis.nearest(position_mm))
    offset = abs(axis.centers_mm[index] - position_mm) / axis.spacing_mm
    if _MAX_SLICE_OFFSET < offset < 0.5 - _MAX_SLICE_OFFSET:
        detail = f"its slices lie {offset:.1f} of a slice beside those of the series"
        raise BadFile("mask on other slices", detail)
    return index if offset <= _MAX_SLICE_OFFSET else None
