"""PraNet's bundle of polyps, on which TransFuse and most later papers train and test."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import ClassVar

from pydantic import PositiveInt, PrivateAttr

from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.data.datasets.folder import CaseSource
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS
from quorum.images.legend import UNNAMED_STRUCTURE, Legend

TRAINING_FOLDER = "TrainDataset"
TEST_FOLDER = "TestDataset"

# Some copies of the bundle call the folder of images `image`.
_LAYOUT = {"images": "image*/{case}.png", "masks": "masks/{case}.png"}


@DATASETS.register
class PraNetSource(CaseSource):
    """The 1,450 training images of Kvasir-SEG and CVC-ClinicDB, in `root/TrainDataset`.

    The five test sets in `root/TestDataset` aren't samples, so no study can choose anything on
    them. Only a paper's protocol reads them. The files don't say which frames show one patient.
    """

    title = "polyps of Kvasir-SEG and CVC-ClinicDB, as split by PraNet"
    citation = (
        "Jha et al. 2020, doi 10.1007/978-3-030-37734-2_37; Bernal et al. 2015, doi "
        "10.1016/j.compmedimag.2015.02.007; the split is from Fan et al. 2020, arXiv 2006.11392. "
        "For research and education only"
    )
    structure_labels: ClassVar[Mapping[str, str]] = {UNNAMED_STRUCTURE: "polyps"}
    manual_collection = "pranet"
    owner_noun = "image"

    side_px: PositiveInt = 352
    """The height and width to which every image is resized [pixels]."""

    _legend: Legend = PrivateAttr(default_factory=Legend)

    def watched_folders(self) -> list[Path]:
        """Return only the training images, so that adding a test set trains nothing again."""
        return [self.root_folder / TRAINING_FOLDER] if self.root_folder else []

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return the training images."""
        from quorum.data.datasets.folder.samples import list_folder

        settings = FolderSettings.parse(_LAYOUT, "the layout of PraNet's bundle")
        data_set = self.state_folder(self._training_folder(), settings)
        self._legend = data_set.legend
        return list_folder(data_set)

    def editable_files(self, listed: ListedSample) -> list[Path]:
        """Return the files of a sample's image and mask."""
        from quorum.cases.case import FolderCase

        return listed.recipe_as(FolderCase).files_on_disk(self._training_folder())

    def structure_names(self) -> tuple[str, ...]:
        """Return the one structure."""
        return tuple(structure.name for structure in self._legend.structures)

    def legend(self) -> Legend:
        """Return what `list_samples` has found, and the size that all images are resized to."""
        return replace(self._legend, common_size_px=(self.side_px, self.side_px))

    def _training_folder(self) -> Path:
        folder = self.require_root() / TRAINING_FOLDER
        if not folder.is_dir():
            raise InputError(
                f"{folder.parent} has no folder {TRAINING_FOLDER}",
                "the polyp images that PraNet's authors published, unpacked there into the "
                f"folders {TRAINING_FOLDER} and {TEST_FOLDER}",
                "unpack both archives, and give the path of the folder that contains these two "
                "folders",
            )
        return folder
