"""A study, quorum predict and the exported file apply an ensemble of cubes in the same way."""

import dataclasses

import numpy as np
import pytest
import SimpleITK as sitk
import torch

from quorum.cli.evaluate import evaluate
from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.config.evaluation import PredictionConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.legend import HU, Channel, Legend, Structure
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration, OperatingPoint
from quorum.learning.training.model_files import TrainedModel, load_model, pretrained_path
from quorum.results.new_images.predictors import load_predictor
from quorum.results.prediction.predict import NoduleSegmenter
from quorum_ct_reader.models.metadata import SegmentationMetadata
from quorum_ct_reader.prediction.chest_networks import ChestRun, EnsembleNetwork

SHAPE = (24, 24, 24)
POINT = (12.0, 12.0, 12.0)


class ShiftsBrightVoxels(torch.nn.Module):
    """Its mask is one voxel too far along x, so flips change it."""

    def __init__(self):
        super().__init__()
        self.slope = torch.nn.Parameter(torch.tensor(50.0))

    def forward(self, image):
        return self.slope * image.roll(1, 4)


@pytest.fixture
def models(monkeypatch):
    """The first run has no flips and keeps one component; the others flip and fill holes."""
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: ShiftsBrightVoxels())
    trained = load_model(pretrained_path("segmentation"))
    run = trained.run.with_settings(intensity_window=(-1000, 100), crop_vox=SHAPE, flip_axes=["x"])
    legend = Legend((Channel("CT", HU),), (Structure("tumour", (1,), is_lesion=True),))
    plain = OperatingPoint(threshold=0.4, postprocess="component", validation_dice=0.5)
    flipped = OperatingPoint(
        threshold=0.25, postprocess="holes", is_flipped=True, validation_dice=1
    )
    return [
        dataclasses.replace(
            trained,
            run=run.replace(legend=legend, fold=fold),
            calibration=NoduleCalibration(temperature=1, plain=plain, flipped=chosen),
        )
        for fold, chosen in enumerate([None, flipped, flipped])
    ]


@pytest.fixture
def image_hu():
    """A hollow cube, and a small one beside it."""
    values = np.full(SHAPE, -1000, np.int16)
    values[8:17, 8:17, 8:17] = values[2:5, 2:5, 2:5] = 100
    values[11:14, 11:14, 11:14] = -1000
    return values


def write(values, path):
    path.parent.mkdir(parents=True)
    sitk.WriteImage(sitk.GetImageFromArray(values), path)


def test_the_study_predict_and_the_export_give_the_same_mask(models, image_hu, tmp_path):
    # The shift to the left has a probability of 1/3, above the mean threshold of 0.3.
    expected = np.zeros(SHAPE, np.uint8)
    expected[8:17, 8:17, 7:18] = expected[2:5, 2:5, 1:6] = 1

    with ShardWriter(tmp_path / "cubes.h5", spacing_mm=(1, 1, 1), shape_vox=SHAPE) as writer:
        writer.add(Sample("a", "a", image_hu[None]))
    in_study = NoduleSegmenter(models, open_shards(tmp_path / "cubes.h5"), PredictionConfig())
    (scored,) = in_study.segment_at(0, np.array([POINT]))
    np.testing.assert_array_equal(scored.mask, expected)

    for model in models:
        model.save(tmp_path / f"runs/fold{model.run.fold}/model.pt")
    export_onnx(models=[tmp_path / "runs"], out_folder=tmp_path / "onnx")
    scan = tmp_path / "folder/images/a.nii.gz"
    write(image_hu, scan)
    for name in ("runs", "onnx"):
        out = tmp_path / f"by_{name}"
        predict(
            images=scan, models=[tmp_path / name], point_lps_mm=[POINT], out_folder=out, threads=1
        )
        mask = sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/a.nii.gz"))
        np.testing.assert_array_equal(mask, expected)
        points = read_table(out / "points.csv", "predicted_points")
        assert points["dice_between_runs"].item() == scored.dice_between_runs

    expected[:5] = 0
    write(expected, tmp_path / "folder/masks/a.nii.gz")
    out = tmp_path / "scores"
    evaluate(
        folder=tmp_path / "folder",
        models=[tmp_path / "onnx"],
        out_folder=out,
        threads=1,
        has_new_patients=True,
    )
    dice = read_table(out / "structure_scores.csv", "evaluated_structures")["dice"].item()
    assert dice == pytest.approx(2 * 891 / (2 * 891 + 45), abs=1e-3)
    with pytest.raises(InputError, match="quorum predict --points"):
        load_predictor(tmp_path / "onnx")


def test_a_chest_ct_gets_the_same_flips_and_post_processing(models, image_hu, tmp_path):
    runs = [ChestRun.of(tmp_path, model) for model in models]
    network = EnsembleNetwork(runs, SegmentationMetadata, {})
    assert network.predict(image_hu[None])[8, 8, 7] == pytest.approx(1 / 3)
    assert network.metadata.postprocess == "holes"
