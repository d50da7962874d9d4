"""Federated training on one machine: equal to central training with one site, and resumable."""

import json

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import SITE, tiny_settings
from terminations import sigterm_kept
from train_model import main

from quorum.core.errors import InputError
from quorum.core.model_files import read_model
from quorum.core.tables import read_table
from quorum.report.inputs import Inputs
from quorum.report.sections.sites import section
from quorum.training.federated import sites
from quorum.training.task import Task


def test_one_site_equals_central_training_to_the_last_digit(cohort, tmp_path):
    models = []
    for name, rounds in (("central", 0), ("federated", 3)):
        block = {"rounds": rounds, "proximal": 0.0, "in_turn": False}
        changes = {"has_validation_fold": False, "federated": block}
        plan = cohort.plan(name, **changes)
        assert main(cohort.train_flags(plan, tmp_path / name)) == 0
        models.append(read_model(tmp_path / name / "model.pt"))
    central, federated = models
    assert all(torch.equal(one, federated["weights"][n]) for n, one in central["weights"].items())
    assert central["answers"] == federated["answers"]


@pytest.fixture
def two_sites(cohort, tmp_path):
    """Return a function that trains a plan with two sites and returns its exit status."""
    splits = read_table(cohort.splits, "splits")
    splits["site"] = np.where(splits["part"] == "fold2", "small", SITE)
    splits.to_csv(tmp_path / "splits.csv", index=False)

    def train(out, *more):
        block = {"rounds": 2, "proximal": 0.1, "in_turn": False}
        plan = cohort.plan("two", has_validation_fold=False, federated=block)
        flags = cohort.train_flags(plan, tmp_path / out)
        flags[flags.index("--splits") + 1] = str(tmp_path / "splits.csv")
        with sigterm_kept():
            return main([*flags, *more])

    return train


def test_each_site_trains_on_its_own_samples_for_its_share_of_the_steps(two_sites, tmp_path):
    # Many samples are read by processes of the sites' own.
    assert two_sites("run", "--loading", "workers") == 0
    record = json.loads((tmp_path / "run" / "record.json").read_text())
    assert [(one["site"], one["num_steps"]) for one in record["sites"]] == [(SITE, 4), ("small", 2)]
    assert list(read_table(tmp_path / "run" / "history.csv", "history")["step"]) == [3, 6]


def test_a_killed_run_resumes_after_its_last_round(two_sites, tmp_path, monkeypatch):
    assert two_sites("whole") == 0
    train = sites.SiteRun.train

    def told(run, **options):
        if run.state.step:  # in the second round
            run.on_sigterm()
        train(run, **options)

    with monkeypatch.context() as patch:
        patch.setattr(sites.SiteRun, "train", told)
        assert two_sites("killed") == 75
    assert two_sites("killed") == 0
    whole, resumed = (read_model(tmp_path / name / "model.pt") for name in ("whole", "killed"))
    assert all(torch.equal(one, resumed["weights"][n]) for n, one in whole["weights"].items())


def test_an_exploding_loss_at_a_site_is_one_sentence(cohort, tmp_path):
    block = {"rounds": 2, "proximal": 0.0, "in_turn": False}
    changes = {"optimizer": {"learning_rate": 1e30}, "max_gradient_norm": None}
    plan = cohort.plan("explodes", has_validation_fold=False, federated=block, **changes)
    with sigterm_kept(), pytest.raises(InputError, match=r"became .* at step"):
        main(cohort.train_flags(plan, tmp_path / "run"))


def test_the_mean_is_weighted_by_the_number_of_samples():
    found = {"a": np.float32([1, 7]), "b": np.float32([2, 9])}
    counts = {"a": 3, "b": 1, "ended": 5}
    mean = sites.next_weights(lambda names, common: found, None, counts, in_turn=False)
    assert mean.tolist() == [1.25, 7.5]


def test_in_turn_each_site_goes_on_from_the_one_before():
    calls = []

    def one_more(names, common):
        calls.append(names)
        return {name: common + 1 for name in names if name != "ended"}

    counts = {"a": 3, "ended": 5, "b": 1}
    weights = sites.next_weights(one_more, np.float32([0]), counts, in_turn=True)
    assert weights.tolist() == [2]
    assert calls == [["a"], ["ended"], ["b"]]


@pytest.mark.parametrize(("in_turn", "factor"), [(False, 40 / 25), (True, 1)])
def test_the_learning_rate_makes_up_for_parallel_steps(in_turn, factor):
    block = {"rounds": 4, "proximal": 0.0, "in_turn": in_turn}
    settings = tiny_settings(max_steps=40, federated=block)
    task = sites.task_at(Task({"settings": settings}), "a", {"a": 30, "b": 10})
    # The mean goes 3/4 * 30 + 1/4 * 10 = 25 of 40 steps.
    assert task.settings["max_steps"] == 30
    assert task.settings["optimizer"]["learning_rate"] == pytest.approx(0.003 * factor)


def test_the_report_shows_outlines_by_site_in_cross_validation_only():
    rows = [
        {"experiment": "net", "part": part, "group": "site", "level": site, "num_nodules": count,
         "model_dice": dice, "reader_dice": 0.8, "difference": 0.0, "low": None, "high": None}
        for part, change in (("cross_validation", 0.0), ("test", -0.5))
        for site, count, dice in (("a", 30, 0.8 + change), ("b", 10, 0.6 + change))
    ]  # fmt: skip
    runs = {"experiment": ["net"], "diff": ["{}"], "cpu_s": [60.0], "num_patients": [20]}
    splits = {"patient_id": ["p", "q"], "site": ["a", "b"]}
    tables = {"runs": runs, "splits": splits, "by_group": rows}
    tables = {name: pd.DataFrame(table) for name, table in tables.items()}
    _, dice = section(Inputs(settings={}, tables=tables)).tables
    row = next(row for row in dice.rows if row["experiment"] == "net")
    assert row["overall"] == pytest.approx(0.75)
    assert type(row["overall"]) is float, "otherwise, the table shows all its digits"
    assert row["trained_on"] == "all"


def test_the_report_shows_each_networks_measure_at_each_site():
    patients, is_true = [f"p{k}" for k in range(40)], np.arange(40) % 4 < 2
    sites = np.where(np.arange(40) % 2, "a", "b")
    # A network that learned at site a tells the classes apart there, and not at site b.
    known = np.where(sites == "a", is_true, 0.5)
    scores = pd.DataFrame({"experiment": "net", "fold": 0, "seed": 0, "class": "x",
                           "sample_id": patients, "patient_id": patients,
                           "probability": known, "is_true": is_true})  # fmt: skip
    diff = json.dumps({"training_samples": {"site": "a"}})
    tables = {
        "runs": pd.DataFrame(
            {"experiment": ["net"], "diff": [diff], "cpu_s": [60.0], "num_patients": [20]}
        ),
        "splits": pd.DataFrame({"patient_id": patients, "site": sites}),
        "classifier_scores": scores,
    }
    made = section(Inputs(settings={}, tables=tables))
    found = {row["site"]: row["value"] for row in made.tables[0].rows}
    assert found == {"a": 1.0, "b": 0.5}
    assert made.tables[0].rows[0]["trained_on"] == "a"
    tables["runs"]["diff"] = "{}"
    made = section(
        Inputs(settings={"train_model": {"training_samples": {"site": ["b"]}}}, tables=tables)
    )
    assert made.tables[0].rows[0]["trained_on"] == "b"
    tables["splits"]["site"] = "a"
    assert section(Inputs(settings={}, tables=tables)) is None
