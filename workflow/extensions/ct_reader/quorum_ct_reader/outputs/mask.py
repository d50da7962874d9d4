"""Write all findings of a scan as one label map, to correct in 3D Slicer or ITK-SNAP."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from quorum.core.data_kinds import label_of
from quorum.images.image_files import write_volume
from quorum.images.orientation import orientation_to
from quorum.images.scans import Scan
from quorum.images.series_masks import to_series
from quorum_ct_reader.findings import Finding


def write_mask(path: Path, findings: Sequence[Finding], scan: Scan) -> None:
    """Write a volume in which each finding's voxels have its rank, and all others 0.

    It has the grid of the scan's files, with their order of axes, because ITK-SNAP overlays a mask
    voxel by voxel. If the slices are tilted or uneven, it has the regular grid that they were read
    on. Where findings overlap, the first keeps the voxel.
    """
    labels = np.zeros(scan.geometry.shape, np.min_scalar_type(len(findings)))
    for finding in reversed(findings):
        if segmentation := finding.segmentation:
            placed = to_series(segmentation.mask, segmentation.geometry, scan.geometry)
            box = tuple(map(slice, placed.start, np.add(placed.start, placed.array.shape)))
            labels[box][placed.array] = finding.rank
    stored = scan.stored_geometry or scan.geometry
    note = label_of(scan.data_kind).prefix + "findings by rank"
    write_volume(path, orientation_to(scan.geometry, stored).apply(labels), stored, note)
