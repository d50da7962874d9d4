"""The layers and the loss of RetinaNet.

A box is six numbers: its low corner (z, y, x), then its high corner, in voxels.
"""

import functools
from collections.abc import Sequence
from typing import NamedTuple

import torch
from monai.apps.detection.networks import retinanet_network
from monai.apps.detection.utils.anchor_utils import AnchorGeneratorWithAnchorShape
from monai.apps.detection.utils.ATSS_matcher import ATSSMatcher
from monai.apps.detection.utils.box_coder import BoxCoder
from monai.apps.detection.utils.hard_negative_sampler import HardNegativeSampler
from monai.networks.blocks.feature_pyramid_network import FeaturePyramidNetwork
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.blocks.convolution import (
    Layers,
)
from quorum.learning.networks.retinanet import RetinaNetConfig

# ASSUME: four anchors per level and nodule are candidates, and 64 anchors per crop are learned, at
# least 16 of them background (MONAI's bundle for LUNA16).
_MATCHER = ATSSMatcher(num_candidates=4, center_in_gt=False)
_SAMPLER = HardNegativeSampler(64, positive_fraction=0.3, min_neg=16, pool_size=20)
_BOX_CODER = BoxCoder(weights=(1.0,) * 6)
# The sampler's label of an anchor that is neither a nodule nor known to be background.
_IGNORED = -1


class AnchorPredictions(NamedTuple):
    """The network's outputs for each of its n anchors.

    Attributes:
        logits: That the anchor holds a nodule: (batch, n).
        offsets: From the anchor to the nodule's box, as MONAI's BoxCoder has them: (batch, n, 6).
        anchors: The anchors' boxes: (n, 6).
        positions_per_level: The number of positions on each level of the pyramid.
    """

    logits: Tensor
    offsets: Tensor
    anchors: Tensor
    positions_per_level: list[int]


