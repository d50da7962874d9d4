"""predict_samples: the held-out fold, ensembles, sampled masks, and inputs that are refused."""

import dataclasses

import numpy as np
import pytest
from model_factory import QUICK, SHAPE, TINY, make_cohort
from needs import ROOT
from prediction_factory import read_masks

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.inference.point_segmenting import dice_between_runs
from quorum.learning.training.model_files import load_model
from quorum.results.evaluation.analysis_plan import read_frozen_plan
from quorum.results.prediction.ensembles import group_runs
from quorum.results.prediction.prediction_files import Predictions, open_predictions
from scripts.evaluate.freeze_plan import freeze_plan

PATIENTS_OF_FOLD_0 = ["TEST-0000", "TEST-0005"]


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """A cohort with a frozen plan, one run of `tiny`, and two each of `plain` and `ball`.

    The first two are tiny networks, and `ball` is a baseline. Each run's folder is <name><fold>.
    """
    cohort = make_cohort(tmp_path_factory.mktemp("cohort"))
    tiny = cohort.write_experiment("tiny")
    cohort.train(tiny, cohort.folder / "tiny0")
    experiments = {
        "plain": cohort.write_experiment("plain", max_steps=2, **QUICK),
        "ball": cohort.write_experiment("ball", method="ball"),
    }
    for name, experiment in experiments.items():
        for fold in (0, 1):
            cohort.train(experiment, cohort.folder / f"{name}{fold}", fold=fold, seed=fold)
    freeze_plan(
        analysis_plan=ROOT / "config" / "analysis_plan.yaml",
        access_log=cohort.folder / "accesses",
        out_plan=cohort.folder / "frozen.json",
    )
    return cohort


def model_of(cohort, name, fold=0):
    return cohort.folder / f"{name}{fold}" / "model.pt"


def predict(cohort, name, out, **arguments):
    """Predict fold 0 with an experiment's first run; return the path of the predictions."""
    arguments = {"models": [model_of(cohort, name)]} | arguments
    return cohort.predict(cohort.folder / f"{name}.yaml", out, **arguments)


def predict_test_set(cohort, name, out, folds=(0, 1), **arguments):
    """Do `predict` with the models of several folds and the frozen plan, without flips."""
    defaults = {
        "models": [model_of(cohort, name, fold) for fold in folds],
        "frozen_plan": cohort.folder / "frozen.json",
    }
    return predict(cohort, name, out, flips=False, **defaults | arguments)


def save_with_weights(model, weights, path):
    dataclasses.replace(model, weights=weights).save(path)
    return path


def test_the_held_out_fold_is_predicted_in_crops_around_the_clicks(cohort, tmp_path):
    """Four nodules get two clicks each, 4 mm apart. Probabilities are (nodule, click, z, y, x)."""
    path = predict(cohort, "tiny", tmp_path, offsets=(0, 4))
    samples = open_shards(cohort.shards)
    held_out = samples.sample_id[np.isin(samples.patient_id, PATIENTS_OF_FOLD_0)]
    with open_predictions(path) as file:
        assert set(file["sample_id"].asstr()) == set(held_out)
        assert file["probability"].shape == (4, 2, *SHAPE)
        assert file["probability"].dtype == np.float16
        assert (file.attrs["part"], file.attrs["data_kind"]) == ("fold0", "phantom")
        # Training chooses the threshold from this range.
        assert 0.2 <= file.attrs["threshold"] <= 0.8
        for nodule, click in np.ndindex(4, 2):
            start, stop = file["inside_crop"][nodule, click].reshape(2, 3)
            assert (stop - start).tolist() == TINY["crop_vox"]
            probability = file["probability"][nodule, click]
            assert probability.max() > 0
            # With the crop erased, nothing is left.
            probability[*map(slice, start, stop)] = 0
            assert not probability.any()
        clicks = file["click_zyx_vox"][()]
    assert np.linalg.norm(clicks[:, 1] - clicks[:, 0], axis=1) == pytest.approx(4)


def test_the_ball_baseline_predicts_the_same_masks_each_time_and_no_probability(cohort, tmp_path):
    first = read_masks(predict(cohort, "ball", tmp_path, offsets=(0,)))
    run = Predictions(predict(cohort, "ball", tmp_path, offsets=(0,)))
    assert first.any()
    assert np.array_equal(read_masks(run.path), first)
    assert (run.method, run.has_probabilities) == ("ball", False)


@pytest.mark.parametrize("flips", [True, False])
def test_new_images_get_flips_only_if_the_study_allowed_them(cohort, tmp_path, flips):
    folder = tmp_path / "predict_samples/tiny"
    predict(cohort, "tiny", folder, offsets=(0,), flips=flips).rename(folder / "fold0_seed0.h5")
    path = tmp_path / "train_model/tiny/fold0_seed0/model.pt"
    model = load_model(model_of(cohort, "tiny"))
    calibration = model.calibration.replace(flipped=model.calibration.plain)
    (ensemble,) = group_runs([(path, dataclasses.replace(model, calibration=calibration))])
    assert bool(ensemble.models[0].calibration.flipped) == flips


def test_a_model_of_another_experiment_is_refused(cohort, tmp_path):
    models = [model_of(cohort, "tiny")]
    with pytest.raises(InputError, match="ball"):
        predict(cohort, "ball", tmp_path, models=models)
    cohort.write_experiment("changed", network={"channels": [6, 8]})
    with pytest.raises(InputError, match="network"):
        predict(cohort, "changed", tmp_path, models=models)


def test_weights_of_another_network_are_refused(cohort, tmp_path):
    model = load_model(model_of(cohort, "tiny"))
    name, weight = next(iter(model.weights.items()))
    path = save_with_weights(model, model.weights | {name: weight[:1]}, tmp_path / "model.pt")
    with pytest.raises(InputError, match="don't fit the network strided_unet"):
        predict(cohort, "tiny", tmp_path, models=[path])


