"""Count LIDC-IDRI's nodules by every definition that may lie behind a published count.

A definition is given by its nodules' sizes: their numbers of annotations or of readers, indexed by
the series. Rows of the table funnel are dicts.
"""

import numpy as np
import pandas as pd
from scipy.sparse.csgraph import connected_components

from quorum.core.table_schemas import column_names
from quorum.images.contours import pieces_of

FOUR = 4
MAX_THICKNESS_MM = 2.5
# ASSUME: LUNA16 dropped series whose slice spacing varies by more than a tenth, or that have two
# slices at the same z; this yields exactly its 888 series (Setio 2017, doi
# 10.1016/j.media.2017.06.015, says inconsistent spacing or missing slices)
MAX_UNEVEN = 0.1
# Remarks on definitions.
NOTES = {
    "reads of CT": "the others are chest films",
    "groups of five to eight, dropped": "in series left unresolved",
    "annotations, one per reader and nodule": "pieces merged, nodules outlined twice counted once",
    "nodules left unresolved": "for config/overrides.csv: one reader outlined as one what others "
    "saw as two",
    "pylidc's groups of at most four": "four marks of four distinct readers",
    "merged by radii, three or more marks": "as in LUNA16; marks, not readers",
    "series that LUNA16 keeps": "published: 888",
}


def count_steps(branch: str, counts: dict) -> list:
    """Return the rows of counts by definition: a number, or a nodule's sizes with those of four."""
    rows = []
    for definition, found in counts.items():
        row = {"branch": branch, "definition": definition, "note": NOTES.get(definition)}
        if isinstance(found, pd.Series):
            row["num_by_four"], found = int((found == FOUR).sum()), len(found)
        rows.append(row | {"num": int(found)})
    return rows


def compare_counts(branch: str, counts: dict, published: dict) -> list:
    """Return the row of a published count, then each definition's, with the nearest one marked."""
    wanted, by_all = published["value"], published["marked_by_all"]
    rows = count_steps(branch, counts)
    for row in rows:
        row |= {"published": wanted, "difference": row["num"] - wanted}
        if by_all is not None:
            words = f"of four readers: {row['num_by_four'] - by_all:+d}"
            row["note"] = f"{words}; {row['note']}" if row["note"] else words
    distance = [
        abs(row["difference"]) + (abs(row["num_by_four"] - by_all) if by_all is not None else 0)
        for row in rows
    ]
    for place, row in enumerate(rows):
        row["is_nearest"] = place == int(np.argmin(distance))
    head = {"num": wanted, "num_by_four": by_all, "published": wanted, "note": published["note"]}
    return [{"branch": branch, "definition": published["source"], **head}, *rows]


def count_marks(tables: dict) -> dict:
    """Return the counts from files to outlined nodules."""
    files, points, annotations = tables["files"], tables["points"], tables["annotations"]
    is_unrated = annotations["malignancy"].isna() & annotations["subtlety"].isna()
    return {
        "XML files": len(files),
        "reads of CT": (files["root"] == "LidcReadMessage").sum(),
        "reads used, one per series": files["is_used"].sum(),
        "reading sessions used": tables["sessions"]["is_used"].sum(),
        "marks in them": len(annotations) + len(points),
        "non-nodules (a point)": (points["kind"] == "non_nodule").sum(),
        "nodules under 3 mm (a point)": (points["kind"] == "small_nodule").sum(),
        "outlined nodules, one per mark": len(annotations),
        "outlined and rated, pylidc's annotations": (~is_unrated).sum(),
    }


def even_thin_series(series: pd.DataFrame, slices: pd.DataFrame) -> set:
    """Return the series that LUNA16 keeps: thin, evenly spaced, one slice per z."""
    is_thin = series["slice_thickness_mm"] <= MAX_THICKNESS_MM
    single = series.loc[is_thin & (series["num_instances"] == series["num_slices"]), "series_uid"]
    places = slices[slices["series_uid"].isin(single)]
    steps_mm = places.groupby("series_uid")["z_mm"].diff().groupby(places["series_uid"])
    is_uneven = steps_mm.max() - steps_mm.min() > MAX_UNEVEN * steps_mm.median()
    return set(is_uneven.index[~is_uneven])


