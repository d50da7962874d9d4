"""Train at several sites in rounds; here, all of them are on one machine.

In each round, every site trains from the global weights, and their mean, weighted by the number of
samples, is the next global weights. With `in_turn`, each site goes on from the weights of the one
before instead (Chang 2018, 10.1093/jamia/ocy017).

Source: McMahan 2017, Communication-efficient learning of deep networks (arXiv 1602.05629);
Li 2020, Federated optimization in heterogeneous networks, FedProx (arXiv 1812.06127).
"""

import functools
import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import cast

import torch
from torch import Tensor
from torch.optim import Optimizer
from torch.optim.optimizer import StateDict

from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError, Preempted
from quorum.core.logs import LOG, progress
from quorum.data.splits.split import RunSamples
from quorum.learning.training.checkpoints import find_checkpoint, save_checkpoint
from quorum.learning.training.determinism import set_determinism
from quorum.learning.training.fit import (
    RunFolders,
    TrainingData,
    TrainingResult,
    finish_training,
    must_stream,
    open_stores,
)
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.loop import Trainer
from quorum.learning.training.processes import launch
from quorum.learning.training.records import HistoryRow
from quorum.learning.training.state import Checkpoint
from quorum.learning.training.store import store_digest
from quorum.learning.training.task import AnyTask
from quorum.learning.training.trial_steps import compile_if_faster
from quorum_federated.averaging import WeightVector, next_weights
from quorum_federated.settings import FederatedSettings


class SiteTrainer(Trainer):
    """One site's trainer; `strategy.proximal` pulls its weights towards the global ones."""

    _global_weights: list[Tensor]

    def weight_vector(self) -> WeightVector:
        """Return this site's weights and their moving average, as one vector."""
        tensors = [tensor.flatten().float().cpu() for tensor in self._shared_tensors()]
        return torch.cat(tensors).numpy()

    @torch.no_grad()
    def load_global_weights(self, weights: WeightVector) -> None:
        """Overwrite this site's weights and their moving average with a `weight_vector`.

        A copy of the weights is kept, for `update` to pull towards.
        """
        tensors = self._shared_tensors()
        parts = torch.from_numpy(weights).split([tensor.numel() for tensor in tensors])
        for tensor, part in zip(tensors, parts, strict=True):
            tensor.copy_(part.view(tensor.shape))
        self._global_weights = [weight.clone() for weight in self.network.parameters()]

    def train_round(self, number: int, global_weights: WeightVector) -> WeightVector:
        """Train from the global weights to the end of a round (from 0); return the new weights.

        Raises:
            Preempted: After SIGTERM.
        """
        self.load_global_weights(global_weights)
        compile_if_faster(self)
        self.fit(until_step=self._steps_before(number + 1))
        if self.got_sigterm:
            raise Preempted
        return self.weight_vector()

    def round_mean(self, column: str, number: int) -> float:
        """Return the mean of a column of the history over a round."""
        rows = self.state.history[self._steps_before(number) : self._steps_before(number + 1)]
        return sum(row[column] for row in rows) / len(rows)

    def update(self, optimizer: Optimizer) -> None:
        """Add FedProx's pull towards the global weights to the gradients, then update as usual."""
        if pull := FederatedSettings.of(self.settings).proximal:
            for weight, target in zip(self.network.parameters(), self._global_weights, strict=True):
                if weight.grad is not None:
                    weight.grad.add_(weight.detach() - target, alpha=pull)
        super().update(optimizer)

    def validate(self) -> None:
        """Skip validation during the rounds. Only the final global weights get it, in `finish`."""

    def finish(self, global_weights: WeightVector) -> TrainingResult:
        """Return the final global weights, validated and calibrated at this site."""
        self.load_global_weights(global_weights)
        super().validate()
        # A validation records no result if SIGTERM interrupts it.
        if self.state.best is None:
            raise Preempted
        return finish_training(self)

    def _shared_tensors(self) -> list[Tensor]:
        """Return what the sites exchange: the network's state, then that of its moving average."""
        return [*self.network.state_dict().values(), *self.average.state_dict().values()]

    def _steps_before(self, round_number: int) -> int:
        return self.settings.max_steps * round_number // FederatedSettings.of(self.settings).rounds


