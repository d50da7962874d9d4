"""Folders whose names mislead, or whose files disagree, are read rightly or asked about."""

import numpy as np
import pytest
from dicom_factory import write_series
from image_folders import write
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    declare,
    describe,
    follow_advice,
    photo,
    save,
    save_pairs,
    save_segments,
    sizes_in,
    sizes_of,
)
from scipy import ndimage

from quorum.cases.channel_values import ChannelValues, require_same_unit
from quorum.core.errors import Dropped, InputError
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder
from quorum.images.legend import RELATIVE, Channel

FLAT = ORGAN[SLICE]


def save_cases(root, masks_by_path, num_cases=3):
    """Write images, and each one's masks. `{}` in a path stands for the case."""
    for number in range(num_cases):
        save(root / f"images/c{number}.nii", ct(number))
        for path, mask in masks_by_path.items():
            save(root / f"{path.format(f'c{number}')}.nii", mask)


def save_named(root, names, image="images/{}", mask="masks/{}"):
    for seed, name in enumerate(names):
        save(root / f"{image.format(name)}.png", photo(seed))
        if mask:
            save(root / f"{mask.format(name)}.png", FLAT)


def reasons_in(root):
    return [case.dropped.reason for case in describe_folder(root).excluded]


@pytest.mark.parametrize(
    ("header", "cells"),
    [
        ("filename", "c{0}.png"),
        ("image", "c{0}"),
        ("image", "images/c{0}.png"),
        ("Case ID", "c{0}"),
        ("image_path,mask_path", "images/c{0}.png,masks/c{0}.png"),
        ("image,mask", "c{0}.png,c{0}.png"),
        ("scan,segmentation", "images/c{0}.png,masks/c{0}.png"),
    ],
)
def test_a_table_gives_patients_and_parts_however_it_names_the_files(tmp_path, header, cells):
    save_pairs(tmp_path, [FLAT] * 3, photo, ".png")
    rows = [f"{cells.format(k)},{rest}" for k, rest in enumerate(["07,train", "07,val", "08,Test"])]
    (tmp_path / "meta.csv").write_text("\n".join([f"{header},Patient ID,split", *rows]))
    description = describe(tmp_path)
    assignments = [(case.patient, case.published_part) for case in description.cases]
    assert assignments == [("07", "train"), ("07", "train"), ("08", "test")]
    assert sizes_of(description) == [{"roi": FLAT.sum()}] * 3


def test_a_table_of_file_names_and_labels_gives_classes(tmp_path):
    save_named(tmp_path, "ab", mask=None)
    (tmp_path / "labels.csv").write_text("filename,label\na.png,0\nb.png,1")
    assert [case.category for case in describe(tmp_path).cases] == ["0", "1"]


def test_a_case_that_the_table_of_patients_lacks_is_excluded(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 3)
    (tmp_path / "meta.csv").write_text("case,patient\nc0,A\nc1,A")
    assert reasons_in(tmp_path) == ["not in the table"]


def test_a_table_of_measurements_changes_nothing(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 3)
    (tmp_path / "sizes.csv").write_text("filename,volume\nc0.nii.gz,3\nc0.nii.gz,4")
    assert sizes_in(tmp_path) == [{"roi": ORGAN.sum()}] * 3


@pytest.mark.parametrize(
    ("name", "num_groups", "num_patients"),
    [
        ("case0{}_slice00{}", 3, 3),
        ("LUNG-0{}_visit{}", 3, 3),
        ("0000001{}_00{}", 8, 8),
        ("site{}_00{}", 8, 16),
        ("BraTS2{}_00{}", 2, 4),
    ],
)
def test_slices_and_visits_stay_with_their_patient(tmp_path, name, num_groups, num_patients):
    save_named(tmp_path, [name.format(group, k) for group in range(num_groups) for k in (1, 2)])
    assert len({case.patient for case in describe(tmp_path).cases}) == num_patients


@pytest.mark.parametrize(
    ("image", "mask"), [("images/img_{}", "masks/mask_{}"), ("images/Case-{}", "masks/case_{}")]
)
def test_names_pair_despite_words_of_their_own(tmp_path, image, mask):
    save_named(tmp_path, range(3), image, mask)
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}] * 3


