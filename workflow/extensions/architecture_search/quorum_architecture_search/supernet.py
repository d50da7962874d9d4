"""Train a supernet of all of BiX-Net's skips, and search its subsets with the shared weights.

This simplifies the search of Wang 2021, BiX-NAS (arXiv 2106.14033). The authors train each
candidate of the second phase, stage by stage, and keep the Pareto front of IoU and computation.
Here, all candidates share the supernet's weights, and their cost is their number of skips.
"""

from collections.abc import Collection, Iterable, Mapping

import numpy as np
import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from quorum.config.optimization import ScheduleConfig
from quorum.core.logs import progress
from quorum.learning.tasks.segmentation import SegmentationConfig
from quorum.learning.tasks.segmentation.batch import AnySegmentationBatch
from quorum.learning.tasks.segmentation.nodules import mean_dice
from quorum.learning.tasks.segmentation.task import NoduleTask
from quorum.learning.training.loop import Trainer
from quorum.learning.training.processes import launch
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.step_sequence import Steps
from quorum.learning.training.store import Stores
from quorum.learning.training.task import StepLosses, TrainingContext
from quorum_architecture_search.evolution import SearchTrial, evolve, random_subset
from quorum_architecture_search.networks.bixnas import BiXNetConfig
from quorum_architecture_search.networks.bixnas.model import BiXNet
from quorum_architecture_search.networks.bixnas.skips import ALL_SKIPS, Skip, live_skips
from quorum_architecture_search.settings import SearchSkipsConfig

# ASSUME: after the first phase, a block keeps three inputs (the authors' code keeps up to three).
_NUM_KEPT = 3
# The selection learns this much faster than the weights, to settle in few steps.
_SELECTION_RATE_FACTOR = 10.0
# Tells the search's random numbers from others of the same seed.
_SEARCH_STREAM = 1
# Keeps Gumbel noise finite.
_EPSILON = 1e-6


class SupernetTask(NoduleTask):
    """Segmentation with a supernet of all skips.

    In the first phase, it learns a preference for each skip together with the weights. In the
    second, after `narrow`, each step trains a random subset of the preferred skips. Each block
    always has its favourite, so that every subset is a network.

    Attributes:
        preferences: The learned logit of each skip.
        favourites: The skip that each block prefers most; empty in the first phase.
        optional: The other skips of the second phase.
        rng: The source of random subsets.
    """

    def __init__(self, run: RunSpec, network: BiXNetConfig) -> None:
        supernet = network.replace(skips=ALL_SKIPS)
        constant = ScheduleConfig(name="constant", warmup_steps=0)
        super().__init__(
            run.with_settings(network=supernet, schedule=constant, max_gradient_norm=None),
            SegmentationConfig(),
        )
        self.preferences = {skip: torch.zeros((), requires_grad=True) for skip in ALL_SKIPS}
        self.favourites: list[Skip] = []
        self.optional: list[Skip] = []
        self.rng = np.random.default_rng([run.training_seed, _SEARCH_STREAM])
        self._gumbel_generator = torch.Generator().manual_seed(run.training_seed)

    def build_optimizers(self, network: nn.Module) -> list[Optimizer]:
        """Return one optimizer for the weights and the preferences."""
        weights: dict[str, object] = {"params": list(network.parameters())}
        preferences: dict[str, object] = {
            "params": list(self.preferences.values()),
            "rate_factor": _SELECTION_RATE_FACTOR,
        }
        weight_decay = self.settings.optimizer.weight_decay
        return [torch.optim.AdamW([weights, preferences], weight_decay=weight_decay)]

    def training_step(
        self, trainer: TrainingContext, batches: Iterable[AnySegmentationBatch]
    ) -> StepLosses:
        """Set the weights of the skips for this step, then train as usual.

        In the first phase, all skips get soft random weights that follow the preferences. In the
        second, the favourites and a random subset of the optional skips are open.
        """
        if self.favourites:
            self.open_only(trainer.network, random_subset(self.optional, self.rng))
        else:
            _set_gates(trainer.network, self._relaxed_gates())
        return super().training_step(trainer, batches)

    def narrow(self) -> None:
        """End the first phase: keep only the skips that each block prefers."""
        preferences = {skip: preference.item() for skip, preference in self.preferences.items()}
        for favourite, *others in preferred_skips(preferences):
            self.favourites.append(favourite)
            self.optional += others

    def open_only(self, network: nn.Module, optional: Collection[Skip]) -> None:
        """Open the favourites and some optional skips of the supernet, and close all others."""
        skips = {*self.favourites, *optional}
        _set_gates(network, {skip: float(skip in skips) for skip in self.preferences})

    def _relaxed_gates(self) -> dict[Skip, Tensor]:
        """Return a random weight for each skip, a scalar that tends to follow its preference.

        The skips that end in one block get a Gumbel softmax at temperature 1, scaled to the mean 1.
        """
        gates: dict[Skip, Tensor] = {}
        for rivals in _group_by_target(self.preferences):
            uniform = torch.rand(len(rivals), generator=self._gumbel_generator)
            gumbel = -torch.log(-torch.log(uniform.clamp(_EPSILON, 1 - _EPSILON)))
            logits = torch.stack([self.preferences[skip] for skip in rivals]) + gumbel
            gates.update(zip(rivals, logits.softmax(0) * len(rivals), strict=True))
        return gates


def search(task: SupernetTask, stores: Stores, config: SearchSkipsConfig) -> list[SearchTrial]:
    """Train the supernet in both phases; return the architectures that evolution then tried.

    Each phase has `config.num_steps`. The first learns which skips each block prefers. The second
    trains random subsets of the preferred skips, among which evolution then searches. A trial has
    all the skips of its architecture that lead to the head.
    """
    trainer = Trainer(task, stores, launch())
    steps = Steps(task, stores.train, trainer.seed)
    for number in progress(range(2 * config.num_steps), "steps"):
        if number == config.num_steps:
            task.narrow()
        trainer.training_step(*steps[number])
    # Batch norm stays in training mode, because its running statistics mix all architectures.
    predict = trainer.speed.predictor(trainer.network.train())

    def score(skips: frozenset[Skip]) -> float:
        task.open_only(trainer.network, skips)
        return mean_dice(predict, trainer.stores.validation, task.run)

    trials = evolve(
        score,
        task.optional,
        population=config.population,
        generations=config.generations,
        rng=task.rng,
    )
    return [
        trial._replace(skips=frozenset(live_skips({*task.favourites, *trial.skips})))
        for trial in trials
    ]


def preferred_skips(preferences: Mapping[Skip, float]) -> list[list[Skip]]:
    """Return each block's three skips with the highest preferences, the highest first."""
    return [
        sorted(rivals, key=lambda skip: -preferences[skip])[:_NUM_KEPT]
        for rivals in _group_by_target(preferences)
    ]


def _group_by_target(skips: Collection[Skip]) -> list[list[Skip]]:
    targets = dict.fromkeys(skip.target for skip in skips)
    return [[skip for skip in skips if skip.target == target] for target in targets]


def _set_gates(network: nn.Module, gates: Mapping[Skip, Tensor | float]) -> None:
    assert isinstance(network, BiXNet)
    network.gates = gates
