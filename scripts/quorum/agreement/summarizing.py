"""Summarise the scores of cases. Studies, `evaluate` and `compare` all do it here.

Means are always taken in this order: over references (left-out readers, single readers or pairs)
within a structure and run, then over structures, seeds and cases. So every case counts once,
however many readers it has. Folds contain different cases, and are pooled.
"""

import math
from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from typing import Literal, NamedTuple, TypeAlias

import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.agreement.presence import PRESENCE_MEASURES, SPECIFICITY, presence_outcomes
from quorum.agreement.scoring import CONSENSUS, LATENT, MODEL
from quorum.core.tables import Row
from quorum.metrics.bootstrap import Bootstrap, CohortEstimate, Estimate
from quorum.metrics.failures import Failures
from quorum.metrics.intervals import proportion

BOOTSTRAP = Bootstrap()

# A table has those of these columns that apply to it.
_CASE = ["sample_id", "case", "patient_id", "is_truncated"]
_RUN_AND_CASE = ["fold", "seed", *_CASE]
# Measures that are the mean of a boolean column.
_RATES = {"hit_rate": "is_hit", "share_empty": "is_empty"}
_NO_ESTIMATE = CohortEstimate(math.nan, math.nan, math.nan, 0, 0)

Side: TypeAlias = Literal["model", "reader", "difference"]
"""Whose result a row of the summary is. A difference is the model's minus the reader's."""


class MeasureKey(NamedTuple):
    """A measure, and its reference: `consensus`, `latent`, `others` or `readers`."""

    measure: str
    reference: str


SampleValues: TypeAlias = dict[MeasureKey, pd.DataFrame]
"""The `run_means` of each of a model's measures, in the column `value`."""


def summarize_cases(
    scores: pd.DataFrame,
    bootstrap: Bootstrap = BOOTSTRAP,
    planned: Bootstrap = BOOTSTRAP,
    further: SampleValues | None = None,
) -> list[Row]:
    """Return the mean of each measure and reference with its interval, as in the table `summary`.

    Args:
        scores: One model's rows with its readers', from `separate_absent_structures`.
        bootstrap: For the confidence intervals.
        planned: For those of differences to a reader, which the fifth-reader test also estimates.
        further: Other values of the same cases.
    """
    rows = []
    penalized = scores[scores["is_penalized"] & scores["dice"].notna()]
    for key, means in (case_values(scores) | (further or {})).items():
        if means.empty:
            continue
        cases = average_seeds(means)
        side, measure = split_measure(key.measure)
        resampling = planned if side == "difference" else bootstrap
        if measure in (*_RATES, *PRESENCE_MEASURES):
            estimate = proportion(cases["value"], cases["patient_id"])
        else:
            estimate = resampling.mean(cases["value"], cases["patient_id"])
        row = key._asdict() | estimate.as_row()
        if measure in MEASURES and MEASURES[measure].is_distance:
            row["num_penalized"] = _count_cases(against(penalized, key.reference), side)
        if key.measure == "dice":
            model = model_against(scores, key.reference)
            row |= _count_failures(model[model[cases.index.name].isin(cases.index)]).as_row()
        row["standard_deviation"] = cases["value"].std()
        rows.append(row | {"median": cases["value"].median()})
    return rows


def estimate_means(
    rows: pd.DataFrame, columns: Iterable[str], bootstrap: Bootstrap = BOOTSTRAP
) -> dict[str, CohortEstimate]:
    """Return the mean over the cases of each of any table's columns, with its interval."""
    columns = list(columns)
    if rows.empty:
        return dict.fromkeys(columns, _NO_ESTIMATE)
    cases = average_seeds(run_means(rows, columns), columns)
    return {column: bootstrap.mean(cases[column], cases["patient_id"]) for column in columns}


def estimate_mean(
    rows: pd.DataFrame, column: str, bootstrap: Bootstrap = BOOTSTRAP
) -> CohortEstimate:
    """Return one of `estimate_means`."""
    return estimate_means(rows, [column], bootstrap)[column]


