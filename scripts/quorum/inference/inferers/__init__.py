"""Inferers: how a task's models are applied to a new image. Each is a plugin, and needs no torch.

A task names its inferer in `TaskConfig.inferer`. An exported file names it too.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any, ClassVar, NamedTuple, Self

from quorum.cases.case import FolderCase
from quorum.core.errors import InputError
from quorum.core.registry import Registry
from quorum.inference.card import ModelCard
from quorum.inference.class_thresholds import Threshold
from quorum.inference.clinical import clinical_columns
from quorum.inference.description import ModelDescription, clinical_constants
from quorum.inference.image_result import ImageResult, Outputs
from quorum.inference.networks import Networks
from quorum.inference.page import ShownEnsemble
from quorum.inference.preparation import NewImage, read_new_image
from quorum.inference.scale import Scale


class Options(NamedTuple):
    """The arguments of `Predictor.with_options`."""

    keep_all: bool = False
    scale: Scale = "auto"
    threshold: Threshold | None = None


class Inferer[ImageT](ABC):
    """Applies some ensembles to new images. Threads may share it."""

    @property
    @abstractmethod
    def models(self) -> Sequence[ModelDescription]:
        """What its ensembles expect of an image."""

    @property
    @abstractmethod
    def cards(self) -> Sequence[ModelCard]:
        """Their data and scores."""

    @property
    @abstractmethod
    def shown(self) -> Sequence[ShownEnsemble]:
        """What the page says of them."""

    def contour_names(self, outputs: Outputs) -> Sequence[str]:
        """Return the names of the contours that its predictions may have."""
        return ()

    def with_options(self, options: Options) -> Self:
        """Return the inferer with the user's options.

        Raises:
            InputError: If they don't apply to it.
        """
        if options != Options():
            raise InputError(
                "--keep-all, --scale or --threshold was given, but the models are for nodules or "
                "other lesions in small crops (cubes), where these flags don't apply",
                "these flags only with a model of whole images",
                "remove those flags from your command",
            )
        return self

    @abstractmethod
    def read(self, case: FolderCase, root: Path) -> ImageT:
        """Read an image of `list_images`. This runs in another thread, ahead of `apply`.

        Raises:
            Dropped: If it doesn't suit the models.
        """

    @abstractmethod
    def apply(self, image: ImageT, storage: IO[bytes] | None) -> ImageResult:
        """Return the result for an image.

        Args:
            image: From `read`.
            storage: An empty file in which to keep maps of probabilities, if they are wanted.

        Raises:
            Dropped: If the image gets no result. The other images are still predicted.
        """


@dataclass(frozen=True)
class EnsembleInferer[ModelT: ModelDescription, ImageT](Inferer[ImageT]):
    """The inferer of one ensemble, whose networks run in torch or in ONNX Runtime."""

    model: ModelT
    networks: Networks
    card: ModelCard

    description: ClassVar[type[ModelDescription]]
    """The class of `model`, with which an exported file's metadata are read."""
    kind: ClassVar[str]
    """What the page calls its results, such as `masks`."""

    @property
    def models(self) -> Sequence[ModelDescription]:
        """Its one `model`."""
        return [self.model]

    @property
    def cards(self) -> Sequence[ModelCard]:
        """Its one `card`."""
        return [self.card]

    @property
    def shown(self) -> Sequence[ShownEnsemble]:
        """What the page says of its ensemble."""
        model, card = self.model, self.card
        scale = model.describe_scale()
        return [
            ShownEnsemble(model.name, card.title, self.kind, model.num_runs, card.ranking, scale)
        ]

    def with_model(self, model: ModelT) -> Self:
        """Return the inferer with another description of the same networks."""
        return replace(self, model=model)

    def constants(self, case: FolderCase) -> list[float]:
        """Return a case's clinical data, as `NetworkImage.crop` takes them."""
        return clinical_constants(clinical_columns(case, self.model), self.model)


class WholeImageInferer[ModelT: ModelDescription](EnsembleInferer[ModelT, NewImage]):
    """The base class for a task that sees whole images, prepared as in training."""

    def with_options(self, options: Options) -> Self:
        """Return the inferer with the user's `scale`."""
        return self.with_model(self.model.with_scale(options.scale))

    def read(self, case: FolderCase, root: Path) -> NewImage:
        """Return an image with the orientation, the scale and the spacing of the training."""
        return read_new_image(case, root, self.model)


INFERERS: Registry[EnsembleInferer[Any, Any]] = Registry("inferer", "quorum.inference", "inferers")
