"""New images are found as training images are, and no channel is assumed silently."""

import nibabel
import numpy as np
import pytest
from dicom_factory import write_series
from image_folders import write as write_image
from PIL import Image

from quorum.cases.patterns import reusable_patterns
from quorum.cases.reading import read_channels
from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.images.legend import Channel, Legend
from quorum.inference.description import ModelDescription
from quorum.inference.listing import channel_sources, list_images
from quorum.inference.preparation import with_channels


def write(root, *paths):
    """Write noisy 2D images, or masks if they are called seg or liver."""
    for path in paths:
        pixels = np.random.default_rng(list(path.encode())).integers(1, 255, (24, 24), np.uint8)
        if "seg" in path or "liver" in path:
            pixels = np.pad(np.ones((8, 8), np.uint8), 8)
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(pixels).save(root / path)


def model_of(*names, legend=None):
    legend = legend or Legend(tuple(Channel(name, "relative") for name in names))
    return ModelDescription.model_construct(
        legend=legend, num_channels=len(legend.channels), crop_vox=(8, 8, 8)
    )


def files_by_case(root, model, patterns=()):
    return {
        case.name: [path.removeprefix(f"{root}/") for path in case.images]
        for case in list_images(root, model, patterns)
        if not case.dropped
    }


@pytest.mark.parametrize(
    ("layout", "name"),
    [
        ("{case}/{channel}.png", "p1"),
        ("{case}_{channel}.png", "p1"),
        ("{channel}_{case}.png", "p1"),
        ("{channel}/{case}.png", "p1"),
        ("{case}/{case}-{channel}.png", "p1"),
        ("{case}/{channel}/image.png", "p1_image"),
        ("T1_and_CT1/{case}_{channel}.png", "T1_and_CT1_p1"),
    ],
)
def test_named_channels_are_found_although_one_name_holds_another(tmp_path, layout, name):
    channels = ["T1", "CT1", "T1_post"]
    for case in ("p1", "p2"):
        write(
            tmp_path, *(layout.format(case=case, channel=channel.lower()) for channel in channels)
        )
    listed_files = files_by_case(tmp_path, model_of(*channels))
    assert len(listed_files) == 2
    assert listed_files[name] == [
        layout.format(case="p1", channel=channel.lower()) for channel in channels
    ]


def test_numbered_channels_are_named_and_can_be_declared_in_another_order(tmp_path):
    stems = ["t1_first_0000", "t1_first_0001", "ct1_first_0000", "ct1_first_0001", "t1_only_0000"]
    write(tmp_path, *(f"{stem}.png" for stem in stems))
    model = model_of("CT1", "T1")
    line = "channels: {CT1: relative, T1: relative}"
    assert f"`{line}`" in list_images(tmp_path, model)[0].dropped.detail
    (tmp_path / "quorum.yaml").write_text(line)
    cases = {case.name: case for case in list_images(tmp_path, model)}
    assert channel_sources(cases["t1_first"], tmp_path, model) == (
        "CT1 = t1_first_0000.png, T1 = t1_first_0001.png"
    )
    assert "has 0000, but the model needs CT1, T1" in cases["t1_only"].dropped.detail

    (tmp_path / "quorum.yaml").write_text("channels: {T1: relative, CT1: relative}")
    listed_files = files_by_case(tmp_path, model)
    assert listed_files["t1_first"] == ["t1_first_0001.png", "t1_first_0000.png"]


def test_in_a_folder_per_channel_the_numbers_are_patients(tmp_path):
    write(tmp_path, "a/x_0000.png", "a/x_0001.png", "b/x_0000.png", "b/x_0001.png")
    assert files_by_case(tmp_path, model_of("B", "A"))["x_0001"] == ["b/x_0001.png", "a/x_0001.png"]


def test_two_files_for_one_channel_exclude_their_image(tmp_path):
    write(tmp_path, "p1/t1.png", "p1/t1.tif", "p1/t2.png")
    (case,) = list_images(tmp_path, model_of("t1", "t2"))
    assert "2 files or series could be the channel t1" in case.dropped.detail


