"""Keep a run from training on a duplicate of an image that it is scored on."""

from pathlib import Path

import pandas as pd

from quorum.core.logs import LOG
from quorum.core.tables import read_table
from quorum.data.splits.split import TEST_PART, fold_name

_LEFT_OUT = "left out"


def read_run_splits(splits: Path, duplicates: Path | None, fold: int) -> pd.DataFrame:
    """Return the table `splits` as the run that holds out a fold uses it.

    Patients who have a duplicate of an image in that fold or in the test set are in none of the
    run's parts, unless they are held out themselves. So no scored patient moves.

    Args:
        splits: Table `splits`.
        duplicates: Table `duplicates`, if there is one.
        fold: The held-out fold; the number of folds for a final model.
    """
    table = read_table(splits, "splits")
    if duplicates is None:
        return table
    images = read_table(duplicates, "duplicates")
    is_held_out = table["part"].isin([TEST_PART, fold_name(fold)])
    held_out = images[images["patient_id"].isin(table.loc[is_held_out, "patient_id"])]
    linked = images[images["duplicate_group"].isin(held_out["duplicate_group"])]
    is_left_out = table["patient_id"].isin(linked["patient_id"]) & ~is_held_out
    if is_left_out.any():
        LOG.info("%d patients are left out for a duplicate of a held-out image", is_left_out.sum())
    return table.assign(part=table["part"].mask(is_left_out, _LEFT_OUT))
