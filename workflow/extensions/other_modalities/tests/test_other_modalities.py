"""The data sets: real files if available, and known causes in synthetic images."""

from collections import Counter

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import torch
from image_folders import write_brain
from PIL import Image
from plain_dice import dice
from sample_steps import make_data_set, split

from quorum.config.experiment import experiment_paths
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.data.samples.context import ReadContext
from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.classification.labels import read_labels
from quorum_other_modalities.datasets.chest_xray import ChestXRaySource
from quorum_other_modalities.datasets.fundus import FundusSource
from quorum_other_modalities.datasets.skin import SkinSource
from quorum_other_modalities.datasets.ultrasound import UltrasoundSource

pytestmark = pytest.mark.keep_in_ci


def listed_by_id(source):
    return {listed.sample_id: listed for listed in source.list_samples({})}


def test_photographs_of_one_skin_lesion_count_as_one_patient(real_data):
    listed = listed_by_id(SkinSource(kind="skin", root=str(real_data / "ham10000")))
    # The folder has 26 photographs, and at most two of the same lesion.
    assert len(listed) == 26
    assert max(Counter(sample.patient_id for sample in listed.values()).values()) == 2


def test_a_skin_photograph_comes_with_its_labels_and_its_mask_if_it_has_one(real_data):
    source = SkinSource(kind="skin", root=str(real_data / "ham10000"))
    listed = listed_by_id(source)
    naevus = source.read_sample(listed["ISIC_0027001"], ReadContext())
    assert naevus.image.shape == (3, 1, 450, 600)
    assert naevus.labels == {"class": "naevus", "age": 40, "sex": "female", "place": "trunk"}
    assert 0.02 < naevus.readers.mean() < 0.9
    without_mask = source.read_sample(listed["ISIC_0024338"], ReadContext())
    assert without_mask.num_readers == 0


def test_both_observers_of_the_fundus_photographs_lie_on_the_vessels(real_data):
    source = FundusSource(kind="fundus", root=str(real_data / "chase-db1"))
    listed = source.list_samples({})
    assert len({sample.patient_id for sample in listed}) == 10
    sample = source.read_sample(listed[0], ReadContext())
    assert sample.image.shape == (4, 1, 960, 999), "three colours, and an evenly lit channel"
    first = sample.readers[0] & 1 > 0
    second = sample.readers[0] & 2 > 0
    assert dice(first, second) == pytest.approx(0.8, abs=0.05)
    # After evening out the light, vessels are darker than their surroundings everywhere.
    evenly_lit = sample.image[3]
    assert np.percentile(evenly_lit[first], 75) < np.median(evenly_lit[~first])


def write_x_rays(folder, parts: dict[str, str]):
    """Write small X-rays and their labels.csv; `parts` has "train" or "test" by image name."""
    rows = []
    for name, part in parts.items():
        (folder / part).mkdir(parents=True, exist_ok=True)
        Image.fromarray(np.arange(64, dtype=np.uint8).reshape(8, 8)).save(
            folder / part / f"{name}.png"
        )
        rows.append({"file": f"{part}/{name}.png", "label": "Mass|Nodule", "split_as_found": part})
    pd.DataFrame(rows).to_csv(folder / "labels.csv", index=False)


@pytest.mark.parametrize("spacing_mm", [None, [1, 1, 1]], ids=["header", "pixels"])
def test_one_damaged_image_of_a_collection_is_dropped_with_its_reason(tmp_path, spacing_mm):
    write_x_rays(tmp_path / "rays", {f"0000000{k}_000": "train" for k in range(4)})
    (tmp_path / "rays" / "train" / "00000002_000.png").write_bytes(b"no image")
    source = {"kind": "chest_xray", "root": str(tmp_path / "rays")}
    samples, _ = make_data_set(tmp_path, spacing_mm=spacing_mm, **source)
    assert len(samples) == 3
    assert pd.read_csv(tmp_path / "dropped.csv")["sample_id"].tolist() == ["00000002_000"]


# An X-ray's name is <patient>_<number>. Of nine patients, 7 and 8 are the test set.
X_RAY_PARTS = {f"0000000{k}_000": "test" if k > 6 else "train" for k in range(9)}


