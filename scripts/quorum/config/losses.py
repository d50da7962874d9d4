"""The terms that `train_model.losses` weighs. Each loss is a plugin."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import TYPE_CHECKING, ClassVar, Protocol

from pydantic import NonNegativeFloat

from quorum.config.user_class import CUSTOM
from quorum.core.errors import InputError
from quorum.core.registry import Registry
from quorum.core.settings import Settings
from quorum.core.yaml_files import Block, merge, yaml_line

if TYPE_CHECKING:
    from torch import Tensor


class LossTerm(Protocol):
    """What a training calls: a `Loss` itself, or the `nn.Module` that it builds."""

    @property
    def weight(self) -> float:
        """The term's factor in the sum."""

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the loss of a batch, as `Loss` does."""


class Loss(Settings, ABC):
    """A term of the segmentation loss, with its settings. It imports torch only inside methods."""

    source: ClassVar[str]
    """The publication that defines it."""
    is_capturable: ClassVar[bool] = False
    """As in `NetworkConfig`: whether each call runs the same operations, all on the device."""

    weight: NonNegativeFloat = 1.0
    """The term's factor in the sum."""

    @property
    def takes_label_map(self) -> bool:
        """Whether its target has one class for each voxel."""
        return False

    @property
    def has_known_inputs(self) -> bool:
        """Whether it is known to take logits, or else probabilities."""
        return True

    def build(self) -> LossTerm:
        """Return the term for one training. If it is an `nn.Module`, its parameters are trained."""
        return self

    @abstractmethod
    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the loss of a batch, a float32 scalar.

        All arguments are float32 of shape (batch, heads, z, y, x).

        Args:
            logits: The network's output; very negative where a voxel doesn't count.
            target: From 0 to 1; 0 where a voxel doesn't count.
            counted: 1 where a voxel is covered and its head has a reader, else 0.
        """


LOSSES: Registry[Loss] = Registry("loss", "quorum.learning", "tasks.segmentation.losses")


def parse_losses(terms: object) -> dict[str, Loss]:
    """Return the terms of a block such as `{dice: 1, focal: {gamma: 3}}`, except those of weight 0.

    Raises:
        InputError: If a name or a setting is wrong.
        ValueError: If the block has no such term.
    """
    if not isinstance(terms, Mapping):
        raise ValueError(
            "write the losses with their weights or options, as in {dice: 1, focal: {gamma: 3}}"
        )
    losses = {}
    # Sorted, so that the order in a file can't change the last digits of the total loss.
    for name, block in sorted(as_loss_blocks(terms).items()):
        plugin = LOSSES.get(CUSTOM if "class_path" in block else name)
        loss = plugin.parse(block, f"the loss {name}")
        if loss.weight > 0:
            losses[name] = loss
    if not losses:
        raise ValueError(
            "no loss has a weight above 0, so nothing would be learned; write, for example, "
            "{dice: 1}"
        )
    return losses


def write_losses(losses: Mapping[str, Loss]) -> Block:
    """Return the shortest block from which `parse_losses` reads these terms."""
    return {name: loss.non_defaults() or 1 for name, loss in losses.items()}


def require_known_inputs(losses: Mapping[str, Loss]) -> None:
    """Ask what a user's loss takes. A loss of probabilities runs on logits too, but learns little.

    Raises:
        InputError: For the first loss that doesn't state its `inputs`, with both usual answers.
    """
    for name, loss in losses.items():
        if loss.has_known_inputs:
            continue
        with_logits, with_probabilities = (
            yaml_line("losses", merge(write_losses(losses), {name: {"inputs": inputs}}))
            for inputs in ("logits", "probabilities")
        )
        raise InputError(
            f"your custom loss {name} doesn't state its inputs, so Quorum can't tell whether to "
            "give it logits or probabilities",
            "the key 'inputs', with the value logits, probabilities, or (for a loss like "
            "NLLLoss) log_probabilities",
            "read its forward method, and put one of these lines into the experiment's file. If it "
            "applies a sigmoid or softmax itself, like BCEWithLogitsLoss, CrossEntropyLoss, or "
            f"MONAI's losses with sigmoid: true or softmax: true, use `{with_logits}`. If it "
            "applies neither, like BCELoss, or MONAI's DiceLoss by default, use "
            f"`{with_probabilities}`",
        )


def as_loss_blocks(terms: Mapping[str, object]) -> dict[str, Block]:
    """Return each term as a block of settings. A bare number is its weight."""
    return {
        str(name): dict(term) if isinstance(term, Mapping | Loss) else {"weight": term}
        for name, term in terms.items()
    }
