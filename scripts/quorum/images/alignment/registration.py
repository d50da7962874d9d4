"""Register two images stage by stage, and refuse a result that can't be trusted."""

import itertools
import math
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.images.alignment.deformable import Deformation, Guide, deform
from quorum.images.alignment.linear import MIN_OVERLAP, LinearRegistration, as_transform
from quorum.images.alignment.planes import flattening, moved
from quorum.images.alignment.similarity import Similarity, similarity
from quorum.images.alignment.volumes import Volume, limited_grid, normalized, voxel_size_mm
from quorum.images.geometry import Geometry
from quorum.images.resampling import resample_all

Method: TypeAlias = Literal["rigid", "affine", "deformable"]

_MAX_VOXELS = 2_500_000
"""Larger images are compared on a coarser grid."""
_MIN_LENGTH_VOX = 8
# ASSUME: images that share less than 5 % of their information after alignment don't show the same
# thing (choice).
_MIN_MUTUAL_INFORMATION = 0.05
# ASSUME: before a deformation, a linear transform that gains less than 10 % only fits the local
# motion, and would blur thick slices (choice).
_MIN_LINEAR_GAIN = 1.1
_NUM_PROBES_PER_AXIS = 8


class Stage(NamedTuple):
    """A result on the way, and how well the images match after it.

    Attributes:
        name: `none` for the images as their headers place them, or else the kind of transform.
        matrix: (4, 4), its linear part.
        deformation: What is applied to a fixed point before the matrix, if anything.
    """

    name: Literal["none"] | Method
    similarity: Similarity
    matrix: FloatArray
    deformation: Deformation | None = None

    @property
    def transform(self) -> sitk.Transform:
        """Takes a point of the fixed image to the same anatomy in the moving one, in LPS [mm]."""
        linear = as_transform(self.matrix)
        return self.deformation.followed_by(linear) if self.deformation else linear

    @property
    def folded_share(self) -> float:
        """The share of the fixed image in which the transform turns space inside out."""
        if self.deformation is None:
            return 0.0
        return float(np.mean(self.deformation.jacobian_determinants() <= 0))


@dataclass(frozen=True)
class Registration:
    """The result of `register`.

    Attributes:
        before: The images as their headers place them.
        after: The last stage that improved the match; `before` if they were aligned already.
    """

    before: Stage
    after: Stage


def register(
    fixed: Volume,
    moving: Volume,
    method: Method = "deformable",
    *,
    guide: Guide | None = None,
    trusts_positions: bool = True,
) -> Registration:
    """Find the transform that aligns a moving image with a fixed one. Their modalities may differ.

    Each method starts from the result of the one before it: rigid, affine, deformable.

    Args:
        fixed: A volume or a 2D image, in any unit.
        moving: Another of the same kind.
        method: The most flexible kind of transform.
        guide: Masks of both images, which guide a deformation.
        trusts_positions: Whether images that their headers place apart show different regions.

    Raises:
        InputError: If an image is blank or too small, the images don't overlap or have nothing in
            common, or they would match worse than before.
    """
    _check_shapes(fixed.geometry, moving.geometry)
    pair = _ImagePair(_prepared(fixed, "fixed"), _prepared(moving, "moving"))
    before = pair.stage("none", np.eye(4))
    if trusts_positions and before.similarity.overlap < MIN_OVERLAP:
        raise InputError(
            f"the images don't overlap: by their headers, {before.similarity.overlap:.0%} of the "
            "smaller one lies in the other",
            "two images of the same region",
            "check that you named the right files; if they do show the same region, but come from "
            "different scanners or sessions, add --ignore-positions",
        )

    linear = LinearRegistration(*pair.flat_images)
    rigid_matrix = linear.rigid()
    stages = [pair.stage("rigid", rigid_matrix)]
    if method != "rigid":
        stages.append(pair.stage("affine", linear.affine(rigid_matrix)))
    result = max(stages, key=_score)
    _require_common_content(max(before, result, key=_score))
    if method == "deformable":
        start = result if _score(result) > _MIN_LINEAR_GAIN * _score(before) else before
        deformed = pair.deformed(start, guide)
        # Masks know better than the images' values where the structures belong.
        is_guided_well = guide is not None and _score(deformed) > _score(before)
        result = deformed if is_guided_well else max(result, deformed, key=_score)

    if _score(result) > _score(before):
        return Registration(before, result)
    if mean_distance_mm(before, result, fixed.geometry) < voxel_size_mm(pair.fixed.geometry):
        return Registration(before, before)
    raise InputError(
        "the registration is refused, because it is worse than none: the images' mutual "
        f"information would fall from {_score(before):.3f} to {_score(result):.3f}",
        "a better match than before",
        "use the images as they are if they are aligned already, or else crop both to the region "
        "that they have in common",
    )


