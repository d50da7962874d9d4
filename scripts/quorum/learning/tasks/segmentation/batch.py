"""A batch of crops with their targets, for sigmoids or for a softmax."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, TypeAlias

import torch
from torch import Tensor

from quorum.config.losses import LossTerm
from quorum.learning.tasks.segmentation.loss import BatchLoss, categorical_loss, supervised_loss
from quorum.learning.tasks.segmentation.point_sampling import SampledPoints
from quorum.learning.tasks.segmentation.softmax import ClassLabels, SoftmaxOutput


class SegmentationBatch(NamedTuple):
    """Crops with their targets, all float32."""

    inputs: Tensor
    """(batch, channels, z, y, x)."""
    target: Tensor
    """(batch, outputs, z, y, x), from 0 to 1."""
    counted: Tensor
    """As the target: 1 where a voxel is covered and its output has a reader, else 0."""

    def loss(
        self,
        losses: Mapping[str, LossTerm],
        outputs: Sequence[Tensor],
        progress: Tensor | float,
        output_weights: Sequence[float] = (),
    ) -> BatchLoss:
        """Return the `supervised_loss` of a network's `output_levels`."""
        return supervised_loss(losses, outputs, self.target, self.counted, output_weights)

    def presence(self) -> tuple[Tensor, Tensor]:
        """Return each output's highest target in a crop, and whether it counts: (batch, output)."""
        highest = (self.target * self.counted).flatten(2).amax(2)
        return highest, self.counted.flatten(2).amax(2)

    def dice_counts(self, logits: Tensor) -> Tensor:
        """Return the voxels that masks and targets share, and those of both: (2, output)."""
        predicted = (logits > 0) * self.counted
        target = self.target * self.counted
        return torch.stack([predicted * target, predicted + target]).sum((1, 3, 4, 5))

    def at(self, points: SampledPoints) -> SegmentationBatch:
        """Return the batch with only the targets of some voxels."""
        return self._replace(target=points.select(self.target), counted=points.select(self.counted))

    def by_sample(self) -> list[SegmentationBatch]:
        """Return a batch for each crop."""
        return list(map(SegmentationBatch, *(tensor.split(1) for tensor in self)))


class CategoricalBatch(NamedTuple):
    """Crops (batch, channels, z, y, x) whose structures exclude each other, and their labels."""

    inputs: Tensor
    labels: ClassLabels
    voxels_per_label: int = 1
    """More than one if the labels are those of `SampledPoints`."""

    def loss(
        self,
        losses: Mapping[str, LossTerm],
        outputs: Sequence[Tensor],
        progress: Tensor | float,
        output_weights: Sequence[float] = (),
    ) -> BatchLoss:
        """Return the `categorical_loss` of a network's `output_levels`."""
        return categorical_loss(
            losses, outputs, self.labels, progress, self.voxels_per_label, output_weights
        )

    def presence(self) -> tuple[Tensor, Tensor]:
        """Return each output's highest share in a crop, and whether it counts: (batch, output)."""
        _, shares, is_labelled, _ = self.labels
        _, num_structures = is_labelled.shape
        highest = self.labels.reduce_by_class(shares, "amax")

        def by_output(rows: Tensor) -> Tensor:
            return rows.reshape(len(self.inputs), -1, num_structures).mT.flatten(1)

        return by_output(highest[:, 1:]), by_output(is_labelled.float())

    def dice_counts(self, logits: Tensor) -> Tensor:
        """Return the voxels that masks and labels share, and those of both: (2, structure)."""
        classes, shares, *_ = self.labels
        output = SoftmaxOutput(logits, self.labels, progress=1)
        predicted = output.predicted_classes().expand_as(classes)
        shared = output.sum_by_class(shares * (predicted == classes))
        in_masks = self.labels._replace(classes=predicted).reduce_by_class(shares, "sum")
        total = output.sum_by_class(shares) + in_masks
        return torch.stack([shared, total]).sum(1)[:, 1:]

    def at(self, points: SampledPoints) -> CategoricalBatch:
        """Return the batch with only the labels of some voxels."""
        classes, shares, *_ = self.labels
        labels = self.labels._replace(classes=points.select(classes), shares=points.select(shares))
        return CategoricalBatch(self.inputs, labels, points.voxels_per_block)

    def by_sample(self) -> list[CategoricalBatch]:
        """Return a batch for each crop."""
        classes, shares, is_labelled, _ = self.labels
        by_crop = (tensor.chunk(len(self.inputs)) for tensor in (classes, shares, is_labelled))
        labels = map(ClassLabels, *by_crop)
        return list(map(CategoricalBatch, self.inputs.split(1), labels))


AnySegmentationBatch: TypeAlias = SegmentationBatch | CategoricalBatch
