"""Group the annotations of one series that outline the same nodule.

Method
    by_reader: at most one annotation per reader, distances in mm; described at the top of
    scripts/quorum/datasets/lidc/reader_grouping.py.
    pylidc: exactly its rule. Annotations whose points come within a tolerance form one nodule; the
    tolerance starts at the slice thickness and shrinks by a factor of 0.9, down to 0.1, while any
    group of the series has more than four. Distances are in voxel indices but the tolerance is in
    mm: pylidc mixes the two, and we reproduce that. Remaining groups of more than four are kept,
    and all nodules of their series are marked is_unresolved.
Source
    Hancock & Magnan 2016, doi 10.1117/1.JMI.3.4.044504 (Scan.cluster_annotations of 0.2.3).
"""

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, log_counts
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.marks import marks_by_series, voxel_points, z_by_series
from quorum.datasets.lidc.pylidc_grouping import group_series, sample_id, sort_ids
from quorum.datasets.lidc.ratings import RATINGS
from quorum.datasets.lidc.reader_nodules import add_readers, group_by_reader, read_overrides


def group_all(annotations, contours, slices, series, *, is_in_mm: bool = False) -> tuple:
    """Return each annotation's group, counted per series, and whether it is unresolved (arrays).

    With `is_in_mm`, pylidc's rule measures distances in mm, as if it didn't mix the units.
    """
    thickness_mm = series.set_index("series_uid")["slice_thickness_mm"].to_dict()
    z_of, labels = z_by_series(slices), np.zeros(len(annotations), int)
    is_unresolved = np.zeros(len(annotations), bool)
    for (_, uid), rows, marks in marks_by_series(annotations, contours, series):
        points = [m.points_mm if is_in_mm else voxel_points(m.outlines, z_of[uid]) for m in marks]
        labels[rows], is_resolved = group_series(points, thickness_mm[uid])
        is_unresolved[rows] = not is_resolved
    return labels, is_unresolved


def describe_nodules(annotations, labels, is_unresolved) -> pd.DataFrame:
    """Return the nodules table, sorted by patient, series, height and name."""
    frame = annotations.assign(label=labels, is_unresolved=is_unresolved)
    place_of = {name: place for place, name in enumerate(frame["annotation_id"])}
    members = frame.groupby(["series_uid", "label"])["annotation_id"].agg(sort_ids)
    order = [place_of[name] for ids in members for name in ids]
    sizes = members.map(len).to_numpy()
    groups = frame.iloc[order].groupby(np.repeat(np.arange(len(members)), sizes))
    nodules = groups[["series_uid", "patient_id", "is_unresolved"]].first()
    nodules["annotation_ids"] = list(members)
    nodules["num_annotations"] = sizes
    nodules["sample_id"] = [
        sample_id(uid, ids) for uid, ids in zip(nodules["series_uid"], members, strict=True)
    ]
    for name in ("diameter_mm", "volume_mm3"):
        nodules[name] = groups[name].mean().round(6)
    nodules = nodules.join([describe_extent(groups), describe_ratings(groups)])
    order = ["patient_id", "series_uid", "center_z_mm", "sample_id"]
    return nodules.sort_values(order, ignore_index=True)


def describe_extent(groups) -> pd.DataFrame:
    """Return the bounding box of all outlines of each group, and its centre; pixels and mm."""
    # ASSUME: a nodule's centre is the centre of the box around all its readers' outlines, so that a
    # cube around it never cuts off a nodule that fits (the lidc-vois volumes are centred this way)
    extent = {}
    centers = {"row": "center_row_px", "column": "center_column_px", "z_mm": "center_z_mm"}
    for name, center in centers.items():
        extent[f"min_{name}"] = groups[f"min_{name}"].min()
        extent[f"max_{name}"] = groups[f"max_{name}"].max()
        extent[center] = (extent[f"min_{name}"] + extent[f"max_{name}"]) / 2
    return pd.DataFrame(extent)


def describe_ratings(groups) -> pd.DataFrame:
    """Return each rating's values by reader, their median and their spread."""
    ratings = {}
    for name in RATINGS:
        values = groups[name]
        rated = values.obj.to_numpy(dtype=float, na_value=np.nan)
        ratings[f"{name}_values"] = [rated[rows].tolist() for rows in groups.indices.values()]
        ratings[f"{name}_median"] = values.median()
        ratings[f"{name}_spread"] = values.max() - values.min()
    return pd.DataFrame(ratings)


def log_nodules(annotations, nodules, decisions):
    """Log how many annotations were grouped, and the sizes of the nodules."""
    joined = sum(name.count("+") for names in nodules["annotation_ids"] for name in names)
    twice = int((decisions["decision"] == "outlined_twice").sum())
    dropped = {"outlined twice by one reader": twice, "merged with another piece": joined}
    grouped = int(nodules["num_annotations"].sum())
    log_counts("annotations grouped", came_in=len(annotations), dropped=dropped, went_out=grouped)
    for size, count in nodules["num_annotations"].value_counts().sort_index().items():
        LOG.info("nodules: %d with %d annotations", count, size)
    unresolved = nodules.loc[nodules["is_unresolved"], "series_uid"].nunique()
    LOG.info("nodules: %d series are unresolved", unresolved)


def main(argv=None):
    """Read the tables, group each series' annotations, write the nodules."""
    reads = "annotations contours slices series sessions=xml_sessions? points?"
    writes = "nodules decisions=grouping_decisions?"
    parser = make_parser(__doc__, "overrides?", reads=reads, writes=writes)
    parser.add_argument("--method", choices=["pylidc", "by_reader"], default="pylidc")
    args = parser.parse_args(argv)
    *tables, sessions, points = args.read()
    annotations = tables[0]
    if args.method == "by_reader":
        overrides = read_overrides(args.overrides, annotations["annotation_id"])
        joined, *grouped, decisions = group_by_reader(*tables, overrides=overrides)
        nodules = describe_nodules(joined, *grouped)
        nodules = add_readers(nodules, joined, sessions, points, tables[-1])
    else:
        nodules = describe_nodules(annotations, *group_all(*tables))
        nodules = nodules.assign(reader_sessions=None, reader_status=None)
        decisions = pd.DataFrame(columns=column_names("grouping_decisions"))
    log_nodules(annotations, nodules, decisions)
    args.write(__file__, decisions=decisions, nodules=nodules)


if __name__ == "__main__":
    run_command(main)
