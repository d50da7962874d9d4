"""Select rows of the table `scores`, and average them.

Means are always taken in this order: over references (left-out readers, single readers or pairs)
within a structure and run, then over structures, seeds and samples. Folds contain different
samples, and are pooled.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.agreement.presence import PRESENCE_MEASURES, SPECIFICITY, presence_outcomes
from quorum.core.data_kinds import DATA_LABELS
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import NODULE
from quorum.metrics.bootstrap import Bootstrap, CohortEstimate
from quorum.results.evaluation.scores import CONSENSUS, LATENT, MODEL

CROSS_VALIDATION = "cross_validation"
"""The name of all folds together, in the column `part`."""

# ASSUME: a nodule's readers are only left out if three others remain; two have no majority, only a
# union. If none has four readers, those with the most count: two are each other's reference.
MIN_READERS_LEFT_OUT = 4

NO_CLAIM = {kind: label.no_claim_reason for kind, label in DATA_LABELS.items()}
"""The kinds of data from which no conclusion is drawn, and why."""

_OF_SOME_SAMPLES = (*PRESENCE_MEASURES, "baseline_dice", "baseline_gain")
_RUN = ["experiment", "fold", "seed"]
_SAMPLE = ["sample_id", "patient_id", "is_truncated"]
_RUN_AND_SAMPLE = ["fold", "seed", *_SAMPLE]
# Measures that are the mean of a boolean column.
_RATES = {"hit_rate": "is_hit", "share_empty": "is_empty"}
PROPORTIONS = (*_RATES, *PRESENCE_MEASURES)
"""The measures that are a share of the samples."""
# Columns of the table `distributions`.
_AGAINST_ALL_READERS = (
    "brier_band",
    "bias_band",
    "ged_squared",
    "ged_squared_distinct",
    "readers_diversity",
)

Side: TypeAlias = Literal["model", "reader", "difference"]
"""Whose result a row of the summary is. A difference is the model's minus the reader's."""


class MeasureKey(NamedTuple):
    """A measure, and its reference: `consensus`, `latent`, `others` or `readers`."""

    measure: str
    reference: str


SampleValues: TypeAlias = dict[MeasureKey, pd.DataFrame]
"""One experiment's `run_means` of every measure."""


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
            f"a run's table of {table} was given twice, or not at all",
            "each run once",
            f"correct --{table.replace('_', '-')}",
        )
    all_rows = pd.concat(tables, ignore_index=True)
    kinds = sorted(all_rows["data_kind"].unique())
    if len(kinds) > 1:
        raise InputError(
            f"the tables of {table} mix {' and '.join(kinds)} data",
            "one kind",
            "keep the results of each source separate",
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
            f"the experiments {', '.join(cohorts.index)} were scored on different samples",
            "the same samples for every row of a table",
            "run the same folds for every experiment",
        )
    if distributions is not None and _scored_samples(distributions) != _scored_samples(scores):
        raise InputError(
            "scores and distributions are from different runs or samples",
            "both tables of every run, made together by score_segmentations",
            "run score_segmentations again for all of them",
        )


