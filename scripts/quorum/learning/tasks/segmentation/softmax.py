"""Structures that exclude each other: a softmax, with labels in place of one-hot masks.

A network has one logit per structure. The background is class 0, and its logit is fixed at 0, so
that the softmax of a single structure is its sigmoid.
"""

import functools
from typing import Literal, NamedTuple

import torch
from torch import Tensor
from torch.nn import functional
from torch.utils.checkpoint import checkpoint

from quorum.learning.training.copies import to_device
from quorum.learning.training.store import LabelCrops

# Keeps the log-odds of a certain structure finite.
_MIN_PROBABILITY = 1e-7
# Far smaller numbers are subnormal, and slow to compute with.
_MIN_LOG_SHARE = -50
_CERTAIN_LOGIT = 1e4
# More logits than this go through the softmax in slabs, which nearly halves the loss's memory.
_MAX_WHOLE_VALUES = 1 << 25
_NUM_SLABS = 16
# The slabs are cut along y, since 2D images have a single slice.
_SLAB_AXIS = 3
# ASSUME: with this many partial results per class, a GPU's threads rarely meet at one (choice).
_GPU_LANES = 4096


class LabelNeeds(NamedTuple):
    """What the `ClassLabels` of some samples need at most."""

    num_labels: int = 1
    """The number of classes that share a voxel."""
    has_unlabelled: bool = False


class ClassLabels(NamedTuple):
    """Each voxel's class or, where readers disagree, its few classes with their shares."""

    classes: Tensor
    """0 for the background, and k for the k-th structure: int64 (batch, label, z, y, x)."""
    shares: Tensor
    """Likewise, float32, the largest first. They add up to 1, or to 0 if a voxel doesn't count."""
    is_labelled: Tensor
    """Whether a reader has looked for the structure: bool (batch, structure)."""
    has_unlabelled: bool = True
    """Whether any of these may be false. The loss then takes longer."""

    @staticmethod
    def of(
        crops: LabelCrops,
        targets: Tensor,
        has_reader: Tensor,
        is_valid: Tensor,
        needs: LabelNeeds = LabelNeeds(),  # noqa: B008 (it is immutable)
    ) -> ClassLabels:
        """Return the labels of some crops. Each head of a crop becomes a row of the batch.

        Args:
            crops: Their label maps.
            targets: For each value of a map, from 0 to 1: (batch, structure, head, value).
            has_reader: 1 or 0: (batch, structure, head).
            is_valid: The voxels that count: bool (batch, z, y, x).
            needs: Those of the other batches, so that all have the same shapes.
        """
        by_value = (targets * has_reader[..., None]).permute(0, 3, 2, 1)
        background = (1 - by_value.sum(-1, keepdim=True)).clamp(min=0)
        # The shares may add up to more than 1 if the structures have different readers.
        by_class = functional.normalize(torch.cat([background, by_value], -1), p=1, dim=-1)
        num_labels = max(int(by_class.count_nonzero(-1).max()), needs.num_labels)
        shares, classes = by_class.topk(num_labels)
        return ClassLabels(
            classes=crops.look_up(classes).flatten(0, 1),
            shares=(crops.look_up(shares) * is_valid[:, None, None]).flatten(0, 1),
            is_labelled=to_device(has_reader.mT.flatten(0, 1) > 0, is_valid.device),
            has_unlabelled=needs.has_unlabelled or not has_reader.all(),
        )

    def reduce_by_class(self, values: Tensor, reduction: Literal["sum", "amax"]) -> Tensor:
        """Reduce values in the shape of `classes` to (batch, 1 + structure), starting from 0.

        A GPU's threads would queue for so few results. So there, neighbouring voxels go to
        different partial results, the lanes, which are reduced afterwards.
        """
        batch_size, num_structures = self.is_labelled.shape
        num_lanes = 1 if values.is_cpu else _GPU_LANES
        classes = _in_lanes(self.classes, num_lanes)
        values = _in_lanes(values, num_lanes)
        by_lane = values.new_zeros(batch_size, 1 + num_structures, num_lanes)
        if reduction == "sum":
            return by_lane.scatter_add(1, classes, values).sum(2)
        return by_lane.scatter_reduce(1, classes, values, "amax").amax(2)


