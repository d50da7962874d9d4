"""Advice on an experiment's settings works when it is pasted."""

import re
from pathlib import Path

import pytest
import yaml

from quorum.jobs.precedence import with_command_line
from quorum.results.report.inputs import ReportInputs
from quorum.study_config import StudyConfig

FILE = Path("config/experiments/mine.yaml")


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    FILE.parent.mkdir(parents=True)


def experiment(**train_model):
    given = {"train_model": train_model}
    content = with_command_line({"train_model": {"budget": 1} | train_model}, [], given)
    study = StudyConfig.parse(content | {"experiments": ["mine"]}, "a test")
    return ReportInputs(study=study).configured(study.experiment_names()[0])


def settings_after(advice):
    if flag := re.search("--config 'train_model=(.*)'", advice):
        return experiment(**yaml.safe_load(flag[1])).settings
    assert str(FILE) in advice
    pasted = yaml.safe_load("\n".join(re.findall("`(.*?)`", advice)))
    FILE.write_text(yaml.safe_dump(pasted))
    return experiment().settings


@pytest.mark.parametrize(
    ("own", "key", "value"),
    [
        ("{}", "budget", 6),
        ("budget: 10", "budget", 30),
        ("max_steps: 500000", "max_steps", 1_500_000),
        ("{budget: 10, max_steps: 5}", "max_steps", 15),
    ],
)
def test_the_training_gets_longer(own, key, value):
    FILE.write_text(own)
    assert getattr(settings_after(experiment().how_to_train_longer()), key) == value


@pytest.mark.parametrize("own", ["{}", "batch_size: 8", "sweep: {batch_size: [8]}"])
def test_the_batch_gets_smaller(own):
    FILE.write_text(own)
    settings = settings_after(experiment().how_to_set(batch_size=2, accumulate_batches=4))
    assert (settings.batch_size, settings.accumulate_batches) == (2, 4)
