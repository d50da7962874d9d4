"""LIDC-IDRI's nodules, from your own copy of the images."""

from quorum.data.datasets.lidc.source import LidcNodulesConfig
from quorum.data.samples.source import DATASETS, SeriesRule


@DATASETS.register
class LocalConfig(LidcNodulesConfig):
    """LIDC-IDRI's nodules, from DICOM files or volumes below `root`."""

    @property
    def series_rule(self) -> SeriesRule:
        """The rule that supplies the DICOM series."""
        return "find_images"