class SoftmaxOutput:
    """A network's output beside its labels: what the loss terms are computed from.

    A structure that nobody has looked for in a sample may be anywhere in its background, so the two
    are one class there (the marginal loss of Shi 2021, doi 10.1016/j.media.2021.101979).

    Args:
        logits: float32 (batch, structure * head, z, y, x). Each head has its own softmax.
        labels: On the same grid.
        progress: The share of the training that is done, from 0 to 1.
        voxels_per_label: How many voxels each of the labels stands for.
    """

    def __init__(
        self,
        logits: Tensor,
        labels: ClassLabels,
        progress: Tensor | float,
        voxels_per_label: int = 1,
    ) -> None:
        self.voxels_per_label = voxels_per_label
        self.labels = labels
        self.progress = torch.as_tensor(progress)
        self.is_labelled = labels.is_labelled
        self._maps = _Maps(logits, labels.classes, labels.shares)
        self._marginal = _Marginal(self.is_labelled, is_needed=labels.has_unlabelled)

    @functools.cached_property
    def probabilities(self) -> Tensor:
        """(batch * head, 1 + structure, z, y, x). The other properties need less memory.

        A voxel that doesn't count is background for certain, and passes no gradient.
        """
        return _softmax(self._maps, self._marginal)

    @property
    def likelihoods(self) -> Tensor:
        """The probability of each of `labels.classes`, in their shape."""
        return self._summary.likelihoods

    @property
    def squares(self) -> Tensor:
        """The sum of each class's squared probabilities: (batch * head, 1 + structure)."""
        return self._summary.squares

    def predicted_classes(self) -> Tensor:
        """Return each voxel's most probable class: (batch * head, 1, z, y, x)."""
        logits = (_class_logits(slab, self._marginal) for slab in self._slabs())
        by_slab = [slab.max(1, keepdim=True).indices for slab in logits]
        return torch.cat(by_slab, _SLAB_AXIS)

    def sum_by_class(self, values: Tensor) -> Tensor:
        """Add up values in the shape of `labels.classes`, to (batch, 1 + structure)."""
        return self.labels.reduce_by_class(values, "sum")

    def one_versus_rest(self) -> tuple[Tensor, Tensor, Tensor]:
        """Return log-odds, targets and counted voxels, each (batch, structure, z, y, x)."""
        return self._beside_targets(self.probabilities[:, 1:].logit(_MIN_PROBABILITY))

    def versus_background(self) -> tuple[Tensor, Tensor, Tensor]:
        """Return the same as `one_versus_rest`, but with the log-odds against the background."""
        logits = _class_logits(self._maps, self._marginal)
        return self._beside_targets(logits[:, 1:] - logits[:, :1])

    def _beside_targets(self, log_odds: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        classes, shares, *_ = self.labels
        batch_size, num_structures, *sides = log_odds.shape
        by_class = log_odds.new_zeros(batch_size, 1 + num_structures, *sides)
        target = by_class.scatter_add(1, classes, shares)[:, 1:]
        is_counted = shares.any(1, keepdim=True) & self.is_labelled[..., None, None, None]
        return torch.where(is_counted, log_odds, _MIN_LOG_SHARE), target, is_counted.float()

    @functools.cached_property
    def _summary(self) -> _Summary:
        slabs = self._slabs()
        if len(slabs) == 1:
            # Other loss terms may need the same probabilities.
            return _summarize(self.probabilities, self.labels.classes)

        # The backward pass computes each slab's probabilities again (Chen 2016, arXiv 1604.06174).
        by_slab = [
            checkpoint(
                _summarize_logits,
                slab,
                self._marginal,
                use_reentrant=False,
                preserve_rng_state=False,
            )
            for slab in slabs
        ]
        likelihoods, squares = zip(*by_slab, strict=True)
        return _Summary(torch.cat(likelihoods, _SLAB_AXIS), torch.stack(squares).sum(0))

    def _slabs(self) -> list[_Maps]:
        """Return the logits with their labels, in several parts if they are many."""
        # The compiler saves the same memory by fusing.
        if self._maps.logits.numel() <= _MAX_WHOLE_VALUES or torch.compiler.is_compiling():
            return [self._maps]
        return list(map(_Maps, *(values.chunk(_NUM_SLABS, _SLAB_AXIS) for values in self._maps)))


def softmax_probabilities(logits: Tensor, num_structures: int) -> Tensor:
    """Return the mean probability of the heads, (batch, structure, z, y, x), without gradients.

    It overwrites the float32 logits (batch, structure * head, z, y, x), which for 100 structures
    may take a gigabyte.
    """
    by_structure = logits.unflatten(1, (num_structures, -1))
    highest = by_structure.amax(1, keepdim=True).clamp_(min=0)
    shares: Tensor = by_structure.sub_(highest).clamp_(min=_MIN_LOG_SHARE).exp_()
    shares = shares.div_(shares.sum(1, keepdim=True) + torch.exp(-highest))
    return shares[:, :, 0] if logits.shape[1] == num_structures else shares.mean(2)


class _Summary(NamedTuple):
    """All that Dice and cross-entropy need of the probabilities."""

    likelihoods: Tensor
    squares: Tensor


class _Maps(NamedTuple):
    """Logits and `ClassLabels` of the same voxels."""

    logits: Tensor
    classes: Tensor
    shares: Tensor


class _Marginal(NamedTuple):
    """Which structures are classes of their own: bool (batch, structure), on the device."""

    is_labelled: Tensor
    is_needed: bool
    """Whether any isn't. Asking the tensor would wait for the device."""


def _summarize_logits(maps: _Maps, marginal: _Marginal) -> _Summary:
    return _summarize(_softmax(maps, marginal), maps.classes)


def _summarize(probabilities: Tensor, classes: Tensor) -> _Summary:
    likelihoods = probabilities.gather(1, classes)
    return _Summary(likelihoods, squares=probabilities.flatten(2).norm(dim=2) ** 2)


def _softmax(maps: _Maps, marginal: _Marginal) -> Tensor:
    return _class_logits(maps, marginal).softmax(1)


def _class_logits(maps: _Maps, marginal: _Marginal) -> Tensor:
    num_structures = marginal.is_labelled.shape[1]
    logits = maps.logits.unflatten(1, (num_structures, -1)).transpose(1, 2).flatten(0, 1)
    background = torch.zeros_like(logits[:, :1])
    if marginal.is_needed:
        is_labelled = marginal.is_labelled[..., None, None, None]
        unlabelled = torch.where(is_labelled, _MIN_LOG_SHARE, logits)
        background = functional.softplus(unlabelled.logsumexp(1, keepdim=True))
        logits = torch.where(is_labelled, logits, -_CERTAIN_LOGIT)
    background = torch.where(maps.shares[:, :1] > 0, background, _CERTAIN_LOGIT)
    return torch.cat([background, logits], 1)


def _in_lanes(maps: Tensor, num_lanes: int) -> Tensor:
    """Return maps (batch, ...) as (batch, row, lane). Zeros fill up the last row."""
    flat = maps.flatten(1)
    if num_missing := -flat.shape[1] % num_lanes:
        flat = functional.pad(flat, (0, num_missing))
    return flat.reshape(len(flat), -1, num_lanes)
