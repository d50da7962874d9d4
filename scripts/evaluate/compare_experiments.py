r"""Compare all experiments with the readers and with each other.

Example:
    python scripts/evaluate/compare_experiments.py \
        --scores results/score_segmentations/*/fold0_seed0.csv \
        --distributions results/score_segmentations/*/fold0_seed0.distributions.csv \
        --calibrations results/score_segmentations/*/fold0_seed0.calibration.csv \
        --analysis-plan config/analysis_plan.yaml \
        --out-summary out/summary.csv \
        --out-offsets out/offsets.csv \
        --out-pairs out/pairs.csv \
        --out-spread out/spread.csv \
        --out-ranks out/ranks.csv \
        --out-bland-altman out/bland_altman.csv \
        --out-calibration out/calibration.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.agreement.summarizing import separate_absent_structures
from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, read_tables, write_table
from quorum.data.splits.split import TEST_PART
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.analysis_plan import AnalysisPlan, read_frozen_plan
from quorum.results.evaluation.comparison import (
    NO_CLAIM,
    read_runs,
    require_same_cohort,
    sample_values,
)
from quorum.results.evaluation.object_scores import object_summary_rows
from quorum.results.evaluation.paired_tests import COMPARED, compare_pairs, rank_rows
from quorum.results.evaluation.summary import (
    bland_altman_rows,
    offset_rows,
    pool_calibration,
    spread_rows,
    summary_rows,
)


@step
def compare_experiments(
    *,
    scores: list[Path],
    distributions: list[Path],
    calibrations: list[Path],
    lesions: Sequence[Path] = (),
    lesion_counts: Sequence[Path] = (),
    analysis_plan: Path,
    frozen_plan: Path | None = None,
    out_summary: Path,
    out_offsets: Path,
    out_pairs: Path,
    out_spread: Path,
    out_ranks: Path,
    out_bland_altman: Path,
    out_calibration: Path,
    config: BootstrapConfig,
) -> None:
    """Compare all experiments with the readers and with each other.

    Values are averaged per sample over left-out readers (or pairs of readers), then over its
    structures, seeds, and samples; folds hold different samples and are pooled. Model and reader
    are compared with the same reference on the same nodules, so every difference is paired. The
    95 % confidence intervals are from a studentised bootstrap over patients, with the same seed for
    every row; differences to a reader have the interval of the fifth-reader test. Truncated
    nodules are reported separately, and so are samples in which a structure is absent. Tests
    between experiments include the variance between folds and between seeds. With one fold and one
    seed, they flip the sign of each patient's differences. Such tests, like simulated and cut-out
    images, give numbers but no conclusions.

    Of instances and boxes, the summary has the measures by object, and the other tables stay empty.

    Source: Efron and Tibshirani 1993, An Introduction to the Bootstrap, chapter 13; Holm 1979.

    Args:
        scores: Tables `scores` of cross-validation, one per run.
        distributions: The same runs' tables `distributions`.
        calibrations: The same runs' tables `calibration`.
        lesions: The same runs' tables `lesion_scores`; needed for instances and boxes.
        lesion_counts: Likewise their tables `lesion_counts`.
        analysis_plan: Has that interval, the significance level, and the correction for multiple
            tests.
        frozen_plan: The plan in force, which may be an earlier one. The paired tests follow it.
        out_summary: Table `summary` to write: every measure's mean.
        out_offsets: Table `offsets` to write: Dice by the click's distance from the centre.
        out_pairs: Table `pairs` to write: tests between experiments.
        out_spread: Table `spread` to write: how the means vary over folds and seeds.
        out_ranks: Table `ranks` to write.
        out_bland_altman: Table `bland_altman` to write: the agreement of volumes.
        out_calibration: Table `calibration` to write, pooled over runs.
        config: The bootstrap.

    Raises:
        InputError: If the runs were scored on different samples, or on the test set.
    """
    if lesion_counts and read_table(lesion_counts[0], "lesion_counts")["object_kind"].notna().any():
        counts = read_runs(lesion_counts, "lesion_counts")
        require_same_cohort(counts)
        by_object = LesionScores(read_tables(lesions, "lesion_scores"), counts)
        write_table(object_summary_rows(by_object), out_summary, "summary")
        write_table([], out_offsets, "offsets")
        write_table([], out_pairs, "pairs")
        write_table([], out_spread, "spread")
        write_table([], out_ranks, "ranks")
        write_table([], out_bland_altman, "bland_altman")
        write_table([], out_calibration, "calibration")
        return

    plan = AnalysisPlan.read(analysis_plan)
    bootstrap = Bootstrap(config.bootstrap_resamples)
    all_scores = separate_absent_structures(read_runs(scores, "scores"))
    all_distributions = read_runs(distributions, "distributions")
    all_calibrations = read_runs(calibrations, "calibration")
    _refuse_test_set(all_scores)
    require_same_cohort(all_scores, all_distributions)
    data_kind = all_scores["data_kind"].iloc[0]

    values_by_experiment = {}
    summary: list[Row] = []
    offsets: list[Row] = []
    spread: list[Row] = []
    bland_altman: list[Row] = []
    calibration: list[Row] = []
    for experiment, its_scores in all_scores.groupby("experiment", sort=False):
        its_distributions = all_distributions[all_distributions["experiment"] == experiment]
        its_calibrations = all_calibrations[all_calibrations["experiment"] == experiment]
        values_by_experiment[experiment] = sample_values(its_scores, its_distributions)
        experiment_columns = {"experiment": experiment, "data_kind": data_kind}
        means = summary_rows(its_scores, its_distributions, bootstrap, plan.bootstrap)
        summary += _with_columns(means, experiment_columns)
        offsets += _with_columns(offset_rows(its_scores, bootstrap), experiment_columns)
        spread += _with_columns(spread_rows(values_by_experiment[experiment]), experiment_columns)
        bland_altman += _with_columns(bland_altman_rows(its_scores, bootstrap), experiment_columns)
        calibration += _with_columns(pool_calibration(its_calibrations), experiment_columns)

    in_force = read_frozen_plan(frozen_plan).plan if frozen_plan else plan
    pairs = compare_pairs(
        values_by_experiment, data_kind=data_kind, plan=in_force, bootstrap=bootstrap
    )
    ranks = [row for key in COMPARED for row in rank_rows(values_by_experiment, key)]
    ranks = _with_columns(ranks, {"data_kind": data_kind, "is_claim": data_kind not in NO_CLAIM})
    write_table(summary, out_summary, "summary")
    write_table(offsets, out_offsets, "offsets")
    write_table(pairs, out_pairs, "pairs")
    write_table(spread, out_spread, "spread")
    write_table(ranks, out_ranks, "ranks")
    write_table(bland_altman, out_bland_altman, "bland_altman")
    write_table(calibration, out_calibration, "calibration")

    for row in summary:
        if (row["measure"], row["reference"], row["subset"]) == ("dice", "consensus", "whole"):
            LOG.info("%(experiment)s: Dice %(value).3f (%(low).3f to %(high).3f)", row)
    num_missing = all_scores["dice"].isna().sum()
    LOG.info("%d scores, %d of absent structures or two empty masks", len(all_scores), num_missing)


def _refuse_test_set(scores: pd.DataFrame) -> None:
    if (scores["part"] == TEST_PART).any():
        raise InputError(
            "--scores contains scores of the test set",
            "scores of the cross-validation folds only, because models mustn't be chosen on the "
            "test set",
            "remove the test set's files from --scores (the script judge_fifth_reader.py "
            "evaluates those)",
        )


def _with_columns(rows: list[Row], columns: Row) -> list[Row]:
    return [row | columns for row in rows]


if __name__ == "__main__":
    run_step(compare_experiments)
