"""A user's series gets a valid SEG and SR with the mask in place, whatever its headers are like."""

import dataclasses
from pathlib import Path

import numpy as np
import pydicom
import pytest
from export_inputs import check_valid
from hospital_exports import EXPORTS, NODULE_LPS_MM, NODULE_RADIUS_MM, write_slices

from quorum.chest.series.opening import open_series
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.images.dicom.elements import FrameElements
from quorum.images.dicom_masks.exported_masks import MaskSize, NoduleMasks, Subject
from quorum.images.dicom_masks.seg import write_dicom
from quorum.images.dicom_masks.sources import scan_headers
from quorum.images.scans import Scan

pytestmark = pytest.mark.integration

BOX_VOX = 13
SUBJECTS = [Subject("model", "model", is_automatic=True)]


def nodule_in(scan: Scan, name: str = "finding-1") -> NoduleMasks:
    """Return the chest's nodule as a mask on a scan's grid."""
    start = np.rint(scan.geometry.lps_to_index(NODULE_LPS_MM)).astype(int) - BOX_VOX // 2
    mask = np.zeros((BOX_VOX,) * 3, bool)
    for index in np.ndindex(mask.shape):
        point_lps_mm = scan.geometry.index_to_lps(start + index)
        mask[index] = np.linalg.norm(point_lps_mm - NODULE_LPS_MM) < NODULE_RADIUS_MM
    size = MaskSize(volume_mm3=11500.0, long_axis_mm=28.0)  # of the ball, not measured
    return NoduleMasks(name, scan, mask[None], tuple(start), [size])


def write_nodule(series: Path, out_folder: Path) -> pydicom.Dataset:
    """Write the nodule's SEG and SR, check that both are valid, and return the SEG."""
    scan = open_series(series)
    out_folder.mkdir()
    assert write_dicom(scan_headers(scan), SUBJECTS, [nodule_in(scan)], out_folder) == []
    check_valid(out_folder, num_files=2)
    return pydicom.dcmread(out_folder / "finding-1.seg.dcm")


@pytest.mark.parametrize(
    ("kind", "meaning"), [("mass", "Mass"), ("indeterminate opacity", "Lesion")]
)
def test_a_mass_or_opacity_has_its_own_code_and_not_that_of_a_nodule(tmp_path, kind, meaning):
    scan = open_series(EXPORTS["prone_and_feet_first"].write(tmp_path / "series"))
    out_folder = tmp_path / "out"
    out_folder.mkdir()
    finding = dataclasses.replace(nodule_in(scan), kind=kind)
    assert write_dicom(scan_headers(scan), SUBJECTS, [finding], out_folder) == []
    check_valid(out_folder, num_files=2)
    for path in out_folder.iterdir():
        elements = pydicom.dcmread(path).iterall()
        meanings = {element.value for element in elements if element.keyword == "CodeMeaning"}
        assert meanings & {"Nodule", meaning} == {meaning}


def segmented_points(seg: pydicom.Dataset) -> FloatArray:
    """Return the LPS points (n, 3) of a SEG's pixels that are inside."""
    points = []
    for frame, mask in enumerate(seg.pixel_array):
        elements = FrameElements(seg, frame)
        corner = elements.get("ImagePositionPatient")
        orientation = elements.get("ImageOrientationPatient")
        spacing_mm = elements.get("PixelSpacing")
        # DICOM lists the direction to the right first; indices and spacing have the row first.
        down_and_right = np.reshape(orientation, (2, 3))[::-1]
        points.append(np.array(corner) + (np.argwhere(mask) * spacing_mm) @ down_and_right)
    return np.concatenate(points)


@pytest.mark.parametrize(
    "name", ["prone_and_feet_first", "decubitus", "coronal_series", "gantry_tilt", "two_spacings"]
)
def test_the_mask_lies_on_the_stored_slices(tmp_path, name):
    seg = write_nodule(EXPORTS[name].write(tmp_path / name), tmp_path / "out")
    distances_mm = np.linalg.norm(segmented_points(seg) - NODULE_LPS_MM, axis=1)
    assert distances_mm.max() == pytest.approx(NODULE_RADIUS_MM, abs=1.5)
    assert len(distances_mm) > 75, "the nodule fills 92 voxels of 5 mm"


def test_the_seg_of_a_multi_frame_file_refers_to_its_frames(tmp_path):
    path = EXPORTS["enhanced_multi_frame"].write(tmp_path / "series")
    source = pydicom.dcmread(path)
    seg = write_nodule(path, tmp_path / "out")
    (instance,) = seg.ReferencedSeriesSequence[0].ReferencedInstanceSequence
    assert instance.ReferencedSOPInstanceUID == source.SOPInstanceUID
    for groups in seg.PerFrameFunctionalGroupsSequence:
        reference = groups.DerivationImageSequence[0].SourceImageSequence[0]
        assert reference.ReferencedSOPInstanceUID == source.SOPInstanceUID
        source_groups = source.PerFrameFunctionalGroupsSequence[reference.ReferencedFrameNumber - 1]
        assert groups.PlanePositionSequence == source_groups.PlanePositionSequence


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "tags",
    [
        {"PatientSex": "U", "SliceThickness": None},
        {"SliceThickness": "", "PatientID": None, "StudyDate": None, "Modality": None},
        {"PatientBirthDate": "00000000", "PatientAge": "67", "StudyTime": "12:00:00"},
        {"AccessionNumber": "A" * 20, "StudyID": ["1", "2"], "PatientIdentityRemoved": "YES"},
        {"SpecificCharacterSet": "ISO_IR 100", "PatientName": "Müller^Zoë", "PatientSex": "Male"},
        {"LossyImageCompression": "01", "ReferringPhysicianName": "a^b^c^d^e^f^g"},
    ],
    ids=" ".join,
)
def test_odd_headers_give_valid_files(tmp_path, tags):
    write_slices(tmp_path / "series", heights_mm=range(-20, 61, 5), **tags)
    seg = write_nodule(tmp_path / "series", tmp_path / "out")
    assert seg.PatientName == tags.get("PatientName", "")


def test_a_series_without_its_study_has_no_seg(tmp_path):
    write_slices(tmp_path, heights_mm=[0, 5], StudyInstanceUID=None)
    with pytest.raises(InputError, match="no valid StudyInstanceUID"):
        scan_headers(open_series(tmp_path))


def test_a_file_that_cannot_be_made_leaves_the_others(tmp_path):
    write_slices(tmp_path / "series", heights_mm=range(-20, 61, 5))
    scan = open_series(tmp_path / "series")
    too_long = "finding-" + "9" * 64  # DICOM's long strings have at most 64 characters
    nodules = [nodule_in(scan, too_long), nodule_in(scan, "finding-2")]
    (failure,) = write_dicom(scan_headers(scan), SUBJECTS, nodules, tmp_path)
    assert failure.startswith(f"{too_long}.seg.dcm can't be made")
    check_valid(tmp_path, num_files=2)  # the other nodule's SEG, and the SR
