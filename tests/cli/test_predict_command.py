"""quorum predict: masks and classes of new images, however they are stored."""

import json
import os
import time
from dataclasses import replace

import numpy as np
import onnxruntime
import pandas as pd
import pydicom
import pytest
import SimpleITK as sitk
import torch
from dicom_factory import write_series
from model_factory import tiny_run_spec
from PIL import Image
from plain_dice import dice

import quorum
from quorum.agreement.comparing import compare
from quorum.cases.reading import open_scans
from quorum.cli import main
from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table
from quorum.images.dicom_masks.reading import read_segments
from quorum.images.legend import Channel, Legend, Structure
from quorum.inference.listing import list_images
from quorum.inference.preparation import read_new_image
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.segmentation.calibration import (
    WholeImageCalibration,
)
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.risk_coverage import compare_rankings
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.ensembles import load_ensembles
from quorum.results.prediction.quality import ensemble_digest

# A bright box on dark ground, off-centre along every axis.
BOX = (slice(3, 9), slice(12, 30), slice(4, 16))
BOX_VOX = 6 * 18 * 12
# For tests of files and labels, which need no more than a few windows.
LARGE_CROP = (8, 32, 32)


LOAD_NETWORK = TrainedModel.load_network


def replace_segmenters(monkeypatch, logits):
    """Let `logits(inputs, run)` be the network of every model that has substitute weights."""

    def load_network(model, *device):
        if "unused" in model.weights:
            return lambda inputs: logits(inputs, model.run)
        return LOAD_NETWORK(model, *device)

    monkeypatch.setattr(TrainedModel, "load_network", load_network)


@pytest.fixture(autouse=True)
def answer_with_brightness(monkeypatch):
    """Replace every model's network by one whose logit is high where the image is bright."""
    replace_segmenters(monkeypatch, lambda inputs, _: inputs.mean(1, keepdim=True) * 20)


@pytest.fixture
def images(tmp_path):
    (tmp_path / "images").mkdir()
    return tmp_path / "images"


def make_run(crop_vox=(8, 16, 16), intensity_window=(-1000, 400), **changes):
    """Return the `RunSpec` of a segmenter of whole images; `changes` are its fields."""
    run = tiny_run_spec(crop_vox=crop_vox, intensity_window=intensity_window, target="consensus")
    fields = {"structures": ["lesion"], "data_kind": "scan", "spacing_zyx_mm": (2, 1, 1)}
    return run.replace(**fields | changes)


def segment(images, run, num_models=1, is_argmax=False, **options):
    """Run the step with models of some folds of a run; return the folder that it writes."""
    calibration = WholeImageCalibration(
        thresholds=None if is_argmax else [0.5] * len(run.structures)
    )
    paths = [images.parent / f"fold{fold}.pt" for fold in range(num_models)]
    # The weights are substitutes: `answer_with_brightness` replaces the network.
    for fold, path in enumerate(paths):
        TrainedModel(run.replace(fold=fold), {"unused": torch.zeros(1)}, calibration).save(path)
    out = images.parent / "out"
    predict(images=images, models=paths, out_folder=out, overwrite=True, threads=1, **options)
    return out


def bright_box():
    """Return lung (z, y, x) [HU] with a dense box at `BOX`."""
    hu = np.full((14, 40, 36), -900, np.int16)
    hu[BOX] = 300
    return hu


def write_axial(path, hu, spacing_xyz_mm=(1.0, 1.0, 1.0)):
    image = sitk.GetImageFromArray(hu)
    image.SetSpacing(spacing_xyz_mm)
    sitk.WriteImage(image, path)


def write_sagittal(path, hu, spacing_xyz_mm):
    """Write a volume as an acquisition whose slices run from left to right."""
    x_mm, y_mm, z_mm = spacing_xyz_mm
    # From (z, y, x) to (x, z, y), with x reversed. SimpleITK lists these axes as y, z, -x.
    image = sitk.GetImageFromArray(hu.transpose(2, 0, 1)[::-1].copy())
    image.SetSpacing((y_mm, z_mm, x_mm))
    # A 3 x 3 matrix, row by row, whose columns are the directions of those three axes.
    image.SetDirection((0, 0, -1, 1, 0, 0, 0, 1, 0))
    image.SetOrigin((60.0, -5.0, 7.0))
    sitk.WriteImage(image, path)


