"""The step of the rule split_patients."""

from pathlib import Path

from quorum.config.cohort import SplitConfig
from quorum.core.provenance import step
from quorum.core.tables import write_table


@step
def split_patients(*, samples: Path, out_splits: Path, config: SplitConfig) -> None:
    """Split patients into a locked test set and balanced folds.

    Args:
        samples: Table `listed_samples`, one row per sample.
        out_splits: Table `splits` to write, one row per patient.
        config: Sizes of the parts.
    """
    raise NotImplementedError
