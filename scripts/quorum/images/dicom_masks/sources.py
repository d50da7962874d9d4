"""The slices that a SEG or SR refers to: valid headers, and masks on their pixels.

Hospital systems write values that DICOM doesn't allow, and leave out some that it requires. A file
that copies them is invalid too, so these headers hold only what is needed, and only if it is valid.
"""

import copy
import itertools
import json
import math
import re
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import scipy  # Loads its parts on first use.
from pydicom import config
from pydicom.datadict import dictionary_VR
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.uid import (
    CTImageStorage,
    ExplicitVRLittleEndian,
    SecondaryCaptureImageStorage,
    generate_uid,
)
from pydicom.valuerep import format_number_as_ds, validate_value

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import InputError, reading
from quorum.images.dicom.files import open_header
from quorum.images.dicom.frame_geometry import is_mosaic
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.images_2d import read_header_2d, split_frame_path
from quorum.images.dicom.series_geometry import perpendicular_directions
from quorum.images.even_slices import HALF_WAY_TOLERANCE
from quorum.images.geometry import Geometry, tight_box
from quorum.images.limits import FETCH_AGAIN, BadFile, is_uid
from quorum.images.resampling import highest_voxels
from quorum.images.scans import Scan

# They tie derived objects to their study, and can't be empty.
_UID_KEYWORDS = (
    "StudyInstanceUID",
    "SeriesInstanceUID",
    "FrameOfReferenceUID",
    "SOPClassUID",
    "SOPInstanceUID",
)
# Derived objects need them, even if empty.
_TYPE_2_KEYWORDS = (
    "PatientName",
    "PatientID",
    "PatientBirthDate",
    "StudyID",
    "StudyDate",
    "StudyTime",
    "AccessionNumber",
    "ReferringPhysicianName",
    "PositionReferenceIndicator",
)
_OPTIONAL_KEYWORDS = (
    "IssuerOfPatientID",
    "PatientAge",
    "StudyDescription",
    "Modality",
    "LossyImageCompression",
)
_SEX_CODES = {"F": "F", "FEMALE": "F", "M": "M", "MALE": "M", "O": "O"}
# PS3.5 section 6.2: at most five components in each spelling. pydicom doesn't check that.
_PERSON_NAME = re.compile(r"[^^=]*(\^[^^=]*){0,4}(=[^^=]*(\^[^^=]*){0,4})*")
_UTF_8 = "ISO_IR 192"
_MIN_INSIDE_SHARE = 0.5


def series_headers(header_rows: pd.DataFrame, series_uid: str) -> list[Dataset]:
    """Return a checked series' headers, one per slice in ascending z, as highdicom accepts them.

    Args:
        header_rows: The table `headers`.
        series_uid: The series.

    Raises:
        InputError: If the series isn't DICOM with one file per slice, or lacks its study's UIDs.
    """
    rows = header_rows[header_rows["series_uid"] == series_uid]
    if rows.empty:
        raise InputError(
            f"the series {series_uid} has no DICOM headers, which are needed to write its masks "
            "as DICOM",
            "a series that was read from DICOM files",
            "export the masks as NIfTI instead, by adding --format nifti",
        )
    rows = rows.sort_values("slice_index", kind="stable")
    stored_headers = [Dataset.from_json(json.loads(text)) for text in rows["header"]]
    if "ImagePositionPatient" not in stored_headers[0]:
        raise InputError(
            f"the series {series_uid} is an enhanced multi-frame file, for which this command "
            "can't write masks as DICOM",
            "a series with one DICOM file per slice",
            "export the masks as NIfTI instead, by adding --format nifti; or convert the series to "
            "one file per slice",
        )

    first_header = stored_headers[0]
    corners_lps_mm = np.array([stored.ImagePositionPatient for stored in stored_headers], float)
    spacing_mm = float(np.median(np.linalg.norm(np.diff(corners_lps_mm, axis=0), axis=1)))
    common = _valid_identity(first_header)
    _set_layout(
        common,
        shape=(first_header.Rows, first_header.Columns),
        orientation=first_header.ImageOrientationPatient,
        pixel_spacing_mm=first_header.PixelSpacing,
        thickness_mm=float(first_header.get("SliceThickness") or spacing_mm),
    )
    return [
        _slice_header(common, stored.SOPInstanceUID, stored.ImagePositionPatient)
        for stored in stored_headers
    ]