def central_clicks(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the scores without the model's rows for off-centre clicks.

    The model may be scored at several distances (`offset_mm`) between the click and the nodule's
    centre. Only its rows with the smallest distance are kept. All rows of readers are kept.
    """
    is_model = scores["subject"] == MODEL
    is_central = scores["offset_mm"] == scores.loc[is_model, "offset_mm"].min()
    return scores[~is_model | is_central]


def separate_absent_structures(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the scores with missing measures wherever no reader marked a structure in a sample.

    There, a Dice could only be 0 or undefined, so it would punish false positives and never reward
    an empty mask (Maier-Hein 2024, doi 10.1038/s41592-023-02151-z). The scores get the columns of
    `presence_outcomes` instead.
    """
    has_marked = scores["volume_mm3"] > 0
    # `is_empty` means that at least one of the two masks is empty; `is_penalized`, exactly one.
    is_reference_empty = scores["is_empty"] & (has_marked | ~scores["is_penalized"])
    keys = [scores["sample_id"], scores["structure"]]
    is_absent = is_reference_empty.groupby(keys).transform("all")
    measures = {name: scores[name].mask(is_absent) for name in MEASURES}
    outcomes = presence_outcomes(scores, is_absent=is_absent, has_marked=has_marked)
    return scores.assign(**measures, **outcomes)


def untruncated(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of nodules that lie entirely within the cube."""
    return rows[~rows["is_truncated"].astype(bool)]


def model_against(scores: pd.DataFrame, reference: str = CONSENSUS) -> pd.DataFrame:
    """Return the rows that compare the model with one reference."""
    return scores[(scores["subject"] == MODEL) & (scores["reference"] == reference)]


def against_others(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the rows whose reference is the majority of all readers but one.

    Nodules with fewer than `MIN_READERS_LEFT_OUT` readers are excluded, unless none has more. Of
    other structures, all samples count, as in the fifth-reader test.
    """
    rows = scores[scores["reference"].str.fullmatch(r"others\d+")]
    num_readers = rows.groupby("sample_id")["reference"].transform("nunique")
    has_enough = num_readers >= min(MIN_READERS_LEFT_OUT, max(num_readers, default=0))
    return rows[has_enough | (rows["structure"] != NODULE)]


def against_single_readers(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the rows whose reference is one reader: the model's, and those of other readers."""
    return scores[scores["reference"].str.fullmatch(r"reader\d+")]


def run_means(rows: pd.DataFrame, measure: str) -> pd.DataFrame:
    """Return the mean of a column per run and sample.

    Each structure is averaged first, so all count equally, however many rows they have.

    Returns:
        The columns fold, seed, sample_id, patient_id, is_truncated and value.
    """
    return _run_means_by_measure(rows, [measure])[measure]


def average_seeds(means: pd.DataFrame, columns: Sequence[str] = ("value",)) -> pd.DataFrame:
    """Average `run_means` over each sample's runs.

    Returns:
        The columns patient_id, is_truncated and `columns`, with sample_id as the index.
    """
    has_one_run_per_sample = means["sample_id"].is_unique
    if not has_one_run_per_sample:
        means = means.groupby(_SAMPLE, as_index=False, sort=False)[list(columns)].mean()
    return means[[*_SAMPLE, *columns]].set_index("sample_id")


def estimate_mean(rows: pd.DataFrame, measure: str, bootstrap: Bootstrap) -> CohortEstimate:
    """Return the mean of a column over samples, with its confidence interval."""
    by_sample = average_seeds(run_means(rows, measure))
    return bootstrap.mean(by_sample["value"], by_sample["patient_id"])


def pair_with_readers(
    scores: pd.DataFrame, measures: Iterable[str]
) -> dict[MeasureKey, pd.DataFrame]:
    """Return the model's results beside the readers', on the same samples and references.

    There are two kinds of reference. `others` is the majority of all readers but one; against it,
    all `measures` are paired. `readers` is one reader at a time; against it, only Dice is paired,
    because neither of two readers is the truth, so an error such as the volume's has no direction.
    If no sample has a kind of reference, the result has no key for it.

    Args:
        scores: One experiment's `central_clicks`.
        measures: Columns of the scores.

    Returns:
        Tables like `run_means`, with the columns model, reader and difference instead of value.
    """
    by_measure = pair_with_left_out_readers(scores, list(measures))
    paired = {MeasureKey(name, "others"): means for name, means in by_measure.items()}
    model, readers = _split_by_subject(against_single_readers(scores))
    if len(readers):
        paired[MeasureKey("dice", "readers")] = _paired_means(model, readers, ["dice"])["dice"]
    return paired


def pair_with_left_out_readers(
    scores: pd.DataFrame, measures: list[str]
) -> dict[str, pd.DataFrame]:
    """Return the tables of `pair_with_readers` against `others`, by measure, if there are any."""
    model, readers = _split_by_subject(against_others(scores))
    if readers.empty:
        return {}
    return _paired_means(*_blank_incomplete_pairs(model, readers, measures), measures)


def sample_values(scores: pd.DataFrame, distributions: pd.DataFrame) -> SampleValues:
    """Return each measure's `run_means` for the summary, from one experiment's two tables."""
    rows = separate_absent_structures(central_clicks(scores))
    is_present = rows[SPECIFICITY].isna()
    rates = {rate: rows[column].astype(float).where(is_present) for rate, column in _RATES.items()}
    rows = rows.assign(**rates, baseline_gain=rows["dice"] - rows["baseline_dice"])
    return _model_values(rows) | _paired_values(rows) | _distribution_values(distributions)


def split_measure(name: str) -> tuple[Side, str]:
    """Split a name of the summary, such as `reader_dice`, into its side and its measure."""
    if name.startswith("reader_"):
        return "reader", name.removeprefix("reader_")
    if name.endswith("_difference"):
        return "difference", name.removesuffix("_difference")
    return "model", name


def _model_values(rows: pd.DataFrame) -> SampleValues:
    """Return the model's `run_means` against the consensus and, if known, the true mask."""
    values = {}
    for reference in (CONSENSUS, LATENT):
        model = model_against(rows, reference)
        if len(model):
            for measure, means in _run_means_by_measure(model, [*MEASURES, *_RATES]).items():
                values[MeasureKey(measure, reference)] = means
            for measure in _OF_SOME_SAMPLES:
                if len(known := model.dropna(subset=measure)):
                    values[MeasureKey(measure, reference)] = run_means(known, measure)
    return values


def _paired_values(rows: pd.DataFrame) -> SampleValues:
    """Return model, reader and difference for every measure, named as `split_measure` expects."""
    values = {}
    for (measure, reference), paired in pair_with_readers(rows, MEASURES).items():
        names = {
            "model": measure,
            "reader": f"reader_{measure}",
            "difference": f"{measure}_difference",
        }
        keys = paired[_RUN_AND_SAMPLE]
        for side, name in names.items():
            values[MeasureKey(name, reference)] = keys.assign(value=paired[side])
    return values


def _distribution_values(distributions: pd.DataFrame) -> SampleValues:
    """Return the `run_means` against all readers at once."""
    by_measure = _run_means_by_measure(distributions, list(_AGAINST_ALL_READERS))
    return {MeasureKey(measure, "readers"): means for measure, means in by_measure.items()}


def _run_means_by_measure(rows: pd.DataFrame, measures: list[str]) -> dict[str, pd.DataFrame]:
    means = _means_per_run_and_sample(rows, measures)
    keys = means.index.to_frame(index=False)
    return {measure: keys.assign(value=means[measure].to_numpy()) for measure in measures}


def _means_per_run_and_sample(rows: pd.DataFrame, measures: list[str]) -> pd.DataFrame:
    """Return the means of `run_means` side by side, with the run and the sample as the index."""
    keys = [rows[name] for name in (*_RUN_AND_SAMPLE, "structure")]
    by_structure = rows[measures].astype(float).groupby(keys, sort=False).mean()
    return by_structure.groupby(_RUN_AND_SAMPLE, sort=False).mean()


def _scored_samples(rows: pd.DataFrame) -> set[tuple[object, ...]]:
    return set(rows[[*_RUN, "sample_id"]].itertuples(index=False, name=None))


def _split_by_subject(scores: pd.DataFrame) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the model's rows, and the readers'."""
    is_model = scores["subject"] == MODEL
    return scores[is_model], scores[~is_model]


def _blank_incomplete_pairs(
    model: pd.DataFrame, readers: pd.DataFrame, measures: list[str]
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the model's and the readers' scores row by row, missing wherever either one's is.

    Both have one row for each reference. A value is missing if both masks are empty.
    """
    key = [*_RUN_AND_SAMPLE, "structure", "reference"]
    model_values, reader_values = model.set_index(key)[measures].align(
        readers.set_index(key)[measures], join="left", axis="index"
    )
    is_complete = model_values.notna() & reader_values.notna()
    return model_values[is_complete].reset_index(), reader_values[is_complete].reset_index()


def _paired_means(
    model: pd.DataFrame, readers: pd.DataFrame, measures: list[str]
) -> dict[str, pd.DataFrame]:
    """Return `model`, `reader` and their `difference` for each run and sample that has both."""
    model_means = _means_per_run_and_sample(model, measures)
    reader_means = _means_per_run_and_sample(readers, measures).reindex(model_means.index)
    keys = dict(model_means.index.to_frame(index=False).items())
    paired = {}
    for measure in measures:
        of_model = model_means[measure].to_numpy()
        of_reader = reader_means[measure].to_numpy()
        difference = of_model - of_reader
        sides = pd.DataFrame(
            keys | {"model": of_model, "reader": of_reader, "difference": difference}
        )
        paired[measure] = sides[~np.isnan(difference)].reset_index(drop=True)
    return paired
