"""Search BiX-Net's skip connections: a relaxed selection, followed by an evolutionary search.

A skip is (kind, iteration, target, source); its first three values identify its target node.

Source: Wang 2021, BiX-NAS (arXiv 2106.14033), scaled down to a CPU: its two phases, with one
supernet whose weights are shared by all candidates.
"""

import numpy as np
import torch

from quorum.core.logs import progress
from quorum.networks.bixnas import all_skips
from quorum.tasks.segmentation import task
from quorum.tasks.segmentation.calibrate import mean_dice
from quorum.tasks.segmentation.targets import HALF
from quorum.training.batches import Steps
from quorum.training.loop import Run
from quorum.training.processes import launch

# ASSUME: two skips per node are kept after the first phase, as in the paper.
NUM_KEPT = 2
# ASSUME: a Dice within 0.002 of the best is as good; among those, the fewest skips win (choice).
TOLERANCE = 0.002


def flat_skips(nested: dict) -> list:
    """Return a network's skips as a list."""
    return [
        (kind, iteration, target, source)
        for kind, iterations in nested.items()
        for iteration, targets in enumerate(iterations)
        for target, sources in enumerate(targets)
        for source in sources
    ]


def nested_skips(skips, template: dict) -> dict:
    """Return skips in the network's format, given by `template`."""
    nested = {kind: [[[] for _ in one] for one in own] for kind, own in template.items()}
    for kind, iteration, target, source in sorted(skips):
        nested[kind][iteration][target].append(source)
    return nested


def by_node(skips) -> list:
    """Return the skips grouped by target node."""
    nodes = dict.fromkeys(skip[:3] for skip in skips)
    return [[skip for skip in skips if skip[:3] == node] for node in nodes]


def narrow(alphas: dict) -> list:
    """Return each node's best skips by the learned weights: skip to weight."""
    best = [sorted(own, key=alphas.get, reverse=True)[:NUM_KEPT] for own in by_node(alphas)]
    return [skip for own in best for skip in own]


def draw_subset(skips, chance) -> frozenset:
    """Return a random subset of skips, each with probability one half."""
    return frozenset(skip for skip in skips if chance.random() < HALF)


def crossed(first, second, kept: list, chance) -> frozenset:
    """Return a child: each skip from one of the parents, one in ten redrawn."""
    fresh = draw_subset(kept, chance)
    parents = chance.choice(3, len(kept), p=(0.45, 0.45, 0.1))
    sets = (first, second, fresh)
    return frozenset(s for s, parent in zip(kept, parents, strict=True) if s in sets[parent])


def pick(rows: list) -> tuple:
    """Return the pair (Dice, skips) with the fewest skips among the best ones."""
    best = max(dice for dice, _ in rows)
    good = [row for row in rows if row[0] >= best - TOLERANCE]
    return min(good, key=lambda row: (len(row[1]), -row[0]))


def evolve(score, kept: list, *, population: int, generations: int, chance):
    """Yield (generation, Dice, skips) for every architecture tried; `score` returns the Dice."""
    parents = [frozenset(kept)] + [draw_subset(kept, chance) for _ in range(population - 1)]
    ranked = []
    for generation in range(generations):
        for skips in parents:
            ranked.append((score(skips), skips))
            yield generation, *ranked[-1]
        ranked = sorted(ranked, key=lambda pair: -pair[0])[: max(population // 2, 2)]
        pairs = chance.integers(len(ranked), size=(population, 2))
        parents = [crossed(ranked[a][1], ranked[b][1], kept, chance) for a, b in pairs]


class Task(task.Task):
    """Segmentation with a supernet of all skips: first their `alphas` are learned, then `kept`."""

    def __init__(self, plan: dict, *, seed: int):
        settings, own = plan["settings"], plan["settings"]["network"]
        self.skips = all_skips(len(own["channels"]), len(own["decoder_skips"]))
        plain = {"schedule": {"name": "constant", "warmup_steps": 0}, "max_gradient_norm": None}
        settings = {**settings, **plain, "network": {**own, **self.skips}}
        super().__init__({**plan, "settings": settings})
        self.noise = torch.Generator().manual_seed(seed)
        self.chance, self.kept = np.random.default_rng([seed, 1]), None
        self.alphas = {s: torch.zeros((), requires_grad=True) for s in flat_skips(self.skips)}

    def optimizers(self, network) -> list:
        """Return the optimizer; the selection learns ten times faster, to settle in few steps."""
        groups = [{"params": network.parameters()}]
        groups.append({"params": list(self.alphas.values()), "rate_factor": 10.0})
        decay = self.settings["optimizer"]["weight_decay"]
        return [torch.optim.AdamW(groups, weight_decay=decay)]

    def step(self, run, batches) -> dict:
        """Do one update with a relaxed selection of skips, or a random subset of the kept ones."""
        if self.kept is None:
            run.network.gates = self.relaxed_gates()
        else:
            self.open(run.network, draw_subset(self.kept, self.chance))
        return super().step(run, batches)

    def open(self, network, skips):
        """Open some skips and close all others."""
        network.gates = {skip: float(skip in skips) for skip in self.alphas}

    def relaxed_gates(self) -> dict:
        """Return a sample of each node's relaxed selection (Gumbel softmax, temperature 1)."""
        gates = {}
        for own in by_node(self.alphas):
            uniform = torch.rand(len(own), generator=self.noise).clamp(1e-6, 1 - 1e-6)
            noisy = torch.stack([self.alphas[s] for s in own]) - torch.log(-torch.log(uniform))
            gates |= zip(own, torch.softmax(noisy, 0) * len(own), strict=True)
        return gates


def search(plan: dict, stores, *, steps: int, seed: int, evolution: dict):
    """Return the chosen skips in the network's format, their Dice, and a row for each tried."""
    own = Task(plan, seed=seed)
    run = Run(own, seed, stores=stores, fabric=launch())
    batches = Steps(own, stores[0], seed)
    for step in progress(range(2 * steps), "steps"):
        if step == steps:
            own.kept = narrow(own.alphas)
        run.do_step(*batches[step])
    predict = run.speed.predictor(run.network.eval())

    def score(skips):
        own.open(run.network, skips)
        return mean_dice(predict, stores[1], own.plan, HALF)

    tried, rows = list(evolve(score, own.kept, **evolution, chance=own.chance)), []
    for generation, dice, skips in tried:
        row = {"generation": generation, "validation_dice": dice, "num_skips": len(skips)}
        rows.append(row | {kind: str(one) for kind, one in nested_skips(skips, own.skips).items()})
    dice, chosen = pick([(dice, skips) for _, dice, skips in tried])
    return nested_skips(chosen, own.skips), dice, rows