def scan_headers(scan: Scan) -> list[Dataset]:
    """Return the headers of the stored slices of a user's DICOM scan, as highdicom accepts them.

    A frame of a multi-frame file is treated as a slice of its own, whose SourceImageSequence names
    the frame. See `refer_to_frames`.

    Raises:
        InputError: If the files lack a UID that ties them to their study.
    """
    first_row = scan.first_row
    stored = _read_identity(Path(scan.root, first_row["path"]))
    common = _valid_identity(stored)
    # A series in a folder has the columns of the table `series_slices`, and no `info`.
    pixel_spacing_mm = first_row.get("pixel_spacing_mm")
    if pixel_spacing_mm is None:
        pixel_spacing_mm = (first_row["row_spacing_mm"], first_row["column_spacing_mm"])
    spacing_mm = scan.info.resolution_mm or scan.geometry.spacing_mm[0]
    _set_layout(
        common,
        shape=(int(first_row["num_rows"]), int(first_row["num_columns"])),
        orientation=first_row["orientation"],
        pixel_spacing_mm=pixel_spacing_mm,
        thickness_mm=scan.info.slice_thickness_mm or spacing_mm,
    )
    headers = []
    for row in scan.rows.itertuples():
        header = _slice_header(common, row.sop_instance_uid, row.position_lps_mm)
        if is_mosaic(stored):
            _make_single_slice(header, frame_number=None)
        elif pd.notna(row.frame_index):
            _make_single_slice(header, frame_number=int(row.frame_index) + 1)
        headers.append(header)
    return headers


def image_header(path: str) -> Dataset:
    """Return the header of a 2D DICOM image or a `frame_path`, like one of `scan_headers`.

    Only that of a lone slice has a position and a frame of reference.

    Raises:
        InputError: If the file lacks a UID that ties it to its study.
    """
    file, _ = split_frame_path(path)
    stored = _read_identity(Path(file))
    with reading(path, "a complete DICOM file", FETCH_AGAIN, BadFile):
        (image, *_), _ = read_header_2d(Path(path))
    if is_cross_section(image):
        common = _valid_identity(stored)
        _set_layout(
            common,
            shape=image.shape,
            orientation=image.orientation,
            pixel_spacing_mm=image.pixel_spacing_mm,
            thickness_mm=image.slice_thickness_mm if image.slice_thickness_mm > 0 else 1.0,
        )
        header = _slice_header(common, image.sop_instance_uid, image.position_lps_mm)
    else:
        header = _copy_of(_valid_identity(stored, has_position=False))
        header.Rows, header.Columns = image.shape
        if all(side_mm > 0 for side_mm in image.pixel_spacing_mm):
            header.PixelSpacing = _decimal_strings(image.pixel_spacing_mm)
    has_frames = "NumberOfFrames" in stored
    _make_single_slice(header, frame_number=(image.frame_index or 0) + 1 if has_frames else None)
    return header


def state_slice_step(seg: Dataset, sources: Sequence[Dataset], headers: Sequence[Dataset]) -> None:
    """Give a SEG its series' step between slices, in place. dcmqi builds its volume from that.

    highdicom infers it from the SEG's own slices, which may be a single one, or far apart.

    Args:
        seg: The SEG.
        sources: The slices that its masks lie on. If the steps vary, the smallest there counts.
        headers: All slices of the series.
    """
    normal = np.cross(*np.array(headers[0].ImageOrientationPatient, float).reshape(2, 3))
    source_mm, all_mm = (
        np.array([header.ImagePositionPatient for header in slices], float) @ normal
        for slices in (sources, headers)
    )
    distances_mm = np.abs(source_mm[:, None] - all_mm)
    steps_mm = distances_mm[distances_mm > 0]
    measures = seg.SharedFunctionalGroupsSequence[0].PixelMeasuresSequence[0]
    step_mm = steps_mm.min() if steps_mm.size else float(measures.SliceThickness)
    measures.SpacingBetweenSlices = f"{step_mm:.8g}"


def refer_to_frames(seg: Dataset, headers: Sequence[Dataset]) -> None:
    """Make a SEG of a multi-frame file refer to that file's frames, in place.

    `scan_headers` presents each frame to highdicom as a made-up slice. This replaces the SEG's
    references to those slices. For a series of single slices, it does nothing.
    """
    # By a made-up slice's UID, the reference to its real file and frame.
    frames = {
        header.SOPInstanceUID: header.SourceImageSequence[0]
        for header in headers
        if "SourceImageSequence" in header
    }
    if not frames:
        return
    references = list(seg.SourceImageSequence)
    for groups in [*seg.SharedFunctionalGroupsSequence, *seg.PerFrameFunctionalGroupsSequence]:
        for derivation in groups.get("DerivationImageSequence", []):
            references += derivation.SourceImageSequence
    for reference in references:
        reference.update(frames.get(reference.ReferencedSOPInstanceUID, {}))
    seg.ReferencedSeriesSequence[0].ReferencedInstanceSequence = [
        _reference_to(file) for file in stored_files(headers)
    ]


