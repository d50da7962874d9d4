"""What every task's result for a new image can do, so that one predictor serves them all."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

from markupsafe import Markup

from quorum.core.arrays import Array
from quorum.core.yaml_files import Block
from quorum.images.mask import Mask
from quorum.inference.results import CloseUp, Prediction

DicomFormat: TypeAlias = Literal["seg", "rtstruct", "none"]
Contours: TypeAlias = Mapping[str, Callable[[], Mask]]


class Outputs(NamedTuple):
    """Which optional files `quorum predict` writes."""

    dicom: DicomFormat = "none"
    probabilities: bool = False
    heat_maps: bool = False
    uncertainty: bool = False
    slicer: bool = False

    @property
    def need_probabilities(self) -> bool:
        """Whether a segmenter has to keep its probabilities for them."""
        return self.probabilities or self.uncertainty


class ImageResult(ABC):
    """An inferer's result for one image."""

    @property
    @abstractmethod
    def warnings(self) -> Sequence[str]:
        """Why it needs review, and what was assumed about the image."""

    @property
    def images(self) -> Mapping[str, Array]:
        """The images (channel, z, y, x) that it has made on the image's own grid, by name."""
        return {}

    @abstractmethod
    def write(self, folder: Path, name: str, outputs: Outputs) -> list[Prediction]:
        """Write its files into subfolders of a folder, and return its rows and remarks.

        Args:
            folder: It stands for the output folder.
            name: The image's name in the files' names.
            outputs: The optional files that the user asked for.
        """

    @abstractmethod
    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        """Return the image's pictures on the page. Of several results, the first is asked.

        Args:
            contours: Those of all results' predictions.
            all_names: The names of the page's contours, in the order of their colours.
        """

    def draw_close_ups(self) -> list[CloseUp]:
        """Return the pictures of its lesions."""
        return []

    def coco_image(self, root: Path) -> Block | None:
        """Return the image's entry of a COCO file, if it has instances or boxes."""
        return None
