"""The layers of the linear probe on DINOv2."""

from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.core.depth_axis import add_depth, drop_depth
from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES, Dinov2
from quorum.learning.networks.blocks.settings import DINOV2_NUM_BLOCKS, DINOV2_PATCH_PX
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.learning.networks.dinov2_probe import Dinov2ProbeConfig, count_views
from quorum.learning.networks.dinov2_probe.lesion_head import LesionHead, local_contrast
from quorum.learning.networks.dinov2_probe.scanned_field import find_field

# ASSUME: mean, standard deviation and maximum, chosen by cross-validation in the training sets of
# COVID-CT and BUSI. The maximum doesn't dilute a small finding.
_NUM_STATISTICS = 3
_SPACE = (2, 3, 4)
_MIN_VARIANCE = 1e-8


class Encoding(NamedTuple):
    """What DINOv2 sees in some images."""

    features: Tensor
    """(batch, feature, slab, y, x)."""
    slab_weights: Tensor
    """(batch, 1, slab, 1, 1), of mean 1. They are 0 where a volume is only padded."""
    field: Tensor
    """(batch, 1, slab, y, x): 1 where any view has its scanned field, and otherwise 0."""

    def pooled(self) -> Tensor:
        """Return the features' statistics over all patches: (batch, feature, 1, 1, 1)."""
        return torch.cat(_statistics(self.features, self.slab_weights), 1)


