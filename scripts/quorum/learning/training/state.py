"""How far a training has come, and what is due next."""

import copy
import json
from dataclasses import dataclass, field
from typing import Literal, TypedDict

from torch import Tensor, nn
from torch.optim.optimizer import StateDict

from quorum.config.training import TrainingConfig
from quorum.core.logs import LOG
from quorum.learning.training.records import HistoryRow
from quorum.learning.training.task import Metrics, Monitor

# ASSUME: a crash may lose five minutes of training (choice); an epoch can take only seconds.
MIN_CHECKPOINT_AGE_S = 300.0
# ASSUME: by this step, a user wants to see whether a long run learns (choice).
PREVIEW_STEP = 1000
# ASSUME: this many points show how the score on held-out samples develops (choice).
_MAX_HELD_OUT_SCORES = 50


class BestWeights(TypedDict):
    """The best validation so far."""

    value: float
    step: int
    weights: dict[str, Tensor]


class Checkpoint(TypedDict):
    """Everything that a resumed run needs."""

    state: StateDict
    """From `TrainerState.state_dict`."""
    network: dict[str, Tensor]
    average: dict[str, Tensor]
    """The moving average of the network's weights."""
    losses: dict[str, Tensor]
    """The parameters and buffers of the user's losses."""
    optimizers: list[StateDict]
    scaler: StateDict
    """The scale of the loss in fp16; empty in other precisions."""


@dataclass
class TrainerState:
    """The progress of a run. A checkpoint holds all of these fields."""

    step: int = 0
    """Number of completed steps."""
    history: list[HistoryRow] = field(default_factory=list)
    """One row per step."""
    validated_step: int = 0
    """The last step that was validated, or scored on held-out samples."""
    best: BestWeights | None = None
    num_worse: int = 0
    """Number of validations since the best."""
    spent_s: float = 0.0
    """Time up to the last checkpoint [s]."""

    @staticmethod
    def from_state_dict(fields: StateDict) -> TrainerState:
        """Return the state whose `state_dict` this is."""
        return TrainerState(**fields | {"history": json.loads(fields["history"])})

    def state_dict(self) -> StateDict:
        """Return the fields. The history is JSON, since torch is slow with many small objects."""
        return vars(self) | {"history": json.dumps(self.history)}

    def is_validation_due(self, settings: TrainingConfig) -> bool:
        """Return whether the step that was just completed still has to be validated.

        A run validates every `validate_every_steps` steps, for its preview, and after its final
        step. Without a validation fold, it only validates after the final step.
        """
        if self.step <= self.validated_step:
            return False
        is_regular = settings.has_validation_fold and self.step % settings.validate_every_steps == 0
        return is_regular or self.is_preview(settings) or self.step == settings.max_steps

    def is_preview(self, settings: TrainingConfig) -> bool:
        """Return whether this step is validated only because the first validation is far off.

        A preview chooses no weights, and doesn't count for early stopping.
        """
        first_step = min(settings.validate_every_steps, settings.max_steps)
        return settings.has_validation_fold and self.step == PREVIEW_STEP < first_step

    def is_held_out_score_due(self, settings: TrainingConfig) -> bool:
        """Return whether to show the score on held-out samples: early, and then regularly."""
        interval = max(settings.max_steps // _MAX_HELD_OUT_SCORES, PREVIEW_STEP)
        is_regular = self.step % interval == 0
        is_new = self.validated_step < self.step < settings.max_steps
        return is_new and (is_regular or self.step == PREVIEW_STEP)

    def is_checkpoint_due(
        self, settings: TrainingConfig, age_s: float, *, has_new_epoch: bool
    ) -> bool:
        """Return whether to save: regularly, and after an epoch unless a checkpoint is recent.

        Args:
            settings: The experiment's settings.
            age_s: Time since the last checkpoint.
            has_new_epoch: Whether an epoch has just ended.
        """
        is_regular = self.step % settings.checkpoint_every_steps == 0
        return is_regular or (has_new_epoch and age_s >= MIN_CHECKPOINT_AGE_S)

    def is_finished(self, settings: TrainingConfig) -> bool:
        """Return whether all steps are done, or early stopping applies."""
        patience = settings.patience_validations
        is_stalled = patience is not None and self.num_worse >= patience
        return is_stalled or self.step >= settings.max_steps

    def record_scores(self, metrics: Metrics, part: Literal["validation", "held_out"]) -> None:
        """Add the scores on a part of the samples to the history and the log."""
        self.validated_step = self.step
        self.history[-1] |= {f"{part}_{name}": value for name, value in metrics.items()}
        listed = ", ".join(f"{name} {value:.4f}" for name, value in metrics.items())
        where = "in validation" if part == "validation" else "on held-out crops"
        LOG.info("step %d: %s %s", self.step, listed, where)

    def keep_if_best(self, metrics: Metrics, monitor: Monitor, network: nn.Module) -> None:
        """Keep a network's weights if their validation is the best so far."""
        monitored = metrics[monitor.metric]
        sign = 1 if monitor.mode == "max" else -1
        if self.best is None or sign * monitored > sign * self.best["value"]:
            # Copied as a whole, so that shared parameters stay shared.
            weights = copy.deepcopy(network).cpu().state_dict()
            self.best = BestWeights(value=monitored, step=self.step, weights=weights)
            self.num_worse = 0
        else:
            self.num_worse += 1
