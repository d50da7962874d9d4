"""The block `extensions.search_skips` of a study."""

from pydantic import Field, PositiveInt

from quorum.core.settings import Settings


class SearchSkipsConfig(Settings):
    """The search for BiX-Net's skip connections."""

    num_steps: PositiveInt = 300
    """Training steps in each of the two phases."""
    population: int = Field(default=12, ge=2)
    """Architectures per generation of the evolutionary search."""
    generations: PositiveInt = 6
    """Number of generations."""
    num_scored_nodules: PositiveInt = 32
    """Largest number of validation nodules that score each architecture. They are sampled once."""