def test_a_mask_without_its_image_is_not_given_to_a_similar_name(tmp_path):
    save_named(tmp_path, ["c1", "c2", "c2_2"])
    save(tmp_path / "masks/c1_2.png", LESION[SLICE])
    assert reasons_in(tmp_path) == ["no image"]


def test_a_reader_who_never_draws_a_structure_is_asked_about(tmp_path):
    save_cases(tmp_path, {"masks_ann/{}": LABELS, "masks_bob/{}": ORGAN}, num_cases=5)
    follow_advice(tmp_path, "bob never")
    assert not describe(tmp_path).is_missing_absent


def test_a_models_mask_of_another_case_is_refused(tmp_path):
    save_pairs(tmp_path / "data", [ORGAN])
    save(tmp_path / "model/c7.nii", ORGAN)
    with pytest.raises(InputError, match="no mask of any case"):
        add_reader(describe(tmp_path / "data"), "net", tmp_path / "model")


@pytest.mark.parametrize("other", ["Tumor", "Segment_1", "tumour 1"])
def test_two_names_for_one_structure_are_asked_about(tmp_path, other):
    for number, name in enumerate(["tumour", "tumour", other]):
        save(tmp_path / f"images/c{number}.nii", ct(number))
        save_segments(tmp_path / f"masks/c{number}.seg.nrrd", [ORGAN], {name: (0, 1)})
    follow_advice(tmp_path, "no case has both")
    assert sizes_in(tmp_path) == [{"tumour": ORGAN.sum()}] * 3


def test_the_labels_in_a_structures_file_are_not_merged_unasked(tmp_path):
    save_cases(tmp_path, {"masks_liver/{}": np.uint8(ORGAN) + CORE, "masks_cyst/{}": LESION})
    patterns = {"images": "images/{case}.nii", "masks": "masks_{structure}/{case}.nii"}
    with pytest.raises(InputError, match="has the labels 1, 2"):
        describe(tmp_path, **patterns)
    patterns["structures"] = {"liver": None, "cyst": None}
    assert sizes_in(tmp_path, **patterns)[0] == {"liver": ORGAN.sum(), "cyst": LESION.sum()}


def test_one_inverted_mask_is_named(tmp_path):
    save_pairs(tmp_path, [np.uint8(255) * mask for mask in (FLAT, FLAT, ~FLAT)], photo, ".png")
    with pytest.raises(InputError, match=r"c2\.png"):
        describe(tmp_path)


def test_a_declared_background_need_not_be_0(tmp_path):
    declare(tmp_path, {"background": 1, "organ": 2})
    save_pairs(tmp_path, [np.uint8(ORGAN) + 1])
    assert sizes_in(tmp_path) == [{"organ": ORGAN.sum()}]


def test_the_shades_at_a_coloured_masks_edge_are_no_structures(tmp_path):
    red = np.uint8(255 * ndimage.gaussian_filter(FLAT.astype(float), 0.6))
    save_pairs(tmp_path, [np.dstack([red, 0 * red, 0 * red])], photo, ".png")
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}]


def test_a_png_of_a_mask_that_once_was_a_jpeg(tmp_path):
    noise = np.random.default_rng(0).integers(0, 6, FLAT.shape)
    save_pairs(tmp_path, [np.uint8(np.where(FLAT, 255 - noise, noise))], photo, ".png")
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}]


def test_an_empty_mask_among_those_with_a_channel_per_structure_is_a_negative(tmp_path):
    layers = np.uint8([ORGAN, LESION])
    save_pairs(tmp_path, [layers, 0 * layers])
    assert sizes_in(tmp_path)[1] == {"channel 0": 0, "channel 1": 0}


def test_the_frames_of_a_film_are_no_channels_and_structures(tmp_path):
    frames = np.uint8([np.roll(ORGAN, shift, 2) for shift in range(3)])
    save_pairs(tmp_path, [frames], lambda _: np.stack([ct(seed) for seed in range(3)]))
    assert reasons_in(tmp_path) == ["time series"]


def without_intercept(hu):
    stored = np.where(hu < -500, 0, hu) + 1024
    stored[:, :2] = -2000
    return stored


