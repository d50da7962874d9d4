"""A series as a scan to read boxes from: DICOM slices, or a volume file."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike, NDArray

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.data_kinds import DataKind
from quorum.core.errors import Dropped
from quorum.images.dicom.series_info import SeriesInfo
from quorum.images.geometry import Box, Geometry, GridAxis, Range, flip_array
from quorum.images.issues import CheckResult
from quorum.images.padding import OUTSIDE_HU
from quorum.images.resampling import ResampledImage, resample_image
from quorum.images.settings import ImageChecksConfig

# Large grids are read in slabs, so that memory stays small.
_SLAB_VOX = 24


@dataclass(frozen=True, eq=False)
class Raster:
    """A series' geometry, and where its array lies among the pixels that readers drew on.

    A *position* is measured along the slices' normal. It differs from z if they are tilted.

    Attributes:
        geometry: That of the array as stored, but with slices in ascending z.
        row0: Row of the array's first voxel in the full series; if tilted, in its first slice.
        column0: Its column.
        lean: How far the slices of a tilted series move in plane, per mm of position (LPS).
    """

    geometry: Geometry
    row0: int = 0
    column0: int = 0
    lean: tuple[float, ...] = (0.0, 0.0, 0.0)

    @property
    def rise(self) -> float:
        """How much z (LPS) grows per mm of position."""
        return float(self.geometry.vector(0)[2] + self.lean[2])

    def position_to_z(self, positions_mm: ArrayLike) -> FloatArray:
        """Return the z (LPS) [mm] of slices at these positions along the normal."""
        origin_z_mm = float(self.geometry.origin_lps_mm[2])
        return origin_z_mm + self.rise * np.asarray(positions_mm, np.float64)

    def z_to_position(self, z_mm: ArrayLike) -> FloatArray:
        """Return the positions [mm along the normal] of slices at these z (LPS)."""
        origin_z_mm = float(self.geometry.origin_lps_mm[2])
        return (np.asarray(z_mm, np.float64) - origin_z_mm) / self.rise

    def shifts_px(self, positions_mm: ArrayLike) -> FloatArray:
        """Return by how many rows and columns slices at these positions are shifted: (.., 2)."""
        # (3, 2): the unit vectors of the axes y and x, which `direction` has in columns 1 and 0.
        down_and_right = self.geometry.direction[:, 1::-1]
        shift_px_per_mm = np.array(self.lean) @ down_and_right / self.geometry.spacing_mm[1:]
        shifts_px: FloatArray = np.multiply.outer(np.asarray(positions_mm, float), shift_px_per_mm)
        return shifts_px

    def part(self, axis_z: GridAxis, row_range: Range, column_range: Range) -> Geometry:
        """Return the geometry of a box: the slices of `axis_z`, and ranges of rows and columns.

        The ranges count pixels of the full series, and may reach beyond this array.
        """
        _, axis_y, axis_x = self.geometry.axes
        first_row, stop_row = row_range
        first_column, stop_column = column_range
        axis_y = axis_y.continued(first_row - self.row0, stop_row - first_row)
        axis_x = axis_x.continued(first_column - self.column0, stop_column - first_column)
        return replace(self.geometry, axes=(axis_z, axis_y, axis_x))

    def center_lps_mm(self, row: float, column: float, z_mm: float) -> FloatArray:
        """Return the LPS point of a pixel in the full series (may be fractional) at this z."""
        _, axis_y, axis_x = self.geometry.axes
        position_mm = float(self.z_to_position(z_mm))
        down_px, right_px = self.shifts_px(position_mm)
        y_mm = (row + down_px - self.row0) * axis_y.spacing_mm + axis_y.centers_mm[0]
        x_mm = (column + right_px - self.column0) * axis_x.spacing_mm + axis_x.centers_mm[0]
        return self.geometry.to_lps_mm([position_mm, y_mm, x_mm])


@dataclass(frozen=True, eq=False)
class Scan:
    """The images of one series: all its DICOM slices, or one volume file.

    Attributes:
        raster: Where its voxels are.
        rows: Its rows of the table `series_slices`: one per stored slice, or one for the volume.
            A user's scan (`open_series`) has only the columns that its headers give, and its
            `voxels` may lie on other slices than the stored ones.
        is_top_down: Whether the volume file is stored from the highest slice down.
        root: The folder that the table's paths are relative to.
        repairs: What its check remarked or repaired, if anything.
        voxels: (z, y, x) [HU], once a CT is `in_memory`. Padding is `OUTSIDE_HU`.
        info: Of a user's scan, its patient, study and reconstruction.
        remarks: What must be said with its findings, a sentence each: which series it is, and what
            is in doubt.
        is_side_known: Whether its geometry can be trusted to tell left from right.
        stored_geometry: Of a user's scan, `geometry` with the axes as its files have them.
        keeps_alive: Unpacked archives that hold its files. The files are deleted with these
            objects, so the scan keeps a reference to them.
    """

    raster: Raster
    rows: pd.DataFrame
    is_top_down: bool = False
    root: str = ""
    repairs: str | None = None
    voxels: NDArray[np.int16] | None = None
    info: SeriesInfo = field(default_factory=SeriesInfo)
    remarks: tuple[str, ...] = ()
    is_side_known: bool = True
    stored_geometry: Geometry | None = None
    keeps_alive: tuple[object, ...] = ()

    @property
    def geometry(self) -> Geometry:
        """The geometry of the array as stored, but with slices in ascending z."""
        return self.raster.geometry

    @property
    def first_row(self) -> pd.Series:
        """The first of `rows`."""
        return self.rows.iloc[0]

    @property
    def series_uid(self) -> str:
        """The UID of the series that the images stand for; of a lone volume, its file's name."""
        return str(self.first_row["series_uid"])

    @property
    def images_uid(self) -> str:
        """The UID in the files, or a volume file's name. A simulated series has its own."""
        return str(self.first_row["images_uid"])

    @property
    def data_kind(self) -> DataKind:
        """What the images show."""
        data_kind: DataKind = self.first_row["data_kind"]
        return data_kind

    @property
    def is_dicom(self) -> bool:
        """Whether the images are DICOM slices, and not a volume file."""
        return bool(self.first_row["kind"] == "dicom")

    @property
    def modality(self) -> str:
        """DICOM's Modality, such as `CT`; empty for a volume file."""
        return str(self.first_row.get("modality", "")) if self.is_dicom else ""

    @property
    def is_pet(self) -> bool:
        """Whether the images are DICOM slices of PET."""
        return self.modality == "PT"

    @property
    def frame_keys(self) -> set[tuple[str, int | None]]:
        """What a SEG or RTSTRUCT may call its DICOM slices; see `frame_sets.FrameKey`."""
        return {
            (row.sop_instance_uid, index)
            for row in self.rows.itertuples()
            for index in (0 if pd.isna(row.frame_index) else int(row.frame_index), None)
        }

    @property
    def latent_path(self) -> str | None:
        """The file with a simulation's true surfaces, if there is one."""
        path = self.first_row["latent"]
        return path if isinstance(path, str) else None

    def stored_raster(self) -> Raster:
        """Return the raster with its slices at the positions that the DICOM files state.

        Readers drew on those slices. It differs from `raster` where `open_series` interpolated an
        uneven, axial series.
        """
        if not self.is_dicom:
            return self.raster
        corners_lps_mm = self.rows["position_lps_mm"]
        positions_mm = [self.geometry.along_axes_mm(corner)[0] for corner in corners_lps_mm]
        axis_z, axis_y, axis_x = self.geometry.axes
        if len(axis_z) == len(positions_mm) and np.allclose(axis_z.centers_mm, positions_mm):
            return self.raster
        geometry = replace(self.geometry, axes=(GridAxis.uneven(positions_mm), axis_y, axis_x))
        return replace(self.raster, geometry=geometry)

    def in_suv(self) -> Scan:
        """Return this PET with its values in SUV by body weight [g/ml].

        Raises:
            Dropped: If its headers don't allow that. The detail names the element.
        """
        from quorum.images.dicom.pixels import local_path
        from quorum.images.dicom.suv import suv_factors

        paths = [local_path(self.root, path) for path in self.rows["path"]]
        frames = [0 if pd.isna(frame) else int(frame) for frame in self.rows["frame_index"]]
        factors = suv_factors(paths, frames)
        rescale = {column: self.rows[column] * factors for column in ("slope", "intercept")}
        return replace(self, rows=self.rows.assign(**rescale))

    def in_memory(self) -> Scan:
        """Return this CT with all its `voxels`, so that each file is decoded only once."""
        shape = self.geometry.shape
        voxels = np.empty(shape, np.int16)
        # A volume file has a single row. It is read at once, or each slab would decode it again.
        slab_vox = _SLAB_VOX if len(self.rows) > 1 else shape[0]
        for box in _slabs(shape, slab_vox):
            hu, is_padding = self.read(box)
            hu[is_padding] = OUTSIDE_HU
            np.rint(hu, out=hu)
            voxels[slice(*box[0])] = hu.clip(max=np.iinfo(np.int16).max, out=hu)
        return replace(self, voxels=voxels)

    def read(self, box: Box) -> tuple[Array, BoolArray]:
        """Return the values (z, y, x) in a box of `geometry`, and where they are padding.

        Raises:
            InputError: If a file has changed or vanished since it was checked.
        """
        if self.voxels is not None:
            hu = self.voxels[tuple(slice(start, stop) for start, stop in box)]
            return hu, hu == OUTSIDE_HU
        if self.is_dicom:
            return self._read_slices(box)
        return self._read_volume(box)

    # Each format's library is imported only if it is needed: they take long.

    def _read_slices(self, box: Box) -> tuple[Array, BoolArray]:
        """Do `read` for a DICOM series. A tilted one is read onto its upright grid."""
        from quorum.images.dicom.pixels import read_slices_hu, read_upright_hu

        (start, stop), row_range, column_range = box
        slices = self.rows.iloc[start:stop]
        if not any(self.raster.lean):
            return read_slices_hu(
                slices, row_range=row_range, column_range=column_range, root=self.root
            )
        return read_upright_hu(
            slices,
            first_px=(row_range[0] + self.raster.row0, column_range[0] + self.raster.column0),
            shape=(row_range[1] - row_range[0], column_range[1] - column_range[0]),
            root=self.root,
        )

    def _read_volume(self, box: Box) -> tuple[Array, BoolArray]:
        """Do `read` for a volume file, whose slices may be stored from the top down."""
        from quorum.images.volume_files import read_volume_hu

        flips = (self.is_top_down, False, False)
        stored_box = _flip_box(box, flips, self.geometry.shape)
        hu, is_padding = read_volume_hu(self.first_row, stored_box, self.root)
        return flip_array(hu, flips), flip_array(is_padding, flips)


