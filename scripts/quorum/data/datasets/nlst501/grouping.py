"""Group the segments of several reads into nodules, and put a nodule's masks into one array."""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.cluster.hierarchy import DisjointSet

from quorum.core.arrays import FloatArray, IntArray
from quorum.data.samples.reader_masks import NativeMasks
from quorum.images.geometry import Axis, Geometry


class Segment(NamedTuple):
    """One lesion in one read.

    Attributes:
        read: Which of the scan's reads it is in, from 0.
        number: Its SegmentNumber in that read's file.
        voxels: The index (z, y, x) of each of its voxels in the scan, (n, 3).
    """

    read: int
    number: int
    voxels: IntArray


def group_segments(segments: Sequence[Segment]) -> list[list[Segment]]:
    """Return the segments of each nodule, in their given order. The lowest nodule comes first.

    Segments of different reads show the same nodule if they share a voxel, directly or through
    other segments. So a nodule has two segments of one read if another read joins them.
    """
    voxel_sets = [set(map(tuple, segment.voxels.tolist())) for segment in segments]
    nodules = DisjointSet(range(len(segments)))
    for first, second in itertools.combinations(range(len(segments)), 2):
        is_same_read = segments[first].read == segments[second].read
        if not is_same_read and not voxel_sets[first].isdisjoint(voxel_sets[second]):
            nodules.merge(first, second)
    groups = [[segments[index] for index in sorted(group)] for group in nodules.subsets()]
    return sorted(groups, key=lambda group: box_center_vox(group).tolist())


def box_center_vox(segments: Sequence[Segment]) -> FloatArray:
    """Return the centre of the box around all segments, as a fractional index (z, y, x)."""
    voxels = np.concatenate([segment.voxels for segment in segments])
    center_vox: FloatArray = (voxels.min(axis=0) + voxels.max(axis=0)) / 2
    return center_vox


def native_masks(segments: Sequence[Segment], scan: Geometry, margin_mm: float) -> NativeMasks:
    """Return a nodule's masks in their common box.

    Args:
        segments: One per read.
        scan: The grid of their voxels.
        margin_mm: The least width of the empty border. It may extend beyond the scan.
    """
    voxels = np.concatenate([segment.voxels for segment in segments])
    border_vox = np.ceil(margin_mm / np.array(scan.spacing_mm)).astype(int) + 1
    start = voxels.min(axis=0) - border_vox
    stop = voxels.max(axis=0) + 1 + border_vox

    readers = np.zeros(stop - start, np.uint8)
    for segment in segments:
        z, y, x = (segment.voxels - start).T
        readers[z, y, x] |= 1 << segment.read

    axis_z, axis_y, axis_x = map(_axis_between, scan.axes, start, stop)
    box = Geometry((axis_z, axis_y, axis_x), scan.origin_lps_mm, scan.direction)
    return NativeMasks(readers, len(segments), box)


def _axis_between(axis: Axis, start: int, stop: int) -> Axis:
    """Return the part of an axis with start <= index < stop, extrapolated beyond the axis' ends."""
    centers_mm = [axis.index_to_mm(index) for index in range(start, stop)]
    return Axis.uneven(centers_mm, axis.spacing_mm)
