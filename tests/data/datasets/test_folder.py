"""Folders of the user's own images become samples without conversion; errors take one line.

All images here are synthetic.
"""

import contextlib
import json
import os
import shutil
import sys
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from dicom_factory import COLUMNS, ROWS, make_rtstruct, write_series
from image_folders import make_seg, write
from pydicom.fileset import FileSet
from sample_steps import make_data_set, make_single_shard, read_dropped

from quorum.cases.case import FolderCase
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.shards import SampleSet
from quorum.jobs.call import SnakemakeCall

SHAPE = (6, 20, 24)
LABELS = {"background": 0, "liver": [1, 2], "tumour": 2}


class FolderSamples(NamedTuple):
    """A folder's samples, and the tables about them."""

    samples: SampleSet
    table: pd.DataFrame
    dropped: pd.DataFrame
    grid: pd.DataFrame
    agreement: pd.DataFrame
    names: pd.DataFrame


@pytest.fixture(autouse=True)
def keep_the_pseudonym_key_out_of_the_repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def make_case(seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Return a noisy image and its labels (z, y, x): 1 is a liver, and 2 a tumour in it."""
    mask = np.zeros(SHAPE, np.uint8)
    mask[1:5, 4:16, 4:18] = 1
    mask[2:4, 6:10, 6:10] = 2
    noise = np.random.default_rng(seed).normal(0, 5, SHAPE)
    return (mask * 100 + noise - 50).astype(np.int16), mask


@pytest.fixture(scope="module")
def original_nnunet(tmp_path_factory):
    """A folder in nnU-Net's raw format: six CT cases, and one without a mask, for prediction."""
    root = tmp_path_factory.mktemp("nnunet") / "data"
    for number in range(6):
        image, mask = make_case(number)
        write(root / f"imagesTr/case_{number}_0000.nii.gz", image)
        write(root / f"labelsTr/case_{number}.nii.gz", mask)
    write(root / "imagesTs/case_9_0000.nii.gz", make_case(9)[0])
    describe(root)
    return root


@pytest.fixture
def nnunet(original_nnunet, tmp_path):
    """A copy that a test may change."""
    return shutil.copytree(original_nnunet, tmp_path / "data")


@pytest.fixture(scope="module")
def from_nnunet(original_nnunet) -> FolderSamples:
    with contextlib.chdir(original_nnunet.parent):
        return make_folder_samples(original_nnunet)


def describe(root: Path, **more):
    """Write dataset.json."""
    description = {"channel_names": {"0": "CT"}, "labels": LABELS, "file_ending": ".nii.gz", **more}
    (root / "dataset.json").write_text(json.dumps(description))


def samples_of(root: Path, **source) -> SampleSet:
    """Make a folder's samples, in the folder `out` beside it."""
    return make_single_shard(root.parent / "out", kind="folder", root=root, **source)


def make_folder_samples(root: Path, num_shards: int = 2) -> FolderSamples:
    """Make and check a folder's samples, in the folder `out` beside it."""
    out = root.parent / "out"
    samples, _ = make_data_set(out, num_shards, kind="folder", root=root)
    return FolderSamples(
        samples,
        table=read_table(out / "samples.csv", "samples"),
        dropped=read_table(out / "dropped.csv", "dropped_samples"),
        grid=read_table(out / "grid.csv", "grid"),
        agreement=read_table(out / "structure_agreement.csv", "structure_agreement"),
        names=read_table(out / "names.csv", "names"),
    )


def test_nnunets_training_cases_become_samples_and_its_test_case_does_not(nnunet, from_nnunet):
    training_cases = [f"case_{k}" for k in range(6)]
    assert (
        sorted(from_nnunet.samples.sample_id)
        == sorted(from_nnunet.table["sample_id"])
        == training_cases
    )
    assert from_nnunet.dropped.empty
    assert "for prediction: 1 " in FolderSource(kind="folder", root=str(nnunet)).summary()


def test_nnunets_images_keep_their_thick_slices_and_their_hu(from_nnunet):
    assert from_nnunet.samples.spacing_zyx_mm == (3.0, 1.0, 1.0)
    assert from_nnunet.grid.set_index("property").loc["spacing_mm", "values"] == [3.0, 1.0, 1.0]
    assert from_nnunet.samples.image(0).min() < -50, "the background is noise around -50 HU"


def test_nnunets_labels_become_nested_structures_of_their_labelled_size(from_nnunet):
    samples = from_nnunet.samples
    assert samples.structures == ["liver", "tumour"]
    liver, tumour = samples.readers(0)
    # The boxes that `make_case` draws.
    assert liver.sum() == 4 * 12 * 14
    assert tumour.sum() == 2 * 4 * 4
    assert (liver[tumour > 0] == 1).all()
    # Those 672 and 32 voxels have 3 mm³ each, in all six cases.
    assert from_nnunet.agreement["volume_all_mm3"].tolist() == [672 * 3.0, 32 * 3.0] * 6


def test_the_decathlons_format_has_all_channels_in_one_file(tmp_path):
    root = tmp_path / "Task01_BrainTumour"
    for number in range(3):
        image, mask = make_case(number)
        volumes = [sitk.GetImageFromArray(image * factor) for factor in (1, 2, 3, 4)]
        write(root / f"labelsTr/BRATS_{number:03d}.nii.gz", mask, (1.0, 1.0, 1.0))
        (root / "imagesTr").mkdir(exist_ok=True)
        sitk.WriteImage(sitk.JoinSeries(volumes), root / f"imagesTr/BRATS_{number:03d}.nii.gz")
        # macOS leaves such files in the archives.
        (root / f"imagesTr/._BRATS_{number:03d}.nii.gz").write_bytes(b"x")
    description = {
        "modality": {"0": "FLAIR", "1": "T1w", "2": "t1gd", "3": "T2w"},
        "labels": {"0": "background", "1": "edema", "2": "tumour"},
    }
    (root / "dataset.json").write_text(json.dumps(description))
    samples = samples_of(root)
    assert samples.arrays["image"] == (4, *SHAPE)
    assert samples.structures == ["edema", "tumour"]
    # MR has no unit, so each channel is scaled separately: the factors 1 and 4 cancel out.
    image = samples.image(0)
    assert np.abs(image[0].astype(int) - image[3]).max() <= 1


def test_a_case_of_another_spacing_is_resampled_to_the_median_with_its_mask(nnunet):
    """One case has twice as many columns, half as wide. It gets the others' `SHAPE` back.

    Its liver then has 4 x 12 x 14 voxels again. `write` takes the spacing as (x, y, z).
    """
    image, mask = (np.repeat(array, 2, axis=2) for array in make_case(0))
    write(nnunet / "imagesTr/case_0_0000.nii.gz", image, (0.5, 1.0, 3.0))
    write(nnunet / "labelsTr/case_0.nii.gz", mask, (0.5, 1.0, 3.0))
    samples = samples_of(nnunet)
    index = list(samples.sample_id).index("case_0")
    assert samples.shape_vox == SHAPE
    assert samples.readers(index)[0].sum() == 4 * 12 * 14
    # A given spacing (z, y, x) overrules the median: pixels of 2 mm halve the rows and columns.
    coarser = samples_of(nnunet, spacing_mm=(3, 2, 2))
    assert coarser.shape_vox == (6, 10, 12)


@pytest.fixture(scope="module")
def from_csv(tmp_path_factory) -> FolderSamples:
    """The samples of a CSV that lists four colour images of two patients, named 0 to 3.

    Ann's masks are 10 pixels wide, and Bob's are their left half. Image 3 has no mask by Ann.
    """
    root = tmp_path_factory.mktemp("csv") / "data"
    rows = ["image,patient,mask_ann,mask_bob,class,age,sex"]
    for number in range(4):
        image_2d = np.random.default_rng(number).integers(0, 255, (20, 30, 3))
        write(root / f"{number}.png", image_2d)
        for reader, width in (("ann", 10), ("bob", 5)):
            mask = np.zeros((20, 30))
            mask[5:15, 5 : 5 + width] = 255
            write(root / f"{number}_{reader}.png", mask)
        anns = "" if number == 3 else f"{number}_ann.png"
        bobs = f"{number}_bob.png"
        rows.append(f"{number}.png,p{number // 2},{anns},{bobs},naevus,{40 + number},f")
    (root / "images.csv").write_text("\n".join(rows))
    with contextlib.chdir(root.parent):
        return make_folder_samples(root)


def test_each_mask_column_of_a_csv_is_one_reader(from_csv):
    samples = from_csv.samples
    readers = dict(zip(samples.sample_id, samples.reader_bits.tolist(), strict=True))
    ann, bob = 0b01, 0b10
    assert readers == {"0": ann | bob, "1": ann | bob, "2": ann | bob, "3": bob}
    pairs_dice = from_csv.agreement.set_index("sample_id").loc["0", "pairs_dice"]
    # Ann's mask is 10 pixels wide, and Bob's is its left 5.
    assert pairs_dice == pytest.approx(2 * 5 / (10 + 5))


def test_a_csv_gives_each_sample_its_image_patient_and_labels(from_csv):
    samples = from_csv.samples
    assert from_csv.table["patient_id"].nunique() == 2
    first = list(samples.sample_id).index("0")
    assert samples.image(first).shape == (3, 1, 20, 30)
    assert samples.table().loc[first, ["class", "sex", "age"]].tolist() == ["naevus", "f", 40]


def listed_reasons(source: FolderSource) -> dict[str, str | None]:
    """Return why each listed sample is dropped, or None, in the order of the listing."""
    listed = source.list_samples({})
    return {sample.sample_id: sample.dropped and sample.dropped.reason for sample in listed}


def touch_files(root: Path, *names: str):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).touch()


