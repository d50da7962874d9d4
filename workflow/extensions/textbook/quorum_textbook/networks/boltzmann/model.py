"""The energy, the sampling and the loss of Boltzmann machines.

Layer 0 holds the pixels. The restricted machine (RBM) number k joins the layers k and k + 1.
States are probabilities or samples of a layer's units: (batch, unit).
"""

from collections.abc import Sequence
from itertools import pairwise

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.encoder import Encoder
from quorum_textbook.networks.boltzmann import BoltzmannConfig

_MEAN_FIELD_STEPS = 10
_GENERATION_SWEEPS = 1000
# Hinton 2010, A practical guide to training restricted Boltzmann machines, section 8.
_INITIAL_WEIGHT_SD = 0.01


class BoltzmannMachine(Encoder):
    """Units in layers, connected from each layer to the next.

    Each RBM has biases for its lower and its upper layer. Joined into one machine, they use the
    upper biases, and the lower ones of the pixels.

    Attributes:
        lower: Each RBM's biases of its lower layer: (unit,). See also `upper`.
    """

    def __init__(self, config: BoltzmannConfig, num_inputs: int) -> None:
        super().__init__(config.dimensions, num_inputs, config.grid)
        self.is_joint = config.is_joint
        self.num_sweeps = config.num_sweeps
        self.sizes = [self.to_pixels.num_pixels, *config.dense]
        # The number of RBMs, one per hidden layer.
        self.depth = len(config.dense)

        self._rbms = [nn.Linear(lower, upper) for lower, upper in pairwise(self.sizes)]
        for rbm in self._rbms:
            nn.init.normal_(rbm.weight, std=_INITIAL_WEIGHT_SD)
            nn.init.zeros_(rbm.bias)
        # Named as in the network `dense`, which can start from them.
        self.down = nn.ModuleList(self._rbms)
        self.lower = nn.ParameterList(torch.zeros(size) for size in self.sizes[:-1])

    @property
    def weights(self) -> list[Tensor]:
        """Each RBM's weights: (lower unit, upper unit)."""
        return [rbm.weight.T for rbm in self._rbms]

    @property
    def upper(self) -> list[Tensor]:
        """Each RBM's biases of its upper layer."""
        return [rbm.bias for rbm in self._rbms]

    def forward(self, image: Tensor, mask: Tensor | None = None) -> list[Tensor]:
        """Return the top layer's probabilities (batch, unit), and the pixels decoded from them.

        The images are (batch, channel, z, y, x). Masks are ignored.
        """
        pixels = self.to_pixels(image)
        if self.is_joint:
            code = self.mean_field(pixels)[-1]
            biases = self._joint_biases()
        else:
            code = self.propagate_up(pixels, self.depth)[-1]
            biases = list(self.lower)
        # Decode in one pass down. `biases[rbm]` are those of the lower layer of that RBM.
        values = code
        for rbm in reversed(range(self.depth)):
            values = (values @ self.weights[rbm].T + biases[rbm]).sigmoid()
        return [code, values]

    def loss(self, image: Tensor, progress: float) -> Tensor:
        """Return a loss whose gradient is that of contrastive divergence, for one RBM at a time.

        `progress` is the share of the training that is done. It is divided into equal stages, one
        per RBM from the bottom up. A joint machine has a further stage, for all layers together.
        """
        pixels = self.to_pixels(image)
        num_stages = self.depth + 1 if self.is_joint else self.depth
        stage = int(progress * num_stages)
        if stage == self.depth:
            return self._joint_loss(pixels)
        with torch.no_grad():
            data = self.propagate_up(pixels, stage)[-1]
            sampled = self.sample_rbm(data, stage)
        return (self.free_energy(data, stage) - self.free_energy(sampled, stage)).mean()

    def generate_images(self, count: int) -> Tensor:
        """Return the pixels of new images, (count, n), by Gibbs sampling that starts at noise."""
        if self.is_joint:
            states = [torch.rand(count, size).bernoulli() for size in self.sizes]
            for _ in range(_GENERATION_SWEEPS):
                states = self.sample_joint(states)
            return self.conditional(states, 0)

        # A deep belief network: sample only in the top RBM, then pass down once to the pixels.
        top_rbm = self.depth - 1
        values = torch.rand(count, self.sizes[top_rbm])
        for _ in range(_GENERATION_SWEEPS):
            values = self.sample_rbm(values, top_rbm)
        for rbm in reversed(range(top_rbm)):
            values = self._lower_given(values.bernoulli(), rbm)
        return values

    def energy(self, states: Sequence[Tensor]) -> Tensor:
        """Return the joint machine's energy (batch,) of the states (batch, unit) of all layers."""
        pixel_biases = self.lower[0]
        energy = -states[0] @ pixel_biases
        for rbm, (lower_states, upper_states) in enumerate(pairwise(states)):
            interaction = ((lower_states @ self.weights[rbm]) * upper_states).sum(1)
            energy = energy - upper_states @ self.upper[rbm] - interaction
        return energy

    def free_energy(self, lower_states: Tensor, rbm: int) -> Tensor:
        """Return the free energy (batch,) of states (batch, unit) of an RBM's lower layer.

        All states of the upper layer are summed out. `rbm` is the RBM's number.
        """
        inputs = lower_states @ self.weights[rbm] + self.upper[rbm]
        return -lower_states @ self.lower[rbm] - functional.softplus(inputs).sum(1)

    def propagate_up(self, pixels: Tensor, top_layer: int) -> list[Tensor]:
        """Return the probabilities (batch, unit) of layers 0 to `top_layer`, in one upward pass."""
        states = [pixels]
        for rbm in range(top_layer):
            states.append(self._upper_given(states[-1], rbm))
        return states

    def sample_rbm(self, lower_states: Tensor, rbm: int) -> Tensor:
        """Run `num_sweeps` of Gibbs sampling in one RBM, starting from states of its lower layer.

        Return the lower layer's probabilities (batch, unit) after the last sweep.
        """
        for _ in range(self.num_sweeps):
            upper_states = self._upper_given(lower_states, rbm).bernoulli()
            lower_states = self._lower_given(upper_states, rbm)
        return lower_states

    def conditional(self, states: Sequence[Tensor], layer: int) -> Tensor:
        """Return one layer's probabilities (batch, unit), given the states of all layers."""
        inputs = self._joint_biases()[layer]
        if layer > 0:
            inputs = inputs + states[layer - 1] @ self.weights[layer - 1]
        if layer < self.depth:
            inputs = inputs + states[layer + 1] @ self.weights[layer].T
        return inputs.sigmoid()

    def mean_field(self, pixels: Tensor) -> list[Tensor]:
        """Return the mean-field probabilities of the joint machine's layers, given the pixels."""
        states = self.propagate_up(pixels, self.depth)
        for _ in range(_MEAN_FIELD_STEPS):
            for layer in range(1, len(states)):
                states[layer] = self.conditional(states, layer)
        return states

    def sample_joint(self, states: Sequence[Tensor]) -> list[Tensor]:
        """Return the states after one sweep of Gibbs sampling: the even layers, then the odd."""
        states = list(states)
        layers = range(len(states))
        for layer in [*layers[::2], *layers[1::2]]:
            states[layer] = self.conditional(states, layer).bernoulli()
        return states

    def _joint_loss(self, pixels: Tensor) -> Tensor:
        """Return the mean energy of pixels (batch, pixel) minus that of the machine's samples."""
        with torch.no_grad():
            data = self.mean_field(pixels)
            sampled = [state.bernoulli() for state in data]
            for _ in range(self.num_sweeps):
                sampled = self.sample_joint(sampled)
        return (self.energy(data) - self.energy(sampled)).mean()

    def _joint_biases(self) -> list[Tensor]:
        return [self.lower[0], *self.upper]

    def _upper_given(self, lower_states: Tensor, rbm: int) -> Tensor:
        """Return the probabilities (batch, unit) of an RBM's upper layer, given its lower one."""
        return (lower_states @ self.weights[rbm] + self.upper[rbm]).sigmoid()

    def _lower_given(self, upper_states: Tensor, rbm: int) -> Tensor:
        """Return the probabilities (batch, unit) of an RBM's lower layer, given its upper one."""
        return (upper_states @ self.weights[rbm].T + self.lower[rbm]).sigmoid()


def create(config: BoltzmannConfig, num_inputs: int, num_outputs: int) -> BoltzmannMachine:
    """Return the network."""
    return BoltzmannMachine(config, num_inputs)
