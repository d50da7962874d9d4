"""The training loop, shared by all tasks.

Everything in a step depends only on its number: batches, dropout, learning rate. Therefore, a
killed run resumes from its checkpoint exactly as if it had not been interrupted.
"""

import signal
import sys
import time

import numpy as np
import torch
from torch.optim.swa_utils import AveragedModel

from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.training.batch_size import measure_compiling
from quorum.training.batches import DROPOUT, Steps
from quorum.training.checkpoints import State, learning_rate, list_checkpoints, save_checkpoint
from quorum.training.precision import choose_speed
from quorum.training.processes import share
from quorum.training.records import Board, EnergyMeter
from quorum.training.transfer import hold_still, take_weights

# ASSUME: a loss this many times that of the first step (or 1, if that is more) has exploded.
EXPLODED = 1000.0


class ToldToEnd(Exception):
    """A validation was interrupted because the job must end."""


class Run:
    """One run: a task's network, its samples, and the state that survives an interruption.

    `stores` are those of training and validation, `folder` is for checkpoints, `state` is one to
    resume from, and `speed` overrides the plan's.
    """

    def __init__(self, task, seed, *, stores, fabric, folder=None, state=None, speed=None):
        self.task, self.settings, self.seed = task, task.settings, seed
        self.fabric, self.folder, self.device = fabric, folder, fabric.device
        self.stores = tuple(store.to(self.device) for store in stores)
        self.speed = speed or choose_speed(self.settings["speed"], self.device.type)
        self.network = task.build(seed, self.device.type).to(self.device)
        if not state:
            take_weights(self.network, self.settings, task.plan.get("num_channels"))
        self.speed.guard(self.network)
        self.predict = self.speed.predictor(self.speed.compiled(self.network))
        self.optimizers = task.optimizers(self.network)
        self.average = AveragedModel(self.network, multi_avg_fn=self.move_average)
        self.average.n_averaged.fill_(1)  # the initial weights
        self.state, self.compiling = State(), None
        self.was_told = self.is_ending = False
        if state:
            self.restore(state)
        self.earlier_s = self.state.spent_s
        self.started = self.saved = time.monotonic()

    def train(self, *, workers: int = 0, board=None, until=float("inf")):
        """Train until the last step, or `until`, an early stop, or SIGTERM; `board` is a folder."""
        signal.signal(signal.SIGTERM, self.on_sigterm)
        self.settle_compiling()
        self.meter = EnergyMeter(self.device.type)
        self.board = Board(None if self.fabric.global_rank else board, self.state.history)
        if self.state.is_validation_due(self.settings):
            self.validate()  # the previous job ended before or during this validation
        steps = Steps(self.task, self.stores[0], self.seed, self.ranks, first=self.state.step)
        for step, parts in progress(steps.loaded(workers), "training steps", len(steps)):
            if self.is_ending or self.state.is_over(self.settings) or step >= until:
                break
            self.advance(step, parts)
        self.board.close()

    def advance(self, step: int, parts: list):
        """Do one step, and then a checkpoint, validation or log entry if due."""
        started, state = time.monotonic(), self.state
        row = {"step": step + 1, "epoch": self.epoch_of(step), **self.do_step(step, parts)}
        row |= {"learning_rate": learning_rate(self.settings, step)}
        state.history.append(row | {"duration_s": time.monotonic() - started})
        state.step = step + 1
        age_s = time.monotonic() - self.saved
        if state.is_checkpoint_due(self.settings, self.epoch_of(step + 1), age_s):
            self.save()
        is_validated = state.is_validation_due(self.settings)
        if is_validated:
            self.validate()
        if is_validated or self.is_ending:
            self.save()
        self.board.add(state.history[-1])

    def do_step(self, step: int, parts: list) -> dict:
        """Do one update; return the task's numbers for the log."""
        self.doing = step, parts
        hold_still(self.network, self.settings, step)
        for group in [group for one in self.optimizers for group in one.param_groups]:
            group["lr"] = learning_rate(self.settings, step) * group.get("rate_factor", 1.0)
        found = self.task.step(self, self.cut(step, parts))
        self.average.update_parameters(self.network)
        return dict(zip(found, self.agree(found.values()), strict=True))

    def cut(self, step: int, parts: list):
        """Yield a step's batches one by one, and seed the network's randomness."""
        for number, (store, draw) in enumerate(parts, step * len(parts)):
            batch = self.task.cut(store.to(self.device), draw)
            seeds = np.random.SeedSequence([self.seed, number, self.fabric.global_rank, DROPOUT])
            seed_dropout(int(seeds.generate_state(1)[0]), self.device)
            yield batch

    def backward(self, loss) -> float:
        """Add the gradients of one batch's loss; return the loss, which must be finite."""
        value, history = float(loss.detach()), self.state.history
        highest = EXPLODED * max(1.0, abs(history[0]["loss"])) if history else sys.float_info.max
        if not abs(value) <= highest:
            self.refuse("the loss", value)
        (loss / self.settings["accumulate_batches"]).backward()
        return value

    def update(self, optimizer):
        """Update weights with their gradients, averaged over all processes; clear all gradients."""
        weights = [w for group in optimizer.param_groups for w in group["params"]]
        weights = [weight for weight in weights if weight.grad is not None]
        share(self.fabric, [weight.grad for weight in weights])
        most = self.settings["max_gradient_norm"] or torch.inf
        norm = torch.nn.utils.clip_grad_norm_(weights, most)
        if not torch.isfinite(norm):
            self.refuse("the gradient", float(norm))
        optimizer.step()
        for one in self.optimizers:
            one.zero_grad()

    def move_average(self, averages: list, weights: list, num_averaged):
        """Update the moving average of the weights."""
        # ASSUME: n / (9 + n) until the decay is reached, to forget the initial weights (Polyak
        # averaging with warm-up, as in TensorFlow's ExponentialMovingAverage).
        decay = min(self.settings["ema_decay"], float(num_averaged / (9 + num_averaged)))
        torch._foreach_lerp_(averages, weights, 1 - decay)

    def validate(self):
        """Score the averaged weights, and keep them if they are the best so far.

        All processes use the first one's results, because GPUs may differ in the last digits. This
        can take minutes, but a job that must end only has seconds: the validation is then
        interrupted, and repeated when the run resumes.
        """
        network = self.average.module.eval()
        predict = self.speed.predictor(network)

        def answer(*inputs):
            if self.was_told:
                raise ToldToEnd
            return predict(*inputs)

        try:
            with torch.inference_mode():
                found = self.task.validate(answer, self.stores[1])
        except ToldToEnd:
            found = None
        found = self.fabric.broadcast(found)
        self.agree()
        if found is not None:
            self.state.note(found, self.task.BEST, network)

    def agree(self, values=()) -> list:
        """Return the mean of numbers over all processes; a signal to end reaches all of them."""
        numbers = torch.tensor([self.was_told, *values], dtype=torch.float64, device=self.device)
        share(self.fabric, [numbers])
        was_told, *values = numbers.tolist()
        self.is_ending = was_told > 0  # no process may wait for another that has ended
        return values

    def refuse(self, what: str, value: float):
        """Raise an InputError about a number that isn't finite or has become too large."""
        step, parts = self.doing
        names = {store.sample_id[k] for store, draw in parts for k in draw.sample.tolist()}
        saved = list_checkpoints(self.folder) if self.folder else []  # a site's run has no folder
        raise InputError(
            f"{what} became {value} at step {step + 1} on the samples {', '.join(sorted(names))}",
            "a finite number, and a loss that does not explode, at every step",
            "lower optimizer.learning_rate or check these samples (last good checkpoint: "
            f"{saved[0] if saved else 'none yet'})",
        )

    @property
    def ranks(self) -> tuple:
        """This process's rank, and the number of processes."""
        return self.fabric.global_rank, self.fabric.world_size

    def epoch_of(self, step: int) -> int:
        """Return how often all samples were visited before a step, from 0."""
        size = self.settings["accumulate_batches"] * self.settings["batch_size"]
        return step * size * self.fabric.world_size // len(self.stores[0])

    def settle_compiling(self):
        """Compile the network if the plan allows it and a compiled step is faster."""
        if self.settings["speed"]["is_compiled"] == "auto":
            self.compiling = self.fabric.broadcast(measure_compiling(self))
            self.speed.is_compiled = self.compiling["is_faster"]
            self.predict = self.speed.predictor(self.speed.compiled(self.network))

    def on_sigterm(self, *_):
        """Remember that the job must end: it finishes the step and writes a checkpoint."""
        self.was_told = True

    def save(self):
        """Write everything that a resumed run needs; only in the first process."""
        self.saved = time.monotonic()
        if self.fabric.global_rank:
            return
        if (spent_j := self.meter.spent_j()) is not None:
            self.state.energy_j = (self.state.energy_j or 0.0) + spent_j
        self.state.spent_s = self.earlier_s + time.monotonic() - self.started
        save_checkpoint(self.folder, self.state.step, self.content())

    def content(self) -> dict:
        """Return the content of a checkpoint."""
        weights = {"network": self.network.state_dict(), "average": self.average.state_dict()}
        weights["optimizers"] = [optimizer.state_dict() for optimizer in self.optimizers]
        return {**vars(self.state), "weights": weights}

    def restore(self, state: dict):
        """Restore the content of a checkpoint."""
        weights = state["weights"]
        self.state = State(**{key: value for key, value in state.items() if key != "weights"})
        self.network.load_state_dict(weights["network"])
        self.average.load_state_dict(weights["average"])
        for optimizer, own in zip(self.optimizers, weights["optimizers"], strict=True):
            optimizer.load_state_dict(own)


def seed_dropout(seed: int, device):
    """Seed a device's random numbers; torch.manual_seed takes milliseconds for those not in use."""
    torch.default_generator.manual_seed(seed)
    if device.type == "cuda":
        torch.cuda.manual_seed(seed)
