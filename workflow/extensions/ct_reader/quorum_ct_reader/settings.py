"""The settings for reading chest CTs with trained models."""

from pydantic import Field, NonNegativeInt

from quorum.core.settings import Settings


class ReadingConfig(Settings):
    """How a scan is read."""

    min_probability: float | None = Field(default=None, ge=0, le=1)
    """Candidates with a lower probability aren't listed; empty for the detector's own threshold."""
    max_findings: NonNegativeInt = 20
    """Number of findings to list. Those with a candidate of the detector are never left out."""
