"""Select the cohort of nodules by criteria, and count what each one drops."""

import operator

import numpy as np
import pandas as pd

from quorum.core.errors import check_name
from quorum.core.files import sha256_text
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.marks import z_by_series
from quorum.datasets.lidc.pylidc_grouping import MAX_READERS
from quorum.images.geometry import nearest_index

# Setting, criterion, column, and how values compare with the bound.
BOUNDS = (
    ("min_annotations", "at least {} annotations", "num_annotations", operator.ge),
    ("max_annotations", "at most {} annotations", "num_annotations", operator.le),
    ("min_diameter_mm", "mean diameter at least {:g} mm", "diameter_mm", operator.ge),
    ("max_diameter_mm", "mean diameter at most {:g} mm", "diameter_mm", operator.le),
    ("max_slice_thickness_mm", "slice thickness at most {:g} mm", "thickness_mm", operator.le),
)


class Cohort:
    """The nodules that are left, and the rows of the table attrition."""

    def __init__(self, nodules: pd.DataFrame):
        self.nodules, self.attrition = nodules, []

    def keep(self, criterion: str, is_kept, note: str = ""):
        """Apply a criterion, given whether each remaining nodule meets it."""
        kept = self.nodules[np.asarray(is_kept, bool)]
        counts = len(self.nodules), len(self.nodules) - len(kept), len(kept)
        row = len(self.attrition) + 1, criterion, *counts, note
        self.attrition.append(dict(zip(column_names("attrition"), row, strict=True)))
        self.nodules = kept


def select_cohort(nodules, settings: dict, series, slices, files=None, splits=None) -> Cohort:
    """Apply the criteria of the block select_nodules in order; without `files`, none is lacking."""
    cohort, most = Cohort(nodules), settings["max_annotations"]
    # Four readers marked each scan, so five annotations are two nodules, or one marked twice.
    limit = max(MAX_READERS, most)
    is_one = nodules["num_annotations"] <= limit
    note = (
        f"groups of more than {limit} in {nodules.loc[~is_one, 'series_uid'].nunique()} series: "
        "neighbouring nodules that the grouping can't separate at its smallest tolerance"
    )
    cohort.keep(f"at most {limit} annotations, one per reader", is_one, note)
    bounds = {**settings, "max_annotations": most if most < limit else None}
    thickness_mm = series.set_index("series_uid")["slice_thickness_mm"]
    known = nodules.assign(thickness_mm=nodules["series_uid"].map(thickness_mm))
    for name, criterion, column, is_within in BOUNDS:
        if bounds[name] is not None:
            values = known.loc[cohort.nodules.index, column]
            cohort.keep(criterion.format(bounds[name]), is_within(values, bounds[name]))
    if settings["patients"]:
        patients = sorted(set(series["patient_id"]))
        for patient in settings["patients"]:
            check_name(patient, patients, "patient", "correct select_nodules.patients")
        is_listed = cohort.nodules["patient_id"].isin(settings["patients"])
        cohort.keep("a patient of the list", is_listed)
    if splits is not None:
        unseen = splits.query("part == 'fold0'")["patient_id"]
        cohort.keep("held out in another study", cohort.nodules["patient_id"].isin(unseen))
    if files is not None:
        is_there = cohort.nodules["series_uid"].isin(files["series_uid"])
        note = "dropped: series not among the local files"
        cohort.keep("series among the local files", is_there, note)
        cohort.keep("centre inside a local volume", inside_volumes(cohort.nodules, files, slices))
    if count := settings["num_patients"]:
        order = draw_order(cohort.nodules["patient_id"], settings["seed"])
        note = f"{min(count, len(order))} of {len(order)} patients, seed {settings['seed']}"
        is_drawn = cohort.nodules["patient_id"].isin(order[:count])
        cohort.keep(f"{count} patients drawn at random", is_drawn, note)
    return cohort


def inside_volumes(nodules, files, slices) -> pd.Series:
    """Return whether local images contain each nodule's centre.

    A series with DICOM files or a full volume contains all its nodules; a cut-out volume contains
    those with their centre within its rows, columns and slices.
    """
    is_cut_out = files["is_cut_out"].astype(bool)
    is_inside = nodules["series_uid"].isin(files.loc[~is_cut_out, "series_uid"])
    pairs = nodules.reset_index(names="place").merge(files[is_cut_out], on="series_uid")
    z_of = z_by_series(slices[slices["series_uid"].isin(pairs["series_uid"])])
    places = zip(pairs["series_uid"], pairs["center_z_mm"], strict=True)
    pairs["center_slice_px"] = [float(nearest_index(z_mm, z_of[uid])) for uid, z_mm in places]
    holds = np.ones(len(pairs), bool)
    for axis in ("row", "column", "slice"):
        # A voxel extends half its size to both sides of its centre.
        offset = (pairs[f"center_{axis}_px"] - pairs[f"{axis}0"] + 0.5).to_numpy(float)
        holds &= (offset >= 0) & (offset < pairs[f"num_{axis}s"].to_numpy(float))
    return is_inside | nodules.index.isin(pairs.loc[holds, "place"])


def draw_order(patients, seed: int) -> list:
    """Return the patients in a random order fixed by the seed.

    A larger draw includes the smaller one, and a patient's position never depends on the others.
    """
    return sorted(set(patients), key=lambda name: sha256_text(f"{seed}:{name}"))
