"""Values of every measure per sample and run, from the tables of scores.

Always averaged over references (left-out readers, single readers or pairs) within a structure and
run, then over structures, seeds and samples; folds contain different samples and are pooled.
"""

import pandas as pd

from quorum.core.bootstrap import bootstrap_mean
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.evaluation.measures import MEASURES

# ASSUME: readers are only left out if three others remain; two have no majority, only a union. If
# nobody has more than two readers, each is compared with the other one.
MIN_READERS_LEFT_OUT = 4
KEY = ["fold", "seed", "sample_id", "patient_id", "is_truncated"]
RATES = {"hit_rate": "is_hit", "share_empty": "is_empty"}
TO_READERS = ("brier_band", "bias_band", "ged_squared", "ged_squared_distinct", "readers_diversity")
TO_STAPLE = ("staple_dice_vote", "model_dice_staple", "model_dice_vote")
NO_CLAIM = {
    "phantom": "phantom images say nothing about patients",
    "cut_out": "images cut out around the readers' annotations give part of the answer away",
    "pasted": "pasted nodules are easier to find than nodules where they grew",
}


def read_runs(paths, table: str) -> pd.DataFrame:
    """Return one table for all runs; refuse duplicates, and phantoms mixed with real images."""
    tables = [part for part in (read_table(path, table) for path in paths) if len(part)]
    runs = [tuple(part[["experiment", "fold", "seed"]].iloc[0]) for part in tables]
    if len(set(runs)) < len(runs) or not runs:
        raise InputError(
            f"a run's table of {table} was given twice, or not at all",
            "each run once",
            f"correct --{table.replace('_', '-')}",
        )
    frame = pd.concat(tables, ignore_index=True)
    kinds = sorted(frame["data_kind"].unique())
    if len(kinds) > 1:
        raise InputError(
            f"the tables of {table} mix {' and '.join(kinds)} data",
            "one kind",
            "keep the results of each source separate",
        )
    return frame


def refuse_other_cohort(frame: pd.DataFrame, *others: pd.DataFrame):
    """Raise an InputError if experiments were scored on different nodules or runs.

    The other tables must contain the same experiments, runs and nodules.
    """
    cohorts = frame.groupby("experiment", sort=False)["sample_id"].agg(frozenset)
    if cohorts.nunique() > 1:
        raise InputError(
            f"the experiments {', '.join(cohorts.index)} were scored on different nodules",
            "the same nodules for every row of a table",
            "run the same folds for every experiment",
        )
    key = ["experiment", "fold", "seed", "sample_id"]
    runs = {frozenset(one[key].itertuples(index=False, name=None)) for one in (frame, *others)}
    if len(runs) > 1:
        raise InputError(
            "scores and distributions are from different runs or samples",
            "both tables of every run, made together by score_predictions",
            "run score_predictions again for all of them",
        )


