"""The training loop, shared by all tasks.

Everything in a step depends only on its number: batches, dropout, learning rate. Therefore, a
killed run resumes from its checkpoint exactly as if it had not been interrupted.
"""

import contextlib
import functools
import hashlib
import math
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError, Preempted
from quorum.core.logs import LOG, progress
from quorum.learning.training.batches import BatchKey, BatchSpec, Stream
from quorum.learning.training.checkpoints import list_checkpoints, save_checkpoint
from quorum.learning.training.copies import to_device
from quorum.learning.training.determinism import deterministic_gradients
from quorum.learning.training.fine_tuning import load_start
from quorum.learning.training.monitoring import TensorBoardWriter
from quorum.learning.training.optimizers import learning_rate
from quorum.learning.training.precision import Speed, choose_speed
from quorum.learning.training.processes import ProcessGroup, Replica, handling_sigterm
from quorum.learning.training.records import CompileTrial
from quorum.learning.training.state import Checkpoint, TrainerState
from quorum.learning.training.step_sequence import Steps, TrainingStep
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, Metrics, StepLosses, TrainingContext
from quorum.learning.training.transfer import initially_frozen_layers, set_trainable
from quorum.learning.training.weight_average import WeightAverage

# ASSUME: a loss this many times that of the first step (or 1, if that is more) has exploded.
_EXPLOSION_FACTOR = 1000.0
# ASSUME: beyond their first 10 s, routine checkpoints may take this share of a job's time (choice).
_MAX_SAVING_SHARE = 0.01
_FREE_SAVING_S = 10.0


class _Check(NamedTuple):
    """A scalar on the device, which must be within a limit. It is read when its step ends."""

    what: str
    value: Tensor
    limit: float = sys.float_info.max


