"""Patterns say where the files are, and the table of files can be handed back."""

import numpy as np
import pandas as pd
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
    photo,
    save,
    save_pairs,
    save_segments,
    sizes_in,
)

from quorum.cases.patterns import parse_pattern
from quorum.cases.settings import FolderSettings
from quorum.cli import main
from quorum.core.errors import InputError
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files
from quorum.jobs.call import SnakemakeCall


def rows_of(root, paths, **settings):
    """Return the table's rows by path, for a folder of empty files."""
    for path in paths:
        made(root / path).touch()
    return {row.path: row for row in list_files(FolderQuery(root, FolderSettings(**settings))).rows}


@pytest.mark.parametrize(
    ("pattern", "path", "values"),
    [
        ("{part}/images/{case}_*.tif", "test/images/01_test.tif", {"part": "test", "case": "01"}),
        ("{case}_{reader}.png", "Image_01L_1st.png", {"case": "Image_01L", "reader": "1st"}),
        (r"{case,\d{2}}_*.gif", "21_training_mask.gif", {"case": "21"}),
        ("{case}/{case}_{channel}.*", "p1/p1_t2.nii.gz", {"case": "p1", "channel": "t2"}),
        ("**/{case} (1).png", "a/b/c (1).png", {"case": "c"}),
        ({"pattern": "{case}.png", "repeat": "2"}, "a.png", {"case": "a", "repeat": "2"}),
        ("{case}/{case}.png", "a/b.png", None),
        ("{case}.png", "a/b.png", None),
        ("*.png", "a/b.png", None),
    ],
)
def test_a_pattern_matches_whole_paths_as_in_snakemake(pattern, path, values):
    assert parse_pattern(pattern).match(path) == values


@pytest.mark.parametrize(
    ("pattern", "message"),
    [
        ("../{case}.png", "inside the folder"),
        ("/data/{case}.png", "inside the folder"),
        ("{raeder}/{case}.png", "'reader'"),
        ("{case.png", "not closed"),
        ("{case,(}.png", "regular expression is wrong"),
        ({"case": None}, "in quotes"),
    ],
)
def test_a_wrong_pattern_is_explained(pattern, message):
    with pytest.raises(InputError, match=message):
        FolderSettings(images=pattern)


def test_all_wildcards_and_fixed_values_reach_the_table(tmp_path):
    image, mask = "bern/test/ill/p1/v1_t2.nii", "drawn/p1/v1/ann_2_liver.nii"
    rows = rows_of(
        tmp_path,
        [image, mask, "extra/v1.nii", "notes.txt", "other.nii"],
        images="{site}/{part}/{class}/{patient}/{case}_{channel}.nii",
        masks=[
            "drawn/{patient}/{case}/{reader}_{repeat}_{structure}.nii",
            {"pattern": "extra/{case}.nii", "reader": "bob"},
        ],
    )
    row = rows[mask]
    assert (row.site, row.part, row.category) == ("bern", "test", "ill")
    assert (row.patient, row.case, rows[image].channel) == ("p1", "v1", "t2")
    assert (row.reader, row.repeat, row.structure) == ("ann", "2", "liver")
    assert (rows["extra/v1.nii"].reader, rows["extra/v1.nii"].patient) == ("bob", "p1")
    assert [rows[path].role for path in ("notes.txt", "other.nii")] == ["unused"] * 2


@pytest.mark.parametrize(
    ("paths", "images", "masks"),
    [
        (["a.png", "a_mask.png"], "{case}.png", "{case}_mask.png"),
        (["a/ct.nii", "a/liver.nii"], "{case}/ct.nii", "{case}/{structure}.nii"),
    ],
)
def test_the_more_specific_pattern_gets_a_file(tmp_path, paths, images, masks):
    rows = rows_of(tmp_path, paths, images=images, masks=masks)
    assert [rows[path].role for path in paths] == ["image", "mask"]


@pytest.mark.parametrize(
    ("images", "masks", "message"),
    [
        ("image/{case}.png", "masks/{case}.png", "matches no file .* such as images/a_1.png"),
        ("images/{case}.png", "masks/{case}.png", "has case a, but images/a_1.png has case a_1"),
        ("images/{case}_*.png", "masks/{case}.png", "are both the image of a"),
        ("images/{patient}_{case}.png", "masks/{patient}.png", "may belong to"),
    ],
)
def test_patterns_that_dont_fit_say_why(tmp_path, images, masks, message):
    paths = ["images/a_1.png", "images/a_2.png", "masks/a.png"]
    with pytest.raises(InputError, match=message):
        rows_of(tmp_path, paths, images=images, masks=masks)


def test_with_patterns_the_names_still_give_the_patients(tmp_path):
    for seed, name in enumerate(["p1_slice1", "p1_slice2", "p2_slice1"]):
        save(tmp_path / f"images/{name}.png", photo(seed))
        save(tmp_path / f"masks/{name}.png", ORGAN[SLICE])
    description = describe(tmp_path, images="images/{case}.png", masks="masks/{case}.png")
    assert [case.patient for case in description.cases] == ["p1", "p1", "p2"]


def test_instances_are_merged_only_if_the_user_says_so(tmp_path):
    """As in KiTS21."""
    save(tmp_path / "case_0/imaging.nii", ct(0))
    for number, mask in enumerate([ORGAN, LESION]):
        save(tmp_path / f"case_0/kidney_instance-{number}_annotation-1.nii", mask)
    masks = "{case}/{structure}_instance-*_annotation-{reader}.nii"
    (tmp_path / "quorum.yaml").write_text(f"images: '{{case}}/imaging.nii'\nmasks: '{masks}'\n")
    with pytest.raises(InputError, match="merge: true") as error:
        describe(tmp_path)
    with open(tmp_path / "quorum.yaml", "w") as file:
        print("images: '{case}/imaging.nii'", *error.value.answers, sep="\n", file=file)
    assert sizes_in(tmp_path) == [{"kidney": (ORGAN | LESION).sum()}]


