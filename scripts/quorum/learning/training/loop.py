"""The training loop, shared by all tasks.

Everything in a step depends only on its number: batches, dropout, learning rate. Therefore, a
killed run resumes from its checkpoint exactly as if it had not been interrupted. The step itself is
in `step`.
"""

import contextlib
import hashlib
import math
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import torch
from torch import Tensor, nn

from quorum.core.errors import InputError, Preempted
from quorum.core.logs import LOG, progress
from quorum.learning.training.batches import BatchKey, BatchSpec, Stream
from quorum.learning.training.checkpoints import list_checkpoints, save_checkpoint
from quorum.learning.training.copies import copies_asynchronously
from quorum.learning.training.determinism import deterministic_gradients
from quorum.learning.training.monitoring import TensorBoardWriter
from quorum.learning.training.optimizers import learning_rate, load_state, set_learning_rate
from quorum.learning.training.precision import Speed
from quorum.learning.training.processes import ProcessGroup, handling_sigterm
from quorum.learning.training.records import CompileTrial
from quorum.learning.training.state import Checkpoint, TrainerState
from quorum.learning.training.step import Learner
from quorum.learning.training.step_graph import StepGraph, suits_graph
from quorum.learning.training.step_results import StepResult, read_results
from quorum.learning.training.step_sequence import Steps, TrainingStep
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, Metrics
from quorum.learning.training.transfer import initially_frozen_layers, set_trainable

# ASSUME: a GPU's losses are read after this many batches, so SIGTERM waits for no more (choice).
_BATCHES_PER_READ = 10
# ASSUME: beyond their first 10 s, routine checkpoints may take this share of a job's time (choice).
_MAX_SAVING_SHARE = 0.01
_FREE_SAVING_S = 10.0


class _UnreadStep(NamedTuple):
    """A step that the device may still be working on."""

    number: int
    sample_ids: set[str]
    result: StepResult


