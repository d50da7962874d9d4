"""Generate nodules from a description with a generative adversarial network (GAN).

The generator works in one step. A critic, which knows the descriptions, learns to tell its nodules
from real ones.
"""

from collections.abc import Iterable

import torch
from torch import Tensor, nn
from torch.nn.functional import softplus
from torch.optim import Adam, Optimizer

from quorum.learning.networks.class_map import ClassMapConfig
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.task import AnyTask, StepLosses, TrainingContext
from quorum_generation.tasks.adversarial import AdversarialConfig
from quorum_generation.tasks.generation.task import GenerationBatch, GenerationTask, network_inputs

# The critic is a submodule of the generator, so that checkpoints and model files hold both.
_CRITIC = "critic"
# Less momentum than usual keeps a GAN stable (Radford 2016, arXiv 1511.06434).
_ADAM_BETAS = (0.5, 0.999)


class AdversarialTask(GenerationTask):
    """As the task `generation`, without intermediate steps."""

    def __init__(self, run: RunSpec, pixel_weight: float) -> None:
        super().__init__(run, num_steps=1)
        self.pixel_weight = pixel_weight

    def build_network(self, seed: int, device: str = "cpu") -> nn.Module:
        """Return the generator, with the critic as its submodule."""
        network = super().build_network(seed, device)
        critic = ClassMapConfig(
            name="class_map",
            dimensions=self.settings.network.dimensions,
            channels=(32, 64, 96),
            strides=(2, 2, 2),
            block="plain",
            dropout=0.0,
        )
        network.add_module(_CRITIC, critic.build(self.num_inputs(), num_outputs=1))
        return network

    def build_optimizers(self, network: nn.Module) -> list[Optimizer]:
        """Return the generator's optimizer, and the critic's."""
        critic_weights = list(network.get_submodule(_CRITIC).parameters())
        generator_weights = [
            weight
            for name, weight in network.named_parameters()
            if not name.startswith(f"{_CRITIC}.")
        ]
        rate = self.settings.optimizer.learning_rate
        return [
            Adam(generator_weights, rate, betas=_ADAM_BETAS),
            Adam(critic_weights, rate, betas=_ADAM_BETAS),
        ]

    def training_step(
        self, trainer: TrainingContext, batches: Iterable[GenerationBatch]
    ) -> StepLosses:
        """Update the critic, and then the generator, each with all batches."""
        batches = list(batches)
        generator_optimizer, critic_optimizer = trainer.optimizers
        critic_loss = trainer.backward(self._critic_loss, batches)
        trainer.update(critic_optimizer)
        loss = trainer.backward(self.loss, batches)
        trainer.update(generator_optimizer)
        return {"loss": loss, "loss_critic": critic_loss}

    def loss(self, trainer: TrainingContext, batch: GenerationBatch) -> Tensor:
        """Return the generator's loss: the adversarial one, plus the L1 error inside the balls."""
        generated = self.inpaint(trainer.predict, batch.images, batch.descriptions)
        pixel_loss = ((generated - batch.images).abs() * batch.balls).sum() / batch.balls.sum()
        # softplus(-logit) is the cross-entropy for the label "real": low if the critic is fooled.
        adversarial_loss = softplus(-_critic_logits(trainer, generated, batch)).mean()
        return adversarial_loss + self.pixel_weight * pixel_loss

    def _critic_loss(self, trainer: TrainingContext, batch: GenerationBatch) -> Tensor:
        """Return the critic's cross-entropy in telling real nodules from generated ones."""
        generated = self.inpaint(trainer.predict, batch.images, batch.descriptions).detach()
        real_logits = _critic_logits(trainer, batch.images, batch)
        generated_logits = _critic_logits(trainer, generated, batch)
        return (softplus(-real_logits) + softplus(generated_logits)).mean()


def create(run: RunSpec, config: AdversarialConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return AdversarialTask(run, config.pixel_weight)


def _critic_logits(trainer: TrainingContext, images: Tensor, batch: GenerationBatch) -> Tensor:
    """Return the critic's logits (batch, 1), above 0 for images that it takes to be real.

    The images are (batch, 1, z, y, x); `batch` has their balls and descriptions.
    """
    # The critic takes the same inputs as the generator, but has no use for the time.
    time = torch.zeros(len(images), device=images.device)
    inputs = network_inputs(images, images, batch.balls, batch.descriptions, time)
    logits: Tensor = trainer.network.get_submodule(_CRITIC)(inputs)
    return logits
