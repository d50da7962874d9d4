"""Unevenly spaced slices: images at their true positions, and masks with their true volumes."""

import numpy as np
import pydicom
import pytest
import SimpleITK as sitk
from dicom_factory import edit, write_enhanced, write_series
from image_folders import make_seg

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.grids import labels_on_grid
from quorum.cases.label_files import read_labels
from quorum.cases.reading import read_grid
from quorum.cases.writing import MaskWriter, NewMask
from quorum.chest.series.opening import open_series
from quorum.images.dicom_masks.reading import read_segments
from quorum.images.geometry import Geometry, GridAxis
from quorum.images.legend import Legend, Structure
from quorum.images.local_files import read_index
from quorum.images.orientation import slice_axis
from quorum.images.resampling import resample_mask, voxel_volumes_mm3
from quorum.images.scans import ScanIndex, read_cube
from quorum.images.whole_series import read_series

UID = "1.2.826.0.1.3680043.8.498.7"
SHAPE = (12, 16)
HU_PER_MM = 10
STEPS_MM = {
    "2.5 and 5": [2.5] * 16 + [5] * 8,
    "5 and 2.5": [5] * 12 + [2.5] * 10,
    "3 and 5": [3] * 12 + [5] * 8,
    "1 and 3": [1] * 20 + [3] * 10,
    "three steps": [2] * 8 + [5] * 6 + [10] * 5,
    "head": [4] * 8 + [1] + [7] * 8,
}


def positions_mm(steps_mm):
    return np.cumsum([0.0, *steps_mm])


def write_ramp(folder, z_mm, **changes):
    """Write a series whose values are `HU_PER_MM` times their z."""
    pixels = [np.full(SHAPE, round(HU_PER_MM * z), np.int16) for z in z_mm]
    uids = {"SeriesInstanceUID": UID, "StudyInstanceUID": "1.2.3", "FrameOfReferenceUID": "1.2.4"}
    return write_series(folder, z_mm, pixels, RescaleIntercept=0, **uids, **changes)


def open_scan(folder):
    files = read_index(folder).files
    return ScanIndex(files=files, root=folder).scan(files["series_uid"].iloc[0])


def z_of(geometry):
    return np.array([geometry.index_to_lps((k, 0, 0))[2] for k in range(geometry.shape[0])])


def on_slices(num_slices, slices):
    """Return a mask of 20 pixels on some slices."""
    mask = np.zeros((num_slices, *SHAPE), np.uint8)
    mask[slices, 2:6, 3:8] = 1
    return mask


def length_mm(mask, geometry):
    """Return the volume of a mask from `on_slices`, over its area."""
    return mask.sum() / 20 * geometry.spacing_mm[0]


@pytest.mark.parametrize("name", STEPS_MM)
@pytest.mark.parametrize(("order", "modality"), [(1, "CT"), (-1, "MR")])
def test_values_are_interpolated_between_their_true_positions(tmp_path, name, order, modality):
    z_mm = positions_mm(STEPS_MM[name])
    write_ramp(tmp_path, z_mm[::order], Modality=modality)
    scan = open_scan(tmp_path)
    values, coverage, geometry = read_series(scan)
    assert coverage.all()
    assert values[:, 0, 0] == pytest.approx(HU_PER_MM * z_of(geometry).clip(0, z_mm[-1]))
    assert f"{min(STEPS_MM[name])} to {max(STEPS_MM[name])} mm apart" in scan.repairs


def test_the_frames_of_an_enhanced_file_may_be_uneven(tmp_path):
    write_enhanced(tmp_path / "ct", [0, 2, 4, 6, 12, 18])
    _, coverage, geometry = read_series(open_scan(tmp_path))
    assert coverage.all()
    assert z_of(geometry).tolist() == list(range(0, 21, 2))


@pytest.mark.parametrize(
    ("median_mm", "step_mm", "is_gap"),
    [(1, 10, False), (1, 10.5, True), (8, 12, False), (8, 12.5, True)],
)
def test_training_and_the_ct_reader_have_one_rule_for_gaps(tmp_path, median_mm, step_mm, is_gap):
    z_mm = positions_mm([median_mm] * 10 + [step_mm] + [median_mm] * 10)
    pixels = np.full((len(z_mm), 64, 64), -1000, np.int16)
    pixels[:, 16:48, 16:48] = 0
    write_series(tmp_path, z_mm, pixels, PixelSpacing=[4, 4])
    scan = open_scan(tmp_path)
    assert ("left uncovered" in scan.repairs) == is_gap
    assert read_series(scan).coverage.all() != is_gap
    assert ("are missing" in open_series(tmp_path).repairs) == is_gap


def test_rounded_positions_are_even(tmp_path):
    write_ramp(tmp_path, (0.625 * np.arange(41)).round(1))
    scan = open_scan(tmp_path)
    _, coverage, geometry = read_series(scan)
    assert (geometry.shape[0], geometry.spacing_mm[0], scan.repairs) == (41, 0.625, None)
    assert coverage.all()


