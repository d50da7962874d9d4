"""A folder means what its files say. What they leave open is asked, with the line to add."""

import numpy as np
import pytest
from dicom_factory import make_rtstruct, write_series
from image_folders import make_seg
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
    made,
    photo,
    samples_in,
    save,
    save_pairs,
    save_segments,
    sizes_in,
)
from PIL import ExifTags, Image
from scipy import ndimage

from quorum.cases.reading import read_masks
from quorum.core.errors import InputError
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder

BOTH = {"label 1": ORGAN.sum(), "label 2": LESION.sum()}


def test_255_beside_other_labels_is_asked_about_and_can_be_ignored(tmp_path):
    rim = ndimage.binary_dilation(LABELS) & (LABELS == 0)
    save_pairs(tmp_path, [LABELS, np.where(rim, 255, LABELS)])
    follow_advice(tmp_path, "255 beside 1, 2, for example c1")
    assert sizes_in(tmp_path) == [BOTH] * 2
    assert np.array_equal(samples_in(tmp_path)[1].ignored, rim)


def test_a_label_in_one_of_many_masks_is_a_structure(tmp_path):
    masks = [(LABELS if k == 27 else ORGAN)[SLICE] for k in range(45)]
    save_pairs(tmp_path, masks, photo, ".png")
    assert sorted(sizes["label 2"] for sizes in sizes_in(tmp_path)) == [0] * 44 + [
        LESION[SLICE].sum()
    ]


def test_a_white_background_is_asked_about(tmp_path):
    save_pairs(tmp_path, [np.uint8(255) * ~ORGAN[SLICE]] * 2, photo, ".png")
    follow_advice(tmp_path, "255 in all their corners")
    assert sizes_in(tmp_path) == [{"roi": ORGAN[SLICE].sum()}] * 2


def test_slicers_names_count_whatever_their_labels_layers_and_extent(tmp_path):
    files = [
        ([LABELS], {"organ": (0, 1), "lesion": (0, 2)}),
        ([2 * ORGAN + LESION], {"Lesion": (0, 1), "organ": (0, 2)}),
        ([ORGAN, CORE], {"organ": (0, 1), "lesion": (1, 1)}),
        ([ORGAN[1:7, 2:30, 3:20]], {"organ": (0, 1)}, (3, 2, 1)),
    ]
    for number, content in enumerate(files):
        save(tmp_path / f"images/c{number}.nii", ct(number))
        save_segments(tmp_path / f"masks/c{number}.seg.nrrd", *content)
    samples = samples_in(tmp_path)
    for sample, lesion in zip(samples, [LESION, LESION, CORE, 0 * CORE], strict=True):
        assert np.array_equal(sample.readers, [ORGAN, lesion])
    assert samples[3].drawn_by == (1, 0)
    assert samples_in(tmp_path, missing="absent")[3].drawn_by == (1, 1)


def test_regions_are_nested_and_keep_their_order_of_classes(tmp_path):
    declare(tmp_path, {"whole": [1, 2], "core": [1]}, regions_class_order=[2, 1])
    save_pairs(tmp_path, [np.uint8(2 * ORGAN - CORE)])
    assert sizes_in(tmp_path) == [{"whole": ORGAN.sum(), "core": CORE.sum()}]
    assert [structure.label for structure in describe(tmp_path).structures] == [2, 1]


def save_pet_ct(root, pet, names, **grid):
    declare(root, {"lesion": 1}, names)
    save(root / "imagesTr/c_0000.nii", ct(0))
    save(root / "imagesTr/c_0001.nii", pet.astype(np.float32), **grid)
    save(root / "labelsTr/c.nii", LESION)


def test_pet_that_is_called_ct_keeps_its_fine_steps_beside_hu(tmp_path):
    suv = np.random.default_rng(0).normal(np.where(LESION, 2.4, 0.8), 0.1)
    save_pet_ct(tmp_path, suv, ["CT", "CT"])
    (sample,) = samples_in(tmp_path)
    assert np.array_equal(sample.image[0], ct(0))
    np.testing.assert_allclose(sample.image[1], 100 * suv, rtol=1e-6)


def test_a_coarser_channel_is_moved_to_the_first_ones_grid(tmp_path):
    blocks = LESION.reshape(4, 2, 18, 2, 20, 2).mean((1, 3, 5))
    save_pet_ct(tmp_path, blocks, ["CT", "SUV"], spacing_mm=2.0, origin_mm=0.5)
    (sample,) = samples_in(tmp_path)
    center = ndimage.center_of_mass(sample.image[1])
    assert center == pytest.approx(ndimage.center_of_mass(LESION), abs=0.2)


def test_ct_among_mr_is_asked_about(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 3, lambda k: np.abs(ct(k)) if k == 2 else ct(k))
    follow_advice(tmp_path, "2 of 3 images have air .* c2", choice=1)
    assert describe(tmp_path).channels[0].unit == "relative"


@pytest.mark.parametrize("suffix", [".jpg", ".png", ".tif"])
@pytest.mark.parametrize(("orientation", "turns"), [(3, 2), (6, 1), (8, 3)])
def test_a_photograph_is_rotated_as_its_tag_says(tmp_path, orientation, turns, suffix):
    exif = Image.Exif()
    exif[ExifTags.Base.Orientation] = orientation
    Image.fromarray(np.rot90(photo(0), turns)).save(made(tmp_path / f"images/c{suffix}"), exif=exif)
    save(tmp_path / "masks/c.png", ORGAN[SLICE])
    (sample,) = samples_in(tmp_path)
    assert np.abs(sample.image[0, 0] - photo(0).astype(int)).mean() < 5


