"""Segment a lesion at a point with an ensemble: in a study's cubes, and in new scans."""

import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry, cube_geometry
from quorum.inference.description import PointSegmenterDescription
from quorum.inference.networks import Networks, require_finite
from quorum.inference.point_postprocessing import (
    PointRule,
    joint_rule,
)
from quorum.metrics.overlap import dice


class PointMask(NamedTuple):
    """An ensemble's result in the crop around one point."""

    mask: BoolArray
    """After post-processing: (z, y, x)."""
    probability: FloatArray
    """The runs' mean, which post-processing leaves as it is: (z, y, x)."""
    dice_between_runs: float | None
    """None for a single run."""


class PointSegmenter(NamedTuple):
    """An ensemble that learned from cubes. Each of its networks averages over its own flips."""

    model: PointSegmenterDescription
    networks: Networks

    def segment(self, crops: FloatArray, points: Array) -> Iterator[PointMask]:
        """Yield the result in each crop.

        Args:
            crops: Of `NetworkImage.crop`, (n, channel, z, y, x).
            points: Fractional indices (z, y, x) in them, (n, 3).

        Raises:
            InputError: If a network's output isn't a probability.
        """
        networks = self.networks
        for first in range(0, len(crops), networks.batch_size):
            outputs = networks.predict(crops[first : first + networks.batch_size])
            by_crop = np.concatenate(list(map(networks.backend.to_numpy, outputs)), axis=1)
            for row, by_run in enumerate(by_crop, start=first):
                image = np.interp(crops[row, 0], self.model.intensity_window, (-1, 1))
                yield combine_runs(by_run, self.model.rules, image, points[row])


def crop_at(
    scan: Geometry, point_lps_mm: ArrayLike, crop_vox: Sequence[int], spacing_mm: float
) -> tuple[Geometry, IntArray]:
    """Return the grid of the crop around a point, and the voxel (z, y, x) that the point is on.

    As in training, that is the centre of the next cube with odd sides.
    """
    point = np.array(crop_vox) // 2
    odd_vox = (2 * point + 1).tolist()
    cube = cube_geometry(scan, point_lps_mm, shape=odd_vox, spacing_mm=spacing_mm)
    return cube.continued((0, 0, 0), crop_vox), point


def combine_runs(
    by_run: FloatArray, rules: Sequence[PointRule], image: FloatArray, point: FloatArray
) -> PointMask:
    """Return the runs' mean probability, and its mask by their `joint_rule`.

    Args:
        by_run: Their probabilities in a crop, (run, z, y, x).
        rules: Each run's own.
        image: The crop (z, y, x), from -1 to 1.
        point: Fractional indices (z, y, x) in it.

    Raises:
        InputError: If a probability is nan.
    """
    require_finite(by_run)
    joint = joint_rule(rules)
    mean = by_run.mean(0, dtype=np.float64).astype(np.float32)
    mask = joint.mask(joint.refine(mean, image), point)
    if len(rules) == 1:
        return PointMask(mask, mean, None)
    masks = [rule.mask(values, point) for values, rule in zip(by_run, rules, strict=True)]
    return PointMask(mask, mean, dice_between_runs(masks))


def dice_between_runs(masks: Sequence[BoolArray]) -> float | None:
    """Return the mean Dice of all pairs of masks; None for one. Two empty masks agree fully.

    Source: Roy 2019, Bayesian QuickNAT (arXiv 1811.09800); Zenk 2025 (arXiv 2406.03323).
    """
    values = [dice(first, second, if_empty=1) for first, second in itertools.combinations(masks, 2)]
    return round(float(np.mean(values)), 3) if values else None
