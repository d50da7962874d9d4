"""An unusual layout stops with patterns that work, and wrong roles are noticed."""

import numpy as np
import pytest
from dicom_factory import write_series
from image_folders import make_seg
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    describe,
    follow_advice,
    made,
    offers_for,
    paste_offer,
    photo,
    save,
    save_pairs,
    sizes_in,
)
from sample_steps import make_data_set

import quorum
from quorum.cli import main
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.folders.description import describe_folder
from quorum.folders.summary import summarize

ALMOST_ORGAN = ORGAN & ~CORE
PAIRS = {"images": "images/{case}.nii", "masks": "masks_{reader}/{case}.nii"}


def save_cases(root, files, cases=("11", "12", "13")):
    """Write each case's files. `{}` in a path stands for the case, and None for an image."""
    for seed, case in enumerate(cases):
        for path, mask in files.items():
            is_volume = ".nii" in path
            if mask is None:
                array = ct(seed) if is_volume else photo(seed)
            else:
                array = mask if is_volume else np.uint8(255) * mask[SLICE]
            save(root / path.replace("{}", case), array)


def test_drives_field_of_view_is_no_reader(tmp_path):
    for part, cases in (("training", ("21", "22")), ("test", ("01", "02"))):
        files = {
            f"{part}/images/{{}}_{part}.tif": None,
            f"{part}/1st_manual/{{}}_manual1.gif": CORE,
            f"{part}/mask/{{}}_{part}_mask.gif": ORGAN,
        }
        save_cases(tmp_path, files, cases)
    save_cases(tmp_path, {"test/2nd_manual/{}_manual2.gif": CORE}, ("01", "02"))
    paste_offer(tmp_path, r"(?s)unclear.* 2  masks   test/2nd_manual/01_manual2.gif")
    description = describe(tmp_path)
    assert description.readers == ("1st", "2nd")
    assert [case.published_part for case in description.cases] == ["test"] * 2 + ["train"] * 2
    assert all(case.field_of_view for case in description.cases)


@pytest.mark.parametrize(
    ("files", "sizes"),
    [
        ({"volume-{}.nii": None, "segmentation-{}.nii": ORGAN}, {"roi": ORGAN}),
        (
            {
                "s{}/ct.nii": None,
                "s{}/segmentations/liver.nii": ORGAN,
                "s{}/segmentations/left_kidney.nii": LESION,
            },
            {"liver": ORGAN, "left_kidney": LESION},
        ),
        (
            {"images/c{}.nii": None, "masks/disc/c{}.nii": ORGAN, "masks/fovea/c{}.nii": LESION},
            {"disc": ORGAN, "fovea": LESION},
        ),
    ],
)
def test_the_first_offer_for_a_common_layout_is_right(tmp_path, files, sizes):
    save_cases(tmp_path, files)
    paste_offer(tmp_path)
    assert sizes_in(tmp_path) == [{name: mask.sum() for name, mask in sizes.items()}] * 3


def test_kits21s_instances_are_offered_merged_for_each_reader(tmp_path):
    instances = {
        "kidney_instance-1": CORE,
        "kidney_instance-2": ALMOST_ORGAN,
        "tumor_instance-1": LESION,
    }
    files = {
        f"case_{{}}/segmentations/{name}_annotation-{reader}.nii": mask
        for name, mask in instances.items()
        for reader in "123"
    }
    save_cases(tmp_path, {"case_{}/imaging.nii": None, **files}, ("11", "12", "13", "14"))
    paste_offer(tmp_path)
    description = describe(tmp_path)
    assert description.readers == ("1", "2", "3")
    assert {source.structure for source in description.cases[0].masks} == {"kidney", "tumor"}


def test_a_large_lesion_of_some_images_is_not_offered_as_a_field_of_view(tmp_path):
    """As in IDRiD."""
    save_cases(tmp_path, {"images/c{}.png": None, "masks/cup/c{}.png": CORE})
    save_cases(tmp_path, {"masks/exudates/c{}.png": ORGAN}, ("11", "12"))
    assert not any("field_of_view" in offer for offer in offers_for(tmp_path))


