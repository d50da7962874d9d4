"""The last line of a study that can get a verdict on the test set."""

import json
import os
import shlex
import time

import pytest
from image_tables import write_filled

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.paths import find_config_file
from quorum.core.yaml_files import load_yaml
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.config_files import ANALYSIS_PLAN
from quorum.jobs.console import outcome_lines
from quorum.results.report import ASSETS, RESULT_LINES

CROSS_VALIDATION_ROW = {
    "experiment": "unet",
    "part": "cross_validation",
    "data_kind": "scan",
    "num_seeds": 3,
    "verdict": "none",
    "no_verdict_reason": "cross-validation",
}


@pytest.fixture
def last_line(tmp_path):
    """A function that returns the last line before the paths, given rows of `fifth_reader`."""
    for rule in ("freeze_plan", "judge_fifth_reader", "write_report"):
        (tmp_path / rule).mkdir()
    (tmp_path / "write_report" / "index.html").touch()
    plan = load_yaml(find_config_file(ANALYSIS_PLAN))
    (tmp_path / "freeze_plan" / "plan.json").write_text(json.dumps({"plan": plan}))
    write_text(tmp_path / "split_patients/splits.csv", "patient_id,part\na,fold0\nb,test\n")

    def line(*rows: dict) -> str:
        write_filled(tmp_path / "judge_fifth_reader" / "fifth_reader.csv", "fifth_reader", rows)
        # A verdict's evidence is indented.
        *lines, shared, report = outcome_lines(tmp_path)
        assert shared.startswith("to share: ")
        assert report.startswith("report: ")
        return next((line for line in reversed(lines) if not line.startswith(" ")), "")

    return line


def test_the_advice_opens_the_test_set_of_the_full_study(last_line):
    flags = shlex.split(last_line(CROSS_VALIDATION_ROW).partition("run again with: ")[2])
    study = SnakemakeCall.build(flags, study="lidc").load_study()
    assert study.config.judge_fifth_reader.opens_test_set


def test_a_test_set_is_not_opened_with_too_few_seeds_unless_the_user_decides_so():
    def load(*settings):
        return SnakemakeCall.build(["--config", *settings], study="nodules").load_study()

    with pytest.raises(InputError, match=r"requires 3 seeds.*without_verdict"):
        load("judge_fifth_reader={opens_test_set: true}")
    load("judge_fifth_reader={opens_test_set: true}", "seeds=[0, 1, 2]")
    load("judge_fifth_reader={opens_test_set: true, without_verdict: true}")


@pytest.mark.parametrize(
    ("verdict", "start"),
    [
        ("not_inferior", "test set: the experiment unet is not inferior"),
        ("inferior", "test set: the experiment unet is inferior"),
        ("none", "test set: No verdict on the experiment unet: a second access"),
    ],
)
def test_the_planned_networks_verdict_comes_last(last_line, verdict, start):
    test = CROSS_VALIDATION_ROW | {
        "part": "test",
        "verdict": verdict,
        "no_verdict_reason": "a second access",
    }
    other = test | {"experiment": "vnet", "no_verdict_reason": "exploratory", "verdict": "none"}
    assert last_line(CROSS_VALIDATION_ROW, test, other).startswith(start)


@pytest.mark.parametrize(
    "change", [{"data_kind": "phantom"}, {"num_seeds": 1}, {"experiment": "vnet"}]
)
def test_a_study_that_can_get_no_verdict_is_not_told_to_open_its_test_set(last_line, change):
    assert "test set" not in last_line(CROSS_VALIDATION_ROW | change)


def test_a_study_without_a_test_set_is_not_told_that_it_is_locked(tmp_path, last_line):
    write_text(tmp_path / "split_patients/splits.csv", "patient_id,part\na,fold0\nb,fold1\n")
    assert last_line(CROSS_VALIDATION_ROW) == ""


def test_a_run_on_phantoms_ends_by_naming_the_study_on_real_nodules(last_line):
    assert "nodules" in last_line(CROSS_VALIDATION_ROW | {"data_kind": "phantom"})


def test_the_scores_of_an_older_model_are_not_printed(tmp_path, last_line):
    def train(run):
        model = tmp_path / "train_model" / run / "model.pt"
        model.parent.mkdir(parents=True)
        model.touch()
        os.utime(model, (time.time() + 60,) * 2)

    write_text(tmp_path / "write_report" / ASSETS / RESULT_LINES, "a Dice of 0.91\n")
    write_text(tmp_path / "list_runs/runs.csv", "experiment,fold,seed\nunet,0,0\n")
    train("unet/fold1_seed0")
    assert "no verdict yet" in last_line(CROSS_VALIDATION_ROW)
    assert "a Dice of 0.91" in outcome_lines(tmp_path), "that run is no part of the report"
    assert outcome_lines(tmp_path)[0].endswith("of unet/fold0_seed0, without unet/fold1_seed0")

    train("unet/fold0_seed0")
    (line,) = outcome_lines(tmp_path)
    assert "older than the model of unet/fold0_seed0" in line
