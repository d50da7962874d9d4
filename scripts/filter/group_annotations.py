r"""Group the annotations of one series that belong to the same nodule.

Example:
    python scripts/filter/group_annotations.py \
        --annotations results/read_annotations/annotations.csv \
        --contours results/read_annotations/contours.parquet \
        --slices results/list_series/slices.parquet \
        --series results/list_series/series.csv \
        --out-nodules out/nodules.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.config.cohort import GroupingConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.marks import AnnotationTables
from quorum.data.datasets.lidc.nodule_table import describe_nodules
from quorum.data.datasets.lidc.pylidc_grouping import group_like_pylidc
from quorum.data.datasets.lidc.reader_nodules import add_readers, group_by_reader, read_overrides


@step
def group_annotations(
    *,
    annotations: Path,
    contours: Path,
    slices: Path,
    series: Path,
    sessions: Path | None = None,
    points: Path | None = None,
    overrides: Path | None = None,
    out_nodules: Path,
    out_decisions: Path | None = None,
    config: GroupingConfig,
) -> None:
    """Group the annotations of one series that belong to the same nodule.

    The method `pylidc` is exactly its rule. Annotations whose points come within a tolerance form
    one nodule; the tolerance starts at the slice thickness and shrinks by a factor of 0.9, down to
    0.1, while any group of the series has more than four. Distances are in voxel indices but the
    tolerance is in mm: pylidc mixes the two, and we reproduce that. Remaining groups of more than
    four are kept, and all nodules of their series are marked is_unresolved.

    The method `by_reader` allows at most one annotation per reader, and measures in mm. The module
    quorum.data.datasets.lidc.reader_grouping describes it.

    Source: Hancock & Magnan 2016, doi 10.1117/1.JMI.3.4.044504 (Scan.cluster_annotations of 0.2.3).

    Args:
        annotations: Table `annotations`.
        contours: Table `contours`.
        slices: Table `slices`.
        series: Table `series`.
        sessions: Table `xml_sessions`, for `by_reader`.
        points: Table `points`, for `by_reader`.
        overrides: Table `overrides` with reviewed decisions, for `by_reader`.
        out_nodules: Table `nodules` to write.
        out_decisions: Table `grouping_decisions` to write; it is empty for `pylidc`.
        config: The method.

    Raises:
        InputError: If `by_reader` lacks the reading sessions, or an override is wrong.
    """
    tables = AnnotationTables(
        annotations=read_table(annotations, "annotations"),
        contours=read_table(contours, "contours"),
        slices=read_table(slices, "slices"),
        series=read_table(series, "series"),
    )
    if config.method == "by_reader":
        reviewed = read_overrides(overrides, tables.annotations["annotation_id"])
        grouping, decisions = group_by_reader(tables, reviewed)
        if sessions is None or points is None:
            raise InputError(
                "group_annotations.py was given --method by_reader without --sessions and --points",
                "both flags, because this method needs the tables of the radiologists' reading "
                "sessions and of the points that they marked",
                "pass these two tables, which read_xml.py writes, as --sessions and --points",
            )
        nodules = add_readers(
            describe_nodules(grouping),
            grouping.annotations,
            read_table(sessions, "xml_sessions"),
            read_table(points, "points"),
            tables.series,
        )
    else:
        nodules = describe_nodules(group_like_pylidc(tables))
        nodules = nodules.assign(reader_sessions=None, reader_status=None)
        decisions = pd.DataFrame(columns=column_names("grouping_decisions"))

    _log_nodules(len(tables.annotations), nodules, decisions)
    if out_decisions:
        write_table(decisions, out_decisions, "grouping_decisions")
    write_table(nodules, out_nodules, "nodules")


def _log_nodules(num_annotations: int, nodules: pd.DataFrame, decisions: pd.DataFrame) -> None:
    """Log how many annotations were merged or dropped, and the nodules by their annotations."""
    # Fragments that were merged into one annotation have their ids joined by `+`.
    num_merged = sum(name.count("+") for ids in nodules["annotation_ids"] for name in ids)
    num_duplicates = int((decisions["decision"] == "drawn_twice").sum())
    log_counts(
        "annotations grouped",
        came_in=num_annotations,
        dropped={"drawn twice by one reader": num_duplicates, "merged with a fragment": num_merged},
        went_out=int(nodules["num_annotations"].sum()),
    )
    nodule_counts = nodules["num_annotations"].value_counts().sort_index()
    for annotations_per_nodule, num_nodules in nodule_counts.items():
        LOG.info("nodules: %d with %d annotations", num_nodules, annotations_per_nodule)
    num_unresolved = nodules.loc[nodules["is_unresolved"], "series_uid"].nunique()
    LOG.info("nodules: %d series are unresolved", num_unresolved)


if __name__ == "__main__":
    run_step(group_annotations)
