"""Where a file's frames are in the patient, and how large their pixels are."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from pydicom import uid
from pydicom.dataset import Dataset

from quorum.images.dicom.elements import FrameElements, as_number, value_of
from quorum.images.dicom.limits import count_frames
from quorum.images.dicom.vendors import mosaic_layout
from quorum.images.limits import BadFile

GEOMETRY_KEYWORDS = (
    "ImagePositionPatient",
    "ImageOrientationPatient",
    "PixelSpacing",
    "ImagerPixelSpacing",
    "EstimatedRadiographicMagnificationFactor",
    "NominalScannedPixelSpacing",
    "ImagePlanePixelSpacing",
    "SequenceOfUltrasoundRegions",
    "SliceThickness",
    "SpacingBetweenSlices",
    "DetectorInformationSequence",
)
"""What must be read of a header for `frame_planes`."""

_UNKNOWN_SPACING = (math.nan, math.nan)
# The codes of a region that is a 2D image, and of the unit cm (PS3.3 C.8.5.5.1).
_REGION_2D = 1
_UNIT_CM = 3
_MM_PER_CM = 10
# Regions whose pixel sizes differ by less than this share have the same zoom.
_MAX_ZOOM_DIFFERENCE = 0.01
# ASSUME: no X-ray is magnified more than five times (choice; mammography reaches two).
_MAX_MAGNIFICATION = 5
_MAX_TILES = 1024


class FramePlane(NamedTuple):
    """A frame's pixels in the patient, as in `SliceHeader`. What is unknown is nan."""

    shape: tuple[int, int]
    position_lps_mm: tuple[float, ...]
    orientation: tuple[float, ...]
    pixel_spacing_mm: tuple[float, ...]


def frame_planes(frames: Sequence[FrameElements], shape: tuple[int, int]) -> list[FramePlane]:
    """Return the plane of each frame of a file or, for a Siemens mosaic, of each of its tiles.

    Raises:
        BadFile: If a mosaic doesn't say how it is divided.
    """
    first = frames[0]
    image_type = first.texts("ImageType")
    planes = [_stated_plane(frame, shape) for frame in frames]
    if is_mosaic(first.header):
        return _tiles(first, planes[0])
    if "RECON TOMO" in image_type and first.get("DetectorInformationSequence"):
        return _spect_slices(first, planes)
    if first.get("SOPClassUID") == uid.BreastTomosynthesisImageStorage:
        return _on_one_grid(planes)
    return planes


def is_mosaic(header: Dataset) -> bool:
    """Return whether a file's only frame shows a volume's slices side by side."""
    return "MOSAIC" in str(value_of(header, "ImageType")) and count_frames(header) == 1


def _stated_plane(frame: FrameElements, shape: tuple[int, int]) -> FramePlane:
    # A 3D ultrasound may only have positions within its own volume.
    space = "Patient" if frame.get("ImagePositionPatient") else "Volume"
    return FramePlane(
        shape=shape,
        position_lps_mm=frame.numbers(f"ImagePosition{space}", 3),
        orientation=frame.numbers(f"ImageOrientation{space}", 6),
        pixel_spacing_mm=_pixel_spacing_mm(frame),
    )


def _pixel_spacing_mm(frame: FrameElements) -> tuple[float, ...]:
    """Return the first possible pixel size, from the most to the least calibrated (PS3.3 10.7)."""
    magnification = frame.number("EstimatedRadiographicMagnificationFactor")
    if not 1 <= magnification <= _MAX_MAGNIFICATION:
        magnification = 1
    on_detector_mm = frame.numbers("ImagerPixelSpacing", 2)
    stated_mm = frame.numbers("PixelSpacing", 2)
    candidates = (
        _ultrasound_spacing_mm(frame.get("SequenceOfUltrasoundRegions") or ()),
        # One that repeats the detector's wasn't calibrated.
        _UNKNOWN_SPACING if stated_mm == on_detector_mm else stated_mm,
        tuple(side_mm / magnification for side_mm in on_detector_mm),
        frame.numbers("NominalScannedPixelSpacing", 2),
        frame.numbers("ImagePlanePixelSpacing", 2),
    )
    return next(filter(_is_possible, candidates), _UNKNOWN_SPACING)


