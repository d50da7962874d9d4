"""Whole lungs from the phantom scanner, with nodules to detect.

They are rendered directly on the detector's grid of 2 mm, not as DICOM series: that takes seconds
per scan instead of minutes. Nodules are lumpy balls, not readers' contours; their sizes are those
of LUNA16.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from pydantic import NonNegativeInt, PositiveInt

from quorum.data.datasets import LungScansConfig
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


@DATASETS.register
class PhantomLungsConfig(LungScansConfig):
    """Simulated lungs with boxes around their nodules, to try detectors."""

    title = "simulated lungs"
    citation: ClassVar[str] = "simulated by Quorum's phantom scanner, no patients"
    owner_noun: ClassVar[str] = "phantom"
    is_public = True

    num_scans: PositiveInt = 100
    """Number of phantoms."""
    num_nodules: NonNegativeInt = 3
    """Mean number of nodules in a phantom."""
    seed: NonNegativeInt = 0
    """Seed of the anatomy, the nodules and the noise."""

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per phantom."""
        names = [f"lungs{number:04d}" for number in range(self.num_scans)]
        return [ListedSample(sample_id=name, patient_id=name) for name in names]

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a phantom's lungs, with little of the chest wall."""
        from quorum.data.datasets.phantom_lungs.simulation import simulate_lungs

        return simulate_lungs(listed, self.num_nodules, self.seed)

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return a phantom's size, without rendering it."""
        from quorum.data.datasets.phantom_lungs.simulation import measure_lungs

        return measure_lungs(listed, self.seed)
