"""List LUNA16's scans with their findings, and read their lungs."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from quorum.chest.lungs import read_lungs
from quorum.chest.series.opening import open_series
from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped, InputError
from quorum.data.datasets._nodule_boxes import SPACING_MM
from quorum.data.datasets.lidc_scans.labels import balls_on_grid
from quorum.data.datasets.lidc_scans.scans import LungScan
from quorum.data.datasets.luna16.tables import balls_of, read_reference
from quorum.data.samples.sample import ListedSample


@dataclass(frozen=True)
class Luna16Recipe:
    """A scan's .mhd file, and its findings, each as x, y, z (LPS) and diameter [mm].

    Attributes:
        path: The file.
        nodules: Those of the reference.
        doubtful: The nodules of 3 mm or more that fewer than three readers marked.
    """

    path: Path
    nodules: list[list[float]]
    doubtful: list[list[float]]


def list_scans(root: Path) -> list[ListedSample]:
    """Return a sample for each scan of seriesuids.csv, with its subset as its fold.

    Raises:
        InputError: If a table is missing, or the subsets don't hold exactly these scans.
    """
    reference = read_reference(root)
    paths = sorted(root.glob("**/subset[0-9]/*.mhd"))
    if sorted(path.stem for path in paths) != sorted(reference.series_uids):
        raise InputError(
            "your copy of LUNA16 is incomplete or has extra files: the folders subset0 to subset9 "
            f"in {root} hold {len(paths)} scans",
            f"the {len(reference.series_uids)} scans that seriesuids.csv lists, each once",
            "download all ten subsets of LUNA16, unpack them into that folder, and remove any "
            "other scans from them",
        )
    samples = []
    for path in paths:
        nodules = balls_of(path.stem, reference.nodules)
        doubtful = _other_nodules(balls_of(path.stem, reference.excluded), nodules)
        sample = ListedSample(
            sample_id=path.stem,
            patient_id=path.stem,
            recipe=Luna16Recipe(path, nodules.tolist(), doubtful.tolist()),
            published_part=path.parent.name.replace("subset", "fold"),
        )
        samples.append(sample)
    return samples


def read_scan(recipe: Luna16Recipe) -> LungScan:
    """Return a scan's lungs and nodules. Doubtful nodules are neither learned nor counted.

    Raises:
        Dropped: If the file is unusable, or shows no lungs.
    """
    try:
        scan = open_series(recipe.path)
        image_hu, lungs, coverage, grid = read_lungs(scan, SPACING_MM)
    except InputError as error:
        raise Dropped("no usable scan", str(error)) from error

    nodules = balls_on_grid(recipe.nodules, grid)
    doubtful = balls_on_grid(recipe.doubtful, grid)
    # The table doesn't say how many readers marked them. 0 is below `MIN_READERS`, so they are
    # neither targets nor false positives.
    doubtful = doubtful._replace(marked_by=np.zeros(len(recipe.doubtful)))
    is_ignored = doubtful.surroundings(coverage.shape) & ~nodules.surroundings(coverage.shape)
    all_nodules = nodules.followed_by(doubtful)
    return LungScan(image_hu, lungs, coverage & ~is_ignored, grid, all_nodules, scan.repairs)


def _other_nodules(excluded: FloatArray, reference: FloatArray) -> FloatArray:
    """Return the excluded findings that have a size and are in no nodule of the reference.

    Both arguments and the result are as `balls_of` returns them.
    """
    distances_mm = np.linalg.norm(excluded[:, None, :3] - reference[:, :3], axis=-1)
    reference_radii_mm = reference[:, 3] / 2
    is_in_reference = (distances_mm < reference_radii_mm).any(axis=1)
    # The table has a diameter of -1 where it is unknown.
    has_size = excluded[:, 3] > 0
    others: FloatArray = excluded[has_size & ~is_in_reference]
    return others