def merge_by_radii(annotations: pd.DataFrame, series: pd.DataFrame) -> pd.DataFrame:
    """Return annotation groups by LUNA16's rule: centres closer than the sum of the radii.

    The radius is that of a sphere with the annotation's volume, the centre that of its bounding box
    (Setio 2017, doi 10.1016/j.media.2017.06.015).
    """
    spacing_of = dict(zip(series["series_uid"], series["pixel_spacing_mm"], strict=True))
    rows = []
    for uid, marks in annotations.groupby("series_uid"):
        low = marks[["min_row", "min_column", "min_z_mm"]].to_numpy(float)
        high = marks[["max_row", "max_column", "max_z_mm"]].to_numpy(float)
        centers_mm = (low + high) / 2 * (spacing_of[uid], spacing_of[uid], 1.0)
        radii_mm = np.cbrt(3 * marks["volume_mm3"].to_numpy(float) / (4 * np.pi))
        apart_mm = np.linalg.norm(centers_mm[:, None] - centers_mm[None], axis=-1)
        labels = connected_components(apart_mm < radii_mm[:, None] + radii_mm[None])[1]
        for _, sessions in marks["session"].groupby(labels):
            rows.append((uid, len(sessions), sessions.nunique()))
    return pd.DataFrame(rows, columns=["series_uid", "num_marks", "num_sessions"])


def shared_readers(nodules: pd.DataFrame, decisions: pd.DataFrame, session_of: dict) -> pd.Series:
    """Return each nodule's number of readers if marks count wherever they overlap."""
    pieces = [[one for name in ids for one in pieces_of(name)] for ids in nodules["annotation_ids"]]
    readers = [{session_of[name] for name in names} for names in pieces]
    place_of = {name: place for place, names in enumerate(pieces) for name in names}
    refused = decisions[(decisions["decision"] == "refused_link") & (decisions["iou"] > 0)]
    for names in refused["annotation_ids"]:
        for place in {place_of[name] for name in names}:
            readers[place] |= {session_of[name] for name in names}
    return pd.Series([len(sessions) for sessions in readers], index=nodules.index)


def compare_fours(groups, nodules, xml_of: dict, session_of: dict) -> pd.DataFrame:
    """Return every nodule that has four annotations in pylidc or four readers, but not both.

    `groups` are the nodules by pylidc, `nodules` those by reader; `xml_of` has the XML annotation
    for each of pylidc's, and `session_of` the session of each XML annotation.
    """
    theirs = {frozenset(xml_of[k] for k in row.annotation_ids): row for row in groups.itertuples()}
    whole = map("+".join, nodules["annotation_ids"])
    ours = dict(zip((frozenset(pieces_of(k)) for k in whole), nodules.itertuples(), strict=True))
    rows = []
    for own, others, is_in_pylidc in ((theirs, ours, True), (ours, theirs, False)):
        place_of = {name: key for key in others for name in key}
        fours = {key for key, row in others.items() if row.num_annotations == FOUR}
        for key, row in own.items():
            if row.num_annotations != FOUR or key in fours:
                continue
            places = {place_of.get(name) for name in key}
            if is_in_pylidc:
                num_readers = len({session_of[name] for name in key})
                reason = f"its four marks come from {num_readers} readers; "
                reason += why_not_ours([place and ours[place].num_annotations for place in places])
            else:
                reason = why_not_pylidc(key, places)
            head = row.series_uid, row.patient_id, is_in_pylidc, not is_in_pylidc
            rows.append((*head, sorted(key), reason))
    frame = pd.DataFrame(rows, columns=column_names("four_readers"))
    order = ["is_in_readers", "patient_id", "series_uid"]
    return frame.sort_values(order, kind="stable", ignore_index=True)


def why_not_ours(sizes: list) -> str:
    """Return what a group of four is by reader: nodules of these sizes, None for a dropped mark."""
    if None in sizes:
        return "one reader outlined it twice, and the smaller outline was dropped"
    if len(sizes) > 1:
        readers = " and ".join(map(str, sorted(sizes)))
        return f"by reader, it is {len(sizes)} nodules, with {readers} readers"
    return "two of them are pieces by the same reader"


def why_not_pylidc(key: frozenset, places: set) -> str:
    """Return why pylidc has no group of four for a nodule with four readers."""
    if None in places:
        return "pylidc lacks one annotation, which was outlined but not rated"
    if len(places) > 1:
        return f"pylidc splits it into {len(places)} groups"
    (group,) = places
    if len(key) > 4 and group == key:
        return f"one reader outlined it in {len(key) - 3} pieces, which pylidc counts as readers"
    return f"pylidc merges it with other marks into a group of {len(group)}"
