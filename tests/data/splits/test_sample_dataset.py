"""quorum.SampleDataset: a study's folds in the user's own training loop."""

import subprocess
import sys

import h5py
import numpy as np
import pytest
import SimpleITK as sitk
import torch
from image_folders import write
from monai.transforms import (
    Compose,
    DivisiblePadd,
    Flipd,
    Lambdad,
    Orientationd,
    RandSpatialCropd,
    Spacingd,
)
from prediction_factory import read_external
from sample_steps import make_single_shard
from split_study import write_folds, write_nodules
from torch.utils.data import DataLoader

from quorum import InputError, SampleDataset
from quorum.core.files import write_text
from quorum.data.samples.clicks import click_points

KEYS = ["image", "label"]


@pytest.fixture
def samples(tmp_path):
    return write_nodules(tmp_path, shape=(20, 32, 32))


@pytest.fixture
def results(tmp_path, samples):
    write_folds(tmp_path, samples, crop_vox=(8, 16, 16))
    return tmp_path


@pytest.mark.parametrize(
    ("has_validation_fold", "trained"), [(True, {"fold0"}), (False, {"fold0", "fold2"})]
)
def test_the_parts_are_those_of_the_studys_own_models(
    tmp_path, samples, has_validation_fold, trained, caplog
):
    part_of = write_folds(tmp_path, samples, has_validation_fold=has_validation_fold)
    expected = {"train": trained, "validation": {"fold2"}, "held_out": {"fold1"}, "test": {"test"}}
    for part, folds in expected.items():
        patients = {item["patient_id"] for item in SampleDataset(tmp_path, fold=1, part=part)}
        assert patients == {patient for patient in part_of if part_of[patient] in folds}
    assert ("no validation fold" in caplog.text) != has_validation_fold


def test_the_test_set_has_no_labels_until_it_was_opened(results):
    assert "label" not in SampleDataset(results, part="test")[0]
    with pytest.raises(InputError, match="locked"):
        SampleDataset(results, part="test", columns=["diameter_mm"])
    write_text(results / "freeze_plan/test_set_accesses/first_unet.json", "{}")
    assert SampleDataset(results, part="test")[0]["label"].any()


def test_a_cube_is_cropped_at_the_click_and_its_label_is_the_readers_vote(results, samples):
    clicks = set()
    for item in SampleDataset(results, columns=["diameter_mm"]):
        index = samples.index_of[item["sample_id"]]
        z, y, x = np.floor(click_points(samples, index, offsets_mm=[0])[0] + 0.5).astype(int)
        box = np.s_[:, z - 4 : z + 4, y - 8 : y + 8, x - 8 : x + 8]
        assert np.array_equal(item["image"], samples.image(index)[box])
        assert np.array_equal(item["label"], np.bitwise_count(samples.readers(index)[box]) >= 2)
        assert item["diameter_mm"] == samples.columns["diameter_mm"][index]
        click_ras_mm = item["image"].affine.numpy() @ (4, 8, 8, 1)
        click_lps_mm = samples.geometry(index).index_to_lps((z, y, x))
        assert click_ras_mm[:3] * (-1, -1, 1) == pytest.approx(click_lps_mm)
        clicks.add((z, y, x))
    assert len(clicks) > 1, "they aren't the cubes' centres"


def test_an_item_says_which_structures_nobody_has_labelled(results, samples, monkeypatch):
    data = SampleDataset(results, target="readers")
    assert data[0]["is_labelled"].tolist() == [True]
    monkeypatch.setattr(type(samples), "drawn_by", np.zeros_like(samples.drawn_by))
    assert data[0]["is_labelled"].tolist() == [False]


def test_the_soft_target_is_the_share_of_the_readers_bits(results):
    soft = SampleDataset(results, target="soft")[0]["label"]
    bits = SampleDataset(results, target="readers")[0]["label"]
    shares = sum((bits >> reader & 1).float() for reader in range(4)) / 4
    assert torch.equal(soft, shares)
    assert len(shares.unique()) > 2, "the readers disagree somewhere"


def test_a_loader_with_workers_and_transforms_sees_every_sample(results):
    data = SampleDataset(results, transform=RandSpatialCropd(KEYS, (4, 8, 8)))
    names = [item["sample_id"] for item in data]  # so each worker must reopen the shard
    batches = list(DataLoader(data, batch_size=2, num_workers=2))
    assert batches[0]["image"].shape == (2, 1, 4, 8, 8)
    assert [name for batch in batches for name in batch["sample_id"]] == names


def test_a_mask_is_written_in_place_after_resampling_and_reorienting(results, samples):
    resample = Spacingd(KEYS, (0.5, 1, 1), mode="nearest")
    transform = Compose([resample, Orientationd(KEYS, "RAS", labels=None)])
    data = SampleDataset(results, 2, "held_out", crop_vox=(20, 28, 24), transform=transform)
    item = data[0]
    assert item["image"].shape == (1, 24, 28, 39)
    data.write_mask(item, item["label"], results / "mine")

    shapes = sitk.LabelShapeStatisticsImageFilter()
    shapes.Execute(sitk.ReadImage(results / f"mine/fold2/{item['sample_id']}.nii.gz"))
    index = samples.index_of[item["sample_id"]]
    voxels = np.argwhere(samples.consensus(index, "majority")[0])
    center_lps_mm = samples.geometry(index).index_to_lps(voxels.mean(axis=0))
    assert shapes.GetCentroid(1) == pytest.approx(center_lps_mm, abs=0.3)
    assert shapes.GetPhysicalSize(1) == pytest.approx(len(voxels), rel=0.05)


