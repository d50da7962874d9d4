"""Register two images stage by stage, and refuse a result that can't be trusted."""

import functools
import itertools
import math
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.images.alignment.backgrounds import Scene
from quorum.images.alignment.deformable import Deformation, Guide, deform
from quorum.images.alignment.fit import (
    InnerCorrelations,
    bent_fit_of,
    edge_correlation,
    fit_beyond_chance,
    fit_of,
    inner_correlations,
)
from quorum.images.alignment.linear import refined
from quorum.images.alignment.matrices import as_transform, without_zoom, zoom_of
from quorum.images.alignment.plane_search import plausible_zooms
from quorum.images.alignment.planes import flattening, moved
from quorum.images.alignment.refusals import find_refusal, find_zoom_refusal, min_fit
from quorum.images.alignment.similarity import Similarity, similarity
from quorum.images.alignment.starts import best_start
from quorum.images.alignment.volumes import Volume, limited_grid, normalized
from quorum.images.geometry import Geometry
from quorum.images.resampling import resample_all

Method: TypeAlias = Literal["rigid", "affine", "deformable"]

_MAX_VOXELS = 2_500_000
"""Larger images are compared on a coarser grid."""
_MIN_LENGTH_VOX = 8
_MIN_OVERLAP = 0.1
"""The share of the smaller image that must lie in the other."""
# ASSUME: before a deformation, a linear transform that gains less than 10 % only fits the local
# motion, and would blur thick slices (choice).
_MIN_LINEAR_GAIN = 1.1
# ASSUME: a stage that loses more than a tenth of the edges' correlation has gone astray (choice).
_MIN_KEPT_CORRELATION = 0.9
# ASSUME: between modalities, a deformation that adds less than 3 % to the edges' correlation hasn't
# found any motion (chosen on simulated heads).
_MIN_EDGE_GAIN = 1.03
# ASSUME: a weak fit is true if it is one of details, in 2D, or if a deformation adds this much to
# that of volumes (chosen on the tuning half of bench_registration_refusals.py).
_MIN_WEAK_FIT = 0.05
_MIN_GAIN_OF_BENDING = 0.12
_SAME_MODALITY_CORRELATION = 0.7
_MIN_GAIN_OF_OUTLINES = 0.01
_SAME_PATIENT_FIT = 0.45
# ASSUME: an alignment is clearly better than the scanner's if its fit is higher by this much
# (choice).
_MIN_GAIN_OVER_SCANNER = 0.05
_MAX_TRIAL_VOXELS = 20_000
_ALIGNED_CORRELATION = 0.85
"""Volumes whose inner edges correlate so well need only a deformation."""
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
        return _as_transform(self.matrix, self.deformation)

    @property
    def folded_share(self) -> float:
        """The share of the fixed image in which the transform turns space inside out."""
        if self.deformation is None:
            return 0.0
        return float(np.mean(self.deformation.jacobian_determinants() <= 0))

    def in_coordinates(self, of_fixed: FloatArray, of_moving: FloatArray) -> Stage:
        """Return the same stage after a matrix (4, 4) has changed each image's coordinates."""
        return self._replace(
            matrix=of_moving @ self.matrix @ np.linalg.inv(of_fixed),
            deformation=self.deformation and self.deformation.in_coordinates(of_fixed),
        )


@dataclass(frozen=True)
class Registration:
    """The result of `register`.

    Attributes:
        before: The images as their headers place them.
        after: The last stage that improved the match; `before` if they were aligned already.
        fit: By how much the linear alignment leads the best false one; see `fit.fit_of`.
        keeps_scanner_position: Whether nothing fits clearly better than the images' shared frame
            of reference, so that `after` is `before`.
    """

    before: Stage
    after: Stage
    fit: float
    keeps_scanner_position: bool = False


