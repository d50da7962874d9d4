"""Baselines without a network: a few parameters fitted on the training nodules.

    threshold           HU threshold, the component at the click, within a radius
    ball                a ball at the click, with the median diameter of the training nodules
    ball_oracle         a ball with the true diameter at the true centre
    coverage_ellipsoid  an ellipsoid at the covered box's centre, whose axes are a linear function
                        of the box's sides; uses neither image nor click
    coverage_threshold  a HU threshold within such an ellipsoid

The last two measure how much the borders of cut-out volumes give away.
"""

from dataclasses import dataclass

import numpy as np
from scipy import ndimage

from quorum.samples.clicks import click_points
from quorum.samples.consensus import dice

# ASSUME: candidate thresholds, HU: from lung to soft tissue in steps of 50.
THRESHOLDS_HU = np.arange(-800, 1, 50)
# ASSUME: candidate radii for a component, as percentiles of the training radii.
RADIUS_PERCENTILES = (50, 75, 90, 97)
# ASSUME: candidate axes of an ellipsoid, as fractions of the extent predicted from the box's sides.
FACTORS = np.linspace(0.5, 1.5, 21)
SEARCH_MM = 3.0
SMALLEST_AXIS_VOX = 1.0


@dataclass
class Case:
    """A nodule as input for a baseline; voxels are 1 mm unless `spacing_mm` says otherwise."""

    image: np.ndarray  # int16 (z, y, x) [HU]
    coverage: np.ndarray  # bool (z, y, x)
    box: np.ndarray  # int (2, 3): first covered voxel and one past the last
    click: np.ndarray  # float (3,) in voxels
    center: np.ndarray  # the same, only for the oracle
    diameter_mm: float  # only for the oracle
    spacing_mm: float = 1.0
    reference: np.ndarray | None = None  # bool (z, y, x), only for fitting


def load_case(cubes, index: int, click) -> Case:
    """Return a nodule as input for a baseline, with its click in voxels (z, y, x)."""
    return Case(
        image=cubes.image(index)[0],
        coverage=cubes.coverage(index) > 0,
        box=np.asarray(cubes.coverage_box[index]).reshape(2, 3),
        click=np.asarray(click, float),
        # The stored cube is centred on the nodule.
        center=(np.array(cubes.shape_vox) - 1) / 2,
        diameter_mm=float(cubes.diameter_mm[index]),
        spacing_mm=cubes.spacing_mm,
    )


def load_cases(cubes, indices, *, seed: int, consensus) -> list:
    """Return nodules with their reference, clicked at the centre of one reader's outline."""
    cases = []
    for k in indices:
        case = load_case(cubes, k, click_points(cubes, k, offsets_mm=[0], seed=seed)[0])
        case.reference = cubes.consensus(k, consensus)[0] & case.coverage
        cases.append(case)
    return cases


def fit_baseline(method: str, cases: list) -> dict:
    """Return the parameters with the best mean Dice on the training cases, and `training_dice`."""
    numbers = FITS[method](cases)
    found = [dice(apply_baseline(method, numbers, case), case.reference) for case in cases]
    return {**numbers, "training_dice": float(np.nanmean(found))}


def apply_baseline(method: str, numbers: dict, case: Case) -> np.ndarray:
    """Return the baseline's mask of one nodule: bool (z, y, x), False where not covered."""
    return MASKS[method](case, numbers) & case.coverage


def distance_squared(shape, center, half_axes) -> np.ndarray:
    """Return the squared distance from `center` in units of `half_axes`: float (z, y, x)."""
    axes = np.ogrid[tuple(slice(side) for side in shape)]
    parts = [((a - c) / h) ** 2 for a, c, h in zip(axes, center, half_axes, strict=True)]
    return parts[0] + parts[1] + parts[2]


def click_component(case: Case, threshold_hu: float, radius_mm: float) -> np.ndarray:
    """Return the component above a threshold at the click, within a ball around it.

    If the click itself is below the threshold, use the nearest component within 3 mm; if there is
    none, return an empty mask.
    """
    mask = np.zeros(case.image.shape, bool)
    reach = int(np.ceil(radius_mm / case.spacing_mm)) + 1
    seat = np.floor(case.click + 0.5).astype(int)
    window = tuple(
        slice(max(0, c - reach), min(side, c + reach + 1))
        for c, side in zip(seat, mask.shape, strict=True)
    )
    shift = np.array([w.start for w in window])
    above = (case.image[window] >= threshold_hu) & case.coverage[window]
    squared = distance_squared(above.shape, case.click - shift, np.full(3, 1 / case.spacing_mm))
    labels, _ = ndimage.label(above & (squared <= radius_mm**2))
    found = np.where(labels > 0, squared, np.inf)
    at = tuple(np.clip(seat - shift, 0, np.array(above.shape) - 1))
    if not labels[at]:
        at = np.unravel_index(np.argmin(found), found.shape)
        if found[at] > SEARCH_MM**2:
            return mask
    mask[window] = labels == labels[at]
    return mask


