"""mask.nii.gz lies on its scan voxel by voxel, as ITK reads both."""

from types import SimpleNamespace

import nibabel
import numpy as np
import pytest
import SimpleITK as sitk
from chest_factory import NODULE_LPS_MM, write_chest
from dicom_factory import write_series

from quorum.chest.series.opening import open_series
from quorum.images.geometry import Geometry
from quorum_ct_reader.outputs.mask import write_mask


def cube_at(center_lps_mm, rank: int, side_mm: int = 15) -> SimpleNamespace:
    """Return a finding whose mask is a cube."""
    mask = np.ones((side_mm,) * 3, bool)
    grid = Geometry.regular(mask.shape, (1, 1, 1), np.subtract(center_lps_mm, (side_mm - 1) / 2))
    return SimpleNamespace(rank=rank, segmentation=SimpleNamespace(mask=mask, geometry=grid))


def centers_by_label(mask_path, image: sitk.Image) -> dict[int, tuple[float, ...]]:
    """Return the labels' centres (LPS). ITK raises an error unless the grids are the same."""
    statistics = sitk.LabelIntensityStatisticsImageFilter()
    statistics.Execute(sitk.ReadImage(mask_path), image)
    return {label: statistics.GetCentroid(label) for label in statistics.GetLabels()}


@pytest.mark.parametrize("axes", ["LPS", "RAS", "LPI", "PIL"])
def test_the_labels_are_the_ranks_on_the_grid_of_a_volume(tmp_path, axes):
    path = write_chest(tmp_path / "chest.nii")
    image = sitk.DICOMOrient(sitk.ReadImage(path), axes)
    sitk.WriteImage(image, path)
    unsegmented = SimpleNamespace(rank=2, segmentation=None)
    findings = [cube_at(NODULE_LPS_MM, 1), unsegmented, cube_at((-60, 20, 35), 3)]
    write_mask(tmp_path / "mask.nii.gz", findings, open_series(path))
    assert centers_by_label(tmp_path / "mask.nii.gz", image) == {
        1: pytest.approx(NODULE_LPS_MM),
        3: pytest.approx((-60, 20, 35)),
    }


@pytest.mark.parametrize(("right", "down"), [(1, 1), (-1, -1), (-1, 1)])
def test_the_mask_has_the_grid_of_a_dicom_series(tmp_path, right, down):
    series = tmp_path / "series"
    pixels = np.random.default_rng(0).integers(0, 1000, (12, 24, 24), np.int16)
    write_series(series, range(12), pixels, ImageOrientationPatient=[right, 0, 0, 0, down, 0])
    image = sitk.ReadImage(sitk.ImageSeriesReader.GetGDCMSeriesFileNames(str(series)))
    center_lps_mm = image.TransformIndexToPhysicalPoint((6, 15, 3))
    write_mask(tmp_path / "mask.nii.gz", [cube_at(center_lps_mm, 1, 3)], open_series(series))
    centers = centers_by_label(tmp_path / "mask.nii.gz", image)
    assert centers == {1: pytest.approx(center_lps_mm, abs=0.3)}


def test_a_scan_without_findings_gets_an_empty_mask(tmp_path):
    path = write_chest(tmp_path / "chest.nii")
    write_mask(tmp_path / "mask.nii.gz", [], open_series(path))
    assert centers_by_label(tmp_path / "mask.nii.gz", sitk.ReadImage(path)) == {}


def test_the_mask_keeps_both_forms_of_a_scan_in_which_they_disagree(tmp_path):
    chest = nibabel.load(write_chest(tmp_path / "chest.nii"))
    chest.header.set_sform(np.eye(4), code=1)
    path = tmp_path / "forms.nii"
    nibabel.save(nibabel.Nifti1Image(chest.dataobj, None, chest.header), path)
    write_mask(tmp_path / "mask.nii.gz", [cube_at(NODULE_LPS_MM, 1)], open_series(path))
    image = sitk.ReadImage(path)
    index = sitk.ReadImage(tmp_path / "chest.nii").TransformPhysicalPointToContinuousIndex(
        NODULE_LPS_MM
    )
    expected = image.TransformContinuousIndexToPhysicalPoint(index)
    assert centers_by_label(tmp_path / "mask.nii.gz", image) == {1: pytest.approx(expected)}
    assert np.array_equal(nibabel.load(tmp_path / "mask.nii.gz").affine, np.eye(4))