def estimate_group_means(
    rows: pd.DataFrame, keys: Sequence[str], columns: Sequence[str]
) -> dict[Hashable, dict[str, CohortEstimate]]:
    """Return the `estimate_means` of each group of rows. For many groups, this is much faster.

    Args:
        rows: Those of a single run.
        keys: The columns that name a group; `structure` must be one of them.
        columns: Those to average.

    Returns:
        The estimates by the value of a single key, or by the tuple of several. Those of a group
        without rows are nan.
    """
    names = [rows[name] for name in (*keys, *_among(_CASE, rows))]
    cases = rows[list(columns)].astype(float).groupby(names, sort=False).mean()
    values = cases.to_numpy()
    patients = cases.index.get_level_values("patient_id").to_numpy()
    estimates: dict[Hashable, dict[str, CohortEstimate]]
    estimates = defaultdict(lambda: dict.fromkeys(columns, _NO_ESTIMATE))
    for key, members in cases.groupby(list(keys), sort=False).indices.items():
        estimates[key] = {
            column: BOOTSTRAP.mean(values[members, number], patients[members])
            for number, column in enumerate(columns)
        }
    return estimates


def interval_columns(name: str, estimate: Estimate) -> Row:
    """Return an estimate as the columns `<name>`, `<name>_low` and `<name>_high`."""
    return {name: estimate.value, f"{name}_low": estimate.low, f"{name}_high": estimate.high}