def test_a_pair_with_another_ending_than_dataset_json_declares_is_counted(nnunet):
    image, mask = make_case(7)
    write(nnunet / "imagesTr/case_7_0000.nii", image)
    write(nnunet / "labelsTr/case_7.nii", mask)
    samples = samples_of(nnunet)
    assert len(samples) == 6
    assert samples.structures == ["liver", "tumour"]
    summary = FolderSource(kind="folder", root=str(nnunet)).summary()
    assert "unused files: 2 outside the layout" in summary


def test_an_unreadable_series_is_counted_although_its_files_have_no_extension(tmp_path):
    root = tmp_path / "data"
    write_series(root / "a", z_values=[0, 1, 2])
    touch_files(root, "b/IM0001", "viewer/README", "viewer/viewer.exe", "viewer/DICOMDIR")
    for name in ("b/IM0001", "viewer/DICOMDIR"):
        (root / name).write_bytes(bytes(128) + b"DICM" + bytes(64))
    (root / "viewer/README").write_text("Start viewer.exe.\n" * 20)
    (root / "viewer/viewer.exe").write_bytes(b"MZ" + bytes(300))
    (root / "viewer/link").symlink_to("nowhere")
    _, *others = listed_reasons(FolderSource(kind="folder", root=str(root))).items()
    assert others == [("b_IM0001", "unreadable")]