def test_a_model_of_phantoms_is_refused_for_patients(cohort, tmp_path):
    patients = make_cohort(tmp_path, data_kind="cut_out")
    with pytest.raises(InputError, match="phantom"):
        predict(cohort, "tiny", tmp_path, shards=patients.shards)


def test_nan_is_refused_and_nothing_is_left(cohort, tmp_path):
    model = load_model(model_of(cohort, "tiny"))
    overflowing = {name: weight * 1e37 for name, weight in model.weights.items()}
    path = save_with_weights(model, overflowing, tmp_path / "model.pt")
    with pytest.raises(InputError, match="not a probability"):
        predict(cohort, "tiny", tmp_path, models=[path])
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize("name", ["plain", "ball"])
def test_an_ensemble_predicts_the_mean_of_its_members_and_records_its_origin(
    cohort, tmp_path, name
):
    members = [
        Predictions(predict_test_set(cohort, name, tmp_path / str(fold), folds=[fold]))
        for fold in (0, 1)
    ]
    ensemble = Predictions(predict_test_set(cohort, name, tmp_path))
    # An ensemble has -1 in place of a fold and a seed.
    assert (ensemble.part, ensemble.fold, ensemble.seed) == ("test", -1, -1)
    assert ensemble.data_kind == "phantom"
    assert ensemble.attributes["num_members"] == 2
    assert ensemble.attributes["seeds"].tolist() == [0, 1]
    frozen = read_frozen_plan(cohort.folder / "frozen.json")
    assert ensemble.attributes["analysis_plan_sha256"] == frozen.plan_sha256
    thresholds = [run.attributes["threshold"] for run in members]
    assert ensemble.attributes["threshold"] == pytest.approx(np.mean(thresholds))
    # The test set has two patients with two nodules each.
    assert [len(run.sample_id) for run in [*members, ensemble]] == [4, 4, 4]
    for sample_id in ensemble.sample_id:
        if name == "ball":
            by_either = np.any([run.masks(sample_id) for run in members], axis=0)
            assert np.array_equal(ensemble.masks(sample_id), by_either)
        else:
            mean = np.mean([run.probability(sample_id) for run in members], axis=0)
            assert np.allclose(ensemble.probability(sample_id), mean, atol=1e-3)
        expected = dice_between_runs([run.masks(sample_id, 0) for run in members])
        assert ensemble.read("dice_between_runs", sample_id, 0) == pytest.approx(expected, abs=0.01)


def test_an_ensemble_with_a_repeated_run_or_mixed_experiments_is_refused(cohort, tmp_path):
    with pytest.raises(InputError, match="given twice"):
        predict_test_set(cohort, "plain", tmp_path, folds=(0, 0))
    mixed = [model_of(cohort, "ball", 0), model_of(cohort, "plain", 1)]
    with pytest.raises(InputError, match="trained for the experiment ball"):
        predict_test_set(cohort, "plain", tmp_path, models=mixed)
    assert not any(tmp_path.iterdir())


def test_nothing_of_the_test_set_is_predicted_before_the_plan_is_frozen(cohort, tmp_path):
    with pytest.raises(InputError, match="frozen plan"):
        predict_test_set(cohort, "ball", tmp_path, frozen_plan=tmp_path / "none.json")
    with pytest.raises(InputError, match="may have been trained on that fold"):
        predict_test_set(cohort, "ball", tmp_path, frozen_plan=None)
    assert not any(tmp_path.iterdir())


@pytest.fixture(scope="module")
def sampled(cohort):
    """Two predictions of a probabilistic network: with one click, and with a second one."""
    experiment = cohort.write_experiment(
        "sampling",
        target="random_reader",
        losses={"dice": 0.0, "cross_entropy": 1.0},
        network={"name": "prob_unet", "channels": [4, 8], "latent_channels": [4], "num_samples": 3},
        max_steps=2,
        **QUICK,
    )
    cohort.train(experiment, cohort.folder / "sampling0")
    return [
        Predictions(predict(cohort, "sampling", cohort.folder / name, offsets=offsets))
        for name, offsets in {"one_click": (0,), "two_clicks": (0, 4)}.items()
    ]


def test_sampled_masks_are_in_the_crop_of_the_first_click(sampled):
    predictions, _ = sampled
    assert len(predictions.sample_id) == 4  # fold 0 has two patients of two nodules each
    for sample_id in predictions.sample_id:
        masks = predictions.read("samples", sample_id)
        assert masks.shape == (3, *SHAPE)  # the network's `num_samples`
        assert masks.dtype == np.uint8
        assert set(np.unique(masks)) <= {0, 1}
        first_click = 0
        start, stop = predictions.read("inside_crop", sample_id, first_click).reshape(2, 3)
        # With the crop erased, nothing is left.
        masks[:, *map(slice, start, stop)] = 0
        assert not masks.any()


def test_a_second_click_does_not_change_the_sampled_masks(sampled):
    one_click, two_clicks = sampled
    for sample_id in one_click.sample_id:
        assert np.array_equal(
            one_click.read("samples", sample_id), two_clicks.read("samples", sample_id)
        )


def test_each_clinical_input_is_omitted_in_turn(cohort, tmp_path):
    experiment = cohort.write_experiment("clinical", clinical=["diameter_mm"], max_steps=2, **QUICK)
    cohort.train(experiment, cohort.folder / "clinical0")
    predict(cohort, "clinical", tmp_path, out_left_out=tmp_path / "left_out.csv")
    rows = read_table(tmp_path / "left_out.csv", "left_out")
    assert rows["left_out"].tolist() == ["nothing", "image", "diameter_mm"]
