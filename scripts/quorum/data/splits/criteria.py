"""The inclusion criteria for nodules, and a cohort that counts what each one drops."""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.config.cohort import CohortConfig
from quorum.core.errors import check_name
from quorum.core.files import sha256_text
from quorum.data.datasets.lidc.marks import z_by_series
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.images.geometry import nearest_index


class Attrition(NamedTuple):
    """What one criterion dropped: a row of the table `attrition`."""

    step: int
    criterion: str
    num_in: int
    num_dropped: int
    num_out: int
    note: str


class Cohort:
    """A selection in progress.

    Attributes:
        nodules: The rows of the table `nodules` that are left.
        attrition: The criteria so far.
    """

    def __init__(self, nodules: pd.DataFrame) -> None:
        self.nodules = nodules
        self.attrition: list[Attrition] = []

    def keep(self, criterion: str, is_met: ArrayLike, note: str = "") -> None:
        """Apply a criterion, given whether each remaining nodule meets it."""
        num_in = len(self.nodules)
        self.nodules = self.nodules[np.asarray(is_met, bool)]
        num_kept = len(self.nodules)
        step = len(self.attrition) + 1
        self.attrition.append(Attrition(step, criterion, num_in, num_in - num_kept, num_kept, note))

    def keep_patients(self, criterion: str, patient_ids: Iterable[str], note: str = "") -> None:
        """Keep only the nodules of these patients."""
        self.keep(criterion, self.nodules["patient_id"].isin(list(patient_ids)), note)


def keep_by_annotations(cohort: Cohort, config: CohortConfig) -> None:
    """Apply the criteria on a nodule's number of annotations."""
    # Four readers marked each scan, so five annotations are two nodules, or one marked twice.
    # Such groups are dropped with their own reason, unless the settings allow that many.
    limit = max(NUM_READERS, config.max_annotations)
    is_one_nodule = cohort.nodules["num_annotations"] <= limit
    num_series = cohort.nodules.loc[~is_one_nodule, "series_uid"].nunique()
    note = (
        f"groups of more than {limit} in {num_series} series: "
        "neighbouring nodules that the grouping can't separate at its smallest tolerance"
    )
    cohort.keep(f"at most {limit} annotations, one per reader", is_one_nodule, note)

    has_enough = cohort.nodules["num_annotations"] >= config.min_annotations
    cohort.keep(f"at least {config.min_annotations} annotations", has_enough)
    if config.max_annotations < limit:
        has_few_enough = cohort.nodules["num_annotations"] <= config.max_annotations
        cohort.keep(f"at most {config.max_annotations} annotations", has_few_enough)


def keep_by_size(cohort: Cohort, config: CohortConfig, series: pd.DataFrame) -> None:
    """Apply the limits that are set on a nodule's diameter, and on its series' slice thickness."""
    if config.min_diameter_mm is not None:
        is_large_enough = cohort.nodules["diameter_mm"] >= config.min_diameter_mm
        cohort.keep(f"mean diameter at least {config.min_diameter_mm:g} mm", is_large_enough)
    if config.max_diameter_mm is not None:
        is_small_enough = cohort.nodules["diameter_mm"] <= config.max_diameter_mm
        cohort.keep(f"mean diameter at most {config.max_diameter_mm:g} mm", is_small_enough)
    if config.max_slice_thickness_mm is not None:
        thickness_mm = series.set_index("series_uid")["slice_thickness_mm"]
        is_thin = cohort.nodules["series_uid"].map(thickness_mm) <= config.max_slice_thickness_mm
        cohort.keep(f"slice thickness at most {config.max_slice_thickness_mm:g} mm", is_thin)


def keep_listed_patients(cohort: Cohort, config: CohortConfig, series: pd.DataFrame) -> None:
    """Keep only the patients of `config.patients`, if it lists any.

    Raises:
        InputError: If one of them isn't in the table `series`.
    """
    if not config.patients:
        return
    known_patients = sorted(set(series["patient_id"]))
    for patient_id in config.patients:
        check_name(
            patient_id,
            known_patients,
            "patient",
            "correct that patient ID in the list select_nodules.patients in your config file",
        )
    cohort.keep_patients("a patient of the list", config.patients)


def keep_random_patients(cohort: Cohort, config: CohortConfig) -> None:
    """Keep only `config.num_patients` patients, if that is set. Apply this criterion last."""
    if not config.num_patients:
        return
    shuffled = shuffle_patients(cohort.nodules["patient_id"], config.seed)
    sampled = shuffled[: config.num_patients]
    note = f"{len(sampled)} of {len(shuffled)} patients, seed {config.seed}"
    cohort.keep_patients(f"{config.num_patients} patients drawn at random", sampled, note)


def inside_volumes(nodules: pd.DataFrame, files: pd.DataFrame, slices: pd.DataFrame) -> pd.Series:
    """Return whether the local images contain each nodule's centre.

    The arguments are the tables `nodules`, `files` and `slices`. A series with DICOM files or a
    full volume contains all its nodules; a cut-out volume contains those with their centre within
    its rows, columns and slices.
    """
    is_cut_out = files["is_cut_out"].astype(bool)
    has_whole_series = nodules["series_uid"].isin(files.loc[~is_cut_out, "series_uid"])

    # One row for each nodule and each cut-out of its series.
    pairs = nodules.reset_index(names="nodule").merge(files[is_cut_out], on="series_uid")
    slice_z_mm = z_by_series(slices[slices["series_uid"].isin(pairs["series_uid"])])
    pairs["center_slice_px"] = [
        float(nearest_index(z_mm, slice_z_mm[uid]))
        for uid, z_mm in zip(pairs["series_uid"], pairs["center_z_mm"], strict=True)
    ]
    is_inside = np.ones(len(pairs), bool)
    for axis in ("row", "column", "slice"):
        # `row0` and so on are the cut-out's first voxel in the series. A voxel extends half its
        # size to both sides of its centre.
        offset = (pairs[f"center_{axis}_px"] - pairs[f"{axis}0"] + 0.5).to_numpy(float)
        is_inside &= (offset >= 0) & (offset < pairs[f"num_{axis}s"].to_numpy(float))
    return has_whole_series | nodules.index.isin(pairs.loc[is_inside, "nodule"])


def shuffle_patients(patient_ids: Iterable[str], seed: int) -> list[str]:
    """Return the distinct patients in a random order.

    The order of two patients never depends on the others, so subsets of any size are nested.
    """
    return sorted(set(patient_ids), key=lambda patient_id: sha256_text(f"{seed}:{patient_id}"))
