"""Read the runs' tables `scores`, and select the rows that count in a study."""

from collections import Counter
from collections.abc import Iterable
from pathlib import Path

import pandas as pd

from quorum.agreement.scoring import CONSENSUS, MODEL
from quorum.agreement.summarizing import (
    SampleValues,
    against,
    case_values,
    model_against,
    separate_absent_structures,
    values_of,
)
from quorum.core.data_kinds import DATA_LABELS
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import NODULE

CROSS_VALIDATION = "cross_validation"
"""The name of all folds together, in the column `part`."""

# ASSUME: a nodule's readers are only left out if three others remain; two have no majority, only a
# union. If none has four readers, those with the most count: two are each other's reference.
MIN_READERS_LEFT_OUT = 4

NO_CLAIM = {kind: label.no_claim_reason for kind, label in DATA_LABELS.items()}
"""The kinds of data from which no conclusion is drawn, and why."""

_RUN = ["experiment", "fold", "seed"]
# Columns of the table `distributions`.
_AGAINST_ALL_READERS = (
    "brier_band",
    "bias_band",
    "ged_squared",
    "ged_squared_distinct",
    "readers_diversity",
)


def read_runs(paths: Iterable[Path], table: str) -> pd.DataFrame:
    """Read the same table of several runs as one. Each file has one run; empty ones are skipped.

    Raises:
        InputError: If there is no run, if one is given twice, or if the kinds of data differ.
    """
    tables = [read_table(path, table) for path in paths]
    tables = [rows for rows in tables if len(rows)]
    run_counts = Counter(tuple(rows[_RUN].iloc[0]) for rows in tables)
    has_each_run_once = set(run_counts.values()) == {1}  # false without any run, too
    if not has_each_run_once:
        raise InputError(
            "the models can't be compared, because for one training (fold and seed) the table of "
            f"{table} was given twice, or not at all",
            "exactly one such table from each training",
            f"list each training's file once after --{table.replace('_', '-')}",
        )
    all_rows = pd.concat(tables, ignore_index=True)
    kinds = sorted(all_rows["data_kind"].unique())
    if len(kinds) > 1:
        raise InputError(
            f"the tables of {table} mix {' and '.join(kinds)} data, so they come from different "
            "data sets",
            "models that were all scored on the same kind of images",
            "keep the results of each data set in a separate folder",
        )
    return all_rows


def require_same_cohort(scores: pd.DataFrame, distributions: pd.DataFrame | None = None) -> None:
    """Check that all experiments were scored on the same samples.

    Raises:
        InputError: If they weren't, or if `distributions` are of other runs or samples.
    """
    cohorts = scores.groupby("experiment", sort=False)["sample_id"].agg(frozenset)
    if cohorts.nunique() > 1:
        raise InputError(
            f"the experiments {', '.join(cohorts.index)} were scored on different samples, so "
            "their scores can't be compared",
            "all models to be scored on the same held-out cases",
            "train and score every experiment on the same folds (run_folds in your config file)",
        )
    if distributions is not None and _scored_samples(distributions) != _scored_samples(scores):
        raise InputError(
            "the tables given as --scores and --distributions are from different runs or samples",
            "both tables for every trained model, computed together on the same cases",
            "compute them again, by running Snakemake with --forcerun score_segmentations",
        )


def central_clicks(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the scores without the model's rows for off-centre clicks.

    The model may be scored at several distances (`offset_mm`) between the click and the nodule's
    centre. Only its rows with the smallest distance are kept. All rows of readers are kept.
    """
    is_model = scores["subject"] == MODEL
    is_central = scores["offset_mm"] == scores.loc[is_model, "offset_mm"].min()
    return scores[~is_model | is_central]


def untruncated(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of nodules that lie entirely within the cube."""
    return rows[~rows["is_truncated"].astype(bool)]


def counted_rows(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the `central_clicks`, without the rows against too few other readers.

    These are the cubes of nodules with fewer than `MIN_READERS_LEFT_OUT` readers, unless none has
    more. Of other structures and whole images, all samples count, as in the fifth-reader test.
    """
    scores = central_clicks(scores).reset_index(drop=True)
    rows = against(scores, "others")
    num_readers = rows.groupby("sample_id")["reference"].transform("nunique")
    has_too_few = num_readers < min(MIN_READERS_LEFT_OUT, max(num_readers, default=0))
    is_nodule_cube = (rows["structure"] == NODULE) & rows["diameter_mm"].notna()
    return scores.drop(rows.index[has_too_few & is_nodule_cube])


def sample_values(scores: pd.DataFrame, distributions: pd.DataFrame) -> SampleValues:
    """Return the values behind one experiment's summary, from its two tables."""
    rows = separate_absent_structures(counted_rows(scores))
    return case_values(rows) | further_values(rows, distributions)


def further_values(scores: pd.DataFrame, distributions: pd.DataFrame) -> SampleValues:
    """Return what only a study has: its baseline, and the values against all readers at once."""
    rows = model_against(scores).dropna(subset=["dice", "baseline_dice"])
    rows = rows.assign(baseline_gain=rows["dice"] - rows["baseline_dice"])
    baseline = values_of(rows, ["baseline_dice", "baseline_gain"], CONSENSUS)
    # A model without probabilities has no calibration, so it stays out of those tests and ranks.
    measured = [name for name in _AGAINST_ALL_READERS if distributions[name].notna().any()]
    return baseline | values_of(distributions, measured, "readers")


def _scored_samples(rows: pd.DataFrame) -> set[tuple[object, ...]]:
    return set(rows[[*_RUN, "sample_id"]].itertuples(index=False, name=None))
