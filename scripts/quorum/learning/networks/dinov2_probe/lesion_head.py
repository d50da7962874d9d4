"""The part of the linear probe that finds a lesion among the patches, and classifies it."""

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES
from quorum.learning.networks.dinov2_probe import NUM_PATCH_FEATURES

# ASSUME: the features after DINOv2's ninth block. In the training images of BUSI and LGG, they
# found the lesions as well as those of all three depths together.
_FEATURES = slice(NUM_PATCH_FEATURES, 2 * NUM_PATCH_FEATURES)
_PADDING_SCORE = -1e4


class LesionHead(nn.Module):
    """Attention pooling: a linear detector weights the patches, and a linear layer reads the mean.

    Each output has its own row of both. Patches are (batch, feature, slab, y, x), from
    `local_contrast`. Their field (batch, 1, slab, y, x) is from `find_field`.

    Source: Ilse 2018, Attention-based deep multiple instance learning (arXiv 1802.04712).

    Attributes:
        typical_peaks: Each detector's highest score in the median training image with a lesion.
        frame_weight: 0, so that only the field counts. It is 1 in a model of Quorum 3.2.
    """

    def __init__(self, num_views: int, num_outputs: int) -> None:
        super().__init__()
        self.detector = nn.Linear(num_views * NUM_PATCH_FEATURES, num_outputs, bias=False)
        self.classifier = nn.Linear(num_views * NUM_PATCH_FEATURES, num_outputs)
        self.typical_peaks = nn.Buffer(torch.ones(num_outputs))
        self.frame_weight = nn.Buffer(torch.tensor(0.0))
        self.register_load_state_dict_pre_hook(_complete_weights)  # type: ignore[no-untyped-call]

    def forward(self, patches: Tensor, slab_weights: Tensor, field: Tensor) -> Tensor:
        """Return logits (batch, output). Slabs (batch, 1, slab, 1, 1) of weight 0 don't count."""
        field = torch.maximum(field, self.frame_weight)
        patches = relative_to_field(patches, field)
        is_ignored = slab_weights * field == 0
        scores = _at_each_patch(self.detector, patches) + _PADDING_SCORE * is_ignored
        attention = scores.flatten(2).softmax(2)
        return (attention * _at_each_patch(self.classifier, patches).flatten(2)).sum(2)

    def maps(self, patches: Tensor, field: Tensor) -> Tensor:
        """Return the scores (batch, output, slab, y, x): 0 or more, and 1 for a typical lesion."""
        field = torch.maximum(field, self.frame_weight)
        scores = _at_each_patch(self.detector, relative_to_field(patches, field))
        return scores.relu() * field / self.typical_peaks[:, None, None, None]


def local_contrast(features: Tensor) -> Tensor:
    """Return how each patch differs from its slice, averaged with its neighbours.

    A transformer writes what the whole image shows into every patch, so the slice's mean is
    subtracted.

    Args:
        features: Of DINOv2, for each view: (batch, view * `NUM_FEATURES`, slab, y, x).

    Returns:
        (batch, view * `NUM_PATCH_FEATURES`, slab, y, x).
    """
    width, num_slabs, rows, columns = map(int, features.shape[1:])
    by_view = features.reshape(-1, NUM_FEATURES, num_slabs, rows, columns)
    slices = by_view[:, _FEATURES].reshape(-1, NUM_PATCH_FEATURES * num_slabs, rows, columns)
    centred = slices - slices.mean((2, 3), keepdim=True)
    # Together, the kernel (1, 2, 1) / 4. Its zeros beyond the border keep corners from peaking.
    smooth = functional.avg_pool2d(functional.avg_pool2d(centred, 2, 1, padding=1), 2, 1)
    return smooth.reshape(-1, width // NUM_FEATURES * NUM_PATCH_FEATURES, num_slabs, rows, columns)


def relative_to_field(patches: Tensor, field: Tensor) -> Tensor:
    """Return `local_contrast` against the mean of each slice's field, instead of the whole slice's.

    Otherwise, every patch would carry the frame's features with the opposite sign.
    """
    shares = field / field.mean((3, 4), keepdim=True)
    return patches - (patches * (shares - 1)).mean((3, 4), keepdim=True)


def _complete_weights(_: nn.Module, weights: dict[str, Tensor], prefix: str, *__: object) -> None:
    """Let a model whose file doesn't mention the frame keep looking at it."""
    weights.setdefault(f"{prefix}frame_weight", torch.tensor(1.0))


def _at_each_patch(layer: nn.Linear, patches: Tensor) -> Tensor:
    outputs: Tensor = layer(patches.permute(0, 2, 3, 4, 1))
    return outputs.permute(0, 4, 1, 2, 3)
