"""What is kept of a scan to follow its nodules later, when the scan itself may be gone.

A record holds the lungs at 2 mm, and a cube around each finding at the scan's own resolution. So a
nodule that is only listed at another date is still measured, but at 2 mm and with a wider limit of
error, and one of about 4 mm or less may not be seen.
"""

import datetime
import zipfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import numpy as np
from numpy.typing import ArrayLike

from quorum.chest.lungs import read_whole
from quorum.core.arrays import Array
from quorum.core.errors import reading
from quorum.core.files import atomic_file
from quorum.core.settings import Settings
from quorum.images.dicom_masks.exported_masks import Kind
from quorum.images.geometry import Geometry, flip_array
from quorum.images.padding import OUTSIDE_HU
from quorum.images.points import Point
from quorum.images.scans import Scan
from quorum.screening.follow_up.volumes import Reconstruction, Volume
from quorum.screening.lungs.extent import SPACING_MM, Lungs, Side
from quorum.screening.measurements.lesions import Lesion
from quorum.screening.measurements.size import Measurements

_LUNG_MARGIN_MM = 20.0
_OVERVIEW_STEP_HU = 8
"""The overview is rounded to steps that are far below the noise, which halves the file."""
_MIN_CUBE_MM = 44.0
_CUBE_PER_LONG_AXIS = 2.5
_MIN_DETAIL_SHARE = 0.25
"""A detail that holds less of a nodule's cube than this is skipped for the overview."""
_MAX_CUBE_VOX = 96
"""Larger cubes, which hold masses, are stored with larger voxels."""


class Examination(Settings):
    """Of whom and when a scan was made. What its header doesn't tell is empty."""

    series_uid: str
    patient_id: str = ""
    birth_date: datetime.date | None = None
    sex: str = ""
    date: datetime.date | None = None


@dataclass(frozen=True)
class RecordedFinding:
    """A segmented finding, without its masks."""

    rank: int
    kind: Kind
    side: Side
    texture: str | None
    measurements: Measurements


@dataclass(frozen=True, eq=False)
class ScanRecord:
    """A scan and its findings, as far as a timeline needs them."""

    examination: Examination
    findings: tuple[RecordedFinding, ...]
    lungs: Lungs
    overview: Volume
    """The lungs and what surrounds them, at 2 mm."""
    details: tuple[Volume, ...]
    """Cubes around the findings; or the whole scan, while it is in memory."""

    def shows(self, center_lps_mm: ArrayLike, radius_mm: float) -> bool:
        """Return whether one of the record's images contains the whole of a ball."""
        volumes = (*self.details, self.overview)
        return any(volume.shows(center_lps_mm, radius_mm) for volume in volumes)

    def cube_around(self, center_lps_mm: ArrayLike, long_axis_mm: float) -> Volume:
        """Return a cube around a nodule: from a detail if one holds enough, else the overview."""
        side_mm = max(_MIN_CUBE_MM, _CUBE_PER_LONG_AXIS * long_axis_mm)
        details = [
            detail for detail in self.details if detail.shows(center_lps_mm, long_axis_mm / 2)
        ]
        # The cubes of neighbouring findings overlap, and may hold only an edge of this nodule.
        fine_cubes = [detail.cube(center_lps_mm, side_mm) for detail in details]
        coarse_cube = self.overview.cube(center_lps_mm, side_mm)
        largest = max(fine_cubes, key=lambda fine_cube: fine_cube.size_mm3, default=coarse_cube)
        cube = coarse_cube
        if largest.size_mm3 >= _MIN_DETAIL_SHARE * coarse_cube.size_mm3:
            cube = largest
        return cube.no_finer_than(side_mm / _MAX_CUBE_VOX)

    def save(self, path: Path) -> None:
        """Write the record as an .npz file of a few MB.

        Of the images, it stores the overview and a cube around each finding, not the whole scan.
        """
        cubes = [
            self.cube_around(finding.measurements.center_lps_mm, finding.measurements.long_axis_mm)
            for finding in self.findings
        ]
        volumes = [self.overview, *cubes]
        header = _Header(
            examination=self.examination,
            findings=self.findings,
            lung_grid=_Grid.of(self.lungs.geometry),
            middle_column=self.lungs.middle,
            volumes=[(_Grid.of(volume.geometry), volume.reconstruction) for volume in volumes],
        )
        arrays: dict[str, Array] = {
            "header": np.array(header.model_dump_json()),
            "lung_mask": self.lungs.mask,
            "lung_reach": self.lungs.reach,
            **{f"volume{index}": volume.image_hu for index, volume in enumerate(volumes)},
        }
        with atomic_file(path) as temporary:
            _write_arrays(temporary, arrays)

    @classmethod
    def load(cls, path: Path) -> Self:
        """Read what `save` wrote.

        Raises:
            InputError: If the file is missing or damaged.
        """
        errors = (OSError, ValueError, KeyError, EOFError, zipfile.BadZipFile)
        with (
            reading(path, "a scan's record", "delete it, and read the scan again", errors),
            np.load(path, allow_pickle=False) as arrays,
        ):
            header = _Header.model_validate_json(str(arrays["header"]))
            lungs = Lungs(
                mask=arrays["lung_mask"],
                geometry=header.lung_grid.geometry,
                middle=header.middle_column,
                reach=arrays["lung_reach"],
            )
            overview, *details = (
                Volume(arrays[f"volume{index}"], grid.geometry, reconstruction)
                for index, (grid, reconstruction) in enumerate(header.volumes)
            )
        return cls(header.examination, header.findings, lungs, overview, tuple(details))


