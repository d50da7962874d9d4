"""Train at several sites in rounds; here, all of them are on one machine.

    round 1..n   each site trains from the common weights, and does its share of all steps
                 their mean, weighted by the number of samples, is the next common weights

The mean of parallel steps goes less far than the same steps one after the other; the learning rate
makes up for some of this, as with large batches (Goyal 2017, arXiv 1706.02677). With `in_turn`,
each site goes on from the weights of the one before instead (Chang 2018, 10.1093/jamia/ocy017).
Source: McMahan 2017, Communication-efficient learning of deep networks (arXiv 1602.05629);
Li 2020, Federated optimization in heterogeneous networks, FedProx (arXiv 1812.06127).
"""

import copy
import time

import numpy as np
import torch

from quorum.core.command import LOG, progress
from quorum.core.errors import InputError
from quorum.training.checkpoints import find_state, save_checkpoint
from quorum.training.fit import (
    EXIT_TEMPORARY,
    answer_of,
    choose_loading,
    key_of,
    open_stores,
    set_determinism,
)
from quorum.training.loop import Run, ToldToEnd
from quorum.training.processes import launch


def next_weights(train, common, counts: dict, *, in_turn: bool):
    """Return the common weights after a round; `train(names, common)` returns the sites'."""
    for names in [[name] for name in counts] if in_turn else [[*counts]]:
        if found := train(names, common):
            total = sum(counts[name] for name in found)
            parts = (one * np.float64(counts[name] / total) for name, one in found.items())
            common = sum(parts).astype(np.float32)
    return common


def task_at(task, site: str, counts: dict):
    """Return the task for a site, which does its share of the steps with a higher learning rate."""
    settings, total = task.settings, sum(counts.values())
    least = settings["federated"]["rounds"]
    steps = {k: max(least, round(settings["max_steps"] * n / total)) for k, n in counts.items()}
    optimizer, schedule = dict(settings["optimizer"]), dict(settings["schedule"])
    if not settings["federated"]["in_turn"]:
        # The weighted mean of the sites goes this many steps instead of all.
        mean = sum(steps[k] * n / total for k, n in counts.items())
        optimizer["learning_rate"] *= sum(steps.values()) / mean
    schedule["warmup_steps"] = round(schedule["warmup_steps"] * steps[site] / settings["max_steps"])
    own = copy.copy(task)
    changes = {"max_steps": steps[site], "schedule": schedule, "optimizer": optimizer}
    own.settings = {**settings, **changes}
    return own


class SiteRun(Run):
    """A site's run; `federated.proximal` pulls its weights towards the common ones."""

    def tensors(self) -> list:
        """Return what the sites share: the weights and their moving average."""
        return [*self.network.state_dict().values(), *self.average.state_dict().values()]

    def weights(self) -> np.ndarray:
        """Return the tensors as one float32 vector."""
        return torch.cat([one.flatten().float() for one in self.tensors()]).cpu().numpy()

    @torch.no_grad()
    def take(self, weights: np.ndarray):
        """Replace the tensors by the common ones."""
        tensors = self.tensors()
        parts = torch.from_numpy(weights).split([one.numel() for one in tensors])
        for one, part in zip(tensors, parts, strict=True):
            one.copy_(part.view(one.shape))
        self.common = {id(weight): weight.clone() for weight in self.network.parameters()}

    def train_round(self, number: int, common: np.ndarray) -> np.ndarray:
        """Train from the common weights until the end of round `number` (from 0)."""
        self.take(common)
        self.train(until=self.steps_before(number + 1))
        if self.was_told:
            raise ToldToEnd
        return self.weights()

    def steps_before(self, number: int) -> int:
        """Return how many steps it does before a round."""
        return self.settings["max_steps"] * number // self.settings["federated"]["rounds"]

    def mean_of(self, key: str, number: int) -> float:
        """Return the mean of a value of the history in a round."""
        rows = self.state.history[self.steps_before(number) : self.steps_before(number + 1)]
        return sum(row[key] for row in rows) / len(rows)

    def update(self, optimizer):
        """Do the same as in any run, with the pull towards the common weights."""
        if pull := self.settings["federated"]["proximal"]:
            for weight in (one for group in optimizer.param_groups for one in group["params"]):
                if weight.grad is not None:
                    weight.grad.add_(weight.detach() - self.common[id(weight)], alpha=pull)
        super().update(optimizer)

    def save(self):
        """Leave the checkpoints to the end of a round."""

    def validate(self):
        """Leave this to the end: until then, the weights are this site's own."""

    def finish(self, common: np.ndarray) -> tuple:
        """Return the model that the common weights make here, and notes for the record."""
        self.take(common)
        super().validate()
        return answer_of(self)


