"""Classes, labels, channels of masks and numbered folders mean what their writer meant."""

import nibabel
import numpy as np
import pytest
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    describe,
    offers_for,
    photo,
    save,
    save_pairs,
    sizes_in,
)

from quorum.core.errors import InputError
from quorum.names.findings import class_warnings, standard_classes


@pytest.mark.parametrize("separator", ["|", " | ", "; ", ",", "+"])
def test_several_findings_are_written_alike_in_any_order(tmp_path, separator):
    classes = ["mass", "effusion", f"mass{separator}effusion", f"effusion{separator}mass"]
    for number in range(len(classes)):
        save(tmp_path / f"x{number}.png", photo(number))
    rows = [f'x{number}.png,"{name}"' for number, name in enumerate(classes)]
    (tmp_path / "labels.csv").write_text("\n".join(["image,class", *rows]))
    categories = [case.category for case in describe(tmp_path).cases]
    assert categories == ["mass", "effusion", "effusion|mass", "effusion|mass"]


def test_a_class_that_may_be_several_findings_gets_a_warning(tmp_path):
    classes = ("mass", "mass/effusion")
    for number in range(2):
        save(tmp_path / f"x{number}.png", photo(number))
    (tmp_path / "labels.csv").write_text('image,class\nx0.png,"{}"\nx1.png,"{}"'.format(*classes))
    (warning,) = describe(tmp_path).warnings
    assert warning.startswith(f"`{classes[1]}` is taken as a class of its own")
    assert not class_warnings(["Gleason 3+4", "Gleason 4+3", "ER+", "ER", "a|b", "a"])


def test_a_separator_inside_a_name_splits_nothing():
    classes = ["Gleason 3+4", "Gleason 4+3", "carcinoma, NOS", "carcinoma", "ER+"]
    assert list(standard_classes(classes).values()) == classes


@pytest.mark.parametrize(("stored", "slope"), [((0, 127, 255), 2 / 255), ((0, 64, 127), 2 / 127)])
def test_labels_that_a_slope_has_shifted_are_labels(tmp_path, stored, slope):
    save_pairs(tmp_path, [LABELS])
    path = tmp_path / "masks/c0.nii.gz"
    image = nibabel.Nifti1Image(np.uint8(stored)[LABELS].T, nibabel.load(path).affine)
    image.header.set_slope_inter(slope, 0)
    nibabel.save(image, path)
    assert np.unique(nibabel.load(path).get_fdata())[1] != pytest.approx(1, abs=1e-3)
    assert sizes_in(tmp_path) == [{"label 1": ORGAN.sum(), "label 2": LESION.sum()}]


def test_a_mask_with_fewer_channels_has_the_first_ones(tmp_path):
    layers = np.float64([ORGAN, LESION, CORE])
    save_pairs(tmp_path, [layers, layers[:2], layers[0]])
    sizes = {f"channel {k}": layer.sum() for k, layer in enumerate(layers)}
    assert sizes_in(tmp_path) == [dict(list(sizes.items())[:count]) for count in (3, 2, 1)]


def save_crowd(root, has_drawn):
    """Write nine images, and the masks of seven numbered readers who nearly agree."""
    for case in range(9):
        save(root / f"raw/img{case:02}.png", photo(case))
        for reader in range(1, 8):
            mask = np.uint8(255) * np.roll(ORGAN[SLICE], reader % 2, axis=0)
            if has_drawn(case, reader):
                save(root / f"crowd/turk6-{reader}/seg_img{case:02}.png", mask)


def test_seven_numbered_folders_are_offered_as_seven_readers(tmp_path):
    save_crowd(tmp_path, lambda *_: True)
    offers = offers_for(tmp_path)
    assert "readers: 1, 2, 3, 4, 5, 6, 7" in offers[0]
    assert not any("merge" in offer for offer in offers)


def test_merging_masks_that_overlap_like_readers_gets_a_warning(tmp_path):
    save_crowd(tmp_path, lambda case, reader: (case + reader) % 2)
    masks = {"pattern": "crowd/*/seg_{case}.png", "merge": True}
    (warning,) = describe(tmp_path, images="raw/{case}.png", masks=masks).warnings
    assert "merged into one mask" in warning


def save_collections(root, *labels_of_collections):
    """Write three cases of each collection, whose masks have only its labels."""
    whole = np.where(CORE, 3, LABELS).astype(np.uint8)
    save_pairs(root, [whole * np.isin(whole, labels) for labels in labels_of_collections * 3])


@pytest.mark.parametrize(
    "collections", [([1, 2], [3]), ([1, 2], [1, 3]), ([1], [2], [3]), ([1, 2, 3], [3])]
)
def test_partly_labelled_cases_get_the_line_that_mends_them(tmp_path, collections):
    save_collections(tmp_path, *collections)
    with pytest.raises(InputError, match="partly labelled") as question:
        describe(tmp_path)
    (tmp_path / "quorum.yaml").write_text(str(question.value).split("`")[1])
    assert not describe(tmp_path).warnings
    assert list(sizes_in(tmp_path)[1]) == [f"label {label}" for label in collections[1]]


def test_healthy_cases_are_not_taken_for_partly_labelled(tmp_path):
    save_collections(tmp_path, [1, 2, 3], [1, 2], [])
    assert not describe(tmp_path).warnings
