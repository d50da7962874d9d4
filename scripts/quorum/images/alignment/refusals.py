"""Refuse an alignment that doesn't fit, and find its likely cause."""

import scipy  # Loads its parts on first use.

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.images.alignment.backgrounds import Scene
from quorum.images.alignment.fit import fit_of, inner_correlations
from quorum.images.alignment.linear import Freedom, refined
from quorum.images.alignment.matrices import about_center, as_transform, zoom_of
from quorum.images.alignment.plane_search import plausible_zooms
from quorum.images.alignment.planes import moved
from quorum.images.alignment.starts import best_start

# ASSUME: a true alignment has at least this fit, and a body's mirror image is the true one if its
# edges correlate better by this much (chosen on the tuning half of bench_registration_refusals.py).
_MIN_FIT_2D = 0.16
_MIN_FIT_3D = 0.14
_MIN_MIRRORED_LEAD = 0.04
_CERTAIN_FIT = 0.6
_MIN_RIVAL_SHARE = 0.7
"""Of the fit. A mirror image that starts with less isn't refined."""
_MIN_ZOOM_DIFFERENCE = 0.05
_MAX_TURNED_FIT = 0.3
"""What a volume in a wrong orientation can reach. One in the true orientation must exceed it."""
_MIN_TURNED_LEAD = 0.05
_WRONG_ORIENTATIONS = (("z", 90), ("z", 180), ("z", 270), ("x", 180), ("y", 180))
"""Axes and angles [°]: a patient on a side, prone, or feet first."""


def min_fit(image: Scene) -> float:
    """Return the least `fit_of` an alignment that needs no further evidence."""
    return _MIN_FIT_2D if image.is_2d else _MIN_FIT_3D


def find_refusal(
    fixed: Scene, moving: Scene, matrix: FloatArray, fit: float, *, is_enough: bool
) -> InputError | None:
    """Return why a linear alignment can't be handed over; None if it can.

    Args:
        fixed: The fixed image. A 2D image lies in the plane z = 0.
        moving: The moving image.
        matrix: (4, 4), the best alignment that was found.
        fit: Its `fit_of`.
        is_enough: Whether that fit tells it from a false alignment.
    """
    if fit < _CERTAIN_FIT and _is_mirrored(fixed, moving, matrix, fit):
        return InputError(
            "one of the images seems to be mirrored: the other matches its mirror image better",
            "two images that are seen from the same side",
            "flip one of them, with its masks"
            if fixed.is_2d
            else "check in a viewer which of them has a wrong orientation, and correct its header",
        )
    if not fixed.is_2d and fit < _MAX_TURNED_FIT and _is_turned(fixed, moving, fit):
        return InputError(
            "one of the volumes seems to be turned by a right angle or two: they match better so",
            "two volumes whose headers say how the patient lies",
            "check in a viewer which of them has a wrong orientation, and correct its header",
        )
    if is_enough:
        return None
    headers = "" if fixed.is_2d else ", and that their headers have the true size and orientation"
    return InputError(
        "the images don't seem to show the same thing: the best alignment that was found has a fit "
        f"of only {max(fit, 0):.2f}, so a false one matches about as well",
        f"a fit of at least {min_fit(fixed)}",
        f"check that you named the right files{headers}; if they have only a small region in "
        "common, crop both to it",
    )


def find_zoom_refusal(fixed: Scene, moving: Scene) -> InputError | None:
    """Return the error for two 2D images that only a zoom would align; None for any others."""
    if not fixed.is_2d:
        return None
    zooms = plausible_zooms(fixed.content.geometry, moving.content.geometry)
    matrix = best_start(fixed.content, moving.content, zooms)
    zoom = zoom_of(matrix, fixed.image.geometry)
    if abs(zoom - 1) < _MIN_ZOOM_DIFFERENCE or fit_of(fixed, moving, matrix) < min_fit(fixed):
        return None
    return InputError(
        f"the moving image shows everything {zoom:.2g} times as large as the fixed one, which a "
        "rigid transform can't undo",
        "two images of the same magnification",
        "use --method affine, or state the true pixel size of both",
    )


def _is_mirrored(fixed: Scene, moving: Scene, matrix: FloatArray, fit: float) -> bool:
    """Return whether a mirror image matches clearly better. In a symmetric body, both fit."""
    edges = inner_correlations(fixed, moving, as_transform(matrix)).edges
    # Only 2D images are searched at every angle, so that one mirror stands for all.
    for axis in (2,) if fixed.is_2d else (2, 1, 0):
        mirrored = moving.mirrored(axis)
        rival = best_start(fixed.content, mirrored.content, [zoom_of(matrix, fixed.image.geometry)])
        if fit_of(fixed, mirrored, rival) < max(_MIN_RIVAL_SHARE * fit, min_fit(fixed)):
            continue
        freedom: Freedom = "similarity" if fixed.is_2d else "rigid"
        rival = refined(fixed.content, mirrored.content, rival, freedom, [1, 2])
        rival_edges = inner_correlations(fixed, mirrored, as_transform(rival)).edges
        if rival_edges > edges + _MIN_MIRRORED_LEAD:
            return True
    return False


def _is_turned(fixed: Scene, moving: Scene, fit: float) -> bool:
    """Return whether a volume fits clearly better in an orientation that its header denies."""
    grid = moving.image.geometry
    for axis, angle_deg in _WRONG_ORIENTATIONS:
        rotation = scipy.spatial.transform.Rotation.from_euler(axis, angle_deg, degrees=True)
        turned_grid = moved(grid, about_center(rotation.as_matrix(), grid))
        turned = Scene(moving.image._replace(geometry=turned_grid))
        rival = best_start(fixed.content, turned.content, [1])
        if fit_of(fixed, turned, rival) >= max(fit + _MIN_TURNED_LEAD, _MAX_TURNED_FIT):
            return True
    return False