@pytest.mark.skipif(sys.platform != "linux", reason="other systems refuse such a name")
def test_a_damaged_file_whose_name_isnt_utf8_is_counted(tmp_path):
    root = tmp_path / "data"
    write_series(root / "a", z_values=[0, 1, 2])
    (root / os.fsdecode(b"M\xfcller")).write_bytes(bytes(128) + b"DICM" + bytes(64))
    reasons = listed_reasons(FolderSource(kind="folder", root=str(root))).values()
    assert sorted(reasons) == ["no mask", "unreadable"]


def test_dicom_series_come_with_their_seg_or_rtstruct(tmp_path):
    root = tmp_path / "data"
    # Each series' UID is also its PatientID.
    with_seg, with_rtstruct, without_mask = "1.2.826.1", "1.2.826.2", "1.2.826.3"
    series = [
        write_series(
            root / uid,
            [0, 3, 6, 9],
            SeriesInstanceUID=uid,
            PatientID=uid,
            FrameOfReferenceUID="1.2.4",
        )
        for uid in (with_seg, with_rtstruct, without_mask)
    ]
    mask = np.zeros((4, ROWS, COLUMNS), np.uint8)
    mask[1:3, 10:20, 5:15] = 1
    make_seg(series[0], mask).save_as(root / "seg.dcm")
    # The DICOMDIR of a patient's CD is skipped.
    FileSet().write(root)
    # The RTSTRUCT outlines the same pixels, but only on slice 1, at z = 3 mm. Its corners lie half
    # a pixel outside them. Pixels have 0.7 mm, and the first is at (-20, -30).
    left, right = -20 + 0.7 * np.array([4.5, 14.5])
    top, bottom = -30 + 0.7 * np.array([9.5, 19.5])
    corners = [(left, top), (right, top), (right, bottom), (left, bottom)]
    make_rtstruct(with_rtstruct, corners, z_mm=3.0).save_as(
        root / "rt.dcm", enforce_file_format=True
    )
    samples, table, dropped, *_, names = make_folder_samples(root, num_shards=1)
    patient_of = names.set_index("sample_id")["original_patient_id"].to_dict()
    assert sorted(map(patient_of.get, table["sample_id"])) == [with_seg, with_rtstruct]
    assert [patient_of[name] for name in dropped["sample_id"]] == [without_mask]
    assert dropped["reason"].tolist() == ["no mask"]
    assert samples.spacing_zyx_mm == (3.0, 0.7, 0.7)
    masks = {patient_of[name]: samples.readers(k)[0] for k, name in enumerate(samples.sample_id)}
    np.testing.assert_array_equal(masks[with_seg], mask)
    np.testing.assert_array_equal(masks[with_rtstruct][1], mask[1])
    assert masks[with_rtstruct].sum() == mask[1].sum()


