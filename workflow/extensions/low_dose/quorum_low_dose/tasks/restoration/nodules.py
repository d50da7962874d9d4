"""Measure the known nodules in one version of a scan: their volume, and their suspicion."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from scipy import ndimage

from quorum.chest.ordinal import SUSPICION_ROW
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.judge import RatingJudge

FIELD_MM = 48
"""The edge of the cube around a nodule. The largest nodule has 32 mm."""

# ASSUME: a nodule's voxels are above -500 HU, half-way between lung and soft tissue (choice).
_MIN_NODULE_HU = -500
# They are within a ball of 1.3 times the mean edge of its box, plus 2 mm.
_RADIUS_PER_EDGE = 0.65
_RADIUS_MARGIN_MM = 1


class NoduleCubes(NamedTuple):
    """The surroundings of n nodules, at 1 mm: (n, z, y, x), with `FIELD_MM` voxels each way."""

    image_hu: FloatArray
    masks: BoolArray

    @property
    def volumes_mm3(self) -> FloatArray:
        """The volume of each mask."""
        return np.asarray(self.masks.sum((1, 2, 3)), float)


class SuspicionRater:
    """Rates the suspicion of nodules, with a rating model of any study."""

    def __init__(self, path: Path, data_kind: str) -> None:
        """Load the model.

        Raises:
            InputError: If it isn't for this kind of images, or needs larger crops.
        """
        model = load_model(path, "rating")
        model.check_data_kind(data_kind)
        if max(model.settings.crop_vox) > FIELD_MM:
            raise InputError(
                f"the network {path}, which rates how suspicious the nodules in the denoised "
                "scans look, needs too large an input: it sees crops of "
                f"{list(model.settings.crop_vox)} voxels",
                f"crops of up to {FIELD_MM} voxels a side",
                "set task.rater in the experiment's YAML file to a rating model with a smaller "
                "crop_vox",
            )
        self._settings = model.settings
        self._judge = RatingJudge(model)

    def __call__(self, cubes: NoduleCubes) -> FloatArray:
        """Return each nodule's suspicion, from 1 to 5."""
        crop = [_centred(side) for side in self._settings.crop_vox]
        image = normalize(
            torch.tensor(cubes.image_hu[:, None, *crop]), self._settings.intensity_window
        )
        masks = torch.tensor(cubes.masks[:, None, *crop])
        return self._judge(image, masks)[:, SUSPICION_ROW]


def cut_nodules(image_hu: Array, boxes: FloatArray, spacing_mm: Sequence[float]) -> NoduleCubes:
    """Cut a cube around each nodule of a scan, and segment the nodule by a threshold.

    Args:
        image_hu: The scan: (z, y, x).
        boxes: (z0, y0, x0, z1, y1, x1) of each nodule [voxels]. Rows of nan are left out.
        spacing_mm: The size of the scan's voxels along z, y and x.
    """
    boxes = boxes[np.isfinite(boxes[:, 0])]
    steps_mm = np.arange(FIELD_MM) - (FIELD_MM - 1) / 2
    # From a cube's centre to each of its voxels: (3, z, y, x).
    offsets_mm = np.stack(np.meshgrid(steps_mm, steps_mm, steps_mm, indexing="ij"))
    offsets_vox = offsets_mm / np.reshape(spacing_mm, (3, 1, 1, 1))
    distance_mm = np.linalg.norm(offsets_mm, axis=0)

    scan = image_hu.astype(np.float32)
    cubes = np.zeros((len(boxes), *distance_mm.shape), np.float32)
    masks = np.zeros(cubes.shape, bool)
    for index, box in enumerate(boxes):
        center = (box[:3] + box[3:] - 1) / 2
        coordinates = center.reshape(3, 1, 1, 1) + offsets_vox
        ndimage.map_coordinates(scan, coordinates, output=cubes[index], order=1, mode="nearest")
        edges_mm = (box[3:] - box[:3]) * spacing_mm
        radius_mm = _RADIUS_PER_EDGE * edges_mm.mean() + _RADIUS_MARGIN_MM
        masks[index] = (distance_mm <= radius_mm) & (cubes[index] > _MIN_NODULE_HU)
    return NoduleCubes(cubes, masks)


def _centred(side: int) -> slice:
    """Return the central `side` voxels along an axis of a cube of `FIELD_MM` voxels."""
    start = (FIELD_MM - side) // 2
    return slice(start, start + side)
