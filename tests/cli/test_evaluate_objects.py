"""`quorum evaluate` scores instances and boxes, with a network that reads them off the image."""

import re
import shutil

import numpy as np
import pytest
import torch
from labelled_folders import made, save
from model_factory import tiny_run_spec
from sample_steps import make_single_shard

from quorum.cli.evaluate import evaluate
from quorum.core.errors import InputError
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table
from quorum.images.legend import EIGHT_BIT, Channel, Legend, Structure
from quorum.inference.description import CoreRule
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.results.prediction.networks import TorchNetworks

BORDER, CORE = 150, 250
# The left and top of squares with a side of 12. Those that are found touch.
FOUND = [(4, 4), (16, 4)]
MISSED, FALSE_POSITIVE = (4, 40), (40, 40)


@pytest.fixture(autouse=True)
def in_own_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def save_model(tmp_path, monkeypatch):
    def save_one(kind, path=tmp_path / "model.pt", patients=()):
        def predict(networks, crops):
            crops = torch.as_tensor(crops)
            is_inside, is_core = crops >= BORDER - 10, crops >= CORE - 10
            yield torch.cat([is_inside & ~is_core, is_core] if kind else [is_inside], 1).float()

        monkeypatch.setattr(TorchNetworks, "predict", predict)
        cells = Structure("cell", (1,), is_lesion=bool(kind))
        legend = Legend(
            (Channel("image", EIGHT_BIT),), (cells,), has_spacing=False, object_kind=kind
        )
        run = tiny_run_spec(
            network={"dimensions": 2},
            activation="softmax",
            target="consensus",
            crop_vox=(1, 64, 64),
            max_shift_vox=(0, 0, 0),
        )
        run = run.replace(structures=["cell"], data_kind="scan", image_unit="", legend=legend)
        calibration = WholeImageCalibration(
            thresholds=None,
            core_rule=CoreRule(min_probability=0.5, min_size_vox=4),
        )
        weights = create_task(run).build_network(seed=0).state_dict()
        digests = tuple(map(patient_digest, patients))
        TrainedModel(run, weights, calibration, patients=digests).save(path)
        return path

    return save_one


def save_cells(folder, kind, seeds=(0, 1)):
    """Write images with boxes, or with numbered masks that are instances or else one structure."""
    table = ["image,class,xmin,ymin,xmax,ymax"]
    for seed in seeds:
        image = (
            np.random.default_rng(seed).integers(0, 130, (8, 8), np.uint8).repeat(8, 0).repeat(8, 1)
        )
        for left, top in [*FOUND, FALSE_POSITIVE]:
            image[top : top + 12, left : left + 12] = BORDER
            image[top + 3 : top + 9, left + 3 : left + 9] = CORE
        save(folder / f"images/case{seed}.png", image)
        numbers = np.zeros_like(image)
        for number, (left, top) in enumerate([*FOUND, MISSED], start=1):
            numbers[top : top + 12, left : left + 12] = number if kind else 1
            table.append(f"case{seed}.png,Cell,{left},{top},{left + 12},{top + 12}")
        if kind != "boxes":
            save(folder / f"masks/case{seed}.png", numbers)
    if kind == "boxes":
        (folder / "boxes.csv").write_text("\n".join(table))
    if kind == "instances":
        (folder / "quorum.yaml").write_text("instances: true")
    return folder


def score(folder, model, **flags):
    out = folder.parent / "out"
    flags.setdefault("has_new_patients", not model.is_dir())
    evaluate(folder=folder, models=[model], out_folder=out, max_cases=1, threads=1, **flags)
    return read_table(out / "summary.csv", "external_summary").set_index("measure")["value"]


def test_touching_instances_are_scored_one_by_one(tmp_path, save_model, capsys):
    measures = score(save_cells(tmp_path / "other", "instances"), save_model("instances"))
    assert measures.index[0] == "panoptic_quality"
    assert measures[["panoptic_quality", "f1", "count_error"]].tolist() == [0.6667, 0.6667, 0]
    assert "4 of 6 objects found, with 2 false positives" in capsys.readouterr().out
    whole = (tmp_path / "out/index.html").read_text().split("The worst cases first")[1]
    lines = re.findall(r'--tone: (#\w+)"><title>cell: ([\w ]+)', whole)
    assert [outcome for _, outcome in lines] == ["found", "found", "missed", "false positive"]
    assert len(set(lines)) == len({color for color, _ in lines}) == 3


@pytest.mark.parametrize(
    ("of_model", "of_folder"), [("boxes", "boxes"), ("boxes", "instances"), ("instances", "boxes")]
)
def test_boxes_get_an_average_precision_and_no_dice(
    tmp_path, save_model, capsys, of_model, of_folder
):
    measures = score(save_cells(tmp_path / "other", of_folder), save_model(of_model))
    assert measures.index[0] == "ap50"
    assert 0.4 < measures["ap50"] == measures["ap"] < 0.67
    assert measures["object_sensitivity"] == 0.6667
    printed = capsys.readouterr().out
    assert ("bounding boxes" in printed) == (of_model != of_folder)
    page = re.sub(r"(?s)<style>.*?</style>|<[^>]*>", " ", (tmp_path / "out/index.html").read_text())
    assert not re.search("(?i)dice|mask|volume|lesion ", page + printed.split("are scored")[-1])
    assert not (tmp_path / "out/structure_scores.csv").exists()


def test_a_plain_segmenter_is_scored_on_the_union_of_instances(tmp_path, save_model):
    measures = score(save_cells(tmp_path / "other", "instances"), save_model(None))
    assert measures["dice"] == 0.6667
    assert "panoptic_quality" not in measures


def test_plain_masks_are_not_scored_against_boxes(tmp_path, save_model):
    with pytest.raises(InputError, match="has boxes"):
        score(save_cells(tmp_path / "other", "boxes"), save_model(None))


def test_instances_are_scored_against_a_binary_masks_components(tmp_path, save_model, capsys):
    """The reference has two touching cells as one, which each prediction half covers."""
    measures = score(save_cells(tmp_path / "other", None), save_model("instances"), min_iou=0.4)
    assert measures[["f1", "count_error"]].tolist() == [0.4, 1]
    assert "connected component" in capsys.readouterr().out


def test_a_training_image_with_boxes_is_excluded(tmp_path, save_model):
    listed = tmp_path / "results/list_samples"
    training = save_cells(tmp_path / "training", "boxes", seeds=(0, 1))
    samples = make_single_shard(listed, kind="folder", root=training)
    shutil.copy(listed / "listed.parquet", listed / "samples.parquet")
    shutil.copy(listed / "shard00.h5", made(tmp_path / "results/make_samples/shard00.h5"))
    path = tmp_path / "results/train_model/tiny/fold0_seed0/model.pt"
    save_model("boxes", path, samples.patient_id)
    score(save_cells(tmp_path / "other", "boxes", seeds=(1, 2)), tmp_path / "results")
    reasons = read_table(tmp_path / "out/cases.csv", "predicted_cases").set_index("image")["reason"]
    assert reasons.dropna().to_dict() == {"case1": "learned in training"}
