"""The table `funnel`: from the XML files to each published count of LIDC-IDRI's nodules.

A grouping is summarised by its *sizes*: a `pd.Series` with each nodule's number of annotations or
of readers, indexed by the nodule's series.
"""

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Self

import pandas as pd

from quorum.datasets.lidc.marks import AnnotationTables
from quorum.datasets.lidc.nodule_counts import (
    count_overlapping_readers,
    luna16_series,
    merge_by_radii,
)
from quorum.datasets.lidc.nodule_table import describe_nodules
from quorum.datasets.lidc.pylidc_grouping import group_like_pylidc
from quorum.datasets.lidc.ratings import NUM_READERS
from quorum.datasets.lidc.reader_grouping import Override
from quorum.datasets.lidc.reader_nodules import group_by_reader
from quorum.datasets.lidc.xml_parser import CT_ROOT

PUBLICATIONS = ("Armato", "pylidc", "Reeves", "LUNA16")
"""The publications whose counts are reproduced. Each is a branch of the funnel."""
_LUNA16_MIN_READERS = 3


class Publication(NamedTuple):
    """A published number of nodules, and of those that all four readers marked, if it is stated."""

    source: str
    value: int
    marked_by_all: int | None = None
    note: str | None = None


@dataclass(frozen=True)
class Count:
    """A row of the table `funnel`, without its branch and step."""

    definition: str
    num: int
    note: str | None = None
    num_by_four: int | None = None
    published: int | None = None
    difference: int | None = None
    is_nearest: bool | None = None

    @classmethod
    def of_sizes(cls, definition: str, sizes: pd.Series, note: str | None = None) -> Self:
        """Count the nodules of a grouping, and those with exactly four readers."""
        return cls(definition, len(sizes), note, num_by_four=int((sizes == NUM_READERS).sum()))


@dataclass(frozen=True)
class XmlGroupings:
    """What the XML's reading sessions add to pylidc's database.

    Attributes:
        nodules: Table `nodules`, grouped by reader.
        session_of: The session of each of the XML's annotations.
        xml_id_of: The XML's id for each of pylidc's annotations.
        pylidc_readers: The sizes of pylidc's groups, in distinct readers.
        by_reader: The sizes of `nodules`.
        unmerged: The sizes if a reader's pieces aren't merged.
        overlapping: The sizes if a mark counts for every nodule that it overlaps.
        by_radii: The result of `merge_by_radii`, indexed by series.
    """

    nodules: pd.DataFrame
    session_of: dict[str, int]
    xml_id_of: dict[str, str]
    pylidc_readers: pd.Series
    by_reader: pd.Series
    unmerged: pd.Series
    overlapping: pd.Series
    by_radii: pd.DataFrame


def group_xml(
    tables: AnnotationTables,
    overrides: Sequence[Override],
    pylidc_nodules: pd.DataFrame,
    matches: pd.DataFrame,
) -> XmlGroupings:
    """Group the XML's annotations into nodules by each definition that the funnel compares.

    Args:
        tables: The XML's annotations.
        overrides: Reviewed decisions for the grouping by reader.
        pylidc_nodules: Table `nodules`, by pylidc's rule and with its annotation ids.
        matches: Table `source_matches`.
    """
    session_of = tables.annotations.set_index("annotation_id")["session"].to_dict()
    pairs = matches.dropna(subset=["pylidc_id", "xml_id"])
    xml_id_of = dict(zip(pairs["pylidc_id"], pairs["xml_id"], strict=True))
    pylidc_readers = pylidc_nodules.set_index("series_uid")["annotation_ids"].map(
        lambda ids: len({session_of[xml_id_of[name]] for name in ids})
    )
    grouping, decisions = group_by_reader(tables, overrides)
    nodules = describe_nodules(grouping)
    unmerged_grouping, _ = group_by_reader(tables, overrides, join_pieces=False)
    return XmlGroupings(
        nodules=nodules,
        session_of=session_of,
        xml_id_of=xml_id_of,
        pylidc_readers=pylidc_readers,
        by_reader=_sizes(nodules),
        unmerged=_sizes(describe_nodules(unmerged_grouping)),
        overlapping=count_overlapping_readers(nodules, decisions, session_of),
        by_radii=merge_by_radii(tables.annotations, tables.series).set_index("series_uid"),
    )


