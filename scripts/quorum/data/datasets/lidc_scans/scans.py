"""Find whole scans in a folder, and read their lungs with the nodules in them."""

import functools
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from quorum.chest.lungs import read_lungs
from quorum.chest.series.files import without_format
from quorum.chest.series.opening import open_series
from quorum.core import archives
from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import Dropped, InputError
from quorum.data.datasets._nodule_boxes import SPACING_MM, NoduleBoxes
from quorum.data.datasets.lidc_scans.labels import (
    balls_on_grid,
    lidc_nodules,
    listed_nodules,
    pylidc_scans,
)
from quorum.data.datasets.lidc_scans.recipe import Ball, ScanRecipe
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.scans import ScanIndex
from quorum.images.suffixes import VOLUME_SUFFIXES

_SUFFIXES = (*VOLUME_SUFFIXES, *archives.SUFFIXES)
_LUNA16_SUBSET = re.compile(r"subset(\d)")
_NUM_LUNA16_SUBSETS = 10


@dataclass(frozen=True)
class LungScan:
    """The part of a scan around its lungs, on the detector's grid. Arrays are (z, y, x).

    Attributes:
        image_hu: The CT.
        lungs: The lungs, with what a mass at their wall can hide.
        coverage: Where there is data, and no doubtful nodule.
        geometry: The grid.
        nodules: All nodules, including the doubtful ones.
        repairs: What was repaired in the series, if anything.
    """

    image_hu: Array
    lungs: BoolArray
    coverage: BoolArray
    geometry: Geometry
    nodules: NoduleBoxes
    repairs: str | None

    @property
    def size(self) -> ImageSize:
        """Its shape and spacing."""
        return ImageSize(self.image_hu.shape, tuple(self.geometry.spacing_mm))

    def with_nodules(self, balls: Sequence[Ball]) -> LungScan:
        """Return this scan with its nodules replaced by the balls; unchanged without balls."""
        return replace(self, nodules=balls_on_grid(balls, self.geometry)) if balls else self

    def away_from(self, balls: Sequence[Ball]) -> BoolArray:
        """Return a mask (z, y, x) of the voxels that are neither in nor near any of the balls."""
        return ~balls_on_grid(balls, self.geometry).surroundings(self.coverage.shape)

    def as_sample(self, listed: ListedSample) -> Sample:
        """Return it as a sample whose only mask is that of the lungs."""
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            image=self.image_hu[None],
            masks=LabelMap.from_readers(self.lungs[None].astype(np.uint8)),
            num_readers=1,
            coverage=self.coverage,
            geometry=self.geometry,
            labels=self.nodules._asdict(),
            repairs=self.repairs,
        )


def list_scans(
    root: Path, patterns: Sequence[str], listed_patients: Mapping[str, str]
) -> list[ListedSample]:
    """Return a sample for each folder, archive or volume that matches a pattern, sorted by path.

    A series belongs to the patient that `listed_patients` or else pylidc gives for its name.
    Otherwise, its name is its patient's too.

    If the scans fill all ten of LUNA16's subset folders, these become their published folds. A
    patient with series in several subsets stays in the first.

    Args:
        root: The folder.
        patterns: Glob patterns below it.
        listed_patients: The patients of the only series that may be used; empty to allow any.

    Raises:
        InputError: If nothing matches, or a scan isn't listed.
    """
    matches = sorted({path for pattern in patterns for path in root.glob(pattern)})
    paths = [path for path in matches if path.is_dir() or path.name.endswith(_SUFFIXES)]
    if not paths:
        raise InputError(
            f"no series matches the file pattern {' or '.join(patterns)} in the folder {root}",
            "whole chest CTs, each as one folder of DICOM files or as one volume file",
            "correct the folder (source.root) or the pattern (source.lungs) in your config file",
        )
    names = {path: without_format(path.name) for path in paths}
    unlisted = [path for path in paths if names[path] not in listed_patients]
    if listed_patients and unlisted:
        raise InputError(
            f"the scan {unlisted[0]} isn't in source.series_list, the list of public series that "
            "may be used, so its licence is unknown",
            "each scan's file or folder to be named after the SeriesInstanceUID of a series on "
            "that list",
            "rename the scan to its UID, add its series to the list (config/datasets.yaml names "
            "the list's file), or change the file pattern source.lungs so that it leaves the scan "
            "out",
        )
    folds = [_luna16_fold(path) for path in paths]
    is_luna16 = len(set(folds) - {None}) == _NUM_LUNA16_SUBSETS
    patient_of_series = {**pylidc_scans()["patient_id"].to_dict(), **listed_patients}
    patient_ids = [patient_of_series.get(name, name) for name in names.values()]
    fold_of_patient: dict[str, str] = {}
    for patient_id, fold in zip(patient_ids, folds, strict=True):
        if is_luna16 and fold:
            fold_of_patient.setdefault(patient_id, fold)
    return [
        ListedSample(
            sample_id=names[path],
            patient_id=patient_id,
            recipe=ScanRecipe(path),
            published_part=fold_of_patient.get(patient_id),
        )
        for path, patient_id in zip(paths, patient_ids, strict=True)
    ]


@functools.lru_cache(maxsize=2)
def read_lung_scan(
    path: Path, images: ScanIndex | None = None, spacing_mm: float = SPACING_MM
) -> LungScan:
    """Read a scan's lungs and nodules. That takes seconds, so the last two results are cached.

    Args:
        path: A folder of DICOM files, an archive of one, or a volume.
        images: The series that check_images has seen. Others are checked here.
        spacing_mm: The edge length of the voxels.

    Raises:
        Dropped: If the series is unusable, or shows no lungs.
    """
    name = without_format(path.name)
    try:
        scan = images.scan(name).in_memory() if images and name in images else open_series(path)
        image_hu, lungs, coverage, grid = read_lungs(scan, spacing_mm)
    except InputError as error:
        raise Dropped("no usable scan", str(error)) from error

    # A volume has no UID, unless it is named after one.
    lidc_series = pylidc_scans().index
    series_uid = name if name in lidc_series else scan.series_uid
    if series_uid in lidc_series:
        nodules = lidc_nodules(series_uid, scan.stored_raster(), grid)
    else:
        nodules = listed_nodules(path, grid)
    coverage = coverage & ~nodules.doubtful_voxels(coverage.shape)
    return LungScan(image_hu, lungs, coverage, grid, nodules, scan.repairs)


def _luna16_fold(path: Path) -> str | None:
    subset = _LUNA16_SUBSET.fullmatch(path.parent.name)
    return f"fold{subset[1]}" if subset else None