def test_masks_lie_on_each_images_own_grid(images):
    write_axial(images / "a.nii.gz", bright_box(), (1.0, 1.0, 2.0))
    write_sagittal(images / "b.mha", bright_box(), (0.8, 0.8, 2.5))
    out = segment(images, make_run(), num_models=2)
    # Only b is resampled. A shift by one voxel along the shortest side would cost 0.08.
    for name, suffix, min_dice in (("a", ".nii.gz", 0.999), ("b", ".mha", 0.95)):
        image = sitk.ReadImage(images / f"{name}{suffix}")
        mask = sitk.ReadImage(out / f"masks/{name}.nii.gz")
        assert mask.GetSize() == image.GetSize()
        assert np.allclose(mask.GetDirection(), image.GetDirection())
        assert np.allclose(mask.GetOrigin(), image.GetOrigin())
        assert dice(sitk.GetArrayFromImage(image) > 0, sitk.GetArrayFromImage(mask) == 1) > min_dice
    sizes = read_table(out / "structures.csv", "segmented_images").set_index("image")
    assert sizes.loc["a", "num_voxels"] == BOX_VOX
    assert sizes.loc["a", "volume_ml"] == pytest.approx(BOX_VOX * 2 / 1000), "voxels of 2 mm³"


def test_dicom_series_get_masks_named_after_their_folders_unless_truncated(images, caplog):
    pixels = bright_box()
    frame = {"FrameOfReferenceUID": "1.2.3"}
    write_series(images / "p1" / "ct", range(14), pixels, **frame, SeriesInstanceUID="1.2.1")
    paths = write_series(images / "p2", range(6), pixels[:6], **frame, SeriesInstanceUID="1.2.2")
    truncated = paths[2]
    truncated.write_bytes(truncated.read_bytes()[:-500])
    with caplog.at_level("INFO"):
        out = segment(images, make_run(LARGE_CROP))
    assert [path.name for path in out.glob("masks/*.nii.gz")] == ["p1_ct.nii.gz"]
    assert "1 excluded (series excluded), such as p2: truncated" in caplog.text
    mask = sitk.ReadImage(out / "masks/p1_ct.nii.gz")
    # On the pixels of the series, from the lowest slice up.
    assert mask.GetOrigin() == pytest.approx((-20.0, -30.0, 0.0))
    assert np.reshape(mask.GetDirection(), (3, 3))[2, 2] == 1
    assert dice(sitk.GetArrayFromImage(mask) == 1, pixels > 0) > 0.9


def test_padding_outside_the_field_of_view_is_replaced_and_has_no_coverage(images):
    hu = np.full((4, 20, 20), -900, np.int16)
    hu[:, :5] = -3024  # a common padding value, far below air
    hu[:, -1, -1] = 0
    write_axial(images / "a.nii.gz", hu)
    run = make_run(crop_vox=(4, 16, 16), spacing_zyx_mm=(1, 1, 1))
    model = describe_runs([run])
    (case,) = list_images(images, model)
    prepared = read_new_image(case, images, model).prepared
    assert (prepared.coverage == (hu >= -900)).all()
    assert prepared.values.min() == -900


