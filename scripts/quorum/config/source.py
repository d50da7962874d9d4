"""The block `source`: which data set a study uses. Each data set is a plugin."""

from pydantic import Field, PositiveFloat, PositiveInt

from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings


class SourceConfig(Settings):
    """Where the images come from. Each data set subclasses this, with settings of its own."""

    kind: str
    """The data set: a module of `quorum.datasets`, or of an extension.

    LIDC-IDRI's nodules have four: `phantom` (a simulated scanner, to try the pipeline), `idc`
    (downloaded from the Imaging Data Commons), `tcia` (from The Cancer Imaging Archive, slower)
    and `local` (your own copy).
    """
    root: str | None = None
    """Folder of your own files. It may start with `~` or an environment variable."""
    volumes: str | None = None
    """CSV file below the root that lists each volume's series; empty for DICOM folders."""
    endpoint: str | None = Field(default=None, pattern="^https?://")
    """URL of another S3 or NBIA server, such as a mirror; empty for the public one."""
    index: str | None = None
    """Another release's `idc_index.parquet`; empty for that of the package idc-index-data.

    Source: Fedorov et al. 2023, doi 10.1148/rg.230180.
    """
    keep_dicom: bool = False
    """Whether to keep simulated or downloaded DICOM files once their samples are made."""
    concurrent_shards: PositiveInt = 2
    """Number of shards that are downloaded, and kept on the disk, at a time."""
    disk_budget_gb: PositiveFloat | None = None
    """Most disk space that a download may take [GB]; empty for all free space."""


DATASETS: ConfigRegistry[SourceConfig] = ConfigRegistry("data set", "datasets", key="kind")
