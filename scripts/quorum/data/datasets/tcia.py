"""LIDC-IDRI's nodules, with images from The Cancer Imaging Archive."""

from quorum.data.datasets.lidc.source import LidcNodulesConfig
from quorum.data.samples.source import DATASETS, SeriesRule


@DATASETS.register
class TciaConfig(LidcNodulesConfig):
    """LIDC-IDRI's nodules, downloaded through TCIA's NBIA interface, which is slower than `idc`."""

    @property
    def series_rule(self) -> SeriesRule:
        """The rule that supplies the DICOM series."""
        return "download_images"