@pytest.mark.parametrize("is_optimised", [False, True])
def test_a_palettes_indices_are_labels_unless_each_file_orders_them_anew(tmp_path, is_optimised):
    for number in range(2):
        order = np.uint8([1, 0, 2] if is_optimised and number else [0, 1, 2])
        mask = Image.fromarray(order[LABELS[SLICE]])
        mask.putpalette(np.uint8([[0, 0, 0], [200, 0, 0], [0, 200, 0]])[order].tobytes())
        mask.save(made(tmp_path / f"masks/c{number}.png"))
        save(tmp_path / f"images/c{number}.png", photo(number))
    organ, lesion = ("colour c80000", "colour 00c800") if is_optimised else BOTH
    assert sizes_in(tmp_path) == [{organ: ORGAN[SLICE].sum(), lesion: LESION[SLICE].sum()}] * 2


def test_images_of_two_bit_depths_get_one_scale_without_a_question(tmp_path):
    images = [photo(0), photo(0).astype(np.uint16) * 257]
    save_pairs(tmp_path, [ORGAN[SLICE]] * 2, images.__getitem__, ".png")
    first, second = samples_in(tmp_path)
    assert np.abs(first.image - second.image).max() <= 1


def test_no_usable_case_is_an_error_with_the_reason(tmp_path):
    save_pairs(tmp_path, [ORGAN[SLICE, ::2, ::2]] * 3, photo, ".png")
    with pytest.raises(InputError, match=r"0 of 3 cases .*other size"):
        describe_folder(tmp_path).require_cases()


@pytest.mark.parametrize(
    ("image", "mask"),
    [
        ("images/{}", "masks_{reader}/{}"),
        ("images/{}", "{reader}/{}"),
        ("images/{}", "masks/{}_{reader}"),
        ("{}", "{}_{reader}"),
        (None, "{reader}/{}"),
        (None, "{}_{reader}"),
    ],
)
def test_readers_keep_their_names_and_may_skip_cases(tmp_path, image, mask):
    readers_by_case = {"c_1": ["ann", "bob"], "c_2": ["bob"], "c_3": ["ann", "bob"]}
    for seed, (name, readers) in enumerate(readers_by_case.items()):
        if image:
            save(tmp_path / f"{image.format(name)}.png", photo(seed))
        for reader in readers:
            organ = ORGAN if reader == "ann" else ORGAN & ~CORE
            save(tmp_path / f"{mask.format(name, reader=reader)}.png", organ[SLICE])
    cases = describe(tmp_path, needs_images=False).cases
    readers_of = {case.name: list(read_masks(case, tmp_path).by_structure["roi"]) for case in cases}
    assert readers_of == readers_by_case
    assert all(bool(case.images) == bool(image) for case in cases)


@pytest.mark.parametrize(
    ("names", "second", "structures", "readers"),
    [
        (("GTV-1vis(AB)", "GTV-1vis(DR)"), ORGAN, ["GTV-1vis"], ("AB", "DR")),
        (("GTV-1vis-1", "GTV-1vis-2"), ORGAN, ["GTV-1vis"], ("1", "2")),
        (("GTV-1", "GTV-2"), ORGAN, ["GTV-1", "GTV-2"], ("reader",)),
        (("GTV_CT", "GTV_PET"), ORGAN, ["GTV_CT", "GTV_PET"], ("reader",)),
        (("Lung_LLL", "Lung_RUL"), LESION, ["Lung_LLL", "Lung_RUL"], ("reader",)),
    ],
)
def test_segments_are_readers_if_named_so(tmp_path, names, second, structures, readers):
    series = write_series(tmp_path / "ct", range(8), ct(0), FrameOfReferenceUID="1.2.4")
    masks = np.stack([ORGAN & ~CORE, second], axis=-1).astype(np.uint8)
    make_seg(series, masks, labels=names).save_as(tmp_path / "seg.dcm")
    description = describe(tmp_path)
    assert [structure.name for structure in description.structures] == structures
    assert description.readers == readers


def test_an_rtstruct_without_a_heart_doesnt_say_that_there_is_none(tmp_path):
    corners = [(-10, -20), (0, -20), (0, -10), (-10, -10)]
    for number, name in enumerate(["heart", "tumour"]):
        uid = f"1.2.826.{number}"
        write_series(tmp_path / uid, range(8), ct(number), SeriesInstanceUID=uid, PatientID=uid)
        rtstruct = make_rtstruct(uid, corners, z_mm=2.0)
        rtstruct.StructureSetROISequence[0].ROIName = name
        rtstruct.SOPInstanceUID = f"{uid}.99"
        rtstruct.save_as(tmp_path / f"{number}.dcm", enforce_file_format=True)
    assert [sample.drawn_by for sample in samples_in(tmp_path)] == [(1, 0), (0, 1)]


def test_a_models_masks_are_one_more_reader_with_the_same_labels(tmp_path):
    save_pairs(tmp_path / "data", [LABELS] * 2)
    save(tmp_path / "model/c1.nii.gz", np.uint8(2 * CORE))
    description = add_reader(describe(tmp_path / "data"), "net", tmp_path / "model")
    without, added = (read_masks(case, description.root).by_structure for case in description.cases)
    assert "net" not in without["label 2"]
    assert [masks["net"].num_voxels for masks in added.values()] == [0, CORE.sum()]


def test_chase_db1_has_two_observers_and_two_eyes_per_child(real_data):
    description = describe(real_data / "chase-db1")
    assert description.readers == ("1stHO", "2ndHO")
    assert (len(description.cases), len({case.patient for case in description.cases})) == (20, 10)


def test_a_missing_folder_is_called_missing(tmp_path):
    with pytest.raises(InputError, match="there is no folder"):
        describe(tmp_path / "misspelled")