def separate_absent_structures(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the scores with missing measures wherever no reader marked a structure in a case.

    There, a Dice could only be 0 or undefined, so it would punish false positives and never reward
    an empty mask (Maier-Hein 2024, doi 10.1038/s41592-023-02151-z). The scores get the columns of
    `presence_outcomes` instead.
    """
    has_marked = scores["volume_mm3"] > 0
    # `is_empty` means that at least one of the two masks is empty; `is_penalized`, exactly one.
    is_reference_empty = scores["is_empty"] & (has_marked | ~scores["is_penalized"])
    keys = [scores[name] for name in _among([*_CASE, "structure"], scores)]
    is_absent = is_reference_empty.groupby(keys).transform("all")
    measures = {name: scores[name].mask(is_absent) for name in MEASURES}
    outcomes = presence_outcomes(scores, is_absent=is_absent, has_marked=has_marked)
    return scores.assign(**measures, **outcomes)


def against(scores: pd.DataFrame, reference: str) -> pd.DataFrame:
    """Return the model's and the readers' rows with one kind of reference, as in `MeasureKey`."""
    prefix = "reader" if reference == "readers" else reference
    return scores[scores["reference"].str.startswith(prefix)]


def model_against(scores: pd.DataFrame, reference: str = CONSENSUS) -> pd.DataFrame:
    """Return the model's rows with one kind of reference."""
    return against(scores[scores["subject"] == MODEL], reference)


def case_values(scores: pd.DataFrame) -> SampleValues:
    """Return the values that `summarize_cases` averages."""
    is_present = scores[SPECIFICITY].isna()
    rates = {rate: scores[flag].astype(float).where(is_present) for rate, flag in _RATES.items()}
    values: SampleValues = {}
    for reference in (CONSENSUS, LATENT):
        model = model_against(scores.assign(**rates), reference)
        if len(model):
            presence = [name for name in PRESENCE_MEASURES if model[name].notna().any()]
            values |= values_of(model, [*MEASURES, *_RATES, *presence], reference)
    # Neither of two readers is the truth, so an error such as the volume's has no direction.
    for reference, measures in (("others", list(MEASURES)), ("readers", ["dice"])):
        for measure, paired in pair_with_readers(against(scores, reference), measures).items():
            names = [measure, f"reader_{measure}", f"{measure}_difference"]
            keys = paired[_among(_RUN_AND_CASE, paired)]
            for name, side in zip(names, ("model", "reader", "difference"), strict=True):
                values[MeasureKey(name, reference)] = keys.assign(value=paired[side])
    return values


def values_of(rows: pd.DataFrame, measures: Sequence[str], reference: str) -> SampleValues:
    """Return some columns' `run_means`, as values against one reference."""
    means = run_means(rows, measures)
    keys = means.drop(columns=measures)
    return {MeasureKey(name, reference): keys.assign(value=means[name]) for name in measures}


def pair_with_readers(rows: pd.DataFrame, measures: Sequence[str]) -> dict[str, pd.DataFrame]:
    """Return each measure's `run_means` as `model`, `reader` and `difference`, where both have one.

    The rows are `against` one kind of reference. If none is a reader's, the result is empty.
    """
    is_model = rows["subject"] == MODEL
    if is_model.all():
        return {}
    keys = _among(_RUN_AND_CASE, rows)
    of_readers = run_means(rows[~is_model], measures)
    # Only structures with several readers count for the model too.
    cases = [rows[name] for name in (*keys, "structure")]
    is_alone = is_model.groupby(cases).transform("all")
    of_model = run_means(rows[is_model & ~is_alone], measures)
    both = of_model.merge(of_readers, on=keys, suffixes=("", "_reader"))
    names = dict(both[keys].items())
    paired = {}
    for measure in measures:
        model, reader = both[measure], both[f"{measure}_reader"]
        sides = {"model": model, "reader": reader, "difference": model - reader}
        paired[measure] = pd.DataFrame(names | sides)[sides["difference"].notna()]
    return paired


def run_means(rows: pd.DataFrame, columns: Sequence[str]) -> pd.DataFrame:
    """Return the means of some columns per run and case, beside the columns that name these.

    Each structure is averaged first, so all count equally, however many rows they have.
    """
    keys = _among(_RUN_AND_CASE, rows)
    values = rows[list(columns)].astype(float)
    cases = [rows[name] for name in keys]
    if rows["structure"].nunique(dropna=False) == 1:
        return values.groupby(cases, sort=False).mean().reset_index()
    by_structure = values.groupby([*cases, rows["structure"]], sort=False).mean()
    return by_structure.groupby(keys, sort=False).mean().reset_index()


def average_seeds(means: pd.DataFrame, columns: Sequence[str] = ("value",)) -> pd.DataFrame:
    """Average `run_means` over each case's runs. The case's name becomes the index."""
    keys = _among(_CASE, means)
    if not means[keys[0]].is_unique:
        means = means.groupby(keys, as_index=False, sort=False)[list(columns)].mean()
    return means[[*keys, *columns]].set_index(keys[0])


def split_measure(name: str) -> tuple[Side, str]:
    """Split a name of the summary, such as `reader_dice`, into its side and its measure."""
    if name.startswith("reader_"):
        return "reader", name.removeprefix("reader_")
    if name.endswith("_difference"):
        return "difference", name.removesuffix("_difference")
    return "model", name


def _among(names: Iterable[str], table: pd.DataFrame) -> list[str]:
    return [name for name in names if name in table]


def _count_cases(scores: pd.DataFrame, side: Side) -> int:
    if scores.empty:
        return 0
    if side != "difference":
        scores = scores[(scores["subject"] == MODEL) == (side == "model")]
    return len(scores.drop_duplicates(_among(_CASE, scores)))


def _count_failures(scores: pd.DataFrame) -> Failures:
    """Count the patients with a mask that fails, in a model's rows `against` one kind of reference.

    A mask fails if it is no hit with most of its references.
    """
    scored = scores.dropna(subset="dice").rename(columns={"case": "sample_id"})
    # A comparison of masks has a single run.
    scored = scored.assign(fold=scored.get("fold", 0), seed=scored.get("seed", 0))
    masks = scored.assign(is_hit=scored["is_hit"].astype(float)).groupby(
        ["fold", "seed", "sample_id", "patient_id", "structure"], as_index=False
    )
    hits = masks[["is_hit"]].mean()
    return Failures.count(hits.assign(has_failed=hits["is_hit"] < 0.5))
