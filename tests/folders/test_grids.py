"""Masks on grids as real programs write them, and what becomes of an unusable one."""

import numpy as np
import pytest
import SimpleITK as sitk
from labelled_folders import CORE, LABELS, ORGAN, ct, describe, made, samples_in

from quorum.cases.reading import read_masks
from quorum.folders.summary import summarize

SPACING_MM = np.array([0.703125, 0.703125, 2.5])
ORIGIN_MM = np.array([-101.3, 47.9, 12.0])


def as_image(array, spacing_mm=SPACING_MM, origin_mm=ORIGIN_MM):
    image = sitk.GetImageFromArray(np.uint8(array) if array.dtype == bool else array)
    image.SetSpacing(np.array(spacing_mm, float).tolist())
    image.SetOrigin(origin_mm.tolist())
    return image


def save_case(root, bob, ann=ORGAN, has_image=True):
    """Write one case. A mask is an array on the image's grid, or an image with its own."""
    files = {"masks_ann": ann, "masks_bob": bob} | ({"images": ct(0)} if has_image else {})
    for folder, content in files.items():
        image = content if isinstance(content, sitk.Image) else as_image(content)
        sitk.WriteImage(image, made(root / folder / "c1.nii.gz"))


def read(root, **settings):
    description = describe(root, needs_images=False, **settings)
    return read_masks(description.cases[0], root), "\n".join(summarize(description))


def finer(mask):
    origin_mm = ORIGIN_MM - SPACING_MM / 3
    return as_image(mask.repeat(3, 0).repeat(3, 1).repeat(3, 2), SPACING_MM / 3, origin_mm)


PLACED = {
    "origin 0.04 mm off": (as_image(ORGAN, origin_mm=ORIGIN_MM + 0.04), "rounded header"),
    "0.43 voxels off": (as_image(ORGAN, origin_mm=ORIGIN_MM + 0.3), "rounded header"),
    "spacing with one decimal": (as_image(ORGAN, (0.7, 0.7, 2.5)), "rounded header"),
    "bounding box": (as_image(ORGAN)[3:17, 4:20, 1:6], "cropped"),
    "crop up to a corner": (as_image(ORGAN)[2:, 3:, 1:], "cropped"),
    "first columns": (as_image(ORGAN)[:20], "cropped"),
    "turned crop": (sitk.DICOMOrient(as_image(ORGAN)[2:30, 3:30, 1:], "SAR"), "cropped"),
    "padded": (sitk.ConstantPad(as_image(ORGAN), (4, 5, 2), (1, 0, 3)), "cropped"),
    "finer": (finer(ORGAN), "resampled"),
    "finer crop": (finer(ORGAN)[6:60, 9:70, 2:], "resampled"),
    "finer and turned": (sitk.DICOMOrient(finer(ORGAN), "RAS"), "resampled"),
}
UNUSABLE = {
    "a voxel off": (as_image(ORGAN, origin_mm=ORIGIN_MM + SPACING_MM), "other position"),
    "a slice short under a copied header": (as_image(ORGAN[1:]), "other size"),
    "header lost": (as_image(ORGAN, (1, 1, 1), 0 * ORIGIN_MM), "other position"),
    "resized under a copied header": (as_image(ORGAN[:, ::2, ::2]), "other size"),
    "transposed under a copied header": (as_image(ORGAN.T), "other size"),
    "another scan's": (as_image(ORGAN[1:, 1:], (0.9, 0.9, 3), ORIGIN_MM + 90), "other position"),
    "a film": (sitk.JoinSeries([as_image(LABELS), as_image(ORGAN)]), "4D mask"),
    "an image": (as_image(ct(1)), "unclear mask"),
}


@pytest.mark.parametrize(("mask", "placement"), PLACED.values(), ids=PLACED)
def test_a_true_header_places_a_mask_and_that_is_counted(tmp_path, mask, placement):
    save_case(tmp_path, mask)
    masks, summary = read(tmp_path)
    assert np.array_equal(masks.by_structure["roi"]["bob"].to_array(), ORGAN)
    assert f"masks on other grids: 1 {placement}" in summary


@pytest.mark.parametrize(("mask", "reason"), UNUSABLE.values(), ids=UNUSABLE)
def test_an_unusable_mask_is_unlabelled_and_its_case_stays(tmp_path, mask, reason):
    save_case(tmp_path, mask)
    masks, summary = read(tmp_path)
    assert list(masks.by_structure["roi"]) == ["ann"]
    assert [(file.reader, file.reason) for file in masks.unusable] == [("bob", reason)]
    assert f"unusable masks: 1 {reason}" in summary
    assert samples_in(tmp_path)[0].num_readers == 1


def test_a_readers_unknown_label_is_unlabelled(tmp_path):
    save_case(tmp_path, np.uint8(7 * ORGAN), LABELS)
    masks, _ = read(tmp_path, structures={"organ": 1, "lesion": 2})
    assert {file.reason for file in masks.unusable if file.reader == "bob"} == {"unknown labels"}
    assert list(masks.by_structure["lesion"]) == ["ann"]


def test_without_an_image_the_grid_holds_every_readers_crop(tmp_path):
    small, large = as_image(CORE)[6:11, 8:12, 2:4], as_image(ORGAN)[3:17, 4:20, 1:6]
    save_case(tmp_path, large, small, has_image=False)
    by_reader = read(tmp_path, masks="masks_{reader}/{case}.*")[0].by_structure["roi"]
    assert by_reader["bob"].num_voxels == ORGAN.sum()
    assert by_reader["ann"].num_shared(by_reader["bob"]) == CORE.sum()
