"""The layers and the loss of the dense autoencoder."""

from itertools import pairwise

from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.convolution import chain_blocks, make_activation
from quorum.learning.networks.blocks.encoder import Encoder
from quorum_textbook.networks.autoencoder import AutoencoderConfig

# Keeps the logarithms in the sparsity penalty finite.
_EPSILON = 1e-4


class Autoencoder(Encoder):
    """Dense layers from pixels (0 to 1) down to a code, and their mirror images back."""

    def __init__(self, config: AutoencoderConfig, num_inputs: int) -> None:
        super().__init__(config.dimensions, num_inputs, config.grid)
        sizes = [self.to_pixels.num_pixels, *config.dense]
        self.sparsity = config.sparsity
        self.activity = config.activity
        self.activation = make_activation(config.activation)
        self.down = nn.ModuleList(chain_blocks(nn.Linear, sizes))
        self.up = nn.ModuleList(nn.Linear(upper, lower) for lower, upper in pairwise(sizes))

    def forward(self, image: Tensor, mask: Tensor | None = None) -> list[Tensor]:
        """Return the code (batch, unit), and the pixels decoded from it (batch, pixel).

        The images are (batch, channel, z, y, x). Masks are ignored.
        """
        all_layers = range(len(self.down))
        code = self._encode(self.to_pixels(image), all_layers)[-1]
        return [code, self._decode(code, all_layers)]

    def loss(self, image: Tensor, progress: float) -> Tensor:
        """Return the reconstruction error of the layers in training, plus the sparsity penalty.

        `progress` is the share of the training that is done. It is divided into equal stages: one
        for each layer, which learns alone to reconstruct its own input, and a last one for all
        together.
        """
        depth = len(self.down)
        stage = int(progress * (depth + 1))
        trained_layers = range(stage, stage + 1) if stage < depth else range(depth)
        layers_below = range(trained_layers.start)

        inputs = self._encode(self.to_pixels(image), layers_below)[-1]
        if layers_below:
            inputs = inputs.detach()
        codes = self._encode(inputs, trained_layers)[1:]
        error = functional.mse_loss(self._decode(codes[-1], trained_layers), inputs)
        penalty = sum(self._divergence(code.mean(0)) for code in codes)
        # The error is a mean over the inputs' units, so the penalty is divided by their number too.
        return error + self.sparsity * penalty / inputs.shape[1]

    def _encode(self, values: Tensor, layers: range) -> list[Tensor]:
        """Return the given values, then those after each of some layers; all are (batch, unit)."""
        activations = [values]
        for layer in layers:
            activations.append(self.activation(self.down[layer](activations[-1])))
        return activations

    def _decode(self, values: Tensor, layers: range) -> Tensor:
        """Return values (batch, unit) taken back through some layers, the last one first."""
        for layer in reversed(layers):
            values = self.up[layer](values).sigmoid()
        return values

    def _divergence(self, mean_activations: Tensor) -> Tensor:
        """Return how far mean activations (unit,) are from `activity`: the summed KL divergence."""
        means = mean_activations.clamp(_EPSILON, 1 - _EPSILON)
        wanted = means.new_tensor(self.activity)
        when_on = wanted * (wanted / means).log()
        when_off = (1 - wanted) * ((1 - wanted) / (1 - means)).log()
        return (when_on + when_off).sum()


def create(config: AutoencoderConfig, num_inputs: int, num_outputs: int) -> Autoencoder:
    """Return the network."""
    return Autoencoder(config, num_inputs)
