r"""Write Table 1 for each part of the split, and the model's Dice per subgroup.

Example:
    python scripts/report/describe_splits.py \
        --nodules results/select_nodules/nodules.csv \
        --splits results/split_patients/splits.csv \
        --issues results/check_images/*.csv \
        --scores results/score_segmentations/unet/fold0_seed0.csv \
        --out-table1 out/table1.csv \
        --out-performance out/performance.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table, read_tables, write_table
from quorum.images.dicom.headers import read_demographics
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.table_one import (
    characterize_nodules,
    describe_parts,
    performance_rows,
)


@step
def describe_splits(
    *,
    nodules: Path,
    splits: Path,
    issues: Sequence[Path] = (),
    headers: Sequence[Path] = (),
    series: Path | None = None,
    dropped: Path | None = None,
    scores: Sequence[Path] = (),
    out_table1: Path,
    out_performance: Path,
    config: BootstrapConfig,
) -> None:
    """Write Table 1 for each part of the split, and the model's Dice per subgroup.

    Numbers are given as median with quartiles and range. Sex and age count patients, scanner and
    spacing count series, the rest counts nodules. Values missing from the headers form the level
    `not known`. Dice compares the model with the consensus at the smallest click offset, averaged
    over seeds, then nodules, with 95 % bootstrap intervals over patients. The table is descriptive:
    levels aren't tested against each other.

    Source: Table 1 as required by CLAIM 2024 (doi 10.1148/ryai.240300) and TRIPOD+AI (doi
    10.1136/bmj-2023-078378).

    Args:
        nodules: Table `nodules`.
        splits: Table `splits`.
        issues: Tables `issues` of check_images.
        headers: Tables `headers` of check_images.
        series: Table `series`, which describes the scanners if no DICOM series was checked.
        dropped: Table `dropped_samples` of list_samples. These nodules aren't described.
        scores: Tables `scores`, one per run.
        out_table1: Table `table_one` to write.
        out_performance: Table `performance` to write.
        config: The bootstrap.

    Raises:
        InputError: If the tables are of different cohorts or kinds of data.
    """
    if series and not issues:
        checked_series = read_table(series, "series").assign(kernel=None, data_kind=None)
    else:
        checked_series = read_tables(issues, "issues")
    listed = read_table(nodules, "nodules")
    if dropped:
        dropped_ids = read_table(dropped, "dropped_samples")["sample_id"]
        listed = listed[~listed["sample_id"].isin(dropped_ids)]
    all_scores = read_tables(scores, "scores")
    kind = {"data_kind": _common_kind(checked_series, all_scores)}
    demographics = read_demographics(headers)
    LOG.info(
        "headers for %d of %d series", len(demographics), checked_series["series_uid"].nunique()
    )
    cohort = characterize_nodules(
        listed, read_table(splits, "splits"), checked_series, demographics
    )
    bootstrap = Bootstrap(config.bootstrap_resamples)
    performance = performance_rows(all_scores, cohort, bootstrap)
    write_table([row | kind for row in describe_parts(cohort)], out_table1, "table_one")
    write_table([row | kind for row in performance], out_performance, "performance")


def _common_kind(issues: pd.DataFrame, scores: pd.DataFrame) -> str:
    """Return the one `data_kind` of both tables.

    Raises:
        InputError: If there are no scores, or the tables hold several kinds.
    """
    if scores.empty:
        fix = "run the whole pipeline, which trains and scores a model before this step"
        raise InputError(
            "the tables given as --scores are empty",
            "the scores of at least one trained model",
            fix,
        )
    kinds: set[str] = set(issues["data_kind"].dropna()) | set(scores["data_kind"])
    if len(kinds) > 1:
        raise InputError(
            "the table of series and the scores come from different data sets: they contain "
            f"{' and '.join(sorted(kinds))} data",
            "only one kind of data",
            "run the pipeline again, with a separate results folder for each data set",
        )
    return kinds.pop()


if __name__ == "__main__":
    run_step(describe_splits)
