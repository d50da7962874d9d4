"""Read the masks in DICOM SEG and RTSTRUCT files, on the grid of their series."""

import contextlib
import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator, Set
from pathlib import Path
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.
from numpy.typing import ArrayLike
from pydicom.dataset import Dataset
from pydicom.pixels.utils import iter_pixels

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.errors import Dropped
from quorum.images.dicom.elements import FrameElements
from quorum.images.dicom.files import SliceHeader, open_header, read_dicom
from quorum.images.dicom.frame_sets import FrameKey, frame_keys
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.limits import check_bounds, count_frames
from quorum.images.dicom.series_geometry import perpendicular_directions
from quorum.images.dicom.series_info import VOLUME_MARK
from quorum.images.dicom_masks.references import are_on_frames, closed_contours, references_of
from quorum.images.geometry import MAX_SLICE_OFFSET, Geometry
from quorum.images.limits import BadFile
from quorum.images.mask import Mask
from quorum.images.scans import Scan
from quorum.images.whole_series import series_slices

# Over 512 pixels, rounded positions add up to a twentieth of a pixel.
_SAME_GRID_PX = 1e-4
# A pixel of an interpolated or fractional mask is inside if at least half of it is.
_MIN_INSIDE_SHARE = 0.5
_AUTHOR_KEYWORDS = ("ContentCreatorName", "SeriesDescription", "StructureSetLabel")
_SIZE_KEYWORDS = ("Rows", "Columns", "NumberOfFrames", "BitsAllocated", "Modality")


class DicomSegment(NamedTuple):
    """A segment of a SEG file, or an ROI of an RTSTRUCT file."""

    number: int
    name: str
    description: str = ""


def list_segments(path: Path) -> list[DicomSegment]:
    """Return what was drawn in a SEG or RTSTRUCT file.

    An ROI without a closed contour wasn't: it is a point, or an unused entry of a template.

    Raises:
        Dropped: If the file is unusable.
    """
    with _open_masks(path) as file:
        if file.get("Modality") == "SEG":
            return [
                DicomSegment(
                    int(item.SegmentNumber),
                    str(item.SegmentLabel),
                    str(item.get("SegmentDescription", "")),
                )
                for item in file.SegmentSequence
                if item.SegmentNumber  # 0 is a label map's background.
            ]
        contoured = {
            roi.ReferencedROINumber for roi in file.ROIContourSequence if closed_contours(roi)
        }
        rois = [roi for roi in file.StructureSetROISequence if roi.ROINumber in contoured]
        return [DicomSegment(int(roi.ROINumber), str(roi.ROIName)) for roi in rois]


def read_author(path: Path) -> tuple[str, ...]:
    """Return the texts in a SEG or RTSTRUCT file that may name who drew it; raises BadFile."""
    with open_header(path, _AUTHOR_KEYWORDS) as (_, header):
        return tuple(str(header.get(keyword) or "") for keyword in _AUTHOR_KEYWORDS)


def read_segments(path: Path, scan: Scan, numbers: Set[int]) -> dict[int, Mask]:
    """Return some segments of a SEG or RTSTRUCT file by number, on the grid of `read_series`.

    If the scan is one of several volumes, what was drawn on the others is left out.

    Raises:
        Dropped: If the file is unusable, or a mask is where the series has no image.
    """
    slices = series_slices(scan)
    shape = (len(slices.nearest), *scan.geometry.shape[1:])
    parts: dict[int, list[Mask]] = {number: [] for number in numbers}
    num_planes = 0
    lost: Counter[int] = Counter()
    with _open_masks(path) as file:
        read_planes = _segment_planes if file.get("Modality") == "SEG" else _contour_planes
        frames = scan.frame_keys if VOLUME_MARK in scan.series_uid else None
        for plane in read_planes(file, scan.geometry, numbers, frames):
            num_planes += 1
            if plane.slice_index is None:
                lost[plane.number] += 1
                continue
            flat = Mask.of(plane.mask[None])
            # Each evenly spaced slice takes the nearest stored one, or stays empty in a gap.
            is_taken = (slices.nearest == plane.slice_index) & slices.is_covered
            for index in np.flatnonzero(is_taken).tolist():
                box = (slice(index, index + 1), *flat.box[1:])
                parts[plane.number].append(Mask(shape, box, flat.inside))
    # ASSUME: a structure on all slices, such as the couch, may go on beyond them (choice).
    num_slices = np.count_nonzero(slices.is_covered)
    if num_lost := sum(count for number, count in lost.items() if len(parts[number]) < num_slices):
        detail = (
            f"{num_lost} of {num_planes} segmented slices are missing in the series of images; "
            "check that all of its DICOM files are there"
        )
        raise Dropped("contours without image", detail)
    return {number: Mask.merge(shape, masks) for number, masks in parts.items()}