def register(
    fixed: Volume,
    moving: Volume,
    method: Method = "deformable",
    *,
    guide: Guide | None = None,
    trusts_positions: bool = True,
    shares_frame: bool = False,
) -> Registration:
    """Find the transform that aligns a moving image with a fixed one. Their modalities may differ.

    Each method starts from the result of the one before it: rigid, affine, deformable.

    Args:
        fixed: A volume or a 2D image, in any unit.
        moving: Another of the same kind.
        method: The most flexible kind of transform.
        guide: Masks of both images, which guide a deformation.
        trusts_positions: Whether images that their headers place apart show different regions.
        shares_frame: Whether one scanner placed both in one frame of reference, as in a PET/CT.
            Their position is then kept, unless another alignment fits clearly better.

    Raises:
        InputError: If an image is blank or too small, the images don't overlap, or no alignment
            fits clearly better than a false one.
    """
    alignment = Alignment(fixed, moving, method, trusts_positions=trusts_positions)
    if shares_frame and (unmoved := alignment.as_scanned(guide)):
        return unmoved
    if error := alignment.refusal():
        raise error
    return alignment.finished(guide)


class Alignment:
    """The best linear alignment of two images, right or wrong. The arguments are `register`'s.

    It must fit before any deformation, which could bend one image into the likeness of any other.
    Inside, 2D images lie in the plane z = 0.

    Attributes:
        fit: As in `Registration`.
    """

    def __init__(
        self, fixed: Volume, moving: Volume, method: Method, *, trusts_positions: bool
    ) -> None:
        _check_shapes(fixed.geometry, moving.geometry)
        self._method = method
        self._flattenings = [flattening(each.geometry, fixed.geometry) for each in (fixed, moving)]
        images = self._flattened(_prepared(fixed, "fixed"), _prepared(moving, "moving"))
        self._whole = _Pair(*images)
        self._before = self._whole.stage("none", np.eye(4))
        if trusts_positions:
            _require_overlap(self._before)
        self._fixed, self._moving = map(Scene, images)
        self._linear = self._best_linear_stage()
        self.fit = fit_of(self._fixed, self._moving, self._linear.matrix)

    @functools.cached_property
    def fits(self) -> bool:
        """Whether it leads the best false position. A mirror image may still fit better."""
        if self.fit >= min_fit(self._fixed):
            return True
        if self.fit < _MIN_WEAK_FIT:
            return False
        if self._fixed.is_2d:
            beyond_chance = fit_beyond_chance(self._fixed, self._moving, self._linear.matrix)
            return beyond_chance >= _MIN_WEAK_FIT
        return self._differs_only_in_shape

    def refusal(self) -> InputError | None:
        """Return why the alignment can't be handed over, with the likely cause; None if it can."""
        matrix = self._linear.matrix
        error = find_refusal(self._fixed, self._moving, matrix, self.fit, is_enough=self.fits)
        if error and self._method == "rigid":
            return find_zoom_refusal(self._fixed, self._moving) or error
        return error

    def finished(self, guide: Guide | None = None) -> Registration:
        """Return the result, with a deformation if the method has one."""
        shared = self._shared(self._linear.matrix)
        before, result = (self._restaged(each, shared) for each in (self._before, self._linear))
        if self._method == "deformable":
            result = self._deformed(result, shared, guide and Guide(*self._flattened(*guide)))
        before = self._unflattened(before)
        after = before if result.name == "none" else self._unflattened(result)
        return Registration(before, after, self.fit)

    def as_scanned(self, guide: Guide | None = None) -> Registration | None:
        """Return the images where their headers place them; None if they belong elsewhere."""
        if self._before.similarity.overlap < _MIN_OVERLAP:
            return None
        fit = fit_of(self._fixed, self._moving, np.eye(4))
        if self.fits and (guide or self._leads(fit)):
            return None
        before = self._unflattened(self._before)
        return Registration(before, before, fit, keeps_scanner_position=True)

    def _leads(self, scanner_fit: float) -> bool:
        """Return whether the result will be better than the scanner's position, which has a fit."""
        # In images that are this alike, even a small motion is measured well.
        are_alike = (
            self.fit >= _SAME_PATIENT_FIT
            or self._inner(self._linear).values > _SAME_MODALITY_CORRELATION
        )
        has_moved = self.fit >= scanner_fit + _MIN_GAIN_OVER_SCANNER
        return are_alike or has_moved or self._differs_only_in_shape

    @functools.cached_property
    def _differs_only_in_shape(self) -> bool:
        """Whether a deformation is allowed, and raises a weak fit by more than a false one."""
        if self._method != "deformable":
            return False
        grid = limited_grid(self._whole.fixed.geometry, _MAX_TRIAL_VOXELS)
        bent = self._linear._replace(deformation=self._whole.deformation(self._linear.matrix, grid))
        gain = bent_fit_of(self._fixed, self._moving, bent.transform) - self.fit
        return gain >= _MIN_GAIN_OF_BENDING

    def _best_linear_stage(self) -> Stage:
        fixed, moving = self._fixed.content, self._moving.content
        is_2d = self._fixed.is_2d
        may_deform = self._method == "deformable"
        if may_deform and not is_2d and self._inner(self._before).edges > _ALIGNED_CORRELATION:
            return self._before
        zooms = [1.0]
        if is_2d and self._method != "rigid":
            zooms += plausible_zooms(fixed.geometry, moving.geometry)
        start = best_start(fixed, moving, zooms)
        shared = self._shared(start)
        is_zoomed = not math.isclose(zoom_of(start, fixed.geometry), 1)
        similar = refined(*shared, start, "similarity" if is_zoomed else "rigid", [0, 1, 2])
        stages = [
            shared.stage("affine" if is_zoomed else "rigid", each) for each in (start, similar)
        ]
        if self._method != "rigid":
            stages.append(shared.stage("affine", refined(*shared, similar, "affine", [0, 1, 2])))
        return self._best_of(stages, self._restaged(self._before, shared))

    def _best_of(self, stages: list[Stage], before: Stage) -> Stage:
        """Return the linear stage that matches best, or `before` if none gains enough.

        The mutual information is more precise, but the edges are harder to mislead.
        """
        fixed, moving = self._fixed.content, self._moving.content
        correlations = [edge_correlation(fixed, moving, stage.matrix) for stage in stages]
        unmoved_correlation = edge_correlation(fixed, moving, np.eye(4))
        min_correlation = _MIN_KEPT_CORRELATION * max(*correlations, unmoved_correlation)
        pairs = zip(stages, correlations, strict=True)
        sound = [stage for stage, correlation in pairs if correlation >= min_correlation]
        best = max(sound or stages, key=_score)
        min_gain = _MIN_LINEAR_GAIN if self._method == "deformable" else 1
        is_better = sound and _score(best) > min_gain * _score(before)
        return best if is_better or unmoved_correlation < min_correlation else before

    def _deformed(self, linear: Stage, shared: _Pair, guide: Guide | None) -> Stage:
        """Return a linear stage with a deformation added, if that improves it."""
        pair = self._whole if self._do_outlines_help(linear, shared) else shared
        deformation = pair.deformation(linear.matrix, pair.fixed.geometry, guide)
        deformed = shared.stage("deformable", linear.matrix, deformation)
        if guide:
            # Masks know better than the images' values where the structures belong.
            rivals = linear, self._restaged(self._before, shared)
            return deformed if _score(deformed) > min(map(_score, rivals)) else linear
        unbent = self._inner(linear)
        # Between modalities, shrinking a structure of the wrong contrast also gains information.
        is_confirmed = (
            unbent.values > _SAME_MODALITY_CORRELATION
            or self._inner(deformed).edges > _MIN_EDGE_GAIN * unbent.edges
        )
        return deformed if is_confirmed and _score(deformed) > _score(linear) else linear

    def _do_outlines_help(self, linear: Stage, shared: _Pair) -> bool:
        """Return whether the inner tissue matches better if the outlines are pulled together.

        That is so if no tissue is missing, and two patients just differ in shape.
        """
        if shared is self._whole or self.fit >= _SAME_PATIENT_FIT:
            return False
        grid = limited_grid(shared.fixed.geometry, _MAX_TRIAL_VOXELS)
        pulled, free = (
            self._inner(linear._replace(deformation=pair.deformation(linear.matrix, grid)))
            for pair in (self._whole, shared)
        )
        return pulled.edges > free.edges + _MIN_GAIN_OF_OUTLINES

    def _inner(self, stage: Stage) -> InnerCorrelations:
        return inner_correlations(self._fixed, self._moving, stage.transform)

    def _shared(self, matrix: FloatArray) -> _Pair:
        """Return the images without what only one of them shows, once a matrix has aligned them."""
        fixed = self._fixed.without_missing_tissue(self._moving, matrix)
        moving = self._moving.without_missing_tissue(self._fixed, np.linalg.inv(matrix))
        is_whole = fixed is self._fixed.image and moving is self._moving.image
        return self._whole if is_whole else _Pair(fixed, moving)

    def _restaged(self, stage: Stage, pair: _Pair) -> Stage:
        """Return a stage with how well it matches the parts of the images that a pair has."""
        if stage is self._before and pair is self._whole:
            return stage
        return pair.stage(stage.name, stage.matrix, stage.deformation)

    def _flattened(self, fixed: Volume, moving: Volume) -> list[Volume]:
        pairs = zip((fixed, moving), self._flattenings, strict=True)
        return [Volume(image.values, moved(image.geometry, matrix)) for image, matrix in pairs]

    def _unflattened(self, stage: Stage) -> Stage:
        return stage.in_coordinates(*map(np.linalg.inv, self._flattenings))