@pytest.mark.parametrize("change", [without_intercept, lambda hu: np.float32(hu / 500)])
def test_a_ct_in_other_units_among_hu_is_asked_about(tmp_path, change):
    save_pairs(tmp_path, [ORGAN] * 3, lambda k: change(ct(k)) if k == 2 else ct(k))
    with pytest.raises(InputError, match="c2"):
        describe(tmp_path)


def test_becquerels_among_suv_are_asked_about(tmp_path):
    declare(tmp_path, {"roi": 1}, ["SUV"])
    save_pairs(tmp_path, [ORGAN] * 3, lambda k: np.float32(abs(ct(k)) * (30 if k == 2 else 0.01)))
    with pytest.raises(InputError, match="c2"):
        describe(tmp_path)


def test_a_spacing_in_metres_among_millimetres_is_excluded(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 2)
    save(tmp_path / "images/c2.nii", ct(2), 0.001)
    save(tmp_path / "masks/c2.nii", ORGAN, 0.001)
    assert reasons_in(tmp_path) == ["other spacing"]


def test_folders_of_dicom_called_train_and_test_are_no_classes(tmp_path):
    folders = [(part, name) for part in ("test", "train") for name in ("ill", "ill", "ok", "ok")]
    for number, names in enumerate(folders):
        uid = f"1.2.826.{number}"
        tags = {"SeriesInstanceUID": uid, "PatientID": uid}
        write_series(tmp_path.joinpath(*names, uid), range(2), ct(number)[:2], **tags)
    assert [(case.published_part, case.category) for case in describe(tmp_path).cases] == folders


def test_detached_nrrd_headers(tmp_path):
    write(tmp_path / "images/c.nhdr", ct(0))
    write(tmp_path / "masks/c.nhdr", np.uint8(ORGAN))
    assert sizes_in(tmp_path) == [{"roi": ORGAN.sum()}]


@pytest.mark.parametrize("suffix", [".bmp", ".pgm"])
def test_uncompressed_raster_images(tmp_path, suffix):
    save_pairs(tmp_path, [FLAT], photo, suffix)
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}]


def test_a_format_that_is_not_read_is_named(tmp_path):
    write(tmp_path / "images/c.hdr", ct(0))
    with pytest.raises(InputError, match=r"\.hdr files"):
        describe(tmp_path)


def test_a_cropped_copy_is_a_duplicate(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 2)
    save(tmp_path / "images/c2.nii", ct(0)[:6, 3:, :30])
    save(tmp_path / "masks/c2.nii", ORGAN[:6, 3:, :30])
    assert describe(tmp_path).duplicates == (("c0", "c2"),)


def resampled_mr() -> np.ndarray:
    """Return an MR whose splines overshoot below 0."""
    mr = ndimage.shift(800 * LESION.astype(np.int16), (0, 0, 0.5))
    assert mr.min() < -50
    return mr


def test_a_resampled_mr_among_cts_is_asked_about(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 3)
    save(tmp_path / "images/c1.nii.gz", resampled_mr())
    follow_advice(tmp_path, "c1 don't look like HU")
    assert describe(tmp_path).cases, "the offered line settles the question"


@pytest.mark.parametrize("lowest_hu", [-1000, -150])
def test_a_resampled_mr_is_unlike_cts_with_or_without_air(tmp_path, lowest_hu):
    save_pairs(tmp_path, [ORGAN] * 2, lambda seed: ct(seed).clip(lowest_hu))
    (channel,) = describe(tmp_path, channels={"CT": "HU"}).channels
    require_same_unit(channel, ChannelValues.of(ct(5).clip(-150)))
    with pytest.raises(Dropped, match="trained on: HU"):
        require_same_unit(channel, ChannelValues.of(resampled_mr()))


def test_a_pet_series_is_unlike_mr_series():
    values = ChannelValues.of(resampled_mr())
    require_same_unit(Channel("MR", RELATIVE), values, "MR")
    with pytest.raises(Dropped, match="the image is PT, but the model was trained on MR"):
        require_same_unit(Channel("MR", RELATIVE), values, "PT")
