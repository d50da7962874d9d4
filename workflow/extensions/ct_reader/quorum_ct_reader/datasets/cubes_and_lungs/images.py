"""List cubes and scans with LUNA16's marks, and read them."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.chest.rating_scales import texture_name
from quorum.core.arrays import FloatArray
from quorum.core.errors import DropReason, InputError
from quorum.core.tables import read_table
from quorum.data.datasets import IS_CUBE, MIN_READERS, ONLY_TRAINED
from quorum.data.datasets._nodule_boxes import NoduleBoxes
from quorum.data.datasets.lidc_scans.labels import balls_on_grid
from quorum.data.datasets.lidc_scans.recipe import Ball, ScanRecipe
from quorum.data.datasets.lidc_scans.scans import LungScan, read_lung_scan
from quorum.data.datasets.luna16.tables import UNKNOWN_DIAMETER_MM, Luna16Reference, balls_of
from quorum.data.datasets.node21.cubes import open_cube
from quorum.data.download.node21 import series_of
from quorum.data.samples.grid import FOREGROUND_LOCATIONS
from quorum.data.samples.sample import ListedSample, Sample
from quorum.images.geometry import near_boxes
from quorum.images.limits import BadFile
from quorum.images.scans import ScanIndex, read_cube
from quorum.images.volume_files import read_volume_header

# ASSUME: false positives arise where tissue meets air, at vessels, bronchi and the pleura. Crops of
# whole lungs are sampled around 1000 such voxels (choice).
_EDGE_HU = (-600, -200)
_NUM_LOCATIONS = 1000
# ASSUME: large lesions aren't round. With this margin, their rims aren't learned as normal lung.
_LARGE_MM = 15.0
_LARGE_MARGIN_VOX = 8


@dataclass(frozen=True)
class MarkedImage(ScanRecipe):
    """A cube or a scan with its marks. A mark is x, y, z (LPS) and a diameter [mm].

    Attributes:
        ignored: The marks that are neither learned nor counted.
        is_complete: Whether radiologists looked for all nodules in it.
        nodule: The nodule of a cube; None for a scan.
        texture: The mean rating of that nodule's texture.
    """

    ignored: list[list[float]]
    is_complete: bool = True
    nodule: list[float] | None = None
    texture: float | None = None


def with_marks(
    scan: ListedSample, reference: Luna16Reference, ignore_regions: Sequence[Ball]
) -> ListedSample:
    """Return a scan with LUNA16's marks in its recipe or, outside LUNA16, the regions to ignore."""
    path = scan.recipe_as(ScanRecipe).path
    if scan.sample_id in reference.series_uids:
        recipe = MarkedImage(path, _all_marks(scan.sample_id, reference).tolist())
        return replace(scan, recipe=recipe, strata="scored scan")
    recipe = MarkedImage(path, [list(region) for region in ignore_regions], is_complete=False)
    return replace(scan, recipe=recipe, strata="other scan")


def list_cubes(folder: Path, reference: Luna16Reference, nodules: Path) -> list[ListedSample]:
    """Return a sample for each cube below a folder, with the nodule nearest to its middle.

    Args:
        folder: The cubes, named as NODE21 names them.
        reference: LUNA16's marks.
        nodules: Table `nodules`, for patients and textures.

    Raises:
        InputError: If the folder has no cube.
    """
    rated = read_table(nodules, "nodules")
    rated = rated[rated["series_uid"].isin(reference.nodules["seriesuid"])]
    cubes = [
        _list_cube(path, reference, rows)
        for uid, rows in rated.groupby("series_uid")
        for path in sorted(folder.glob(f"{uid}_dcm_*.mha"))
    ]
    if not cubes:
        raise InputError(
            f"{folder} has no cube (a small CT crop around a nodule)",
            "the .mha files of the data set NODE21",
            "set source.cubes in your config file to the folder with those files",
        )
    return cubes


