"""Check that a user's loss penalises mistakes, and otherwise find the target that it needs."""

import functools
import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

import torch
from torch import Tensor
from torch.nn import functional

from quorum.config.types import Shape
from quorum.core.errors import InputError
from quorum.core.yaml_files import Block
from quorum.learning.planning.question import Question
from quorum.learning.planning.topology import as_shape
from quorum.learning.tasks.segmentation.losses.custom import CustomLoss
from quorum.learning.tasks.segmentation.losses.custom.adapter import LossAdapter
from quorum.learning.tasks.segmentation.softmax import ClassLabels, SoftmaxOutput

_CONFIDENT_LOGIT = 4.0
_SATURATED_LOGIT = -40.0
# A smaller relative rise may be a rounding error.
_MIN_RISE = 1e-6
_SMALL_SIDE_VOX = {2: 64, 3: 16}
_MIN_CELLS = 64
_TARGETS = ("masks", "class_indices", "one_hot", "label_map")


@dataclass(frozen=True)
class LossTrial:
    """A sparse target in a crop (z, y, x), in which each structure is a small box."""

    crop_vox: Shape
    num_structures: int
    has_softmax: bool
    may_overlap: bool

    def check(self, name: str, loss: CustomLoss, question: Question) -> None:
        """Add the target that the term `name` needs to a question, unless it has that one.

        Raises:
            InputError: If it works with no target that the structures allow.
        """
        max_side = _SMALL_SIDE_VOX[2 if self.crop_vox[0] == 1 else 3]
        small = replace(self, crop_vox=as_shape([min(side, max_side) for side in self.crop_vox]))
        # Few losses need the whole crop, which takes much longer.
        changes = small._propose_changes(name, loss, question)
        if changes is None:
            changes = self._propose_changes(name, loss, question)
        if changes is None:
            self._evaluate(loss.build(), self._right_logits)
            # It runs, so it may be meant to complement another term.
            changes = {"target": "masks"}
            reason = (
                f"{self._find_fault(loss)}, and no other target helps: the loss misbehaves with "
                "each of them"
            )
            question.add(reason, {"losses": {name: changes}})
        if loss.replace(**changes).takes_label_map and self.num_structures > 1:
            self._require_softmax(loss, question)

    def _require_softmax(self, loss: CustomLoss, question: Question) -> None:
        reason = (
            f"{loss.class_path} takes a label map, which allows only one structure in each voxel, "
            "but your structures may overlap"
        )
        if self.may_overlap:
            raise InputError(
                reason,
                "structures that don't overlap",
                "use a loss that takes one mask per structure, such as monai.losses.DiceFocalLoss "
                "with sigmoid: true",
            )
        if not self.has_softmax:
            question.add(reason, {"activation": "softmax"})

    def _propose_changes(self, name: str, loss: CustomLoss, question: Question) -> Block | None:
        """Ask for the changes with which a loss passes, and return them; None if it never does."""
        fault = self._find_fault(loss, is_trusted=loss.target is not None)
        if not fault:
            return {}
        for changes in _candidates(loss):
            if not self._find_fault(loss.replace(**changes)):
                question.add(fault, {"losses": {name: changes}})
                return changes
        return None

    def _find_fault(self, loss: CustomLoss, *, is_trusted: bool = False) -> str | None:
        """Return why a loss fails or, unless it is trusted, how it misbehaves."""
        try:
            term = loss.build()
            self._evaluate(term, self._right_logits)
            fault = None if is_trusted else self._find_misbehaviour(term)
        except InputError as error:
            return error.what
        advice = f"check that it takes {loss.inputs}; to use it as it is, set target: masks"
        return fault and f"{loss.class_path} {fault} ({advice})"

    def _find_misbehaviour(self, term: LossAdapter) -> str | None:
        right = self._right_logits
        lowest, _ = self._evaluate(term, right)
        for mistake, is_wrong in _mistakes(self._masks, is_empty=self._cells == 0):
            logits = torch.where(is_wrong, -right, right)
            value, gradient = self._evaluate(term, logits)
            if value - lowest <= _MIN_RISE * abs(lowest) or not gradient[is_wrong].any():
                return f"doesn't penalise {mistake}"
        if not term.config.has_background and self._compares_absent_structures(term):
            return "takes a softmax without the background"
        return None

    def _compares_absent_structures(self, term: LossAdapter) -> bool:
        """After a sigmoid, a loss is constant in such low logits, or linear if it smooths."""
        is_background = ~self._masks.any(1, keepdim=True)
        values = []
        for shift in (-10, 0, 10):
            absent = torch.full((self.num_structures, 1, 1, 1), _SATURATED_LOGIT)
            absent[0] += shift
            value, _ = self._evaluate(term, torch.where(is_background, absent, self._right_logits))
            values.append(value)
        lower, middle, upper = values
        return not math.isclose(middle, (lower + upper) / 2, rel_tol=0.01, abs_tol=0.001)

    @functools.cached_property
    def _masks(self) -> Tensor:
        return torch.cat([self._cells == 1 + index for index in range(self.num_structures)], 1)

    @property
    def _right_logits(self) -> Tensor:
        absent = -_CONFIDENT_LOGIT - math.log(self.num_structures)
        return torch.where(self._masks, _CONFIDENT_LOGIT, absent)

    @functools.cached_property
    def _cells(self) -> Tensor:
        """A coarse grid whose cells are numbered at random: (batch, 1, z, y, x)."""
        num_axes = 2 if self.crop_vox[0] == 1 else 3
        cells_per_axis = math.ceil(max(_MIN_CELLS, 4 * self.num_structures) ** (1 / num_axes))
        grid = [min(side, cells_per_axis) for side in self.crop_vox]
        # With as many samples as classes, a target of the wrong shape would be broadcast.
        batch_size = 3 if self.num_structures == 1 else 2
        torch.manual_seed(0)
        cells = torch.rand(batch_size, math.prod(grid)).argsort().view(batch_size, 1, *grid)
        numbers: Tensor = functional.interpolate(cells.float(), self.crop_vox)
        return numbers

    def _evaluate(self, term: LossAdapter, logits: Tensor) -> tuple[float, Tensor]:
        """Return the loss, and its gradient in the shape of the logits."""
        loss = term.config
        masks = self._masks
        torch.default_generator.manual_seed(0)
        logits = logits.clone().requires_grad_()
        shape = tuple(masks.squeeze(2).shape)
        what = f"fails on {loss.inputs} of {shape} with the target {loss.target or 'masks'}"
        with loss.explaining(
            what,
            "your custom loss to return a finite number that has a gradient",
            "correct the loss's code, or its arguments under init_args in your YAML file",
        ):
            if loss.takes_label_map or (loss.has_background and self.has_softmax):
                is_foreground, structures = masks.max(1, keepdim=True)
                classes = (structures + 1) * is_foreground
                labels = ClassLabels(classes, torch.ones(classes.shape), masks.flatten(2).any(2))
                value = term.categorical(SoftmaxOutput(logits, labels, progress=1))
            else:
                value = term(logits, masks.float(), torch.ones_like(logits))
            if not value.isfinite():
                raise ValueError(f"the loss is {value.item()}")
            (gradient,) = torch.autograd.grad(value, logits)
        return value.item(), gradient


def _mistakes(masks: Tensor, is_empty: Tensor) -> Iterator[tuple[str, Tensor]]:
    """Yield each mistake's name and voxels, in the masks' shape (batch, structure, z, y, x)."""
    channels = torch.eye(masks.shape[1], dtype=torch.bool)[..., None, None, None]
    for number, channel in enumerate(channels, start=1):
        yield f"missing structure {number}", channel & masks
        yield f"a false positive of structure {number}", channel & is_empty


def _candidates(loss: CustomLoss) -> Iterator[Block]:
    """Yield changes to try: each target, and then the same with tensors in place of lists."""
    yield from ({"target": target} for target in _TARGETS)
    for name, values in loss.init_args.items():
        if isinstance(values, list):
            init_args = loss.init_args | {name: {"tensor": values}}
            yield from ({"init_args": init_args, "target": target} for target in _TARGETS)
