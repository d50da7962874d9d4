"""explain_predictions on a tiny segmenter."""

import shutil

import h5py
import numpy as np
import pytest
from model_factory import SHAPE, make_cohort
from prediction_factory import read_masks, replace_masks

from quorum.config.evaluation import ExplanationConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.results.prediction.explanations.files import Explanations
from scripts.evaluate.explain_predictions import explain_predictions


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """A cohort with a tiny network's model and predictions in its folder."""
    cohort = make_cohort(tmp_path_factory.mktemp("explained"))
    experiment = cohort.write_experiment("tiny", crop_vox=[16, 16, 16])
    cohort.train(experiment, cohort.folder)
    # After a short training, little is segmented, so use every voxel that isn't surely outside.
    path = cohort.predict(experiment, cohort.folder)
    with h5py.File(path) as file:
        masks = file["probability"][()] > 0
    replace_masks(path, masks)
    return cohort


def explain(cohort, out, methods=("grad_cam", "cam", "occlusion"), **arguments):
    """Run the step into a folder, and return its maps."""
    defaults = {
        "experiment": cohort.folder / "tiny.yaml",
        "model": cohort.folder / "model.pt",
        "predictions": cohort.folder / "predictions.h5",
    }
    explain_predictions(
        **defaults | arguments,
        splits=cohort.splits,
        shards=cohort.shards,
        out_maps=out / "maps.h5",
        out_sanity=out / "sanity.csv",
        out_tests=out / "tests.csv",
        out_evidence=out / "evidence.csv",
        config=ExplanationConfig(num_samples=2, methods=methods),
    )
    return Explanations(out / "maps.h5")


def changed_predictions(cohort, folder, **attributes):
    """Return the path of a copy of the cohort's predictions with other HDF5 attributes."""
    path = shutil.copyfile(cohort.folder / "predictions.h5", folder / "changed.h5")
    with h5py.File(path, "r+") as file:
        file.attrs.update(attributes)
    return path


def test_a_run_is_explained_with_its_sanity_check(cohort, tmp_path):
    explanations = explain(cohort, tmp_path)
    assert_has_maps_of_trained_and_randomised_weights(explanations)
    sanity = read_table(tmp_path / "sanity.csv", "explanation_sanity")
    assert_has_correlations_by_randomised_share(sanity, explanations.sample_id[0])


def assert_has_maps_of_trained_and_randomised_weights(explanations):
    assert explanations.methods == ["grad_cam", "occlusion"], "CAM doesn't apply to this head"
    assert len(explanations.sample_id) == 2  # as many as `explain` asks for
    assert explanations.data_kind == "phantom"
    sample_id = explanations.sample_id[0]
    maps = dict(explanations.of_sample(sample_id))
    assert list(maps) == [
        "Grad-CAM, tiny",
        "Grad-CAM, tiny, randomised weights",
        "occlusion, tiny",
        "occlusion, tiny, randomised weights",
    ]
    for heat_map in maps.values():
        assert heat_map.shape == SHAPE
        assert 0 <= heat_map.min() <= heat_map.max() <= 1
    assert explanations.of_sample("another") == []


def assert_has_correlations_by_randomised_share(sanity, sample_id):
    """Grad-CAM is checked with more and more weights randomised; occlusion only with all."""
    assert set(sanity["data_kind"]) == {"phantom"}
    shares = sanity[sanity["sample_id"] == sample_id].groupby("method")["randomised_share"]
    assert shares.agg(sorted).to_dict() == {"grad_cam": [0.25, 0.5, 0.75, 1.0], "occlusion": [1.0]}
    assert sanity["spearman"].dropna().between(-1, 1).all()


def test_the_same_seed_gives_the_same_maps(cohort, tmp_path):
    first = explain(cohort, tmp_path / "first", ["grad_cam"])
    second = explain(cohort, tmp_path / "second", ["grad_cam"])
    with h5py.File(first.path) as first_file, h5py.File(second.path) as second_file:
        for name in ("map", "random"):
            assert np.array_equal(first_file[name][()], second_file[name][()])


def test_a_network_that_segmented_nothing_gives_an_empty_file(cohort, tmp_path):
    predictions = changed_predictions(cohort, tmp_path)
    replace_masks(predictions, np.zeros_like(read_masks(predictions)))
    assert explain(cohort, tmp_path, predictions=predictions).sample_id == []
    assert read_table(tmp_path / "sanity.csv", "explanation_sanity").empty


def test_predictions_of_another_run_are_refused(cohort, tmp_path):
    with pytest.raises(InputError, match="its own predictions"):
        explain(cohort, tmp_path, predictions=changed_predictions(cohort, tmp_path, seed=7))


def test_a_baseline_has_nothing_to_explain(cohort, tmp_path):
    experiment = cohort.write_experiment("ball", method="ball")
    model = cohort.train(experiment, tmp_path)
    with pytest.raises(InputError, match="not a network"):
        explain(cohort, tmp_path, experiment=experiment, model=model)


def test_a_missing_file_or_one_of_another_format_is_refused(cohort, tmp_path):
    with pytest.raises(InputError, match="quorum-explanations"):
        Explanations(cohort.folder / "predictions.h5")
    with pytest.raises(InputError, match="can't be read"):
        Explanations(tmp_path / "missing.h5")