def train_sites(
    task: AnyTask,
    data: TrainingData,
    hardware: Hardware,
    folders: RunFolders,
    *,
    trainer_type: type[SiteTrainer] = SiteTrainer,
) -> TrainingResult:
    """Run or resume a federated training of all sites in this process, and return its result.

    It takes the place of `training.fit.train`. The final global weights are validated and
    calibrated at the site with the most training samples, which gets any validation fold.
    """
    set_determinism(task.settings)
    group = launch()
    # This process holds the samples of all sites at once.
    is_streamed = must_stream(task, data, hardware, group.device.type)
    by_site = _split_by_site(data)
    counts = {site: len(site_data.parts.train) for site, site_data in by_site.items()}
    largest_site = max(counts, key=counts.__getitem__)
    if task.settings.has_validation_fold:
        parts = replace(by_site[largest_site].parts, validate=data.parts.validate)
        by_site[largest_site] = TrainingData(data.samples, parts)
    stores = {
        site: open_stores(task, site_data, is_streamed=is_streamed, workers=hardware.threads)
        for site, site_data in by_site.items()
    }
    all_stores = [store for site_stores in stores.values() for store in site_stores]

    folder = None
    checkpoint = None
    if folders.checkpoints is not None:
        folder, checkpoint = find_checkpoint(
            folders.checkpoints, folders.key, resume=folders.resume
        )
    state = _RoundsState(**cast(StateDict, checkpoint)) if checkpoint else _RoundsState()
    earlier_s = sum(row["duration_s"] for row in state.history)

    trainers = {
        site: trainer_type(
            site_task(task, site, counts), stores[site], group, checkpoint=state.sites.get(site)
        )
        for site in stores
    }
    global_weights = _train_rounds(task.settings, trainers, counts, state, folder)
    result = trainers[largest_site].finish(global_weights)

    sites = [
        {"site": site, "num_samples": counts[site], "num_steps": trainer.state.step}
        for site, trainer in trainers.items()
    ]
    statistics = result.statistics.replace(
        num_steps=task.settings.max_steps,
        training_s=round(sum(row["duration_s"] for row in state.history), 3),
        earlier_sessions_s=earlier_s,
        data_sha256=store_digest(*all_stores),
        strategy={"sites": sites},
    )
    return TrainingResult(replace(result.model, run=task.run), statistics, state.history, folder)


def site_task(task: AnyTask, site: str, counts: Mapping[str, int]) -> AnyTask:
    """Return the task for a site. `counts` has the number of training samples of each site.

    Sites that train at the same time each take all steps: their mean goes no further than one of
    them, and a higher learning rate doesn't make up for fewer steps. Sites that train in turn share
    the steps, in proportion to their samples. Every site takes at least one step in each round.
    """
    settings = task.settings
    strategy = FederatedSettings.of(settings)
    share = counts[site] / sum(counts.values()) if strategy.in_turn else 1
    num_steps = max(strategy.rounds, round(settings.max_steps * share))
    warmup_steps = round(settings.schedule.warmup_steps * num_steps / settings.max_steps)
    return task.with_settings(
        max_steps=num_steps, schedule=settings.schedule.replace(warmup_steps=warmup_steps)
    )


@dataclass
class _RoundsState:
    """The content of a checkpoint, which is written after each round."""

    num_rounds: int = 0
    global_weights: Tensor | None = None
    history: list[HistoryRow] = field(default_factory=list)
    sites: dict[str, Checkpoint] = field(default_factory=dict)


def _split_by_site(data: TrainingData) -> dict[str, TrainingData]:
    """Return the data by site. A site without validation samples validates on its training ones."""
    if "site" not in data.samples.columns:
        raise InputError(
            "the samples have no sites (such as hospitals), which a federated training needs",
            "a column in your data that says which site each case is from",
            "set split_patients.site in your config file to the name of that column",
        )
    site_of = data.samples.columns["site"]
    by_site = {}
    for site in sorted({str(site_of[index]) for index in data.parts.train}):
        train = [index for index in data.parts.train if site_of[index] == site]
        validate = [index for index in data.parts.validate if site_of[index] == site]
        by_site[site] = TrainingData(data.samples, RunSamples(train, validate or train, score=[]))
    return by_site


def _train_rounds(
    settings: TrainingConfig,
    trainers: Mapping[str, SiteTrainer],
    counts: Mapping[str, int],
    state: _RoundsState,
    folder: Path | None,
) -> WeightVector:
    """Do the remaining rounds with a checkpoint after each; return the final global weights."""

    def train(number: int, sites: list[str], weights: WeightVector) -> dict[str, WeightVector]:
        return {site: trainers[site].train_round(number, weights) for site in sites}

    strategy = FederatedSettings.of(settings)
    if state.global_weights is None:
        weights = next(iter(trainers.values())).weight_vector()
    else:
        weights = state.global_weights.numpy()

    for number in progress(range(state.num_rounds, strategy.rounds), "rounds"):
        started_s = time.monotonic()
        train_round = functools.partial(train, number)
        weights = next_weights(train_round, weights, counts, in_turn=strategy.in_turn)

        row = _history_row(settings, trainers, counts, number)
        row["duration_s"] = time.monotonic() - started_s
        LOG.info("round %d: loss %.4f", number + 1, row["loss"])

        state.num_rounds = number + 1
        state.global_weights = torch.from_numpy(weights)
        state.history.append(row)
        state.sites = {site: trainer.state_dict() for site, trainer in trainers.items()}
        if folder is not None:
            save_checkpoint(folder, state.num_rounds, vars(state))
    return weights


def _history_row(
    settings: TrainingConfig,
    trainers: Mapping[str, SiteTrainer],
    counts: Mapping[str, int],
    round_number: int,
) -> HistoryRow:
    """Return a round's loss and learning rate: the sites' means, weighted by their samples.

    Its `step` and `epoch` are those of a pooled training, at the end of the round (from 0).
    """
    total = sum(counts.values())
    step = settings.max_steps * (round_number + 1) // FederatedSettings.of(settings).rounds
    row: HistoryRow = {"step": step, "epoch": step * settings.batch_size // total}
    for column in ("loss", "learning_rate"):
        row[column] = sum(
            trainer.round_mean(column, round_number) * counts[site] / total
            for site, trainer in trainers.items()
        )
    return row
