"""Lungs at full and at low dose, to learn how to restore the low one."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from pydantic import Field, NonNegativeInt, PositiveInt

from quorum.data.datasets.lidc_scans import LidcScansConfig
from quorum.data.datasets.phantom_lungs import PhantomLungsConfig
from quorum.data.samples.fields import GRID, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum_low_dose.kernels import Kernel

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


_LOW_DOSE_FIELD = SampleField("low_dose", "int16", GRID, "HU", "the same at a low dose")


@DATASETS.register
class LowDoseConfig(SourceConfig):
    """Phantom lungs, or with a `root` your own scans, each also at a simulated low dose."""

    title = "CT at a simulated low dose"
    citation: ClassVar[str] = (
        "simulated by Quorum's phantom scanner, no patients; or LIDC-IDRI, CC BY 3.0"
    )
    is_public = True
    extension_packages = ("scikit-image",)
    sample_noun: ClassVar[str] = "scan"

    num_scans: PositiveInt = 30
    """Number of phantoms."""
    num_nodules: NonNegativeInt = 6
    """Mean number of nodules in a phantom."""
    lungs: str | tuple[str, ...] = "*"
    """Glob pattern, or several, for your scans below the root, as for `lidc_scans`."""
    dose: float = Field(default=0.02, gt=0, le=1)
    """A share of the full dose. It is nominal: what lies outside the sample doesn't attenuate."""
    kernel: Kernel = "sharp"
    """The reconstruction: back-projection with a `sharp` or a `soft` filter, or `iterative`."""
    seed: NonNegativeInt = 0
    """Seed of the phantoms and of the noise."""

    @property
    def full_dose(self) -> SourceConfig:
        """The data set with the scans at full dose."""
        if self.root:
            return LidcScansConfig(kind="lidc_scans", root=self.root, lungs=self.lungs)
        return PhantomLungsConfig(
            kind="phantom_lungs",
            num_scans=self.num_scans,
            num_nodules=self.num_nodules,
            seed=self.seed,
        )

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per scan."""
        return self.full_dose.list_samples(tables)

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a scan's lungs, with the same at a low dose as the label `low_dose`."""
        from quorum.core.seeding import seeded_rng
        from quorum_low_dose.dose import simulate_dose

        sample = self.full_dose.read_sample(listed, context)
        rng = seeded_rng(self.seed, f"{listed.sample_id} dose")
        low_dose = simulate_dose(sample.image[0], sample.spacing_mm, self.dose, rng, self.kernel)
        return replace(sample, labels={**sample.labels, _LOW_DOSE_FIELD.name: low_dose})

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return the size of a scan's lungs."""
        return self.full_dose.measure(listed)

    def structure_names(self) -> tuple[str, ...]:
        """Return the names of the masks, as the full-dose data set has them."""
        return self.full_dose.structure_names()

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of the nodules, and the image at a low dose."""
        return (*self.full_dose.sample_fields(), _LOW_DOSE_FIELD)