@pytest.mark.parametrize(("shape", "suffix"), [((6, 30, 22), ".nii.gz"), ((30, 22), ".png")])
def test_the_study_reads_back_the_masks_of_padded_whole_images(tmp_path, shape, suffix):
    labels = np.zeros(shape, np.uint8)
    labels[..., 3:9, 4:12] = 1
    labels[..., 15:25, 10:20] = 2
    for number in range(4):
        image = np.random.default_rng(number).integers(0, 99, shape, np.uint8) + 60 * labels
        write(tmp_path / f"data/images/case{number}{suffix}", image)
        write(tmp_path / f"data/masks/case{number}{suffix}", labels)
    samples = make_single_shard(tmp_path / "make_samples", kind="folder", root=tmp_path / "data")
    write_folds(tmp_path, samples)
    data = SampleDataset(tmp_path, part="held_out", transform=DivisiblePadd(KEYS, (1, 16, 16)))
    item = data[0]
    for mask in (item["label"], item["label"][0] + 2 * item["label"][1]):
        data.write_mask(item, mask, tmp_path / "mine")
        masks = read_external(tmp_path / "mine/fold0/case0.nii.gz", samples, 0)
        assert np.array_equal(masks.to_readers().squeeze(), [labels == 1, labels == 2])


@pytest.mark.parametrize("has_background", [False, True], ids=["sigmoid", "softmax"])
def test_probabilities_become_a_mask_on_the_finer_grid_of_the_files(tmp_path, has_background):
    """The mask ends within one of the sample's voxels, which are four of the file's long."""
    ramp = np.broadcast_to(np.arange(32, dtype=np.int16), (8, 12, 32))
    for number in range(4):
        write(tmp_path / f"data/images/case{number}.nii.gz", 10 * ramp - 1000 + number)
        write(tmp_path / f"data/masks/case{number}.nii.gz", np.uint8(ramp > 13))
    source = {"kind": "folder", "root": tmp_path / "data"}
    fine = make_single_shard(tmp_path / "fine", **source).spacing_zyx_mm
    samples = make_single_shard(
        tmp_path / "make_samples", np.multiply(fine, (1, 1, 4)).tolist(), **source
    )
    write_folds(tmp_path, samples)
    data = SampleDataset(tmp_path, part="held_out")
    item = data[0]
    item["label"][:] = (torch.arange(1.5, 32, 4) - 13.5) / 100 + (0.5 if has_background else 0.3)
    item = Orientationd(KEYS, "RAS", labels=None)(item)
    probability = item["label"]
    if has_background:
        probability = torch.cat([1 - probability, probability])
    data.write_mask(item, probability, tmp_path / "mine", threshold=0.3)
    masks = read_external(tmp_path / "mine/fold0/case0.nii.gz", samples, 0)
    assert np.array_equal(masks.values, ramp > 13)


@pytest.mark.parametrize(
    ("transform", "is_misplaced"),
    [
        (Flipd(KEYS, 2), False),
        (DivisiblePadd(KEYS, 32), False),
        (Lambdad("image", lambda image: image.clip(-500, 400) / 100), False),
        (Lambdad(KEYS, lambda array: array.flip(-1)), True),
        (Lambdad(KEYS, lambda array: array.transpose(1, 2)), True),
    ],
)
def test_an_item_that_has_left_its_affine_gets_a_warning(results, caplog, transform, is_misplaced):
    data = SampleDataset(results, part="held_out", transform=transform)
    data.write_mask(data[0], data[0]["label"], results / "mine")
    assert ("correlates poorly" in caplog.text) == is_misplaced


def test_logits_other_shapes_and_other_parts_are_not_written(results):
    data = SampleDataset(results, part="held_out")
    item = data[0]
    for mask in (item["label"] - 0.5, item["label"].transpose(1, 3)):
        with pytest.raises(InputError, match="sigmoid or softmax"):
            data.write_mask(item, mask, results / "mine")
    with pytest.raises(InputError, match="isn't in the part held_out"):
        data.write_mask(SampleDataset(results)[0], item["label"], results / "mine")
    assert not (results / "mine").exists()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [({"crop_vox": (8, 40, 16)}, "20, 32, 32"), ({"fold": 3}, "0 to 2"), ({"part": "val"}, "val")],
)
def test_wrong_arguments_are_refused(results, arguments, message):
    with pytest.raises(InputError, match=message):
        SampleDataset(results, **arguments)


def test_importing_quorum_does_not_import_torch(root):
    code = "import sys, quorum; sys.exit('torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], cwd=root / "scripts", check=True)


def test_h5py_opens_a_shard_that_a_data_set_has_open(results):
    item = (dataset := SampleDataset(results, part="test"))[0]
    names = []
    for path in (results / "make_samples").glob("*.h5"):
        with h5py.File(path) as shard:
            names += shard["sample_id"].asstr()[()].tolist()
    assert item["sample_id"] in names
    assert dataset[0]["sample_id"] == item["sample_id"]
