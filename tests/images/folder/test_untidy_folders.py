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
)
from scipy import ndimage

from quorum.core.errors import Dropped, InputError
from quorum.images.folder.added_reader import add_reader
from quorum.images.folder.channels import require_like
from quorum.images.folder.description import describe_folder
from quorum.images.folder.survey import ChannelValues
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
    found = [(case.patient, case.published_part) for case in describe(tmp_path).cases]
    assert found == [("07", "train"), ("07", "train"), ("08", "test")]
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}] * 3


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
    ("image", "mask"), [("images/img_00{}", "masks/mask_{}"), ("images/Case-{}", "masks/case_{}")]
)
def test_names_pair_despite_their_case_separators_and_zeros(tmp_path, image, mask):
    save_named(tmp_path, range(3), image, mask)
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}] * 3


def test_a_mask_without_its_image_is_not_given_to_a_similar_name(tmp_path):
    save_named(tmp_path, ["c1", "c2", "c2_2"])
    save(tmp_path / "masks/c1_2.png", LESION[SLICE])
    assert reasons_in(tmp_path) == ["no image"]


@pytest.mark.parametrize(
    "path",
    [
        "masks/{{}}_{structure}_{reader}",
        "masks_{reader}_{structure}/{{}}",
        "masks/{structure}/{reader}/{{}}",
        "masks/{reader}/{structure}/{{}}",
    ],
)
@pytest.mark.parametrize(
    ("readers", "names"), [(("ann", "bob"), ("liver", "cyst")), (("rater1", "rater2"), "ab")]
)
def test_paths_may_name_both_a_structure_and_a_reader(tmp_path, path, readers, names):
    masks = dict(zip(names, (ORGAN, LESION), strict=True))
    save_cases(
        tmp_path,
        {path.format(structure=name, reader=one): masks[name] for name in names for one in readers},
    )
    assert describe(tmp_path).readers == readers
    assert sizes_in(tmp_path)[0] == {name: 2 * mask.sum() for name, mask in masks.items()}


def test_an_optic_disc_and_its_cup_are_no_readers(tmp_path):
    save_cases(tmp_path, {"masks/{}_disc": ORGAN, "masks/{}_cup": ORGAN & ~CORE})
    assert set(sizes_in(tmp_path)[0]) == {"disc", "cup"}


@pytest.mark.parametrize("other", ["masks_old/{}", "masks/{}_corrected", "labels_pred/{}"])
def test_another_version_of_the_masks_is_asked_about(tmp_path, other):
    save_cases(tmp_path, {"masks/{}": ORGAN, other: ORGAN & ~CORE})
    follow_advice(tmp_path, "versions")
    assert sizes_in(tmp_path) == [{"roi": ORGAN.sum()}] * 3


@pytest.mark.parametrize("labels", [(3, 4), (1, 3), (2, 1)])
def test_readers_with_labels_of_their_own_are_asked_about(tmp_path, labels):
    save_cases(tmp_path, {"masks_ann/{}": LABELS, "masks_bob/{}": np.uint8([0, *labels])[LABELS]})
    with pytest.raises(InputError, match=r"ann has \d where bob has"):
        describe(tmp_path)


def test_a_reader_who_never_draws_a_structure_is_asked_about(tmp_path):
    save_cases(tmp_path, {"masks_ann/{}": LABELS, "masks_bob/{}": ORGAN}, num_cases=5)
    follow_advice(tmp_path, "bob never")
    assert not describe(tmp_path).is_missing_absent


@pytest.mark.parametrize("path", ["{reader}/{case}", "{case}/{reader}"])
@pytest.mark.parametrize("readers", [("ann", "bob", "eve"), ("user01", "user02", "user03")])
def test_masks_of_one_case_overlap_whatever_the_folders_are_called(tmp_path, path, readers):
    for case, mask in (("meyer", ORGAN), ("smith", LESION)):
        for reader in readers:
            save(tmp_path / f"{path.format(reader=reader, case=case)}.nii", mask)
    assert describe(tmp_path, needs_images=False).readers == readers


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
    follow_advice(tmp_path, "has the labels 1, 2")
    assert sizes_in(tmp_path)[0] == {"liver": ORGAN.sum(), "cyst": LESION.sum()}


