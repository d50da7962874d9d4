"""Let a paper's training continue where a killed job stopped."""

import time
from pathlib import Path
from typing import Protocol, cast

from torch.optim.optimizer import StateDict

from quorum.core.code_digest import code_digest
from quorum.core.logs import LOG
from quorum.core.settings import Settings
from quorum.learning.training.checkpoints import find_checkpoint, save_checkpoint

# ASSUME: losing two minutes is no loss (choice); a checkpoint of 200 MB takes a second.
_CHECKPOINT_EVERY_S = 120.0


class ResumableTraining(Protocol):
    """A training in rounds, such as epochs. A round's randomness depends only on its number."""

    def train_round(self, number: int) -> None:
        """Train one round; the first has the number 0."""

    def state_dict(self) -> StateDict:
        """Return everything that changes from round to round."""

    def load_state_dict(self, checkpoint: StateDict) -> None:
        """Restore what `state_dict` returned."""


def checkpoint_key(protocol: Settings, run: str) -> dict[str, object]:
    """Return what identifies the checkpoints of one of a protocol's runs: settings and code."""
    code = code_digest(type(protocol).__module__)
    return {"protocol": protocol.to_dict(), "code": code, "run": run}


def train_or_resume(
    training: ResumableTraining, num_rounds: int, *, root: Path, key: dict[str, object]
) -> None:
    """Train the rounds that the newest checkpoint lacks, and save regularly and at the end.

    Args:
        training: A new training.
        num_rounds: How many rounds it has in all.
        root: The folder of the paper's checkpoints.
        key: From `checkpoint_key`.
    """
    folder, checkpoint = find_checkpoint(root, key)
    num_done = 0
    if checkpoint is not None:
        num_done = cast(int, checkpoint["num_done"])
        training.load_state_dict(cast(StateDict, checkpoint["training"]))
        LOG.info("resuming after %d of %d rounds", num_done, num_rounds)

    saved_s = time.monotonic()
    for number in range(num_done, num_rounds):
        training.train_round(number)
        num_done = number + 1
        if num_done == num_rounds or time.monotonic() - saved_s >= _CHECKPOINT_EVERY_S:
            checkpoint = {"num_done": num_done, "training": training.state_dict()}
            save_checkpoint(folder, num_done, checkpoint)
            saved_s = time.monotonic()