class ScanIndex:
    """The series of a shard, or of any folder, to be opened as scans.

    Args:
        slices: Table `series_slices` of check_images.
        issues: Table `issues` of check_images.
        root: The folder that the tables' paths are relative to.
        files: Table `files`, for series that check_images didn't see. They are checked when they
            are opened.
    """

    def __init__(
        self,
        slices: pd.DataFrame | None = None,
        issues: pd.DataFrame | None = None,
        root: str | Path = "",
        files: pd.DataFrame | None = None,
    ) -> None:
        self.root = str(root)
        self._slices = _by_series(slices)
        self._files = _by_series(files)
        self._checks: dict[str, CheckResult] = {}
        self._uncovered_samples: set[str] = set()
        if issues is not None:
            for result in issues.itertuples(index=False):
                reason = result.reason if pd.notna(result.reason) else None
                self._checks[result.series_uid] = CheckResult(result.decision, reason)
                self._uncovered_samples.update(result.uncovered_nodules)

    def __contains__(self, series_uid: str) -> bool:
        """Return whether anything is known of a series."""
        is_listed = series_uid in self._slices or series_uid in self._files
        return is_listed or self._result_of(series_uid).decision == "excluded"

    def scans(self, series_uid: str, sample_id: str = "") -> list[Scan]:
        """Return a series' scans: one for its DICOM slices, one per volume file.

        Raises:
            Dropped: If the series, or this sample in it, can't be used.
        """
        if series_uid not in self._slices and series_uid in self._files:
            self._check_and_record(series_uid)
        result = self._result_of(series_uid)
        if result.decision == "excluded":
            raise Dropped("series excluded", str(result.reason))
        if sample_id in self._uncovered_samples:
            raise Dropped(
                "contours without image",
                "the readers' contours of this nodule lie outside the slices that were found for "
                "its series",
            )
        if series_uid not in self._slices:
            raise Dropped(
                "no images", "no image file was found for the series that this case belongs to"
            )
        return [
            replace(scan, repairs=result.reason)
            for scan in scans_of(self._slices[series_uid], self.root)
        ]

    def scan(self, series_uid: str) -> Scan:
        """Return a series' first scan, for series that have only one; may raise `Dropped`."""
        return self.scans(series_uid)[0]

    def _result_of(self, series_uid: str) -> CheckResult:
        """Return the result of a series' check; a series without one counts as accepted."""
        return self._checks.get(series_uid, CheckResult("accepted", None))

    def _check_and_record(self, series_uid: str) -> None:
        """Check a DICOM series, and keep the result. Unless it is excluded, keep its slices too."""
        from quorum.images.dicom.series_checks import check_dicom

        files = self._files[series_uid]
        dicom_files = files[files["kind"] == "dicom"]
        result = check_dicom(dicom_files, None, self.root, ImageChecksConfig())
        self._checks[series_uid] = CheckResult(result.decision, result.reason)
        if result.decision != "excluded":
            self._slices[series_uid] = pd.DataFrame(result.slices)


