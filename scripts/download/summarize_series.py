r"""Collect the issues of all series in one table, sorted by patient and series.

Example:
    python scripts/download/summarize_series.py \
        --issues results/check_images/*.csv \
        --out-series out/series.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import check_table, read_table, read_tables, write_table


@step
def summarize_series(
    *,
    issues: list[Path],
    files: Path | None = None,
    series: Path | None = None,
    out_series: Path,
) -> None:
    """Collect the issues of all series in one table, sorted by patient and series.

    Args:
        issues: Tables `issues`, one per shard.
        files: Table `files` of a local copy. Its series without a selected nodule weren't checked:
            they are listed as `not selected`.
        series: Table `series`; needed with `files`.
        out_series: Table `issues` to write.

    Raises:
        InputError: If a series is in two shards.
    """
    table = read_tables(issues, "issues")
    if files and series:
        local_files = read_table(files, "files")
        unchecked_files = local_files[~local_files["series_uid"].isin(table["series_uid"])]
        unchecked = _not_selected(unchecked_files, read_table(series, "series"))
        table = pd.concat([table, check_table(unchecked, "issues", files.name)])

    duplicate_uids = table.loc[table["series_uid"].duplicated(), "series_uid"]
    if len(duplicate_uids):
        raise InputError(
            f"Quorum's intermediate files are inconsistent: the series {duplicate_uids.iloc[0]} is "
            "in two shards (batches of scans that are processed together)",
            "each series in exactly one shard",
            "delete the folders plan_shards and check_images from your results folder, and run the "
            "same command again",
        )
    for decision, count in table.groupby("decision").size().items():
        LOG.info("%s: %d series", decision, count)
    log_counts("series", came_in=len(table), went_out=len(table))
    write_table(table.sort_values(["patient_id", "series_uid"]), out_series, "issues")


def _not_selected(files: pd.DataFrame, series: pd.DataFrame) -> pd.DataFrame:
    """Return a row of the table `issues` for each series of these files."""
    table = files.drop_duplicates("series_uid")[["series_uid", "images_uid", "kind", "data_kind"]]
    table = table.merge(series[["series_uid", "patient_id", "num_instances"]], on="series_uid")
    table["num_files"] = table["series_uid"].map(files["series_uid"].value_counts()).astype(int)
    table["num_expected"] = table["num_instances"].where(table["kind"] == "dicom")
    table["decision"] = "not selected"
    table["reason"] = list(map(_reason, table["num_files"], table["num_expected"]))
    return table.reindex(columns=column_names("issues"))


def _reason(num_files: int, num_expected: int) -> str:
    """Return why a series wasn't checked, and how many of its slices are there if not all."""
    reason = "none of its nodules was selected"
    if pd.notna(num_expected) and num_files < num_expected:
        reason += f"; {num_files} of its {num_expected} slices found"
    return reason


if __name__ == "__main__":
    run_step(summarize_series)