def mean_distance_mm(first: Stage, second: Stage, grid: Geometry) -> float:
    """Return how far apart two stages take the points of the fixed image's grid, on average."""
    shares = (np.arange(_NUM_PROBES_PER_AXIS) + 0.5) / _NUM_PROBES_PER_AXIS
    indices = itertools.product(*(np.unique(shares * (length - 1)) for length in grid.shape))
    points_mm = [grid.index_to_lps(index).tolist() for index in indices]
    ends_mm = [map(stage.transform.TransformPoint, points_mm) for stage in (first, second)]
    return float(np.mean(list(map(math.dist, *ends_mm))))


class _ImagePair:
    """Two `_prepared` images, and the stages of their registration."""

    def __init__(self, fixed: Volume, moving: Volume) -> None:
        self.fixed = fixed
        self._moving = moving
        self._flatten_fixed = flattening(fixed.geometry, fixed.geometry)
        self._flatten_moving = flattening(moving.geometry, fixed.geometry)
        self.flat_images = (
            Volume(fixed.values, moved(fixed.geometry, self._flatten_fixed)),
            Volume(moving.values, moved(moving.geometry, self._flatten_moving)),
        )

    def stage(self, name: Literal["none", "rigid", "affine"], flat_matrix: FloatArray) -> Stage:
        """Return the stage of a matrix between the `flat_images`."""
        matrix = np.linalg.inv(self._flatten_moving) @ flat_matrix @ self._flatten_fixed
        return Stage(name, similarity(self.fixed, self._moving, as_transform(matrix)), matrix)

    def deformed(self, start: Stage, guide: Guide | None) -> Stage:
        """Return a linear stage with a deformation added."""
        linear = start.transform
        deformation = deform(self.fixed, self._moving, linear, self.fixed.geometry, guide)
        match = similarity(self.fixed, self._moving, deformation.followed_by(linear))
        return Stage("deformable", match, start.matrix, deformation)


def _score(stage: Stage) -> float:
    match = stage.similarity
    return match.mutual_information if match.overlap >= MIN_OVERLAP else 0.0


def _check_shapes(fixed: Geometry, moving: Geometry) -> None:
    if (fixed.shape[0] == 1) != (moving.shape[0] == 1):
        raise InputError(
            "one of the images is a volume, and the other a 2D image",
            "two volumes, or two 2D images",
            "save the matching slice of the volume as a 2D image, and register that",
        )
    for role, geometry in (("fixed", fixed), ("moving", moving)):
        _, height, width = geometry.shape
        if min(height, width) < _MIN_LENGTH_VOX:
            raise InputError(
                f"the {role} image's slices have only {width} x {height} pixels",
                f"at least {_MIN_LENGTH_VOX} along each side",
                "use a larger part of the image, or save a 2D image with its single slice along z",
            )


def _prepared(image: Volume, role: str) -> Volume:
    """Return an image with values from 0 to 1, and not too many of them."""
    image = normalized(image)
    if not image.values.any():
        raise InputError(
            f"the {role} image is blank: nearly all of its voxels have the same value",
            "an image that shows something",
            "check that you named the right file",
        )
    grid = limited_grid(image.geometry, _MAX_VOXELS)
    return image if grid is image.geometry else Volume(resample_all(*image, grid), grid)


def _require_common_content(stage: Stage) -> None:
    if _score(stage) < _MIN_MUTUAL_INFORMATION:
        raise InputError(
            "the images don't seem to show the same thing: in the best position that was found, "
            f"their mutual information is only {_score(stage):.3f}",
            f"at least {_MIN_MUTUAL_INFORMATION}",
            "check that you named the right files, and that they state the true voxel size",
        )
