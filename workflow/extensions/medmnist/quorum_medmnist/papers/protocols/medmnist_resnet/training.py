"""One run of `medmnist_resnet`.

Quorum's own loop draws batches of one size, and validates a moving average of the weights. The
paper's passes through the images in epochs and keeps the best one, so this loop is separate.
"""

import copy

import numpy as np
import torch
from sklearn.metrics import roc_auc_score
from torch import Tensor, nn
from torch.nn import functional
from torch.optim.optimizer import StateDict

from quorum.core.arrays import FloatArray, IntArray
from quorum.core.logs import LOG
from quorum.learning.training.devices import choose_device
from quorum_medmnist.datasets.medmnist.files import LabelledImages
from quorum_medmnist.papers.protocols.medmnist_resnet.network import NUM_CHANNELS, make_resnet
from quorum_medmnist.papers.protocols.medmnist_resnet.settings import ResNetSettings, ResNetVariant

_WHITE = 255
_DECAY_FACTOR = 0.1


class ResNetTraining:
    """Trains one network in epochs, and keeps the weights with the best validation AUC.

    Attributes:
        network: The network after the latest epoch.
        best_network: A copy from the first epoch with the highest validation AUC.
        validation_aucs: One per epoch so far.
    """

    def __init__(
        self,
        protocol: ResNetSettings,
        variant: ResNetVariant,
        seed: int,
        *,
        train: LabelledImages,
        validation: LabelledImages,
    ) -> None:
        self._protocol = protocol
        self._variant = variant
        self._seed = seed
        self._train = train
        self._validation = validation
        self._device = choose_device()

        torch.manual_seed(seed)
        self.network = make_resnet(variant, num_classes=2).to(self._device)
        if variant.convolution == "2d" and self._device.type == "cpu":
            # Measured on a CPU: a step takes 0.75 of the time.
            self.network.to(memory_format=torch.channels_last)
        self.best_network = copy.deepcopy(self.network)
        self.validation_aucs: list[float] = []
        self._optimizer = torch.optim.Adam(self.network.parameters())

    def train_round(self, number: int) -> None:
        """Train the epoch with this number (from 0), and validate it."""
        loss = self._train_epoch(number)
        probabilities = self.predict(self.network, self._validation.images)
        auc = float(roc_auc_score(self._validation.labels[:, 0], probabilities))
        if auc > max(self.validation_aucs, default=-np.inf):
            self.best_network.load_state_dict(self.network.state_dict())
        self.validation_aucs.append(auc)
        LOG.info("epoch %d: loss %.4f, validation AUC %.4f", number + 1, loss, auc)

    @torch.no_grad()
    def predict(self, network: nn.Module, images: IntArray) -> FloatArray:
        """Return the probability of class 1, (images,), for images as in `LabelledImages`."""
        network.eval()
        batches = _in_batches(np.arange(len(images)), self._protocol.batch_size)
        logits = torch.cat([network(self._as_inputs(images[rows])) for rows in batches])
        return logits.softmax(dim=1)[:, 1].cpu().numpy()

    def state_dict(self) -> StateDict:
        """Return everything that changes from epoch to epoch."""
        return {
            "network": self.network.state_dict(),
            "best_network": self.best_network.state_dict(),
            "validation_aucs": self.validation_aucs,
            "optimizer": self._optimizer.state_dict(),
        }

    def load_state_dict(self, checkpoint: StateDict) -> None:
        """Restore what `state_dict` returned."""
        self.network.load_state_dict(checkpoint["network"])
        self.best_network.load_state_dict(checkpoint["best_network"])
        self.validation_aucs = checkpoint["validation_aucs"]
        self._optimizer.load_state_dict(checkpoint["optimizer"])

    def _train_epoch(self, epoch: int) -> float:
        """Take a step for each batch of the shuffled images, and return the steps' mean loss."""
        for group in self._optimizer.param_groups:
            group["lr"] = learning_rate(self._protocol, epoch)
        order = np.random.default_rng([self._seed, epoch]).permutation(len(self._train.labels))

        self.network.train()
        losses = []
        for rows in _in_batches(order, self._protocol.batch_size):
            logits = self.network(self._as_inputs(self._train.images[rows]))
            labels = torch.from_numpy(self._train.labels[rows, 0]).to(self._device)
            loss = functional.cross_entropy(logits, labels)
            self._optimizer.zero_grad()
            torch.autograd.backward(loss)
            self._optimizer.step()
            losses.append(loss.item())
        return float(np.mean(losses))

    def _as_inputs(self, images: IntArray) -> Tensor:
        """Return bytes (batch, channels, z, y, x) as the network's input: (batch, 3, [z,] y, x)."""
        black, white = self._protocol.input_range
        shares = torch.from_numpy(images).to(self._device).float() / _WHITE
        inputs = (black + (white - black) * shares).expand(-1, NUM_CHANNELS, -1, -1, -1)
        return inputs.squeeze(2) if self._variant.convolution == "2d" else inputs


def learning_rate(protocol: ResNetSettings, epoch: int) -> float:
    """Return the learning rate of an epoch (from 0)."""
    num_decays = sum(epoch >= milestone for milestone in protocol.decay_after_epochs)
    return protocol.learning_rate * _DECAY_FACTOR**num_decays


def _in_batches(rows: IntArray, batch_size: int) -> list[IntArray]:
    return [rows[start : start + batch_size] for start in range(0, len(rows), batch_size)]
