r"""Read the radiologists' sessions, contours and points from LIDC-IDRI's original XML files.

Example:
    python scripts/filter/read_xml.py \
        --xml LIDC-XML-only.zip \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --out-annotations out/annotations.csv \
        --out-contours out/contours.parquet \
        --out-points out/points.csv \
        --out-sessions out/sessions.csv \
        --out-files out/files.csv \
        --out-remarks out/remarks.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.annotations import describe_annotations
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.data.datasets.lidc.xml_reading import read_xml_tables
from quorum.data.datasets.lidc.xml_tables import XmlTables


@step
def read_xml(
    *,
    xml: Path,
    series: Path,
    slices: Path,
    out_annotations: Path,
    out_contours: Path,
    out_points: Path,
    out_sessions: Path,
    out_files: Path,
    out_remarks: Path,
) -> None:
    """Read the radiologists' sessions, contours and points from LIDC-IDRI's original XML files.

    One file per series is used: duplicates are merged, a resubmitted correction replaces its
    original, and chest films are skipped. If none of a session's marks lies on a slice of the
    series, the session belongs to another series. Single points among a nodule's contours enclose
    nothing and are left out, as in pylidc. Only names and contents matter, never the order in an
    archive.

    Source: Armato et al. 2011, doi 10.1118/1.3528204; TCIA's LIDC-IDRI page, doi
    10.7937/k9/tcia.2015.lo9ql9sx.

    Args:
        xml: The XML files, as a zip, a tar or a folder.
        series: Table `series`.
        slices: Table `slices`.
        out_annotations: Table `annotations` to write, one row per mark with contours.
        out_contours: Table `contours` to write.
        out_points: Table `points` to write: nodules under 3 mm, and non-nodules.
        out_sessions: Table `xml_sessions` to write.
        out_files: Table `xml_files` to write.
        out_remarks: Table `xml_remarks` to write: what is unused or unusual.

    Raises:
        InputError: If a file is damaged or unsafe, two contradict each other, or none can be used.
    """
    series_table = read_table(series, "series")
    tables = read_xml_tables(xml, series_table, read_table(slices, "slices"))
    _log_reading(tables)
    annotations = describe_annotations(tables.marks, tables.contours, series_table)
    write_table(annotations, out_annotations, "annotations")
    write_table(tables.contours, out_contours, "contours")
    write_table(tables.points, out_points, "points")
    write_table(tables.sessions, out_sessions, "xml_sessions")
    write_table(tables.files, out_files, "xml_files")
    write_table(tables.remarks, out_remarks, "xml_remarks")


def _log_reading(tables: XmlTables) -> None:
    """Log what was read and used, and each series without exactly one session per reader."""
    _log_usage("files", tables.files)
    _log_usage("sessions", tables.sessions)
    LOG.info("sessions: %d without marks", tables.sessions["is_blank"].sum())
    for uid, is_used in tables.sessions.groupby("series_uid")["is_used"]:
        num_sessions = len(is_used)
        if num_sessions != NUM_READERS:
            LOG.info("sessions: series %s has %d, %d used", uid, num_sessions, is_used.sum())
    LOG.info("marks: %d nodules with contours", len(tables.marks))
    for kind, count in tables.points["kind"].value_counts().items():
        LOG.info("marks: %d of kind %s", count, kind)
    remark_counts = tables.remarks.groupby(["level", "reason", "is_used"]).size()
    for (level, reason, is_used), count in remark_counts.items():
        LOG.info("%s: %d %s: %s", level, count, "kept" if is_used else "not used", reason)


def _log_usage(label: str, table: pd.DataFrame) -> None:
    """Log how many rows of a table were used, and how many weren't for each reason."""
    is_used = table["is_used"]
    reasons = table.loc[~is_used, "reason"].value_counts().to_dict()
    log_counts(label, came_in=len(table), dropped=reasons, went_out=int(is_used.sum()))


if __name__ == "__main__":
    run_step(read_xml)
