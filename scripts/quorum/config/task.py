"""The block `train_model.task`. Each task is a plugin."""

from pathlib import Path
from typing import ClassVar

from quorum.config.augmentation import ALL_KINDS, AugmentationKind
from quorum.config.network import NetworkConfig, NetworkKind
from quorum.config.types import Shape
from quorum.core.errors import InputError
from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings

CHEST_READER = "chest_reader"
"""The `inferer` of the tasks whose models only the CT reader applies."""


class TaskConfig(Settings):
    """What a network learns. Each task subclasses this, with settings of its own.

    The workflow reads this class in every dry run, so its module imports neither torch nor pandas.
    The module `task` of the same package has a function `create(run, config)` that returns the
    `quorum.learning.training.task.Task`.
    """

    name: str
    """The task: a module of `quorum.learning.tasks`, or of an extension."""

    source: ClassVar[str]
    """The publication of its method."""
    predicts_masks: ClassVar[bool] = False
    """Whether predict_samples and score_segmentations score it, instead of score_other_tasks."""
    predicts_images: ClassVar[bool] = False
    """Whether it turns each image into the target that a folder has for it."""
    is_planned: ClassVar[bool] = False
    """Whether a budget chooses its steps, optimizer and augmentation, and not only its crops."""
    is_explainable: ClassVar[bool] = False
    """Whether explain_predictions can make heat maps of its predictions."""
    network_kind: ClassVar[NetworkKind | None] = None
    """The kind of network that it trains; None for any."""
    inferer: ClassVar[str | None] = None
    """How its models are applied to new images and exported; None if they aren't.

    It names a module of both `quorum.inference.inferers` and `quorum.results.prediction.graphs`,
    or of an extension's packages `inferers` and `graphs`.
    """

    @property
    def family(self) -> str:
        """The task that its models are used as: a variant inherits its parent's default `name`."""
        field = type(self).model_fields["name"]
        return self.name if field.is_required() else str(field.default)

    @property
    def allows_linear_probe(self) -> bool:
        """Whether a logistic regression on frozen features can learn it."""
        return False

    def check_training(self, network: NetworkConfig, weights: str | None, batch_size: int) -> None:
        """Raise an `InputError` if the network, starting weights or batches don't suit the task."""

    def required_fields(self) -> tuple[str, ...]:
        """Return the samples' fields that it reads, such as `nodules`; not `label_columns`."""
        return ()

    def label_columns(self) -> tuple[str, ...]:
        """Return the fields that hold its labels. A user's table can supply these."""
        return ()

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return the kinds of augmentation that it applies, and that its targets follow.

        Settings that ask for another kind are refused, and reports don't list them.
        """
        return ALL_KINDS

    def code_module(self) -> str:
        """Return the dotted name of the module that trains and scores."""
        return f"{type(self).__module__}.task"

    def input_vox(self, crop_vox: Shape) -> Shape:
        """Return the size (z, y, x) that a crop has when the network gets it."""
        return crop_vox

    def mask_experiment(self) -> str | None:
        """Return the experiment of the same study whose predicted masks scoring needs, if any."""
        return None

    def judge_experiment(self) -> str | None:
        """Return the experiment of the same study whose models judge the outputs, if any."""
        return None

    def rater_model(self) -> Path | None:
        """Return the file of another study's rating model that scoring needs, if any."""
        return None


class DownsamplingTaskConfig(TaskConfig):
    """A task whose network may see its crops at a lower resolution, which makes steps cheaper."""

    downsampling: Shape = (1, 1, 1)
    """How many voxels along z, y and x are averaged into one input of the network.

    With `crop_vox: auto`, the planner may raise it, unless you have set it to more than 1. A
    segmenter's logits are interpolated back to the crop's size.
    """

    def input_vox(self, crop_vox: Shape) -> Shape:
        """Return the size of a crop after downsampling.

        Raises:
            InputError: If a side isn't a multiple of its factor.
        """
        sides = list(zip(crop_vox, self.downsampling, strict=True))
        if any(side % factor for side, factor in sides):
            raise InputError(
                f"a crop of {list(crop_vox)} voxels (the input patch) can't be downsampled by the "
                "factors in the setting task.downsampling",
                f"a crop whose sizes are multiples of {list(self.downsampling)}",
                "set crop_vox in your training settings to such multiples, or change "
                "task.downsampling",
            )
        z, y, x = (side // factor for side, factor in sides)
        return z, y, x


class ImageLevelTaskConfig(DownsamplingTaskConfig):
    """A task with one prediction per image. With `crop_vox: auto`, its crop is the whole image."""


TASKS: ConfigRegistry[TaskConfig] = ConfigRegistry("task", "quorum.learning", "tasks")
