"""The nodules of a whole scan, as the data sets for detection label them."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import BoolArray, FloatArray
from quorum.data.datasets import MARGIN_VOX, MIN_READERS
from quorum.images.geometry import near_boxes

# ASSUME: 2 mm show a nodule of 4 mm as two voxels, and a scan fits into 3 million (LUNA16's
# detectors use 1 mm and a GPU).
SPACING_MM = 2.0
VOXEL_MM = (SPACING_MM, SPACING_MM, SPACING_MM)


class NoduleBoxes(NamedTuple):
    """The values of `DETECTION_FIELDS` for one scan.

    Attributes:
        nodules: The box around each nodule's ball [voxels], (nodules, 6): z0 y0 x0 z1 y1 x1.
        marked_by: How many readers marked it; nan if no reader was asked.
        texture: Its texture rating; nan if it is unknown.
    """

    nodules: FloatArray
    marked_by: FloatArray
    texture: FloatArray

    @staticmethod
    def without_readers(boxes: ArrayLike, texture: ArrayLike = np.nan) -> NoduleBoxes:
        """Return nodules known without readers, such as pasted ones: `marked_by` is nan."""
        nodules = np.asarray(boxes, float).reshape(-1, 6)
        return NoduleBoxes(nodules, np.full(len(nodules), np.nan), np.full(len(nodules), texture))

    def followed_by(self, other: NoduleBoxes) -> NoduleBoxes:
        """Return these nodules, and then the others."""
        return NoduleBoxes(*(np.concatenate(pair) for pair in zip(self, other, strict=True)))

    def surroundings(self, shape_vox: Sequence[int]) -> BoolArray:
        """Return the voxels in or near any nodule."""
        return near_boxes(self.nodules, shape_vox, MARGIN_VOX)

    def doubtful_voxels(self, shape_vox: Sequence[int]) -> BoolArray:
        """Return the voxels in or near a nodule that too few readers marked."""
        # A nodule without readers has nan, which compares as False: it is never doubtful.
        return near_boxes(self.nodules[self.marked_by < MIN_READERS], shape_vox, MARGIN_VOX)
