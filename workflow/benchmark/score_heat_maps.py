"""Score a classifier's heat map against a lesion's mask, without Quorum's code."""

from pathlib import Path

import numpy as np
from PIL import Image

FIXED_POINT = "fixed_point.txt"
"""Where the training lesions lie most often, as shares of the height and the width."""


def score_heat_map(held_out: Path, predictions: Path, case: str) -> dict[str, float]:
    """Return whether the map's peak and the fixed point hit a case's mask, and the map's Dice.

    The map is cut at half of its peak. A case without a lesion, or a run without maps, has no
    scores.
    """
    mask_path = held_out / f"masks/{case}.png"
    if not (mask_path.is_file() and (predictions / "heat_maps").is_dir()):
        return {}
    mask = np.array(Image.open(mask_path)) > 0
    if not mask.any():
        return {}
    (path,) = predictions.glob(f"heat_maps/{case}_*.tif")
    heat = np.array(Image.open(path))
    if heat.shape != mask.shape:
        raise SystemExit(f"the heat map {path.name} is {heat.shape}, not {mask.shape}")
    row, column = (np.loadtxt(held_out / FIXED_POINT) * mask.shape).astype(int)
    is_hot = heat > heat.max() / 2
    return {
        "pointing": int(heat.max() > 0 and mask.flat[heat.argmax()]),
        "fixed_point_pointing": int(mask[row, column]),
        "heat_map_dice": 2 * np.sum(is_hot & mask) / (is_hot.sum() + mask.sum()),
    }
