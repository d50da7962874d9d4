"""A series as a scan to read boxes from: DICOM slices, or a volume file."""

from dataclasses import dataclass, replace

import numpy as np
import pandas as pd

from quorum.core.errors import Dropped
from quorum.images.geometry import Axis, Geometry, flip_array
from quorum.images.resampling import resample_image

SLAB_VOX = 24  # large grids are read in slabs, so that memory stays small
OUTSIDE_HU = -3024  # padding, as many scanners write it


@dataclass(frozen=True, eq=False)
class Raster:
    """A series' geometry, and the position of its array in the full series; used for outlines."""

    geometry: Geometry  # of the array as stored, but with slices in ascending z
    row0: int = 0  # of the array's first voxel in the full series; if tilted, in its first slice
    column0: int = 0
    lean: tuple = (0.0, 0.0, 0.0)  # how far slices of a tilted series move in plane per mm (LPS)

    @property
    def rise(self) -> float:
        """Return how much z (LPS) grows per mm along the slices' normal."""
        return self.geometry.vector(0)[2] + self.lean[2]

    def z_of_place(self, places_mm):
        """Return the z (LPS) of slices at a position along their normal."""
        return self.geometry.origin_lps_mm[2] + self.rise * np.asarray(places_mm, float)

    def place_of_z(self, z_mm):
        """Return the position of slices along their normal for a z (LPS)."""
        return (np.asarray(z_mm, float) - self.geometry.origin_lps_mm[2]) / self.rise

    def shifts_px(self, places_mm) -> np.ndarray:
        """Return by how many rows and columns slices at these positions are shifted: (.., 2)."""
        axes, spacing = self.geometry.direction[:, 1::-1], self.geometry.spacing_mm[1:]
        per_mm = np.array(self.lean) @ axes / spacing
        return np.multiply.outer(np.asarray(places_mm, float), per_mm)

    def part(self, axis_z: Axis, row_range, column_range) -> Geometry:
        """Return the geometry of these slices, and of ranges of the full series' pixels."""
        _, axis_y, axis_x = self.geometry.axes
        (row, row_stop), (column, column_stop) = row_range, column_range
        axis_y = axis_y.continued(row - self.row0, row_stop - row)
        axis_x = axis_x.continued(column - self.column0, column_stop - column)
        axes = (axis_z, axis_y, axis_x)
        return Geometry(axes, self.geometry.origin_lps_mm, self.geometry.direction)

    def center_lps_mm(self, row, column, z_mm) -> np.ndarray:
        """Return the LPS point of a pixel in the full series (may be fractional) at this z."""
        place = float(self.place_of_z(z_mm))
        index = np.add((row, column), self.shifts_px(place)) - (self.row0, self.column0)
        pairs = zip(self.geometry.axes[1:], index, strict=True)
        in_plane = (k * axis.spacing_mm + axis.centers_mm[0] for axis, k in pairs)
        return self.geometry.to_lps_mm([place, *in_plane])


@dataclass(frozen=True, eq=False)
class Scan:
    """Images of one series: all its DICOM slices, or one volume file."""

    raster: Raster
    rows: object  # DataFrame, rows of the table series_slices: one per slice, or one for the volume
    is_top_down: bool  # whether the volume file is stored from the highest slice down
    root: str  # folder that paths are relative to
    repairs: str | None = None  # what its check found
    voxels: np.ndarray | None = None  # of a CT in memory: int16 [HU]

    def in_memory(self) -> "Scan":
        """Return a CT with all its voxels, so that each file is decoded only once."""
        depth, high, wide = shape = self.raster.geometry.shape
        voxels, step = np.empty(shape, np.int16), SLAB_VOX if len(self.rows) > 1 else depth
        for first in range(0, depth, step):
            hu, is_padding = self.read([(first, min(first + step, depth)), (0, high), (0, wide)])
            hu[is_padding] = OUTSIDE_HU
            voxels[first : first + step] = np.rint(hu, out=hu).clip(max=2**15 - 1, out=hu)
        return replace(self, voxels=voxels)

    @property
    def first(self):
        """Return the first row of the table."""
        return self.rows.iloc[0]

    def read(self, box):
        """Return HU and padding of a box ((start, stop) of z, y, x; as stored, lowest z first)."""
        (z0, z1), rows, columns = box
        if self.voxels is not None:
            hu = self.voxels[z0:z1, slice(*rows), slice(*columns)]
            return hu, hu == OUTSIDE_HU
        if self.first["kind"] == "dicom":
            from quorum.images.dicom_pixels import read_slices_hu, read_straight_hu

            slices = self.rows.iloc[z0:z1]
            if any(self.raster.lean):
                return read_straight_hu(slices, self.raster, (rows, columns), root=self.root)
            return read_slices_hu(slices, row_range=rows, column_range=columns, root=self.root)
        from quorum.images.volume_files import read_volume_hu

        if self.is_top_down:
            count = len(self.raster.geometry.axes[0])
            z0, z1 = count - z1, count - z0
        hu, padding = read_volume_hu(self.first, [(z0, z1), rows, columns], self.root)
        flips = (self.is_top_down, False, False)
        return flip_array(hu, flips), flip_array(padding, flips)


