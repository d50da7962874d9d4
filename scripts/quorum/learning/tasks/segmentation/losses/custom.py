"""A user's own loss."""

import functools
from collections.abc import Sequence
from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.config.user_class import UserClass
from quorum.core.errors import InputError
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor, nn


@LOSSES.register
class CustomLoss(UserClass, Loss):
    """Your own `nn.Module`, under any key. The key `class_path` selects it.

    It is called with logits and targets, which have one channel per structure and none for the
    background. It returns a scalar, or a loss for each voxel.
    """

    source = "see the documentation of the class"

    def __call__(self, logits: "Tensor", target: "Tensor", counted: "Tensor") -> "Tensor":
        """Return the class's loss; all tensors are (batch, head, z, y, x)."""
        # For 2D images, the class gets no z axis.
        logits, target, counted = (maps.squeeze(2) for maps in (logits, target, counted))
        module = _instance(self.model_dump_json()).to(logits.device)
        loss: Tensor = module(logits.contiguous(), target.contiguous())
        return mean_over_voxels(loss, counted) if loss.shape == logits.shape else loss.mean()

    def try_batch(self, shape: Sequence[int]) -> None:
        """Check that the class can learn from a batch (batch, head, z, y, x).

        Raises:
            InputError: With the shape, if it fails, gives no gradient, or misreads the channels.
        """
        import torch

        module = _instance(self.model_dump_json())
        if any(weight.requires_grad for weight in module.parameters()):
            raise InputError(
                f"the loss {self.class_path} has parameters, which wouldn't be trained",
                "a loss without trainable parameters",
                "freeze them with requires_grad_(False)",
            )
        if _misreads_channels(module, num_channels=shape[1]):
            raise InputError(
                f"the loss {self.class_path} would misread the logits",
                "a sigmoid of each channel, since each is a structure versus the rest",
                "use a binary loss, such as monai.losses.DiceFocalLoss with `sigmoid: true`, and "
                "without softmax, to_onehot_y and include_background",
            )
        logits = torch.randn(shape, requires_grad=True)
        target = (torch.rand(shape) > 0.5).float()
        what = f"can't take logits and targets of the shape {tuple(logits.squeeze(2).shape)}"
        with self.explaining(what, "a loss with a gradient", "correct it or its init_args"):
            torch.autograd.grad(self(logits, target, torch.ones_like(target)), logits)


@functools.cache
def _instance(settings: str) -> "nn.Module":
    """Build a loss once. It draws none of the run's random numbers, so that resuming is exact."""
    import torch

    with torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(0)
        return CustomLoss.model_validate_json(settings).instantiate()


def _misreads_channels(loss: "nn.Module", num_channels: int) -> bool:
    """Return whether a library's loss would silently expect probabilities, or a background."""
    from torch import nn

    if not type(loss).__module__.startswith("monai."):
        return isinstance(loss, nn.CrossEntropyLoss)
    if any(getattr(part, "sigmoid", None) is False for part in loss.modules()):
        return True
    # MONAI ignores these options for a single channel.
    return num_channels > 1 and any(
        isinstance(part, nn.CrossEntropyLoss)
        or getattr(part, "use_softmax", False)
        or not getattr(part, "include_background", True)
        for part in loss.modules()
    )
