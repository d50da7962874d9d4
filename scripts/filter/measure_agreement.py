r"""Measure how well the readers of each nodule agree, on the native grid.

Example:
    python scripts/filter/measure_agreement.py \
        --nodules results/select_nodules/nodules.csv \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --contours results/read_annotations/contours.parquet \
        --out-agreement out/agreement.csv
"""

import multiprocessing
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.agreement.measures import COMMON_MEASURES
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row, read_table, write_table
from quorum.results.evaluation.reader_overlap import (
    AnnotatedNodule,
    annotated_nodules,
    overlap_rows,
)

_NODULES_PER_MESSAGE = 8
_DECIMALS = 6


@step
def measure_agreement(
    *,
    nodules: Path,
    series: Path,
    slices: Path,
    contours: Path,
    out_agreement: Path,
    threads: int = 1,
) -> None:
    """Measure how well the readers of each nodule agree, on the native grid.

    Each reader's contours are rasterised on the series' own pixels and slices. Every pair of
    readers is compared, and each reader with the majority of the nodule's other readers (with both
    rules for ties, as a mean). Distances use the slices' true z. If one mask is empty, Dice is 0
    and there is no distance; if both are empty, there is no value. The log counts both cases.

    Source: the measures are defined as in MONAI (quorum.agreement.measures).

    Args:
        nodules: Table `nodules`.
        series: Table `series`.
        slices: Table `slices`.
        contours: Table `contours`.
        out_agreement: Table `agreement` to write.
        threads: Number of processes. The table doesn't depend on it.
    """
    annotated = annotated_nodules(
        read_table(nodules, "nodules"),
        read_table(series, "series"),
        read_table(slices, "slices"),
        read_table(contours, "contours"),
    )
    agreement = pd.DataFrame(_compare_all(annotated, threads), columns=column_names("agreement"))
    agreement = agreement.round(dict.fromkeys(COMMON_MEASURES, _DECIMALS))
    log_counts(
        "nodules compared",
        came_in=len(annotated),
        dropped={"only one reader": sum(len(nodule.readers) < 2 for nodule in annotated)},
        went_out=agreement["sample_id"].nunique(),
    )
    for kind, rows in agreement.groupby("kind"):
        _log_means(kind, rows)
    write_table(agreement, out_agreement, "agreement")


def _compare_all(nodules: list[AnnotatedNodule], num_processes: int) -> list[Row]:
    """Return the rows of the table `agreement` for all nodules, in their order."""
    if num_processes == 1:
        return [row for nodule in progress(nodules, "nodules") for row in overlap_rows(nodule)]
    with multiprocessing.Pool(num_processes) as pool:
        results = pool.imap(overlap_rows, nodules, chunksize=_NODULES_PER_MESSAGE)
        return [row for rows in progress(results, "nodules", len(nodules)) for row in rows]


def _log_means(kind: str, agreement: pd.DataFrame) -> None:
    means = ", ".join(f"{name} {agreement[name].mean():.3f}" for name in COMMON_MEASURES)
    LOG.info("%s: means of %d: %s", kind, len(agreement), means)
    num_both_empty = agreement["dice"].isna().sum()
    num_one_empty = agreement["is_empty_mask"].sum() - num_both_empty
    message = "%s: %d with one empty mask (Dice 0, no distance), %d with both"
    LOG.info(message, kind, num_one_empty, num_both_empty)


if __name__ == "__main__":
    run_step(measure_agreement)
