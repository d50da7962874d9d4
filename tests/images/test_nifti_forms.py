"""One rule chooses between a NIfTI file's qform and sform, for every way of reading it."""

import itertools

import nibabel
import numpy as np
import pytest
import SimpleITK as sitk
from labelled_folders import ORGAN, SHAPE, ct, describe, follow_advice, made, samples_in
from scipy.spatial.transform import Rotation

from quorum.chest.series.ct_volumes import read_ct_header
from quorum.core.errors import InputError
from quorum.images.image_files import read_image, write_volume
from quorum.images.limits import BadFile
from quorum.images.volume_files import read_volume_header
from quorum.inference.in_memory import from_itk, from_nibabel

from_matvec = nibabel.affines.from_matvec
TO_LPS = np.diag([-1, -1, 1, 1])
SPACING = np.diag([2, 1.5, 3, 1])
AXIAL = from_matvec(np.diag([-1.0, -1, 1]), (40, 30, -20)) @ SPACING
FORMS = {
    "axial": AXIAL,
    # It covers the same space, so a wrong choice wouldn't look like a wrong position.
    "mirrored": AXIAL @ from_matvec(np.diag([-1, 1, 1]), (SHAPE[2] - 1, 0, 0)),
    "oblique": from_matvec(Rotation.from_rotvec([0.3, 0.2, 0.1]).as_matrix()) @ AXIAL,
    "shifted": from_matvec(np.eye(3), (7, 0, 0)) @ AXIAL,
    "identity": np.eye(4),
}


def save(path, qform, sform, qform_code=1, sform_code=1):
    image = nibabel.Nifti1Image(ct(0).T, None)
    image.header.set_qform(qform, qform_code)
    image.header.set_sform(sform, sform_code)
    nibabel.save(image, made(path))
    return path


def place_in_itk(path):
    image = sitk.ReadImage(path)
    return image.GetOrigin(), image.GetSpacing(), image.GetDirection()


@pytest.mark.parametrize("sform", FORMS)
@pytest.mark.parametrize("qform", ["axial", "mirrored", "oblique"])
def test_all_readers_agree_and_a_mask_lies_on_its_image(tmp_path, caplog, qform, sform):
    for qform_code, sform_code in itertools.product((0, 1, 3), (0, 1, 2)):
        path = tmp_path / f"{qform_code}{sform_code}.nii"
        save(path, FORMS[qform], FORMS[sform], qform_code, sform_code)
        if sform_code and sform != "identity":
            expected = TO_LPS @ FORMS[sform]
        elif qform_code:
            expected = TO_LPS @ FORMS[qform]
        else:
            expected = TO_LPS @ SPACING if sform_code else SPACING
        caplog.clear()
        geometry, ct_header = read_volume_header(path), read_ct_header(path)
        disagree = bool(qform_code and sform_code and qform != sform)
        assert ("disagree" in caplog.text) == ("disagree" in str(ct_header.doubt)) == disagree

        found = [
            geometry,
            ct_header,
            read_image(path)[1],
            from_nibabel(nibabel.load(path)).geometry,
        ]
        if disagree and (sform, sform_code) == ("identity", 1):
            with pytest.raises(InputError, match="pass the path"):
                from_itk(sitk.ReadImage(path))
        else:
            found.append(from_itk(sitk.ReadImage(path)).geometry)
        for placed in found:
            np.testing.assert_allclose(placed.affine, expected[:3], atol=1e-3)

        mask = tmp_path / "mask.nii.gz"
        write_volume(mask, ORGAN, geometry)
        assert place_in_itk(mask) == place_in_itk(path)
        assert np.array_equal(nibabel.load(mask).affine, nibabel.load(path).affine)


@pytest.mark.parametrize("tool", ["nibabel", "itk.nii.gz", "cropped.seg.nrrd"])
@pytest.mark.parametrize(("sform", "code"), [("mirrored", 2), ("identity", 1), ("identity", 2)])
def test_a_mask_that_kept_only_one_of_its_images_forms_stays_on_it(tmp_path, sform, code, tool):
    path = save(tmp_path / "images/c.nii", AXIAL, FORMS[sform], sform_code=code)
    if tool == "nibabel":
        mask = nibabel.Nifti1Image(np.uint8(ORGAN.T), nibabel.load(path).affine)
        nibabel.save(mask, made(tmp_path / "masks/c.nii"))
    else:
        mask = sitk.ReadImage(path) > 40
        mask = mask[2:20, 3:25, 1:7] if tool.startswith("cropped") else mask
        sitk.WriteImage(mask, made(tmp_path / f"masks/c.{tool.partition('.')[2]}"))
    if sform == "mirrored":
        follow_advice(tmp_path, "left and right may be wrong")
    (warning,) = describe(tmp_path).warnings
    assert "qform and sform disagree" in warning
    (sample,) = samples_in(tmp_path)
    assert np.array_equal(sample.readers[0], sample.image[0] > 40)


@pytest.mark.parametrize(
    ("sform", "expected"),
    [
        (FORMS["mirrored"], True),
        (AXIAL @ np.diag([1.1, 1.1, 1.1, 1]), True),
        (FORMS["oblique"], False),
        (FORMS["shifted"], False),
        (FORMS["identity"], False),
    ],
    ids=["mirrored", "scaled", "oblique", "shifted", "identity"],
)
def test_only_forms_with_other_sides_or_sizes_are_in_doubt(tmp_path, sform, expected):
    assert read_volume_header(save(tmp_path / "ct.nii", AXIAL, sform)).is_in_doubt == expected


@pytest.mark.parametrize("value", [0, np.nan])
def test_an_impossible_sform_yields_to_the_qform(tmp_path, value):
    path = save(tmp_path / "ct.nii", AXIAL, np.full((4, 4), value))
    for placed in (read_volume_header(path), read_ct_header(path)):
        np.testing.assert_allclose(placed.affine, (TO_LPS @ AXIAL)[:3])


def test_a_qform_stands_in_for_a_sheared_sform_only_if_it_has_the_same_sides(tmp_path):
    sheared = AXIAL.copy()
    sheared[1, 2] = 1
    path = save(tmp_path / "ct.nii", AXIAL, sheared)
    assert "the qform was used" in read_volume_header(path).conflict
    assert read_ct_header(path).doubt is None
    save(path, FORMS["mirrored"], sheared)
    assert not read_ct_header(path).is_side_known
    with pytest.raises(BadFile, match="sheared"):
        read_volume_header(path)


def test_an_image_that_was_moved_in_memory_stays_there(tmp_path):
    image = sitk.ReadImage(save(tmp_path / "ct.nii", AXIAL, FORMS["mirrored"], sform_code=2))
    image.SetOrigin((1, 2, 3))
    assert from_itk(image).geometry.origin_lps_mm.tolist() == [1, 2, 3]