def test_only_names_csv_identifies_the_patients_even_of_dropped_series(tmp_path):
    """Doe's series is sound. Roe's lacks a file and Poe's has a torn one, so both are dropped."""
    root = tmp_path / "data"
    mask = np.ones((4, ROWS, COLUMNS), np.uint8)
    mask[0] = 0
    names = ("Doe Jane", "Roe_Rick", "Poe (Ann)")
    for number, name in enumerate(names, start=1):
        uid = f"1.2.826.0.1.{number}"
        ids = {"SeriesInstanceUID": uid, "PatientID": f"{name}/4711", "PatientName": name}
        series = write_series(root / name, [0, 3, 6, 9], FrameOfReferenceUID="1.2.4", **ids)
        make_seg(series, mask, f"{uid}.9").save_as(root / f"{name}.dcm")
    (root / "Roe_Rick" / "1-002.dcm").unlink()  # its mask is on that slice
    torn = root / "Poe (Ann)" / "1-002.dcm"
    torn.write_bytes(torn.read_bytes()[:-100])

    made = make_folder_samples(root)
    assert len(made.table) == 1
    assert len(made.dropped) == 2
    assert any("truncated: its file (only" in detail for detail in made.dropped["detail"])
    assert set(made.names["original_patient_id"]) == {f"{name}/4711" for name in names}
    assert {*made.names["patient_id"]} == {*made.table["patient_id"], *made.dropped["patient_id"]}
    # The report shows the other tables. Only the lists of samples lead to the files.
    for path in (tmp_path / "out").iterdir():
        if path.suffix in (".csv", ".h5") and path.name != "names.csv":
            content = path.read_bytes()
            for secret in (b"Doe", b"Roe", b"Poe", b"4711", b"1.2.826.0.1"):
                assert secret not in content, path


@pytest.mark.parametrize("segments", [None, "{structure}vis-{reader}"])
def test_several_readers_of_a_dicom_series_are_kept_apart(tmp_path, segments):
    """Readers have a file each, or share one and are told apart by their segments' names.

    NSCLC-Radiomics-Interobserver1 does the latter.
    """
    root = tmp_path / "data"
    series = write_series(root / "ct", [0, 3, 6, 9], FrameOfReferenceUID="1.2.4")
    # The last axis has two readers and an algorithm. The second reader leaves out slice 2.
    masks = np.zeros((4, ROWS, COLUMNS, 3), np.uint8)
    masks[1:3, 10:20, 5:15] = 1
    masks[2, 10:20, 5:15, 1] = 0
    if segments:
        names = ("GTV-1vis-1", "GTV-1vis-2", "GTV-1auto-1")
        make_seg(series, masks, labels=names).save_as(root / "seg.dcm")
    else:
        for number in range(2):
            seg = make_seg(series, masks[..., number], f"1.2.5.{number}")
            seg.save_as(root / f"seg{number}.dcm")
    samples = samples_of(root, segments=segments)
    assert samples.num_readers.tolist() == [2]
    readers = samples.readers(0)[0]
    # Two slices of 10 x 10 pixels by one reader, one by the other, and no third reader.
    assert sorted((readers >> bit & 1).sum() for bit in range(3)) == [0, 100, 200]


def test_real_images_in_a_folder_per_class_are_listed_with_their_masks(real_data):
    listed = FolderSource(kind="folder", root=str(real_data / "busi")).list_samples({})
    assert {sample.category for sample in listed} == {"benign", "malignant", "normal"}
    assert len(listed) == 3 * 7, "the folder has seven images of each class"
    assert all(len(sample.recipe_as(FolderCase).mask_files) == 1 for sample in listed)


