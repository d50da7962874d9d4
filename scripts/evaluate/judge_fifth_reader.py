r"""Compare models with readers: the worst results, subgroups, and the fifth-reader test.

Example:
    python scripts/evaluate/judge_fifth_reader.py \
        --scores results/score_segmentations/*/fold0_seed0.csv \
        --votes results/score_segmentations/*/fold0_seed0.votes.parquet \
        --samples results/check_samples/samples.csv \
        --frozen-plan results/freeze_plan/plan.json \
        --access-log results/freeze_plan/test_set_accesses \
        --out-fifth-reader out/fifth_reader.csv \
        --out-sensitivity out/sensitivity.csv \
        --out-power out/power.csv \
        --out-by-group out/by_group.csv \
        --out-results out/results.csv \
        --out-test-set-accesses out/test_set_accesses.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.agreement.fifth_reader.wording import Statement
from quorum.agreement.summarizing import separate_absent_structures
from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import Row, make_table, read_table, read_tables, write_table
from quorum.data.splits.split import ALL_PARTS, TEST_PART
from quorum.metrics.bootstrap import Bootstrap
from quorum.pages.formatting import python_rows
from quorum.results.evaluation.analysis_plan import (
    GroupEdges,
    read_frozen_plan,
    read_test_set_accesses,
)
from quorum.results.evaluation.comparison import CROSS_VALIDATION, read_runs, require_same_cohort
from quorum.results.evaluation.fifth_reader import StructureTest, TrialConditions
from quorum.results.evaluation.subgroups import group_rows, sample_groups, sample_results
from quorum.results.prediction.prediction_files import Predictions


@step
def judge_fifth_reader(
    *,
    scores: list[Path],
    test_scores: list[Path] | None = None,
    votes: list[Path],
    external: Sequence[Path] = (),
    samples: Path,
    splits: Path | None = None,
    frozen_plan: Path,
    access_log: Path,
    out_fifth_reader: Path,
    out_sensitivity: Path,
    out_power: Path,
    out_by_group: Path,
    out_results: Path,
    out_test_set_accesses: Path,
    config: BootstrapConfig,
) -> None:
    """Compare models with readers: the worst results, subgroups, and the fifth-reader test.

    The test asks whether the model is as good as these readers, by a frozen analysis plan. It is
    that of `quorum compare`, for each structure: overlap, size and, unless the model was given the
    location, missed and false-positive lesions. Means are over readers, seeds, then samples, with
    95 % bootstrap intervals over patients. Truncated nodules are left out.

    Only the first access to the test set, by the network that the plan names, gets a verdict.
    Simulated or cut-out images, cross-validation, and too few seeds, patients or readers get
    none. Instances and boxes are tested by their F1 and their count. They have no `scores`, so
    their tables of subgroups and of results stay empty.

    Subgroups are the plan's, if the samples have its columns; otherwise thirds of each number, and
    the values of each text.

    Source: config/analysis_plan.yaml; non-inferiority: Piaggio 2012, doi 10.1001/jama.2012.87802.

    Args:
        scores: Tables `scores` of cross-validation, one per run.
        test_scores: Tables `scores` of each ensemble on the test set, if it was opened.
        votes: Tables `votes` of all these runs and ensembles.
        external: The predictions of external models, whose seeds don't count. Another study's model
            gets its verdict on all patients, unless it may have seen some of them.
        samples: Table `samples`, whose columns define the subgroups.
        splits: Table `splits`. If it has sites, they replace those of the samples.
        frozen_plan: The file of freeze_plan.
        access_log: The folder that logs each access to the test set.
        out_fifth_reader: Table `fifth_reader` to write.
        out_sensitivity: Table `fifth_reader_sensitivity` to write.
        out_power: Table `fifth_reader_power` to write.
        out_by_group: Table `by_group` to write.
        out_results: Table `sample_results` to write.
        out_test_set_accesses: Table `test_set_accesses` to write: the access log.
        config: The bootstrap of the subgroups' Dice. The test itself uses the plan's.

    Raises:
        InputError: If scores are of another part of the split, or of another cohort.
    """
    frozen = read_frozen_plan(frozen_plan)
    bootstrap = Bootstrap(config.bootstrap_resamples)
    accesses = read_test_set_accesses(access_log)
    write_table(accesses, out_test_set_accesses, "test_set_accesses")
    all_votes = read_tables(votes, "votes")
    has_objects = bool(scores) and read_table(scores[0], "scores").empty
    cohort = _read_cohort(samples, splits)
    groups = sample_groups(cohort, frozen.plan.groups)
    if has_objects:
        is_of_test_set = all_votes["part"] == TEST_PART
        fold_scores = all_votes[~is_of_test_set]
        scores_by_part = {CROSS_VALIDATION: fold_scores, TEST_PART: all_votes[is_of_test_set]}
    else:
        fold_scores = _read_part(scores, CROSS_VALIDATION, cohort)
        is_external_test = (fold_scores["part"] == ALL_PARTS).all()
        scores_by_part = {ALL_PARTS if is_external_test else CROSS_VALIDATION: fold_scores}
        if test_scores:
            scores_by_part[TEST_PART] = _read_part(test_scores, TEST_PART, cohort)

    leakage = {run.experiment: run.attributes.get("leakage") for run in map(Predictions, external)}
    subgroups = _deciding_subgroups(groups)
    tests: list[Row] = []
    sensitivity: list[Row] = []
    power: list[Row] = []
    by_group: list[Row] = []
    results: list[pd.DataFrame] = []
    for part, part_scores in scores_by_part.items():
        for experiment, its_scores in part_scores.groupby("experiment", sort=False):
            data_kind = its_scores["data_kind"].iloc[0]
            run_columns = {"experiment": experiment, "part": part, "data_kind": data_kind}
            its_accesses = accesses[accesses["experiment"] == experiment]
            runs = _runs_of(experiment, fold_scores)
            is_external = experiment in leakage
            num_seeds = None if is_external else runs["seed"].nunique()
            trial = TrialConditions(
                data_kind, part, num_seeds, its_accesses, frozen, leakage.get(experiment)
            )
            test_columns = run_columns | trial.as_row() | {"num_runs": len(runs)}
            is_of_part = (all_votes["part"] == TEST_PART) == (part == TEST_PART)
            its_votes = all_votes[is_of_part & (all_votes["experiment"] == experiment)]
            for test in StructureTest.all_of(its_votes, frozen.plan, has_objects=has_objects):
                rows, analyses = test.judge(trial.obstacle(), subgroups)
                tests += [row | test_columns for row in rows]
                sensitivity += [row | run_columns for row in analyses]
                # The readers are the same for all experiments.
                if all(row["structure"] != test.structure for row in power):
                    power += [row | run_columns for row in test.power_rows()]
            if has_objects:
                continue
            by_group += [
                row | run_columns
                for row in group_rows(its_scores, groups, bootstrap, frozen.plan.bootstrap)
            ]
            results.append(sample_results(its_scores).assign(**run_columns))

    table = make_table(tests, "fifth_reader")
    for (experiment, part), test_rows in table.groupby(["experiment", "part"], sort=False):
        statements = Statement.by_structure(experiment, python_rows(test_rows))
        for structure, statement in statements.items():
            LOG.info("%s, %s: %s", part, structure, "\n".join(statement.lines()))
    write_table(table, out_fifth_reader, "fifth_reader")
    write_table(sensitivity, out_sensitivity, "fifth_reader_sensitivity")
    write_table(power, out_power, "fifth_reader_power")
    write_table(by_group, out_by_group, "by_group")
    write_table(pd.concat(results) if results else [], out_results, "sample_results")


def _read_cohort(samples: Path, splits: Path | None) -> pd.DataFrame:
    """Return the table `samples`, with each patient's `site` if the splits have any."""
    cohort = read_table(samples, "samples")
    if splits is not None:
        sites = read_table(splits, "splits").set_index("patient_id")["site"]
        if sites.notna().any():
            cohort["site"] = cohort["patient_id"].map(sites)
    return cohort


