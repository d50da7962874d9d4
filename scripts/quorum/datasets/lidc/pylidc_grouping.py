"""Group the annotations that outline the same nodule by exactly pylidc's rule, but faster.

pylidc's `Scan.cluster_annotations` measures the smallest distance between two annotations' points
(inclusions and exclusions) in voxel indices: row, column, index of the nearest slice. It merges
annotations whose distance is within a tolerance, which starts at the slice thickness in mm and
shrinks by a factor of 0.9, down to 0.1, while any group of the series has more than four. So it
compares indices with millimetres; we reproduce this quirk, and the report mentions it.
"""

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.files import sha256_text

# ASSUME: voxel indices are compared with a tolerance in mm, as pylidc 0.2.3 does (FACTS: 2651
# groups, 897 of exactly four)
SHRINK = 0.9
MIN_TOLERANCE = 0.1
MAX_READERS = 4


def group_series(points: list, tolerance: float) -> tuple:
    """Return the group of each annotation of one series, and whether none has more than four.

    `points` has each annotation's points as voxel indices, int (points, 3): row, column, slice. The
    first `tolerance`, the slice thickness in mm, is compared with distances in voxel indices.
    """
    distance = distances(points, tolerance)
    while True:
        labels = scipy.sparse.csgraph.connected_components(distance <= tolerance, directed=False)[1]
        if np.bincount(labels).max() <= MAX_READERS:
            return labels, True
        if tolerance * SHRINK < MIN_TOLERANCE:
            return labels, False
        tolerance *= SHRINK


def distances(points: list, reach: float) -> np.ndarray:
    """Return the smallest distance between two annotations' points: (annotations, annotations).

    Only the half above the diagonal is set, the rest and all distances over `reach` are infinite.
    Pairs whose bounding boxes are farther apart are never measured.
    """
    low = np.array([p.min(axis=0) for p in points])
    high = np.array([p.max(axis=0) for p in points])
    gap = np.maximum(low[:, None] - high[None], low[None] - high[:, None]).clip(min=0)
    is_near = np.triu((gap**2).sum(axis=-1) <= reach**2, k=1)
    found, trees = np.full(is_near.shape, np.inf), {}
    for i, j in np.argwhere(is_near):
        small, large = (i, j) if len(points[i]) <= len(points[j]) else (j, i)
        candidates = points[small]
        within = (candidates >= low[large] - reach) & (candidates <= high[large] + reach)
        candidates = candidates[within.all(axis=1)]
        if not len(candidates):
            continue
        if large not in trees:
            options = {"balanced_tree": False, "compact_nodes": False}
            trees[large] = scipy.spatial.cKDTree(points[large], **options)
        # The limit is exclusive, but a pair exactly at `reach` must be found too.
        bound = np.nextafter(reach, np.inf)
        found[i, j] = trees[large].query(candidates, distance_upper_bound=bound)[0].min()
    return found


def sort_ids(annotation_ids) -> list:
    """Return annotation ids in order: numerically if all are digits, otherwise as text."""
    ids = [str(annotation_id) for annotation_id in annotation_ids]
    return sorted(ids, key=int) if all(name.isdigit() for name in ids) else sorted(ids)


def sample_id(series_uid: str, annotation_ids) -> str:
    """Return a nodule's stable id: 8 hex of its series' SHA-256, and 8 of its annotation ids'."""
    return f"{sha256_text(series_uid)[-8:]}-{sha256_text(' '.join(sort_ids(annotation_ids)))[:8]}"
