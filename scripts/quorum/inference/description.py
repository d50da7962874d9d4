"""All that turns an image into a result, besides the network. An exported file holds it as JSON."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Annotated, ClassVar, Self

from pydantic import Field, PositiveFloat, PositiveInt, model_validator

from quorum.core.arrays import Array
from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.images.legend import Legend, labels_per_structure
from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.inference.domain import TrainingDomain
from quorum.inference.point_postprocessing import PointRule
from quorum.inference.scale import Scale, WholeImageSizes

# Far beyond any real model: the limits for files of unknown origin.
# ASSUME: a lesion detector with a lower AUROC has found nothing, however many patients make it
# significant (chosen on BUSI's training images, with some of their labels shuffled).
MIN_MAP_AUROC = 0.7

_MAX_CHANNELS = 64
_MAX_CROP_VALUES = 1 << 28
_MAX_RUNS = 200
_MAX_STRUCTURES = 2000
_MAX_LABEL = (1 << 31) - 1

_Threshold = Annotated[float, Field(ge=0, le=1)]


class ModelDescription(Settings):
    """What an ensemble expects of an image. It names no patient, reader or path."""

    resamples: ClassVar[bool] = True
    """Whether an image is brought to `spacing_zyx_mm`. If not, that is only the usual spacing."""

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
    whole_image_sizes: WholeImageSizes | None = None
    """If it has these, an image outside their range is resized to their median."""

    @property
    def output_shape(self) -> tuple[int, ...]:
        """The shape of a network's output for one crop."""
        raise NotImplementedError

    @property
    def takes_single_frames(self) -> bool:
        """Whether it is applied to a loop's frames one by one, as it learned from 2D images."""
        extent_mm = self.domain.max_extent_mm[0] if self.domain else 0
        return self.crop_vox[0] == 1 and extent_mm < 2 * self.spacing_zyx_mm[0]

    def with_scale(self, scale: Scale) -> Self:
        """Return a description that resizes 2D images, or keeps their scale, as the user asks.

        Raises:
            InputError: If it should resize them, but knows no size in pixels.
        """
        if scale == "auto" or (scale == "resize" and self._resized_px):
            return self
        sizes = None
        if scale == "resize":
            if not (self.domain and self._is_in_pixels):
                raise InputError(
                    f"you passed --scale, but the model {self.name} can't resize images",
                    "a model that was trained on 2D images without a pixel size",
                    "remove --scale (this model resamples images by their voxel spacing)",
                )
            ranges = zip(self.domain.min_extent_mm, self.domain.max_extent_mm, strict=True)
            _, height, width = (math.ceil((low + high) / 2) for low, high in ranges)
            size_px = (height, width)
            sizes = WholeImageSizes(median_px=size_px, min_px=size_px, max_px=size_px)
        legend = replace(self.legend, common_size_px=None)
        return self.replace(legend=legend, whole_image_sizes=sizes)

    def describe_scale(self) -> str:
        """Return a sentence on the scale of 2D images without a pixel size; empty for others."""
        if self._resized_px:
            height, width = self._resized_px
            return (
                f"Images are resized to match the training images ({width} x {height} pixels). "
                "For tiles of a larger image, use --scale keep."
            )
        if self._is_in_pixels:
            return (
                "Images keep their scale. If they show the same field of view as the training "
                "images with more or fewer pixels, use --scale resize."
            )
        return ""

    @property
    def _resized_px(self) -> tuple[int, int] | None:
        sizes = self.whole_image_sizes
        return sizes.median_px if sizes else self.legend.common_size_px

    @property
    def _is_in_pixels(self) -> bool:
        return self.legend.has_spacing is False and self.crop_vox[0] == 1

    @model_validator(mode="after")
    def _require_plausible_input(self) -> Self:
        if (self.num_channels + len(self.clinical)) * math.prod(self.crop_vox) > _MAX_CROP_VALUES:
            raise ValueError(
                "the network's input is too large, according to the settings stored in the model "
                "file; the file is probably damaged"
            )
        return self

    @model_validator(mode="after")
    def _require_plausible_legend(self) -> Self:
        legend = self.legend
        labels = [*legend.background, *(structure.label for structure in legend.structures)]
        if not legend.background or max(map(abs, labels)) > _MAX_LABEL:
            raise ValueError(
                "the settings stored in the model file need a background label, and labels that "
                "fit into 32 bits"
            )
        sizes = [
            *(channel.magnitude for channel in legend.channels),
            *(legend.common_size_px or ()),
        ]
        if not all(0 < size < math.inf for size in sizes):
            raise ValueError(
                "the intensity magnitudes and image sizes that are stored in the model file must "
                "be above 0"
            )
        if len(legend.channels) not in (0, self.num_channels):
            raise ValueError(
                "the model file is inconsistent: it lists other channels than its network takes "
                "as input"
            )
        return self


class CoreRule(Settings):
    """Which of the predicted cores are the seeds of separate objects."""

    min_probability: _Threshold
    """A core is a connected component of the voxels above this probability."""
    min_size_vox: float = Field(ge=0, allow_inf_nan=False)
    """It has at least this many voxels, on the network's grid."""


