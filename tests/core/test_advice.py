"""Advice fits the way that Quorum was started."""

import pytest

from quorum.core import advice
from quorum.core.errors import InputError


@pytest.mark.parametrize(
    ("program", "command"),
    [
        ("quorum", "quorum train --study full"),
        ("make", 'make run ARGS="--study full"'),
        ("snakemake", "snakemake --cores all --configfile config/studies/full.yaml"),
    ],
)
def test_commands_and_flags_are_those_of_the_program(monkeypatch, program, command):
    monkeypatch.setenv(advice.STARTED_BY, program)
    assert advice.command("train", "--study full") == command
    error = InputError("two series", "one", "add --series-uid 1.2")
    assert ("ARGS=" in str(error)) == (program == "make")
    assert "ARGS=" not in str(InputError("no file", "one", "add it"))


def test_a_command_without_a_target_of_make_is_run_from_its_environment(monkeypatch):
    monkeypatch.setenv(advice.STARTED_BY, "make")
    assert advice.command("plan", "--study full") == ".venv/bin/quorum plan --study full"


def test_the_next_command_keeps_conda(monkeypatch):
    monkeypatch.setenv(advice.STARTED_BY, "snakemake")
    monkeypatch.setenv(advice.DEPLOYED_BY, "conda")
    assert advice.command("train") == "snakemake --sdm conda --cores all"
