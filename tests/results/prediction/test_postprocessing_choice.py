"""Post-processing is chosen by what predictions gain, and never on the scored cases."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import RunSamples
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend, Structure
from quorum.learning.tasks.segmentation.calibration import (
    WholeImageCalibration,
    named_by_most,
)
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.run_spec import RunSpec
from quorum.results.prediction.postprocessing_choice import with_chosen_postprocessing
from quorum.results.prediction.predict import WholeImageSegmenter

SHAPE = (1, 32, 32)
PARTS = RunSamples(train=list(range(6)), validate=[4, 5], score=list(range(6, 12)))


def write_samples(path, with_spot, is_spot_labelled):
    """Return images of a bright square, some of which have a smaller bright spot as well."""
    with ShardWriter(path, spacing_mm=(1, 1, 1), structures=["tumour"]) as writer:
        for case in range(12):
            reference = np.zeros((1, *SHAPE), bool)
            reference[..., 4:14, 4:14] = True
            bright = reference.copy()
            bright[..., 20:26, 20:26] = case in with_spot
            sample = Sample(
                f"p{case:02}",
                f"p{case:02}",
                np.where(bright, 1000, -1000).astype(np.int16),
                masks=LabelMap.from_readers(bright if is_spot_labelled else reference),
                num_readers=1,
                geometry=Geometry.regular(SHAPE, (1, 1, 1)),
            )
            writer.add(sample)
    return open_shards(path)


class SeesBrightness(torch.nn.Module):
    def forward(self, inputs):
        return 20 * (inputs - inputs.mean())


def tumour_model(largest_component=()):
    changes = {"crop_vox": SHAPE, "max_shift_vox": [0, 0, 0], "try_largest_component": ["tumour"]}
    settings = TrainingConfig.parse(changes, "a test")
    experiment = Experiment(name="unet", consensus="majority", settings=settings)
    run = RunSpec(experiment=experiment, structures=("tumour",))
    calibration = WholeImageCalibration(thresholds=[0.5], largest_component=largest_component)
    return TrainedModel(run, calibration=calibration)


@pytest.mark.parametrize(
    ("with_spot", "is_spot_labelled", "chosen"),
    [
        ([], False, ()),
        ([1, 2], False, ("tumour",)),
        ([1, 2], True, ()),
        (PARTS.score, False, ()),
    ],
    ids=["nothing to gain", "false positives", "second tumours", "false positives in scored cases"],
)
def test_components_are_removed_only_if_predictions_gain(
    tmp_path, monkeypatch, with_spot, is_spot_labelled, chosen
):
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: SeesBrightness())
    model = tumour_model()
    samples = write_samples(tmp_path / "shard.h5", with_spot, is_spot_labelled)

    calibration = with_chosen_postprocessing(model, samples, PARTS).calibration

    assert calibration.largest_component == chosen
    assert "tumour" in calibration.summary().details["largest_component_gains"]


def test_a_case_that_chose_the_confidences_is_not_predicted_again(tmp_path, monkeypatch):
    network = SeesBrightness()
    crops = []
    network.register_forward_pre_hook(lambda _, inputs: crops.extend(inputs[0]))
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: network)
    model = tumour_model()
    legend = Legend(structures=(Structure("tumour", is_lesion=True),))
    model = replace(model, run=model.run.replace(legend=legend))
    samples = write_samples(tmp_path / "shard.h5", [1, 2], is_spot_labelled=False)

    calibration = with_chosen_postprocessing(model, samples, PARTS).calibration

    assert len(crops) == len(PARTS.train)
    assert calibration.largest_component == ("tumour",)
    assert "tumour" in calibration.min_confidences


def test_what_is_removed_from_a_sample_is_logged_with_its_size(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: SeesBrightness())
    samples = write_samples(tmp_path / "shard.h5", [1], is_spot_labelled=False)
    with caplog.at_level("INFO", "quorum"):
        WholeImageSegmenter([tumour_model(["tumour"])], samples).segment(1)
    assert "p01: post-processing removed 36 pixels of tumour" in caplog.text


def test_an_ensemble_removes_components_if_most_of_its_runs_do():
    choices = [["liver", "tumour"], ["liver"], []]
    runs = [WholeImageCalibration(thresholds=None, largest_component=names) for names in choices]
    assert named_by_most([run.largest_component for run in runs]) == ("liver",)
