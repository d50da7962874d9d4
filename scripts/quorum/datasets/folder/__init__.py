"""A folder of your own images. Its files decide how it is read; see the package `layouts`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.config.source import DATASETS, SourceConfig
from quorum.core.yaml_files import Block
from quorum.samples.fields import SampleField
from quorum.samples.sample import ImageSize, ListedSample, Sample

if TYPE_CHECKING:
    from quorum.datasets.folder.cases import FolderQuery
    from quorum.samples.context import ReadContext


class CaseSource(SourceConfig):
    """A data set whose samples are listed as `cases.Case`. It only has to add `list_samples`."""

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return an image with every reader's structures."""
        from quorum.datasets.folder.cases import Case
        from quorum.datasets.folder.reading import read_case

        return read_case(listed.recipe_as(Case), self._series_root, context.images)

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return an image's size and spacing, from its headers."""
        from quorum.datasets.folder.cases import Case
        from quorum.datasets.folder.reading import measure_case

        return measure_case(listed.recipe_as(Case), self._series_root)

    def private_files(self, listed: ListedSample) -> list[str]:
        """Return the paths and series UIDs of a sample's images and masks."""
        from quorum.datasets.folder.cases import Case

        return listed.recipe_as(Case).all_files()

    @property
    def _series_root(self) -> Path:
        """The folder that the paths of DICOM series are relative to. Other files need none."""
        return self.root_folder or Path()


@DATASETS.register
class FolderSource(CaseSource):
    """Your own images, with masks or classes, in one of several common layouts."""

    title = "your own images"
    citation = "your own images"

    patient: str | None = None
    """Regular expression that finds the patient in a file's name; for DICOM, in its path.

    If it has a group, that is the patient. Without it, each image is another patient's, and DICOM
    files are trusted.
    """
    reader: str | None = None
    """Regular expression that finds the reader in DICOM masks' names or descriptions.

    Without it, each file of a series is another reader's.
    """
    structures: dict[str, str | None] | None = None
    """The structures of DICOM masks to learn, each with a regular expression for its names.

    Without it, they are the names that at least half of the segmented series have.
    """

    def study_defaults(self) -> Block:
        """Return default settings for this folder: config/folder.yaml, and some that suit it.

        The results folder, the number of shards and the experiments are chosen from its files.
        """
        from quorum.datasets.folder.study import study_defaults

        return study_defaults(self._query())

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per image."""
        from quorum.datasets.folder.listing import list_folder

        return list_folder(self._query())

    def editable_files(self, listed: ListedSample) -> list[Path]:
        """Return the files of a sample's images and masks."""
        from quorum.datasets.folder.cases import Case

        return listed.recipe_as(Case).files_on_disk(self.require_root())

    def structure_names(self) -> tuple[str, ...]:
        """Return the names of the segmented structures."""
        from quorum.datasets.folder.listing import typical_case

        return tuple(typical_case(self._query()).structures)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return a field for each label of the folder's images, such as a class or boxes."""
        from quorum.datasets.folder.listing import typical_case

        return typical_case(self._query()).fields()

    def _query(self) -> FolderQuery:
        from quorum.datasets.folder.cases import FolderQuery

        structures = tuple((self.structures or {}).items())
        return FolderQuery(self.require_root(), self.patient, self.reader, structures)
