"""LIDC-IDRI's nodules, in the cubes that the NODE21 challenge publishes: 0.2 GB instead of 71.

There are 1,186 cubes of 50 mm around LUNA16's nodules, at 1 mm and in HU. LUNA16 keeps the
nodules of at least three readers, in scans with slices of at most 2.5 mm.

Source: Sogancioglu et al. 2024, arXiv 2401.02192.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.data.datasets.lidc.source import LidcNodulesConfig
from quorum.data.download.node21 import archive_url
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS, DOWNLOADED_FILES

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext
    from quorum.data.samples.lesion import AnnotatedLesion


@DATASETS.register
class Node21Config(LidcNodulesConfig):
    """LIDC-IDRI's nodules in NODE21's cubes of 50 mm, downloaded or from a copy in `root`."""

    citation: ClassVar[str] = (
        f"{LidcNodulesConfig.citation}. Cubes: Sogancioglu et al. 2024, NODE21, arXiv 2401.02192"
    )
    # No DICOM series is checked, so there is no table of the results.
    cohort_tables: ClassVar[Mapping[str, str]] = {
        name: path for name, path in LidcNodulesConfig.cohort_tables.items() if name != "scanners"
    }

    @property
    def download_url(self) -> str:
        """The address of the archive with all cubes."""
        return archive_url(self.endpoint)

    @property
    def listing_tables(self) -> Mapping[str, str]:
        """Also what places the contours, and the downloaded cubes."""
        tables = {
            **super().listing_tables,
            "all_nodules": "group_annotations/nodules.csv",
            "slices": "list_series/slices.parquet",
        }
        return tables if self.root else tables | {DOWNLOADED_FILES: "download_cubes/cubes"}

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return the selected nodules, each with its cube or the reason why it has none."""
        from quorum.data.datasets.node21.cubes import with_cubes

        folder = self.root_folder or tables[DOWNLOADED_FILES]
        return with_cubes(super().list_samples(tables), tables, folder)

    def read_lesion(self, listed: ListedSample, context: ReadContext) -> AnnotatedLesion:
        """Return a nodule with its readers' masks. Its scan is NODE21's cube."""
        from quorum.data.datasets.node21.cubes import NoduleInCube, read_nodule

        return read_nodule(listed.recipe_as(NoduleInCube), context.grid)