def read_marked(listed: ListedSample, images: ScanIndex, spacing_mm: float) -> Sample:
    """Return the sample of a `MarkedImage`.

    Raises:
        Dropped: If the file is unusable, or a scan shows no lungs.
    """
    recipe = listed.recipe_as(MarkedImage)
    if recipe.nodule:
        scan = _read_cube(recipe.path, recipe.nodule, recipe.texture)
    else:
        scan = read_lung_scan(recipe.path, images, spacing_mm)
    ignored = balls_on_grid(recipe.ignored, scan.geometry)
    is_ignored = near_boxes(ignored.nodules, scan.coverage.shape, margin_vox=0)
    if not recipe.nodule:
        is_large = [diameter_mm >= _LARGE_MM for *_, diameter_mm in recipe.ignored]
        is_ignored |= near_boxes(ignored.nodules[is_large], is_ignored.shape, _LARGE_MARGIN_VOX)
        # With no reader, they are neither targets nor false positives.
        scan = replace(scan, nodules=ignored._replace(marked_by=np.zeros(len(recipe.ignored))))

    sample = replace(scan, coverage=scan.coverage & ~is_ignored).as_sample(listed)
    labels = {
        **sample.labels,
        IS_CUBE.name: bool(recipe.nodule),
        ONLY_TRAINED.name: not recipe.is_complete,
        FOREGROUND_LOCATIONS.name: scan.nodules.nodules
        if recipe.nodule
        else _locations_at_edges(scan),
    }
    return replace(sample, labels=labels)


def _list_cube(path: Path, reference: Luna16Reference, rated: pd.DataFrame) -> ListedSample:
    sample = ListedSample(path.stem, rated["patient_id"].iloc[0])
    try:
        cube = read_volume_header(path)
    except BadFile as error:
        return replace(sample, dropped=DropReason(error.reason, error.detail))
    uid = series_of(path.name)
    half_sides_vox = (np.array(cube.shape) - 1) / 2
    balls = balls_of(uid, reference.nodules)
    nearest = np.linalg.norm(balls[:, :3] - cube.index_to_lps(half_sides_vox), axis=1).argmin()
    nodule = balls[nearest]
    if (np.abs(cube.lps_to_index(nodule[:3]) - half_sides_vox) > half_sides_vox).any():
        return replace(
            sample,
            dropped=DropReason(
                "no nodule", "this CT crop contains none of the nodules that LUNA16 annotates"
            ),
        )
    texture = _texture(nodule, rated)
    others = np.delete(_all_marks(uid, reference), nearest, axis=0)
    recipe = MarkedImage(path, others.tolist(), nodule=nodule.tolist(), texture=texture)
    return replace(sample, recipe=recipe, strata=texture_name(texture))


def _all_marks(series_uid: str, reference: Luna16Reference) -> FloatArray:
    """Return a series' nodules, and then its excluded findings: (n, 4)."""
    excluded = balls_of(series_uid, reference.excluded).copy()
    excluded[excluded[:, 3] < 0, 3] = UNKNOWN_DIAMETER_MM
    return np.concatenate([balls_of(series_uid, reference.nodules), excluded])


def _texture(ball: FloatArray, rated: pd.DataFrame) -> float:
    """Return the mean texture of the series' nodule that is most like a ball in level and size."""
    _, _, z_mm, diameter_mm = ball
    num_readers = rated["num_annotations"]
    rated = rated[num_readers >= min(MIN_READERS, num_readers.max())]
    diameters_mm = np.cbrt(6 * rated["volume_mm3"].to_numpy(float) / np.pi)
    mismatch_mm = np.hypot(rated["center_z_mm"].to_numpy(float) - z_mm, diameters_mm - diameter_mm)
    return float(np.mean(rated["texture_values"].iloc[mismatch_mm.argmin()]))


def _read_cube(path: Path, nodule: list[float], texture: float | None) -> LungScan:
    """Return a cube as a small scan, all of which is searched."""
    cube = open_cube(path)
    grid = cube.geometry.canonical()
    image_hu, coverage = read_cube(cube, grid)
    boxes = NoduleBoxes.without_readers(balls_on_grid([nodule], grid).nodules, texture or np.nan)
    return LungScan(image_hu, coverage > 0, coverage > 0, grid, boxes, repairs=None)


def _locations_at_edges(scan: LungScan) -> FloatArray:
    """Return boxes (n, 6) of single voxels in the lungs where tissue meets air."""
    low_hu, high_hu = _EDGE_HU
    voxels = np.argwhere(scan.lungs & (scan.image_hu > low_hu) & (scan.image_hu < high_hu))
    chosen = np.random.default_rng(0).choice(voxels, _NUM_LOCATIONS)
    return np.hstack([chosen, chosen + 1]).astype(float)
