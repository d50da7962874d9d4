"""Objects that readers marked one by one, with masks or boxes, and how they are matched.

Unlike a lesion in a plain mask (`quorum.images.lesions`), such an object keeps its identity where
it touches another, is matched one to one, and has no minimum size. A box is a `Mask.filled`.
"""

import itertools
import math
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

import numpy as np

from quorum.core.arrays import IntArray
from quorum.images.geometry import Geometry, joint_box
from quorum.images.legend import ObjectKind
from quorum.images.mask import Mask
from quorum.images.settings import MIN_READERS_IOU
from quorum.images.shape_average import combine_pair, with_neighbours

# ASSUME: above this IoU they have drawn the same outline, even if they name different classes (the
# threshold of panoptic quality, Kirillov 2019, doi 10.1109/CVPR.2019.00963).
SAME_OUTLINE_IOU = 0.5


@dataclass(frozen=True, eq=False)
class Instance:
    """One object in an image."""

    mask: Mask
    """It isn't empty, and may overlap other objects."""
    structure: str
    """Its class."""


@dataclass(frozen=True, eq=False)
class PredictedObject(Instance):
    """One object that a model has found."""

    confidence: float
    """From 0 to 1. For a lesion, it is the network's highest probability in its mask.

    For an instance or a box, it is its mean probability times that of its core. It is nan
    if there is none, as for a reader's object.
    """
    is_dropped: bool = False
    """Whether post-processing has removed it from the image's masks."""
    number: int = 0
    """Its value in an instance map."""


Marks: TypeAlias = dict[int, Instance]
"""One object as each reader who marked it drew it. Readers are counted from 0."""


def pairwise_iou(first: Sequence[Instance], second: Sequence[Instance]) -> list[dict[int, float]]:
    """Return the IoU of each of the first objects with those of the second that it overlaps.

    The keys are indices into `second`. Classes are disregarded.
    """
    boxes = _boxes(second)
    sizes_vox = [each.mask.num_voxels for each in second]
    rows = []
    for instance, box in zip(first, _boxes(first), strict=True):
        is_near = ((boxes[:, 0] < box[1]) & (box[0] < boxes[:, 1])).all(axis=1)
        size_vox = instance.mask.num_voxels
        row = {}
        for index in np.flatnonzero(is_near).tolist():
            if num_shared := instance.mask.num_shared(second[index].mask):
                row[index] = num_shared / (size_vox + sizes_vox[index] - num_shared)
        rows.append(row)
    return rows


def match_instances(
    readers: Sequence[Sequence[Instance]], min_iou: float = MIN_READERS_IOU
) -> list[Marks]:
    """Match the objects of one or more readers one to one. Each is in exactly one of the results.

    Pairs with the same outline come first, then those of one class, then those with the higher IoU.
    Objects of different classes need the same outline, so a nucleus isn't matched with its cell.
    """
    pairs = []
    for first, second in itertools.combinations(range(len(readers)), 2):
        for row, ious in enumerate(pairwise_iou(readers[first], readers[second])):
            for column, iou in ious.items():
                pair = readers[first][row], readers[second][column]
                is_same_class = pair[0].structure == pair[1].structure
                is_same_outline = iou > SAME_OUTLINE_IOU
                if iou >= min_iou and (is_same_outline or is_same_class):
                    # Ties go by position, so that the objects' order doesn't decide.
                    rank = (is_same_outline, is_same_class, iou, sorted(_boxes(pair).tolist()))
                    pairs.append((rank, (first, row), (second, column)))
    # A group maps readers to their objects' indices, and all of its members share it.
    group_of = {
        (reader, index): {reader: index}
        for reader, instances in enumerate(readers)
        for index in range(len(instances))
    }
    for _, first_member, second_member in sorted(pairs, reverse=True):
        first_group, second_group = group_of[first_member], group_of[second_member]
        if first_group.keys().isdisjoint(second_group):
            joined = first_group | second_group
            group_of |= dict.fromkeys(joined.items(), joined)
    return [
        {reader: readers[reader][group[reader]] for reader in sorted(group)}
        for member, group in group_of.items()
        if member == min(group.items())
    ]


def consensus_instance(marks: Mapping[int, Instance], kind: ObjectKind) -> Instance:
    """Return an object with its commonest class, and its median box or the majority's mask.

    Two masks have no majority, and are combined by `combine_pair`.
    """
    instances = list(marks.values())
    if len(instances) == 1:
        return instances[0]
    structure = min(statistics.multimode(each.structure for each in instances))
    shape = instances[0].mask.shape
    if kind == "boxes":
        starts, stops = np.median(_boxes(instances), axis=0)
        sides = map(slice, map(math.floor, starts), map(math.ceil, stops))
        return Instance(Mask.filled(shape, list(sides)), structure)
    box = joint_box(each.mask.box for each in instances)
    if len(instances) == 2:
        return Instance(_pair_consensus([each.mask for each in instances], box), structure)
    votes = np.sum([each.mask.within(box) for each in instances], axis=0)
    # In a chain of barely overlapping masks, no voxel may have a majority.
    majority = Mask(shape, box, votes >= min(len(instances) / 2, votes.max()))
    return Instance(majority.tightened(), structure)


def majority_instances(readers: Sequence[Sequence[Instance]], kind: ObjectKind) -> list[Instance]:
    """Return the `consensus_instance` of each object that at least half of the readers marked."""
    matched = match_instances(readers)
    return [consensus_instance(marks, kind) for marks in matched if 2 * len(marks) >= len(readers)]


def _pair_consensus(masks: Sequence[Mask], joint: tuple[slice, ...]) -> Mask:
    shape = masks[0].shape
    box = with_neighbours(joint, shape)
    pair = np.stack([mask.within(box) for mask in masks])
    # ASSUME: an object's outlines are averaged in voxels, whatever their shape (choice).
    geometry = Geometry.regular(pair.shape[1:], (1, 1, 1))
    inside, _ = combine_pair(pair, geometry, np.ones(geometry.shape, bool))
    return Mask(shape, box, inside).tightened()


def _boxes(instances: Sequence[Instance]) -> IntArray:
    """Return the starts and the stops of some objects' boxes: (object, 2, zyx)."""
    sides = [[(side.start, side.stop) for side in each.mask.box] for each in instances]
    return np.array(sides, int).reshape(-1, 3, 2).swapaxes(1, 2)