def test_the_training_folder_gives_its_own_cases_and_none_of_its_masks(tmp_path):
    for case in ("p1", "p2", "p3"):
        write(tmp_path, f"{case}/scan.png", f"{case}/liver.png")
    model = model_of(legend=describe_folder(tmp_path).legend)
    assert files_by_case(tmp_path, model) == {f"p{k}": [f"p{k}/scan.png"] for k in (1, 2, 3)}


def test_the_pattern_of_training_picks_the_same_sequence_and_names_no_patient(tmp_path):
    for case in ("smith", "jones"):
        write(tmp_path / "old", f"{case}/t1.png", f"{case}/t2.png", f"{case}/seg.png")
    settings = FolderSettings.with_patterns(
        images="{case,smith|jones}/t2.png", masks="{case}/seg.png"
    )
    legend = describe_folder(tmp_path / "old", settings).legend
    assert "smith" not in str(legend)
    model = model_of(legend=legend)

    write(tmp_path / "new", "lee/t1.png", "lee/t2.png")
    assert files_by_case(tmp_path / "new", model) == {"lee": ["lee/t2.png"]}
    assert len(list_images(tmp_path / "new", model)) == 2, "the other file is listed as excluded"
    write(tmp_path / "flat", "kim.png")
    assert files_by_case(tmp_path / "flat", model) == {"kim": ["kim.png"]}


def test_a_pattern_or_a_table_describes_any_other_folder(tmp_path):
    write(tmp_path, "p1/03_t1.png", "p1/07_t2.png")
    model = model_of("T2", "T1")
    expected = {"p1": ["p1/07_t2.png", "p1/03_t1.png"]}
    assert not files_by_case(tmp_path, model)
    assert files_by_case(tmp_path, model, ["{case}/*_{channel}.png"]) == expected
    with pytest.raises(InputError, match="matches no file"):
        list_images(tmp_path, model, ["{case}.png"])
    rows = "path,role,case,channel\np1/03_t1.png,image,p1,T1\np1/07_t2.png,image,p1,T2\n"
    (tmp_path / "files.csv").write_text(rows)
    assert files_by_case(tmp_path, model) == expected


def test_a_file_of_another_sequence_never_stands_in_for_the_only_channel(tmp_path):
    write(tmp_path, "p1/t1.png", "p1/t2.png", "p2/t1.png")
    assert files_by_case(tmp_path, model_of("T2"), ["{case}/{channel}.png"]) == {
        "p1": ["p1/t2.png"]
    }


def test_a_link_out_of_the_folder_is_named(tmp_path, caplog):
    write(tmp_path, "new/a.png", "elsewhere.png")
    (tmp_path / "new/b.png").symlink_to(tmp_path / "elsewhere.png")
    assert list(files_by_case(tmp_path / "new", model_of("image"))) == ["a", "b"]
    assert "1 file is outside the folder, such as b.png" in caplog.text


def test_dicom_series_are_found_by_a_pattern(tmp_path):
    for number, folder in enumerate(["p1/3-t1", "p1/5-t2", "p1/1-scout"]):
        write_series(tmp_path / folder, range(3), Modality="MR", SeriesInstanceUID=f"1.2.{number}")
    model = model_of("T2", "T1")
    (case,) = list_images(tmp_path, model, ["{case}/*-{channel}/*"])
    assert (case.name, case.images, case.channel_names) == ("p1", ("1.2.1", "1.2.0"), ("T2", "T1"))


def test_a_label_map_beside_a_series_is_not_predicted_whatever_its_name(tmp_path):
    write_series(tmp_path / "p1/t2", range(3), Modality="MR")
    write(tmp_path, "p1/liver.png", "p1/a.png", "p2/b.png")
    cases = list_images(tmp_path, model_of("image"))
    reasons = {case.name: case.dropped.reason for case in cases if case.dropped}
    assert reasons == {"p1/liver.png": "mask"}
    assert len(cases) == 4


def model_trained_on(root, **patterns):
    return model_of(legend=describe_folder(root, FolderSettings.with_patterns(**patterns)).legend)


