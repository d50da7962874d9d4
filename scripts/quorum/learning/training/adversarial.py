"""Train a network against a critic, which learns to tell its images from real ones.

Source: Goodfellow 2014 (arXiv 1406.2661), with the non-saturating loss.
"""

from collections.abc import Iterable

from torch import Tensor, nn
from torch.nn.functional import softplus
from torch.optim import Adam, Optimizer

from quorum.learning.networks.class_map import ClassMapConfig
from quorum.learning.training.task import Calibration, StepLosses, Task, TrainingContext

# The critic is a submodule of the generator, so that checkpoints and model files hold both.
_CRITIC = "critic"
# Less momentum than usual keeps a GAN stable (Radford 2016, arXiv 1511.06434).
_ADAM_BETAS = (0.5, 0.999)


class TaskWithCritic[BatchT, CalibrationT: Calibration](Task[BatchT, CalibrationT]):
    """A base class that comes before a generator's own task, and adds the critic to it.

    A subclass supplies `critic_inputs`, and adds `adversarial_loss` to its `loss`.
    """

    def num_critic_inputs(self) -> int:
        """Return the number of the critic's input channels."""
        return self.num_inputs()

    def critic_inputs(self, trainer: TrainingContext, batch: BatchT) -> tuple[Tensor, Tensor]:
        """Return a batch's real and generated images, each (batch, channel, z, y, x)."""
        raise NotImplementedError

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
        network.add_module(_CRITIC, critic.build(self.num_critic_inputs(), num_outputs=1))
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

    def training_step(self, trainer: TrainingContext, batches: Iterable[BatchT]) -> StepLosses:
        """Update the critic, and then the generator, each with all batches."""
        batches = list(batches)
        generator_optimizer, critic_optimizer = trainer.optimizers
        critic_loss = trainer.backward(self._critic_loss, batches)
        trainer.update(critic_optimizer)
        loss = trainer.backward(self.loss, batches)
        trainer.update(generator_optimizer)
        return {"loss": loss, "loss_critic": critic_loss}

    def adversarial_loss(self, trainer: TrainingContext, generated: Tensor) -> Tensor:
        """Return a loss that is low if the critic takes some of its inputs for real."""
        # softplus(-logit) is the cross-entropy for the label "real".
        return softplus(-trainer.network.get_submodule(_CRITIC)(generated)).mean()

    def _critic_loss(self, trainer: TrainingContext, batch: BatchT) -> Tensor:
        real, generated = self.critic_inputs(trainer, batch)
        critic = trainer.network.get_submodule(_CRITIC)
        return (softplus(-critic(real)) + softplus(critic(generated.detach()))).mean()
