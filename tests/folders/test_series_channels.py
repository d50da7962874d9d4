"""The DICOM series of an examination as the channels of one image."""

import re
import shutil

import numpy as np
import pytest
from labelled_folders import describe, follow_advice, samples_in, save, sizes_in
from pet_ct import STEP_MM, TUMOUR_VALUES, TUMOUR_VOX, Examination, tumour_in, write_pet_ct
from sample_steps import make_data_set

from quorum.cases.reading import read_channels, read_masks
from quorum.cases.settings import FolderSettings
from quorum.cli.inspect_folder import inspect_folder
from quorum.core.errors import Dropped, InputError
from quorum.data.datasets.folder import FolderSource
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder
from quorum.folders.summary import summarize

BY_FOLDER = "{case}/{channel}/*.dcm"
NAMES = ["CT", "PET"]


def offered_lines(root) -> list[str]:
    return re.findall("add `(channels: .*?)`", "\n".join(summarize(describe_folder(root))))


def reasons_in(root, **settings) -> dict[str, str]:
    excluded = describe_folder(root, FolderSettings(**settings)).excluded
    return {case.patient: case.dropped.reason for case in excluded}


@pytest.mark.parametrize("drawn_on", NAMES)
@pytest.mark.parametrize("kind", ["SEG", "RTSTRUCT", "NIfTI"])
def test_the_series_that_was_labelled_gives_the_grid(tmp_path, drawn_on, kind):
    step_mm, tumour = STEP_MM[drawn_on], tumour_in(drawn_on)
    for examination in write_pet_ct(tmp_path, seg_on=drawn_on if kind == "SEG" else None):
        if kind == "RTSTRUCT":
            examination.write_rtstruct(drawn_on)
        elif kind == "NIfTI":
            save(examination.folder / "mask.nii.gz", tumour, step_mm, step_mm / 2)
    description = describe(tmp_path, channels=NAMES)
    assert [channel.name for channel in description.channels] == NAMES
    assert [channel.unit for channel in description.channels] == ["HU", "SUV"]
    assert description.legend.grid_channel == {"CT": "", "PET": "PET"}[drawn_on]
    assert len(description.cases) == 2
    for case in description.cases:
        assert description.surveys[case.name].spacing_mm == (step_mm,) * 3
        ((mask,),) = (masks.values() for masks in read_masks(case, tmp_path).by_structure.values())
        assert np.array_equal(mask.to_array(), tumour)
        for name, values in zip(NAMES, read_channels(case, tmp_path).values, strict=True):
            assert values.max() == TUMOUR_VALUES[name]
            half_way = (values.min() + values.max()) / 2
            # Interpolation rounds the corners of a coarser channel.
            assert not (values > half_way)[~tumour].any()
            assert (values > half_way)[tumour].mean() > 0.99


def test_a_pattern_makes_samples_with_both_series_and_the_masks_in_any_folder(tmp_path):
    data = tmp_path / "data"
    for examination in write_pet_ct(data, seg_on=None):
        examination.write_seg("PET", "contours/seg.dcm")
        # The unit comes from the modality, whatever the channel is called.
        (examination.folder / "CT").rename(examination.folder / "anatomy")
    samples, _ = make_data_set(tmp_path / "out", kind="folder", root=data, images=BY_FOLDER)
    units = {channel.name: channel.unit for channel in samples.legend.channels}
    assert units == {"anatomy": "HU", "PET": "SUV"}
    assert len(samples) == 2
    assert tuple(samples.spacing_zyx_mm) == (4, 4, 4)
    for sample in samples_in(data, images=BY_FOLDER):
        assert np.array_equal(sample.masks.values > 0, tumour_in("PET"))
        assert all(channel[tumour_in("PET")].min() > np.median(channel) for channel in sample.image)