@pytest.mark.parametrize("kind", ["seg", "rtstruct"])
def test_a_slice_stands_for_its_series_whose_dicom_mask_equals_the_nifti(images, kind):
    uids = {"StudyInstanceUID": "2.25.7", "FrameOfReferenceUID": "2.25.8"}
    paths = write_series(images, range(14), bright_box(), **uids)
    out = segment(paths[3], make_run(LARGE_CROP), dicom=kind)
    written = out / "dicom/images.dcm"
    assert pydicom.dcmread(written).Modality == kind.upper()
    assert b"SEMIAUTOMATIC" not in written.read_bytes()
    (scan,) = open_scans(list_images(paths[3], describe_runs([make_run()]))[0], images)
    mask = read_segments(written, scan, {1})[1].to_array()
    assert np.array_equal(mask, sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/images.nii.gz")))
    assert dice(mask, bright_box() > 0) > 0.9


@pytest.mark.parametrize(("thin_mm", "thick_mm"), [(2.5, 5), (3, 5), (1, 3)])
def test_thin_and_thick_slices_give_a_whole_mask_and_a_warning(images, capsys, thin_mm, thick_mm):
    z_mm = np.cumsum([0] + [thin_mm] * 8 + [thick_mm] * 5)
    hu = np.full((14, 40, 36), -900, np.int16)
    hu[4:12, 12:30, 4:16] = 300
    uids = {"StudyInstanceUID": "2.25.7", "FrameOfReferenceUID": "2.25.8"}
    write_series(images, z_mm, hu, PixelSpacing=[1, 1], RescaleIntercept=0, **uids)
    out = segment(images, make_run(LARGE_CROP, spacing_zyx_mm=(1, 1, 1)))

    true_ml = (4.5 * thin_mm + 3.5 * thick_mm) * 18 * 12 / 1000
    assert pd.read_csv(out / "structures.csv").volume_ml[0] == pytest.approx(true_ml, rel=0.05)
    mask = sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/images.nii.gz"))
    assert set(np.diff(np.flatnonzero(mask.any(axis=(1, 2))))) == {1}
    assert pydicom.dcmread(out / "dicom/images.dcm").NumberOfFrames == 8
    note = f"its slices are {thin_mm} to {thick_mm} mm apart, and were interpolated"
    assert pd.read_csv(out / "cases.csv").warnings[0] == note
    assert note in capsys.readouterr().out


def photograph_run(**settings):
    """Return a run on grey photographs."""
    run = tiny_run_spec(
        crop_vox=(1, 16, 16), intensity_window=(0, 255), target="consensus", **settings
    )
    legend = Legend((Channel("grey", "8-bit"),), has_spacing=False)
    return run.replace(data_kind="scan", image_unit="", legend=legend, structures=["lesion"])


def write_photograph(path, left=255, right=255):
    """Write a box with two halves of these grey levels on black, and return the pixels."""
    grey = np.zeros((30, 50), np.uint8)
    grey[5:20, 10:25] = left
    grey[5:20, 25:40] = right
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(grey).save(path)
    return grey


def test_a_single_photograph_gets_a_visible_png_that_keeps_its_labels(images, tmp_path):
    grey = write_photograph(images / "x.png")
    out = segment(images / "x.png", photograph_run())
    with Image.open(out / "masks/x.png") as mask:
        assert np.array_equal(mask, grey > 0)
        assert np.array_equal(np.array(mask.convert("L")) > 100, grey > 0)
    assert read_table(out / "cases.csv", "predicted_cases")["expected_quality"].tolist() == [1]

    for reader in ("reader1", "reader2"):
        write_photograph(tmp_path / "readers" / reader / "x.png", left=1, right=1)
        write_photograph(tmp_path / "readers" / reader / "y.png", left=1, right=0)
    pairs = compare(tmp_path / "readers", models={"net": out / "masks"}).pairs
    assert pairs.loc[pairs["case"] == "x", "dice"].tolist() == [1, 1, 1]


def test_the_image_on_which_folds_disagree_comes_first(images, monkeypatch):
    replace_segmenters(monkeypatch, lambda inputs, run: 50 * (inputs - 0.5 * run.fold))
    write_photograph(images / "clear.png")
    write_photograph(images / "empty.png", left=9, right=9)
    # Only the first fold takes the right half.
    write_photograph(images / "faint.png", right=160)
    out = segment(images, photograph_run(), num_models=2, max_cases=1)
    cases = read_table(out / "cases.csv", "predicted_cases")
    assert cases["image"].tolist() == ["faint", "clear", "empty"]
    assert cases["expected_quality"].tolist() == [0.667, 1, 1]
    page = (out / "index.html").read_text(encoding="utf-8")
    assert page.count('class="sample"') == 1
    assert page.index('class="sample"') < page.index("<b>faint") < page.index("<b>clear")


@pytest.mark.parametrize(("spacing", "is_argmax"), [(1, False), (2.5, True)])
def test_one_run_ranks_by_its_soft_dice_confidence(images, monkeypatch, spacing, is_argmax):
    def logits(inputs, _):
        """White is certain, light grey has the probability 0.6, and dark grey 0.4."""
        levels = torch.tensor([0, 0.4, 0.6, 1]).logit(1e-9)
        return levels[torch.bucketize(inputs.contiguous(), torch.tensor([-0.5, 0, 0.5]))]

    replace_segmenters(monkeypatch, logits)
    for name, (left, right) in {"clear": (255, 255), "empty": (9, 9), "faint": (160, 90)}.items():
        grey = write_photograph(images / f"{name}.png", left, right)
        Image.fromarray(grey.repeat(3, 0).repeat(3, 1)).save(images / f"{name}.png")
    run = photograph_run().replace(spacing_zyx_mm=(1, spacing, spacing))
    out = segment(images, run, is_argmax=is_argmax)
    cases = read_table(out / "cases.csv", "predicted_cases")
    assert cases["image"].tolist() == ["empty", "faint", "clear"]
    # The faint image's mask is its left half. Resampling blurs the corners.
    expected = [0, 2 * 0.6 / (0.6 + 0.4 + 1), 1]
    assert cases["expected_quality"].tolist() == pytest.approx(expected, abs=0.002)


def test_every_file_gets_a_mask_or_a_reason(images):
    for name in ("a.png", "a.tif", "a_mask.png", "deeper/a.png", "b.webp"):
        write_photograph(images / name)
    (images / "0.png").write_bytes(b"damaged")
    out = segment(images, photograph_run())
    assert {path.stem for path in (out / "masks").iterdir()} == {"a_1", "a_2", "deeper_a"}
    reasons = read_table(out / "cases.csv", "predicted_cases")["reason"].dropna()
    assert sorted(reasons) == ["mask", "unreadable", "unsupported format"]


def num_files_by_name(folder, num_channels):
    """Return how many files each usable image in a folder has, by the image's name."""
    cases = list_images(folder, describe_runs([make_run(num_channels=num_channels)]))
    return {case.name: len(case.images) for case in cases if not case.dropped}


def test_numbered_photographs_are_not_channels_of_one_image(images):
    for number in range(3):
        Image.new("RGB", (4, 4)).save(images / f"IMG_{number:04d}.png")
    assert list(num_files_by_name(images, num_channels=3)) == ["IMG_0000", "IMG_0001", "IMG_0002"]


def test_every_channel_needs_its_file(images):
    def add(name):
        Image.new("L", (4, 4)).save(images / f"{name}.png")

    add("p1_0000")
    add("p2_0000")
    assert list(num_files_by_name(images, num_channels=1)) == ["p1", "p2"]
    add("p1_0001")
    assert num_files_by_name(images, num_channels=2) == {"p1": 2}
    add("p2_0001")
    assert num_files_by_name(images, num_channels=2) == {"p1": 2, "p2": 2}


def test_the_console_the_table_and_the_page_say_which_file_became_which_channel(images, capsys):
    for name in ("03_T1", "04_CT1"):
        write_photograph(images / f"p1/{name}.png")
    legend = Legend((Channel("CT1", "8-bit"), Channel("T1", "8-bit")), has_spacing=False)
    run = photograph_run().replace(num_channels=2, legend=legend)
    out = segment(images, run, pattern=("{case}/*_{channel}.png",))
    channel_line = "CT1 = p1/04_CT1.png, T1 = p1/03_T1.png"
    assert channel_line in capsys.readouterr().out
    assert read_table(out / "cases.csv", "predicted_cases")["channels"].tolist() == [channel_line]
    assert channel_line in (out / "index.html").read_text(encoding="utf-8")


def test_a_run_from_an_earlier_split_is_no_part_of_the_ensemble(tmp_path):
    save_folds(tmp_path, photograph_run(), WholeImageCalibration(thresholds=[0.5]))
    write_text(tmp_path / "list_runs/runs.csv", "experiment,fold,seed\ntiny,1,0\n")
    splits = tmp_path / "split_patients/splits.csv"
    write_text(splits, "")
    for written_s, folds in ((0, [0, 1]), (time.time() + 60, [1])):
        os.utime(splits, (written_s, written_s))
        (ensemble,) = load_ensembles([tmp_path])
        assert [model.run.fold for model in ensemble.models] == folds


def test_the_export_has_the_scored_runs_and_shows_its_patterns(tmp_path, capsys):
    run = photograph_run()
    run = run.replace(legend=replace(run.legend, image_patterns={"Smith/{case}.png": ""}))
    save_folds(tmp_path, run, WholeImageCalibration(thresholds=[0.5]))
    os.utime(tmp_path / "train_model/tiny/fold0_seed0/model.pt", (0, 0))
    write_text(tmp_path / "list_runs/runs.csv", "experiment,fold,seed\ntiny,1,0\n")
    write_text(tmp_path / "split_patients/splits.csv", "")
    row = dict.fromkeys(column_names("summary"), 1) | {
        "experiment": "tiny",
        "measure": "dice",
        "reference": "consensus",
        "subset": "whole",
        "value": 0.8,
        "is_quotable": True,
        "data_kind": "scan",
    }
    write_table([row], tmp_path / "compare_experiments/summary.csv", "summary")

    export_onnx(models=[tmp_path], out_folder=tmp_path / "onnx")
    assert "Smith/{case}.png" in capsys.readouterr().out
    (card,) = quorum.load_predictor(tmp_path / "onnx").cards
    assert [run.split(" of ")[0] for run in card.runs] == ["fold 1"]
    assert [score.value for score in card.held_out] == [0.8]


def test_named_channels_come_in_the_order_of_training(images):
    paths = [images / "p1/t2.png", images / "p1/flair.png"]
    for path in paths:
        write_photograph(path)
    legend = Legend((Channel("T2", "relative"), Channel("FLAIR", "relative")))
    (case,) = list_images(images, describe_runs([make_run(num_channels=2, legend=legend)]))
    assert (case.name, case.images) == ("p1", tuple(map(str, paths)))


@pytest.mark.parametrize(
    ("changes", "phrase"),
    [
        ({"data_kind": "phantom"}, "trained on phantom data"),
        ({"num_channels": 2}, "channels is 1, but the model was trained on 2"),
    ],
)
def test_an_unsuitable_model_is_refused(images, tmp_path, changes, phrase):
    write_axial(images / "a.nii.gz", np.zeros((4, 20, 20), np.int16))
    with pytest.raises(InputError, match=phrase):
        segment(images, make_run(**changes))
    assert not (tmp_path / "out").exists()


def test_masks_have_the_users_labels_and_a_region_includes_its_core(images, monkeypatch):
    def logits(inputs, _):
        return 20 * torch.cat([inputs, inputs - 0.6], 1)

    replace_segmenters(monkeypatch, logits)
    hu = np.minimum(bright_box(), 0)
    hu[5:7, 15:20, 8:12] = 300
    write_axial(images / "a.nii.gz", hu, (1.0, 1.0, 2.0))
    legend = Legend(structures=(Structure("whole", (1, 2), 2), Structure("core", (1,), 1)))
    out = segment(images, make_run(LARGE_CROP, structures=["whole", "core"], legend=legend))
    labels = sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/a.nii.gz"))
    assert np.array_equal(labels, np.select([hu == 300, hu == 0], [1, 2]))
    sizes = read_table(out / "structures.csv", "segmented_images")
    assert sizes["num_voxels"].tolist() == [BOX_VOX, 2 * 5 * 4]


@pytest.mark.parametrize(
    ("is_argmax", "large", "small"),
    [(True, 0.4, 0.35), (False, 0.9, 0.6)],
    ids=["softmax", "sigmoid"],
)
def test_exclusive_labels_compete_by_probability(images, monkeypatch, is_argmax, large, small):
    """The small structure is possible in the box's brightest part, but less likely."""

    def logits(inputs, _):
        return torch.cat([large * (inputs > 0), small * (inputs > 0.6)], 1).logit(eps=1e-6)

    replace_segmenters(monkeypatch, logits)
    hu = np.minimum(bright_box(), 0)
    hu[5:7, 15:20, 8:12] = 300
    write_axial(images / "a.nii.gz", hu, (1.0, 1.0, 2.0))
    legend = Legend(structures=(Structure("large", (3,), 3), Structure("small", (7,), 7)))
    run = make_run(LARGE_CROP, structures=["large", "small"], legend=legend)
    out = segment(images, run, num_models=2, is_argmax=is_argmax)
    labels = sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/a.nii.gz"))
    # After a softmax, 0.4 only beats the background where the small structure takes its share.
    assert np.array_equal(labels, 3 * (hu == 300 if is_argmax else hu >= 0))


def test_an_image_that_keeps_its_voxels_gets_an_unshifted_mask(images):
    """Its spacing is within 1 % of the model's, which adds up to two voxels along x."""
    hu = np.full((8, 16, 240), -900, np.int16)
    hu[..., 220:230] = 300
    write_axial(images / "a.nii.gz", hu, (1.009, 1.0, 2.0))
    out = segment(images, make_run())
    assert np.array_equal(sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/a.nii.gz")), hu > 0)


@pytest.mark.parametrize(
    ("channel", "offset", "spacing_mm", "phrase"),
    [
        (Channel("CT", "HU", has_air=True), 900, 1, "from 0 to 1200 .* trained on: HU"),
        (Channel("T1", "relative", has_air=False), 0, 1, "as in CT"),
        (Channel("grey", "8-bit"), 900, 1, "int16.* trained on: 8-bit"),
        (Channel("PET", "SUV", magnitude=10), 900, 1, "SUV values of up to about 10"),
        (Channel("CT", "HU"), 0, 0.001, "other spacing"),
    ],
)
def test_images_unlike_those_of_training_are_refused(images, channel, offset, spacing_mm, phrase):
    write_axial(images / "a.nii.gz", bright_box() + offset, (spacing_mm,) * 3)
    with pytest.raises(InputError, match=phrase):
        segment(images, make_run(legend=Legend((channel,))))


def test_an_examinations_series_are_joined_only_if_their_names_are_the_channels(images):
    series = {"p1/a": "T1", "p1/t2": "tse", "p1/c": "T2 FLAIR", "p2/t1": "", "p2/b": "T2 FLAIR"}
    for number, (folder, description) in enumerate(series.items()):
        write_series(
            images / folder,
            range(14),
            bright_box() + 1000,
            Modality="MR",
            SeriesDescription=description,
            SeriesInstanceUID=f"1.2.{number}",
            StudyInstanceUID=f"1.3.{folder[1]}",
            FrameOfReferenceUID=f"1.4.{folder[1]}",
        )
    legend = Legend((Channel("T2", "relative"), Channel("T1", "relative")))
    run = make_run(LARGE_CROP, intensity_window=(0, 1000), num_channels=2, legend=legend)
    out = segment(images, run)
    cases = read_table(out / "cases.csv", "predicted_cases").set_index("image")
    assert cases.loc["p1", "source"] == "1.2.1; 1.2.0"
    assert cases.loc["p2", "reason"] == "unclear channels"
    mask = sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/p1.nii.gz"))
    assert dice(mask == 1, bright_box() > 0) > 0.9
    (referenced,) = pydicom.dcmread(out / "dicom/p1.dcm").ReferencedSeriesSequence
    assert referenced.SeriesInstanceUID == "1.2.1"


def save_folds(results, run, calibration):
    """Save two folds with random weights, as the workflow would, and return their networks."""
    networks = [create_task(run).build_network(seed=fold).eval() for fold in range(2)]
    for fold, network in enumerate(networks):
        path = results / "train_model" / run.experiment.name / f"fold{fold}_seed0/model.pt"
        TrainedModel(run.replace(fold=fold), network.state_dict(), calibration).save(path)
    return networks


def write_crop(path, **levels):
    """Write the centre of `write_photograph`, which fits the runs' crop, and return its pixels."""
    grey = write_photograph(path, **levels)[7:23, 17:33]
    Image.fromarray(grey).save(path)
    return grey


def classifier_run(classes):
    task = {"name": "classification", "label": "class"}
    network = {"name": "class_map", "channels": [4, 8], "strides": [2, 2]}
    run = photograph_run(name="classes", task=task, network=network)
    return run.replace(classes=classes, structures=[])


def test_a_studys_classifier_and_segmenter_are_applied_and_exported(images, tmp_path):
    results = tmp_path / "results"
    weights = torch.tensor([1.0, 0.1, 2.0])
    calibration = ClassificationCalibration(class_weights=weights.tolist(), thresholds=[0.5] * 3)
    classifiers = save_folds(results, classifier_run(["a", "b", "c"]), calibration)
    segmenters = save_folds(results, photograph_run(), WholeImageCalibration(thresholds=[0.5]))
    crop = write_crop(images / "x.png", left=90)[None, None, None].astype(np.float32)
    inputs = torch.from_numpy(crop) / 127.5 - 1
    with torch.no_grad():
        classes = (
            sum((member(inputs) - weights.log()).softmax(1) for member in classifiers).numpy() / 2
        )
        masks = sum(member(inputs).sigmoid() for member in segmenters).numpy() / 2

    out = tmp_path / "out"
    main(
        [
            "predict",
            str(images),
            "--models",
            str(results),
            "--out-folder",
            str(out),
            "--heat-maps",
            "--threads",
            "1",
        ]
    )
    table = read_table(out / "classes.csv", "classified_images")
    assert table["probability"].tolist() == pytest.approx(classes[0], abs=1e-4)
    assert table["is_called"].tolist() == [False, True, False]
    assert table["share_seen"][0] == table["num_windows"][0] == 1
    assert (out / "heat_maps/x_b.png").is_file()
    assert (out / "masks/x.png").is_file()

    export_onnx(models=[results], out_folder=tmp_path / "onnx")
    for name, expected, outputs in (
        ("classes", classes, ["a", "b", "c"]),
        ("tiny", masks, ["lesion"]),
    ):
        session = onnxruntime.InferenceSession(tmp_path / f"onnx/{name}_ensemble.onnx")
        np.testing.assert_allclose(session.run(None, {"image": crop})[0], expected, atol=1e-4)
        metadata = json.loads(session.get_modelmeta().custom_metadata_map["quorum_model"])
        assert outputs in (metadata["segmenter"] or metadata["classifier"]).values()

    exported = tmp_path / "exported"
    predict(images=images, models=[tmp_path / "onnx"], out_folder=exported, heat_maps=True)
    for name in ("classes.csv", "structures.csv", "cases.csv", "masks/x.png"):
        assert (exported / name).read_bytes() == (out / name).read_bytes()
    heat_maps = [
        np.array(Image.open(folder / "heat_maps/x_b.png"), int) for folder in (out, exported)
    ]
    np.testing.assert_allclose(*heat_maps, atol=2)

    with pytest.raises(InputError, match="twice"):
        predict(images=images, models=[results, results], out_folder=out, threads=1)
    save_folds(results, photograph_run(name="wide"), WholeImageCalibration(thresholds=[0.5]))
    with pytest.raises(InputError, match="classes, tiny, wide"):
        predict(images=images, models=[results], out_folder=out, threads=1)


def test_each_fold_scales_the_clinical_data_in_its_own_way(images, tmp_path):
    for name in "uxyz":
        grey = write_crop(images / f"{name}.png")
    crop = torch.tensor(grey[None, None, None], dtype=torch.float32)

    def with_channels(image, values):
        constants = torch.tensor(values).reshape(1, -1, 1, 1, 1).expand(-1, -1, 1, 16, 16)
        return torch.cat([image, constants], 1)

    expected = 0
    calibration = ClassificationCalibration(class_weights=[1], thresholds=[0.5])
    # The channels of a man of 70: has an image, has an age, its z-score, and each known sex.
    folds = [(50, ["f", "m"], [1, 1, 2, 0, 1]), (60, ["m"], [1, 1, 1, 1])]
    for fold, (mean, sexes, channels) in enumerate(folds):
        clinical = {"age": {"mean": mean, "spread": 10}, "sex": {"values": sexes}}
        run = classifier_run(["sick"]).replace(fold=fold, clinical=clinical)
        network = create_task(run).build_network(seed=fold).eval()
        TrainedModel(run, network.state_dict(), calibration).save(tmp_path / f"m/{fold}/model.pt")
        expected += network(with_channels(crop / 127.5 - 1, channels)).sigmoid().item() / 2

    out = tmp_path / "out"
    with pytest.raises(InputError, match="columns image, age, sex"):
        predict(images=images, models=[tmp_path / "m"], out_folder=out, threads=1)
    (images / "table.csv").write_text("image,age,sex\nu.png,,\nx.png,70,m\ny.png,70,male\n")
    predict(images=images, models=[tmp_path / "m"], out_folder=out, threads=1)
    table = read_table(out / "classes.csv", "classified_images").set_index("image")
    assert table.loc["x", "probability"] == pytest.approx(expected, abs=1e-4)
    reasons = read_table(out / "cases.csv", "predicted_cases").set_index("image")["reason"]
    assert reasons.dropna().to_dict() == {"y": "other clinical data", "z": "no clinical data"}

    export_onnx(models=[tmp_path / "m"], out_folder=tmp_path / "onnx")
    session = onnxruntime.InferenceSession(tmp_path / "onnx/classes_ensemble.onnx")
    for name, values in (("x", [70, 1]), ("u", [np.nan, np.nan])):
        (output,) = session.run(["output"], {"image": with_channels(crop, values).numpy()})
        assert output.item() == pytest.approx(table.loc[name, "probability"], abs=1e-4)


def test_the_page_quotes_a_measured_ranking_only_for_the_same_runs(images, tmp_path):
    write_photograph(images / "x.png")
    segment(images, photograph_run(), num_models=2)
    cases = pd.DataFrame({"patient_id": range(20), "risk": np.linspace(0, 1, 20), "size": 1})
    rows = compare_rankings(cases.assign(expected_quality=cases["risk"]), Bootstrap(100))
    digest = ensemble_digest(tmp_path.glob("*.pt"))
    table = pd.DataFrame(rows).assign(experiment="tiny", data_kind="scan", models_sha256=digest)
    write_table(table, tmp_path / "score_ranking/tiny/rankings.csv", "rankings")
    for num_models in (2, 3):
        page = segment(images, photograph_run(), num_models) / "index.html"
        assert ("no better than chance" in page.read_text(encoding="utf-8")) == (num_models == 2)


class BrightnessClassifier(torch.nn.Module):
    """Its logit is the crop's mean brightness. It has no class map, so it gets Grad-CAM."""

    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Conv3d(1, 1, 1, bias=False)
        torch.nn.init.ones_(self.layer.weight)

    def forward(self, inputs):
        return self.layer(inputs).mean((2, 3, 4))


class MappingClassifier(BrightnessClassifier):
    def class_map(self, inputs):
        return self.layer(inputs)


@pytest.mark.parametrize("network", [BrightnessClassifier, MappingClassifier])
def test_two_classes_are_named_and_the_heat_is_on_the_evidence(
    images, tmp_path, monkeypatch, network
):
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: network())
    run = make_run(crop_vox=(16, 32, 32), classes=["sick"])
    run = run.with_settings(task={"name": "classification", "downsampling": (1, 2, 2)})
    calibration = ClassificationCalibration(
        class_weights=[1], thresholds=[0.2], negative_class="well"
    )
    TrainedModel(run, {"unused": torch.zeros(1)}, calibration).save(tmp_path / "model.pt")
    write_sagittal(images / "a.mha", bright_box(), (1.0, 1.0, 2.0))
    out = tmp_path / "out"
    predict(
        images=images, models=[tmp_path / "model.pt"], out_folder=out, heat_maps=True, threads=1
    )

    table = read_table(out / "classes.csv", "classified_images").set_index("class")
    assert table["is_called"].to_dict() == {"well": False, "sick": True}
    assert 0.2 < table.loc["sick", "probability"] < 0.5 < table.loc["well", "probability"]
    heat = sitk.GetArrayFromImage(sitk.ReadImage(out / "heat_maps/a_sick.nii.gz"))
    is_bright = sitk.GetArrayFromImage(sitk.ReadImage(images / "a.mha")) > 0
    assert heat.max() == 1
    assert is_bright[heat > 0.5].all()
    assert (heat[is_bright] > 0).mean() > 0.9


@pytest.mark.parametrize("is_single_file", [False, True])
def test_an_x_ray_in_dicom_gets_a_png(images, is_single_file):
    pixels = bright_box()[5:6] + 1000
    (path,) = write_series(images, [0], pixels, Modality="DX")
    run = photograph_run().with_settings(intensity_window=(0, 1000))
    run = run.replace(legend=Legend((Channel("DX", "relative"),), has_spacing=False))
    out = segment(path if is_single_file else images, run)
    with Image.open(out / f"masks/{path.stem}.png") as mask:
        assert np.array_equal(mask, pixels[0] > 1000)
