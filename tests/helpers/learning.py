"""Evidence that the model of a whole run has learned."""

import re
from pathlib import Path

from quorum.core.tables import read_table

# The loss of a network whose weights don't change stays near 1 times its first.
MAX_LOSS_RATIO = 0.6
MIN_DICE = 0.4
NUM_AVERAGED_STEPS = 5


def assert_loss_fell(results: Path, experiment: str) -> None:
    """Check that the training loss of an experiment's first run ended well below its start."""
    path = results / "train_model" / experiment / "fold0_seed0" / "history.csv"
    losses = read_table(path, "history")["loss"]
    first = losses.head(NUM_AVERAGED_STEPS).mean()
    last = losses.tail(NUM_AVERAGED_STEPS).mean()
    assert last < MAX_LOSS_RATIO * first, f"the loss went from {first:.3f} to {last:.3f}"


def held_out_dice(results: Path, experiment: str) -> float:
    """Return the report's mean Dice of a segmenter with the consensus, on held-out patients."""
    summary = read_table(results / "compare_experiments/summary.csv", "summary")
    rows = summary.set_index(["experiment", "measure", "reference", "subset"])
    return rows.loc[(experiment, "dice", "consensus", "whole"), "value"]


def assert_segmenter_learned(results: Path, experiment: str) -> None:
    """Check the loss and the held-out Dice.

    The Dice alone wouldn't do: with a fitted threshold, even random filters can outline a bright
    lesion. The loss alone would miss a model that is saved, loaded or applied wrongly.
    """
    assert_loss_fell(results, experiment)
    dice = held_out_dice(results, experiment)
    assert dice > MIN_DICE, f"the held-out Dice is {dice:.2f}"


def held_out_auroc(results: Path, experiment: str) -> float:
    """Return the area under the ROC curve of a classifier of two classes, on held-out patients."""
    path = results / "score_other_tasks" / experiment / "classifier_summary.csv"
    rows = read_table(path, "classifier_summary")
    pooled = rows[rows["fold"].isna()].query("measure == 'auroc' and subject == 'classifier'")
    (auroc,) = pooled["value"]
    return auroc


def assert_two_ranks_have_equal_weights(log: str) -> None:
    """Check the digests that both processes of a training have logged at its end."""
    digests = dict(re.findall(r"weights in rank (\d): ([0-9a-f]{16})", log))
    assert digests.keys() == {"0", "1"}, log
    assert digests["0"] == digests["1"]