def box_radius(case: Case, coefficients) -> np.ndarray:
    """Return the distance from the covered box's centre in units of the ellipsoid's half axes.

    It is a float (z, y, x); the coefficients, (4, 3), are from `fit_axes`.
    """
    lower, upper = np.asarray(case.box, float)
    axes = np.maximum(np.append(1.0, upper - lower) @ coefficients, SMALLEST_AXIS_VOX)
    return np.sqrt(distance_squared(case.image.shape, (lower + upper - 1) / 2, axes / 2))


def fit_axes(cases) -> np.ndarray:
    """Return a least squares fit of nodules' extents to the sides of their covered boxes.

    A cut-out's slices end where the nodule does, but its rows and columns about 20 mm farther out,
    so a single factor for all axes would miss what the sides give away. The result, float (4, 3) in
    voxels, has the constants in row 0, then the factors of the box's sides, for extents in z, y, x.
    """
    sides, extents = [], []
    for case in cases:
        at = np.argwhere(case.reference)
        if len(at):
            lower, upper = np.asarray(case.box, float)
            sides.append(np.append(1.0, upper - lower))
            extents.append(at.max(0) - at.min(0) + 1.0)
    return np.linalg.lstsq(np.array(sides), np.array(extents), rcond=None)[0]


def fit_threshold(cases) -> dict:
    """Return the HU threshold and radius with the best mean Dice."""
    radii = [case.diameter_mm / 2 for case in cases]
    best = (-1.0, 0.0, 0.0)
    for radius in sorted(set(np.percentile(radii, RADIUS_PERCENTILES))):
        for threshold in THRESHOLDS_HU:
            masks = (click_component(case, threshold, radius) for case in cases)
            found = [dice(m, c.reference) for m, c in zip(masks, cases, strict=True)]
            best = max(best, (float(np.nanmean(found)), float(threshold), float(radius)))
    return {"threshold_hu": best[1], "radius_mm": best[2]}


def ellipsoid_dice(case: Case, coefficients, thresholds) -> np.ndarray:
    """Return the Dice for every factor and threshold: float (factors, thresholds).

    A single histogram over (distance, HU) is enough for all of them.
    """
    radius, hu = box_radius(case, coefficients)[case.coverage], case.image[case.coverage]
    inside = case.reference[case.coverage]
    rows = np.searchsorted(FACTORS, radius, side="left")
    columns = np.searchsorted(thresholds, hu, side="right")
    shape = (len(FACTORS) + 1, len(thresholds) + 1)
    counts = np.zeros((2, *shape), int)
    np.add.at(counts[0], (rows, columns), 1)
    np.add.at(counts[1], (rows[inside], columns[inside]), 1)
    # Inside the ellipsoid: rows up to the factor's; above the threshold: columns from its own on.
    sums = [c.cumsum(0)[:-1, ::-1].cumsum(1)[:, ::-1][:, 1:] for c in counts]
    total = sums[0] + case.reference.sum()
    return np.where(total > 0, 2 * sums[1] / np.maximum(total, 1), np.nan)


def fit_ellipsoid(cases, thresholds=(-32768,)) -> dict:
    """Return the axes, factor and threshold (if several are given) with the best Dice."""
    coefficients, offered = fit_axes(cases), np.array(thresholds)
    found = np.nanmean([ellipsoid_dice(case, coefficients, offered) for case in cases], axis=0)
    row, column = np.unravel_index(np.argmax(found), found.shape)
    chosen = {"factor": float(FACTORS[row]), "threshold_hu": float(thresholds[column])}
    return {"axes": coefficients.tolist(), **chosen}


def ellipsoid_mask(case: Case, numbers: dict) -> np.ndarray:
    """Return the scaled ellipsoid, above the threshold: bool (z, y, x)."""
    radius = box_radius(case, np.array(numbers["axes"]))
    return (radius <= numbers["factor"]) & (case.image >= numbers["threshold_hu"])


def ball_at(case: Case, center, diameter_mm: float) -> np.ndarray:
    """Return a ball in the image of a case: bool (z, y, x)."""
    radius_vox = diameter_mm / 2 / case.spacing_mm
    return distance_squared(case.image.shape, center, np.ones(3)) <= radius_vox**2


FITS = {
    "threshold": fit_threshold,
    "ball": lambda cases: {"diameter_mm": float(np.median([case.diameter_mm for case in cases]))},
    "ball_oracle": lambda cases: {},
    "coverage_ellipsoid": fit_ellipsoid,
    "coverage_threshold": lambda cases: fit_ellipsoid(cases, THRESHOLDS_HU),
}
MASKS = {
    "threshold": lambda case, n: click_component(case, n["threshold_hu"], n["radius_mm"]),
    "ball": lambda case, n: ball_at(case, case.click, n["diameter_mm"]),
    "ball_oracle": lambda case, n: ball_at(case, case.center, case.diameter_mm),
    "coverage_ellipsoid": ellipsoid_mask,
    "coverage_threshold": ellipsoid_mask,
}
