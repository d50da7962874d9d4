"""Corrected masks become the nodules that a detector learns."""

import nibabel
import numpy as np
import pytest
import SimpleITK as sitk
from chest_factory import write_chest
from lung_samples import read

from quorum.core.errors import Dropped, InputError
from quorum.data.samples.source import DATASETS


@pytest.fixture
def source(tmp_path):
    """A data set with the scan p1, which has no mask yet."""
    for name in ("scans", "masks"):
        (tmp_path / name).mkdir()
    write_chest(tmp_path / "scans/p1.nii.gz", scale=0.7)
    return DATASETS.parse({"kind": "corrected_scans", "root": str(tmp_path)})


def read_with_mask(source, labels, origin_lps_mm=(40, 0, -10)):
    """Return the sample, with a cropped mask (z, y, x) of 1 mm as 3D Slicer may save it."""
    mask = sitk.GetImageFromArray(labels)
    mask.SetOrigin(origin_lps_mm)
    sitk.WriteImage(sitk.DICOMOrient(mask, "RAS"), source.require_root() / "masks/p1.seg.nrrd")
    (listed,) = source.list_samples({})
    return read(source, listed)


def test_each_component_of_each_label_is_a_nodule_and_a_speck_is_ignored(source):
    labels = np.zeros((20, 20, 20), np.uint8)
    labels[0:5, 0:5, 0:5] = 1
    labels[11:20, 0:9, 0:9] = 1
    labels[0:5, 0:5, 5:10] = 4  # touches the first
    labels[0, 19, 19] = 7
    sample = read_with_mask(source, labels)

    low, high = np.split(sample.labels["nodules"], 2, axis=1)
    centers_lps_mm = [sample.geometry.index_to_lps(center) for center in (low + high - 1) / 2]
    expected_lps_mm = [(44, 4, 5), (42, 2, -8), (47, 2, -8), (59, 19, -10)]
    np.testing.assert_allclose(centers_lps_mm, expected_lps_mm, atol=0.01)
    assert (high - low)[:, 0] == pytest.approx([11.2, 6.2, 6.2, 1.2], abs=0.05)
    np.testing.assert_equal(sample.labels["marked_by"], [np.nan, np.nan, np.nan, 0])


def test_an_empty_mask_means_no_nodule(source):
    assert len(read_with_mask(source, np.zeros((4, 4, 4), np.uint8)).labels["nodules"]) == 0


def test_a_mask_somewhere_else_is_not_learned(source):
    with pytest.raises(Dropped, match="far from the lungs"):
        read_with_mask(source, np.ones((4, 4, 4), np.uint8), (0, 0, 500))


def test_an_image_is_not_taken_for_a_mask(source):
    with pytest.raises(Dropped, match="values other than"):
        read_with_mask(source, np.full((4, 4, 4), -850, np.int16))


@pytest.mark.parametrize(
    ("masks", "phrase"),
    [
        ([], "has no mask"),
        (["p1.nii", "p2.nii"], "has no scan"),
        (["p1.nii", "p1.nrrd"], "one name"),
    ],
)
def test_scans_and_masks_must_form_pairs(source, tmp_path, masks, phrase):
    for name in masks:
        (tmp_path / "masks" / name).touch()
    with pytest.raises(InputError, match=phrase):
        source.list_samples({})


def test_a_mask_that_kept_only_the_scans_unused_form_stays_on_its_side(source, tmp_path):
    scan = nibabel.load(tmp_path / "scans/p1.nii.gz")
    true_affine = scan.affine.copy()
    labels = np.zeros(scan.shape, np.uint8)
    x, y, z = np.array(scan.shape) // [3, 2, 2]
    labels[x : x + 3, y : y + 3, z : z + 3] = 1
    scan.set_sform(np.eye(4), code=1)
    nibabel.save(scan, tmp_path / "scans/p1.nii.gz")

    nodules = []
    for affine in (true_affine, np.diag([*scan.header.get_zooms(), 1])):
        nibabel.save(nibabel.Nifti1Image(labels, affine), tmp_path / "masks/p1.nii.gz")
        nodules.append(read(source, *source.list_samples({})).labels["nodules"])
    np.testing.assert_allclose(*nodules, atol=0.01)