def test_a_remembered_pattern_keeps_its_restriction_or_says_so(tmp_path):
    for case in ("p1", "p2"):
        write(tmp_path, f"{case}_T1.png", f"{case}_T2.png", f"seg/{case}_T2.png")
    model = model_trained_on(tmp_path, images="{case,[^/]*_T2}.png", masks="seg/{case}.png")
    assert list(files_by_case(tmp_path, model)) == ["p1_T2", "p2_T2"]
    assert not list_images(tmp_path, model)[0].assumptions
    model = model_trained_on(tmp_path, images="{case,(p1|p2)_T2}.png", masks="seg/{case}.png")
    assert "p1" not in str(model.legend)
    assert "chosen by a regular expression" in list_images(tmp_path, model)[0].assumptions[0]


@pytest.mark.parametrize(
    ("entry", "secret"),
    [
        ({"pattern": "Mueller_Hans/{case}.nii.gz", "patient": "x"}, "Mueller"),
        ({"pattern": "{patient}/Mueller.nii.gz", "case": "x"}, "Mueller"),
        (r"{case,Li_Na_\d+}.nii.gz", "Li"),
        (r"{case,[Ss]mith.*}.nii.gz", "mith"),
        (r"{case,4711_\d{2}}.nii.gz", "4711"),
    ],
)
def test_a_remembered_pattern_spells_no_patient(entry, secret):
    kept = reusable_patterns([entry, r"{case,[a-z]{3,10}_flair}.png"])
    assert secret not in str(kept)
    assert r"{case,[a-z]{3,10}_flair}.png" in kept


def test_masks_that_the_pattern_of_the_images_matches_too_are_not_predicted(tmp_path):
    for case in ("p1", "p2"):
        write(tmp_path, f"{case}.png", f"{case}_seg.png")
        (tmp_path / f"{case}_seg.png").rename(tmp_path / f"{case}_1stHO.png")
    model = model_trained_on(tmp_path, images="{case}.png", masks="{case}_1stHO.png")
    write(tmp_path, "p1_later.png")
    assert set(files_by_case(tmp_path, model)) == {"p1", "p1_later", "p2"}


def test_a_series_that_the_pattern_of_training_misses_is_listed_as_excluded(tmp_path):
    for number, folder in enumerate(["p1/t2", "p2/T2_tse"]):
        write_series(tmp_path / folder, range(3), Modality="MR", SeriesInstanceUID=f"1.2.{number}")
    legend = Legend((Channel("MR", "relative"),), image_patterns={"{case}/t2/*": ""})
    matched, missed = list_images(tmp_path, model_of(legend=legend))
    assert (matched.name, matched.dropped) == ("p1", None)
    assert missed.name.startswith("p2/T2_tse/")
    assert "--pattern" in missed.dropped.detail


def test_a_replaced_series_is_read_anew(tmp_path):
    for uid in ("1.2.1", "1.2.2"):
        write_series(tmp_path, range(3), Modality="MR", SeriesInstanceUID=uid)
        assert [case.images for case in list_images(tmp_path, model_of("MR"))] == [(uid,)]


def test_a_declared_order_never_overrides_a_name(tmp_path):
    write(tmp_path, "p1/T1post.png", "p1/T2.png")
    (tmp_path / "quorum.yaml").write_text("channels: {T2: relative, T1: relative}")
    (case,) = list_images(tmp_path, model_of("T2", "T1"), ["{case}/{channel}.png"])
    assert "has T1post, T2, but the model needs T2, T1" in case.dropped.detail


def test_one_file_with_another_order_of_channels_is_excluded_in_any_letter_case(tmp_path):
    write(tmp_path, "p1.png")
    (tmp_path / "quorum.yaml").write_text("channels: {t1: relative, t2: relative}")
    (case,) = list_images(tmp_path, model_of("T2", "T1"))
    assert "has the channels in the order t1, t2" in case.dropped.detail


def test_a_new_image_gets_the_grid_of_the_channel_that_was_labelled(tmp_path):
    rng = np.random.default_rng(0)
    mask = np.pad(np.ones((2, 8, 8), np.uint8), [(1, 1), (6, 6), (6, 6)])
    for case in ("old/p1", "old/p2", "new/p3"):
        for name, size, step_mm in (("ADC", 8, 2), ("T2", 20, 0.8)):
            values = rng.integers(0, 900, (4, size, size), np.int16)
            write_image(tmp_path / case / f"{name}.nii.gz", values, (step_mm, step_mm, 3))
        if case.startswith("old"):
            write_image(tmp_path / case / "seg.nii.gz", mask, (0.8, 0.8, 3))
    patterns = {"images": "{case}/{channel}.nii.gz", "masks": "{case}/seg.nii.gz"}
    model = model_trained_on(tmp_path / "old", **patterns)
    assert [channel.name for channel in model.legend.channels] == ["ADC", "T2"]
    (case,) = list_images(tmp_path / "new", model)
    image = read_channels(with_channels(case, model), tmp_path / "new")
    assert image.values.shape == (2, *mask.shape)