def count_marks(
    *, files: pd.DataFrame, sessions: pd.DataFrame, points: pd.DataFrame, annotations: pd.DataFrame
) -> list[Count]:
    """Return the counts from files to annotations, given the tables of read_xml."""
    is_rated = annotations["malignancy"].notna() | annotations["subtlety"].notna()
    return [
        Count("XML files", len(files)),
        Count("reads of CT", (files["root"] == CT_ROOT).sum(), "the others are chest films"),
        Count("reads used, one per series", files["is_used"].sum()),
        Count("reading sessions used", sessions["is_used"].sum()),
        Count("marks in them", len(annotations) + len(points)),
        Count("non-nodules (a point)", (points["kind"] == "non_nodule").sum()),
        Count("nodules under 3 mm (a point)", (points["kind"] == "small_nodule").sum()),
        Count("nodules with contours, one per mark", len(annotations)),
        Count("drawn and rated, pylidc's annotations", is_rated.sum()),
    ]


def count_pylidc_groups(tables: AnnotationTables, nodules: pd.DataFrame) -> list[Count]:
    """Return the counts of pylidc's annotations, and of their groups in the table `nodules`.

    For comparison, the last count groups them again, with distances in mm instead of voxel indices.
    """
    annotations = tables.annotations
    labels_in_mm = group_like_pylidc(tables, is_in_mm=True).labels
    ids_in_mm = annotations["annotation_id"].groupby([annotations["series_uid"], labels_in_mm])
    groups_in_mm = ids_in_mm.agg(frozenset)
    num_unchanged = len(set(groups_in_mm) & set(nodules["annotation_ids"].map(frozenset)))
    sizes = _sizes(nodules)
    return [
        Count("pylidc's annotations", len(annotations)),
        Count.of_sizes("groups by its clustering", sizes),
        *(Count(f"groups of {size}", (sizes == size).sum()) for size in (1, 2, 3, 4)),
        Count(
            "groups of five to eight, dropped",
            (sizes > NUM_READERS).sum(),
            "in series left unresolved",
        ),
        Count.of_sizes(
            "groups by its rule, distances in mm",
            groups_in_mm.map(len),
            f"{num_unchanged} groups are the same as with voxel indices",
        ),
    ]


def count_reader_groups(xml: XmlGroupings) -> list[Count]:
    """Return the counts of the nodules that are grouped by reader."""
    sizes = xml.by_reader
    return [
        Count(
            "annotations, one per reader and nodule",
            sizes.sum(),
            "pieces merged, nodules drawn twice counted once",
        ),
        Count.of_sizes("nodules by reader", sizes),
        Count("nodules of one reader", (sizes == 1).sum()),
        *(Count(f"nodules of {n} distinct readers", (sizes == n).sum()) for n in (2, 3, 4)),
        Count(
            "nodules left unresolved",
            xml.nodules["is_unresolved"].sum(),
            "for config/overrides.csv: one reader drew as one what others saw as two",
        ),
    ]


def reproduce_publications(
    published: Mapping[str, Publication],
    tables: AnnotationTables,
    pylidc_nodules: pd.DataFrame,
    xml: XmlGroupings | None,
) -> list[tuple[str, list[Count]]]:
    """Compare each published number of nodules with our counts by the definitions that may fit.

    The result has each publication's name, with the rows of its branch of the table `funnel`.
    Without `xml`, only pylidc's groups are counted.
    """
    pylidc_sizes = _sizes(pylidc_nodules)
    pylidc_count = Count.of_sizes("pylidc's groups", pylidc_sizes)
    our_counts = [pylidc_count]
    if xml:
        our_counts += _count_by_readers(xml, pylidc_sizes)

    kept_series = luna16_series(tables.series, tables.slices)
    luna16_branch = [
        Count("series that LUNA16 keeps", len(kept_series), "published: 888"),
        *compare_counts(_count_like_luna16(kept_series, pylidc_sizes, xml), published["LUNA16"]),
    ]
    return [
        ("pylidc", compare_counts([pylidc_count], published["pylidc"])),
        ("Armato", compare_counts(our_counts, published["Armato"])),
        ("Reeves", compare_counts(our_counts, published["Reeves"])),
        ("LUNA16", luna16_branch),
    ]


