"""Compare the XML's annotations with pylidc's, one by one.

Method
    Two annotations match if they belong to one series and have identical outlines: z, inclusion,
    and every point in order. The rest is paired by series and the reader's mark id; what remains
    exists in only one source. pylidc's annotations come from the database in its package.
Source
    Hancock & Magnan 2016, doi 10.1117/1.JMI.3.4.044504; pylidc 0.2.3.
"""

from collections import defaultdict

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.files import sha256_text
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.pylidc_database import database_path, read_marks, read_outlines
from quorum.datasets.lidc.ratings import RATINGS

UNRATED = "outlined but not rated; pylidc keeps rated nodules only"
ONE_POINT = "the XML also has one-point outlines; both sources leave them out"


def outline_digests(contours) -> dict:
    """Return a digest of each annotation's outlines: z in um, inclusion, rows, columns."""
    keys = defaultdict(list)
    for row in contours.itertuples(index=False):
        points = (np.asarray(axis, int).tolist() for axis in (row.rows, row.columns))
        keys[row.annotation_id].append(f"{row.z_mm * 1000:.0f} {row.is_inclusion} {[*points]}")
    return {name: sha256_text("\n".join(sorted(outlines))) for name, outlines in keys.items()}


def pair_by(column: str, ours: pd.DataFrame, theirs: pd.DataFrame) -> pd.DataFrame:
    """Return one row per annotation, with both sources' if a series has it with equal values."""
    keys = ["patient_id", "series_uid", "value"]
    sides = [side.assign(value=side[column]) for side in (ours, theirs)]
    sides = [side.assign(place=side.groupby(keys).cumcount()) for side in sides]
    return sides[0].merge(
        sides[1], on=[*keys, "place"], how="outer", suffixes=("", "_xml"), indicator="found_in"
    )


def compare(pylidc: tuple, xml: tuple, remarks: pd.DataFrame) -> pd.DataFrame:
    """Return the matches between both sources' annotations; each source is (marks, contours)."""
    ours, theirs = (
        marks.assign(outlines=marks["annotation_id"].map(outline_digests(contours)))
        for marks, contours in (pylidc, xml)
    )
    same = pair_by("outlines", ours, theirs.sort_values("annotation_id"))
    same = same[same["found_in"] == "both"]
    rest = ours[~ours["annotation_id"].isin(same["annotation_id"])]
    others = theirs[~theirs["annotation_id"].isin(same["annotation_id_xml"])]
    found = pd.concat([same, pair_by("mark_id", rest, others)], ignore_index=True)
    ratings = [found[[f"{name}{end}" for name in RATINGS]].fillna(0) for end in ("", "_xml")]
    equal = {
        "outlines": found["outlines"] == found["outlines_xml"],
        "ratings": (ratings[0].to_numpy() == ratings[1].to_numpy()).all(axis=1),
        "mark_id": found["mark_id"] == found["mark_id_xml"],
    }
    is_pair = found["found_in"] == "both"
    for name, is_equal in equal.items():
        found[f"has_same_{name}"] = pd.Series(is_equal, dtype="boolean").where(is_pair)
    found = found.drop(columns=["mark_id", "session"]).assign(
        pylidc_id=found["annotation_id"],
        xml_id=found["annotation_id_xml"],
        session=found["session_xml"],
        mark_id=found["mark_id_xml"].fillna(found["mark_id"]),
    )
    return explain(found, remarks)


def explain(found: pd.DataFrame, remarks: pd.DataFrame) -> pd.DataFrame:
    """Return the table source_matches, with each difference and its reason."""
    where = ["series_uid", "session", "mark_id"]
    single = remarks[remarks["reason"] == "outline_of_one_point"]
    single = single.groupby(where, as_index=False).agg(num_left_out_points=("reason", "size"))
    found = found.merge(single, on=where, how="left").fillna({"num_left_out_points": 0})
    is_rated = found[[f"{name}_xml" for name in RATINGS]].notna().any(axis=1)
    cases = {
        "only_in_pylidc": found["found_in"] == "left_only",
        "only_in_xml": found["found_in"] == "right_only",
        "outlines": ~found["has_same_outlines"].fillna(True),
        "ratings": ~found["has_same_ratings"].fillna(True),
        "single_points_left_out": found["num_left_out_points"] > 0,
    }
    found["difference"] = np.select(list(cases.values()), list(cases), None)
    reasons = {"only_in_xml": UNRATED, "single_points_left_out": ONE_POINT}
    is_known = (found["difference"] != "only_in_xml") | ~is_rated
    found["explanation"] = found["difference"].map(reasons).where(is_known)
    order = ["patient_id", "series_uid", "session", "xml_id", "pylidc_id"]
    return found[column_names("source_matches")].sort_values(order, ignore_index=True)


def main(argv=None):
    """Read both sources, pair their annotations, write the matches."""
    reads = "annotations contours remarks=xml_remarks"
    args = make_parser(__doc__, reads=reads, writes="matches=source_matches").parse_args(argv)
    args.database = str(database_path())  # for the provenance
    *xml, remarks = args.read()
    pylidc = read_marks(), read_outlines()
    matches = compare(pylidc, xml, remarks)
    is_found = matches["pylidc_id"].notna() & matches["xml_id"].notna()
    LOG.info("annotations: %d of pylidc, %d of the XML", len(pylidc[0]), len(xml[0]))
    LOG.info("annotations: %d of pylidc found in the XML", int(is_found.sum()))
    for column in ("has_same_outlines", "has_same_ratings", "has_same_mark_id"):
        LOG.info("annotations: %d with %s", int(matches[column].eq(True).sum()), column)
    for difference, count in matches["difference"].value_counts().items():
        LOG.info("annotations: %d differ: %s", count, difference)
    args.write(__file__, matches=matches)


if __name__ == "__main__":
    run_command(main)
