"""The command in each script's docstring runs that script alone."""

import shlex

from quorum.core.command_line import parse_flags

import pytest
from rule_steps import SCRIPTS, example_of, step_of
from workflow_copy import ROOT, call

from quorum.data.samples.shards import open_shards


@pytest.mark.parametrize("rule", SCRIPTS)
def test_an_example_calls_its_own_script_with_valid_flags_and_overwrites_no_result(rule):
    words = shlex.split(example_of(rule).replace("\\\n", ""))
    script_index = words.index(SCRIPTS[rule].relative_to(ROOT).as_posix())
    arguments = parse_flags(step_of(rule), words[script_index + 1 :])
    outputs = [value for name, value in arguments.items() if name.startswith("out_") and value]
    assert outputs
    assert all("out/" in str(output) for output in outputs)


@pytest.mark.slow
def test_three_examples_in_turn_make_the_samples_that_the_workflow_made(tiny_copy):
    for rule in ("simulate_images", "check_images", "make_samples"):
        result = call(tiny_copy, "bash", "-c", example_of(rule), PYTHONPATH="scripts")
        assert result.returncode == 0, result.stdout
    by_hand = open_shards([tiny_copy / "out/shard.h5"])
    by_workflow = open_shards([tiny_copy / "results/make_samples/shard00.h5"])
    assert list(by_hand.sample_id) == list(by_workflow.sample_id)
    assert (by_hand.array("image", 0) == by_workflow.array("image", 0)).all()
