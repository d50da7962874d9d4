"""The losses of training steps. They stay on the device until several steps are read together."""

import sys
from collections.abc import Sequence
from typing import Literal, NamedTuple, TypeAlias

import torch
from torch import Tensor

from quorum.learning.training.copies import to_device
from quorum.learning.training.processes import ProcessGroup
from quorum.learning.training.task import Metrics, StepLosses

Checked: TypeAlias = Literal["loss", "gradient"]
Check: TypeAlias = tuple[Checked, Tensor]
"""A scalar that must not explode: a batch's loss, or the norm of an optimizer's gradients."""

# ASSUME: a loss this many times that of the first step (or 1, if that is more) has exploded.
_EXPLOSION_FACTOR = 1000.0


class StepResult(NamedTuple):
    """What a step leaves on the device."""

    names: tuple[str, ...]
    """Those of its losses."""
    checked: tuple[Checked, ...]
    values: Tensor
    """The losses, and then the checked numbers: float32 (n,)."""

    @staticmethod
    def of(losses: StepLosses, checks: Sequence[Check], device: torch.device) -> StepResult:
        """Return a step's losses and checks as one tensor on a device."""
        numbers = [*losses.values(), *(value for _, value in checks)]
        scalars = (torch.as_tensor(number, dtype=torch.float32).detach() for number in numbers)
        values = torch.stack([to_device(scalar, device) for scalar in scalars])
        return StepResult(tuple(losses), tuple(what for what, _ in checks), values)


class ReadStep(NamedTuple):
    """A `StepResult` on the host."""

    losses: Metrics
    """The means over all processes."""
    checks: list[tuple[Checked, float]]
    """Those of this process."""

    def explosion(self, first_loss: float | None) -> str | None:
        """Return what has exploded or isn't finite, if anything, given the first step's loss."""
        limits = dict.fromkeys(("loss", "gradient"), sys.float_info.max)
        if first_loss is not None:
            limits["loss"] = _EXPLOSION_FACTOR * max(1.0, abs(first_loss))
        for what, value in self.checks:
            # This comparison is also false for NaN.
            if not abs(value) <= limits[what]:
                return f"the {what} became {value}"
        return None


def read_results(
    results: Sequence[StepResult], group: ProcessGroup, *, got_sigterm: bool
) -> tuple[list[ReadStep], bool]:
    """Return the results of some steps, and whether any process of the run got SIGTERM.

    This is where the training waits for the GPU. All processes must call it after the same step.
    """
    flag = to_device(torch.tensor([float(got_sigterm)]), group.device)
    own = torch.cat([flag, *(result.values for result in results)])
    own_values, mean_values = torch.stack([own, group.mean(own.clone())]).tolist()
    steps = []
    start = 1
    for names, checked, values in results:
        end = start + len(values)
        losses = zip(names, mean_values[start : start + len(names)], strict=True)
        checks = zip(checked, own_values[start + len(names) : end], strict=True)
        steps.append(ReadStep(dict(losses), list(checks)))
        start = end
    return steps, mean_values[0] > 0