def stored_files(headers: Sequence[Dataset]) -> list[Dataset]:
    """Return one header per file that holds the slices; frames of one file share a header."""
    files = {}
    for header in headers:
        file = header
        # Only a made-up slice for a frame has this sequence. Its one item names the real file.
        for frame in header.get("SourceImageSequence", []):
            file = _copy_of(header)
            file.SOPClassUID = frame.ReferencedSOPClassUID
            file.SOPInstanceUID = frame.ReferencedSOPInstanceUID
        files[file.SOPInstanceUID] = file
    return list(files.values())


def slice_reference(header: Dataset) -> Dataset:
    """Return the item that names a slice's file, and its frame if the file has several."""
    if "SourceImageSequence" in header:
        frame: Dataset = header.SourceImageSequence[0]
        return frame
    return _reference_to(header)


def on_stored_slice(masks: Array, geometry: Geometry, header: Dataset) -> Array:
    """Resample 3D masks onto the pixels of one DICOM slice, which may have any orientation.

    If the slice's pixels coincide with voxels of the masks, their values are unchanged.

    Args:
        masks: (subjects, z, y, x). Floats are probabilities, and stay floats.
        geometry: Where the masks are in the patient.
        header: The slice's header, with its position, orientation and size.

    Returns:
        (subjects, rows, columns).
    """
    corner_lps_mm = np.array(header.ImagePositionPatient, float)
    right, down = np.array(header.ImageOrientationPatient, float).reshape(2, 3)
    row_mm, column_mm = np.array(header.PixelSpacing, float)
    # The first pixel, and the steps to the next row and column, in the masks' voxels (z, y, x).
    corner = geometry.lps_to_index(corner_lps_mm)
    row_step = geometry.lps_to_index(corner_lps_mm + row_mm * down) - corner
    column_step = geometry.lps_to_index(corner_lps_mm + column_mm * right) - corner
    steps = np.column_stack([row_step, column_step])

    is_soft = masks.dtype.kind == "f"
    stored = np.zeros((len(masks), header.Rows, header.Columns), np.float32 if is_soft else bool)
    # Stop early if the slice lies before or behind the masks. This is judged by its first pixel,
    # along the masks' axis that is nearest to the slice's normal.
    normal_axis = int(np.argmax(np.abs(np.cross(row_step, column_step))))
    if not -1 < corner[normal_axis] < masks.shape[1 + normal_axis]:
        return stored

    # Interpolation would give a slice that is half-way between two planes the union of their masks.
    is_half_way = abs(corner[normal_axis] % 1 - 0.5) <= HALF_WAY_TOLERANCE
    is_parallel = (np.abs(steps[normal_axis]) @ stored.shape[1:]) < 0.5
    if is_half_way and is_parallel and not is_soft:
        below = int(np.floor(corner[normal_axis]))
        masks = np.stack([_half_way_plane(mask, normal_axis, below) for mask in masks])
        corner[normal_axis] = 0
        steps[normal_axis] = 0

    # Only the pixels around the masks' box are interpolated. Its 8 corners are taken one voxel
    # outside the masks, as far as interpolation reaches, and projected to (row, column).
    box_corners = np.array(list(itertools.product(*[(-1, side) for side in masks.shape[1:]])))
    box_corners_px = (box_corners - corner) @ np.linalg.pinv(steps).T
    start_px = np.floor(box_corners_px.min(axis=0)).astype(int).clip(0, stored.shape[1:])
    stop_px = np.ceil(box_corners_px.max(axis=0)).astype(int).clip(0, stored.shape[1:])
    for subject, mask in enumerate(masks):
        # The output is a volume of one slice: pixel (0, row, column) is read from the voxel
        # offset + row * row_step + column * column_step.
        inside_share = scipy.ndimage.affine_transform(
            mask.astype(np.float32),
            matrix=np.column_stack([np.zeros(3), steps]),
            offset=corner + steps @ start_px,
            output_shape=(1, *(stop_px - start_px)),
            order=1,
            mode="grid-constant",
        )
        box = (subject, slice(start_px[0], stop_px[0]), slice(start_px[1], stop_px[1]))
        stored[box] = inside_share[0] if is_soft else inside_share[0] >= _MIN_INSIDE_SHARE
    return stored


def _half_way_plane(mask: Array, axis: int, below: int) -> BoolArray:
    """Return the shape half-way between a mask's plane `below` and the next, as a volume of one.

    It has the pixels of both planes, and the inner half of those that only one has. Taking either
    plane instead would move the whole mask by half a step.
    """
    neighbours = [index for index in (below, below + 1) if 0 <= index < mask.shape[axis]]
    counts = np.count_nonzero(mask.take(neighbours, axis), axis=axis)
    in_both, in_one = counts == 2, counts == 1
    if in_one.any():
        box = tight_box(counts, margin=0)
        depth = scipy.ndimage.distance_transform_edt(np.pad(counts[box], 1))[1:-1, 1:-1]
        if in_both.any():
            depth /= depth + scipy.ndimage.distance_transform_edt(~in_both[box])
        in_both[box] |= highest_voxels(depth * in_one[box], math.ceil(in_one.sum() / 2))
    return np.expand_dims(in_both, axis)