def scans_of(rows: pd.DataFrame, root: str | Path) -> list[Scan]:
    """Return the scans in a series' rows of `series_slices`: DICOM slices, and each volume file."""
    scans = []
    slices = rows[rows["kind"] == "dicom"].sort_values("slice_index", kind="stable")
    if len(slices):
        scans.append(_dicom_scan(slices, str(root)))
    volumes = rows[rows["kind"] == "volume"].sort_values("path", kind="stable")
    for index in range(len(volumes)):
        scans.append(_volume_scan(volumes.iloc[[index]], str(root)))
    return scans


@dataclass(frozen=True)
class NoduleLocation:
    """A nodule's centre, and the box around its contours: columns of the table `nodules`."""

    center_row_px: float
    center_column_px: float
    center_z_mm: float
    min_row: float
    max_row: float
    min_column: float
    max_column: float
    min_z_mm: float
    max_z_mm: float


def choose_scan(scans: Sequence[Scan], nodule: NoduleLocation) -> Scan:
    """Return the scan that contains a nodule's centre, and most of the box around its contours.

    Args:
        scans: Those of the nodule's series.
        nodule: Where the readers drew it.

    Raises:
        Dropped: If none contains the centre.
    """
    shares = [_scanned_share(scan.raster, nodule) for scan in scans]
    if not any(shares):
        detail = (
            f"none of the {len(scans)} volumes (whole scans or crops) that were found for the "
            "series contains the nodule's centre"
        )
        raise Dropped("outside the images", detail)
    return scans[int(np.argmax(shares))]