class SegmenterDescription(ModelDescription):
    """An ensemble that segments whole images."""

    structures: tuple[str, ...] = Field(min_length=1, max_length=_MAX_STRUCTURES)
    """The name of each output."""
    thresholds: tuple[tuple[_Threshold, ...], ...] | None
    """The lowest probability inside a mask, (run, structure); None after a softmax."""
    largest_component: tuple[str, ...]
    """The structures of which only the largest connected component is kept."""
    min_confidences: dict[str, _Threshold] = Field(default_factory=dict)
    """The confidence below which a lesion is dropped, or an organ that some training cases lack."""
    min_lesion: MinLesionSize = MIN_LESION
    """The size below which a component is a speck."""
    keeps_specks: tuple[str, ...] = ()
    """The structures of lesions whose components below the minimum size stay in the masks."""
    never_absent: tuple[str, ...] = ()
    """The structures of lesions that no training case lacks."""
    poorly_segmented: tuple[str, ...] = ()
    """The structures that it mostly got wrong in validation. Their sizes get no warning."""
    core_rule: CoreRule | None = None
    """For instances or boxes. Without it, each connected component is one object."""

    @property
    def num_outputs(self) -> int:
        """How many probabilities its networks give for a voxel."""
        return len(self.structures) * labels_per_structure(self.legend.object_kind)

    @property
    def output_shape(self) -> tuple[int, ...]:
        """(output, z, y, x)."""
        return (self.num_outputs, *self.crop_vox)

    @property
    def has_masks(self) -> bool:
        """Whether users get its masks. A model of boxes has never seen an outline."""
        return self.legend.object_kind != "boxes"

    def without_postprocessing(self) -> Self:
        """Return a description that keeps every predicted structure and component."""
        return self.replace(
            largest_component=(),
            min_confidences=dict.fromkeys(self.min_confidences, 0.0),
            keeps_specks=self.legend.lesions,
        )

    def is_lesion(self, structure: int) -> bool:
        """Return whether each component of the structure of this number is judged by itself."""
        return bool(self.legend.structures and self.legend.structures[structure].is_lesion)

    def may_be_absent(self, structure: str) -> bool:
        """Return whether some training cases lack a structure."""
        return structure in self.min_confidences and structure not in self.never_absent

    def is_unsure(self, structure: int, confidence: float) -> bool:
        """Return whether an organ, or one of a structure's lesions, is dropped at a confidence."""
        return confidence < self.min_confidences.get(self.structures[structure], 0)

    @model_validator(mode="after")
    def _require_matching_structures(self) -> Self:
        if self.thresholds is not None:
            _require_shape(self.thresholds, self.num_runs, len(self.structures))
        if len(self.legend.structures) not in (0, len(self.structures)):
            raise ValueError(
                "the model file is inconsistent: it lists other structures than its network "
                "segments"
            )
        if self.legend.object_kind and len(self.legend.lesions) != len(self.structures):
            raise ValueError(
                "the model file is incomplete: it doesn't list the classes of its objects"
            )
        return self


class PointSegmenterDescription(SegmenterDescription):
    """An ensemble that segments one lesion, in the crop around a point."""

    rules: tuple[PointRule, ...]
    """Each run's threshold and post-processing, in place of those for whole images."""
    intensity_window: tuple[float, float]
    """The values that the networks see as -1 and 1. The conditional random field needs them."""
    takes_position: bool
    """Whether the crop's position in the chest follows the image, as three channels."""

    @model_validator(mode="after")
    def _require_a_rule_per_run(self) -> Self:
        if len(self.rules) != self.num_runs or self.num_outputs > 1:
            raise ValueError(
                "the model file is inconsistent: a model that segments at given points needs one "
                "structure, and one rule per run (the post-processing of each network)"
            )
        return self


class ClassifierDescription(ModelDescription):
    """An ensemble that classifies whole images."""

    classes: tuple[str, ...] = Field(min_length=1)
    """The name of each output."""
    negative_class: str | None
    """Of two exclusive classes, the one without an output."""
    is_exclusive: bool
    """Whether the most probable output is predicted, whatever the thresholds."""
    thresholds: tuple[tuple[_Threshold, ...], ...]
    """The probability from which a class is predicted, (run, output)."""
    has_heat_maps: bool = True
    """Whether its network is one that gives any."""
    has_lesion_maps: bool = False
    """Whether its heat maps show lesions, on one scale for all images."""
    withheld_maps: dict[str, float] = Field(default_factory=dict)
    """The outputs whose lesion map has found nothing, each with its detector's AUROC."""

    @property
    def has_findings(self) -> bool:
        """Whether an image can have any number of the classes."""
        return not (self.is_exclusive or self.negative_class)

    @property
    def output_shape(self) -> tuple[int, ...]:
        """(class,)."""
        return (len(self.classes),)

    @property
    def takes_single_frames(self) -> bool:
        """False: a loop's frames are classified together."""
        return False

    @model_validator(mode="after")
    def _require_a_threshold_per_output(self) -> Self:
        _require_shape(self.thresholds, self.num_runs, len(self.classes))
        if self.negative_class and len(self.classes) > 1:
            raise ValueError(
                "the model file is inconsistent: only a model with a single output can have a "
                "negative class"
            )
        return self


def describe_scales(models: Iterable[ModelDescription]) -> list[str]:
    """Return the different sentences of some models' `describe_scale`."""
    return list(dict.fromkeys(filter(None, (model.describe_scale() for model in models))))


def clinical_constants(columns: Mapping[str, Array], model: ModelDescription) -> list[float]:
    """Return a network's input for columns (1,): a number, a category's index, or else nan."""
    constants = []
    for name, categories in model.clinical.items():
        value = columns[name].item()
        if isinstance(value, str):
            value = categories.index(value) if value in categories else math.nan
        constants.append(float(value))
    return constants


def _require_shape(thresholds: tuple[tuple[float, ...], ...], num_runs: int, length: int) -> None:
    if len(thresholds) != num_runs or any(len(row) != length for row in thresholds):
        raise ValueError(
            "the model file is inconsistent: each of its networks needs one threshold per output"
        )
