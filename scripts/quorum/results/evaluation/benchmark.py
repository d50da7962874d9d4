"""A benchmark that anybody's masks can enter: a frozen split, a grid, and the fifth-reader test."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import numpy as np
import pandas as pd
from pydantic import Field, NonNegativeInt, PositiveFloat

from quorum.config.types import Shape
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.paths import CONFIG
from quorum.core.settings import Settings
from quorum.core.tables import read_foreign_csv, read_table
from quorum.data.datasets.lidc import pylidc_database
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.results.evaluation.analysis_plan import FIRST_PLAN, AnalysisPlan

LIDC_BENCHMARK = CONFIG / "benchmarks" / "lidc_v1.yaml"

_LIDC_PATIENT = re.compile(r"LIDC(?:[-_ ]?IDRI)?[-_ ]?(\d{1,4})(?!\d)", re.IGNORECASE)
_LIDC_SERIES = re.compile(r"1\.3\.6\.1\.4\.1\.14519\.5\.2\.1\.6279\.6001\.\d+")
_BARE_NUMBER = re.compile(r"\d{1,4}")


class BenchmarkTest(Settings):
    """The settings of the analysis plan that decide the verdict. A benchmark fixes them."""

    margin_dice: PositiveFloat
    """Non-inferiority margin for Dice."""
    margin_volume: PositiveFloat
    """Non-inferiority margin for the relative error of the volume."""
    resamples: int = Field(ge=2000)
    """Bootstrap resamples of patients."""
    seed: NonNegativeInt
    """Seed of the bootstrap."""


class BenchmarkFile(Settings):
    """A file in config/benchmarks. Its table `benchmark_nodules` is next to it."""

    nodules_sha256: str = Field(pattern="^[0-9a-f]{64}$")
    """The `nodules_digest` of that table. Another split is another benchmark."""
    shape_vox: Shape
    """The size of each nodule's cube along z, y and x [voxels]."""
    spacing_mm: PositiveFloat
    """The edge length of its voxels [mm]."""
    test: BenchmarkTest


@dataclass(frozen=True)
class Benchmark:
    """A benchmark's settings, and its table `benchmark_nodules`."""

    name: str
    settings: BenchmarkFile
    nodules: pd.DataFrame

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read a file of config/benchmarks, and its table.

        Raises:
            InputError: If the table has been changed.
        """
        settings = BenchmarkFile.read(path)
        table = path.with_suffix(".csv")
        nodules = read_table(table, "benchmark_nodules")
        if nodules_digest(nodules) != settings.nodules_sha256:
            raise InputError(
                f"the split in {table} has the digest {nodules_digest(nodules)}",
                f"the frozen one, {settings.nodules_sha256}",
                "restore the file, or give your split a benchmark of another name",
            )
        return cls(path.stem, settings, nodules)

    @property
    def plan(self) -> AnalysisPlan:
        """Version 1 of the analysis plan, with this benchmark's margins and resamples."""
        plan = AnalysisPlan.read(FIRST_PLAN)
        return plan.replace(**self.settings.test.to_dict())

    def open_samples(self, shards: Sequence[Path]) -> SampleSet:
        """Open the shards of its nodules.

        Raises:
            InputError: If they have another grid.
        """
        samples = open_shards(shards)
        shape_vox = self.settings.shape_vox
        spacing_mm = self.settings.spacing_mm
        if samples.shape_vox != shape_vox or not np.allclose(samples.spacing_zyx_mm, spacing_mm):
            raise InputError(
                f"the shards have {samples.shape_vox} voxels of {samples.spacing_zyx_mm} mm",
                f"{shape_vox} voxels of {spacing_mm:g} mm, as in the benchmark {self.name}",
                "make them with the study lidc",
            )
        return samples


def nodules_digest(nodules: pd.DataFrame) -> str:
    """Return the SHA-256 of a table `benchmark_nodules`, whatever its order and line endings."""
    lines = nodules["sample_id"] + "," + nodules["patient_id"] + "," + nodules["part"]
    return sha256_text("\n".join(sorted(lines)))


def indices_of(nodules: pd.DataFrame, samples: SampleSet) -> list[int]:
    """Return the index in `samples` of each nodule of `benchmark_nodules`; skip absent ones."""
    return [samples.index_of[name] for name in nodules["sample_id"] if name in samples.index_of]


def read_patient_ids(path: Path, nodules: pd.DataFrame) -> set[str]:
    """Return the IDs in a CSV's column patient_id, with LIDC-IDRI's spelled as `LIDC-IDRI-0001`.

    Copies of that collection spell them otherwise, as in `lidc_idri_0001.nii.gz`, or name their
    series, as LUNA16 does. A patient whom a model learned from must be recognised all the same.

    Args:
        path: The CSV.
        nodules: Table `benchmark_nodules`. A name that contains one of its sample IDs, as the
            exported files do, counts as that nodule's patient.

    Raises:
        InputError: If the table can't be read or is empty, or a patient is only a short number.
    """
    names = read_foreign_csv(path, ["patient_id"])["patient_id"].dropna().str.strip()
    names = names[names != ""]
    if names.empty:
        expected = "all patients that the model learned from or was tuned on"
        raise InputError(f"{path} lists no patient", expected, "add them to the column patient_id")
    patient_of_sample = dict(zip(nodules["sample_id"], nodules["patient_id"], strict=True))
    patient_of_series = pylidc_database.read_scans().set_index("series_uid")["patient_id"]
    patient_ids = set()
    for name in names:
        if _BARE_NUMBER.fullmatch(name):
            raise InputError(
                f"{path} has the patient {name}, who may or may not be one of LIDC-IDRI's",
                "IDs that name their collection, such as LIDC-IDRI-0001",
                "put the collection's name before each number",
            )
        if patient := _LIDC_PATIENT.search(name):
            patient_ids.add(f"LIDC-IDRI-{int(patient[1]):04d}")
        elif series := _LIDC_SERIES.search(name):
            patient_ids.add(patient_of_series.get(series[0], name))
        elif sample_ids := [sample_id for sample_id in patient_of_sample if sample_id in name]:
            patient_ids.update(patient_of_sample[sample_id] for sample_id in sample_ids)
        else:
            patient_ids.add(name)
    return patient_ids


def find_unknown_patients(patient_ids: set[str], nodules: pd.DataFrame) -> set[str]:
    """Return the IDs that are neither in the table `benchmark_nodules` nor of LIDC-IDRI."""
    return (
        patient_ids - set(nodules["patient_id"]) - set(pylidc_database.read_scans()["patient_id"])
    )