def test_readers_votes_in_a_file_per_structure_are_offered_to_be_cut_at_half(tmp_path):
    """As in Drishti-GS's soft maps, where 255 is what all readers marked."""
    for seed, case in enumerate("123"):
        save(tmp_path / f"images/{case}.png", photo(seed))
        for name, mask in (("disc", CORE), ("fovea", LESION)):
            votes = np.where(mask, 255, 64 * np.roll(mask, 2, axis=2))[SLICE]
            save(tmp_path / f"gt/{case}/{case}_{name}.png", np.uint8(votes))
    paste_offer(tmp_path)
    assert sizes_in(tmp_path) == [{"disc": CORE[SLICE].sum(), "fovea": LESION[SLICE].sum()}] * 3


def test_white_among_greys_is_first_offered_as_a_structure(tmp_path):
    for seed, case in enumerate("123"):
        save(tmp_path / f"images/{case}.png", photo(seed))
        save(tmp_path / f"masks/{case}.png", np.uint8([0, 128, 255])[LABELS][SLICE])
    follow_advice(tmp_path, "255 beside 128")
    assert len(describe(tmp_path).structures) == 2


def test_folders_of_structures_are_offered_together_beside_a_merged_label_map(tmp_path):
    """As in Gerhard's sections of a fly's nerve cord."""
    masks = {"cells/{}.png": ORGAN, "spots/{}.png": LESION, "labels/all000{}.png": ORGAN | LESION}
    save_cases(tmp_path, {"raw/{}.tif": None, **masks})
    assert any("structures: cells, spots" in offer for offer in offers_for(tmp_path))


def test_tables_of_two_parts_may_use_the_same_names(tmp_path):
    """As in IDRiD's grades."""
    for seed, (part, grade) in enumerate((("Training", "mild"), ("Testing", "severe"))):
        save(tmp_path / f"images/{part} Set/eye_1.png", photo(seed))
        (tmp_path / f"{part} Labels.csv").write_text(f"image,class\neye_1,{grade}\n")
    grades = {case.published_part: case.labels["class"] for case in describe(tmp_path).cases}
    assert grades == {"train": "mild", "test": "severe"}


@pytest.mark.parametrize("other", ["masks_old/{}.nii", "masks/{}_fixed.nii", "labels_pred/{}.nii"])
def test_another_version_of_the_masks_is_never_taken_unasked(tmp_path, other):
    save_cases(tmp_path, {"images/{}.nii": None, "masks/{}.nii": ORGAN, other: ALMOST_ORGAN})
    outcomes = []
    for offer in offers_for(tmp_path):
        (tmp_path / "quorum.yaml").write_text(offer)
        outcomes.append(len(describe_folder(tmp_path).readers))
    assert 1 in outcomes


@pytest.mark.parametrize(
    ("masks", "warning"),
    [
        ({"ann": ORGAN, "bob": ALMOST_ORGAN, "fov": ORGAN | True}, "fov is far from all others"),
        ({"liver": ORGAN, "cyst": LESION}, "cyst and liver hardly agree"),
        ({"a1": ORGAN, "b1": ORGAN, "a2": LESION, "b2": LESION}, "drew different things"),
        ({"disc": ORGAN, "cup": ORGAN & np.roll(ORGAN, 7, 2)}, "cup and disc are nested"),
        ({"ann": ORGAN, "bob": ORGAN & False}, "masks of bob are empty in all 3 cases"),
        ({"ann": LABELS, "bob": np.uint8([0, 2, 1])[LABELS]}, "ann has label 1 where bob has"),
    ],
)
def test_a_failed_check_stops_a_guess_and_is_a_warning_with_patterns(tmp_path, masks, warning):
    files = {f"masks_{name}/{{}}.nii": mask for name, mask in masks.items()}
    save_cases(tmp_path, {"images/{}.nii": None, **files})
    assert offers_for(tmp_path, warning)
    description = describe(tmp_path, **PAIRS, trusts_masks=True)
    assert any(warning in line for line in summarize(description))


