"""LIDC-IDRI's nodules, with images from The Cancer Imaging Archive."""

from quorum.config.source import DATASETS, SeriesRule
from quorum.datasets.lidc.source import LidcNodulesConfig


@DATASETS.register
class TciaConfig(LidcNodulesConfig):
    """LIDC-IDRI's nodules, downloaded through TCIA's NBIA interface, which is slower than `idc`."""

    @property
    def series_rule(self) -> SeriesRule:
        """The rule that supplies the DICOM series."""
        return "download_images"