def read_segments_2d(path: Path, image: SliceHeader, numbers: Set[int]) -> dict[int, Mask]:
    """Return some segments of a SEG or RTSTRUCT file by number, on a 2D image or a loop's frame.

    Raises:
        Dropped: If the file is unusable, or doesn't fit the image.
    """
    frames = frame_keys([image])
    masks = {number: np.zeros(image.shape, bool) for number in numbers}
    with _open_masks(path) as file:
        is_seg = file.get("Modality") == "SEG"
        if is_cross_section(image) and not (is_seg and "FrameOfReferenceUID" not in file):
            read_planes = _segment_planes if is_seg else _contour_planes
            for plane in read_planes(file, _slice_geometry(image), numbers, frames):
                masks[plane.number] |= plane.mask & (plane.slice_index is not None)
        elif not is_seg:
            raise BadFile("mask on other planes", "it has contours, but its image has no position")
        elif (file.Rows, file.Columns) != image.shape:
            sizes = f"{file.Columns} x {file.Rows} pixels, but its image has {image.num_columns}"
            raise BadFile("other size", f"it has {sizes} x {image.num_rows}")
        else:
            for number, mask, _ in _segment_frames(file, numbers, frames):
                masks[number] |= mask
    return {number: Mask.of(mask[None]) for number, mask in masks.items()}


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
        numbers = {
            int(segment.SegmentNumber)
            for segment in seg.SegmentSequence
            if segment.SegmentAlgorithmType == "MANUAL"
        }
        planes = list(_segment_planes(seg, geometry, numbers))

    voxels_by_number = defaultdict(list)
    for plane in planes:
        if plane.slice_index is None:
            raise Dropped(
                "contours without image",
                f"the series lacks a slice on which the mask {path} was drawn; check that all of "
                "its DICOM files are there",
            )
        for row, column in np.argwhere(plane.mask):
            voxels_by_number[plane.number].append((plane.slice_index, row, column))
    return {number: np.array(voxels) for number, voxels in sorted(voxels_by_number.items())}


class _Plane(NamedTuple):
    """A structure's mask (y, x) in one slice. The index is None if the series has none there."""

    number: int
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


def _slice_geometry(image: SliceHeader) -> Geometry:
    right, down = perpendicular_directions(*np.reshape(image.orientation, (2, 3)))
    thickness_mm = image.slice_thickness_mm if image.slice_thickness_mm > 0 else 1.0
    return Geometry.regular(
        (1, *image.shape),
        (thickness_mm, *image.pixel_spacing_mm),
        np.array(image.position_lps_mm),
        np.column_stack([right, down, np.cross(right, down)]),
    )


def _counted_planes(file: Dataset, frames: Set[FrameKey] | None) -> dict[int, Iterator[bool]]:
    """Return for each segment whether its planes count, in their order; without frames, all."""
    counted: dict[int, Iterator[bool]] = defaultdict(lambda: itertools.repeat(True))
    if frames is not None:
        for number, planes in references_of(file).items():
            counted[number] = iter(are_on_frames(planes, frames))
    return counted


def _segment_planes(
    seg: Dataset, geometry: Geometry, wanted: Set[int], frames: Set[FrameKey] | None = None
) -> Iterator[_Plane]:
    """Yield the `_segment_frames` on a series' grid."""
    for number, mask, elements in _segment_frames(seg, wanted, frames):
        yield _move_to_grid(number, mask, _frame_points(elements), geometry)


def _segment_frames(
    seg: Dataset, wanted: Set[int], frames: Set[FrameKey] | None
) -> Iterator[tuple[int, BoolArray, FrameElements]]:
    """Yield the non-empty planes of the segments whose number is `wanted`, on an image's frames.

    A frame of a label map holds all segments, by number. Any other frame belongs to one segment.
    """
    described_numbers = [int(segment.SegmentNumber) for segment in seg.SegmentSequence]
    is_label_map = seg.SegmentationType == "LABELMAP"
    threshold = _MIN_INSIDE_SHARE * float(seg.get("MaximumFractionalValue") or 1)
    counted = _counted_planes(seg, frames)
    for frame in range(count_frames(seg)):
        elements = FrameElements(seg, frame)
        numbers = sorted(wanted) if is_label_map else [elements.get("ReferencedSegmentNumber")]
        if not set(numbers) <= set(described_numbers):
            raise BadFile("unreadable", f"its frame {frame + 1} belongs to no segment")
        wanted_numbers = [each for each in numbers if each in wanted and next(counted[each])]
        if not wanted_numbers:
            continue
        stored = _read_frame(seg, frame)
        for number in wanted_numbers:
            mask = stored == number if is_label_map else stored >= threshold
            if mask.any():
                yield number, mask, elements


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


