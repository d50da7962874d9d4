"""Many real nodules in their cubes, and a few whole lungs: a detector's data in 2 GB.

NODE21's cubes supply the nodules. The whole scans supply normal anatomy, and those with LUNA16's
complete marks measure the false positives.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from pydantic import Field

from quorum.config.types import expand_path
from quorum.data.datasets import DETECTION_FIELDS, IS_CUBE, ONLY_TRAINED
from quorum.data.datasets.lidc_scans import LidcScansConfig
from quorum.data.samples.fields import SampleField
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS, DOWNLOADED_FILES

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext

LUNA16_FILES = "download_files/zhu2018"
"""The folder below the results with LUNA16's tables and DeepLung's candidates."""


@DATASETS.register
class CubesAndLungsConfig(LidcScansConfig):
    """NODE21's cubes around LUNA16's nodules, and the whole scans of `series_list`.

    Scans outside LUNA16 are never scored. Training ignores their `known` and `ignore_regions`.
    """

    title = "LUNA16's nodules in cubes, and whole CT scans"
    citation: ClassVar[str] = (
        f"{LidcScansConfig.citation}. Cubes: Sogancioglu et al. 2024, NODE21, arXiv 2401.02192"
    )
    sample_noun: ClassVar[str] = "image"

    series_list: str = "pretrained_series"
    """The entry of config/datasets.yaml that lists the whole scans."""
    cubes: str | None = None
    """Folder with a copy of the cubes; empty to download them."""
    spacing_mm: float = Field(default=1.0, ge=1.0, le=1.0)
    """Edge length of the voxels [mm]: that of the cubes."""

    @property
    def listing_tables(self) -> Mapping[str, str]:
        """The readers' ratings, LUNA16's marks, and the downloaded cubes."""
        tables = {"nodules": "group_annotations/nodules.csv", "luna16": LUNA16_FILES}
        return tables if self.cubes else tables | {DOWNLOADED_FILES: "download_cubes/cubes"}

    def watched_folders(self) -> list[Path]:
        """Return the copies of the scans and of the cubes."""
        cubes = [expand_path(self.cubes, "source.cubes")] if self.cubes else []
        return super().watched_folders() + cubes

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return the scans, and then the cubes."""
        from quorum.data.datasets.luna16.tables import read_reference
        from quorum_ct_reader.datasets.cubes_and_lungs.images import list_cubes, with_marks

        reference = read_reference(tables["luna16"])
        scans = []
        for scan in self.list_scans():
            ignore_regions = [
                *self.known.get(scan.patient_id, ()),
                *self.ignore_regions.get(scan.patient_id, ()),
            ]
            scans.append(with_marks(scan, reference, ignore_regions))
        folder = expand_path(self.cubes, "source.cubes") if self.cubes else tables[DOWNLOADED_FILES]
        return scans + list_cubes(folder, reference, tables["nodules"])

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a cube, or a scan's lungs. The coverage leaves out the marks to ignore."""
        from quorum_ct_reader.datasets.cubes_and_lungs.images import read_marked

        return read_marked(listed, context.images, self.spacing_mm)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of the nodules, and those that say how a sample is scored."""
        return (*DETECTION_FIELDS, IS_CUBE, ONLY_TRAINED)