def test_an_x_ray_can_have_several_findings(tmp_path):
    """`write_x_rays` labels every image with Mass|Nodule."""
    write_x_rays(tmp_path / "rays", X_RAY_PARTS)
    samples, _ = make_data_set(tmp_path, kind="chest_xray", root=str(tmp_path / "rays"))
    findings = load_yaml(experiment_paths()["findings"])["task"]["label"]
    labels = read_labels(samples, findings).target
    assert [findings[k] for k in np.flatnonzero(labels[0])] == ["mass", "nodule"]


def test_a_published_test_set_stays_the_test_set(tmp_path):
    write_x_rays(tmp_path / "rays", X_RAY_PARTS)
    make_data_set(tmp_path, kind="chest_xray", root=str(tmp_path / "rays"))
    part_of = split(tmp_path)
    assert sorted(part_of.index[part_of == "test"]) == ["00000007", "00000008"]


def test_a_published_split_that_leaks_a_patient_is_refused_unless_it_is_turned_off(tmp_path):
    # Of the nine patients in `X_RAY_PARTS`, 3 is for training, and now also gets a test image.
    write_x_rays(tmp_path / "leaking", {**X_RAY_PARTS, "00000003_001": "test"})
    make_data_set(tmp_path, kind="chest_xray", root=str(tmp_path / "leaking"))
    with pytest.raises(InputError, match=r"1 of 9 patients .*: 00000003;"):
        split(tmp_path)
    leaking = {"kind": "chest_xray", "root": str(tmp_path / "leaking"), "published_split": False}
    make_data_set(tmp_path, **leaking)
    assert len(split(tmp_path)) == 9, "all patients are split anew"


def test_the_published_split_of_the_real_x_rays_has_patients_in_several_parts(real_data):
    source = ChestXRaySource(kind="chest_xray", root=str(real_data / "chestxray14"))
    listed = source.list_samples({})
    assert len(listed) == 1000
    memberships = {(sample.patient_id, sample.published_part) for sample in listed}
    parts_per_patient = Counter(patient for patient, _ in memberships)
    # Counted in these files: 30 patients have X-rays in more than one part.
    assert sum(count > 1 for count in parts_per_patient.values()) == 30


def test_the_real_ultrasound_images_are_listed_with_their_classes(real_data):
    listed = listed_by_id(UltrasoundSource(kind="ultrasound", root=str(real_data / "busi")))
    classes = Counter(sample.category for sample in listed.values())
    assert classes == {"normal": 7, "benign": 7, "malignant": 7}


def test_hiding_the_marks_of_a_real_ultrasound_image_leaves_its_tissue(real_data):
    hiding = UltrasoundSource(kind="ultrasound", root=str(real_data / "busi"))
    showing = hiding.replace(hides_marks=False)
    listed = listed_by_id(hiding)
    hidden = hiding.read_sample(listed["malignant_4"], ReadContext()).image[0, 0]
    shown = showing.read_sample(listed["malignant_4"], ReadContext()).image[0, 0]
    assert shown[:16, :12].min() < 20, "a letter with a black edge is drawn into the corner"
    assert hidden[:16, :12].min() > 60
    assert (shown != hidden).mean() < 0.02


def write_ultrasound(folder, count: int):
    """Write `count` images of noise per class. Only a calliper's cross marks the benign."""
    generator = np.random.default_rng(0)
    for name in ("normal", "benign"):
        (folder / name).mkdir(parents=True)
        for number in range(count):
            image = generator.normal(80, 12, (64, 64)).clip(0, 255)
            if name == "benign":
                y, x = generator.integers(8, 56, 2)
                image[y, x - 4 : x + 5] = image[y - 4 : y + 5, x] = 255
            Image.fromarray(image.astype(np.uint8)).save(folder / name / f"{name} ({number}).png")


def learned_accuracy(shards) -> float:
    """Train a small CNN on every other image to tell `benign`; return its accuracy on the rest."""
    samples = open_shards(shards)
    images = (
        torch.from_numpy(samples.all_arrays("image", range(len(samples)))[:, :, 0]).float() / 255
    )
    is_tumour = torch.from_numpy(samples.columns["class"] == "benign").float()
    torch.manual_seed(0)
    network = torch.nn.Sequential(
        torch.nn.Conv2d(1, 8, 5, stride=2),
        torch.nn.ReLU(),
        torch.nn.Conv2d(8, 8, 3),
        torch.nn.AdaptiveMaxPool2d(1),
        torch.nn.Flatten(),
        torch.nn.Linear(8, 1),
    )
    optimizer = torch.optim.Adam(network.parameters(), 0.01)
    for _ in range(50):
        loss = torch.nn.functional.binary_cross_entropy_with_logits(
            network(images[::2])[:, 0], is_tumour[::2]
        )
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    return float(((network(images[1::2])[:, 0] > 0) == is_tumour[1::2]).float().mean())