class Images:
    """The checked series of a shard, or of any folder.

    `slices` and `findings` are tables of check_images, `files` is the table of that name; series
    that check_images didn't check are checked when they are opened. Paths are relative to `root`.
    """

    def __init__(self, slices=None, findings=None, root: str = "", files=None):
        self.root, self.reasons, self.rows, self.repairs = str(root), {}, {}, {}
        self.files = {} if files is None else dict(iter(files.groupby("series_uid")))
        if slices is not None:
            self.rows = dict(iter(slices.groupby("series_uid")))
        for row in findings.itertuples(index=False) if findings is not None else ():
            self.repairs[row.series_uid] = row.reason if pd.notna(row.reason) else None
            if row.decision == "excluded":
                self.reasons[row.series_uid] = ("series excluded", str(row.reason))
            for name in row.uncovered_nodules:
                detail = "its outlines lie outside the image data"
                self.reasons[name] = ("outlines without image", detail)

    def __contains__(self, series_uid: str) -> bool:
        """Return whether anything is known of a series."""
        return any(series_uid in known for known in (self.rows, self.reasons, self.files))

    def scans(self, series_uid: str, sample_id: str = "") -> list:
        """Return a series' scans: one for its DICOM slices, one per volume file.

        Raises Dropped with the reason if the series, or this sample in it, can't be used.
        """
        if series_uid not in self.rows and series_uid in self.files:
            self.check(series_uid)
        for name in (series_uid, sample_id):
            if name in self.reasons:
                raise Dropped(*self.reasons[name])
        if series_uid not in self.rows:
            raise Dropped("no images", "no file of its series was found")
        return scans_of(self.rows[series_uid], self.root)

    def scan(self, series_uid: str) -> Scan:
        """Return a series' only scan; raises Dropped like `scans`."""
        return replace(self.scans(series_uid)[0], repairs=self.repairs.get(series_uid))

    def check(self, series_uid: str):
        """Check a series that check_images didn't."""
        from quorum.images.series_checks import check_dicom

        files = self.files[series_uid]
        finding, rows = check_dicom(files[files["kind"] == "dicom"], None, self.root)
        if finding["decision"] == "excluded":
            self.reasons[series_uid] = ("series excluded", finding["reason"])
        else:
            self.rows[series_uid], self.repairs[series_uid] = pd.DataFrame(rows), finding["reason"]


def read_cube(scan: Scan, cube: Geometry):
    """Return the image and its coverage on the cube's grid; only the voxels needed are read."""
    flips = scan.raster.geometry.canonical_flips()
    geometry = scan.raster.geometry.flipped(flips)
    box, stored = [], []
    pairs = zip(geometry.axes, geometry.places_of(cube), cube.axes, flips, strict=True)
    for axis, places, target, is_flipped in pairs:
        reach = max(axis.spacing_mm, target.spacing_mm)
        start, stop = axis.reach(places[0] - reach, places[-1] + reach)
        if start >= stop:
            return np.zeros(cube.shape, np.int16), np.zeros(cube.shape, np.uint8)
        box.append((start, stop))
        stored.append((len(axis) - stop, len(axis) - start) if is_flipped else (start, stop))
    hu, is_padding = scan.read(stored)
    part = geometry.part(box)
    return resample_image(flip_array(hu, flips), flip_array(is_padding, flips), part, cube)


def read_grid(scan: Scan, grid: Geometry) -> tuple:
    """Return image, int16 [HU], and coverage, uint8, on a large grid, read in slabs of slices."""
    depth, high, wide = grid.shape
    slabs = [(first, min(first + SLAB_VOX, depth)) for first in range(0, depth, SLAB_VOX)]
    parts = [read_cube(scan, grid.part((slab, (0, high), (0, wide)))) for slab in slabs]
    return tuple(np.concatenate(arrays) for arrays in zip(*parts, strict=True))