def mean_distance_mm(first: Stage, second: Stage, grid: Geometry) -> float:
    """Return how far apart two stages take the points of the fixed image's grid, on average."""
    shares = (np.arange(_NUM_PROBES_PER_AXIS) + 0.5) / _NUM_PROBES_PER_AXIS
    indices = itertools.product(*(np.unique(shares * (length - 1)) for length in grid.shape))
    points_mm = [grid.index_to_lps(index).tolist() for index in indices]
    ends_mm = [map(stage.transform.TransformPoint, points_mm) for stage in (first, second)]
    return float(np.mean(list(map(math.dist, *ends_mm))))


class _Pair(NamedTuple):
    """Two `_prepared` images."""

    fixed: Volume
    moving: Volume

    def stage(
        self,
        name: Literal["none"] | Method,
        matrix: FloatArray,
        deformation: Deformation | None = None,
    ) -> Stage:
        """Return a transform with how well the images match after it."""
        moving, unzoomed = without_zoom(self.moving, matrix)
        match = similarity(self.fixed, moving, _as_transform(unzoomed, deformation))
        return Stage(name, match, matrix, deformation)

    def deformation(
        self, matrix: FloatArray, grid: Geometry, guide: Guide | None = None
    ) -> Deformation:
        """Return the best deformation before a matrix; see `deform`."""
        moving, unzoomed = without_zoom(self.moving, matrix)
        guide = guide and guide._replace(moving=without_zoom(guide.moving, matrix)[0])
        return deform(self.fixed, moving, as_transform(unzoomed), grid, guide)


def _as_transform(matrix: FloatArray, deformation: Deformation | None) -> sitk.Transform:
    linear = as_transform(matrix)
    return deformation.followed_by(linear) if deformation else linear


def _score(stage: Stage) -> float:
    match = stage.similarity
    return match.mutual_information if match.overlap >= _MIN_OVERLAP else 0.0


def _require_overlap(before: Stage) -> None:
    if before.similarity.overlap < _MIN_OVERLAP:
        raise InputError(
            f"the images don't overlap: by their headers, {before.similarity.overlap:.0%} of the "
            "smaller one lies in the other",
            "two images of the same region",
            "check that you named the right files; if they do show the same region, but come from "
            "different scanners or sessions, add --ignore-positions",
        )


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