class Dinov2Probe(nn.Module):
    """Frozen DINOv2, statistics of its features over all patches, and a linear layer.

    Attributes:
        center: The training images' mean pooled features, which are subtracted before `head`.
    """

    def __init__(self, config: Dinov2ProbeConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        self._config = config
        self._num_views = count_views(num_inputs, is_2d=config.dimensions == 2)
        self._is_colour = self._num_views < num_inputs
        width = _NUM_STATISTICS * self._num_views * NUM_FEATURES
        self.features = Dinov2(num_inputs=3, num_frozen_blocks=DINOV2_NUM_BLOCKS)
        self.center = nn.Buffer(torch.zeros(width))
        self.head = Layers(config.dimensions).Conv(width, num_outputs, 1)

    def forward(self, image: Tensor, pooled: Tensor | None = None) -> Tensor:
        """Return logits (batch, num_outputs) for images (batch, channel, z, y, x).

        Given the images' `pooled_features`, it doesn't compute them again.
        """
        pooled = self.pooled_features(image) if pooled is None else add_depth(pooled)
        return self._apply_head(pooled - self.center[:, None, None, None]).flatten(1)

    def pooled_features(self, image: Tensor) -> Tensor:
        """Return (batch, feature, 1, 1, 1) for images (batch, channel, z, y, x)."""
        return self.encode(image).pooled()

    def encode(self, image: Tensor) -> Encoding:
        """Return the patches' features of images (batch, channel, z, y, x)."""
        image = add_depth(image)
        num_channels, depth, height, width = map(int, image.shape[1:])
        thickness = self._config.slices_per_slab
        num_slabs = depth // thickness
        slabs = image.reshape(-1, num_channels, num_slabs, thickness, height, width)
        views = slabs
        if not self._is_colour:
            # As the three colours. An average alone would blur a small finding away.
            views = torch.stack([slabs.amax(3), slabs.mean(3), slabs.amin(3)], 3)
        grid = self._config.num_patches
        size_px = [num_patches * DINOV2_PATCH_PX for num_patches in grid]
        resized = functional.interpolate(
            views.reshape(-1, 3, height, width), size_px, mode="bilinear"
        )
        maps = self.features(resized).reshape(-1, self._num_views, num_slabs, NUM_FEATURES, *grid)
        field = find_field(resized).reshape(-1, self._num_views, num_slabs, *grid)
        return Encoding(
            maps.transpose(2, 3).flatten(1, 2), _slab_weights(slabs), field.amax(1, keepdim=True)
        )

    def _apply_head(self, maps: Tensor) -> Tensor:
        return add_depth(self.head(drop_depth(maps, self._config.dimensions)))


class PlainProbe(Dinov2Probe):
    """The probe without a lesion map."""

    def class_map(self, inputs: Tensor) -> Tensor:
        """Return the maps whose means are the logits: (batch, num_outputs, z, y, x).

        Each statistic's difference from `center` is shared among the patches that cause it.
        """
        image = add_depth(prepare_inputs(self, inputs, self._config.dimensions))
        maps, weights, _ = self.encode(image)
        mean, deviation, maximum = _statistics(maps, weights)
        centers = self.center.reshape(_NUM_STATISTICS, -1, 1, 1, 1)
        is_maximum = (maps == maximum).float()
        contributions = [
            (maps - centers[0]) * weights,
            (deviation - centers[1]) * weights * ((maps - mean) / deviation) ** 2,
            (maximum - centers[2]) * is_maximum / is_maximum.mean(_SPACE, keepdim=True),
        ]
        coarse_maps = self._apply_head(torch.cat(contributions, 1))
        return resize_to(coarse_maps, image.shape[2:])


class LesionProbe(Dinov2Probe):
    """The probe with a `LesionHead`, whose logits are added to those of the whole image."""

    def __init__(self, config: Dinov2ProbeConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__(config, num_inputs, num_outputs)
        self.lesions = LesionHead(self._num_views, num_outputs)

    def forward(self, image: Tensor, pooled: Tensor | None = None) -> Tensor:
        """Return logits (batch, num_outputs) for images (batch, channel, z, y, x).

        Given the first result of `pooled_with_maps`, it doesn't look at the images.
        """
        pooled = self._pooled_with_maps(image)[0] if pooled is None else add_depth(pooled)
        width = len(self.center)
        return super().forward(image, pooled[:, :width]) + pooled[:, width:].flatten(1)

    def pooled_with_maps(self, inputs: Tensor) -> tuple[Tensor, Tensor]:
        """Return `pooled_features` followed by the lesion head's logits, and `intrinsic_map`."""
        return self._pooled_with_maps(prepare_inputs(self, inputs, self._config.dimensions))

    def intrinsic_map(self, inputs: Tensor) -> Tensor:
        """Return the lesion maps (batch, num_outputs, slab, y, x); see `LesionHead.maps`."""
        return self.pooled_with_maps(inputs)[1]

    def _pooled_with_maps(self, image: Tensor) -> tuple[Tensor, Tensor]:
        encoding = self.encode(image)
        patches = local_contrast(encoding.features)
        logits = self.lesions(patches, encoding.slab_weights, encoding.field)
        pooled = torch.cat([encoding.pooled(), logits[:, :, None, None, None]], 1)
        return pooled, self.lesions.maps(patches, encoding.field)


def merge_windows(pooled: Tensor) -> Tensor:
    """Return a whole image's `pooled_features` (feature, ..), given its windows' (window, ..)."""
    means, deviations, maxima = pooled.chunk(_NUM_STATISTICS, 1)
    variance = (deviations**2).mean(0) + means.var(0, correction=0)
    return torch.cat([means.mean(0), variance.sqrt(), maxima.amax(0)])


def create(config: Dinov2ProbeConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return the network."""
    probe = LesionProbe if config.has_lesion_map else PlainProbe
    return probe(config, num_inputs, num_outputs)


def _slab_weights(slabs: Tensor) -> Tensor:
    """Return weights (batch, 1, slab, 1, 1) of mean 1 for (batch, channel, slab, z, y, x).

    A short volume is padded by repeating its end slices. Such repeats get the weight 0.
    """
    # The first slab is compared with something that always differs from it.
    previous = torch.cat([slabs[:, :, :1] + 1, slabs], 2)[:, :, :-1]
    is_new = ((slabs - previous).abs().amax((1, 3, 4, 5)) > 0).float()
    return (is_new / is_new.mean(1, keepdim=True))[:, None, :, None, None]


def _statistics(maps: Tensor, weights: Tensor) -> tuple[Tensor, Tensor, Tensor]:
    mean = (maps * weights).mean(_SPACE, keepdim=True)
    variance = ((maps - mean) ** 2 * weights).mean(_SPACE, keepdim=True)
    return mean, (variance + _MIN_VARIANCE).sqrt(), maps.amax(_SPACE, keepdim=True)
