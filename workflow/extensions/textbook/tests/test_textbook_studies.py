"""The study of digits: logic gates, and features that are learned without labels."""

import re
from pathlib import Path

import pandas as pd
import pytest
import yaml
from model_factory import TINY, Cohort
from report_inputs import settings_for
from sample_steps import make_data_set, split
from scored_runs import TrainedRuns

from quorum.config.experiment import Experiment, ExperimentFile
from quorum.config.training import TrainingConfig
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.learning.training.experiments import complete_experiment
from quorum.study_config import StudyConfig
from scripts.evaluate.freeze_plan import freeze_plan
from scripts.learn_gates import learn_gates
from scripts.report.write_report import write_report

DIGITS = Path(__file__).parents[1] / "config/studies/digits.yaml"


def write_experiment(experiment, path):
    path.write_text(yaml.safe_dump(complete_experiment(experiment).to_dict()))
    return path


@pytest.mark.slow
def test_perceptrons_learn_the_gates_that_a_line_separates(tmp_path):
    experiment = write_experiment(StudyConfig.read(DIGITS).experiment("gates"), tmp_path / "a.yaml")
    learn_gates(experiment=experiment, out_gates=tmp_path / "gates.csv")
    gates = read_table(tmp_path / "gates.csv", "gates").set_index("gate")
    # A gate has four cases, and only XOR isn't linearly separable.
    assert gates["num_right"].drop("XOR").tolist() == [4, 4, 4]
    assert gates.loc["XOR", "num_right"] < 4
    first, second, bias = gates.loc["AND", ["first_weight", "second_weight", "bias"]]
    # AND fires for two active inputs, but not for one.
    assert first + second + bias > 0
    assert max(first, second) + bias <= 0


@pytest.fixture(scope="module")
def autoencoder(tmp_path_factory):
    """A run of the study's autoencoder on 400 digits in three folds."""
    folder = tmp_path_factory.mktemp("digits")
    samples, _ = make_data_set(folder, spacing_mm=(1, 1, 1), kind="digits", num_samples=400)
    split(folder)
    shorter = {
        "max_steps": 150,
        "validate_every_steps": 75,
        "schedule": {"warmup_steps": 5},
        "crop_vox": [1, 8, 8],
        "network": {"grid": 8},
        "task": {"num_labels": [50, None]},
    }
    settings = TrainingConfig.parse(TINY, "TINY")
    study = load_yaml(DIGITS)["train_model"]
    for changes in (study, ExperimentFile.find("autoencoder").changes, shorter):
        settings = settings.with_changes(changes, "the test")
    experiment = Experiment(name="a", consensus="majority", settings=settings)
    path = write_experiment(experiment, folder / "a.yaml")
    cohort = Cohort(folder, list(map(Path, samples.paths)), folder / "splits.csv")
    return TrainedRuns(cohort, path, [cohort.train(path, folder / "run", num_folds=3)])


def score_test_set(runs, folder):
    """Make fold 1 the test set, and score it under a frozen plan; return the tables."""
    splits = pd.read_csv(runs.cohort.splits).replace({"part": {"fold1": "test"}})
    splits.to_csv(folder / "splits.csv", index=False)
    plan = folder / "plan.json"
    access_log = folder / "test_set_accesses"
    freeze_plan(analysis_plan=CONFIG / "analysis_plan.yaml", access_log=access_log, out_plan=plan)
    return runs.score(
        folder / "tables", splits=folder / "splits.csv", frozen_plan=plan, access_log=access_log
    )


@pytest.mark.slow
@pytest.mark.keep_in_ci
def test_features_are_learned_without_labels_and_probed_with_few(autoencoder, tmp_path):
    probes = autoencoder.score(tmp_path / "tables")["probe_summary"]
    # The fixture asks for 50 labels and for all: two of the three folds of 400 digits.
    assert probes["num_labels"].unique().tolist() == [50, 266]
    accuracy = probes.set_index(["features", "num_labels"])["value"]
    assert accuracy["learned", 266] > 0.8
    assert accuracy["learned", 266] > accuracy["learned", 50] > 0.4


@pytest.mark.slow
def test_a_frozen_plan_opens_the_test_set_and_the_access_is_logged(autoencoder, tmp_path):
    probes = score_test_set(autoencoder, tmp_path)["probe_summary"]
    num_test_samples = (pd.read_csv(tmp_path / "splits.csv")["part"] == "test").sum()
    assert set(probes["num_samples"]) == {num_test_samples}
    assert len(list((tmp_path / "test_set_accesses").iterdir())) == 1


@pytest.mark.slow
def test_the_report_shows_the_probes_and_the_first_layer(autoencoder, tmp_path):
    autoencoder.score(tmp_path / "tables")
    tables = ("probe_summary", "first_layer")
    assert re.search(
        r"With 50 labelled \w+, a linear probe", report_page(tmp_path, tables, "index.html")
    )
    page = report_page(tmp_path, tables, "models.html")
    assert page.count('class="sample"') == 1, "one picture of the first layer"


@pytest.mark.slow
def test_the_report_calls_an_unplanned_access_exploratory(autoencoder, tmp_path):
    score_test_set(autoencoder, tmp_path)
    page = report_page(tmp_path, ("probe_summary", "test_set_accesses"), "index.html")
    assert "Exploratory: access 1 (a)." in page, "the analysis plan names another network"


def report_page(folder, table_names, page):
    """Write a report of some tables in `folder / "tables"`, and return one of its pages."""
    tables = [folder / "tables" / f"{name}.csv" for name in table_names]
    write_report(**settings_for(), tables=tables, out_report=folder / "report")
    return (folder / "report" / page).read_text()