def read_cube(scan: Scan, cube: Geometry) -> ResampledImage:
    """Return a CT resampled to a small grid whose axes point towards +z, +y and +x.

    Only the voxels that the grid needs are read. Outside the scan, the coverage is 0.
    """
    flips = scan.geometry.canonical_flips()
    geometry = scan.geometry.flipped(flips)
    box = []
    triples = zip(geometry.axes, geometry.positions_of(cube), cube.spacing_mm, strict=True)
    for axis, positions_mm, cube_spacing_mm in triples:
        kernel_mm = max(axis.longest_step_mm, cube_spacing_mm)
        box.append(axis.index_range(positions_mm[0] - kernel_mm, positions_mm[-1] + kernel_mm))
    if any(start >= stop for start, stop in box):
        return ResampledImage(np.zeros(cube.shape, np.int16), np.zeros(cube.shape, np.uint8))
    hu, is_padding = scan.read(_flip_box(box, flips, geometry.shape))
    return resample_image(
        flip_array(hu, flips), flip_array(is_padding, flips), geometry.part(box), cube
    )


def read_grid(scan: Scan, grid: Geometry) -> ResampledImage:
    """Return a CT on a large, canonical grid, read in slabs of slices."""
    image = np.empty(grid.shape, np.int16)
    coverage = np.empty(grid.shape, np.uint8)
    for box in _slabs(grid.shape, _SLAB_VOX):
        slices = slice(*box[0])
        image[slices], coverage[slices] = read_cube(scan, grid.part(box))
    return ResampledImage(image, coverage)


