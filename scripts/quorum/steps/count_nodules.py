"""The step of the rule count_nodules."""

from pathlib import Path

import pandas as pd

from quorum.config.published import PublishedCounts
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table
from quorum.datasets.lidc import funnel
from quorum.datasets.lidc.annotations import describe_annotations
from quorum.datasets.lidc.marks import AnnotationTables
from quorum.datasets.lidc.nodule_counts import compare_four_reader_nodules
from quorum.datasets.lidc.nodule_table import describe_nodules
from quorum.datasets.lidc.pylidc_database import read_contours, read_marks
from quorum.datasets.lidc.pylidc_grouping import group_like_pylidc
from quorum.datasets.lidc.reader_nodules import read_overrides


@step
def count_nodules(
    *,
    series: Path,
    slices: Path,
    published: Path,
    overrides: Path | None = None,
    pylidc_annotations: Path | None = None,
    pylidc_contours: Path | None = None,
    pylidc_nodules: Path | None = None,
    annotations: Path | None = None,
    contours: Path | None = None,
    points: Path | None = None,
    sessions: Path | None = None,
    files: Path | None = None,
    matches: Path | None = None,
    out_funnel: Path,
    out_four_readers: Path,
) -> None:
    """Reproduce each published count of nodules, step by step.

    Nodules are counted by each definition and compared with the published count; the definition
    with the smallest difference is marked as the nearest. Equal counts don't prove equal lists:
    Armato's list was never published. Without the XML's tables, only pylidc's groups are counted.

    Source: Armato 2011, doi 10.1118/1.3528204; Reeves and Biancardi's size list 3.2; Setio 2017,
    doi 10.1016/j.media.2017.06.015; Hancock & Magnan 2016, doi 10.1117/1.JMI.3.4.044504.

    Args:
        series: Table `series`.
        slices: Table `slices`.
        published: The file config/published/counts.yaml.
        overrides: Table `overrides`, for the grouping by reader.
        pylidc_annotations: Table `annotations` from pylidc. Without it, its database is read.
        pylidc_contours: Table `contours` from pylidc.
        pylidc_nodules: Table `nodules` by pylidc's rule. Without it, they are grouped here.
        annotations: Table `annotations` of read_xml.
        contours: Table `contours` of read_xml.
        points: Table `points` of read_xml.
        sessions: Table `xml_sessions` of read_xml.
        files: Table `xml_files` of read_xml.
        matches: Table `source_matches` of compare_sources.
        out_funnel: Table `funnel` to write, one row per count.
        out_four_readers: Table `four_readers` to write: where the two groupings disagree.

    Raises:
        InputError: If a publication is missing, or only some of the XML's tables are given.
    """
    published_counts = _read_publications(published)
    pylidc = _read_pylidc(pylidc_annotations, pylidc_contours, slices, series)
    if pylidc_nodules:
        pylidc_groups = read_table(pylidc_nodules, "nodules")
    else:
        pylidc_groups = describe_nodules(group_like_pylidc(pylidc))

    # A branch is a named list of counts; together they form the table `funnel`.
    branches = [("pylidc", funnel.count_pylidc_groups(pylidc, pylidc_groups))]
    groupings = None
    four_readers = pd.DataFrame(columns=column_names("four_readers"))
    if annotations:
        xml = AnnotationTables(
            annotations=read_table(annotations, "annotations"),
            contours=_read_required(contours, "contours"),
            slices=pylidc.slices,
            series=pylidc.series,
        )
        mark_counts = funnel.count_marks(
            files=_read_required(files, "xml_files"),
            sessions=_read_required(sessions, "xml_sessions"),
            points=_read_required(points, "points"),
            annotations=xml.annotations,
        )
        reviewed = read_overrides(overrides, xml.annotations["annotation_id"])
        match_table = _read_required(matches, "source_matches")
        groupings = funnel.group_xml(xml, reviewed, pylidc_groups, match_table)
        branches.insert(0, ("marks", mark_counts))
        branches.append(("readers", funnel.count_reader_groups(groupings)))
        four_readers = compare_four_reader_nodules(
            pylidc_groups, groupings.nodules, groupings.xml_id_of, groupings.session_of
        )
    branches += funnel.reproduce_publications(published_counts, pylidc, pylidc_groups, groupings)

    table = funnel.funnel_table(branches)
    LOG.info("\n%s", table[["definition", "num", "num_by_four", "difference"]].to_string())
    write_table(table, out_funnel, "funnel")
    write_table(four_readers, out_four_readers, "four_readers")


def _read_publications(path: Path) -> dict[str, funnel.Publication]:
    """Return the published counts by the first word of their source."""
    publications = {}
    for row in PublishedCounts.read(path).rows:
        name = row.source.split()[0]
        publications[name] = funnel.Publication(row.source, row.value, row.marked_by_all, row.note)
    if missing := [name for name in funnel.PUBLICATIONS if name not in publications]:
        raise InputError(
            f"{path} has no row whose source starts with {missing[0]}",
            "the counts of Armato, pylidc, Reeves and Biancardi, and LUNA16",
            "add the row",
        )
    return publications


def _read_pylidc(
    annotations: Path | None, contours: Path | None, slices: Path, series: Path
) -> AnnotationTables:
    """Return pylidc's annotations: from the given tables, or else from its database."""
    series_table = read_table(series, "series")
    if annotations:
        annotation_table = read_table(annotations, "annotations")
        contour_table = _read_required(contours, "contours")
    else:
        contour_table = read_contours()
        annotation_table = describe_annotations(read_marks(), contour_table, series_table)
    slice_table = read_table(slices, "slices")
    return AnnotationTables(annotation_table, contour_table, slice_table, series_table)


def _read_required(path: Path | None, table: str) -> pd.DataFrame:
    if path is None:
        raise InputError(
            f"annotations were given without their table {table}",
            "all tables of a source, or none",
            "pass it too",
        )
    return read_table(path, table)
