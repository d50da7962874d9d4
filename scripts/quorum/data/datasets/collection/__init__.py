"""Any public collection of config/datasets.yaml whose images have DICOM SEG or RTSTRUCT files.

Only the public index is known when its samples are listed. A shard's files tell the rest, once
they are downloaded.
"""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator, Field

from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.core.settings import unique
from quorum.data.datasets.folder import CaseSource
from quorum.data.download.catalog import IdcCollection, read_catalog
from quorum.data.samples.fields import CT_IMAGE, SampleField
from quorum.data.samples.sample import MAX_READERS, ListedSample
from quorum.data.samples.source import DATASETS, INDEX_TABLE
from quorum.images.legend import Legend, Structure


@DATASETS.register
class CollectionSource(CaseSource):
    """A public collection of the Imaging Data Commons, downloaded or in `root`."""

    title = "a collection of the Imaging Data Commons"
    citation = "a public collection of the Imaging Data Commons; see config/datasets.yaml"
    is_public = True

    collection: str | None = None
    """The collection's entry in config/datasets.yaml."""
    structures: dict[str, str | None] | None = None
    """The structures to learn, each with a regular expression for its names in the masks."""
    patient: str | None = None
    """Regular expression that finds the patient in a file's path; empty to trust the PatientID."""
    segments: str | None = None
    """A pattern of the segments' names with their readers, such as `{structure}_{reader}`.

    Without it, each file of a series is another reader's.
    """
    readers: Annotated[tuple[str, ...], AfterValidator(unique)] = Field(default=(), max_length=63)
    """The names of all readers, which the index doesn't have. More than eight need it.

    Without it, readers are numbered separately in each shard.
    """

    @property
    def downloaded_collection(self) -> str | None:
        """The `collection`, unless its files are in `root`."""
        return None if self.root else self.collection

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per series, from the index or from downloaded files."""
        from quorum.data.datasets.collection.index import list_index
        from quorum.data.datasets.folder.samples import list_folder

        if self.downloaded_collection:
            return list_index(tables[INDEX_TABLE])
        settings = FolderSettings(
            patient=self.patient,
            segments=(self.segments,) if self.segments else None,
            structures=None if self.structures is None else dict(self.structures),
        )
        data_set = self.state_folder(self.require_root(), settings, is_curated=True)
        self._check_readers(data_set.legend.readers)
        if self.readers:
            legend = replace(data_set.legend, readers=self.readers)
            cases = tuple(replace(case, legend=legend) for case in data_set.cases)
            data_set = replace(data_set, cases=cases)
        return list_folder(data_set)

    def legend(self) -> Legend:
        """Return the `readers` and the `structures`, whose names say which are lesions."""
        from quorum.images.lesions import is_lesion_by_name

        structures = (
            Structure(name, label=label, is_lesion=is_lesion_by_name(name))
            for label, name in enumerate(self.structures or (), start=1)
        )
        return Legend(structures=tuple(structures), readers=self.readers)

    def structure_names(self) -> tuple[str, ...]:
        """Return the names in `structures`.

        Raises:
            InputError: If there is none. The index doesn't say what the masks show.
        """
        if not self.structures:
            raise InputError(
                "the setting source.structures is empty, so Quorum doesn't know which structures "
                "of this public data set to learn",
                "the names of the structures to learn, each with a regular expression that matches "
                "its segments' names in the SEG or RTSTRUCT files",
                "set it, for example: --config 'source={structures: {tumour: gtv}}'",
            )
        return tuple(self.structures)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the field that declares the images to be in HU; none unless they are CT."""
        entry = read_catalog(CONFIG / "datasets.yaml").get(self.collection or "")
        if not isinstance(entry, IdcCollection):
            return ()
        modalities = (entry.modality,) if isinstance(entry.modality, str) else entry.modality
        return (CT_IMAGE,) if "CT" in modalities else ()

    def _check_readers(self, mask_readers: tuple[str, ...]) -> None:
        unnamed = [name for name in mask_readers if name not in self.readers]
        if unnamed and (self.readers or len(mask_readers) > MAX_READERS):
            raise InputError(
                "some masks of this public data set were drawn by readers who are missing from the "
                f"setting source.readers: {', '.join(unnamed)}",
                "a list of all readers' names there (the list may stay empty if there are at most "
                f"{MAX_READERS} readers)",
                "add these names to source.readers in your config file",
            )