class Trainer(Learner):
    """Takes a run's steps, validates, and saves a state that survives an interruption.

    Attributes:
        graph: What replays the steps on a GPU; None if they don't suit that.
        steps_per_read: After how many steps the losses are read at the latest.
        got_sigterm: Whether this process received SIGTERM.
        must_stop: Whether any process of the run did; all agree on this when they read the losses.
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
        super().__init__(task, stores, group, is_resumed=checkpoint is not None, speed=speed)
        self.checkpoint_folder = checkpoint_folder
        if checkpoint is not None:
            self.load_state_dict(checkpoint)
        # DDP must know all weights that will ever be trained, so only a step freezes these.
        self._initially_frozen = initially_frozen_layers(self.network, self.settings)
        self.graph = StepGraph(self) if suits_graph(self) else None
        batches_per_read = _BATCHES_PER_READ if copies_asynchronously(self.device) else 1
        self.steps_per_read = math.ceil(batches_per_read / self.settings.accumulate_batches)
        self.compile_trial: CompileTrial | None = None
        self.got_sigterm = False
        self.must_stop = False
        self.earlier_sessions_s = self.state.spent_s
        self._started_s = time.monotonic()
        # So the first epoch ends with a checkpoint, which shows that the job makes progress.
        self._saved_s = -math.inf
        self._saving_s = 0.0
        self._unread: list[_UnreadStep] = []
        self._unread_since_s = 0.0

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
                self.start_step(*step)
                self.state.step = step.number + 1
                self.task.after_step(step.number)
                if self._is_read_due() or self.state.step == until_step:
                    # Reading comes first, so that no diverged step reaches a checkpoint.
                    num_steps = self._record_steps()
                    self._show_held_out_score(held_out)
                    self._save_and_validate()
                    for row in self.state.history[-num_steps:]:
                        curves.add(row)
            curves.close()
        if self.group.world_size > 1:
            LOG.info("digest of the weights in rank %d: %s", self.group.rank, _digest(self.network))

    def start_step(self, number: int, specs: list[tuple[Store, BatchSpec]]) -> None:
        """Set a step's schedules, make its batches, and train on them, without waiting for a GPU.

        Args:
            number: The number of the step, from 0.
            specs: For each of its batches, the result of `Task.read_batch`.
        """
        if not self._unread:
            self._unread_since_s = time.monotonic()
        is_unfrozen = number >= self.settings.start_from.frozen_steps
        set_trainable(self._initially_frozen, is_trainable=is_unfrozen)
        self.progress.fill_(number / self.settings.max_steps)
        for optimizer in self.optimizers:
            set_learning_rate(optimizer, learning_rate(self.settings, number))

        needs_substitutes = self.settings.is_deterministic and self.device.type != "cpu"
        with deterministic_gradients() if needs_substitutes else contextlib.nullcontext():
            result = (self.graph or self).train_step(self.batches(TrainingStep(number, specs)))
        ids = {store.sample_id[row] for store, spec in specs for row in spec.sample.tolist()}
        self._unread.append(_UnreadStep(number, ids, result))

    def read_steps(self) -> list[Metrics]:
        """Wait for the steps that were started, and return their losses. It sets `must_stop`.

        Raises:
            InputError: If a loss has exploded, or a gradient isn't finite.
        """
        unread, self._unread = self._unread, []
        results = [step.result for step in unread]
        # All stop together, or one would wait for another that has ended.
        steps, self.must_stop = read_results(results, self.group, got_sigterm=self.got_sigterm)
        first_loss = self.state.history[0].get("loss") if self.state.history else None
        for started, step in zip(unread, steps, strict=True):
            if explosion := step.explosion(first_loss):
                raise self._divergence_error(explosion, started)
            if started.number == 0:
                first_loss = step.losses["loss"]
        return [step.losses for step in steps]

    def training_step(self, number: int, specs: list[tuple[Store, BatchSpec]]) -> Metrics:
        """Do `start_step` outside of `fit`, and return the losses, averaged over all processes."""
        self.start_step(number, specs)
        return self.read_steps()[-1]

    def batches(self, step: TrainingStep) -> Iterator[object]:
        """Yield a step's batches one by one, and seed the network's randomness for each."""
        first_number = step.number * len(step.specs)
        for number, (store, spec) in enumerate(step.specs, start=first_number):
            batch = self.task.make_batch(store.to(self.device), spec)
            key = BatchKey(self.seed, number, self.group.rank)
            _seed_dropout(key.torch_seed(Stream.DROPOUT), self.device)
            yield batch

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
            load_state(optimizer, state_dict)
        # A run may resume on another kind of GPU, with another precision.
        if checkpoint["scaler"]:
            self._scaler.load_state_dict(checkpoint["scaler"])

    def _load_losses(self, saved: dict[str, Tensor]) -> None:
        # MONAI's losses expand a single class weight when they are first called.
        for name, buffer in self._loss_modules.named_buffers():
            if name in saved and saved[name].shape != buffer.shape:
                buffer.resize_(saved[name].shape)
        self._loss_modules.load_state_dict(saved)

    def _is_read_due(self) -> bool:
        """Return whether to read the losses now. All processes of a run answer alike."""
        state = self.state
        return (
            state.step % self.steps_per_read == 0
            or state.step % self.settings.checkpoint_every_steps == 0
            or state.is_validation_due(self.settings)
            or state.is_held_out_score_due(self.settings)
            or (self.got_sigterm and self.group.world_size == 1)
        )

    def _record_steps(self) -> int:
        """Add the unread steps to the history, each with their mean time; return their number."""
        steps = self.read_steps()
        duration_s = (time.monotonic() - self._unread_since_s) / len(steps)
        for number, losses in enumerate(steps, start=self.state.step - len(steps)):
            self.state.history.append(
                {
                    "step": number + 1,
                    "epoch": self._epochs_before(number),
                    **losses,
                    "learning_rate": learning_rate(self.settings, number),
                    "duration_s": duration_s,
                }
            )
        return len(steps)

    def _score(self, store: Store) -> Metrics | None:
        """Return the averaged weights' metrics on some samples; None after SIGTERM.

        All processes use the metrics of the first process, because GPUs may differ in the last
        digits. A validation can take minutes, but after SIGTERM a job has only seconds left. So
        SIGTERM interrupts the validation, which is repeated when the run resumes.
        """
        if self.graph:
            self.graph.make_room()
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
        self.read_steps()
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
        recent_epoch = self.state.history[-self.steps_per_read :][0]["epoch"]
        has_new_epoch = self._epochs_before(self.state.step) > recent_epoch
        age_s = time.monotonic() - self._saved_s
        if self.state.is_checkpoint_due(self.settings, age_s, has_new_epoch=has_new_epoch):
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

    def _on_sigterm(self) -> None:
        # The loop finishes its step, and writes a checkpoint.
        self.got_sigterm = True

    def _divergence_error(self, explosion: str, step: _UnreadStep) -> InputError:
        saved = list_checkpoints(self.checkpoint_folder) if self.checkpoint_folder else []
        last_good = saved[0] if saved else "none yet"
        return InputError(
            f"the training diverged: {explosion} at step {step.number + 1} on the samples "
            f"{', '.join(sorted(step.sample_ids))}",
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
