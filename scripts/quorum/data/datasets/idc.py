"""LIDC-IDRI's nodules, with images from the Imaging Data Commons."""

from quorum.data.datasets.lidc.source import LidcNodulesConfig
from quorum.data.samples.source import DATASETS, SeriesRule


@DATASETS.register
class IdcConfig(LidcNodulesConfig):
    """LIDC-IDRI's nodules, downloaded from the Imaging Data Commons, or from a copy in `root`."""

    @property
    def series_rule(self) -> SeriesRule:
        """The rule that supplies the DICOM series."""
        return "find_images" if self.root else "download_images"