def _by_series(table: pd.DataFrame | None) -> dict[str, pd.DataFrame]:
    if table is None:
        return {}
    return {str(series_uid): rows for series_uid, rows in table.groupby("series_uid")}


def _slabs(shape: Sequence[int], slab_vox: int) -> list[Box]:
    """Return the boxes that split an array (z, y, x) into slabs of up to `slab_vox` slices."""
    num_slices, num_rows, num_columns = shape
    return [
        [(start, min(start + slab_vox, num_slices)), (0, num_rows), (0, num_columns)]
        for start in range(0, num_slices, slab_vox)
    ]


def _flip_box(box: Box, flips: Sequence[bool], shape: Sequence[int]) -> Box:
    """Return where a box is in the array with these axes reversed."""
    return [
        (length - stop, length - start) if is_flipped else (start, stop)
        for (start, stop), is_flipped, length in zip(box, flips, shape, strict=True)
    ]


def _dicom_scan(slices: pd.DataFrame, root: str) -> Scan:
    """Return the scan that a series' rows of `series_slices` describe, without reading pixels."""
    first = slices.iloc[0]
    corners_lps_mm = np.array(slices["position_lps_mm"].tolist(), float)
    centers_mm = (corners_lps_mm - corners_lps_mm[0]) @ np.asarray(first["slice_direction"], float)
    axis_z = GridAxis(
        centers_mm=centers_mm,
        lower_mm=centers_mm - slices["slice_lower_mm"].to_numpy(float),
        upper_mm=centers_mm + slices["slice_upper_mm"].to_numpy(float),
        spacing_mm=float(first["slice_spacing_mm"]),
    )
    geometry = _stored_geometry(first, axis_z)
    # Only the rows of a tilted series have a `shift_px`; in others, it is missing.
    is_tilted = isinstance(first["shift_px"], list | np.ndarray)
    if is_tilted:
        raster = _upright_raster(geometry, corners_lps_mm, np.array(slices["shift_px"].tolist()))
    else:
        raster = Raster(geometry, int(first["row0"]), int(first["column0"]))
    return Scan(raster, slices, root=root)


def _volume_scan(rows: pd.DataFrame, root: str) -> Scan:
    """Return the scan of a volume file, given its row, with its slices from the bottom up."""
    volume = rows.iloc[0]
    axis_z = GridAxis.regular(int(volume["num_slices"]), float(volume["slice_spacing_mm"]))
    is_top_down = bool(volume["slice_direction"][2] < 0)
    geometry = _stored_geometry(volume, axis_z).flipped((is_top_down, False, False))
    raster = Raster(geometry, int(volume["row0"]), int(volume["column0"]))
    return Scan(raster, rows, is_top_down=is_top_down, root=root)


