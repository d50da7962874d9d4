"""All that turns an image into a result, besides the network. An exported file holds it as JSON."""

import math
from typing import Annotated, Self

from pydantic import Field, PositiveFloat, PositiveInt, model_validator

from quorum.core.settings import Settings
from quorum.images.legend import Legend
from quorum.inference.domain import TrainingDomain

# Far beyond any real model: the limits for files of unknown origin.
_MAX_CHANNELS = 64
_MAX_CROP_VALUES = 1 << 28
_MAX_RUNS = 200
_MAX_STRUCTURES = 2000
_MAX_LABEL = (1 << 31) - 1

_Threshold = Annotated[float, Field(ge=0, le=1)]


class ModelDescription(Settings):
    """What an ensemble expects of an image. It names no patient, reader or path."""

    name: str
    """The experiment's name."""
    num_runs: int = Field(ge=1, le=_MAX_RUNS)
    """The number of networks in the ensemble."""
    legend: Legend
    """The channels' units and the structures' labels in the user's files, if known."""
    num_channels: int = Field(ge=1, le=_MAX_CHANNELS)
    """Number of image channels."""
    image_unit: str
    """Unit of the images' values; empty if they have none."""
    spacing_zyx_mm: tuple[PositiveFloat, PositiveFloat, PositiveFloat]
    """The size of the voxels that the network sees, along z, y and x [mm]."""
    crop_vox: tuple[PositiveInt, PositiveInt, PositiveInt]
    """The size of the network's input along z, y and x [voxels]."""
    domain: TrainingDomain | None = None
    """The distribution of the training images; None if that isn't known."""
    clinical: dict[str, tuple[str, ...]]
    """The categories of each clinical column that it needs; none for a column of numbers."""

    @model_validator(mode="after")
    def _require_plausible_input(self) -> Self:
        if (self.num_channels + len(self.clinical)) * math.prod(self.crop_vox) > _MAX_CROP_VALUES:
            raise ValueError("the network's input is too large")
        return self

    @model_validator(mode="after")
    def _require_plausible_legend(self) -> Self:
        legend = self.legend
        labels = [*legend.background, *(structure.label for structure in legend.structures)]
        if not legend.background or max(map(abs, labels)) > _MAX_LABEL:
            raise ValueError("the legend needs a background, and labels of 32 bits")
        sizes = [
            *(channel.magnitude for channel in legend.channels),
            *(legend.common_size_px or ()),
        ]
        if not all(0 < size < math.inf for size in sizes):
            raise ValueError("the legend's magnitudes and sizes must be above 0")
        if len(legend.channels) not in (0, self.num_channels):
            raise ValueError("the legend has other channels than the network")
        return self


class SegmenterDescription(ModelDescription):
    """An ensemble that segments whole images."""

    structures: tuple[str, ...] = Field(min_length=1, max_length=_MAX_STRUCTURES)
    """The name of each output."""
    thresholds: tuple[tuple[_Threshold, ...], ...] | None
    """The lowest probability inside a mask, (run, structure); None after a softmax."""
    largest_component: tuple[str, ...]
    """The structures of which only the largest connected component is kept."""

    @model_validator(mode="after")
    def _require_matching_structures(self) -> Self:
        if self.thresholds is not None:
            _require_shape(self.thresholds, self.num_runs, len(self.structures))
        if len(self.legend.structures) not in (0, len(self.structures)):
            raise ValueError("the legend has other structures than the network")
        return self


class ClassifierDescription(ModelDescription):
    """An ensemble that classifies an image by its central crop."""

    classes: tuple[str, ...] = Field(min_length=1)
    """The name of each output."""
    negative_class: str | None
    """Of two exclusive classes, the one without an output."""
    is_exclusive: bool
    """Whether the most probable output is predicted, whatever the thresholds."""
    thresholds: tuple[tuple[_Threshold, ...], ...]
    """The probability from which a class is predicted, (run, output)."""

    @model_validator(mode="after")
    def _require_a_threshold_per_output(self) -> Self:
        _require_shape(self.thresholds, self.num_runs, len(self.classes))
        if self.negative_class and len(self.classes) > 1:
            raise ValueError("only a single output has a negative class")
        return self


def _require_shape(thresholds: tuple[tuple[float, ...], ...], num_runs: int, length: int) -> None:
    if len(thresholds) != num_runs or any(len(row) != length for row in thresholds):
        raise ValueError("each run needs one threshold per output")
