"""The block `train_model.network`. Each network is a plugin in `quorum.learning.networks`."""

import importlib
import inspect
import json
import math
import operator
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Literal, Self, TypeAlias

from pydantic import model_validator

from quorum.config.types import Shape
from quorum.core.depth_axis import accept_depth_axis
from quorum.core.errors import InputError
from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings
from quorum.core.yaml_files import Block

if TYPE_CHECKING:
    from torch import nn

Dimensions: TypeAlias = Literal[2, 3]

NetworkKind: TypeAlias = Literal["segmenter", "classifier", "encoder", "detector", "generator"]
"""What a network returns for inputs of the shape (batch, channel, z, y, x).

- `segmenter`: logits (batch, num_outputs, z, y, x). With deep supervision it returns a list of
  them in training, the final ones first. In training they may be coarser; see `voxels_per_logit`.
  The list may end in logits (batch, num_outputs) that each structure is present in the crop.
- `classifier`: logits (batch, num_outputs).
- `encoder`: a code and reconstructed pixels; see `quorum.learning.networks.SelfSupervised`.
- `detector`: a map of logits that a nodule is centred there.
- `generator`: an image (batch, num_outputs, z, y, x).
"""

Sizes: TypeAlias = Mapping[str, int | tuple[int, ...]]
"""Settings of a network that count its channels, layers or the like, by their names."""

REDUCED = "reduced"
"""The first word of the name of a network that is smaller than its paper's."""


