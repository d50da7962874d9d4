"""The layers and the loss of the local detector. A *cell* is a voxel of its heat map."""

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.compact_unet.model import channels_to_space
from quorum.learning.networks.local_detector import LocalDetectorConfig

_CELL_VOX = LocalDetectorConfig.output_stride
_CELLS_PER_BLOCK = 2 * 2 * 2
_NUM_RESIDUAL_LAYERS = 3
_INITIAL_LOGIT = -6.0
# Keeps the odds finite and above 0.
_MAX_LOGIT = 30.0
# Inputs begin at -1. With this offset, their logarithm is finite, and steep where ground glass is.
_LOG_OFFSET = 1.125
# ASSUME: a nodule's peak belongs within half its radius, or 2 voxels, of its centre. Background
# begins 3 voxels beyond its surface (choice).
_MIN_CORE_VOX = 2.0
_MARGIN_VOX = 3.0
# ASSUME: a batch learns from its hardest negatives, 16 per crop (choice).
_NEGATIVES_PER_CROP = 16
# ASSUME: a false positive and a peak's position weigh half as much as a missed nodule (choice).
_NEGATIVE_WEIGHT = 0.5
_LOCATION_WEIGHT = 0.5


class LocalDetector(nn.Module):
    """Two convolutions at half the resolution, and residual ones at a quarter."""

    def __init__(self, config: LocalDetectorConfig, num_inputs: int) -> None:
        super().__init__()
        fine, coarse = config.channels
        self.stem = nn.Sequential(
            _conv_block(2 * num_inputs, fine, kernel=4, stride=2),
            _conv_block(fine, fine),
            _conv_block(fine, coarse, kernel=2, stride=2),
        )
        self.residuals = nn.ModuleList(
            _conv_block(coarse, coarse) for _ in range(_NUM_RESIDUAL_LAYERS)
        )
        self.head = nn.Sequential(
            _conv_block(coarse, 2 * coarse, kernel=1), nn.Conv3d(2 * coarse, _CELLS_PER_BLOCK, 1)
        )

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, 1, z / 2, y / 2, x / 2) for images (batch, channel, z, y, x)."""
        return to_heat_logits(self._block_logits(image))

    def _block_logits(self, image: Tensor) -> Tensor:
        features = self.stem(with_logarithm(image))
        for layer in self.residuals:
            features = features + layer(features)
        logits: Tensor = self.head(features)
        return logits

    def detection_loss(self, inputs: Tensor, boxes: Tensor, voxel_weights: Tensor) -> Tensor:
        """Return the loss of each nodule's peak, plus that of the hardest background.

        See `quorum.learning.networks.HasDetectionLoss` for the arguments.
        """
        block_logits = self._block_logits(prepare_inputs(self, inputs, dimensions=3))
        logits = _to_cells(block_logits)[:, 0].float()
        is_background = voxel_weights[:, 0, ::_CELL_VOX, ::_CELL_VOX, ::_CELL_VOX] > 0
        cells_vox = _cell_centers(logits)
        crop_vox = torch.tensor(inputs.shape[2:])

        loss = logits.new_zeros(())
        for crop, nodule in boxes[..., 0].isfinite().nonzero().tolist():
            low, high = boxes[crop, nodule].chunk(2)
            center = (low + high) / 2
            radius_vox = float((high - low).mean()) / 2
            distances_vox = torch.linalg.vector_norm(cells_vox - center.to(logits), dim=-1)
            is_near = distances_vox <= radius_vox + _MARGIN_VOX
            is_background[crop] &= ~is_near
            if ((center >= 0) & (center < crop_vox)).all():
                loss = loss + _peak_loss(logits[crop][is_near], distances_vox[is_near], radius_vox)
        loss = loss + _NEGATIVE_WEIGHT * _background_loss(logits, is_background)
        return loss / len(logits)


def create(config: LocalDetectorConfig, num_inputs: int, num_outputs: int) -> LocalDetector:
    """Return the network."""
    return LocalDetector(config, num_inputs)


def with_logarithm(image: Tensor) -> Tensor:
    """Return images (batch, channel, z, y, x) from -1 to 1, with as many channels of logarithms."""
    image = image.clamp(-1, 1)
    return torch.cat([image, torch.log(image + _LOG_OFFSET)], dim=1)


def to_heat_logits(block_logits: Tensor) -> Tensor:
    """Return the heat map's logits (batch, 1, 2 z, 2 y, 2 x) for the head's (batch, 8, z, y, x).

    The evidence for a large nodule is spread over many cells, so their odds are averaged. That
    gained 0.02 of sensitivity on the fold of NODE21's cubes on which it was chosen.
    """
    odds = _to_cells(block_logits).float().clamp(-_MAX_LOGIT, _MAX_LOGIT).exp()
    # Twice the mean of three neighbours along each axis: a triangular kernel of five cells.
    return _local_mean(_local_mean(odds)).log()


def _to_cells(block_logits: Tensor) -> Tensor:
    return channels_to_space(block_logits + _INITIAL_LOGIT)


def _local_mean(maps: Tensor) -> Tensor:
    """Return `avg_pool3d(maps, 3, stride=1, padding=1)`, which is slow in ONNX Runtime."""
    sums = functional.pad(maps, [1] * 6)
    sums = sums[..., :-2, :, :] + sums[..., 1:-1, :, :] + sums[..., 2:, :, :]
    sums = sums[..., :-2, :] + sums[..., 1:-1, :] + sums[..., 2:, :]
    sums = sums[..., :-2] + sums[..., 1:-1] + sums[..., 2:]
    return sums / 27


def _peak_loss(logits: Tensor, distances_vox: Tensor, radius_vox: float) -> Tensor:
    """Return the cross-entropies of a nodule's score and position, given the cells near it."""
    core_vox = max(radius_vox / 2, _MIN_CORE_VOX)
    score = logits[distances_vox <= core_vox].max()
    gaussian = torch.softmax(-2 * (distances_vox / core_vox) ** 2, dim=0)
    location_loss = functional.kl_div(logits.log_softmax(dim=0), gaussian, reduction="sum")
    return functional.softplus(-score) + _LOCATION_WEIGHT * location_loss


def _background_loss(logits: Tensor, is_background: Tensor) -> Tensor:
    """Return the summed cross-entropy of the highest blocks of 2 x 2 x 2 background cells."""
    blocks = functional.max_pool3d(logits.masked_fill(~is_background, -torch.inf), 2).flatten()
    num_negatives = min(_NEGATIVES_PER_CROP * len(logits), len(blocks))
    return functional.softplus(blocks.topk(num_negatives).values).sum()


def _cell_centers(logits: Tensor) -> Tensor:
    """Return the centres (z, y, x, 3) of the cells of maps (batch, z, y, x), in input voxels."""
    axes = [torch.arange(side, device=logits.device) for side in logits.shape[1:]]
    return (torch.stack(torch.meshgrid(axes, indexing="ij"), dim=-1) + 0.5) * _CELL_VOX


def _conv_block(num_in: int, num_out: int, kernel: int = 3, stride: int = 1) -> nn.Module:
    convolution = nn.Conv3d(num_in, num_out, kernel, stride, (kernel - 1) // 2, bias=False)
    return nn.Sequential(convolution, nn.BatchNorm3d(num_out), nn.ReLU(inplace=True))
