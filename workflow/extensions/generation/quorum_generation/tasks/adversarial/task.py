"""Generate nodules from a description with a generative adversarial network (GAN).

The generator works in one step. A critic, which knows the descriptions, learns to tell its nodules
from real ones.
"""

from typing import Any

import torch
from torch import Tensor

from quorum.learning.training.adversarial import TaskWithCritic
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.task import AnyTask, TrainingContext
from quorum_generation.tasks.adversarial import AdversarialConfig
from quorum_generation.tasks.generation.task import GenerationBatch, GenerationTask, network_inputs


class AdversarialTask(TaskWithCritic[GenerationBatch, Any], GenerationTask):
    """As the task `generation`, without intermediate steps."""

    def __init__(self, run: RunSpec, config: AdversarialConfig) -> None:
        super().__init__(run, config, num_steps=1)
        self.pixel_weight = config.pixel_weight

    def critic_inputs(
        self, trainer: TrainingContext, batch: GenerationBatch
    ) -> tuple[Tensor, Tensor]:
        """Return the real and the generated nodules, each with its ball and its description."""
        with torch.no_grad():
            generated = self.inpaint(trainer.predict, batch.images, batch.descriptions)
        return _described(batch.images, batch), _described(generated, batch)

    def loss(self, trainer: TrainingContext, batch: GenerationBatch) -> Tensor:
        """Return the generator's loss: the adversarial one, plus the L1 error inside the balls."""
        generated = self.inpaint(trainer.predict, batch.images, batch.descriptions)
        pixel_loss = ((generated - batch.images).abs() * batch.balls).sum() / batch.balls.sum()
        adversarial_loss = self.adversarial_loss(trainer, _described(generated, batch))
        return adversarial_loss + self.pixel_weight * pixel_loss


def create(run: RunSpec, config: AdversarialConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return AdversarialTask(run, config)


def _described(images: Tensor, batch: GenerationBatch) -> Tensor:
    # The critic takes the same inputs as the generator, but has no use for the time.
    time = torch.zeros(len(images), device=images.device)
    return network_inputs(images, images, batch.balls, batch.descriptions, time)