def record_scan(scan: Scan, lungs: Lungs, findings: Sequence[Lesion] = ()) -> ScanRecord:
    """Return the record of an opened scan. Its only detail is the whole scan, in memory."""
    whole = whole_volume(scan)
    recorded_findings = tuple(
        RecordedFinding(
            rank=finding.rank,
            kind=finding.kind,
            side=finding.side,
            texture=finding.texture,
            measurements=finding.segmentation.measurements,
        )
        for finding in findings
        if finding.segmentation
    )
    overview = _overview(scan, whole.reconstruction).between(*lungs.box_lps_mm(_LUNG_MARGIN_MM))
    return ScanRecord(examination_of(scan), recorded_findings, lungs, overview, (whole,))


def examination_of(scan: Scan) -> Examination:
    """Return of whom and when an opened scan was made."""
    info = scan.info
    return Examination(
        series_uid=scan.series_uid,
        patient_id=info.patient_id,
        birth_date=info.birth_date,
        sex=info.sex if info.sex in ("female", "male") else "",
        date=info.study_date,
    )


def whole_volume(scan: Scan) -> Volume:
    """Return all voxels of an opened scan, without copying them."""
    assert scan.voxels is not None, "the scan must be in memory"
    slice_spacing_mm, *pixel_mm = scan.geometry.spacing_mm
    reconstruction = Reconstruction(
        slice_thickness_mm=max(scan.info.slice_thickness_mm or 0, slice_spacing_mm),
        pixel_mm=max(pixel_mm),
        kernel=scan.info.kernel,
        has_contrast_agent=scan.info.has_contrast_agent,
    )
    image_hu = flip_array(scan.voxels, scan.geometry.canonical_flips())
    return Volume(image_hu, scan.geometry.canonical(), reconstruction)


class _Grid(Settings):
    """A regular `Geometry` as plain numbers."""

    shape: tuple[int, int, int]
    spacing_mm: tuple[float, float, float]
    origin_lps_mm: Point
    direction: tuple[Point, Point, Point]

    @classmethod
    def of(cls, geometry: Geometry) -> Self:
        return cls(
            shape=geometry.shape,
            spacing_mm=geometry.spacing_mm,
            origin_lps_mm=geometry.index_to_lps((0, 0, 0)).tolist(),
            direction=geometry.direction.tolist(),
        )

    @property
    def geometry(self) -> Geometry:
        direction = np.array(self.direction)
        return Geometry.regular(self.shape, self.spacing_mm, self.origin_lps_mm, direction)


class _Header(Settings):
    """All of a record's file but its arrays. The first volume is the overview."""

    examination: Examination
    findings: tuple[RecordedFinding, ...]
    lung_grid: _Grid
    middle_column: int
    volumes: list[tuple[_Grid, Reconstruction]]


def _overview(scan: Scan, reconstruction: Reconstruction) -> Volume:
    """Return the whole scan on a coarse grid, with its HU rounded to `_OVERVIEW_STEP_HU`."""
    image_hu, coverage, grid = read_whole(scan, SPACING_MM)
    rounded_hu = np.rint(image_hu / np.float32(_OVERVIEW_STEP_HU)) * _OVERVIEW_STEP_HU
    return Volume(
        np.where(coverage, rounded_hu, OUTSIDE_HU).astype(np.int16),
        grid,
        reconstruction.resampled(scan.geometry, grid),
    )


def _write_arrays(path: Path, arrays: Mapping[str, Array]) -> None:
    """Write an .npz file, several times faster than `np.savez_compressed`."""
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, array in arrays.items():
            with archive.open(f"{name}.npy", "w") as file:
                np.save(file, array, allow_pickle=False)