@pytest.mark.parametrize(
    "bobs", [LABELS * 0, np.uint8([0, 2, 1])[LABELS]], ids=["empty", "swapped"]
)
def test_a_reader_who_would_spoil_the_consensus_is_asked_about_even_with_patterns(tmp_path, bobs):
    save_cases(
        tmp_path, {"images/{}.nii": None, "masks_ann/{}.nii": LABELS, "masks_bob/{}.nii": bobs}
    )
    with pytest.raises(InputError, match="trusts_masks: true"):
        describe(tmp_path, **PAIRS, missing="absent")


def test_organs_that_are_never_labelled_together_are_asked_about(tmp_path):
    save_pairs(tmp_path, [np.uint8(ORGAN) * label for label in (1, 2)] * 3)
    with pytest.raises(InputError, match="missing: not_drawn"):
        describe(tmp_path, structures={"liver": 1, "spleen": 2})
    assert describe(tmp_path, structures={"cyst": 1, "tumour": 2}).cases


def test_readers_who_agree_raise_no_warning(tmp_path):
    masks = {"masks_ann/{}.nii": LABELS, "masks_bob/{}.nii": np.roll(LABELS, 2, axis=2)}
    save_cases(tmp_path, {"images/{}.nii": None, **masks})
    assert describe(tmp_path).warnings == ()


def test_files_of_a_case_that_overlap_like_readers_are_no_structures(tmp_path):
    save_cases(tmp_path, {"p{}/ct.nii": None, "p{}/ann.nii": ORGAN, "p{}/bob.nii": ALMOST_ORGAN})
    paste_offer(tmp_path, "may be two readers' masks")
    assert describe(tmp_path).readers == ("ann", "bob")


def test_labels_that_are_swapped_at_one_site_are_said_on_the_page(tmp_path, capsys):
    for site, labels in (("bern", LABELS), ("graz", np.uint8([0, 2, 1])[LABELS])):
        save_cases(tmp_path / "data", {f"{site}/{{}}.nii": labels}, "12345")
    flags = ["--masks", "{site}/{case}.nii", "--out-folder", str(tmp_path / "out")]
    main(["inspect", str(tmp_path / "data"), *flags, "--max-cases", "1"])
    assert "labels seem swapped" in capsys.readouterr().out
    assert "labels seem swapped" in (tmp_path / "out/index.html").read_text()


def test_a_warning_reaches_the_reports_checks_and_a_comparison_with_letters(tmp_path):
    masks = {"masks_liver/{}.nii": ORGAN, "masks_cyst/{}.nii": LESION}
    save_cases(tmp_path / "data", {"images/{}.nii": None, **masks})
    _, out = make_data_set(tmp_path / "out", kind="folder", root=tmp_path / "data", **PAIRS)
    assert read_table(out / "checks.csv", "checks")["detail"].str.contains("hardly agree").any()
    quorum.compare(tmp_path / "data", tmp_path / "page", description=PAIRS, reader_names="letters")
    page, script = ((tmp_path / "page" / name).read_text() for name in ("index.html", "names.js"))
    assert "hardly agree" in page
    assert "cyst" not in page + script


def test_masks_with_the_names_of_their_images_make_no_classes(tmp_path):
    """As in Zheng's white blood cells."""
    for number in "12":
        save_cases(
            tmp_path,
            {f"Dataset {number}/{{}}.bmp": None, f"Dataset {number}/{{}}.png": ORGAN},
            [f"{k:03}" for k in range(5)],
        )
    paste_offer(tmp_path)
    assert {case.labels["site"] for case in describe(tmp_path).cases} == {"1", "2"}


def test_masks_that_are_all_empty_stop_a_guess(tmp_path):
    save_pairs(tmp_path, [ORGAN & False] * 2)
    offers_for(tmp_path, "empty in all 2 cases")


def test_annotations_that_nothing_read_stop_a_guess(tmp_path):
    save_cases(tmp_path, {"benign/a{}.png": None, "malignant/b{}.png": None})
    made(tmp_path / "annotations.json").write_text("[]")
    offers_for(tmp_path, "such as annotations.json")


