"""LIDC-annot-NLST501: nodules in 501 screening CTs, each read four times independently.

A read is one DICOM SEG file. It has a segment for each lesion that the reader found most
suspicious, and an automatic one for the lungs. Which segments show the same nodule isn't stated.

This module follows the published description, and hasn't been tested on the real files.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.config.samples import SamplesConfig
from quorum.data.samples.fields import LESION_FIELDS, TEXT, SampleField
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS, INDEX_TABLE, SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext
    from quorum.data.samples.lesion import AnnotatedLesion


@DATASETS.register
class Nlst501Config(SourceConfig):
    """The nodules that all four reads of a screening CT segmented: a cube around each.

    Without a `root`, the scans and their reads are downloaded.
    """

    title = "LIDC-annot-NLST501, lung nodules in screening CT"
    structure_labels: ClassVar[Mapping[str, str]] = {"nodule": "lung nodules"}
    citation: ClassVar[str] = (
        "Renoust et al. 2026, doi 10.7937/y2dx-e334; images: National Lung Screening Trial, "
        "doi 10.7937/tcia.hmq8-j677; CC BY 4.0"
    )
    sample_noun: ClassVar[str] = "nodule"
    public_collection: ClassVar[str | None] = "nlst501"

    def check_samples(self, samples: SamplesConfig) -> None:
        """Refuse whole images, and voxels that aren't cubic."""
        samples.check_cubes()

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per nodule; from the index, which knows no nodules, one per scan."""
        from quorum.data.datasets.collection.index import list_index
        from quorum.data.datasets.nlst501.nodules import list_nodules

        if self.downloaded_collection:
            return list_index(tables[INDEX_TABLE])
        return list_nodules(self.require_root())

    def read_lesion(self, listed: ListedSample, context: ReadContext) -> AnnotatedLesion:
        """Return a nodule in its scan, with the masks of its four reads."""
        from quorum.data.datasets.nlst501.nodules import read_nodule

        return read_nodule(listed, self.require_root(), context)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of a cube."""
        return (
            *LESION_FIELDS,
            SampleField("series_uid", TEXT, (), "", "SeriesInstanceUID of the annotated series"),
        )
