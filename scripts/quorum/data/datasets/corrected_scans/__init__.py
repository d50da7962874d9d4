"""Your own chest CTs with masks of their nodules, such as the corrected ones of `quorum read`."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.data.datasets import LungScansConfig
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


@DATASETS.register
class CorrectedScansConfig(LungScansConfig):
    """The lungs of your own chest CTs, with the nodules of their masks, to train a detector.

    `root` has the folders scans and masks. Each patient has one scan, in any form that
    `quorum read` takes, and a mask of the same name.
    """

    title = "your own chest CTs"

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per scan."""
        from quorum.data.datasets.corrected_scans.scans import list_scans

        return list_scans(self.require_root())

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a scan's lungs with their nodules."""
        from quorum.data.datasets.corrected_scans.scans import ScanWithMask, read_scan

        return read_scan(listed.recipe_as(ScanWithMask)).as_sample(listed)
