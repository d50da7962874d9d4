"""The base class of the convolutional encoders."""

from abc import abstractmethod
from typing import override

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.encoder import Encoder
from quorum.learning.networks.blocks.tensors import spatial_mean
from quorum_self_supervised.settings import ConvEncoderConfig

_MIN_MASK_AREA = 1e-6


class ConvEncoder(Encoder):
    """A stack of blocks, whose mean features are the code. A subclass adds `pretext_task`.

    A linear layer shows a code as a coarse picture. The features don't learn from that.
    """

    def __init__(self, config: ConvEncoderConfig, num_inputs: int) -> None:
        super().__init__(config.dimensions, num_inputs, config.grid)
        self.features = config.make_backbone(num_inputs)
        self.picture = nn.Linear(config.channels[-1], self.to_pixels.num_pixels)

    def forward(self, image: Tensor, mask: Tensor | None = None) -> list[Tensor]:
        """Return the images' features (batch, feature), and their coarse pixels (batch, pixel).

        Args:
            image: (batch, channel, z, y, x), without z in 2D.
            mask: (batch, 1, z, y, x). If given, the features are averaged inside the mask, at every
                resolution. Otherwise, they are the result of `encode`.
        """
        code = self.encode(image)
        features = code if mask is None else self._features_inside(image, mask)
        return [features, self.picture(code).sigmoid()]

    @override
    def loss(self, image: Tensor, progress: float) -> Tensor:
        """Return the pretext task's loss, plus the error of the picture drawn from the code."""
        code, pretext_loss = self.pretext_task(image)
        picture = self.picture(code.detach()).sigmoid()
        return pretext_loss + functional.mse_loss(picture, self.to_pixels(image))

    @abstractmethod
    def pretext_task(self, image: Tensor) -> tuple[Tensor, Tensor]:
        """Return the images' codes (batch, channels[-1]), and the features' loss, a scalar."""

    def encode(self, image: Tensor) -> Tensor:
        """Return the code of each image: (batch, channels[-1])."""
        return spatial_mean(self.features(image))

    def levels(self, image: Tensor) -> list[Tensor]:
        """Return the last features at each resolution, from the finest to the coarsest."""
        return self.features.levels(image)

    def _features_inside(self, image: Tensor, mask: Tensor) -> Tensor:
        """Return the mean features inside masks (batch, 1, z, y, x): (batch, feature).

        The means of all resolutions are concatenated, because the last one alone is too coarse.
        """
        means = []
        for level in self.levels(image):
            share_inside = functional.interpolate(mask, level.shape[2:], mode="area")
            total = (level * share_inside).flatten(2).sum(2)
            area = share_inside.flatten(2).sum(2)
            means.append(total / area.clamp(min=_MIN_MASK_AREA))
        return torch.cat(means, dim=1)
