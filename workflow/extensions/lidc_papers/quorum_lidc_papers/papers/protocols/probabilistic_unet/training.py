"""One run of `probabilistic_unet`."""

import math

import numpy as np
import torch
from torch import Tensor
from torch.optim.optimizer import StateDict

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.learning.training.devices import choose_device
from quorum_lidc_papers.papers.protocols.probabilistic_unet.augmentation import random_crops
from quorum_lidc_papers.papers.protocols.probabilistic_unet.crops import ReleasedCrops
from quorum_lidc_papers.papers.protocols.probabilistic_unet.network import KohlUNet
from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import (
    NUM_READERS,
    UNetSettings,
)

_STEPS_PER_ROUND = 200


class UNetTraining:
    """Trains on random pairs of an image and one of its readers' masks.

    Attributes:
        network: The network after the latest step.
        num_rounds: How often `train_round` is called for all steps.
    """

    def __init__(self, protocol: UNetSettings, seed: int, train: ReleasedCrops) -> None:
        self._protocol = protocol
        self._seed = seed
        self._train = train
        self._device = choose_device()
        self.num_rounds = math.ceil(protocol.num_steps / _STEPS_PER_ROUND)

        torch.manual_seed(seed)
        self.network = KohlUNet(protocol.channels, protocol.num_latents).to(self._device)
        self._optimizer = _make_adam(self.network, protocol.weight_decay)

    def train_round(self, number: int) -> None:
        """Take the steps of the round with this number (from 0).

        Raises:
            InputError: If the loss isn't finite.
        """
        first_step = number * _STEPS_PER_ROUND
        end_step = min(first_step + _STEPS_PER_ROUND, self._protocol.num_steps)
        losses = [self._train_step(step) for step in range(first_step, end_step)]
        mean_loss = float(torch.stack(losses).mean())
        if not math.isfinite(mean_loss):
            raise InputError(
                f"the training of the Probabilistic U-Net diverged: the loss of seed {self._seed} "
                f"became {mean_loss} before step {end_step}",
                "a finite loss",
                "replace that seed under protocol.seeds in the paper's YAML file, and mention "
                "the failed training when you report the results",
            )
        LOG.info("step %d of %d: loss %.1f", end_step, self._protocol.num_steps, mean_loss)

    @torch.no_grad()
    def sample_masks(self, image: FloatArray, generator: np.random.Generator) -> BoolArray:
        """Return masks (samples, y, x) from the prior, for one image (y, x)."""
        shape = (self._protocol.num_samples, 1, self._protocol.num_latents)
        noise = self._to_device(generator.standard_normal(shape))
        masks = self.network.sample(self._to_device(image)[None, None], noise)
        return masks[0].cpu().numpy()

    def state_dict(self) -> StateDict:
        """Return everything that changes from step to step."""
        return {"network": self.network.state_dict(), "optimizer": self._optimizer.state_dict()}

    def load_state_dict(self, checkpoint: StateDict) -> None:
        """Restore what `state_dict` returned."""
        self.network.load_state_dict(checkpoint["network"])
        self._optimizer.load_state_dict(checkpoint["optimizer"])

    def _train_step(self, step: int) -> Tensor:
        """Update the weights with the batch of a step (from 0), and return its loss."""
        protocol = self._protocol
        generator = np.random.default_rng([self._seed, step])
        images, masks = self._sample_batch(generator)
        noise = self._to_device(generator.standard_normal((len(images), protocol.num_latents)))
        loss = self.network.loss(images, masks, noise, protocol.beta)

        for group in self._optimizer.param_groups:
            group["lr"] = learning_rate(protocol, step)
        self._optimizer.zero_grad()
        torch.autograd.backward(loss)
        self._optimizer.step()
        return loss.detach()

    def _sample_batch(self, generator: np.random.Generator) -> tuple[Tensor, Tensor]:
        """Return random crops (batch, 1, y, x), and a random reader's mask (batch, y, x) each."""
        protocol = self._protocol
        rows = generator.integers(len(self._train.images), size=protocol.batch_size)
        readers = generator.integers(NUM_READERS, size=protocol.batch_size)
        images, masks = random_crops(
            self._to_device(self._train.images[rows]).unsqueeze(1),
            self._to_device(self._train.masks[rows, readers]).unsqueeze(1),
            protocol.crop_px,
            protocol.augmentation,
            generator,
        )
        return images, masks.squeeze(1).long()

    def _to_device(self, values: FloatArray | BoolArray) -> Tensor:
        return torch.from_numpy(values.astype(np.float32)).to(self._device)


def learning_rate(protocol: UNetSettings, step: int) -> float:
    """Return the learning rate of a step (from 0). Each rate gets an equal share of the steps."""
    stage = step * len(protocol.learning_rates) // protocol.num_steps
    return protocol.learning_rates[stage]


def _make_adam(network: KohlUNet, weight_decay: float) -> torch.optim.Adam:
    """Return the optimizer. As in the authors' code, neither biases nor the last layer decay."""
    decaying: list[Tensor] = []
    exempt: list[Tensor] = []
    for name, weights in network.named_parameters():
        if name.endswith("bias") or name.startswith("score."):
            exempt.append(weights)
        else:
            decaying.append(weights)
    optimizer = torch.optim.Adam(decaying, weight_decay=weight_decay)
    optimizer.add_param_group({"params": exempt, "weight_decay": 0.0})
    return optimizer
