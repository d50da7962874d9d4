"""Train and score MedMNIST's ResNets as its authors do (Yang 2023, Scientific Data 10, 41)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, Self, TypeAlias

from pydantic import Field, NonNegativeInt, PositiveFloat, PositiveInt, model_validator
from typing_extensions import override

from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.datasets.medmnist.sets import SETS, SetName
from quorum.papers.protocols import PROTOCOLS, PaperProtocol

if TYPE_CHECKING:
    from quorum.papers.measuring import Measurements, PaperInputs

Convolution: TypeAlias = Literal["2d", "2.5d", "3d", "acs"]


class ResNetVariant(Settings):
    """One of the paper's networks."""

    depth: Literal[18, 50]
    """Number of layers."""
    convolution: Convolution
    """`2d` for pictures. For volumes, kernels are cubes (`3d`), are in axial planes (`2.5d`), or a
    third each in axial, coronal and sagittal planes (`acs`; Yang 2021, arXiv 1911.10477)."""

    @property
    def label(self) -> str:
        """What its measurements start with, such as `resnet18_2d`."""
        return f"resnet{self.depth}_{self.convolution}"


@PROTOCOLS.register
class MedMnistResNet(PaperProtocol):
    """ResNets on a set with two classes, by its official split.

    For each network, such as `resnet18_2d`, it measures `resnet18_2d.best_epoch.auc` and
    `.accuracy`: the test scores of the epoch with the best validation AUC, as a mean over seeds.
    `last_epoch` has the same for the end of training, and `best_run` for the seed whose test score
    is highest. `larger_class.accuracy` is that of always answering training's larger class,
    and `middle_brightness.auc` that of the mean grey value in the middle half of each axis.
    """

    trains_network = True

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

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.papers.protocols.medmnist_resnet.experiment import train_and_score

        return train_and_score(self, inputs.require_files(), inputs.require_checkpoints())

    @model_validator(mode="after")
    def _require_fitting_set(self) -> Self:
        entry = SETS[self.set]
        if len(entry.classes) != 2:
            raise InputError(
                f"{self.set} has {len(entry.classes)} classes", "two", "choose another set"
            )
        for network in self.networks:
            if (network.convolution == "2d") != (entry.dimensions == 2):
                raise InputError(
                    f"{network.label} can't read the {entry.dimensions}D images of {self.set}",
                    "the convolution 2d for pictures, and another for volumes",
                    "change it in protocol.networks",
                )
        return self