def _read_identity(path: Path) -> Dataset:
    keywords = (*_UID_KEYWORDS, *_TYPE_2_KEYWORDS, *_OPTIONAL_KEYWORDS)
    with (
        reading(path, "a complete DICOM file", FETCH_AGAIN, BadFile),
        open_header(path, (*keywords, "PatientSex", "ImageType", "NumberOfFrames")) as (_, stored),
    ):
        # Parses each element now, so that a damaged one fails here.
        for keyword in keywords:
            stored.get(keyword)
        return stored


def _valid_identity(stored: Dataset, *, has_position: bool = True) -> Dataset:
    """Return a new header with the valid attributes of patient, study and series in `stored`.

    An invalid value is left empty if DICOM requires the attribute, and is otherwise left out. A
    missing or invalid UID raises an `InputError`.
    """
    header = Dataset()
    header.SpecificCharacterSet = _UTF_8
    for keyword in _UID_KEYWORDS:
        if has_position or keyword != "FrameOfReferenceUID":
            setattr(header, keyword, _checked_uid(stored.get(keyword), keyword))
    for keyword in _TYPE_2_KEYWORDS:
        setattr(header, keyword, _valid_text(stored, keyword))
    for keyword in _OPTIONAL_KEYWORDS:
        if text := _valid_text(stored, keyword):
            setattr(header, keyword, text)
    header.PatientSex = _SEX_CODES.get(str(stored.get("PatientSex")).strip().upper(), "")
    return header


def _checked_uid(uid: object, keyword: str) -> str:
    if not is_uid(uid):
        raise InputError(
            "the masks can't be written as DICOM, because the image files that they must refer to "
            f"have no valid {keyword}",
            "DICOM images that still have their UIDs",
            "export the series again from your PACS or anonymiser, without removing its UIDs",
        )
    return str(uid)


def _valid_text(stored: Dataset, keyword: str) -> str:
    """Return an attribute's text; "" if it is missing, or isn't one valid value."""
    if keyword not in stored or stored[keyword].VM != 1:
        return ""
    text = str(stored[keyword].value)
    if dictionary_VR(keyword) == "PN" and not _PERSON_NAME.fullmatch(text):
        return ""
    try:
        validate_value(dictionary_VR(keyword), text, config.RAISE)
    except ValueError:
        return ""
    return text


def _set_layout(
    header: Dataset,
    *,
    shape: tuple[int, int],
    orientation: Sequence[float],
    pixel_spacing_mm: Sequence[float],
    thickness_mm: float,
) -> None:
    """Set the size and direction that the slices of a series share."""
    right, down = perpendicular_directions(*np.array(orientation, float).reshape(2, 3))
    header.Rows, header.Columns = shape
    header.ImageOrientationPatient = _decimal_strings([*right, *down])
    header.PixelSpacing = _decimal_strings(pixel_spacing_mm)
    header.SliceThickness = format_number_as_ds(thickness_mm)


def _slice_header(common: Dataset, instance_uid: str, corner_lps_mm: Sequence[float]) -> Dataset:
    header = _copy_of(common)
    header.SOPInstanceUID = _checked_uid(instance_uid, "SOPInstanceUID")
    header.ImagePositionPatient = _decimal_strings(corner_lps_mm)
    return header


def _copy_of(header: Dataset) -> Dataset:
    """Return a header whose attributes can be set without changing the original."""
    duplicate = Dataset({element.tag: copy.copy(element) for element in header})
    duplicate.file_meta = FileMetaDataset()
    duplicate.file_meta.TransferSyntaxUID = ExplicitVRLittleEndian
    return duplicate


def _make_single_slice(header: Dataset, frame_number: int | None) -> None:
    """Turn a multi-frame file's header, in place, into that of a made-up single slice.

    Its `SourceImageSequence` names the real file, and the frame if that has a number.
    """
    frame = _reference_to(header)
    if frame_number:
        frame.ReferencedFrameNumber = frame_number
    header.SourceImageSequence = [frame]
    has_position = "ImagePositionPatient" in header
    header.SOPClassUID = CTImageStorage if has_position else SecondaryCaptureImageStorage
    header.SOPInstanceUID = generate_uid(prefix=None)


def _reference_to(header: Dataset) -> Dataset:
    reference = Dataset()
    reference.ReferencedSOPClassUID = header.SOPClassUID
    reference.ReferencedSOPInstanceUID = header.SOPInstanceUID
    return reference


def _decimal_strings(numbers: Sequence[float]) -> list[str]:
    return [format_number_as_ds(float(number)) for number in numbers]
