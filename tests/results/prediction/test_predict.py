"""Ensembles, and the files of predictions."""

import h5py
import pytest
from model_factory import tiny_run_spec
from prediction_factory import blank_samples

from quorum.core.errors import InputError
from quorum.inference.point_postprocessing import PointRule, joint_rule
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.predict import num_sampled_masks
from quorum.results.prediction.prediction_files import PredictionsWriter, open_predictions


def test_an_ensemble_takes_the_mean_threshold_and_the_postprocessing_of_the_majority():
    """Each step is voted on alone: two of the three have "component", but only one "holes"."""
    points = [
        PointRule(threshold=0.4, postprocess="component+holes"),
        PointRule(threshold=0.5, postprocess="component"),
        PointRule(threshold=0.6, postprocess="none"),
    ]
    joint = joint_rule(points)
    assert joint.threshold == pytest.approx(0.5)
    assert joint.postprocess == "component"
    assert joint_rule(points[1:]).postprocess == "none", "half is no majority"


def test_only_a_probabilistic_network_samples_masks():
    network = {"name": "prob_unet", "channels": [4, 8], "latent_channels": [4], "num_samples": 3}
    assert num_sampled_masks(TrainedModel(tiny_run_spec())) == 0
    # The baseline `ball` uses no network, whatever the settings name.
    assert num_sampled_masks(TrainedModel(tiny_run_spec(network=network, method="ball"))) == 0
    assert num_sampled_masks(TrainedModel(tiny_run_spec(network=network))) == 3


def test_files_that_are_no_predictions_are_refused(tmp_path):
    path = tmp_path / "predictions.h5"
    with pytest.raises(InputError, match="can't be read"):
        open_predictions(path)
    with h5py.File(path, "w") as file:
        file.attrs["schema"] = "quorum-shard"
    with pytest.raises(InputError, match="'quorum-shard'"):
        open_predictions(path)


def test_the_writer_refuses_missing_attributes_and_leaves_no_file(tmp_path):
    with pytest.raises(ValueError, match="attributes"):
        PredictionsWriter(tmp_path / "predictions.h5", {}, blank_samples(["a"], (2, 2, 2)), [0])
    assert not any(tmp_path.iterdir())
