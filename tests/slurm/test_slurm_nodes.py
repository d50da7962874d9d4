"""Two nodes on one machine, and a training that uses both."""

import shutil

import pytest
from learning import assert_two_ranks_have_equal_weights
from slurm_runs import (
    TRAINED,
    TRAINING_LOG,
    submissions,
    submitting,
    training_flags,
    wait_for_success,
)

pytestmark = pytest.mark.release


def test_a_training_spans_two_nodes(two_nodes, tiny_copy):
    shutil.rmtree(tiny_copy / "results" / "train_model" / "unet")
    spread = ("gpu=2", "nodes=2")
    flags = ["--set-resources", *(f"train_model:{value}" for value in spread)]
    flags += ["--set-threads", "train_model=1", *training_flags(40)]
    # Only SLURM knows the nodes' names here, so the first process' address is set.
    with submitting(tiny_copy, TRAINED, *flags, MASTER_ADDR="127.0.0.1") as process:
        wait_for_success(process, tiny_copy)
    (job,) = submissions(tiny_copy)
    for node in two_nodes.nodes:
        assert f"launch task StepId={job}.0" in two_nodes.log_of(node)
    # Both nodes belong to one run: the first process writes the model, and the second says this.
    assert (tiny_copy / TRAINING_LOG).read_text().count("nothing to write") == 1
    assert (tiny_copy / TRAINED).is_file()
    assert_two_ranks_have_equal_weights((tiny_copy / TRAINING_LOG).read_text())