def _frame_points(frame: FrameElements) -> FloatArray:
    """Return the LPS points of a frame's pixels (0, 0), (1, 0) and (0, 1)."""
    corner = frame.get("ImagePositionPatient")
    orientation = frame.get("ImageOrientationPatient")
    spacing_mm = frame.get("PixelSpacing")
    right, down = np.reshape(orientation, (2, 3))
    return np.array([corner, corner + down * spacing_mm[0], corner + right * spacing_mm[1]], float)


def _move_to_grid(
    number: int, mask: BoolArray, frame_points: FloatArray, geometry: Geometry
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
    if off_plane_mm > MAX_SLICE_OFFSET * geometry.spacing_mm[0]:
        raise BadFile("mask on other planes", "its slices aren't parallel to those of the series")
    slice_index = _slice_at(corner[0], geometry)

    # On the same grid, the steps are the identity and the corner is the pixel (0, 0).
    deviation_px = np.abs([*(to_series - np.eye(2)), corner_px]).max()
    if deviation_px < _SAME_GRID_PX and mask.shape == geometry.shape[1:]:
        return _Plane(number, slice_index, mask)
    to_frame = np.linalg.inv(to_series)
    share = scipy.ndimage.affine_transform(
        mask.astype(np.float32),
        matrix=to_frame,
        offset=-to_frame @ corner_px,
        output_shape=geometry.shape[1:],
        order=1,
        mode="grid-constant",
    )
    return _Plane(number, slice_index, share >= _MIN_INSIDE_SHARE)


def _contour_planes(
    rtstruct: Dataset, geometry: Geometry, wanted: Set[int], frames: Set[FrameKey] | None
) -> Iterator[_Plane]:
    """Yield the filled contours of an RTSTRUCT's ROIs with these numbers, slice by slice."""
    counted = _counted_planes(rtstruct, frames)
    for roi in rtstruct.ROIContourSequence:
        number = int(roi.ReferencedROINumber)
        if number not in wanted:
            continue
        masks: dict[int | None, BoolArray] = {}
        for contour in itertools.compress(closed_contours(roi), counted[number]):
            points = _to_grid(np.reshape(contour.ContourData, (-1, 3)), geometry)
            if np.ptp(points[:, 0]) > MAX_SLICE_OFFSET * geometry.spacing_mm[0]:
                raise BadFile("mask on other planes", "its contours aren't parallel to the slices")
            slice_index = _slice_at(points[0, 0], geometry)
            mask = masks.setdefault(slice_index, np.zeros(geometry.shape[1:], bool))
            _toggle_polygon(mask, points[:, 1:])
        for slice_index, mask in masks.items():
            yield _Plane(number, slice_index, mask)


def _toggle_polygon(mask: BoolArray, corners_px: FloatArray) -> None:
    """Invert a mask's pixels inside a polygon in place, so that a contour inside another is a hole.

    `mask` is (y, x), and `corners_px` is (corners, 2): row and column.
    """
    rows, columns = corners_px.T
    next_rows, next_columns = np.roll(corners_px, -1, axis=0).T
    first = max(int(np.ceil(rows.min())), 0)
    lines = np.arange(first, min(int(rows.max()) + 1, len(mask)))
    # A pixel is inside if an odd number of edges cross its row to the left of it.
    line, edge = np.nonzero((rows <= lines[:, None]) != (next_rows <= lines[:, None]))
    along_edge = (lines[line] - rows[edge]) / (next_rows - rows)[edge]
    crossing = columns[edge] + along_edge * (next_columns - columns)[edge]
    width = mask.shape[1]
    toggles = np.zeros((len(lines), width + 1), bool)
    np.logical_xor.at(toggles, (line, np.ceil(crossing).clip(0, width).astype(int)), True)
    mask[lines] ^= np.logical_xor.accumulate(toggles[:, :width], axis=1)


def _to_grid(points_lps_mm: ArrayLike, geometry: Geometry) -> FloatArray:
    """Convert LPS points (n, 3) to a series' coordinates, (n, 3), which mix two units.

    Column 0 is the position along the slices' normal [mm]. Columns 1 and 2 are the fractional row
    and column [pixels].
    """
    offsets_mm: FloatArray = np.asarray(points_lps_mm, float) - geometry.origin_lps_mm
    along_xyz_mm = offsets_mm @ geometry.direction
    points: FloatArray = along_xyz_mm[:, ::-1]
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
    if MAX_SLICE_OFFSET < offset < 0.5 - MAX_SLICE_OFFSET:
        detail = (
            f"its slices are offset from those of the series by {offset:.1f} of the slice spacing"
        )
        raise BadFile("mask on other slices", detail)
    return index if offset <= MAX_SLICE_OFFSET else None