def test_one_inverted_mask_is_named(tmp_path):
    save_pairs(tmp_path, [np.uint8(255) * one for one in (FLAT, FLAT, ~FLAT)], photo, ".png")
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
def test_uncompressed_pictures(tmp_path, suffix):
    save_pairs(tmp_path, [FLAT], photo, suffix)
    assert sizes_in(tmp_path) == [{"roi": FLAT.sum()}]


def test_a_format_that_is_not_read_is_named(tmp_path):
    write(tmp_path / "images/c.hdr", ct(0))
    with pytest.raises(InputError, match=r"\.hdr files"):
        describe(tmp_path)


def test_a_cropped_copy_is_a_copy(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 2)
    save(tmp_path / "images/c2.nii", ct(0)[:6, 3:, :30])
    save(tmp_path / "masks/c2.nii", ORGAN[:6, 3:, :30])
    assert describe(tmp_path).copies == (("c0", "c2"),)


def resampled_mr() -> np.ndarray:
    """Return an MR whose splines overshoot below 0."""
    mr = ndimage.shift(800 * LESION.astype(np.int16), (0, 0, 0.5))
    assert mr.min() < -50
    return mr


def test_a_resampled_mr_among_cts_is_asked_about(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 3)
    save(tmp_path / "images/c1.nii.gz", resampled_mr())
    follow_advice(tmp_path, "c1 don't look like HU")


@pytest.mark.parametrize("lowest_hu", [-1000, -150])
def test_a_resampled_mr_is_unlike_cts_with_or_without_air(tmp_path, lowest_hu):
    save_pairs(tmp_path, [ORGAN] * 2, lambda seed: ct(seed).clip(lowest_hu))
    (channel,) = describe(tmp_path, channels={"CT": "HU"}).channels
    require_like(channel, ChannelValues.of(ct(5).clip(-150)))
    with pytest.raises(Dropped, match="trained on: HU"):
        require_like(channel, ChannelValues.of(resampled_mr()))


def test_a_pet_series_is_unlike_mr_series():
    values = ChannelValues.of(resampled_mr())
    require_like(Channel("MR", RELATIVE), values, "MR")
    with pytest.raises(Dropped, match="it is PT, but the model was trained on MR"):
        require_like(Channel("MR", RELATIVE), values, "PT")


@pytest.mark.parametrize("are_segments", [False, True])
@pytest.mark.parametrize(("choice", "num_structures"), [(0, 2), (1, 1)])
def test_nested_masks_of_unknown_names_are_asked_about(
    tmp_path, are_segments, choice, num_structures
):
    inner = ndimage.binary_erosion(ORGAN)
    save_cases(tmp_path, {} if are_segments else {"masks/{}_WT": ORGAN, "masks/{}_TC": inner}, 5)
    if are_segments:
        segments = {"Glioma_WT": (0, 1), "Glioma_TC": (1, 1)}
        for number in range(5):
            save_segments(tmp_path / f"masks/c{number}.seg.nrrd", [ORGAN, inner], segments)
    follow_advice(tmp_path, "TC, WT are nested", choice)
    assert len(describe(tmp_path).structures) == num_structures


def test_masks_that_cross_are_assumed_to_be_readers(tmp_path):
    save_cases(tmp_path, {"masks/{}_AB": ORGAN, "masks/{}_DR": np.roll(ORGAN, 5, axis=2)}, 5)
    description = describe(tmp_path)
    assert description.readers == ("AB", "DR")
    assert description.origins["readers"].startswith("assumed")