def train_sites(plan: dict, task, args, *, samples, parts: dict):
    """Train at all sites; return the same as `fit_network`, calibrated on the largest site."""
    refuse_others(plan["settings"])
    if "site" not in samples.columns:
        raise InputError("the samples have no sites", "a column that tells them apart",
                         "set split_patients.site")  # fmt: skip
    set_determinism(plan["settings"])
    fabric, stores = launch(), {}
    # This process holds the samples of all sites at once.
    loading = choose_loading(task, args, samples=samples, parts=parts, device=fabric.device.type)
    for site in sorted({str(samples.site[k]) for k in parts["train"]}):
        own = {part: [k for k in rows if samples.site[k] == site] for part, rows in parts.items()}
        own["validate"] = own["validate"] or own["train"]
        stores[site] = open_stores(task, args, samples=samples, parts=own, loading=loading)
    key = key_of(plan, task, args, [one for pair in stores.values() for one in pair])
    folder, state = find_state(args.checkpoints, key, resumed=args.resume)
    state = state or {"step": 0, "common": None, "history": [], "runs": {}}
    counts = {site: len(own[0]) for site, own in stores.items()}
    runs = {}
    for site, own in stores.items():
        options = {"stores": own, "fabric": fabric, "state": state["runs"].get(site)}
        runs[site] = SiteRun(task_at(task, site, counts), args.seed, **options)
    earlier_s = sum(row["duration_s"] for row in state["history"])
    try:
        common = train_rounds(plan["settings"], runs, counts, folder=folder, state=state)
    except ToldToEnd:
        return EXIT_TEMPORARY
    found, notes = runs[max(counts, key=counts.get)].finish(common)
    notes |= {"data_sha256": key["data"], "num_gpus": int(fabric.device.type != "cpu")}
    notes |= {"num_steps": plan["settings"]["max_steps"], "earlier_sessions_s": earlier_s}
    notes["training_s"] = round(sum(row["duration_s"] for row in state["history"]), 3)
    notes["sites"] = [{"site": site, "num_samples": counts[site], "num_steps": run.state.step}
                      for site, run in runs.items()]  # fmt: skip
    return found, state["history"], notes, folder


def train_rounds(settings: dict, runs: dict, counts: dict, *, folder, state: dict) -> np.ndarray:
    """Do the remaining rounds with a checkpoint after each; return the final common weights."""
    block, total = settings["federated"], sum(counts.values())
    common = next(iter(runs.values())).weights()
    common = common if state["common"] is None else state["common"].numpy()
    for number in progress(range(state["step"], block["rounds"]), "rounds"):
        started = time.monotonic()

        def train(names, weights, number=number):
            return {name: runs[name].train_round(number, weights) for name in names}

        common = next_weights(train, common, counts, in_turn=block["in_turn"])
        step = settings["max_steps"] * (number + 1) // block["rounds"]
        row = {"step": step, "epoch": step * settings["batch_size"] // total}
        for key in ("loss", "learning_rate"):
            row[key] = sum(run.mean_of(key, number) * counts[k] / total for k, run in runs.items())
        state["history"].append(row | {"duration_s": time.monotonic() - started})
        state |= {"step": number + 1, "common": torch.from_numpy(common)}
        state["runs"] = {site: run.content() for site, run in runs.items()}
        save_checkpoint(folder, number + 1, state)
        LOG.info("round %d: loss %.4f", number + 1, row["loss"])
    return common


def refuse_others(settings: dict):
    """Raise an InputError for settings that a federated training doesn't support."""
    has_rounds = settings["federated"]["rounds"] > 0
    is_other = settings["has_validation_fold"] or settings["privacy"]["epsilon"]
    # The mean age, for example, would be that of all sites.
    if not has_rounds or is_other or settings["clinical"]:
        raise InputError(
            "a federated training needs rounds, has no common validation fold, isn't private, and "
            "knows no clinical data",
            "federated.rounds above 0, has_validation_fold: false, clinical: [], and no privacy",
            "change the experiment or the configuration",
        )