@pytest.mark.parametrize("name", STEPS_MM)
@pytest.mark.parametrize("slices", [np.s_[-3:-2], np.s_[-4:], np.s_[:3]])
def test_a_seg_has_the_volume_of_its_slices_extents(tmp_path, name, slices):
    steps_mm = STEPS_MM[name]
    paths = write_ramp(tmp_path / "ct", positions_mm(steps_mm))
    drawn = on_slices(len(paths), slices)
    make_seg(paths, drawn).save_as(tmp_path / "mask.dcm")
    scan = open_scan(tmp_path / "ct")
    mask = read_segments(tmp_path / "mask.dcm", scan, {1})[1].to_array()
    true_mm = drawn.any(axis=(1, 2)).sum() * steps_mm[-1 if slices.start else 0]
    assert length_mm(mask, read_series(scan).geometry) == pytest.approx(true_mm, rel=0.05)


@pytest.mark.parametrize("file_format", ["SEG", "RTSTRUCT"])
@pytest.mark.parametrize("steps_mm", [STEPS_MM["3 and 5"], [2] * 10 + [3] + [2] * 10])
def test_a_mask_returns_to_the_slices_that_it_was_drawn_on(tmp_path, file_format, steps_mm):
    paths = write_ramp(tmp_path / "ct", positions_mm(steps_mm))
    drawn = on_slices(len(paths), np.s_[8:16])
    drawn[13, 2] = 0
    make_seg(paths, drawn).save_as(tmp_path / "drawn.dcm")
    scan = open_scan(tmp_path / "ct")
    mask = read_segments(tmp_path / "drawn.dcm", scan, {1})[1]

    organ = Structure("organ")
    grid = read_series(scan).geometry
    writer = MaskWriter("written", Legend(structures=(organ,)), grid, file_format, scan)
    writer.write_masks(tmp_path, [NewMask.of(organ, mask)], "copied")
    written = pydicom.dcmread(tmp_path / "written.dcm")
    if file_format == "SEG":
        assert written.NumberOfFrames == 8
    else:
        assert len(written.ROIContourSequence[0].ContourSequence) == 8
    read_again = read_segments(tmp_path / "written.dcm", scan, {1})[1]
    assert np.array_equal(read_again.to_array(), mask.to_array())


@pytest.mark.parametrize("lean", [0, 0.35])
@pytest.mark.parametrize("orientation", ["LPS", "RAI"])
def test_a_nifti_mask_with_a_plane_per_file_lies_where_the_seg_does(tmp_path, lean, orientation):
    """ITK gives such a mask the mean step, and no tilt. Here, a tilt shifts by whole pixels."""
    z_mm = positions_mm([2] * 10 + [6] * 8)
    paths = write_ramp(tmp_path / "ct", z_mm)
    for path, z in zip(paths, z_mm, strict=True):
        edit(path, ImagePositionPatient=[-20, round(-30 + lean * z, 3), z])
    drawn = on_slices(len(paths), np.s_[8:13])
    make_seg(paths, drawn).save_as(tmp_path / "mask.dcm")
    image = sitk.GetImageFromArray(drawn)
    image.SetOrigin((-20, -30, 0))
    image.SetSpacing((0.7, 0.7, np.diff(z_mm).mean()))
    path = str(tmp_path / "mask.nii.gz")
    sitk.WriteImage(sitk.DICOMOrient(image, orientation), path)

    scan = open_scan(tmp_path / "ct")
    grid = read_grid(FolderCase("case", "patient", images=(UID,)), [scan])
    (labels,), _ = labels_on_grid(read_labels(MaskSource(path)), path, grid)
    assert length_mm(labels, grid.geometry) == 2 + 2 + 4 + 6 + 6
    assert np.array_equal(labels, read_segments(tmp_path / "mask.dcm", scan, {1})[1].to_array())


def test_a_sagittal_stack_keeps_slices_that_are_thicker_than_its_pixels(tmp_path):
    x_mm = positions_mm(STEPS_MM["3 and 5"])
    paths = write_ramp(tmp_path, x_mm, Modality="MR", ImageOrientationPatient=[0, 1, 0, 0, 0, -1])
    for path, x in zip(paths, x_mm, strict=True):
        edit(path, ImagePositionPatient=[x, 0, 0])
    _, coverage, geometry = read_series(open_scan(tmp_path))
    assert coverage.all()
    assert slice_axis(geometry) == 0


def test_a_cube_is_interpolated_between_thick_slices_of_a_mostly_thin_series(tmp_path):
    write_ramp(tmp_path, positions_mm([0.5] * 20 + [5] * 6))
    cube = Geometry.regular((8, 4, 4), (1, 1, 1), origin_lps_mm=(-18, -28, 17))
    image, coverage = read_cube(open_scan(tmp_path), cube)
    assert coverage.all()
    assert image[:, 0, 0].tolist() == list(range(170, 250, 10))


def test_a_mask_keeps_its_volume_on_thick_slices_of_a_mostly_thin_series():
    cube = Geometry.regular((40, 12, 12), (1, 1, 1))
    mask = np.zeros(cube.shape, bool)
    mask[18:30, 3:9, 3:9] = True
    axis_z = GridAxis.uneven(positions_mm([1] * 10 + [4] * 7))
    series = Geometry((axis_z, *cube.axes[1:]), cube.origin_lps_mm, cube.direction)
    resampled = resample_mask(mask, cube, series)
    assert (resampled * voxel_volumes_mm3(series)).sum() == mask.sum()
