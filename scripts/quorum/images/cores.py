"""How a segmenter learns objects that touch: each class as two labels, its border and its core.

The class k, counted from 0, has the label 2k + 1 in its objects' borders, and 2k + 2 in their
cores. A network's outputs are in the same order. A box is painted as the ellipse inside it.

Source: Isensee 2021, Cell Tracking Challenge (doi 10.1038/s41592-020-01008-z).
"""

import itertools
from collections.abc import Sequence

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.label_map import LabelMap, label_dtype
from quorum.images.legend import LABELS_PER_CLASS, Legend, ObjectKind
from quorum.images.lesions import label_components
from quorum.images.mask import Mask, relative_box
from quorum.images.resampling import resample_all, resample_numbers
from quorum.images.sample_grid import keeps_voxels

# ASSUME: a core is deeper than this share of its object's greatest depth (choice).
_CORE_DEPTH: dict[ObjectKind | None, float] = {"instances": 0.4, "boxes": 0.5}


def paint_instances(
    instances: Sequence[Instance],
    legend: Legend,
    geometry: Geometry,
    grid: Geometry | None = None,
    ignored: BoolArray | None = None,
) -> LabelMap:
    """Return the borders and cores of `place_instances`. In its table, both are the class."""
    names = [structure.name for structure in legend.structures]
    table = np.eye(len(names), dtype=np.uint8).repeat(LABELS_PER_CLASS, axis=0)
    numbers, is_core = place_instances(
        instances, legend.object_kind, geometry, grid or geometry, ignored
    )
    borders = [LABELS_PER_CLASS * names.index(each.structure) + 1 for each in instances]
    labels = np.array([0, *borders], label_dtype(len(table) + 1))[numbers] + is_core
    return LabelMap(labels, np.pad(table, [(1, 0), (0, 0)]))


def place_instances(
    instances: Sequence[Instance],
    kind: ObjectKind | None,
    geometry: Geometry,
    grid: Geometry,
    ignored: BoolArray | None = None,
) -> tuple[IntArray, BoolArray]:
    """Return each voxel's object, numbered from 1, and whether it is in that object's core.

    Where objects overlap, a voxel goes to the one in which it lies deepest. Each object that is
    left gets a core, however small it is, unless that would touch the core of a smaller one.

    Args:
        instances: The objects of an image.
        kind: Whether they are masks or boxes.
        geometry: That of their masks.
        grid: That of the two results (z, y, x), which is parallel.
        ignored: The masks' unlabelled voxels, if any. A mask has no border towards a whole slice of
            these. It keeps it towards others, since a rim of them may separate two objects.
    """
    is_skipped = np.zeros(geometry.shape, bool)
    if ignored is not None:
        for plane in itertools.combinations(range(3), 2):
            is_skipped |= ignored.all(axis=plane, keepdims=True)
    # Ranks count from the largest object, so that a smaller one wins each tie.
    order = np.argsort([-each.mask.num_voxels for each in instances], kind="stable")
    ranks: IntArray = np.zeros(geometry.shape, label_dtype(len(instances) + 1))
    depths = np.zeros(geometry.shape, np.float32)
    for rank, index in enumerate(order.tolist(), start=1):
        mask = instances[index].mask
        depth = _box_depth(mask) if kind == "boxes" else _mask_depth(mask, geometry, is_skipped)
        wins = (depth > 0) & (depth.astype(np.float32) >= depths[mask.box])
        depths[mask.box][wins] = depth[wins]
        ranks[mask.box][wins] = rank
    if not keeps_voxels(geometry, grid):
        ranks = resample_numbers(ranks, geometry, grid)
        depths = resample_all(depths, geometry, grid)

    greatest_depths = np.zeros(len(instances) + 1, np.float32)
    np.maximum.at(greatest_depths, ranks, depths)
    cores = ranks * (depths > _CORE_DEPTH[kind] * greatest_depths[ranks])
    is_core = (cores > 0) & (cores == scipy.ndimage.maximum_filter(cores, size=3))
    return np.append(0, order + 1).astype(ranks.dtype)[ranks], is_core


def is_in_core(labels: IntArray) -> BoolArray:
    """Return which values of `paint_instances` are cores, of any class."""
    is_core: BoolArray = (labels > 0) & (labels % LABELS_PER_CLASS == 0)
    return is_core


def have_contact(painted: LabelMap) -> bool:
    """Return whether any objects of `paint_instances` touch, so that only cores tell them apart."""
    num_cores = label_components(is_in_core(painted.values)).max()
    return bool(num_cores > label_components(painted.values > 0).max())


def _box_depth(box: Mask) -> FloatArray:
    """Return 1 at a box's centre, falling to 0 on the ellipse inside it."""
    offsets = np.ix_(*((2 * np.arange(side) + 1) / side - 1 for side in box.inside.shape))
    return np.asarray(1 - np.sqrt(sum(offset**2 for offset in offsets)))


def _mask_depth(mask: Mask, grid: Geometry, is_skipped: BoolArray) -> FloatArray:
    """Return each voxel's distance from the mask's outside, as a share of the greatest."""
    # An object goes on beyond the image's edge, so it has no border there.
    box = [
        slice(max(side.start - 1, 0), min(side.stop + 1, length))
        for side, length in zip(mask.box, mask.shape, strict=True)
    ]
    inside = mask.within(box) | is_skipped[*box]
    distance_mm = scipy.ndimage.distance_transform_edt(inside, grid.spacing_mm)
    distance_mm = distance_mm[relative_box(mask.box, box)] * mask.inside
    depth: FloatArray = distance_mm / distance_mm.max()
    return depth