class NetworkConfig(Settings):
    """An architecture. Each network subclasses this, with settings of its own.

    A subclass sets `source` and supplies `make_module`. If it halves the image, it also
    implements `total_stride`.

    Attributes:
        title: What papers call the architecture, without its dimensions; empty for its `name`.
        source: The publication of the architecture.
        published_sizes: The settings that give it the size of its paper's smallest variant. With
            a lower value, or fewer levels, it is called reduced.
        reduction: A sentence on how it is smaller than the paper's, if no settings can mend that.
            It is then always called reduced.
        modifications: A sentence on how else its layers differ from the paper's.
        is_pretrained_in_paper: Whether the paper starts it from pretrained weights.
        kind: What the network returns.
        supported_dimensions: The values that `dimensions` may have.
        required_inputs: The only value of `train_model.inputs` that it supports, if any.
        allows_one_voxel: Whether a crop may shrink to one voxel on the deepest level. Instance
            normalisation fails there.
        has_heat_maps: Whether a classifier gives heat maps of whole images. It doesn't if these
            have found lesions less often than a fixed point; see docs/explanations/trials.md.
        output_stride: The factor by which a detector's map is coarser than its input.
        context_vox: The margin around a part of an image that gives a detector all it sees of
            the rest, if that is known. A multiple of `total_stride`.
        unused_parameters: Glob patterns of a library's parameters that never get a gradient.
        extension_packages: The packages that it needs besides torch and MONAI.
        segmentation_recipe: The settings of `train_model` that it was tuned with, if any. They are
            its defaults for segmentation, unless there is a budget.
        paper_settings: The settings of `train_model` that belong to the published network, such as
            its pretrained weights or its loss, by their dotted keys. They apply unless they are
            given, and the planner leaves them as they are.
        max_learning_rate: The highest learning rate that the planner may choose. Its usual rates
            suit convolutions that are followed by a normalisation.
        output_weights: The weight in the loss of each map that a segmenter returns in training. If
            it is empty, each has half the weight of the previous one.
        presence_weight: The weight in the loss of a segmenter's logits of presence; see `kind`.
        is_capturable: Whether each call runs the same operations, all on the device, so that a GPU
            may replay them as a CUDA graph. A subclass doesn't inherit it.
    """

    title: ClassVar[str] = ""
    source: ClassVar[str]
    published_sizes: ClassVar[Sizes] = {}
    reduction: ClassVar[str] = ""
    modifications: ClassVar[str] = ""
    is_pretrained_in_paper: ClassVar[bool] = False
    kind: ClassVar[NetworkKind] = "segmenter"
    supported_dimensions: ClassVar[tuple[Dimensions, ...]] = (2, 3)
    required_inputs: ClassVar[str | None] = None
    allows_one_voxel: ClassVar[bool] = False
    has_heat_maps: ClassVar[bool] = True
    output_stride: ClassVar[int] = 1
    context_vox: ClassVar[int | None] = None
    unused_parameters: ClassVar[tuple[str, ...]] = ()
    extension_packages: ClassVar[tuple[str, ...]] = ()
    segmentation_recipe: ClassVar[Block] = {}
    paper_settings: ClassVar[Block] = {}
    max_learning_rate: ClassVar[float] = math.inf
    output_weights: ClassVar[tuple[float, ...]] = ()
    presence_weight: ClassVar[float] = 1.0
    is_capturable: ClassVar[bool] = False

    name: str
    """The network: a module of `quorum.learning.networks`, or of an extension."""
    dimensions: Dimensions = 3
    """Number of spatial dimensions. Unless it is given, a crop of one slice makes it 2."""

    @classmethod
    def code_modules(cls) -> list[str]:
        """Return the dotted names of its module, and of its package's `model`, if it has one."""
        file = Path(inspect.getfile(cls))
        has_model = file.name == "__init__.py" and file.with_name("model.py").is_file()
        return [cls.__module__, f"{cls.__module__}.model"] if has_model else [cls.__module__]

    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        """Return the network's layers, in 2D or 3D as `dimensions` says.

        By default, they come from `create(config, num_inputs, num_outputs)` in the module `model`
        of the network's package. A network in a single file overrides this method, and imports
        torch inside it. Callers use `build` instead.
        """
        model = importlib.import_module(f"{type(self).__module__}.model")
        network: nn.Module = model.create(self, num_inputs, num_outputs)
        return network

    def total_stride(self) -> int | Shape:
        """Return the factor by which the deepest level is coarser than the input.

        It is one number for all axes, or one for each of z, y and x.

        Raises:
            InputError: If settings that describe the levels contradict each other.
        """
        return 1

    @property
    def num_strides(self) -> int:
        """How many values `strides: auto` chooses; by default, one between each two levels."""
        return len(self.to_dict()["channels"]) - 1

    @property
    def num_sampled_masks(self) -> int:
        """The number of masks that `SamplesMasks.sample` returns; 0 for none."""
        return 0

    @property
    def voxels_per_logit(self) -> Shape:
        """The block of voxels (z, y, x) for which a segmenter gives one logit in training."""
        return (1, 1, 1)

    def resized_crop(self, crop_vox: Shape, step: int, num_steps: int) -> Shape:
        """Return the size (z, y, x) at which it sees a training crop; by default, the crop's own.

        Args:
            crop_vox: The size of a segmentation's crops.
            step: The number of completed steps.
            num_steps: The number of all steps of the training.
        """
        return crop_vox

    def display_name(self, dimensions: Dimensions | None = None) -> str:
        """Return what reports call the network, such as `2D U-Net` or `reduced 3D HRNet`."""
        name = f"{dimensions or self.dimensions}D {self.title or self.name}"
        return f"{REDUCED} {name}" if self.reductions() else name

    def reductions(self) -> list[str]:
        """Return sentences on how it is smaller than its paper's network; none if it isn't."""
        sentences = [self.reduction] if self.reduction else []
        smaller = [
            f"{key} {json.dumps(getattr(self, key))} instead of {json.dumps(size)}"
            for key, size in self.published_sizes.items()
            if _is_smaller(getattr(self, key), size)
        ]
        if smaller:
            sentences.append(f"Its settings are below the paper's: {'; '.join(smaller)}.")
        return sentences

    def departures(self, *, is_pretrained: bool) -> list[str]:
        """Return sentences on all that differs from its paper's network, the `reductions` first.

        Args:
            is_pretrained: Whether its training starts from pretrained weights.
        """
        sentences = self.reductions()
        if self.modifications:
            sentences.append(self.modifications)
        if self.is_pretrained_in_paper and not is_pretrained:
            sentences.append("It starts from random weights, whereas the paper's is pretrained.")
        return sentences

    def build(self, num_inputs: int, num_outputs: int) -> nn.Module:
        """Return the network, initialised from torch's global random generator.

        It takes (batch, num_inputs, z, y, x), with z = 1 in 2D. `kind` says what it returns.
        """
        network = self.make_module(num_inputs, num_outputs)
        if self.dimensions == 2:
            accept_depth_axis(network)
        return network

    def for_crop(self, crop_vox: Sequence[int]) -> Self:
        """Return these settings with `dimensions` 2 for a crop (z, y, x) of one slice, else 3.

        A value of `dimensions` that was set explicitly is kept.

        Raises:
            InputError: If the network doesn't support that number of dimensions.
        """
        if "dimensions" in self.model_fields_set:
            return self
        return self.replace(dimensions=2 if crop_vox[0] == 1 else 3)

    def crop_divisors(self) -> Shape:
        """Return what the sides (z, y, x) of a crop must be multiples of.

        Raises:
            InputError: If settings that describe the levels contradict each other.
        """
        stride = self.total_stride()
        z, y, x = (stride, stride, stride) if isinstance(stride, int) else stride
        return (z, y, x) if self.dimensions == 3 else (1, y, x)

    def check_crop(self, crop_vox: Sequence[int]) -> None:
        """Check that the network can take crops of this size (z, y, x); in 2D, z is 1.

        Raises:
            InputError: If it can't, or if its settings contradict each other.
        """
        crop = list(crop_vox)
        divisors = list(self.crop_divisors())
        if self.dimensions == 2 and crop[0] != 1:
            raise InputError(
                f"the network {self.name} has 2 dimensions, but the crop {crop} (its input patch, "
                "as z, y, x) has several slices",
                "a crop of one slice for a 2D network",
                "set the first number of crop_vox and training_crop_vox to 1 in your training "
                "settings, or remove network.dimensions",
            )
        sides = zip(crop, divisors, strict=True)
        if any(side % divisor or side < divisor for side, divisor in sides):
            raise InputError(
                f"a crop of {crop} voxels (the input patch) can't be halved often enough for the "
                f"levels of the network {self.name}",
                f"a crop whose sizes are multiples of {divisors} (z, y, x)",
                "set crop_vox and training_crop_vox in your training settings to such multiples, "
                "or give the network fewer levels",
            )
        if crop == divisors and not self.allows_one_voxel:
            raise InputError(
                f"a crop of {crop} voxels (the input patch) shrinks to one voxel on the deepest "
                f"level of the network {self.name}, where normalisation needs several",
                f"a crop of at least twice {divisors} voxels (z, y, x) along one axis",
                "increase crop_vox or training_crop_vox in your training settings, or give the "
                "network fewer levels",
            )

    def check_inputs(self, inputs: str) -> None:
        """Check that the network supports this value of `train_model.inputs`.

        Raises:
            InputError: If it doesn't.
        """
        if self.required_inputs not in (None, inputs):
            raise InputError(
                f"the network {self.name} doesn't support the setting `inputs: {inputs}`, which "
                "chooses what a network gets to see",
                f"`inputs: {self.required_inputs}` for this network",
                "write that line into the experiment's YAML file, or choose another network",
            )

    @model_validator(mode="after")
    def _check_dimensions(self) -> Self:
        if self.dimensions not in self.supported_dimensions:
            supported = " or ".join(map(str, self.supported_dimensions))
            raise InputError(
                f"the network {self.name} doesn't support {self.dimensions} dimensions",
                f"images with {supported} dimensions for this network",
                "choose another network with network.name in your training settings",
            )
        return self


def _is_smaller(size: int | tuple[int, ...], published: int | tuple[int, ...]) -> bool:
    sizes, wanted = ((each,) if isinstance(each, int) else each for each in (size, published))
    return len(sizes) < len(wanted) or any(map(operator.lt, sizes, wanted))


NETWORKS: ConfigRegistry[NetworkConfig] = ConfigRegistry("network", "quorum.learning", "networks")
