"""Compare all experiments with the readers and with each other.

Reads
    --plan  analysis_plan.yaml: significance level and correction for multiple tests
Method
    Values are averaged per sample over left-out readers (or pairs of readers), then over its
    structures, seeds, and samples; folds hold different samples and are pooled. Model and reader
    are compared with the same reference on the same nodules, so every difference is paired. 95 %
    confidence intervals: percentile bootstrap over patients, with the same seed for every row.
    Truncated nodules are reported separately. Tests flip the sign of each patient's differences.
    Phantoms and cut-out volumes get numbers, but no conclusions.
Source
    Efron and Tibshirani 1993, An Introduction to the Bootstrap, chapter 13; Holm 1979.
"""

import pandas as pd

from quorum.core.bootstrap import bootstrap_mean
from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.evaluation.analysis_plan import TEST, read_plan
from quorum.evaluation.comparison import (
    NO_CLAIM,
    average_seeds,
    is_headline,
    mean_of,
    nodule_values,
    penalized_nodules,
    read_runs,
    refuse_other_cohort,
    split_measure,
    whole,
    with_consensus,
)
from quorum.evaluation.distributions import bin_rows
from quorum.evaluation.measures import FARTHEST, MEASURES
from quorum.evaluation.paired_tests import (
    COMPARED,
    bland_altman_rows,
    compare_pairs,
    rank_rows,
    spread_rows,
)

SUBSETS = {"whole": False, "truncated": True}


def summarise(experiment: str, scores, distributions, values: dict, **chance) -> list:
    """Return one experiment's rows of the summary: all samples, truncated ones, each structure."""
    rows = summary_rows(experiment, scores, values, SUBSETS, **chance)
    names = scores["structure"].unique()
    for name in names if len(names) > 1 else ():
        own = [frame[frame["structure"] == name] for frame in (scores, distributions)]
        rows += summary_rows(experiment, own[0], nodule_values(*own), {name: False}, **chance)
    return rows


def summary_rows(experiment: str, scores, values: dict, subsets: dict, **chance) -> list:
    """Return the rows of some subsets, which are named, and truncated or not."""
    penalized, rows = penalized_nodules(scores), []
    values = {key: average_seeds(frame) for key, frame in values.items()}
    distances = {name for name, one in MEASURES.items() if one.empty == FARTHEST}
    shared = {"experiment": experiment, "data_kind": scores["data_kind"].iloc[0]}
    shared["num_runs"] = len(scores[["fold", "seed"]].drop_duplicates())
    for subset, is_truncated in subsets.items():
        for (measure, reference), frame in values.items():
            nodules = frame[frame["is_truncated"].astype(bool) == is_truncated]
            if nodules.empty:
                continue
            interval = bootstrap_mean(nodules["value"], nodules["patient_id"], **chance)
            whose, what = split_measure(measure)
            counted = penalized.get((whose, reference), set()).intersection(nodules.index)
            rows.append({
                **shared, "measure": measure, "reference": reference, "subset": subset,
                "num_penalized": len(counted) if what in distances else None,
                "median": nodules["value"].median(),
                "is_headline": is_headline(measure, subset, shared["data_kind"]), **interval,
            })  # fmt: skip
    return rows


def summarise_offsets(scores: pd.DataFrame, **chance) -> pd.DataFrame:
    """Return Dice against the consensus per experiment and click offset, without truncated ones."""
    rows, key = [], ["experiment", "offset_mm", "data_kind"]
    for _, part in whole(with_consensus(scores)).groupby(key, sort=False):
        found = mean_of(part, "dice", **chance)
        rows.append({**part[key].iloc[0], **found, "dice": found["value"]})
    return pd.DataFrame(rows, columns=column_names("offsets"))


def pool_calibration(bins: pd.DataFrame) -> list:
    """Return each experiment's calibration bins, pooled over its runs."""
    rows, means = [], ["mean_probability", "mean_share"]
    sums = bins[means].mul(bins["num_voxels"], axis=0).fillna(0)
    sums.insert(0, "num_voxels", bins["num_voxels"])
    for names, part in bins.groupby(["experiment", "data_kind"], sort=False):
        shared = dict(zip(("experiment", "data_kind"), names, strict=True))
        pooled = bin_rows(sums.loc[part.index].groupby(part["bin"]).sum().to_numpy(float))
        rows += [{**shared, "part": "cross_validation", **row} for row in pooled]
    return rows


def make_tables(scores, nodules, *, plan: dict, **chance) -> dict:
    """Return every table derived from the scores, by name."""
    summary, spread, volumes = [], [], []
    values, data_kind = {}, scores["data_kind"].iloc[0]
    for experiment, part in scores.groupby("experiment", sort=False):
        own = nodules[nodules["experiment"] == experiment]
        found = values[experiment] = nodule_values(part, own)
        summary += summarise(experiment, part, own, found, **chance)
        spread += spread_rows(experiment, found)
        volumes += bland_altman_rows(experiment, part, **chance)
    ranks = [row for key in COMPARED for row in rank_rows(values, key, **chance)]
    is_claim = data_kind not in NO_CLAIM
    return {
        "summary": pd.DataFrame(summary),
        "offsets": summarise_offsets(scores, **chance),
        "pairs": compare_pairs(values, data_kind=data_kind, plan=plan, **chance),
        "spread": pd.DataFrame(spread).assign(data_kind=data_kind),
        "ranks": pd.DataFrame(ranks).assign(is_claim=is_claim, data_kind=data_kind),
        "bland_altman": pd.DataFrame(volumes).assign(data_kind=data_kind),
    }


def main(argv=None):
    """Read the scores, compare the experiments, write the tables."""
    reads = "scores+ distributions+ calibrations=calibration+"
    writes = "summary offsets pairs spread ranks bland-altman=bland_altman calibration"
    parser = make_parser(__doc__, "plan resamples seed", reads=reads, writes=writes)
    args = parser.parse_args(argv)
    scores, plan = read_runs(args.scores, "scores"), read_plan(args.plan)
    nodules = read_runs(args.distributions, "distributions")
    bins = read_runs(args.calibrations, "calibration")
    if (scores["part"] == TEST).any():
        raise InputError(
            "--scores contains scores of the test set",
            "scores of cross-validation only; compare_with_readers handles the test set",
            "correct --scores",
        )
    refuse_other_cohort(scores, nodules)
    tables = make_tables(scores, nodules, plan=plan, resamples=args.resamples, seed=args.seed)
    args.write(__file__, **tables, calibration=pool_calibration(bins))
    summary = tables["summary"]
    dice = summary[(summary["measure"] == "dice") & (summary["reference"] == "consensus")]
    for row in dice[dice["subset"] == "whole"].itertuples():
        LOG.info("%s: Dice %.3f (%.3f to %.3f)", row.experiment, row.value, row.low, row.high)
    LOG.info("%d scores, %d with both masks empty", len(scores), scores["dice"].isna().sum())


if __name__ == "__main__":
    run_command(main)
