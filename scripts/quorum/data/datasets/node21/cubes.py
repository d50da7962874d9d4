"""Find each nodule's cube, and read it with the readers' masks."""

import math
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.config.samples import SamplesConfig
from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped, DropReason
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from quorum.data.datasets import MIN_READERS
from quorum.data.datasets.lidc.cubes import annotate_nodule
from quorum.data.datasets.lidc.marks import z_by_series
from quorum.data.datasets.lidc.nodules import Nodule
from quorum.data.datasets.node21.placement import EquivalentSphere, find_origin, mean_centroid
from quorum.data.download.node21 import series_of
from quorum.data.samples.lesion import AnnotatedLesion, cube_grid
from quorum.data.samples.sample import ListedSample
from quorum.images.contours import SliceContour, contours_by_annotation
from quorum.images.geometry import Geometry, GridAxis
from quorum.images.limits import BadFile
from quorum.images.padding import whole_hu
from quorum.images.scans import Raster, Scan
from quorum.images.volume_files import read_volume_header, read_voxels

LUNA16_NODULES = CONFIG / "node21" / "luna16_nodules.csv"

_NO_CUBE = "no cube"
_SLICE_SIDE_PX = 512
# ASSUME: a cube is a nodule's own if their centres are this near along each axis. They differ
# for irregular nodules, and where the scan ends within the cube (choice).
_MAX_OFF_CENTER_MM = 8.0


@dataclass(frozen=True)
class SeriesGrid:
    """The pixels that readers drew on, in plain values.

    Attributes:
        origin_mm: x and y (LPS) of the first pixel.
        direction: (3, 3), as in `Geometry`. In some series, x and y run backwards.
        pixel_mm: The side of a pixel.
        slice_z_mm: The z of all slices, ascending.
    """

    origin_mm: list[float]
    direction: list[list[float]]
    pixel_mm: float
    slice_z_mm: list[float]

    @property
    def raster(self) -> Raster:
        """The same, to convert pixels to LPS."""
        in_plane = GridAxis.regular(_SLICE_SIDE_PX, self.pixel_mm)
        axes = (GridAxis.uneven(self.slice_z_mm), in_plane, in_plane)
        return Raster(Geometry(axes, np.array([*self.origin_mm, 0]), np.array(self.direction)))


class PlacedSeries(NamedTuple):
    """A series whose origin is known, and the geometry of each of its cubes."""

    grid: SeriesGrid
    cubes: dict[Path, Geometry]


@dataclass(frozen=True)
class NoduleInCube(Nodule):
    """A nodule, the file of its cube, and where its contours' pixels are."""

    path: str
    series_grid: SeriesGrid


def with_cubes(
    samples: Sequence[ListedSample], tables: Mapping[str, Path], folder: Path
) -> list[ListedSample]:
    """Return LIDC-IDRI's listed nodules, each with a `NoduleInCube` as its recipe, or dropped."""
    placed = place_series(tables, folder, {sample.series_uids[0] for sample in samples})
    return [_with_cube(sample, placed[sample.series_uids[0]]) for sample in samples]


def place_series(
    tables: Mapping[str, Path], folder: Path, series_uids: Collection[str]
) -> dict[str, PlacedSeries | DropReason]:
    """Return where the pixels and cubes of each series are, or why that is unknown.

    Args:
        tables: The files of the tables `series`, `slices` and `contours`, and of `all_nodules`, so
            that the result doesn't depend on which nodules a study selects.
        folder: The cubes are anywhere below it. Only the headers of these series' cubes are read.
        series_uids: The series.
    """
    paths = defaultdict(list)
    for path in sorted(folder.rglob("*_dcm_*.mha")):
        paths[series_of(path.name)].append(path)
    published = defaultdict(list)
    for uid, *ball in pd.read_csv(LUNA16_NODULES).itertuples(index=False):
        published[uid].append(EquivalentSphere(*ball))
    pixel_mm = read_table(tables["series"], "series").set_index("series_uid")["pixel_spacing_mm"]
    slice_z_mm = z_by_series(read_table(tables["slices"], "slices"))
    nodules = read_table(tables["all_nodules"], "nodules")
    nodules = nodules[nodules["series_uid"].isin(series_uids)]
    nodules = nodules[nodules["num_annotations"] >= MIN_READERS]
    contours = read_table(tables["contours"], "contours")
    contours_of = contours_by_annotation(contours, nodules["annotation_ids"].explode())

    def place(uid: str) -> PlacedSeries:
        if uid not in published:
            raise Dropped(
                "not in LUNA16",
                "ready-made nodule crops exist only for the scans of the LUNA16 challenge; this "
                "scan has thick or uneven slices, or no nodule that three radiologists marked",
            )
        if uid not in paths:
            raise Dropped(
                _NO_CUBE,
                "the folder of ready-made nodule crops (NODE21's cubes) has none from this "
                "nodule's CT series",
            )
        cubes = {path: read_volume_header(path) for path in paths[uid]}
        cube = cubes[paths[uid][0]]
        z_mm = np.unique(slice_z_mm[uid]).tolist()
        grid = SeriesGrid([0, 0], cube.direction.tolist(), float(pixel_mm[uid]), z_mm)
        annotated = _balls(nodules[nodules["series_uid"] == uid], contours_of, grid.raster)
        origin_mm = find_origin(published[uid], annotated, cube.origin_lps_mm[:2])
        return PlacedSeries(replace(grid, origin_mm=origin_mm.tolist()), cubes)

    outcomes: dict[str, PlacedSeries | DropReason] = {}
    for uid in series_uids:
        try:
            outcomes[uid] = place(uid)
        except (Dropped, BadFile) as error:
            outcomes[uid] = DropReason(error.reason, error.detail)
    return outcomes