def _read_part(paths: list[Path], part: str, cohort: pd.DataFrame) -> pd.DataFrame:
    """Read scores, and check that they belong to their part of the split and to the cohort."""
    scores = separate_absent_structures(read_runs(paths, "scores"))
    is_of_test_set = scores["part"] == TEST_PART
    expects_test_set = part == TEST_PART
    if (is_of_test_set != expects_test_set).any():
        raise InputError(
            "scores of cross-validation and of the test set are mixed up: scores of "
            f"{', '.join(scores['part'].unique())} were given for {part}",
            "the two kinds of scores under separate flags",
            "pass the scores of the folds as --scores, and those of the test set as --test-scores",
        )
    if foreign := sorted(set(scores["sample_id"]) - set(cohort["sample_id"])):
        raise InputError(
            f"the tables of scores contain {len(foreign)} samples outside the cohort that is "
            f"being evaluated, such as {foreign[0]}",
            "scores that were computed for the current selection of cases",
            "compute the scores again, by running Snakemake with --forcerun score_segmentations",
        )
    require_same_cohort(scores)
    return scores


def _runs_of(experiment: str, folds: pd.DataFrame) -> pd.DataFrame:
    """Return the fold and seed of each of an experiment's runs, the members of its ensemble.

    `folds` is the table `scores` of all experiments in cross-validation.
    """
    runs = folds.loc[folds["experiment"] == experiment, ["fold", "seed"]].drop_duplicates()
    if runs.empty:
        raise InputError(
            f"the model {experiment} has scores for the test set, but none for folds of the "
            "cross-validation",
            "its cross-validation scores too, since they show how many random seeds it was "
            "trained with",
            "add its tables of cross-validation scores to --scores",
        )
    return runs


def _deciding_subgroups(groups: pd.DataFrame) -> dict[str, list[str]]:
    """Return the samples of each of the `sample_groups` that the plan doesn't call exploratory."""
    is_divided = groups.groupby("group")["level"].transform("nunique") > 1
    deciding = groups[is_divided & ~groups["group"].isin(list(GroupEdges.model_fields))]
    return {
        f"{group}: {level}": members["sample_id"].tolist()
        for (group, level), members in deciding.groupby(["group", "level"])
    }


if __name__ == "__main__":
    run_step(judge_fifth_reader)
