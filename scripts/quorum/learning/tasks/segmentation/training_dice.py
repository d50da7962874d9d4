"""Show in the log how each structure is being learned, long before the first validation."""

from collections.abc import Sequence

import torch
from torch import Tensor

from quorum.config.training import TrainingConfig
from quorum.core.logs import LOG
from quorum.core.many_structures import list_scores, name_structures

# Counting every batch would slow a small network down.
_COUNT_EVERY_STEPS = 10


class TrainingDice:
    """Logs each structure's Dice on the recent training batches, about once per checkpoint."""

    def __init__(self, structures: Sequence[str], settings: TrainingConfig, measure: str) -> None:
        self._measure = measure
        self._structures = structures
        self._steps_per_line = max(settings.checkpoint_every_steps // _COUNT_EVERY_STEPS, 1)
        self._counts: list[Tensor] = []

    def is_due(self, step: int) -> bool:
        """Return whether a step, counted from 0, should be added."""
        return (step + 1) % _COUNT_EVERY_STEPS == 0

    def add(self, step: int, counts: Tensor) -> None:
        """Add a batch's `dice_counts`, (2, structure * head), and log a line if one is due."""
        self._counts.append(counts.reshape(2, len(self._structures), -1).sum(2))
        if len(self._counts) < self._steps_per_line:
            return
        shared, total = torch.stack(self._counts).sum(0).tolist()
        self._counts.clear()
        counted = zip(self._structures, shared, total, strict=True)
        dice = {name: 2 * in_both / in_each for name, in_both, in_each in counted if in_each}
        parts = [list_scores(dice)] if dice else []
        if unseen := [name for name in self._structures if name not in dice]:
            parts.append(f"not seen: {name_structures(unseen)}")
        LOG.info(
            "step %d: %s on the training batches: %s", step + 1, self._measure, "; ".join(parts)
        )
