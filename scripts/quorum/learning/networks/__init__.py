"""Networks. Each module or package here is a plugin, which `train_model.network.name` selects.

To add a network, add a file such as `shallow.py`, here or in an extension's `networks`:

    @NETWORKS.register
    class ShallowConfig(NetworkConfig):
        '''A single convolution.'''

        source = "none"

        radius_vox: PositiveInt = 1
        '''Radius of the kernel [voxels].'''

        def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
            from quorum.learning.networks.blocks.convolution import Layers

            size = 2 * self.radius_vox + 1
            return Layers(self.dimensions).Conv(num_inputs, num_outputs, size, padding="same")

Dry runs import that file, so it imports torch only in `make_module`. A network with layers of its
own is a package, with the settings in `__init__.py` and the layers in `model.py`, whose function
`create(config, num_inputs, num_outputs)` replaces `make_module`.

The protocols below are what some networks can do besides `forward`; ask with `isinstance`. Their
inputs are those of `forward`: (batch, channel, z, y, x), with z = 1 in 2D. An implementation starts
with `blocks.added_inputs.prepare_inputs`.
"""

from abc import abstractmethod
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol, TypeAlias, runtime_checkable

from quorum.config.network import NetworkConfig

if TYPE_CHECKING:
    from torch import Generator, Tensor, nn

    from quorum.config.training import Inputs
    from quorum.learning.networks.blocks.convolution import Backbone

NUM_POSITION_CHANNELS = 3
"""The input `position` adds the crop's position in the patient: z, y and x."""

SupervisedLoss: TypeAlias = Callable[["Tensor", "Tensor", "Tensor"], "Tensor"]
"""The experiment's loss of logits, a target, and the weight with which each voxel counts."""


def count_inputs(inputs: Inputs, num_channels: int = 1) -> int:
    """Return the number of input channels for `train_model.inputs` and an image's channels."""
    if inputs == "coverage":
        return 1
    if inputs == "position":
        return num_channels + NUM_POSITION_CHANNELS
    return num_channels


class FeatureSourceConfig(NetworkConfig):
    """A network that any other can start from, because its features can become extra inputs."""

    @abstractmethod
    def make_backbone(self, num_inputs: int) -> Backbone:
        """Return the layers whose weights are named `features.*` in the trained network."""

    @abstractmethod
    def shares_backbone_with(self, other: NetworkConfig) -> bool:
        """Return whether another network has these very layers, and can simply load them."""


@runtime_checkable
class HasRateFactors(Protocol):
    """A part of a network whose layers learn more slowly than the rest."""

    def rate_factors(self) -> dict[nn.Module, float]:
        """Return what the learning rate is multiplied by, for each of these layers."""


@runtime_checkable
class HasClassMap(Protocol):
    """A classifier whose logits are the means of maps."""

    def class_map(self, inputs: Tensor) -> Tensor:
        """Return each output's class activation map: (batch, num_outputs, z, y, x)."""


@runtime_checkable
class HasIntrinsicMap(Protocol):
    """A classifier that is interpretable by design."""

    def intrinsic_map(self, inputs: Tensor) -> Tensor:
        """Return each output's evidence, 0 or more: (batch, num_outputs, z, y, x), of any size."""


@runtime_checkable
class HasSegmentationLoss(Protocol):
    """A segmenter that needs the target in training, and so computes its loss itself."""

    def segmentation_loss(
        self, inputs: Tensor, target: Tensor, voxel_weights: Tensor, supervised_loss: SupervisedLoss
    ) -> Tensor:
        """Return the loss, a scalar.

        Args:
            inputs: The crops: (batch, channel, z, y, x).
            target: The wanted probabilities, from 0 to 1: (batch, num_outputs, z, y, x).
            voxel_weights: The weight of each voxel in the loss, in the same shape.
            supervised_loss: The experiment's loss.
        """


@runtime_checkable
class SamplesMasks(Protocol):
    """A segmenter that models a distribution over masks."""

    def sample(self, inputs: Tensor, generator: Generator) -> Tensor:
        """Return logits for a batch of one crop: (num_sampled_masks, num_outputs, z, y, x)."""


@runtime_checkable
class HasDetectionLoss(Protocol):
    """A detector that learns from boxes instead of a map of centres."""

    def detection_loss(self, inputs: Tensor, boxes: Tensor, voxel_weights: Tensor) -> Tensor:
        """Return the batch's loss, a scalar.

        Args:
            inputs: The crops: (batch, channel, z, y, x).
            boxes: (batch, box, 6): the low and the high corner (z, y, x) [voxels]; NaN for no box.
            voxel_weights: (batch, 1, z, y, x): above 0 where a voxel is known to be background.
        """


@runtime_checkable
class SelfSupervised(Protocol):
    """An encoder, which learns without labels.

    A call returns a list of the code and the reconstructed `coarse_pixels`, each (batch, n). Given
    masks (batch, 1, z, y, x) as a second argument, the code may describe only what is inside them.
    """

    def self_supervised_loss(self, inputs: Tensor, progress: float) -> Tensor:
        """Return the loss when a share `progress` of the training is done, from 0 to below 1."""

    def coarse_pixels(self, inputs: Tensor) -> Tensor:
        """Return the pixels that it reconstructs: (batch, n), from 0 to 1."""


@runtime_checkable
class GeneratesImages(Protocol):
    """A generative model of coarse pixels."""

    def generate_images(self, count: int) -> Tensor:
        """Return the pixels of new images: (count, n), from 0 to 1."""
