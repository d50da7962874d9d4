"""A user's own loss."""

from typing import TYPE_CHECKING, Literal

from quorum.config.losses import LOSSES, Loss
from quorum.config.user_class import UserClass

if TYPE_CHECKING:
    from torch import Tensor

    from quorum.learning.tasks.segmentation.losses.custom.adapter import LossAdapter
    from quorum.learning.tasks.segmentation.softmax import SoftmaxOutput


@LOSSES.register
class CustomLoss(UserClass, Loss):
    """Your own `nn.Module`, under any key. The key `class_path` selects it.

    It is called with a prediction and a target, and returns a scalar, or a loss for each voxel.
    Its own parameters are trained with the network's.
    """

    source = "see the documentation of the class"

    inputs: Literal["logits", "probabilities", "log_probabilities"] | None = None
    """What it takes as the prediction: `logits` if it applies a sigmoid or softmax itself.

    Training requires it. It is only empty in some models of version 2.1.
    """
    target: Literal["masks", "one_hot", "label_map", "class_indices"] | None = None
    """What it takes as the target; if empty, `masks`, which is checked before the training.

    `masks` has a channel per structure, from 0 to 1, and `one_hot` also the background's. A
    `label_map` has the consensus' class in one channel, as MONAI and nnU-Net expect, and
    `class_indices` lacks that axis, as in PyTorch. These two need structures that don't overlap.
    Except with `masks`, the predicted channel 0 is the background.
    """

    @property
    def has_background(self) -> bool:
        """Whether its prediction has a channel for the background."""
        return self.target not in (None, "masks")

    @property
    def has_known_inputs(self) -> bool:
        """Whether the user has stated its `inputs`."""
        return self.inputs is not None

    @property
    def takes_label_map(self) -> bool:
        """Whether its target has one class for each voxel."""
        return self.target in ("label_map", "class_indices")

    def build(self) -> LossAdapter:
        """Return a new instance of the class in its adapter, on the CPU."""
        from quorum.learning.tasks.segmentation.losses.custom.adapter import LossAdapter

        return LossAdapter(self)

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the loss of a new instance; all tensors are (batch, head, z, y, x)."""
        return self.build().to(logits.device).forward(logits, target, counted)

    def categorical(self, output: SoftmaxOutput) -> Tensor:
        """Return the loss of a new instance, for structures that share a softmax."""
        return self.build().to(output.labels.shares.device).categorical(output)