class Trainer:
    """Trains a task's network, with a state that survives an interruption.

    The task sees it as a `TrainingContext`, which describes further attributes and methods.

    Attributes:
        task: What is learned.
        average: The moving average of the weights, which is validated and kept.
        state: The progress so far.
        seed: The seed of the batches.
        got_sigterm: Whether this process received SIGTERM.
        must_stop: Whether any process of the run did; all agree on this after each step.
    """

    def __init__(
        self,
        task: AnyTask,
        stores: Stores,
        group: ProcessGroup,
        *,
        checkpoint_folder: Path | None = None,
        checkpoint: Checkpoint | None = None,
        speed: Speed | None = None,
    ) -> None:
        """Build the network and its optimizers.

        Args:
            task: What to learn.
            stores: The samples.
            group: The run's processes, from `processes.launch`.
            checkpoint_folder: Where to save checkpoints; None to save none.
            checkpoint: One to resume from.
            speed: Overrides the block `speed`.
        """
        self.task = task
        self.seed = task.run.training_seed
        self.group = group
        self.device = group.device
        self.checkpoint_folder = checkpoint_folder
        self.stores = Stores(stores.train.to(self.device), stores.validation.to(self.device))
        self.network = task.build_network(self.seed, self.device.type).to(self.device)
        self.speed = speed or choose_speed(self.settings.speed, self.device.type, self.network)
        if self.settings.strategy and self.speed.precision == "fp16":
            # A strategy works on the gradients itself, and knows nothing of their scaling.
            self.speed = replace(self.speed, precision="fp32")
        # In fp16, small gradients would vanish, so the loss is scaled up (Micikevicius 2018).
        self._scaler = torch.amp.GradScaler(
            self.device.type, enabled=self.speed.precision == "fp16"
        )

        if checkpoint is None:
            load_start(self.network, task.run)
        self.speed.guard_long_kernels(self.network)
        self.predict = self.speed.predictor(self.speed.compile(self.network))
        self.optimizers = task.build_optimizers(self.network)
        self.losses = {name: loss.build() for name, loss in self.settings.losses.items()}
        modules = [loss for loss in self.losses.values() if isinstance(loss, nn.Module)]
        self._loss_modules = nn.ModuleList(modules).to(self.device)
        self._optimize_loss_parameters()
        self.average = WeightAverage(self.network, self.settings.ema_decay)

        self.state = TrainerState()
        if checkpoint is not None:
            self.load_state_dict(checkpoint)
        # DDP must know all weights that will ever be trained, so only a step freezes these.
        self._initially_frozen = initially_frozen_layers(self.network, self.settings)
        self._replica = Replica(nn.ModuleList([self.network, self._loss_modules]), group)
        self.compile_trial: CompileTrial | None = None
        self.got_sigterm = False
        self.must_stop = False
        self.earlier_sessions_s = self.state.spent_s
        self._started_s = time.monotonic()
        # So the first epoch ends with a checkpoint, which shows that the job makes progress.
        self._saved_s = -math.inf
        self._saving_s = 0.0
        self._current_step = TrainingStep(0, [])
        self._loss_terms: dict[str, list[Tensor]] = {}
        self._checks: list[_Check] = []

    @property
    def settings(self) -> TrainingConfig:
        """The settings of the task."""
        return self.task.settings

    @property
    def step(self) -> int:
        """The number of completed steps."""
        return self.state.step

    def rng(self, stream: Stream = Stream.TASK) -> np.random.Generator:
        """Return a generator that depends only on the seed, the step and the process."""
        return BatchKey(self.seed, self.step, self.group.rank).rng(stream)

    def fit(
        self,
        *,
        workers: int = 0,
        tensorboard: Path | None = None,
        held_out: Store | None = None,
        until_step: int | None = None,
    ) -> None:
        """Train until the last step, an early stop, or SIGTERM, after which `must_stop` is set.

        Args:
            workers: Number of processes that read streamed samples.
            tensorboard: A folder for the curves.
            held_out: Samples whose score is shown from time to time. It selects nothing.
            until_step: Return once this many steps are done.

        Raises:
            InputError: If the loss or a gradient explodes.
        """
        steps = Steps(
            self.task,
            self.stores.train,
            self.seed,
            rank=self.group.rank,
            world_size=self.group.world_size,
            first=self.state.step,
        )
        with handling_sigterm(self._on_sigterm):
            # The previous job may have ended before or during these.
            self._show_held_out_score(held_out)
            if self.state.is_validation_due(self.settings):
                self.validate()

            curves_folder = tensorboard if self.group.is_main else None
            curves = TensorBoardWriter(curves_folder, self.state.history)
            # A strategy may have to keep its images secret.
            if curves_folder and self.settings.strategy is None:
                self._show_batch(replace(steps, first=0)[0], curves)
            for step in progress(steps.prefetch(workers), "training steps", len(steps)):
                is_paused = until_step is not None and step.number >= until_step
                if is_paused or self.must_stop or self.state.is_finished(self.settings):
                    break
                self._train_and_record(step)
                self._show_held_out_score(held_out)
                self._save_and_validate()
                curves.add(self.state.history[-1])
            curves.close()
        if self.group.world_size > 1:
            LOG.info("digest of the weights in rank %d: %s", self.group.rank, _digest(self.network))

    def training_step(self, number: int, specs: list[tuple[Store, BatchSpec]]) -> Metrics:
        """Update the weights once, and return the losses, averaged over all processes.

        Args:
            number: The number of the step, from 0.
            specs: For each of its batches, the result of `Task.read_batch`.
        """
        self._current_step = TrainingStep(number, specs)
        is_unfrozen = number >= self.settings.start_from.frozen_steps
        set_trainable(self._initially_frozen, is_trainable=is_unfrozen)
        rate = learning_rate(self.settings, number)
        for optimizer in self.optimizers:
            for group in optimizer.param_groups:
                group["lr"] = rate * group.get("rate_factor", 1.0)

        self._loss_terms.clear()
        is_cpu = self.device.type == "cpu"
        needs_substitutes = self.settings.is_deterministic and not is_cpu
        with deterministic_gradients() if needs_substitutes else contextlib.nullcontext():
            losses = self.task.training_step(self, self.batches(self._current_step))
        self.average.update_parameters(self.network)
        terms = {
            f"loss_{name}": torch.stack(values).mean() for name, values in self._loss_terms.items()
        }
        return self._read_step({**losses, **terms})

    def batches(self, step: TrainingStep) -> Iterator[object]:
        """Yield a step's batches one by one, and seed the network's randomness for each."""
        first_number = step.number * len(step.specs)
        for number, (store, spec) in enumerate(step.specs, start=first_number):
            batch = self.task.make_batch(store.to(self.device), spec)
            key = BatchKey(self.seed, number, self.group.rank)
            _seed_dropout(key.torch_seed(Stream.DROPOUT), self.device)
            yield batch

    def backward[BatchT](
        self, loss: Callable[[TrainingContext, BatchT], Tensor], batches: Iterable[BatchT]
    ) -> Tensor:
        """Compute the gradients of a loss for `update`, and return its mean over the batches."""
        values = []
        for count, batch in enumerate(batches, start=1):
            with self._replica.no_sync(is_enabled=count < len(self._current_step.specs)):
                batch_loss = self._replica.forward(functools.partial(loss, self, batch))
                values.append(self._backpropagate(batch_loss))
        return torch.stack(values).mean()

    def log_term(self, name: str, value: Tensor) -> None:
        """Record a term of a batch's loss. The history has the step's mean as `loss_<name>`."""
        self._loss_terms.setdefault(name, []).append(value.detach())

    def update(self, optimizer: Optimizer) -> None:
        """Step an optimizer with its gradients, and then clear all gradients."""
        weights = [
            weight
            for group in optimizer.param_groups
            for weight in group["params"]
            if weight.grad is not None
        ]
        self._scaler.unscale_(optimizer)
        norm = nn.utils.clip_grad_norm_(weights, self.settings.max_gradient_norm or torch.inf)
        # In fp16, an overflow is routine: the scaler skips the step, and lowers its scale.
        if weights and not self._scaler.is_enabled():
            self._checks.append(_Check("the gradient", norm))
        # For a wide network, Muon's matrix products in fp32 would take longer than its gradients.
        with self.speed.autocast():
            self._scaler.step(optimizer)
        self._scaler.update()
        self.zero_grad()

    def zero_grad(self) -> None:
        """Clear the gradients of all optimizers."""
        for optimizer in self.optimizers:
            optimizer.zero_grad()

    def validate(self) -> None:
        """Score the averaged weights, and keep them if they are the best so far."""
        metrics = self._score(self.stores.validation)
        if metrics is None:
            return
        self.state.record_scores(metrics, "validation")
        if self.state.is_preview(self.settings):
            return
        self.state.keep_if_best(metrics, self.task.monitor, self.average.module)
        if self.state.best and self.state.num_worse == 0:
            self.task.on_best_validation(self.state.best["weights"])

    def save(self) -> None:
        """Write a checkpoint, if there is a folder for it and this is the first process."""
        self._saved_s = time.monotonic()
        if self.checkpoint_folder is None or not self.group.is_main:
            return
        self.state.spent_s = self.earlier_sessions_s + self._saved_s - self._started_s
        save_checkpoint(self.checkpoint_folder, self.state.step, self.state_dict())
        self._saving_s += time.monotonic() - self._saved_s

    def state_dict(self) -> Checkpoint:
        """Return everything that a resumed run needs."""
        return {
            "state": self.state.state_dict(),
            "network": self.network.state_dict(),
            "average": self.average.state_dict(),
            "losses": self._loss_modules.state_dict(),
            "optimizers": [optimizer.state_dict() for optimizer in self.optimizers],
            "scaler": self._scaler.state_dict(),
        }

    def load_state_dict(self, checkpoint: Checkpoint) -> None:
        """Restore what `state_dict` returned."""
        self.state = TrainerState.from_state_dict(checkpoint["state"])
        self.network.load_state_dict(checkpoint["network"])
        self.average.load_state_dict(checkpoint["average"])
        self._load_losses(checkpoint.get("losses", {}))
        for optimizer, state_dict in zip(self.optimizers, checkpoint["optimizers"], strict=True):
            optimizer.load_state_dict(state_dict)
        # A run may resume on another kind of GPU, with another precision.
        if checkpoint["scaler"]:
            self._scaler.load_state_dict(checkpoint["scaler"])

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
        self.optimizers[0].add_param_group({"params": weights, "weight_decay": 0.0})

    def _load_losses(self, saved: dict[str, Tensor]) -> None:
        # MONAI's losses expand a single class weight when they are first called.
        for name, buffer in self._loss_modules.named_buffers():
            if name in saved and saved[name].shape != buffer.shape:
                buffer.resize_(saved[name].shape)
        self._loss_modules.load_state_dict(saved)

    def _backpropagate(self, loss: Tensor) -> Tensor:
        """Backpropagate one batch's share of the step's loss, and return the batch's loss."""
        torch.autograd.backward(self._scaler.scale(loss / self.settings.accumulate_batches))
        value = loss.detach().float().reshape(())
        limit = sys.float_info.max
        if self.state.history:
            limit = _EXPLOSION_FACTOR * max(1.0, abs(self.state.history[0]["loss"]))
        self._checks.append(_Check("the loss", value, limit))
        return value

    def _train_and_record(self, step: TrainingStep) -> None:
        started_s = time.monotonic()
        losses = self.training_step(step.number, step.specs)
        self.state.step = step.number + 1
        self.state.history.append(
            {
                "step": self.state.step,
                "epoch": self._epochs_before(step.number),
                **losses,
                "learning_rate": learning_rate(self.settings, step.number),
                "duration_s": time.monotonic() - started_s,
            }
        )

    def _score(self, store: Store) -> Metrics | None:
        """Return the averaged weights' metrics on some samples; None after SIGTERM.

        All processes use the metrics of the first process, because GPUs may differ in the last
        digits. A validation can take minutes, but after SIGTERM a job has only seconds left. So
        SIGTERM interrupts the validation, which is repeated when the run resumes.
        """
        network = self.average.module.eval()
        predict = self.speed.predictor(network)

        def predict_unless_preempted(inputs: Tensor, /, *more: Tensor) -> Tensor:
            if self.got_sigterm:
                raise Preempted
            return predict(inputs, *more)

        metrics: Metrics | None
        try:
            with torch.inference_mode():
                metrics = self.task.validate(predict_unless_preempted, store)
        except Preempted:
            metrics = None
        metrics = self.group.broadcast(metrics)
        # No metric needs averaging, but all processes must learn of a SIGTERM.
        self._read_step({})
        return metrics

    def _show_batch(self, step: TrainingStep, curves: TensorBoardWriter) -> None:
        _, spec = step.specs[0]
        # A task that makes its batches within its `training_step` samples nothing.
        if len(spec.sample):
            curves.add_batch(self.task.shown_maps(next(self.batches(step))))

    def _show_held_out_score(self, held_out: Store | None) -> None:
        if held_out is None or not self.state.is_held_out_score_due(self.settings):
            return
        if metrics := self._score(held_out):
            self.state.record_scores(metrics, "held_out")

    def _save_and_validate(self) -> None:
        """After a step, write a checkpoint and validate, if these are due.

        A due checkpoint is written first, because a validation can take long. One is also written
        after each validation, and before the run stops for SIGTERM.
        """
        next_epoch = self._epochs_before(self.state.step)
        age_s = time.monotonic() - self._saved_s
        if self.state.is_checkpoint_due(self.settings, next_epoch, age_s):
            self._save_if_affordable()
        if self.state.is_validation_due(self.settings):
            self.validate()
            self._save_if_affordable()
        elif self.must_stop:
            self.save()

    def _save_if_affordable(self) -> None:
        """Save, unless checkpoints have used up their share of the time and the run goes on."""
        allowed_s = _FREE_SAVING_S + _MAX_SAVING_SHARE * (time.monotonic() - self._started_s)
        is_ending = self.must_stop or self.state.is_finished(self.settings)
        if is_ending or self._saving_s <= allowed_s:
            self.save()

    def _epochs_before(self, step: int) -> int:
        """Return the number of complete epochs before a step; steps are counted from 0."""
        samples_per_step = self.settings.accumulate_batches * self.settings.batch_size
        return step * samples_per_step * self.group.world_size // len(self.stores.train)

    def _read_step(self, losses: StepLosses) -> Metrics:
        """Return the mean of losses over all processes, and set `must_stop` if any got SIGTERM.

        This is the one place in which a step waits for the GPU, so it also reads what is checked.

        Raises:
            InputError: If a loss has exploded, or a gradient isn't finite.
        """
        means = self.group.mean(self._stack([self.got_sigterm, *losses.values()]))
        checks, self._checks = self._checks, []
        numbers = torch.stack([*means, *(check.value for check in checks)]).tolist()
        for check, value in zip(checks, numbers[len(means) :], strict=True):
            # This comparison is also false for NaN.
            if not abs(value) <= check.limit:
                raise self._divergence_error(check.what, value)
        share_with_sigterm, *mean_losses = numbers[: len(means)]
        # All stop together, or one would wait for another that has ended.
        self.must_stop = share_with_sigterm > 0
        return dict(zip(losses, mean_losses, strict=True))

    def _stack(self, numbers: Iterable[Tensor | float]) -> Tensor:
        scalars = (torch.as_tensor(number, dtype=torch.float32).detach() for number in numbers)
        return torch.stack([to_device(scalar, self.device) for scalar in scalars])

    def _on_sigterm(self) -> None:
        # The loop finishes its step, and writes a checkpoint.
        self.got_sigterm = True

    def _divergence_error(self, what: str, value: float) -> InputError:
        sample_ids = {
            store.sample_id[row]
            for store, spec in self._current_step.specs
            for row in spec.sample.tolist()
        }
        saved = list_checkpoints(self.checkpoint_folder) if self.checkpoint_folder else []
        last_good = saved[0] if saved else "none yet"
        return InputError(
            f"the training diverged: {what} became {value} at step "
            f"{self._current_step.number + 1} on the samples {', '.join(sorted(sample_ids))}",
            "a loss and gradients that stay finite and don't explode",
            "lower optimizer.learning_rate in your training settings, or check these samples for "
            f"faulty images or masks (last good checkpoint: {last_good})",
        )


def _digest(network: nn.Module) -> str:
    """Return a digest of the weights, by which the log shows that all processes agree."""
    digest = hashlib.sha256()
    for weight in network.parameters():
        digest.update(weight.detach().cpu().numpy().tobytes())
    return digest.hexdigest()[:16]


def _seed_dropout(seed: int, device: torch.device) -> None:
    """Seed torch's global generators, which dropout draws from, on the CPU and on one device.

    `torch.manual_seed` would take milliseconds to seed all other kinds of devices too.
    """
    torch.default_generator.manual_seed(seed)
    if device.type == "cuda":
        torch.cuda.manual_seed(seed)
    if device.type == "mps":
        torch.mps.manual_seed(seed)