def _is_possible(spacing_mm: Sequence[float]) -> bool:
    return all(side_mm > 0 for side_mm in spacing_mm)


def _ultrasound_spacing_mm(regions: Sequence[Dataset]) -> tuple[float, ...]:
    """Return the pixel size of an ultrasound's 2D regions; nan if they have several zooms."""
    spacings_mm = []
    for region in regions:
        units = {value_of(region, f"PhysicalUnits{axis}Direction") == _UNIT_CM for axis in "YX"}
        deltas_cm = (as_number(value_of(region, f"PhysicalDelta{axis}")) for axis in "YX")
        spacing_mm = tuple(round(_MM_PER_CM * abs(delta_cm), 9) for delta_cm in deltas_cm)
        is_image = value_of(region, "RegionSpatialFormat") == _REGION_2D and all(units)
        if is_image and _is_possible(spacing_mm):
            spacings_mm.append(spacing_mm)
    if spacings_mm and np.allclose(spacings_mm, spacings_mm[0], rtol=_MAX_ZOOM_DIFFERENCE):
        return spacings_mm[0]
    return _UNKNOWN_SPACING


def _tiles(frame: FrameElements, mosaic: FramePlane) -> list[FramePlane]:
    """Return a mosaic's slices. Source: https://nipy.org/nibabel/dicom/dicom_mosaic.html."""
    num_slices, stated_normal = mosaic_layout(frame)
    per_side = math.ceil(math.sqrt(num_slices)) if 1 <= num_slices <= _MAX_TILES else 0
    if not per_side or any(length % per_side for length in mosaic.shape):
        raise BadFile(
            "mosaic",
            "it is a Siemens mosaic, but lacks the private element with its number of slices, "
            "which anonymisers may remove; export it with its private elements",
        )
    num_rows, num_columns = (length // per_side for length in mosaic.shape)
    right, down = np.reshape(mosaic.orientation, (2, 3))
    # The stated position is that of a slice as large as the whole mosaic, with the same centre.
    margins_mm = np.subtract(mosaic.shape, (num_rows, num_columns)) / 2 * mosaic.pixel_spacing_mm
    first_mm = mosaic.position_lps_mm + margins_mm @ np.array([down, right])
    normal = np.cross(right, down)
    if normal @ stated_normal < 0:
        normal = -normal
    step_mm = abs(frame.number("SpacingBetweenSlices", 0)) or frame.number("SliceThickness")
    tile = mosaic._replace(shape=(num_rows, num_columns))
    return [
        tile._replace(position_lps_mm=tuple((first_mm + index * step_mm * normal).tolist()))
        for index in range(int(num_slices))
    ]


def _spect_slices(frame: FrameElements, planes: Sequence[FramePlane]) -> list[FramePlane]:
    """Return the slices of a SPECT, of which only the first has a position (PS3.3 C.8.4.15)."""
    detector = FrameElements(frame.get("DetectorInformationSequence")[0])
    orientation = detector.numbers("ImageOrientationPatient", 6)
    first_mm = detector.numbers("ImagePositionPatient", 3)
    step_mm = frame.number("SpacingBetweenSlices") * np.cross(orientation[:3], orientation[3:])
    return [
        plane._replace(
            position_lps_mm=tuple((first_mm + index * step_mm).tolist()), orientation=orientation
        )
        for index, plane in enumerate(planes)
    ]


def _on_one_grid(planes: list[FramePlane]) -> list[FramePlane]:
    """Return a tomosynthesis on the grid of its middle slice, if its pixels grow along the beam."""
    middle = planes[len(planes) // 2]
    if all(plane.pixel_spacing_mm == middle.pixel_spacing_mm for plane in planes):
        return planes
    normal = np.cross(middle.orientation[:3], middle.orientation[3:])
    offsets_mm = np.subtract([plane.position_lps_mm for plane in planes], middle.position_lps_mm)
    positions_mm = middle.position_lps_mm + np.outer(offsets_mm @ normal, normal)
    return [middle._replace(position_lps_mm=tuple(each)) for each in positions_mm.tolist()]
