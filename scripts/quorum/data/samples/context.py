"""What the step make_samples hands a data set, beside the sample to read."""

from dataclasses import dataclass, field

from quorum.config.samples import SamplesConfig
from quorum.images.scans import ScanIndex


@dataclass(frozen=True)
class ReadContext:
    """What all samples of a shard share. Data sets that read their own files need none of it."""

    images: ScanIndex = field(default_factory=ScanIndex)
    """The shard's DICOM series, as the rule check_images found them."""
    grid: SamplesConfig = field(default_factory=SamplesConfig)
    """The samples' grid, for those that are cut out. In a run, `spacing_mm` is never None here."""