def _stored_geometry(row: pd.Series, axis_z: GridAxis) -> Geometry:
    """Return the geometry that a row of `series_slices` states, with the slices of `axis_z`."""
    axis_y = GridAxis.regular(int(row["num_rows"]), float(row["row_spacing_mm"]))
    axis_x = GridAxis.regular(int(row["num_columns"]), float(row["column_spacing_mm"]))
    right, down = np.reshape(row["orientation"], (2, 3))
    direction = np.column_stack([right, down, np.asarray(row["slice_direction"], float)])
    return Geometry((axis_z, axis_y, axis_x), np.array(row["position_lps_mm"], float), direction)


def _upright_raster(geometry: Geometry, corners_lps_mm: FloatArray, shifts_px: Array) -> Raster:
    """Return the upright grid that holds all slices of a tilted series.

    Args:
        geometry: The grid as it is stored.
        corners_lps_mm: Each slice's first pixel: (slices, 3).
        shifts_px: Each slice's shift in rows and columns: (slices, 2).
    """
    axis_z, axis_y, axis_x = geometry.axes
    # The grid starts at the smallest shift, and is larger than a slice by the range of the shifts.
    min_down_px, min_right_px = np.floor(shifts_px.min(axis=0)).astype(int).tolist()
    max_down_px, max_right_px = np.ceil(shifts_px.max(axis=0)).astype(int).tolist()
    axis_y = axis_y.continued(min_down_px, len(axis_y) + max_down_px - min_down_px)
    axis_x = axis_x.continued(min_right_px, len(axis_x) + max_right_px - min_right_px)
    height_mm = axis_z.centers_mm[-1] - axis_z.centers_mm[0]
    # How the corner moves per mm of height, without the part along the normal.
    lean = (corners_lps_mm[-1] - corners_lps_mm[0]) / height_mm - geometry.vector(0)
    upright = replace(geometry, axes=(axis_z, axis_y, axis_x))
    return Raster(upright, min_down_px, min_right_px, tuple(lean))


def _scanned_share(raster: Raster, nodule: NoduleLocation) -> float:
    """Return which share of the box around a nodule's contours is within a scan.

    It is 0 if the nodule's centre lies outside the scan.
    """
    axis_z, axis_y, axis_x = raster.geometry.axes
    positions_mm = raster.z_to_position([nodule.min_z_mm, nodule.center_z_mm, nodule.max_z_mm])
    down_px, right_px = raster.shifts_px(positions_mm[1])
    rows = np.array([nodule.min_row, nodule.center_row_px, nodule.max_row], float)
    columns = np.array([nodule.min_column, nodule.center_column_px, nodule.max_column], float)
    # Where the scan's array starts among the pixels of the slice through the nodule's centre.
    first_row = raster.row0 - down_px
    first_column = raster.column0 - right_px
    y_mm = axis_y.centers_mm[0] + (rows - first_row) * axis_y.spacing_mm
    x_mm = axis_x.centers_mm[0] + (columns - first_column) * axis_x.spacing_mm
    return (
        _share_on_axis(axis_z, *positions_mm)
        * _share_on_axis(axis_y, *y_mm)
        * _share_on_axis(axis_x, *x_mm)
    )


def _share_on_axis(axis: GridAxis, first_mm: float, center_mm: float, last_mm: float) -> float:
    """Return which share of a nodule's voxels along one axis is within the scan.

    The positions are of its first voxel, its centre and its last. It is 0 if the centre is outside.
    """
    if not axis.lower_mm[0] <= center_mm <= axis.upper_mm[-1]:
        return 0.0
    low_mm = min(first_mm, last_mm) - axis.spacing_mm / 2
    high_mm = max(first_mm, last_mm) + axis.spacing_mm / 2
    common_mm = min(high_mm, axis.upper_mm[-1]) - max(low_mm, axis.lower_mm[0])
    return float(max(0.0, common_mm) / (high_mm - low_mm))