def spoil_size(root):
    """Cut a slice off the mask of case 1."""
    write(root / "labelsTr/case_1.nii.gz", make_case(1)[1][:5])


def spoil_frame(root):
    """Move the mask of case 1 by a slice."""
    write(root / "labelsTr/case_1.nii.gz", make_case(1)[1], origin=(0, 0, 3.0))


def spoil_label(root):
    """Give the mask of case 1 labels that dataset.json doesn't name."""
    write(root / "labelsTr/case_1.nii.gz", make_case(1)[1] + 2)


def spoil_channels(root):
    """Give all cases four channels, except case 1, which lacks the last."""
    describe(root, channel_names={"0": "T1", "1": "T2", "2": "FLAIR", "3": "T1c"})
    for case in range(6):
        for channel in range(1, 3 if case == 1 else 4):
            write(root / f"imagesTr/case_{case}_{channel:04d}.nii.gz", make_case(case)[0])


def spoil_image(root):
    (root / "imagesTr/case_1_0000.nii.gz").unlink()


def spoil_colour(root):
    """Add two colour photographs as cases; that of case 1 has 16 bits per channel."""
    describe(root, file_ending=".png", channel_names={"0": "R", "1": "G", "2": "B"})
    for case in range(2):
        write(root / f"labelsTr/case_{case}.png", np.ones((8, 8)))
        write(root / f"imagesTr/case_{case}_0000.png", np.arange(192).reshape(8, 8, 3))
    deep = sitk.GetImageFromArray(np.ones((8, 8, 3), np.uint16), isVector=True)
    sitk.WriteImage(deep, root / "imagesTr/case_1_0000.png")


def spoil_all(root):
    shutil.rmtree(root)
    root.mkdir()


@pytest.mark.parametrize(
    ("spoil", "reason", "message"),
    [
        (spoil_size, "other size", "labelsTr/case_1.nii.gz has 24 x 20 x 5 voxels, but its image"),
        (spoil_frame, "other position", "labelsTr/case_1.nii.gz doesn't line up with its image"),
        (spoil_label, "unknown labels", "labelsTr/case_1.nii.gz has the labels [3, 4]"),
        (spoil_channels, "missing channel", "lacks the channel 0003"),
        (spoil_image, "no image", "no image belongs to the mask labelsTr/case_1.nii.gz"),
        (spoil_colour, "16-bit colour", "case_1_0000.png"),
    ],
)
def test_one_bad_file_leaves_out_its_case_with_the_reason(nnunet, spoil, reason, message):
    spoil(nnunet)
    samples = samples_of(nnunet)
    row = read_dropped(nnunet.parent / "out").set_index("sample_id").loc["case_1"]
    assert row["reason"] == reason
    assert message in row["detail"]
    assert len(samples) > 0


def test_an_unusable_folder_gives_a_one_line_error_and_no_shard(nnunet):
    spoil_all(nnunet)
    with pytest.raises(InputError, match=r"the folder .*data has no images") as error:
        make_folder_samples(nnunet)
    assert "\n" not in str(error.value)
    assert not list((nnunet.parent / "out").glob("*.h5"))


@pytest.fixture
def photographs(tmp_path):
    """A folder per class, with spaces and brackets in the names."""
    root = tmp_path / "my photos (2)"
    for name in ("naevus/a (1).png", "naevus/b.png", "melanoma/c.png"):
        write(root / name, np.zeros((4, 4)))
    return root


def test_the_folder_decides_where_results_go_and_what_is_trained(nnunet, photographs):
    for folder, results, experiments in (
        (nnunet, "data", ("unet",)),
        (photographs, "my_photos_2", ("classes",)),
        (Path(os.path.relpath(photographs)), "my_photos_2", ("classes",)),
    ):
        call = SnakemakeCall.build(["samples", "--config", "run_folds=[1]"], data=folder)
        config = call.load_study().config
        assert config.results == Path("results/studies", results)
        assert config.experiments == experiments
        assert config.run_folds == (1,), "the command line's settings still count"
        assert "crop_vox" in config.train_model.auto


def test_samples_are_named_after_their_files_without_spaces_and_brackets(photographs):
    listed = FolderSource(kind="folder", root=str(photographs)).list_samples({})
    assert [sample.sample_id for sample in listed] == ["c", "a_1", "b"]
