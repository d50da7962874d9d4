"""How a segmenter learns objects that touch: each class as two labels, its border and its core.

The class k, counted from 0, has the label 2k + 1 in its objects' borders, and 2k + 2 in their
cores. A network's outputs are in the same order. A box is painted as the ellipse inside it.

Source: Isensee 2021, Cell Tracking Challenge (doi 10.1038/s41592-020-01008-z).
"""

from collections.abc import Sequence

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import FloatArray, IntArray
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.label_map import LabelMap, label_dtype
from quorum.images.legend import Legend, ObjectKind
from quorum.images.mask import Mask

LABELS_PER_CLASS = 2

# ASSUME: a core is deeper than this share of its object's greatest depth (choice).
_CORE_DEPTH: dict[ObjectKind | None, float] = {"instances": 0.4, "boxes": 0.5}


def paint_instances(instances: Sequence[Instance], legend: Legend, grid: Geometry) -> LabelMap:
    """Return the borders and cores of some objects. In its table, both are the object's class.

    Where objects overlap, a voxel goes to the one in which it lies deepest.
    """
    names = [structure.name for structure in legend.structures]
    table = np.eye(len(names), dtype=np.uint8).repeat(LABELS_PER_CLASS, axis=0)
    labels: IntArray = np.zeros(grid.shape, label_dtype(len(table) + 1))
    deepest = np.zeros(grid.shape, np.float32)
    for instance in instances:
        mask = instance.mask
        depth = _box_depth(mask) if legend.object_kind == "boxes" else _mask_depth(mask, grid)
        wins = depth > deepest[mask.box]
        deepest[mask.box][wins] = depth[wins]
        border = LABELS_PER_CLASS * names.index(instance.structure) + 1
        labels[mask.box][wins] = border + (depth[wins] > _CORE_DEPTH[legend.object_kind])
    return LabelMap(labels, np.pad(table, [(1, 0), (0, 0)]))


def _box_depth(box: Mask) -> FloatArray:
    """Return 1 at a box's centre, falling to 0 on the ellipse inside it."""
    offsets = np.ix_(*((2 * np.arange(side) + 1) / side - 1 for side in box.inside.shape))
    depth: FloatArray = 1 - np.sqrt(sum(offset**2 for offset in offsets))
    return depth


def _mask_depth(mask: Mask, grid: Geometry) -> FloatArray:
    """Return each voxel's distance from the mask's outside, as a share of the greatest."""
    margins = [int(side > 1) for side in grid.shape]
    padded = np.pad(mask.inside, [(margin, margin) for margin in margins])
    distance_mm = scipy.ndimage.distance_transform_edt(padded, grid.spacing_mm)
    inner = map(slice, margins, np.add(margins, mask.inside.shape))
    depth: FloatArray = distance_mm[*inner] / distance_mm.max()
    return depth