def test_the_other_sequences_beside_the_only_channel_are_excluded(tmp_path):
    write(tmp_path, "p1/CT1.png", "p1/T1.png", "p1/T2_flair.png", "p2/T1.png", "p3/scan.png")
    assert set(files_by_case(tmp_path, model_of("CT1"))) == {"p1_CT1", "p3_scan"}
    cases = list_images(tmp_path, model_of("CT1"))
    assert [case.dropped.reason for case in cases if case.dropped] == ["other channels"] * 3


def test_numbered_files_get_a_warning_from_a_model_of_one_channel(tmp_path):
    write(tmp_path, "a_0000.png", "a_0001.png", "b_0000.png")
    write(tmp_path, "photo_0000.png", "photo_0001.png", "photo_0025.png")
    doubted = [case for case in list_images(tmp_path, model_of("T1")) if case.assumptions]
    assert [case.name for case in doubted] == ["a_0000", "a_0001"]
    assert "may be channels of one image" in doubted[0].assumptions[0]


@pytest.mark.parametrize(("channels", "is_assumed"), [("0000 0001", False), ("CT1 T1", True)])
def test_an_order_of_numbers_is_asked_for_unless_training_had_it(tmp_path, channels, is_assumed):
    for case in ("p1", "p2"):
        files = [f"{case}/{channel}.png" for channel in channels.split()]
        write(tmp_path / "old", *files, f"seg/{case}.png")
    patterns = {"images": "{case,p.}/{channel}.png", "masks": "seg/{case}.png"}
    model = model_trained_on(tmp_path / "old", **patterns)
    write(tmp_path / "new", "x_0000.png", "x_0001.png")
    values = np.random.default_rng(0).integers(0, 200, (8, 8, 4, 2), np.int16)
    nibabel.save(nibabel.Nifti1Image(values, np.eye(4)), tmp_path / "stack.nii.gz")
    for location in ("new", "stack.nii.gz"):
        (case,) = list_images(tmp_path / location, model)
        assert bool(case.dropped) == is_assumed
    (tmp_path / "quorum.yaml").write_text("channels: {CT1: 8-bit, T1: 8-bit}")
    assert not list_images(tmp_path / "stack.nii.gz", model)[0].dropped


def test_nnunets_layout_needs_no_declared_order_after_training_on_it(tmp_path):
    for case in ("p1", "p2"):
        images = [f"imagesTr/{case}_000{number}.png" for number in range(2)]
        write(tmp_path / "old", *images, f"labelsTr/{case}.png")
        Image.fromarray(np.eye(24, dtype=np.uint8)).save(tmp_path / f"old/labelsTr/{case}.png")
    (tmp_path / "old/dataset.json").write_text(
        '{"channel_names": {"0": "T2", "1": "ADC"}, "labels": {"background": 0, "gland": 1}}'
    )
    write(tmp_path / "new", "x_0000.png", "x_0001.png")
    model = model_of(legend=describe_folder(tmp_path / "old").legend)
    assert files_by_case(tmp_path / "new", model) == {"x": ["x_0000.png", "x_0001.png"]}


def test_a_channel_that_covers_only_part_of_its_image_is_reported(tmp_path, caplog):
    for name, num_slices in (("T1", 10), ("T2", 6)):
        values = np.random.default_rng(0).integers(0, 900, (num_slices, 8, 8), np.int16)
        write_image(tmp_path / f"p1/{name}.nii.gz", values, (1, 1, 3))
    model = model_of("T1", "T2")
    (case,) = list_images(tmp_path, model)
    read_channels(with_channels(case, model), tmp_path)
    assert "the channel T2 covers only 60 % of p1" in caplog.text