@pytest.mark.slow
def test_a_network_that_reads_the_callipers_knows_nothing_once_they_are_hidden(tmp_path):
    write_ultrasound(tmp_path / "generated", count=40)
    accuracy = {}
    for hides_marks in (False, True):
        folder = tmp_path / str(hides_marks)
        folder.mkdir()
        source = {"root": str(tmp_path / "generated"), "hides_marks": hides_marks}
        samples, _ = make_data_set(folder, kind="ultrasound", **source)
        accuracy[hides_marks] = learned_accuracy(samples.paths)
    assert accuracy[False] > 0.95
    assert accuracy[True] < 0.7


def test_brain_tumours_have_four_channels_and_three_nested_regions(tmp_path):
    """Generated: each region has one value in the mask, each channel its own brightness."""
    labels = np.zeros((8, 12, 12), np.uint8)
    # BraTS's labels, from the outside in: 2 is oedema, 1 necrosis, and 4 enhancing tumour.
    for value, margin in ((2, 2), (1, 3), (4, 4)):
        labels[margin // 2 : -margin // 2, margin:-margin, margin:-margin] = value
    arrays = {name: labels * (k + 1.0) for k, name in enumerate(("t1", "t1ce", "t2", "flair"))}
    for case in ("BraTS2021_00000", "BraTS2021_00002"):
        (tmp_path / "generated" / case).mkdir(parents=True)
        for name, array in {**arrays, "seg": labels}.items():
            image = sitk.GetImageFromArray(array)
            sitk.WriteImage(image, tmp_path / "generated" / case / f"{case}_{name}.nii.gz")
    (tmp_path / "generated" / "BraTS2021_00002" / "BraTS2021_00002_t2.nii.gz").unlink()
    samples, _ = make_data_set(tmp_path, kind="brain", root=str(tmp_path / "generated"))
    assert samples.sample_id.tolist() == ["BraTS2021_00000"], "the other one lacks a channel"
    assert samples.arrays["image"][0] == 4, "the shape is (channel, z, y, x)"
    whole, core, enhancing = samples.readers(0) > 0
    assert whole.sum() > core.sum() > enhancing.sum() > 0
    assert (core <= whole).all()
    assert (enhancing <= core).all()


def test_brain_tumours_come_as_dicom_with_a_series_per_channel(tmp_path):
    """Generated like UPENN-GBM in the Imaging Data Commons.

    Only patient 1 is complete: 2 lacks the FLAIR, 3 has the T1 twice, and 4 has no SEG.
    """
    series = ["t1 axial", "t1 axial stealth-post ", "Axial T2 tse", "t2_Flair_axial"]
    write_brain(tmp_path / "generated", 1, series)
    write_brain(tmp_path / "generated", 2, series[:3])
    write_brain(tmp_path / "generated", 3, [series[0], *series])
    write_brain(tmp_path / "generated", 4, series, seg_at=None)
    samples, _ = make_data_set(tmp_path, kind="brain", root=str(tmp_path / "generated"))
    assert samples.sample_id.tolist() == ["UPENN-GBM-00001_20020206"]
    dropped = read_table(tmp_path / "dropped.csv", "dropped_samples")
    assert sorted(dropped["detail"]) == [
        "no flair",
        "no segm",
        "the examination has several series with the same MR contrast",
    ]
    assert samples.arrays["image"][0] == 4, "the shape is (channel, z, y, x)"
    volumes = [(mask > 0).sum() for mask in samples.readers(0)]
    # `write_brain` draws 6 slices of 10 columns; the regions have 10, 5 and 3 rows.
    assert volumes == [600, 300, 180], "whole tumour, core, enhancing"
    image = samples.image(0)
    inside = samples.readers(0)[0] > 0
    # The tumour is 500 brighter in every series, so it must be in the same place in all channels.
    for channel in image:
        assert channel[inside].mean() > channel[~inside].mean() + 400