class RetinaNet(retinanet_network.RetinaNet):  # type: ignore[misc]
    """MONAI's RetinaNet, with its loss, and with a map as its output."""

    def __init__(self, config: RetinaNetConfig, num_inputs: int) -> None:
        anchor_shapes = [(side, side, side) for side in config.anchors_vox]
        super().__init__(
            spatial_dims=3,
            num_classes=1,
            num_anchors=len(anchor_shapes),
            feature_extractor=_FeaturePyramid(config, num_inputs),
        )
        self.num_anchors = len(anchor_shapes)
        # Anchors have the given sides on the pyramid's fine level, and twice those on the coarse.
        self.generator = AnchorGeneratorWithAnchorShape((1, 2), anchor_shapes)
        # A scan in one pass has other statistics than a crop, so group normalisation won't do.
        for head in (self.classification_head, self.regression_head):
            for index, layer in enumerate(head.conv):
                if isinstance(layer, nn.GroupNorm):
                    head.conv[index] = nn.BatchNorm3d(layer.num_channels)

    def forward(self, image: Tensor) -> Tensor:
        """Return each box's logit at the box's centre, and -inf elsewhere: (batch, 1, z, y, x)."""
        size = image.shape[2:]
        predicted = self.predict_anchors(image)
        anchor_centres = _centres(predicted.anchors)
        anchor_sides = predicted.anchors[:, 3:] - predicted.anchors[:, :3]
        maps = []
        for logits, offsets in zip(predicted.logits, predicted.offsets, strict=True):
            # The first three offsets move the centre, in units of the anchor's sides.
            box_centres = anchor_centres + offsets[:, :3] * anchor_sides
            indices = _flat_indices(box_centres, size)
            empty = torch.full(size, -torch.inf, device=logits.device).flatten()
            # Where several boxes have the same centre, the highest logit is kept.
            maps.append(empty.scatter_reduce(0, indices, logits, "amax"))
        return torch.stack(maps).reshape(-1, 1, *size)

    def predict_anchors(self, image: Tensor) -> AnchorPredictions:
        """Return the outputs of both heads for all anchors of images (batch, channel, z, y, x)."""
        levels = self.feature_extractor(image)
        classifier = self.classification_head
        regressor = self.regression_head
        logits = self._per_anchor(
            [classifier.cls_logits(classifier.conv(level)) for level in levels]
        )
        offsets = self._per_anchor([regressor.bbox_reg(regressor.conv(level)) for level in levels])
        # All images of a batch have the same anchors.
        anchors = self.generator(image, [level.float() for level in levels])[0]
        positions_per_level = [level[0, 0].numel() for level in levels]
        return AnchorPredictions(logits[..., 0], offsets, anchors, positions_per_level)

    def detection_loss(self, inputs: Tensor, boxes: Tensor, voxel_weights: Tensor) -> Tensor:
        """Return the cross-entropy of some anchors, plus the error of the matched anchors' boxes.

        See `quorum.learning.networks.HasDetectionLoss` for the arguments.
        """
        image = prepare_inputs(self, inputs, dimensions=3)
        size = image.shape[2:]
        predicted = self.predict_anchors(image)
        anchors = predicted.anchors
        anchor_voxels = _flat_indices(_centres(anchors), size)
        is_known_per_crop = voxel_weights.flatten(1)[:, anchor_voxels] > 0  # (batch, anchor)

        labels = []
        box_errors = []
        for crop_boxes, offsets, is_known in zip(
            boxes, predicted.offsets, is_known_per_crop, strict=True
        ):
            # The matcher would find anchors for boxes outside the crop too.
            # Rows of NaN, which stand for no box, are dropped as well.
            targets = _centred_inside(crop_boxes, size).to(anchors)
            _, matches = _MATCHER(targets, anchors, predicted.positions_per_level, self.num_anchors)
            # For each anchor, the index of its box; negative if it has none.
            matches = matches.to(offsets.device)
            is_matched = matches >= 0
            # 1 with a box; without one, 0 if the anchor's centre has a weight, else ignored.
            labels.append(torch.where(is_matched | is_known, is_matched.long(), _IGNORED))
            if is_matched.any():
                wanted = _BOX_CODER.encode_single(targets[matches[is_matched]], anchors[is_matched])
                box_errors.append(functional.smooth_l1_loss(offsets[is_matched], wanted))

        cross_entropy = _sampled_cross_entropy(predicted.logits, labels)
        # With this term, the box head gets a gradient (of 0) even in a batch without boxes: all
        # processes of a run must have gradients for the same weights, to average them.
        zero = 0 * predicted.offsets.sum()
        return cross_entropy + sum(box_errors, zero) / len(boxes)

    def _per_anchor(self, head_outputs: Sequence[Tensor]) -> Tensor:
        """Rearrange a head's maps into one row of k values per anchor: float32 (batch, anchor, k).

        Args:
            head_outputs: For each level, (batch, anchors per position * k, z, y, x).
        """
        rows = []
        for maps in head_outputs:
            batch_size, num_channels = maps.shape[:2]
            by_position = maps.permute(0, 2, 3, 4, 1)  # (batch, z, y, x, anchor * k)
            rows.append(by_position.reshape(batch_size, -1, num_channels // self.num_anchors))
        return torch.cat(rows, dim=1).float()


def create(config: RetinaNetConfig, num_inputs: int, num_outputs: int) -> RetinaNet:
    """Return the network."""
    return RetinaNet(config, num_inputs)


class _FeaturePyramid(nn.Module):
    """Features at a half and a quarter of the resolution."""

    def __init__(self, config: RetinaNetConfig, num_inputs: int) -> None:
        super().__init__()
        conv = functools.partial(Layers(3).conv_block, norm="batch")
        first, fine, coarse = config.channels
        self.out_channels = config.width  # MONAI's heads ask for this
        self.start = conv(num_inputs, first)
        self.fine = nn.Sequential(conv(first, fine, stride=2), conv(fine, fine))
        self.coarse = nn.Sequential(conv(fine, coarse, stride=2), conv(coarse, coarse))
        self.pyramid = FeaturePyramidNetwork(3, [fine, coarse], config.width)

    def forward(self, image: Tensor) -> list[Tensor]:
        """Return both levels, the finer first: each (batch, channel, z, y, x)."""
        fine = self.fine(self.start(image))
        return list(self.pyramid({"fine": fine, "coarse": self.coarse(fine)}).values())


def _sampled_cross_entropy(logits: Tensor, labels: list[Tensor]) -> Tensor:
    """Return the mean cross-entropy of some matched anchors and of hard negatives.

    Args:
        logits: (batch, anchor).
        labels: For each crop (anchor,): 1 for a nodule, 0 for background, or `_IGNORED`.
    """
    positives, negatives = _SAMPLER(labels, logits.detach().flatten().sigmoid())
    is_positive = torch.stack(positives) > 0
    is_used = is_positive | (torch.stack(negatives) > 0)
    return functional.binary_cross_entropy_with_logits(
        logits[is_used], is_positive[is_used].float()
    )


def _centres(boxes: Tensor) -> Tensor:
    """Return the centres (n, 3) of boxes (n, 6), which are a low and a high corner."""
    return (boxes[:, :3] + boxes[:, 3:]) / 2


def _centred_inside(boxes: Tensor, size: Sequence[int]) -> Tensor:
    """Return those boxes (n, 6) whose centre is inside an image of a size (z, y, x)."""
    centres = _centres(boxes)
    is_inside = (centres >= 0) & (centres < torch.tensor(size))
    return boxes[is_inside.all(1)]


def _flat_indices(points: Tensor, size: Sequence[int]) -> Tensor:
    """Return the indices (n,) of points in a flattened image of a size (z, y, x).

    The points are (n, 3), as z, y, x [voxels]. One outside the image gets the nearest voxel.
    """
    # Axis by axis, because a tensor of the size would be a constant in an ONNX file.
    indices = points.floor().long()
    z, y, x = (indices[:, axis].clamp(min=0).clamp(max=size[axis] - 1) for axis in range(3))
    _, height, width = size
    return (z * height + y) * width + x
