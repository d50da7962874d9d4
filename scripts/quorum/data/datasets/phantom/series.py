"""Simulate one phantom series on the grid of a real one."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.seeding import seeded_rng
from quorum.data.datasets.lidc import latent
from quorum.data.datasets.lidc.nodules import Nodule
from quorum.data.datasets.phantom.dicom import SliceFile, series_header, write_slices
from quorum.data.datasets.phantom.patient import (
    make_patient,
    needed_slices,
    scan_patient,
    slice_shape,
)
from quorum.data.datasets.phantom.slab import Slab

# ASSUME: these patients' rows and columns run against y and x, ImageOrientationPatient
# -1 0 0 0 -1 0 (measured on the DICOM headers; lidc2dicom issue 9)
_ROTATED_PATIENTS = frozenset(
    f"LIDC-IDRI-{number:04d}"
    for number in (262, 291, 311, 313, 415, 423, 671, 697, 785, 796, 850, 938)
)


@dataclass(frozen=True)
class RealSeries:
    """The ids and the grid of an annotated series. `z_mm` has its slices, ascending."""

    series_uid: str
    study_uid: str
    patient_id: str
    pixel_spacing_mm: float
    slice_thickness_mm: float
    z_mm: FloatArray

    @classmethod
    def from_tables(cls, series_uid: str, series: pd.DataFrame, slices: pd.DataFrame) -> Self:
        """Look up a series in the tables `series` and `slices`.

        Raises:
            InputError: If one of them lacks it.
        """
        rows = series[series["series_uid"] == series_uid]
        z_mm = np.unique(slices.loc[slices["series_uid"] == series_uid, "z_mm"].to_numpy(float))
        if len(rows) != 1 or not len(z_mm):
            raise InputError(
                f"the CT series {series_uid} can't be simulated, because Quorum's tables of "
                f"LIDC-IDRI are inconsistent: they have {len(rows)} rows and {len(z_mm)} slices "
                "for it",
                "one row and at least one slice",
                "add --forcerun list_series plan_shards to your training command, which writes "
                "these tables again",
            )
        row = rows.iloc[0]
        return cls(
            series_uid=series_uid,
            study_uid=row["study_uid"],
            patient_id=row["patient_id"],
            pixel_spacing_mm=float(row["pixel_spacing_mm"]),
            slice_thickness_mm=float(row["slice_thickness_mm"]),
            z_mm=z_mm,
        )


def simulate_series(
    parent_folder: Path,
    real: RealSeries,
    nodules: Sequence[Nodule],
    cube_mm: Sequence[float] | None = None,
    seed: int = 0,
) -> list[SliceFile]:
    """Write a phantom series and its latent surfaces into a new folder named after its UID.

    Args:
        parent_folder: Where to create that folder.
        real: The series to imitate.
        nodules: Its nodules. Only the slices that their cubes need are written.
        cube_mm: Render only what cubes of this size (z, y, x) need; see `scan_patient`.
        seed: Seed of the anatomy, the nodules' surfaces and the noise.
    """
    slab = Slab(
        z_mm=needed_slices(nodules, real.z_mm),
        pixel_mm=real.pixel_spacing_mm,
        thickness_mm=real.slice_thickness_mm,
        sign=-1 if real.patient_id in _ROTATED_PATIENTS else 1,
    )
    patient = make_patient(nodules, slab, (real.z_mm[0], real.z_mm[-1]), seed)
    header = series_header(
        patient.slab,
        slice_shape(nodules, slab.pixel_mm, cube_mm),
        series_uid=real.series_uid,
        study_uid=real.study_uid,
        patient_id=real.patient_id,
        seed=seed,
    )
    images_uid = str(header.SeriesInstanceUID)
    folder = parent_folder / images_uid
    folder.mkdir()
    latent.write_latent(
        folder / latent.FILE_NAME,
        patient.latents,
        z_mm=slab.z_mm,
        seed=seed,
        images_uid=images_uid,
        series_uid=real.series_uid,
    )
    noise_rng = seeded_rng(seed, real.series_uid, "noise")
    planes_hu = scan_patient(patient, nodules, cube_mm, noise_rng)
    return write_slices(folder, header, patient.slab, planes_hu)
