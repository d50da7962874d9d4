"""The step of the rule collect_scans."""

from collections.abc import Mapping
from pathlib import Path

import pandas as pd

from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table
from quorum.screening.outputs.main_findings import main_columns
from quorum.screening.worklist.results import ShardResults, read_wanted_rows
from quorum.screening.worklist.shards import ShardAssignment

_SERIES_KEY = ["scan_id", "series_uid"]
_SCAN_ORDER = ["patient_id", "date", "series_uid"]


@step
def collect_scans(
    *,
    series: Path,
    assignment: Path,
    readings: Path,
    followed: Path,
    out_scans: Path,
    out_findings: Path,
    out_details: Path,
    out_timelines: Path,
) -> None:
    """Collect all shards' results in tables of scans, findings and timelines.

    The tables don't depend on how the scans were divided into shards, or on when they were added.

    Args:
        series: Table `listed_series`, from list_scans.
        assignment: The shard of each scan and each timeline, from list_scans.
        readings: The folder of the outputs of read_scans.
        followed: The folder of the outputs of follow_nodules.
        out_scans: Table `cohort_scans` to write.
        out_findings: Table `cohort_findings` to write.
        out_details: Table `cohort_details` to write.
        out_timelines: Table `cohort_timelines` to write.
    """
    shards = ShardAssignment.read(assignment)
    results_by_scan = {
        scan_id: ShardResults(readings / shard)
        for scan_id, shard in shards.shard_by_scan_id.items()
    }
    scans = _scans(read_table(series, "listed_series"), results_by_scan)
    scans["timeline"] = _timeline_column(scans, shards, followed)
    write_table(scans[column_names("cohort_scans")], out_scans, "cohort_scans")
    details = _details(scans, results_by_scan)
    write_table(main_columns(details, "cohort_findings"), out_findings, "cohort_findings")
    write_table(details, out_details, "cohort_details")
    write_table(_timelines(shards, followed), out_timelines, "cohort_timelines")


def _scans(listed: pd.DataFrame, results_by_scan: Mapping[str, ShardResults]) -> pd.DataFrame:
    """Return all listed series, sorted, with the rows of the chosen ones updated by read_scans.

    Only a series that was chosen to be read has a `scan_id`.
    """
    paths = {scan_id: results.series for scan_id, results in results_by_scan.items()}
    outcomes = read_wanted_rows(paths, "listed_series", "scan_id").set_index(_SERIES_KEY)
    is_chosen = listed["scan_id"].notna()
    chosen = outcomes.combine_first(listed[is_chosen].set_index(_SERIES_KEY)).reset_index()
    scans = pd.concat([chosen, listed[~is_chosen]])
    return scans.sort_values([*_SCAN_ORDER, "location"], ignore_index=True)


def _timeline_column(scans: pd.DataFrame, shards: ShardAssignment, followed: Path) -> pd.Series:
    """Return for each series that was read whether it is part of a timeline, or why not."""
    paths = {
        timeline_id: followed / f"{shard}.scans.parquet"
        for timeline_id, shard in shards.shard_by_timeline_id.items()
    }
    outcomes = read_wanted_rows(paths, "followed_scans", "timeline_id").set_index("scan_id")
    return scans["scan_id"].map(outcomes["timeline"]).where(scans["status"] == "read")


def _details(scans: pd.DataFrame, results_by_scan: Mapping[str, ShardResults]) -> pd.DataFrame:
    """Return the table `cohort_details`."""
    paths = {scan_id: results.findings for scan_id, results in results_by_scan.items()}
    findings = read_wanted_rows(paths, "shard_findings", "scan_id")
    findings = findings.merge(scans[[*_SERIES_KEY, "patient_id", "date"]], on=_SERIES_KEY)
    return findings.drop(columns="scan_id").sort_values([*_SCAN_ORDER, "rank"])


def _timelines(shards: ShardAssignment, followed: Path) -> pd.DataFrame:
    """Return the table `cohort_timelines`."""
    paths = {
        timeline_id: followed / f"{shard}.parquet"
        for timeline_id, shard in shards.shard_by_timeline_id.items()
    }
    timelines = read_wanted_rows(paths, "shard_timelines", "timeline_id")
    order = ["patient_id", "nodule", "date", "series_uid"]
    return timelines.drop(columns="timeline_id").sort_values(order)
