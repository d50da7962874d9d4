"""The step of the rule follow_nodules."""

from collections.abc import Mapping
from pathlib import Path

from quorum.core.logs import LOG, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, write_table
from quorum.screening.follow_up.records import ScanRecord
from quorum.screening.follow_up.timeline import follow_patient, in_known_order
from quorum.screening.masks.segmenter import RegionSegmenter
from quorum.screening.models.loading import load_models
from quorum.screening.outputs.timeline import timeline_rows
from quorum.screening.settings import CohortReadingConfig
from quorum.screening.worklist.results import ShardResults
from quorum.screening.worklist.shards import ListedPatient, read_shard

_ORDER_UNKNOWN = "its order is unknown: it has no date, or that of another scan"


@step
def follow_nodules(
    *,
    patients: Path,
    readings: list[Path],
    out_timelines: Path,
    out_scans: Path,
    config: CohortReadingConfig,
    threads: int = 1,
) -> None:
    """Match the nodules of one shard's patients over all their scans, and measure their growth.

    It needs only what read_scans has kept of each scan. If a patient's timeline fails, the scans'
    rows say why.

    Args:
        patients: The shard, from list_scans.
        readings: The folders from read_scans that hold these patients' scans.
        out_timelines: Table `shard_timelines` to write.
        out_scans: Table `followed_scans` to write.
        config: The models that read the scans.
        threads: Number of threads.
    """
    segmenter = RegionSegmenter(load_models(config.models, threads).segmentation)
    results_by_shard = {folder.name: ShardResults(folder) for folder in readings}

    nodule_rows: list[Row] = []
    scan_rows: list[Row] = []
    for timeline_id, patient in progress(read_shard(patients, ListedPatient).items(), "patients"):
        records = _load_records(patient, results_by_shard)
        try:
            rows = timeline_rows(follow_patient(list(records.values()), segmenter))
            ordered = in_known_order(list(records.values()))
            outcomes = {
                scan_id: "included" if record in ordered else _ORDER_UNKNOWN
                for scan_id, record in records.items()
            }
        except Exception as error:
            LOG.exception("the timeline of %s failed", patient.patient_id)
            rows = []
            outcomes = dict.fromkeys(records, f"Quorum failed on it: {error!r}")
        ids: Row = {"timeline_id": timeline_id, "patient_id": patient.patient_id}
        nodule_rows += [row | ids for row in rows]
        scan_rows += [
            {"timeline_id": timeline_id, "scan_id": scan_id, "timeline": outcome}
            for scan_id, outcome in outcomes.items()
        ]
    write_table(nodule_rows, out_timelines, "shard_timelines")
    write_table(scan_rows, out_scans, "followed_scans")


def _load_records(
    patient: ListedPatient, results_by_shard: Mapping[str, ShardResults]
) -> dict[str, ScanRecord]:
    """Return the records of a patient's scans by their ids. A scan that failed has none."""
    paths = {
        scan_id: results_by_shard[shard].record(scan_id)
        for scan_id, shard in patient.shard_by_scan_id.items()
    }
    return {scan_id: ScanRecord.load(path) for scan_id, path in paths.items() if path.is_file()}
