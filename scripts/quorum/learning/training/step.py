"""One training step: a batch's loss, its gradients, and the update of the weights.

Nothing here reads a value from the device, and the learning rate and the progress are tensors. So
all steps of a run do the same operations, and a GPU can replay them as a graph; see `step_graph`.
"""

import functools
from collections.abc import Callable, Iterable
from dataclasses import replace

import numpy as np
import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.learning.training.batches import BatchKey, Stream
from quorum.learning.training.fine_tuning import load_start
from quorum.learning.training.optimizers import add_weights, lay_out_state
from quorum.learning.training.precision import Speed, choose_speed
from quorum.learning.training.processes import ProcessGroup, Replica
from quorum.learning.training.state import TrainerState
from quorum.learning.training.step_results import Check, StepResult
from quorum.learning.training.store import Stores
from quorum.learning.training.task import AnyTask, TrainingContext
from quorum.learning.training.weight_average import WeightAverage


class Learner:
    """A task's network with its optimizers, and the step that trains it.

    The task sees it as a `TrainingContext`, which describes further attributes.

    Attributes:
        task: What is learned.
        average: The moving average of the weights, which is validated and kept.
        state: The progress so far.
        seed: The seed of the batches.
    """

    def train_step(self, batches: Iterable[object]) -> StepResult:
        """Update the weights once, and return the step's losses, which stay on the device.

        Unless a task has a `training_step` of its own, that calls `backward` with `Task.loss`, and
        then `update`. Both follow below.
        """
        self._loss_terms.clear()
        self._checks.clear()
        losses = dict(self.task.training_step(self, batches))
        self.average.update_parameters(self.network)
        for name, values in self._loss_terms.items():
            losses[f"loss_{name}"] = torch.stack(values).mean()
        return StepResult.of(losses, self._checks, self.device)

    def backward[BatchT](
        self, loss: Callable[[TrainingContext, BatchT], Tensor], batches: Iterable[BatchT]
    ) -> Tensor:
        """Compute the gradients of a loss for `update`, and return its mean over the batches."""
        num_batches = self.settings.accumulate_batches
        values = []
        for count, batch in enumerate(batches, start=1):
            # Several GPUs only average their gradients with the last batch.
            with self._replica.no_sync(is_enabled=count < num_batches):
                value = self._replica.forward(functools.partial(loss, self, batch))
                torch.autograd.backward(self._scaler.scale(value / num_batches))
            values.append(value.detach().float().reshape(()))
        self._checks += [("loss", value) for value in values]
        return torch.stack(values).mean()

    def update(self, optimizer: Optimizer) -> None:
        """Step an optimizer with its clipped gradients, and then clear all gradients."""
        all_weights = (weight for group in optimizer.param_groups for weight in group["params"])
        weights = [weight for weight in all_weights if weight.grad is not None]
        self._scaler.unscale_(optimizer)
        norm = nn.utils.clip_grad_norm_(weights, self.settings.max_gradient_norm or torch.inf)
        # In fp16, an overflow is routine: the scaler skips the step, and lowers its scale.
        if weights and not self._scaler.is_enabled():
            self._checks.append(("gradient", norm))
        # For a wide network, Muon's matrix products in fp32 would take longer than its gradients.
        with self.speed.autocast():
            self._scaler.step(optimizer)
        self._scaler.update()
        self.zero_grad()

    def log_term(self, name: str, value: Tensor) -> None:
        """Record a term of a batch's loss. The history has the step's mean as `loss_<name>`."""
        self._loss_terms.setdefault(name, []).append(value.detach())

    def zero_grad(self) -> None:
        """Clear the gradients of all optimizers."""
        for optimizer in self.optimizers:
            optimizer.zero_grad()

    def rng(self, stream: Stream = Stream.TASK) -> np.random.Generator:
        """Return a generator that depends only on the seed, the step and the process."""
        return BatchKey(self.seed, self.step, self.group.rank).rng(stream)

    @property
    def settings(self) -> TrainingConfig:
        """The settings of the task."""
        return self.task.settings

    @property
    def step(self) -> int:
        """The number of completed steps."""
        return self.state.step

    def __init__(
        self,
        task: AnyTask,
        stores: Stores,
        group: ProcessGroup,
        *,
        is_resumed: bool = False,
        speed: Speed | None = None,
    ) -> None:
        """Build the network and its optimizers.

        Args:
            task: What to learn.
            stores: The samples.
            group: The run's processes, from `processes.launch`.
            is_resumed: Whether a checkpoint will replace the weights, so that none are loaded.
            speed: Overrides the block `speed`.
        """
        self.task = task
        self.seed = task.run.training_seed
        self.group = group
        self.device = group.device
        self.state = TrainerState()
        self.progress = torch.zeros((), device=self.device)
        self.stores = Stores(stores.train.to(self.device), stores.validation.to(self.device))
        task.before_training(stores.train)

        self.network = task.build_network(self.seed, self.device.type).to(self.device)
        self.speed = choose_speed(self.settings.speed, self.device.type, self.network)
        if self.settings.strategy and self.speed.precision == "fp16":
            # A strategy works on the gradients itself, and knows nothing of their scaling.
            self.speed = replace(self.speed, precision="fp32")
        if not is_resumed:
            load_start(self.network, task.run)
        self.speed.guard_long_kernels(self.network)

        self.optimizers = task.build_optimizers(self.network)
        self.losses = {name: loss.build() for name, loss in self.settings.losses.items()}
        modules = [loss for loss in self.losses.values() if isinstance(loss, nn.Module)]
        self._loss_modules = nn.ModuleList(modules).to(self.device)
        self._optimize_loss_parameters()
        self.average = WeightAverage(self.network, self.settings.ema_decay, self.device)
        self.set_speed(speed or self.speed)

        # In fp16, small gradients would vanish, so the loss is scaled up (Micikevicius 2018).
        is_fp16 = self.speed.precision == "fp16"
        self._scaler = torch.amp.GradScaler(self.device.type, enabled=is_fp16)
        self._replica = Replica(nn.ModuleList([self.network, self._loss_modules]), group)
        self._loss_terms: dict[str, list[Tensor]] = {}
        self._checks: list[Check] = []

    def set_speed(self, speed: Speed) -> None:
        """Run the network compiled or not, and in a memory layout, from the next step on."""
        if speed.is_channels_last != self.speed.is_channels_last:
            for network in (self.network, self.average.module):
                speed.lay_out(network, self.settings.network.dimensions)
            for optimizer in self.optimizers:
                lay_out_state(optimizer)
        self.speed = speed
        self.predict = speed.predictor(speed.compile(self.network))

    def _optimize_loss_parameters(self) -> None:
        weights = [weight for weight in self._loss_modules.parameters() if weight.requires_grad]
        if not weights:
            return
        if self.settings.strategy:
            raise InputError(
                f"the training strategy {self.settings.strategy.name} can't train a loss's own "
                "parameters, but your custom loss has some",
                "a loss without trainable parameters",
                "freeze the loss's parameters with requires_grad_(False) in its code",
            )
        # Decay would bias what they estimate, such as a term's variance.
        add_weights(self.optimizers[0], weights)