def test_repeats_are_readings_of_one_reader(tmp_path):
    for name in ("ann_1", "ann_2", "bob_1"):
        save(tmp_path / f"{name}/c.nii", ORGAN)
    legend = describe(tmp_path, needs_images=False, masks="{reader}_{repeat}/{case}.nii").legend
    assert list(map(legend.repeats.get, legend.readers)) == [
        ("ann", "1"),
        ("ann", "2"),
        ("bob", "1"),
    ]


def test_a_pattern_finds_readers_in_the_names_of_slicers_segments(tmp_path):
    segments = {"GTV AB": (0, 1), "GTV DR": (1, 1), "body": (2, 1)}
    save_segments(tmp_path / "c1.seg.nrrd", [ORGAN, ORGAN & ~CORE, LESION], segments)
    description = describe(tmp_path, needs_images=False, segments="{structure} {reader}")
    assert description.readers == ("AB", "DR")
    assert [structure.name for structure in description.structures] == ["GTV"]


def save_series(root, number, name, modality="CT"):
    uid = f"1.2.826.{number}"
    tags = {"SeriesInstanceUID": uid, "PatientID": "P", "FrameOfReferenceUID": "1.2.4"}
    paths = write_series(root / name, range(8), ct(number), Modality=modality, **tags)
    masks = np.uint8(np.stack([ORGAN, LESION], axis=-1))
    make_seg(paths, masks, f"{uid}.9", ["organ", "lesion"]).save_as(root / f"{name}.dcm")


def test_a_pattern_chooses_among_dicom_series_which_keep_their_masks(tmp_path):
    save_series(tmp_path, 1, "ct")
    save_series(tmp_path, 2, "mr", "MR")
    assert sizes_in(tmp_path, images="ct/*") == [{"organ": ORGAN.sum(), "lesion": LESION.sum()}]


def hand_back(root, edit):
    """Inspect a folder, and put its table of files into it after a change."""
    main(["inspect", str(root), "--out-folder", str(root.parent / "out"), "--max-cases", "1"])
    table = pd.read_csv(root.parent / "out/files.csv", dtype=str, keep_default_na=False)
    edit(table)
    table.to_csv(root / "files.csv", index=False)


def test_the_table_can_be_edited_and_handed_back(tmp_path):
    save_pairs(tmp_path / "data", [LABELS] * 3)

    def edit(table):
        table.loc[table["case"] == "c1", ["patient", "site"]] = ["c0", "bern"]
        table.loc[table["case"] == "c2", "role"] = "unused"

    hand_back(tmp_path / "data", edit)
    cases = describe(tmp_path / "data").cases
    assert [(case.patient, case.labels["site"]) for case in cases] == [("c0", ""), ("c0", "bern")]


def test_the_table_has_a_row_for_each_segment(tmp_path):
    save_series(tmp_path / "data", 1, "ct")

    def edit(table):
        table.loc[table["segment"] == "organ", "role"] = "unused"
        table.loc[table["segment"] == "lesion", "structure"] = "cyst"

    hand_back(tmp_path / "data", edit)
    assert sizes_in(tmp_path / "data") == [{"cyst": LESION.sum()}]


def test_a_table_whose_rows_contradict_each_other_is_refused(tmp_path):
    save_pairs(tmp_path, [ORGAN])
    rows = ["path,role,case,part", "images/c0.nii.gz,image,a,test", "masks/c0.nii.gz,mask,a,train"]
    (tmp_path / "files.csv").write_text("\n".join(rows))
    with pytest.raises(InputError, match="differ in their part"):
        describe(tmp_path)


def test_an_offered_line_works_or_isnt_offered(tmp_path):
    save_pairs(tmp_path, [np.uint8(np.arange(8)[:, None, None] * ORGAN + 255 * LESION)])
    follow_advice(tmp_path, "255 beside", choice=1)
    assert len(describe(tmp_path, empty_slices="background").structures) == 6


def test_a_models_folder_may_be_inside_and_have_patterns_of_its_own(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 2)
    for number in range(2):
        save(tmp_path / f"net/out-c{number}-best/0.nii", ORGAN)
    (tmp_path / "net/quorum.yaml").write_text("masks: 'out-{case}-best/0.nii'")
    readers = describe_folder(tmp_path, skipped_folders=[tmp_path / "net"])
    assert all(len(case.masks) == 2 for case in add_reader(readers, "net", tmp_path / "net").cases)


def test_the_commands_take_patterns_as_flags(tmp_path, capsys):
    for seed in range(2):
        save(tmp_path / f"data/a/b/{seed}.png", photo(seed))
        for reader in "xy":
            save(tmp_path / f"data/{reader}/{seed}.png", ORGAN[SLICE])
    flags = [
        "--images",
        "a/b/{case}.png",
        "--masks",
        "x/{case}.png",
        "--masks",
        "{reader}/{case}.*",
    ]
    main(["inspect", str(tmp_path / "data"), "--out-folder", str(tmp_path / "out"), *flags])
    assert "readers: reader, y" in capsys.readouterr().out
    patterns = {"images": ("a/b/{case}.png",), "masks": (r"x/{case,\d+}.png",)}
    call = SnakemakeCall.build([], data=tmp_path / "data").with_source(patterns)
    assert call.load_study().config.source.masks == patterns["masks"]