def central(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the rows with the smallest click offset, and all rows of readers."""
    is_model = rows["subject"] == "model"
    return rows[~is_model | (rows["offset_mm"] == rows.loc[is_model, "offset_mm"].min())]


def whole(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of nodules that lie entirely within the cube."""
    return rows[~rows["is_truncated"].astype(bool)]


def with_consensus(rows: pd.DataFrame, reference: str = "consensus") -> pd.DataFrame:
    """Return the rows that compare the model with the consensus, or with another reference."""
    return rows[(rows["subject"] == "model") & (rows["reference"] == reference)]


def with_others(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the rows that compare with the majority of the others, of samples with enough readers.

    There is one such reference per left-out reader: as many as the sample has readers.
    """
    rows = rows[rows["reference"].str.fullmatch(r"others\d+")]
    num_readers = rows.groupby("sample_id")["reference"].transform("nunique")
    return rows if (num_readers == 2).all() else rows[num_readers >= MIN_READERS_LEFT_OUT]


def run_means(rows: pd.DataFrame, measure: str) -> pd.DataFrame:
    """Return the mean of a measure per run and sample: the columns of KEY, value."""
    found = rows[measure].astype(float).groupby([rows[k] for k in (*KEY, "structure")], sort=False)
    return found.mean().groupby(KEY, sort=False).mean().reset_index(name="value")


def average_seeds(frame: pd.DataFrame, columns=("value",)) -> pd.DataFrame:
    """Return each nodule's means over its runs: index sample_id; patient_id, is_truncated, .."""
    by = ["sample_id", "patient_id", "is_truncated"]
    means = frame.groupby(by, as_index=False, sort=False)[list(columns)].mean()
    return means.set_index("sample_id")


def mean_of(rows: pd.DataFrame, measure: str, **chance) -> dict:
    """Return a measure's mean over samples with its interval: see `bootstrap_mean`."""
    means = average_seeds(run_means(rows, measure))
    return bootstrap_mean(means["value"], means["patient_id"], **chance)


def beside_readers(rows: pd.DataFrame, measures=("dice",)) -> dict:
    """Return measures of model and readers on the same nodules, by measure and group of references.

    With three readers, no majority remains when one is left out (see `with_others`). If the others
    and the model (or the reader) are both empty, one side has no value, and both are left out. For
    pairs of readers, only Dice is used: volume errors have no sign there, and distances no
    reference.

    `rows` are one experiment's scores at its smallest click offset. Each value is a table of means
    per run and nodule: the columns of KEY, model, reader and difference.
    """
    found = {}
    pairs = rows[rows["reference"].str.fullmatch(r"reader\d+")]
    for group, part in (("others", with_others(rows)), ("readers", pairs)):
        is_model = part["subject"] == "model"
        if is_model.all():
            continue
        for measure in measures if group == "others" else ("dice",):
            model, readers = part[is_model], part[~is_model]
            if group == "others":
                key = ["fold", "seed", "sample_id", "structure", "reference"]
                both = model[[*key, measure]].merge(readers[[*key, measure]], on=key).dropna()
                model, readers = model.merge(both[key], on=key), readers.merge(both[key], on=key)
            means = run_means(model, measure).merge(run_means(readers, measure), on=KEY).dropna()
            means = means.rename(columns={"value_x": "model", "value_y": "reader"})
            found[measure, group] = means.assign(difference=means["model"] - means["reader"])
    return found


def nodule_values(scores: pd.DataFrame, nodules: pd.DataFrame) -> dict:
    """Return all values of one experiment by run and nodule, for (measure, reference).

    STAPLE is only compared where it differs from the vote.
    """
    rows, found = central(scores), {}
    rows = rows.assign(**{name: rows[column] for name, column in RATES.items()})
    for reference in ("consensus", "latent"):
        part = with_consensus(rows, reference)
        for measure in (*MEASURES, *RATES) if len(part) else ():
            found[measure, reference] = run_means(part, measure)
    for (measure, group), both in beside_readers(rows, MEASURES).items():
        names = (measure, f"reader_{measure}", f"{measure}_difference")
        for name, column in zip(names, ("model", "reader", "difference"), strict=True):
            found[name, group] = both[[*KEY, column]].rename(columns={column: "value"})
    found |= {(name, "readers"): run_means(nodules, name) for name in TO_READERS}
    apart = nodules[nodules["staple_voxels_different"] > 0]
    if len(apart):
        found |= {(name, "staple"): run_means(apart, name) for name in TO_STAPLE}
    return found


def penalized_nodules(scores: pd.DataFrame) -> dict:
    """Return the nodules whose distance is the penalty in any run, by subject and reference.

    Subjects are model, reader and difference (if either of the two has the penalty).
    """
    rows = central(scores)
    rows = rows[rows["is_penalized"]]
    subject = rows["subject"].where(rows["subject"] == "model", "reader")
    reference = rows["reference"].where(~rows["reference"].str.match(r"others\d"), "others")
    found = {key: set(part["sample_id"]) for key, part in rows.groupby([subject, reference])}
    for name in {reference for _, reference in found}:
        both = [found.get((subject, name), set()) for subject in ("model", "reader")]
        found["difference", name] = set.union(*both)
    return found


def split_measure(measure: str) -> tuple:
    """Return what a row of the summary refers to (model, reader or difference), and its measure."""
    if measure.startswith("reader_"):
        return "reader", measure.removeprefix("reader_")
    if measure.endswith("_difference"):
        return "difference", measure.removesuffix("_difference")
    return "model", measure


def is_headline(measure: str, subset: str, data_kind: str) -> bool:
    """Return whether a result may be used as a headline.

    Never for phantoms, truncated nodules, or surface distances of cut-out volumes.
    """
    if data_kind == "phantom" or subset == "truncated":
        return False
    own = MEASURES.get(split_measure(measure)[1])
    return not (own and own.is_of_surface and data_kind == "cut_out")
