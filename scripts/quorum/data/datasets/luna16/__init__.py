"""LUNA16 as the challenge publishes it: 888 scans in ten subsets, and three tables.

The subsets are the folds. They divide scans, not patients, so here each scan stands for itself.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.data.datasets import LungScansConfig
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


@DATASETS.register
class Luna16Config(LungScansConfig):
    """The lungs of LUNA16's scans, with boxes around its nodules, in its own folds.

    `root` holds the folders subset0 to subset9 and, anywhere below it, annotations.csv,
    annotations_excluded.csv and seriesuids.csv.
    """

    title = "LUNA16, whole CT scans"
    citation: ClassVar[str] = (
        "Setio et al. 2017, doi 10.1016/j.media.2017.06.015, CC BY 4.0; images: LIDC-IDRI, "
        "Armato et al. 2011, doi 10.1118/1.3528204, CC BY 3.0"
    )
    owner_noun: ClassVar[str] = "scan"
    manual_collection: ClassVar[str | None] = "luna16"

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per scan, in the fold of its subset."""
        from quorum.data.datasets.luna16.scans import list_scans

        return list_scans(self.require_root())

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a scan's lungs with their nodules."""
        from quorum.data.datasets.luna16.scans import Luna16Recipe, read_scan

        return read_scan(listed.recipe_as(Luna16Recipe)).as_sample(listed)
