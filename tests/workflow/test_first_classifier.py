"""A folder's first classifier: which runs it gets, and what becomes of them."""

import numpy as np
import pytest
from image_folders import write
from learning import held_out_auroc
from own_folders import RESULTS, folder_per_class
from workflow_copy import call_steps, report_text

from quorum.cli.export_onnx import export_onnx
from quorum.core.tables import read_table
from quorum.jobs.inputs.runs import RunInputs
from quorum.jobs.study import Study
from quorum.results.new_images.predictors import load_predictor


@pytest.mark.parametrize(
    ("overrides", "is_probe", "folds", "num_final"),
    [
        ({}, True, (0, 1, 2, 3, 4), 1),
        ({"train_model": {"start_from": {"weights": "my.safetensors"}}}, True, (0, 1, 2, 3, 4), 1),
        ({"run_folds": [2]}, True, (2,), 0),
        ({"train_model": {"budget": 1000}}, True, (0, 1, 2, 3, 4), 1),
        ({"experiments": ["unet", "classes"]}, True, (0, 1, 2, 3, 4), 1),
        ({"run_folds": []}, True, (5,), 0),
        ({"train_model": {"fine_tuning_budget": 0}}, False, (5,), 0),
        ({"train_model": {"max_steps": 100}}, False, (5,), 0),
        ({"train_model": {"start_from": {"weights": None}}}, False, (5,), 0),
    ],
)
def test_a_cross_validated_probe_is_the_default(
    tmp_path, monkeypatch, overrides, is_probe, folds, num_final
):
    monkeypatch.chdir(tmp_path)
    folder_per_class(tmp_path / "mine")
    source = {"kind": "folder", "root": "mine"}
    study = Study.from_config({"source": source, "experiments": ["classes"], **overrides})
    assert study.experiment("classes").settings.is_linear_probe == is_probe
    assert study.folds_of("classes") == folds
    assert len(RunInputs(study).final_probes()) == num_final
    assert RunInputs(study).scored == ([] if folds == (5,) else ["classes"])


@pytest.mark.parametrize(("settings", "flip_axes"), [({}, ()), ({"flip_axes": ["x"]}, ("x",))])
def test_an_unplanned_classifier_is_only_flipped_on_request(
    tmp_path, monkeypatch, settings, flip_axes
):
    monkeypatch.chdir(tmp_path)
    folder_per_class(tmp_path / "mine")
    source = {"kind": "folder", "root": "mine"}

    def flip_axes_of(experiment: str, network: str) -> tuple[str, ...]:
        training = {"budget": None, "network": {"name": network}, **settings}
        config = {"source": source, "experiments": [experiment], "train_model": training}
        return Study.from_config(config).experiment(experiment).settings.flip_axes

    assert flip_axes_of("classes", "class_map") == flip_axes
    assert flip_axes_of("unet", "compact_unet")


def write_ct(path, seed, *, has_finding):
    """Write a CT whose finding is in a single slice, and has less than 0.5 % of the voxels."""
    generator = np.random.default_rng(seed)
    image = np.full((8, 20, 20), -1000.0)
    image[:, 2:-2, 2:-2] = 40
    z, y, x = generator.integers((0, 4, 4), (8, 13, 13))
    image[z, y : y + 3, x : x + 3] += 300 * has_finding
    write(path, generator.normal(image, 15).astype(np.int16))


@pytest.mark.slow
def test_a_small_finding_is_learned_and_the_final_model_is_exported(project, tmp_path):
    for number in range(20):
        path = tmp_path / "mine" / ("healthy", "cancer")[number % 2] / f"{number}.nii.gz"
        write_ct(path, number, has_finding=number % 2)
    (tmp_path / "mine/quorum.yaml").write_text("joins_copies: false\n")
    call_steps(project, "--data", tmp_path / "mine", with_report=True)

    results = project / RESULTS
    path = results / "score_other_tasks/classes/classifier_scores.csv"
    scores = read_table(path, "classifier_scores")
    assert scores["patient_id"].nunique() == len(scores) == 20
    assert set(scores["class"]) == {"cancer"}
    assert held_out_auroc(results, "classes") > 0.9
    assert "up to 8 per volume" in report_text(results)

    export_onnx(models=[results], out_folder=tmp_path / "exported")
    predictor = load_predictor(tmp_path / "exported/classes_ensemble.onnx")
    assert predictor.cards[0].num_training_patients == 20
    assert "sensitivity" in {score.measure for score in predictor.cards[0].held_out}
    for has_finding, name in enumerate(("healthy", "cancer")):
        write_ct(tmp_path / "new.nii.gz", 99, has_finding=has_finding)
        assert list(predictor.predict(tmp_path / "new.nii.gz").labels) == [name]