@pytest.mark.parametrize(
    ("units", "cells"), [("voxels", "18,4,8,30,14,16"), ("lps_mm", "36,8,16,60,28,32")]
)
def test_boxes_count_the_first_series_voxels_and_say_so(tmp_path, units, cells):
    write_pet_ct(tmp_path, seg_on=None)
    table = f"case,xmin,ymin,zmin,xmax,ymax,zmax\np0,{cells}\np1,{cells}"
    (tmp_path / "boxes.csv").write_text(table)
    if units == "voxels":
        with pytest.raises(InputError, match="box_frame: first_channel"):
            describe(tmp_path, images=BY_FOLDER, box_units=units)
        (tmp_path / "quorum.yaml").write_text("box_frame: first_channel")
    description = describe(tmp_path, images=BY_FOLDER, box_units=units)
    for case in description.cases:
        ((mask,),) = (masks.values() for masks in read_masks(case, tmp_path).by_structure.values())
        assert np.array_equal(mask.to_array(), tumour_in("CT"))
        assert read_channels(case, tmp_path).values.shape == (2, *mask.shape)
    summary = " ".join(" ".join(summarize(description)).split())
    assert ("voxels of the first channel" in summary) == (units == "voxels")


def test_masks_of_one_case_may_be_on_different_series(tmp_path):
    for examination in write_pet_ct(tmp_path, seg_on=None):
        examination.write_seg("CT", "a.dcm", "outline")
        examination.write_seg("PET", "contours/b.dcm", "uptake")
    description = describe(tmp_path, images=BY_FOLDER)
    for masks in read_masks(description.cases[0], tmp_path).by_structure.values():
        assert np.array_equal(masks["reader"].to_array(), tumour_in("CT"))
    # A file of which nothing is used doesn't give the grid.
    only_pet = {"images": BY_FOLDER, "structures": {"uptake": None}}
    assert sizes_in(tmp_path, **only_pet) == [{"uptake": TUMOUR_VOX["PET"]}] * 2
    assert {each.spacing_mm for each in describe(tmp_path, **only_pet).surveys.values()} == {
        (4,) * 3
    }


@pytest.mark.parametrize("settings", [{"images": BY_FOLDER}, {"channels": NAMES}])
def test_another_frame_of_reference_is_only_overlaid_if_the_user_says_so(tmp_path, settings):
    write_pet_ct(tmp_path)[1].write_series("CT", FrameOfReferenceUID="1.9")
    assert reasons_in(tmp_path, **settings) == {"P1": "other frame of reference"}
    (case,) = describe_folder(tmp_path, FolderSettings(**settings)).excluded
    (tmp_path / "quorum.yaml").write_text(case.dropped.detail.split("`")[1])
    assert sizes_in(tmp_path, **settings) == [{"tumour": TUMOUR_VOX["PET"]}] * 2


def test_series_without_a_frame_of_reference_are_only_overlaid_within_a_study(tmp_path):
    for examination, study_uid in zip(write_pet_ct(tmp_path), ("1.3.1", "1.9"), strict=True):
        examination.write_series("PET", FrameOfReferenceUID="")
        examination.write_series("CT", FrameOfReferenceUID="", StudyInstanceUID=study_uid)
    assert reasons_in(tmp_path, images=BY_FOLDER) == {"P1": "other frame of reference"}


def test_a_ct_may_be_far_smaller_than_its_pet_but_not_elsewhere(tmp_path, caplog):
    first, second = write_pet_ct(tmp_path)
    narrow = first.values("CT")[:, :16, :20].copy()
    narrow[:, :4, :4] = -3024
    first.write_series("CT", values=narrow, PixelPaddingValue=-3024)
    second.write_series("CT", values=narrow, ImageOrientationPatient=[-1, 0, 0, 0, -1, 0])
    near, far = describe(tmp_path, images=BY_FOLDER).cases
    ct, _ = read_channels(near, tmp_path).values
    assert "the channel CT covers only 31 %" in caplog.text
    assert (ct.min(), ct.max()) == (-850, TUMOUR_VALUES["CT"])
    with pytest.raises(Dropped, match="channels apart"):
        read_channels(far, tmp_path)


def test_the_folders_own_channels_count_before_a_models(tmp_path):
    for examination in write_pet_ct(tmp_path):
        examination.write_series(
            "CT", "T2", Modality="MR", SeriesInstanceUID=f"1.8.{examination.number}"
        )
    for declared, expected in ((None, NAMES), (["T2", *NAMES], ["T2", *NAMES])):
        described = describe_folder(
            tmp_path, FolderSettings(channels=declared), model_channels=NAMES
        )
        assert [channel.name for channel in described.channels] == expected


