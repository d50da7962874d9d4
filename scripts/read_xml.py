"""Read the radiologists' sessions, outlines and points from LIDC-IDRI's original XML files.

Method
    One file per series: duplicates are merged, a resubmitted correction replaces its original, and
    chest films are skipped. If none of a session's marks lies on a slice of the series, the session
    belongs to another series. Single points among a nodule's outlines enclose nothing and are left
    out, as in pylidc. Only names and contents matter, never the order in an archive.
Source
    Armato et al. 2011, doi 10.1118/1.3528204; TCIA's LIDC-IDRI page, doi
    10.7937/k9/tcia.2015.lo9ql9sx.
"""

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, log_counts
from quorum.datasets.lidc.annotations import describe_annotations
from quorum.datasets.lidc.xml_reading import read_xml

TABLES = "annotations contours points sessions=xml_sessions files=xml_files remarks=xml_remarks"
NUM_READERS = 4


def log_reading(tables: dict):
    """Log the counts of files, sessions, marks and remarks, and each unusual series."""
    for name in ("files", "sessions"):
        is_used = tables[name]["is_used"]
        dropped = tables[name].loc[~is_used, "reason"].value_counts().to_dict()
        log_counts(name, came_in=len(is_used), dropped=dropped, went_out=int(is_used.sum()))
    LOG.info("sessions: %d without marks", tables["sessions"]["is_blank"].sum())
    for uid, is_used in tables["sessions"].groupby("series_uid")["is_used"]:
        if len(is_used) != NUM_READERS:
            LOG.info("sessions: series %s has %d, %d used", uid, len(is_used), is_used.sum())
    LOG.info("marks: %d outlined nodules", len(tables["marks"]))
    for kind, count in tables["points"]["kind"].value_counts().items():
        LOG.info("marks: %d of kind %s", count, kind)
    for keys, count in tables["remarks"].groupby(["level", "reason", "is_used"]).size().items():
        level, reason, is_used = keys
        LOG.info("%s: %d %s: %s", level, count, "kept" if is_used else "not used", reason)


def main(argv=None):
    """Read the files, describe each annotation, write the six tables."""
    args = make_parser(__doc__, "xml", reads="series slices", writes=TABLES).parse_args(argv)
    series, slices = args.read()
    tables = read_xml(args.xml, series, slices)
    log_reading(tables)
    annotations = describe_annotations(tables.pop("marks"), tables["contours"], series)
    args.write(__file__, annotations=annotations, **tables)


if __name__ == "__main__":
    run_command(main)
