"""The two stages of the detector `centre_map`."""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.networks.blocks.convolution import chain_blocks
from quorum.networks.blocks.tensors import highest_near
from quorum.networks.centre_map import CentreMapConfig
from quorum.networks.compact_unet.model import CompactUNet

# The second stage sees cubes whose voxels are this many of the image's. Each is twice the last.
_SCALES = (1, 2, 4)
# ASSUME: about 250 peaks in a scan's lungs, and more in crops, which hold more nodules (choice).
_VOXELS_PER_PEAK = 16000
_MORE_PEAKS_IN_TRAINING = 3
_MIN_PEAKS = 2
# A peak is the highest voxel in a cube of this side, as for the task detection's candidates.
_PEAK_VOX = 5
# Before training, one voxel in 100 is a centre (Lin 2017, arXiv 1708.02002).
_INITIAL_LOGIT = -4.6
# In prediction, the second stage sees each cube as it is, and turned by 180 degrees around each
# axis. A turn reverses two dimensions of (cube, channel, z, y, x).
_HALF_TURNS = ((3, 4), (2, 4), (2, 3))


class CentreMap(CompactUNet):
    """The heat map, and a second stage if the settings give it channels."""

    def __init__(self, config: CentreMapConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__(config.channels, num_inputs, num_outputs)
        assert self.head.bias is not None
        nn.init.constant_(self.head.bias, _INITIAL_LOGIT)
        # The radius of the second stage's cubes: each of its unpadded convolutions trims a voxel
        # from every face, until only the centre is left.
        self.radius_vox = len(config.second_channels)
        self.second: nn.Module | None = None
        if config.second_channels:
            # At each scale, it sees the inputs and the heat map.
            widths = [len(_SCALES) * (num_inputs + 1), *config.second_channels]
            head = nn.Linear(widths[-1], 1)
            self.second = nn.Sequential(*chain_blocks(_unpadded_conv, widths), nn.Flatten(), head)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, stage, z, y, x) for images (batch, channel, z, y, x).

        Channel 0 is the heat map. With a second stage, channel 1 has that stage's logits at the
        map's highest peaks, and -inf elsewhere.
        """
        heat_map = self.first_stage(image)
        if self.second is None:
            return heat_map
        rescored = self._rescore_peaks(self.second, image, heat_map.detach().float())
        return torch.cat([heat_map, rescored], dim=1)

    def first_stage(self, image: Tensor) -> Tensor:
        """Return channel 0 of `forward`, without running the second stage."""
        return super().forward(image)

    def _rescore_peaks(self, second_stage: nn.Module, image: Tensor, heat_map: Tensor) -> Tensor:
        """Return the second stage's logits at the highest peaks, and -inf elsewhere.

        Args:
            second_stage: Gives one logit for each of the cubes of `_cubes_at`.
            image: (batch, channel, z, y, x).
            heat_map: The first stage's logits: (batch, 1, z, y, x), like the result.
        """
        is_peak = heat_map == highest_near(heat_map, _PEAK_VOX)
        peaks = heat_map.where(is_peak, -torch.inf).flatten(1)  # (batch, voxel)
        factor = _MORE_PEAKS_IN_TRAINING if self.training else 1
        num_voxels = peaks.shape[1]
        num_peaks = num_voxels * factor // _VOXELS_PER_PEAK + _MIN_PEAKS
        chosen = peaks.topk(num_peaks).indices  # (batch, peak)

        # Doubled, the probabilities span as much as the image, which is from -1 to 1.
        inputs = torch.cat([image, 2 * heat_map.sigmoid()], dim=1)
        cubes = torch.cat(
            [
                _cubes_at(sample, indices, self.radius_vox)
                for sample, indices in zip(inputs, chosen, strict=True)
            ]
        )
        if self.training:
            # As augmentation, half of the cubes swap y and x.
            cubes[::2] = cubes[::2].transpose(-1, -2).clone()
            logits = second_stage(cubes)
        else:
            views = [cubes, *(cubes.flip(turn) for turn in _HALF_TURNS)]
            logits = torch.stack([second_stage(view) for view in views]).mean(0)
        logits = logits.reshape(chosen.shape).float()
        rescored = torch.full_like(peaks, -torch.inf).scatter(1, chosen, logits)
        return rescored.reshape(heat_map.shape)


def _cubes_at(image: Tensor, flat_indices: Tensor, radius_vox: int) -> Tensor:
    """Return a cube around each of some voxels, with the resolutions of `_SCALES` as channels.

    Where a cube reaches beyond the image, the image's border is repeated.

    Args:
        image: (channel, z, y, x).
        flat_indices: The voxels' indices in the flattened image: (n,).
        radius_vox: Voxels from a cube's centre to its face.

    Returns:
        (n, scale * channel, side, side, side), where side is 2 * radius_vox + 1.
    """
    centres = _unravel(flat_indices, image.shape[1:])
    offsets = torch.arange(-radius_vox, radius_vox + 1, device=image.device)
    cubes = []
    for scale in _SCALES:
        # Each scale is twice the last, so the last one's image is halved once more.
        if scale > 1:
            image = functional.avg_pool3d(image[None], 2)[0]
        coordinates = centres[..., None] // scale + offsets  # (3, n, side)
        axes = zip(coordinates, image.shape[1:], strict=True)
        z, y, x = (indices.clamp(0, length - 1) for indices, length in axes)
        # The three indices broadcast to (n, side, side, side).
        cubes.append(image[:, z[:, :, None, None], y[:, None, :, None], x[:, None, None]])
    by_channel = torch.cat(cubes)  # (scale * channel, n, side, side, side)
    # Convolutions are quicker if the channels come last in memory.
    channels_last = by_channel.permute(1, 2, 3, 4, 0).contiguous()
    return channels_last.permute(0, 4, 1, 2, 3)


def _unravel(flat_indices: Tensor, size: Sequence[int]) -> Tensor:
    """Return the voxels (z, y, x) as (3, n), for indices (n,) into a flattened image of a size.

    Exported to ONNX, `torch.unravel_index` and `%` would only work for images of one size.
    """
    _, height, width = size
    rows_before = flat_indices // width
    z = flat_indices // (height * width)
    y = rows_before - z * height
    x = flat_indices - rows_before * width
    return torch.stack([z, y, x])


def _unpadded_conv(num_in: int, num_out: int) -> nn.Module:
    return nn.Sequential(
        nn.Conv3d(num_in, num_out, 3), nn.BatchNorm3d(num_out), nn.ReLU(inplace=True)
    )