def test_a_models_seg_may_be_on_another_series_than_the_readers(tmp_path):
    data, model = tmp_path / "data", tmp_path / "a_model"
    model.mkdir()
    for examination in write_pet_ct(data, seg_on="PET"):
        examination.write_seg("CT", model / f"{examination.number}.dcm")
    described = add_reader(describe(data, channels=NAMES), "model", model)
    for case in described.cases:
        masks = read_masks(case, data).by_structure["tumour"]
        assert np.array_equal(masks["model"].to_array(), tumour_in("PET"))


def test_a_series_and_a_file_are_not_joined(tmp_path):
    for examination in write_pet_ct(tmp_path, seg_on="CT"):
        save(examination.folder / "suv.nii.gz", examination.values("PET"), 4, 2)
    patterns = ["{patient}/{channel,CT}/*.dcm", "{patient}/{channel}.nii.gz"]
    assert set(reasons_in(tmp_path, images=patterns).values()) == {"unclear channels"}


def test_the_offered_channels_join_the_series_and_survive_inspect(tmp_path):
    data = tmp_path / "data"
    complete, extra, twice, lacking, _ = write_pet_ct(data, range(5))
    extra.write_series("CT", "other", Modality="MR", SeriesInstanceUID="1.8")
    twice.write_series("CT", "thin", SeriesInstanceUID="1.9")
    shutil.rmtree(lacking.folder / "CT")
    assert offered_lines(data) == ["channels: [CT, PET]"]
    assert "could be channels" in " ".join(
        FolderSource(kind="folder", root=str(data)).role_warnings()
    )

    (data / "quorum.yaml").write_text(offered_lines(data)[0])
    assert not offered_lines(data)
    inspect_folder(folder=data, out_folder=tmp_path / "out", max_cases=1, threads=1)
    assert "<b>P0, p0</b>" in (tmp_path / "out/index.html").read_text()
    for name in ("", "quorum.yaml", "files.csv"):
        if name:
            (data / "quorum.yaml").unlink()
            shutil.copy(tmp_path / "out" / name, data)
        images = {case.patient: case.images for case in describe_folder(data).cases}
        assert images.keys() == {"P0", "P1", "P4"}
        assert images["P0"] == (complete.uid("CT"), complete.uid("PET"))
        assert images["P1"] == (extra.uid("CT"), extra.uid("PET"))


def test_cases_with_two_series_for_a_channel_or_with_none_are_excluded(tmp_path):
    _, twice, *lacking = write_pet_ct(tmp_path, range(4))
    twice.write_series("CT", "thin", SeriesInstanceUID="1.9")
    for examination in lacking:
        shutil.rmtree(examination.folder / "CT")
    assert reasons_in(tmp_path, channels=NAMES) == dict.fromkeys(
        ["P1", "P2", "P3"], "unclear channels"
    )
    assert not offered_lines(tmp_path)


def test_mr_sequences_are_offered_by_their_descriptions(tmp_path):
    for number in range(2):
        examination = Examination(tmp_path, number)
        examination.write_series("CT", Modality="MR", SeriesDescription="T2 FLAIR")
        examination.write_series("PET", f"s{number}", Modality="MR", SeriesDescription="T1: post")
        examination.write_seg("CT")
    (line,) = offered_lines(tmp_path)
    (tmp_path / "quorum.yaml").write_text(line)
    assert [channel.name for channel in describe(tmp_path).channels] == ["T1: post", "T2 FLAIR"]
    assert sizes_in(tmp_path) == [{"tumour": TUMOUR_VOX["CT"]}] * 2


def test_masks_on_both_modalities_stop_with_the_channels_as_the_first_answer(tmp_path):
    write_pet_ct(tmp_path, [0], seg_on="CT")
    write_pet_ct(tmp_path, [1], seg_on="PET")
    follow_advice(tmp_path, "several modalities")
    assert sizes_in(tmp_path) == [{"tumour": TUMOUR_VOX[name]} for name in NAMES]