def test_masks_that_no_pattern_matches_are_a_warning(tmp_path):
    save_cases(tmp_path, {"images/{}.nii": None, "masks_ann/{}.nii": ORGAN, "new/{}.nii": ORGAN})
    assert "3 unused files look like masks" in describe(tmp_path, **PAIRS).warnings[0]


def test_segments_that_are_only_named_like_readers_stop_the_guess(tmp_path):
    series = write_series(tmp_path / "ct", range(8), ct(0), FrameOfReferenceUID="1.2.4")
    masks = np.uint8(np.stack([ORGAN, LESION], axis=-1))
    make_seg(series, masks, labels=["Lung(LT)", "Lung(RT)"]).save_as(tmp_path / "seg.dcm")
    paste_offer(tmp_path, "hardly agree")
    assert sizes_in(tmp_path) == [{"Lung(LT)": ORGAN.sum(), "Lung(RT)": LESION.sum()}]


def test_results_and_hidden_files_are_no_part_of_a_folder(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 2)
    for path in ("results/a/source.json", "results/a/b/1.png", ".git/a.png", "__MACOSX/a.png"):
        made(tmp_path / path).touch()
    assert len(describe(tmp_path).files.rows) == 4


def test_two_phases_of_a_heart_are_one_patients_and_not_duplicates(tmp_path):
    image = np.random.default_rng(0).integers(0, 1000, (8, 64, 64), np.int16)
    for number, phase in enumerate(("ED", "ES")):
        for patient, values in (("001", image), ("002", image[::-1] // 3 % 97)):
            changed = values.copy()
            changed[:, 30:34, 30:34] = 100 * number
            save(tmp_path / f"{patient}/{patient}_{phase}.nii", changed)
            save(
                tmp_path / f"{patient}/{patient}_{phase}_seg.nii",
                np.pad(np.ones((4, 4, 4), bool), [(2, 2), (30, 30), (30, 30)]),
            )
    description = describe(tmp_path)
    assert [case.patient for case in description.cases] == ["001", "001", "002", "002"]
    assert description.duplicates == ()
    assert len(describe(tmp_path, patient=".*").duplicates) == 2


def test_nnunets_folders_with_hecktors_names_get_patterns(tmp_path):
    files = {
        "imagesTr/{}__CT.nii.gz": None,
        "imagesTr/{}__PT.nii.gz": None,
        "labelsTr/{}.nii.gz": LESION,
    }
    # The centres number their patients anew.
    patients = [f"{centre}-{number:03}" for centre in ("CHUM", "MDA") for number in (1, 2, 3)]
    save_cases(tmp_path, files, patients)
    paste_offer(tmp_path)
    description = describe(tmp_path)
    assert [channel.name for channel in description.channels] == ["CT", "PT"]
    assert len({case.patient for case in description.cases}) == len(patients)
    for case, patient in zip(description.cases, patients, strict=True):
        paths = [*case.images, *case.mask_files]
        assert paths == [str(tmp_path / path.replace("{}", patient)) for path in files]


@pytest.mark.parametrize(
    ("prefix", "order"), [("lab-", ["site", "class"]), ("", ["class", "site"])]
)
def test_laboratories_are_offered_as_sites(tmp_path, prefix, order):
    for number, name in enumerate(("wue", "mue", "inns")):
        files = {f"{prefix}{name}/images/{{}}.png": None}
        files |= {f"{prefix}{name}/labels/expert_{each}/{{}}_cFOS.png": CORE for each in (1, 2)}
        files |= {f"{prefix}{name}/labels/est_GT/{{}}_cFOS.png": ORGAN}
        save_cases(tmp_path, files, [f"00{number}{case}" for case in range(3)])
    offers = offers_for(tmp_path)
    for offer, name in zip(offers, order, strict=False):
        assert f"{prefix}{{{name}}}/images/{{case}}.png" in offer
    assert "sites: inns, mue, wue" in offers[order.index("site")]
