"""The layers, the loss and the sampling of the probabilistic U-Net."""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.distributions import Independent, Normal, kl_divergence

from quorum.core.depth_axis import add_depth, drop_depth
from quorum.learning.networks import SupervisedLoss
from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.blocks.tensors import spatial_mean, spread_like
from quorum.learning.networks.compact_unet.model import CompactUNet, channels_to_space
from quorum.learning.networks.prob_unet import ProbabilisticUNetConfig

# Limits of the latent variables' log standard deviation, so that no sample overflows.
_MIN_LOG_SD = -7.0
_MAX_LOG_SD = 3.0


class ProbabilisticUNet(nn.Module):
    """A U-Net, a prior and a posterior of the latent variables, and layers that join them."""

    def __init__(self, config: ProbabilisticUNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        self.dimensions = config.dimensions
        self.beta = config.beta
        self.num_samples = config.num_samples
        self.unet = _compact_unet(config, config.unet_channels, num_inputs, num_outputs)
        self.prior = _Gaussian(config, num_inputs)
        self.posterior = _Gaussian(config, num_inputs + num_outputs)
        # No normalisation follows, which would remove a latent variable that is constant in space.
        self.embed = nn.Linear(config.num_latents, self.unet.head.in_channels, bias=False)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) at the prior's mean, so without randomness."""
        return self._decode(self.unet.head_features(image), self.prior(image).mean)

    def segmentation_loss(
        self, inputs: Tensor, target: Tensor, voxel_weights: Tensor, supervised_loss: SupervisedLoss
    ) -> Tensor:
        """Return the negative evidence lower bound per counted voxel, a scalar.

        That is the loss of logits decoded from a sample of the posterior, plus the posterior's
        divergence from the prior. See `networks.HasSegmentationLoss` for the arguments.
        """
        image = prepare_inputs(self, inputs, self.dimensions)
        mask = drop_depth(torch.where(voxel_weights > 0, target, 0), self.dimensions)
        signed_mask = 2 * mask - 1  # from -1 to 1, like the image
        posterior = self.posterior(torch.cat([image, signed_mask], dim=1))
        logits = add_depth(self._decode(self.unet.head_features(image), posterior.rsample()))
        divergence = kl_divergence(posterior, self.prior(image)).sum()
        penalty = self.beta * divergence / voxel_weights.sum().clamp(min=1)
        return supervised_loss(logits, target, voxel_weights) + penalty

    def sample(self, inputs: Tensor, generator: torch.Generator) -> Tensor:
        """Return logits sampled from the prior: (num_samples, num_outputs, z, y, x).

        Args:
            inputs: One crop: (1, channel, z, y, x).
            generator: The source of randomness, on the CPU.
        """
        image = prepare_inputs(self, inputs, self.dimensions)
        prior = self.prior(image)
        features = self.unet.head_features(image)
        noise = torch.randn(self.num_samples, prior.mean.shape[1], generator=generator)
        latents = prior.mean + prior.base_dist.stddev * noise.to(image.device)
        return add_depth(torch.cat([self._decode(features, latent[None]) for latent in latents]))

    def _decode(self, features: Tensor, latents: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) from the features and the latent variables.

        Args:
            features: Those of the U-Net's head: (batch, channel, z, y, x).
            latents: One value of the latent variables per crop: (batch, num_latents).
        """
        # This sum equals a 1 x 1 convolution of the features and the latent variables together.
        joined = features + spread_like(self.embed(latents), features)
        return channels_to_space(self.unet.head(joined.relu_()), self.unet.strides[0])


def create(config: ProbabilisticUNetConfig, num_inputs: int, num_outputs: int) -> ProbabilisticUNet:
    """Return the network."""
    return ProbabilisticUNet(config, num_inputs, num_outputs)


class _Gaussian(nn.Module):
    """A normal distribution of the latent variables, predicted from an image."""

    def __init__(self, config: ProbabilisticUNetConfig, num_inputs: int) -> None:
        super().__init__()
        self.encoder = _compact_unet(config, config.latent_channels, num_inputs, 1).features
        self.head = nn.Linear(config.latent_channels[-1], 2 * config.num_latents)

    def forward(self, image: Tensor) -> Independent[Normal]:
        """Return the distribution of (batch, latent) for images (batch, channel, z, y, x)."""
        deepest = self.encoder.levels(image)[-1]
        # In 16 bits, the divergence of two narrow distributions would be rounding error.
        mean, log_sd = self.head(spatial_mean(deepest)).float().chunk(2, dim=1)
        sd = log_sd.clamp(_MIN_LOG_SD, _MAX_LOG_SD).exp()
        # Torch's own check of the values would wait for the GPU.
        return Independent(Normal(mean, sd, validate_args=False), 1, validate_args=False)


def _compact_unet(
    config: ProbabilisticUNetConfig, channels: Sequence[int], num_inputs: int, num_outputs: int
) -> CompactUNet:
    strides = [(2,) * config.dimensions] * len(channels)
    return CompactUNet(channels, num_inputs, num_outputs, strides)
