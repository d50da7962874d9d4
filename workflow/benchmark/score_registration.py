"""Score a run of `quorum register` from its files, without Quorum's code.

A row is a pair, which is both its `case` and its `patient`:

    value, value_before        the mean Dice of the labels that both masks have
    folded_percent             the fixed voxels at which the Jacobian determinant isn't positive
    error_mm, error_before_mm  in the head, the mean distance from the true transform, if known
"""

import argparse
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk

MIN_HEAD_VALUE = 30
"""Of LGG's 8-bit images."""


def main() -> None:
    """Write the scores of the run that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("record", type=Path, help="run.json, beside the run's pairs")
    parser.add_argument("out_scores", type=Path)
    options = parser.parse_args()
    rows = map(score_pair, sorted(options.record.parent.glob("pairs/*")))
    pd.DataFrame(rows).to_csv(options.out_scores, index=False, float_format="%.6g")


def score_pair(folder: Path) -> dict[str, object]:
    """Return the row of a pair's folder."""
    fixed_mask, moving_mask, warped_mask = (
        sitk.ReadImage(folder / f"{name}.nii")
        for name in ("fixed_mask", "moving_mask", "registered/masks/moving_mask")
    )
    unmoved = sitk.Resample(moving_mask, fixed_mask, sitk.Transform(), sitk.sitkNearestNeighbor)
    shifts_mm = _shifts_mm(folder / "registered/transform.h5", fixed_mask)
    row = {
        "case": folder.name,
        "patient": folder.name,
        "value": mean_dice(fixed_mask, moving_mask, warped_mask),
        "value_before": mean_dice(fixed_mask, moving_mask, unmoved),
        "folded_percent": 100 * np.mean(_jacobian_determinants(shifts_mm, fixed_mask) <= 0),
    }
    if (folder / "truth.h5").exists():
        is_head = sitk.GetArrayFromImage(sitk.ReadImage(folder / "fixed.nii")) > MIN_HEAD_VALUE
        true_mm = _shifts_mm(folder / "truth.h5", fixed_mask)[is_head]
        row["error_mm"] = np.linalg.norm(shifts_mm[is_head] - true_mm, axis=-1).mean()
        row["error_before_mm"] = np.linalg.norm(true_mm, axis=-1).mean()
    return row


def mean_dice(fixed: sitk.Image, moving: sitk.Image, warped: sitk.Image) -> float:
    """Return the mean Dice of a warped mask, over the labels of both the fixed and the moving."""
    truth, source, result = (
        sitk.GetArrayFromImage(mask).astype(int).ravel() for mask in (fixed, moving, warped)
    )
    table = np.bincount(256 * truth + result, minlength=256**2).reshape(256, 256)
    sizes = table.sum(axis=0) + table.sum(axis=1)
    labels = np.intersect1d(truth[truth > 0], source[source > 0])
    return float(np.mean(2 * table.diagonal()[labels] / sizes[labels]))


def _shifts_mm(transform: Path, grid: sitk.Image) -> np.ndarray:
    """Return how far a transform takes each voxel of a grid, (z, y, x, 3) in LPS."""
    sampler = sitk.TransformToDisplacementFieldFilter()
    sampler.SetReferenceImage(grid)
    return np.asarray(sitk.GetArrayFromImage(sampler.Execute(sitk.ReadTransform(transform))))


def _jacobian_determinants(shifts_mm: np.ndarray, grid: sitk.Image) -> np.ndarray:
    # ITK's filter ignores a grid's direction, so it gets the shifts along the grid's own axes.
    field = sitk.GetImageFromArray(shifts_mm @ np.reshape(grid.GetDirection(), (3, 3)))
    field.SetSpacing(grid.GetSpacing())
    return np.asarray(sitk.GetArrayFromImage(sitk.DisplacementFieldJacobianDeterminant(field)))


if __name__ == "__main__":
    main()