def scans_of(rows, root: str) -> list:
    """Return the scans in a series' rows of series_slices: DICOM slices, and each volume file."""
    slices = rows[rows["kind"] == "dicom"].sort_values("slice_index", kind="stable")
    volumes = rows[rows["kind"] == "volume"].sort_values("path", kind="stable")
    parts = [slices, *(volumes.iloc[k : k + 1] for k in range(len(volumes)))]
    return [scan_of(part, root) for part in parts if len(part)]


def scan_of(rows, root: str) -> Scan:
    """Return the scan of a series' DICOM slices, in ascending z, or of one volume file."""
    first = rows.iloc[0]
    positions = np.array(rows["position_lps_mm"].tolist(), float)
    normal, is_top_down = np.asarray(first["slice_direction"], float), False
    if first["kind"] == "dicom":
        centers = (positions - positions[0]) @ normal
        lower, upper = (rows[f"slice_{end}_mm"].to_numpy(float) for end in ("lower", "upper"))
        axis_z = Axis(centers, centers - lower, centers + upper, float(first["slice_spacing_mm"]))
    else:
        axis_z = Axis.regular(int(first["num_slices"]), float(first["slice_spacing_mm"]))
        is_top_down = bool(normal[2] < 0)
    axis_y = Axis.regular(int(first["num_rows"]), float(first["row_spacing_mm"]))
    axis_x = Axis.regular(int(first["num_columns"]), float(first["column_spacing_mm"]))
    direction = np.column_stack([*np.reshape(first["orientation"], (2, 3)), normal])
    geometry = Geometry((axis_z, axis_y, axis_x), positions[0], direction)
    geometry = geometry.flipped((is_top_down, False, False))
    raster = Raster(geometry, int(first["row0"]), int(first["column0"]))
    if isinstance(first["shift_px"], list | np.ndarray):
        raster = straight_raster(geometry, positions, np.array(rows["shift_px"].tolist()))
    return Scan(raster, rows, is_top_down, root)


def straight_raster(geometry: Geometry, positions, shifts_px) -> Raster:
    """Return the upright grid for all slices of a tilted series, given their first pixels."""
    axis_z, *axes = geometry.axes
    first, last = (np.floor(shifts_px.min(0)).astype(int), np.ceil(shifts_px.max(0)).astype(int))
    axes = [axis.continued(low, len(axis) + high - low)
            for axis, low, high in zip(axes, first, last, strict=True)]  # fmt: skip
    height = axis_z.centers_mm[-1] - axis_z.centers_mm[0]
    lean = (positions[-1] - positions[0]) / height - geometry.vector(0)
    whole = Geometry((axis_z, *axes), geometry.origin_lps_mm, geometry.direction)
    return Raster(whole, int(first[0]), int(first[1]), tuple(lean))


def choose_scan(scans: list, nodule) -> Scan:
    """Return the scan with the nodule's centre and most of its box; raises Dropped without one."""
    shares = [share_within(scan.raster, nodule) for scan in scans]
    if not any(shares):
        detail = f"none of the series' {len(scans)} scans or cut-outs contains the nodule's centre"
        raise Dropped("outside the images", detail)
    return scans[int(np.argmax(shares))]


def share_within(raster: Raster, nodule) -> float:
    """Return the scanned share of the nodule's outline box; 0 if its centre is outside."""
    share = 1.0
    axis_z, axis_y, axis_x = raster.geometry.axes
    places = [float(raster.place_of_z(nodule[name])) for name in ("min_z_mm", "max_z_mm")]
    middle = raster.place_of_z(nodule["center_z_mm"])
    half = axis_z.spacing_mm / 2
    spans = [(axis_z, min(places) - half, max(places) + half, float(middle))]
    down, right = raster.shifts_px(middle)
    for axis, start, name in (
        (axis_y, raster.row0 - down, "row"),
        (axis_x, raster.column0 - right, "column"),
    ):
        low, high, middle = (
            axis.centers_mm[0] + (float(nodule[key]) - start) * axis.spacing_mm
            for key in (f"min_{name}", f"max_{name}", f"center_{name}_px")
        )
        spans.append((axis, low - axis.spacing_mm / 2, high + axis.spacing_mm / 2, middle))
    for axis, low, high, middle in spans:
        if not axis.lower_mm[0] <= middle <= axis.upper_mm[-1]:
            return 0.0
        common = min(high, axis.upper_mm[-1]) - max(low, axis.lower_mm[0])
        share *= max(0.0, common) / (high - low)
    return share
