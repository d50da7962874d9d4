"""Read the image into which a case's image is to be turned, and describe a folder's targets."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.cases.case import FolderCase
from quorum.cases.grids import by_same_form
from quorum.cases.reading import CaseImage, read_channels
from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.images.geometry import Geometry
from quorum.images.orientation import Orientation, orientation_to
from quorum.images.usable_files import require_same_grid

OTHER_GRID = "target on another grid"

# ASSUME: after a blur of this width, an image with noise, streaks or another kernel differs from
# its target by less than this share of the target's standard deviation. Another sequence differs
# by more (choice).
COARSE_SIGMA_PX = 4
MAX_COARSE_ERROR = 0.1


def read_target(case: FolderCase, root: Path, grid: Geometry) -> CaseImage:
    """Return a case's target, with its axes in the order and direction of the image's `grid`.

    Raises:
        Dropped: If it is unusable, or its voxels aren't those of the image.
    """
    target = read_channels(case.target_case, root)
    orientation = orientation_on_grid(case, target.geometry, grid)
    return CaseImage(orientation.apply(target.values), orientation.apply(target.coverage), grid)


def orientation_on_grid(case: FolderCase, target: Geometry, grid: Geometry) -> Orientation:
    """Return how to reorient a case's target so that it lies on the image's `grid`.

    A target is never resampled, since that would blur what a network is to learn.

    Raises:
        Dropped: If its voxels aren't those of the image.
    """
    target = by_same_form(target, grid)
    orientation = orientation_to(target, grid)
    name = "the target" if case.is_series else f"the target {case.target_case.images[0]}"
    try:
        require_same_grid(name, orientation.apply_to_geometry(target), "its image", grid)
    except Dropped as fault:
        raise Dropped(OTHER_GRID, fault.detail) from None
    return orientation


def have_same_contrast(cases: Sequence[FolderCase], root: Path) -> bool:
    """Return whether most of some images differ from their targets only in fine detail."""
    return bool(np.median([_coarse_error(case, root) for case in cases]) < MAX_COARSE_ERROR)


def exposed_scales(image_scales: Array, exposures: Sequence[tuple[float, float]]) -> Array:
    """Return the offsets and gains (channel, 2) that store a target of another `Exposure`."""
    offsets, gains = image_scales.T
    exposure_gains, exposure_offsets = np.transpose(exposures)
    return np.column_stack([exposure_gains * offsets + exposure_offsets, gains / exposure_gains])


def with_target_facts(case: FolderCase, **facts: object) -> FolderCase:
    """Return a case with some fields of its `target_image` replaced."""
    assert case.target_image
    return replace(case, target_image=replace(case.target_image, **facts))  # type: ignore[arg-type]


def _coarse_error(case: FolderCase, root: Path) -> float:
    """Return the blurred difference in the middle slice, relative to the target's contrast."""
    image = read_channels(case, root)
    target = read_target(case, root, image.geometry)
    if len(image.values) != len(target.values):
        return np.inf
    middle = image.geometry.shape[0] // 2
    counts = image.coverage[middle] & target.coverage[middle]
    wanted = target.values[:, middle].astype(np.float32)
    difference = np.where(counts, image.values[:, middle] - wanted, 0)
    coarse = scipy.ndimage.gaussian_filter(difference, COARSE_SIGMA_PX, axes=(1, 2))
    contrast = wanted[:, counts].std() if counts.any() else 0
    return float(np.sqrt(np.mean(coarse**2)) / contrast) if contrast else np.inf
