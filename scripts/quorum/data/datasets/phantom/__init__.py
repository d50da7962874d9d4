"""LIDC-IDRI's nodules, with images from a simulated scanner.

The contours and ratings are real. The chest around them is synthetic, so phantoms test the pipeline
without a download, but results on them say nothing about patients.
"""

from quorum.data.datasets.lidc.source import NODULE_FIELDS, LidcNodulesConfig
from quorum.data.samples.fields import GRID, SampleField
from quorum.data.samples.source import DATASETS, SeriesRule

LATENT_FIELD = SampleField("latent", "uint8", GRID, "", "phantoms only: 1 inside the true surface")


@DATASETS.register
class PhantomConfig(LidcNodulesConfig):
    """LIDC-IDRI's nodules in simulated scans, to try the pipeline."""

    @property
    def series_rule(self) -> SeriesRule:
        """The rule that supplies the DICOM series."""
        return "simulate_images"

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of a cube, and its true surface."""
        return (*NODULE_FIELDS, LATENT_FIELD)