def open_cube(path: Path) -> Scan:
    """Return a cube as a scan in memory.

    Raises:
        Dropped: If the file is damaged.
    """
    try:
        voxels, geometry = read_voxels(path)
    except BadFile as error:
        raise Dropped(error.reason, f"{path.name}: {error.detail}") from error
    uid = series_of(path.name)
    row = {"kind": "volume", "data_kind": "scan", "series_uid": uid, "images_uid": uid}
    rows = pd.DataFrame([row]).assign(latent=None)
    return Scan(Raster(geometry), rows, voxels=whole_hu(voxels[0]))


def read_nodule(nodule: NoduleInCube, grid: SamplesConfig) -> AnnotatedLesion:
    """Return a nodule in its published cube. It counts as truncated if a reader drew beyond that.

    Raises:
        Dropped: As `open_cube` and `annotate_nodule` do.
    """
    cube = open_cube(Path(nodule.path))
    lesion = annotate_nodule(nodule, cube, grid, drawn_on=nodule.series_grid.raster)
    center_lps_mm = _align_voxels(lesion.center_lps_mm, cube.geometry, grid)
    return replace(lesion, center_lps_mm=center_lps_mm, is_scan_cropped=True)


def _balls(
    nodules: pd.DataFrame, contours_of: Mapping[str, Sequence[SliceContour]], raster: Raster
) -> list[EquivalentSphere]:
    """Return the rows of a table `nodules` as LUNA16 would describe them."""
    balls = []
    for nodule in nodules.itertuples():
        column, row, z_mm = mean_centroid([contours_of[name] for name in nodule.annotation_ids])
        x_mm, y_mm, _ = raster.center_lps_mm(row, column, z_mm)
        balls.append(EquivalentSphere(x_mm, y_mm, z_mm, math.cbrt(6 * nodule.volume_mm3 / math.pi)))
    return balls


def _with_cube(sample: ListedSample, series: PlacedSeries | DropReason) -> ListedSample:
    if isinstance(series, DropReason):
        return replace(sample, dropped=series)
    nodule = sample.recipe_as(Nodule)
    center_lps_mm = nodule.center_lps_mm(series.grid.raster)

    def off_center_mm(path: Path) -> float:
        cube = series.cubes[path]
        middle_lps_mm = cube.index_to_lps((np.array(cube.shape) - 1) / 2)
        return float(np.abs(center_lps_mm - middle_lps_mm).max())

    path = min(series.cubes, key=off_center_mm)
    if off_center_mm(path) > _MAX_OFF_CENTER_MM:
        detail = (
            "no ready-made crop (NODE21's cubes) is centred on this nodule; the centre of the "
            f"nearest one is {off_center_mm(path):.0f} mm away"
        )
        return replace(sample, dropped=DropReason(_NO_CUBE, detail))
    recipe = NoduleInCube(**vars(nodule), path=str(path), series_grid=series.grid)
    return replace(sample, recipe=recipe)


def _align_voxels(center_lps_mm: FloatArray, cube: Geometry, grid: SamplesConfig) -> FloatArray:
    """Move a sample's centre by up to half a voxel, so that its voxels are the cube's own.

    The cube has been interpolated once already. A second time would blur it.
    """
    shape_vox, spacing_mm = cube_grid(grid)
    half_extent_vox = (np.array(shape_vox) - 1) / 2 * spacing_mm / np.array(cube.spacing_mm)
    first_voxel = np.rint(cube.lps_to_index(center_lps_mm) - half_extent_vox)
    return cube.index_to_lps(first_voxel + half_extent_vox)
