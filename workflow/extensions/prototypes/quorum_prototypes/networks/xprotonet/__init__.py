"""XProtoNet."""

from typing import ClassVar, Literal, override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.config.types import Shape
from quorum.learning.networks.class_map import ClassMapConfig
from quorum.learning.networks.resnet import ResNetConfig


@NETWORKS.register
class XProtoNetConfig(NetworkConfig):
    """Classification by similarity to parts of training images; train it by the task `prototypes`.

    Each prototype has a map of where it occurs in an image. The features there are pooled and
    compared with the prototype. A finding's logit is a weighted sum of the similarities to its own
    prototypes, without a bias.
    """

    title = "XProtoNet"
    source = "Kim 2021, XProtoNet: diagnosis with global and local explanations (arXiv 2103.10663)"
    published_sizes: ClassVar[Sizes] = {"num_prototypes": 3, "width": 128}
    modifications = (
        "Its encoder, its sizes and its losses follow our memory of the paper, as we found no code "
        "by its authors."
    )
    is_pretrained_in_paper = True
    kind = "classifier"
    has_heat_maps = False

    encoder: Literal["resnet50", "resnet34", "resnet18", "class_map"] = "resnet50"
    """The classifier whose layers give the features: a ResNet, or a far smaller one.

    To start a ResNet from ImageNet, set `start_from.weights`, such as `timm/resnet50.a1_in1k`.
    """
    num_prototypes: PositiveInt = 3
    """Number of prototypes for each finding."""
    width: PositiveInt = 128
    """Number of features of a prototype."""

    def encoder_config(self) -> NetworkConfig:
        """Return the settings of the classifier that has the same encoder, and a plain head."""
        if self.encoder == "class_map":
            return ClassMapConfig(name="class_map", dimensions=self.dimensions)
        depth = int(self.encoder.removeprefix("resnet"))
        resnet = ResNetConfig(name="resnet", dimensions=self.dimensions, has_imagenet_inputs=True)
        return resnet.replace(depth=depth)

    @override
    def reductions(self) -> list[str]:
        if self.encoder == "resnet50":
            return super().reductions()
        return [f"Its encoder is {self.encoder} instead of resnet50.", *super().reductions()]

    @override
    def total_stride(self) -> int | Shape:
        # A ResNet takes any size, but a map of one position couldn't locate anything.
        return self.encoder_config().total_stride() if self.encoder == "class_map" else 32
