"""The terms that `train_model.losses` weighs. Each loss is a plugin."""

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, ClassVar

from quorum.core.registry import Registry

if TYPE_CHECKING:
    from torch import Tensor


class Loss(ABC):
    """A term of the segmentation loss. Its module imports torch only inside methods."""

    source: ClassVar[str]
    """The publication that defines it."""

    @abstractmethod
    def __call__(self, logits: "Tensor", target: "Tensor", counted: "Tensor") -> "Tensor":
        """Return the loss of a batch, a float32 scalar.

        All arguments are float32 of shape (batch, heads, z, y, x).

        Args:
            logits: The network's output; very negative where a voxel doesn't count.
            target: From 0 to 1; 0 where a voxel doesn't count.
            counted: 1 where a voxel is covered and its head has a reader, else 0.
        """


LOSSES: Registry[Loss] = Registry("loss", "quorum.learning", "tasks.segmentation.losses")
