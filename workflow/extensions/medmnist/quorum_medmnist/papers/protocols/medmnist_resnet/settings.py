"""What a paper's file can set in this protocol."""

from typing import Literal, Self, TypeAlias

from pydantic import Field, NonNegativeInt, PositiveFloat, PositiveInt, model_validator

from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.results.papers.protocols import PaperProtocol
from quorum_medmnist.datasets.medmnist.sets import SETS, SetName

Convolution: TypeAlias = Literal["2d", "2.5d", "3d", "acs"]


class ResNetVariant(Settings):
    """One of the paper's networks."""

    depth: Literal[18, 50]
    """Number of layers."""
    convolution: Convolution
    """`2d` for 2D images. For volumes, kernels are cubes (`3d`), flat in axial planes (`2.5d`), or
    a third each in axial, coronal and sagittal planes (`acs`; Yang 2021, arXiv 1911.10477)."""

    @property
    def label(self) -> str:
        """What its measurements start with, such as `resnet18_2d`."""
        return f"resnet{self.depth}_{self.convolution}"


class ResNetSettings(PaperProtocol):
    """The settings of `MedMnistResNet`."""

    set: SetName
    """The set, such as `breastmnist`. Its file is among the paper's."""
    networks: tuple[ResNetVariant, ...] = Field(min_length=1)
    """The networks to train."""
    input_range: tuple[float, float]
    """What the grey values 0 and 255 become."""
    batch_size: PositiveInt
    """Number of images in a step. An epoch's last batch is smaller."""
    learning_rate: PositiveFloat
    """Adam's learning rate at the start."""
    num_epochs: PositiveInt
    """Number of passes through the training images."""
    decay_after_epochs: tuple[PositiveInt, ...]
    """After each of these numbers of epochs, the learning rate falls to a tenth."""
    seeds: tuple[NonNegativeInt, ...] = Field(min_length=1)
    """One per run of each network."""

    @model_validator(mode="after")
    def _require_fitting_set(self) -> Self:
        entry = SETS[self.set]
        if len(entry.classes) != 2:
            raise InputError(
                f"MedMNIST's data set {self.set} has {len(entry.classes)} classes",
                "a data set with two classes, the only kind that this reproduction of the "
                "MedMNIST paper supports",
                "name such a data set in protocol.set, in the paper's YAML file",
            )
        for network in self.networks:
            if (network.convolution == "2d") != (entry.dimensions == 2):
                raise InputError(
                    f"the network {network.label} can't read the {entry.dimensions}D images of "
                    f"{self.set}",
                    "`convolution: 2d` for 2D images, and another kind of convolution for volumes",
                    "change this network's `convolution` under protocol.networks, in the paper's "
                    "YAML file",
                )
        return self
