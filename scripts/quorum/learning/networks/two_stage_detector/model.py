"""The second stage, and its effect on the first one's heat map. A *cell* is a voxel of that map."""

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.warping import warp
from quorum.learning.networks.local_detector.model import LocalDetector, with_logarithm
from quorum.learning.networks.two_stage_detector import TwoStageDetectorConfig

_CELL_VOX = TwoStageDetectorConfig.output_stride
# ASSUME: a patch has 18 points along each axis. They are 0.85 voxels apart in its middle, and ever
# further outside, so that it shows both a small nodule's shape and 32 voxels around it (choice).
_PATCH_SIDE = 18
_FINEST_STEP_VOX = 0.85
_CUBIC_STEP_VOX = 0.014
# ASSUME: up to 256 peaks with at least this logit are classified (choice).
_MIN_PEAK_LOGIT = -3.0
_MAX_PEAKS = 256
# The second stage's logit for all other cells.
_REJECTED_LOGIT = -10.0
# The classifier's logits are averaged over these mirror images of a patch.
_FLIPS = ((-1, -2), (-1, -3), (-2, -3))
# ASSUME: the logits are also averaged over a closer and a wider patch, both transposed (chosen on
# the folds' ground glass, and on LIDC-IDRI-0002's).
_OTHER_SCALES = (0.8, 1.25)


class TwoStageDetector(nn.Module):
    """Both stages as one network, from an image to a heat map.

    Attributes:
        features: The first stage. Under this name, `start_from` loads a `local_detector` into it.
        classifier: The second stage.
    """

    def __init__(self, config: TwoStageDetectorConfig, num_inputs: int) -> None:
        super().__init__()
        self.features = LocalDetector(config, num_inputs)
        self.classifier = PatchClassifier(num_inputs)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, 1, z / 2, y / 2, x / 2) for images (batch, channel, z, y, x).

        They are the mean of both stages' logits. A peak's neighbours share its second logit, so the
        peak keeps its shape, from which its position between the cells is estimated.
        """
        first: Tensor = self.features(image)
        # In ONNX, taking a row would copy the whole scan.
        images = image.split(1) if len(image) > 1 else [image]
        second = [self._second_logits(scan, first[row, 0]) for row, scan in enumerate(images)]
        return (first + torch.stack(second)[:, None]) / 2

    def detection_loss(self, inputs: Tensor, boxes: Tensor, voxel_weights: Tensor) -> Tensor:
        """Return the first stage's loss; see `quorum.learning.networks.HasDetectionLoss`."""
        return self.features.detection_loss(inputs, boxes, voxel_weights)

    def _second_logits(self, image: Tensor, first: Tensor) -> Tensor:
        """Return the second stage's map (z, y, x), given a batch of one image and the first map."""
        peaks = _highest_peaks(first)
        centers_vox = (peaks + 0.5) * _CELL_VOX - 0.5
        views = [_patches_at(image, centers_vox, scale=1)]
        views += [_patches_at(image, centers_vox, scale).transpose(3, 4) for scale in _OTHER_SCALES]
        logits = torch.stack([self._mean_over_flips(patches) for patches in views]).mean(0)

        around = _neighbours(peaks, first, radius=1)
        values = logits.clamp(min=_REJECTED_LOGIT)[:, None].repeat(1, around.shape[1])
        rejected = torch.full_like(first, _REJECTED_LOGIT).flatten()
        return rejected.scatter(0, around.flatten(), values.flatten()).reshape_as(first)

    def _mean_over_flips(self, patches: Tensor) -> Tensor:
        views = [patches, *(patches.flip(axes) for axes in _FLIPS)]
        logits: Tensor = self.classifier(torch.cat(views))
        return logits.float().reshape(len(views), -1).mean(0)


class PatchClassifier(nn.Module):
    """Predicts whether a nodule is centred in a patch."""

    def __init__(self, num_inputs: int) -> None:
        super().__init__()
        self.layers = nn.Sequential(
            _conv_block(2 * num_inputs, 16),
            nn.MaxPool3d(2),
            _conv_block(16, 32),
            _conv_block(32, 32),
            _conv_block(32, 48),
            _conv_block(48, 64, kernel=2),
            nn.Conv3d(64, 1, 1),
        )

    def forward(self, patches: Tensor) -> Tensor:
        """Return logits (batch,) for the result of `sample_patches`."""
        logits: Tensor = self.layers(with_logarithm(patches))
        return logits.flatten()


def create(config: TwoStageDetectorConfig, num_inputs: int, num_outputs: int) -> TwoStageDetector:
    """Return the network."""
    return TwoStageDetector(config, num_inputs)


def patch_offsets_vox() -> Tensor:
    """Return the offsets (point, 3) of a patch's points from its centre, along z, y and x."""
    steps = torch.arange(_PATCH_SIDE) - (_PATCH_SIDE - 1) / 2
    return _cube_of(_FINEST_STEP_VOX * steps + _CUBIC_STEP_VOX * steps**3)


def sample_patches(images: Tensor, points_vox: Tensor) -> Tensor:
    """Return the classifier's inputs: (batch * patch, channel, 18, 18, 18).

    Args:
        images: (batch, channel, z, y, x).
        points_vox: (batch, patch, point, 3), in the order of `patch_offsets_vox`.
    """
    values = warp(images, points_vox[:, :, None].unbind(-1))
    return values.transpose(1, 2).reshape(-1, images.shape[1], *[_PATCH_SIDE] * 3)


def _patches_at(image: Tensor, centers_vox: Tensor, scale: float) -> Tensor:
    """Return the patches around some points (n, 3) of a batch of one, `scale` times as wide."""
    points_vox = centers_vox[:, None] + scale * patch_offsets_vox().to(image.device)
    return sample_patches(image, points_vox[None])


def _highest_peaks(logits: Tensor) -> Tensor:
    """Return the cells (n, 3) of a map's local maxima; at least one, since ONNX needs that."""
    cells = (logits >= logits.max().clamp(max=_MIN_PEAK_LOGIT)).nonzero()
    heights = logits[cells.unbind(1)]
    around = logits.flatten()[_neighbours(cells, logits, radius=2)]
    is_peak = heights == around.amax(1)
    return cells[is_peak][heights[is_peak].argsort(descending=True)[:_MAX_PEAKS]]


def _neighbours(cells: Tensor, logits: Tensor, radius: int) -> Tensor:
    """Return the flat indices (n, neighbour) around some cells (n, 3) of a map."""
    offsets = _cube_of(torch.arange(-radius, radius + 1, device=cells.device))
    z, y, x = (cells[:, None] + offsets).clamp(min=0).unbind(-1)
    depth, height, width = logits.shape
    rows = z.clamp(max=depth - 1) * height + y.clamp(max=height - 1)
    return rows * width + x.clamp(max=width - 1)


def _cube_of(values: Tensor) -> Tensor:
    """Return `torch.cartesian_prod(values, values, values)`, which ONNX lacks."""
    return torch.stack(torch.meshgrid([values] * 3, indexing="ij"), dim=-1).reshape(-1, 3)


def _conv_block(num_in: int, num_out: int, kernel: int = 3) -> nn.Module:
    convolution = nn.Conv3d(num_in, num_out, kernel, bias=False)
    return nn.Sequential(convolution, nn.BatchNorm3d(num_out), nn.ReLU(inplace=True))