def compare_counts(candidates: Sequence[Count], published: Publication) -> list[Count]:
    """Return a row for the published count, then one for each of ours with its difference.

    `candidates` are our counts, each by another definition of a nodule. The one with the smallest
    distance gets `is_nearest`. The distance is the absolute difference in the number of nodules,
    plus that in the number of nodules with four readers, if both sides state it.
    """
    distances = []
    compared = []
    for count in candidates:
        difference = count.num - published.value
        distance = abs(difference)
        note = count.note
        if published.marked_by_all is not None and count.num_by_four is not None:
            difference_by_four = count.num_by_four - published.marked_by_all
            distance += abs(difference_by_four)
            note = "; ".join(filter(None, [f"of four readers: {difference_by_four:+d}", note]))
        distances.append(distance)
        compared.append(
            dataclasses.replace(
                count, note=note, published=published.value, difference=difference, is_nearest=False
            )
        )
    nearest = distances.index(min(distances))
    compared[nearest] = dataclasses.replace(compared[nearest], is_nearest=True)
    heading = Count(
        published.source,
        published.value,
        published.note,
        num_by_four=published.marked_by_all,
        published=published.value,
    )
    return [heading, *compared]


def funnel_table(branches: Sequence[tuple[str, Sequence[Count]]]) -> pd.DataFrame:
    """Return the table `funnel`, given the counts of each branch in order."""
    rows = [
        {"branch": branch, **dataclasses.asdict(count)}
        for branch, counts in branches
        for count in counts
    ]
    return pd.DataFrame(rows).assign(step=range(1, len(rows) + 1))


def _count_by_readers(xml: XmlGroupings, pylidc_sizes: pd.Series) -> list[Count]:
    """Count the nodules by each definition that needs the XML's reading sessions."""
    is_at_most_four = pylidc_sizes.to_numpy() <= NUM_READERS
    return [
        Count.of_sizes("pylidc's groups, by distinct readers", xml.pylidc_readers),
        Count.of_sizes(
            "pylidc's groups of at most four",
            xml.pylidc_readers[is_at_most_four],
            "four marks of four distinct readers",
        ),
        Count.of_sizes("by reader", xml.by_reader),
        Count.of_sizes("by reader, pieces not merged", xml.unmerged),
        Count.of_sizes("by reader, marks count where they overlap", xml.overlapping),
    ]


def _count_like_luna16(
    kept_series: set[str], pylidc_sizes: pd.Series, xml: XmlGroupings | None
) -> list[Count]:
    """Count the nodules of three or more readers in LUNA16's series, by each definition.

    A *size* is the number of marks or readers in a group; sizes are indexed by their series.
    """

    def count(definition: str, sizes: pd.Series, note: str | None = None) -> Count:
        kept_sizes = sizes[sizes.index.isin(kept_series)]
        return Count(definition, int((kept_sizes >= _LUNA16_MIN_READERS).sum()), note)

    counts = [count("pylidc's groups of three or more", pylidc_sizes)]
    if xml:
        counts += [
            count("pylidc's groups, three or more readers", xml.pylidc_readers),
            count("by reader, three or more", xml.by_reader),
            count(
                "merged by radii, three or more marks",
                xml.by_radii["num_marks"],
                "as in LUNA16; marks, not readers",
            ),
            count("merged by radii, three or more readers", xml.by_radii["num_sessions"]),
        ]
    return counts


def _sizes(nodules: pd.DataFrame) -> pd.Series:
    """Return each nodule's number of annotations, indexed by its series."""
    return nodules.set_index("series_uid")["num_annotations"]
