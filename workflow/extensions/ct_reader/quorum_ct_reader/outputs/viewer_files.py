"""The voxels and masks that a report embeds for its viewer; see page/types.d.ts."""

import json

import numpy as np

from quorum.core.arrays import Array
from quorum.images.geometry import Geometry, flip_array
from quorum.images.padding import OUTSIDE_HU
from quorum.images.scans import Scan
from quorum.images.series_masks import to_series
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.follow_up.earlier_scans import FollowUp
from quorum_ct_reader.lungs.extent import Lungs
from quorum_ct_reader.outputs.page_follow_up import caption_of, landmarks
from quorum_ct_reader.reading import ScanReading

_LUNG_MARGIN_MM = 20.0
"""A report holds a scan up to this far around the lungs."""
_EARLIER_STEP_HU = 8
"""Rounded to these steps, the earlier scan takes far less space."""


def viewer_files(reading: ScanReading) -> dict[str, bytes]:
    """Return the files by their names: the scan, its findings, and the latest earlier scan."""
    scan = reading.scan
    grid = scan.geometry.canonical()
    description = {
        "isSideKnown": scan.is_side_known,
        "findings": [_describe_finding(finding, grid) for finding in reading.findings],
    }
    files = _volume_files("scan", _around_lungs(scan, reading.lungs), grid)
    files["scan.json"] = json.dumps(description).encode()
    if reading.follow_up:
        files |= _earlier_scan_files(reading.follow_up)
    return files


def _volume_files(name: str, image_hu: Array, geometry: Geometry) -> dict[str, bytes]:
    grid = {
        "shape": geometry.shape,
        "spacingMm": geometry.spacing_mm,
        "originLpsMm": geometry.index_to_lps((0, 0, 0)).tolist(),
        "axes": [geometry.vector(axis).tolist() for axis in range(3)],
    }
    return {
        f"{name}.grid.json": json.dumps(grid).encode(),
        f"{name}.int16": image_hu.astype("<i2", copy=False).tobytes(),
    }


def _describe_finding(finding: Finding, grid: Geometry) -> dict[str, object]:
    description: dict[str, object] = {"centerLpsMm": list(finding.center_lps_mm)}
    segmentation = finding.segmentation
    if segmentation is None:
        return description
    for name, mask in {"mask": segmentation.mask, "tightMask": segmentation.tight}.items():
        if not mask.any():
            continue
        on_grid = to_series(mask, segmentation.geometry, grid)
        digits = on_grid.array.astype(np.uint8) + ord("0")
        description[name] = {
            "start": [int(position) for position in on_grid.start],
            "shape": on_grid.array.shape,
            "digits": digits.tobytes().decode(),
        }
    return description


def _around_lungs(scan: Scan, lungs: Lungs) -> Array:
    """Return a scan (z, y, x) [HU] on its canonical grid, with padding far from the lungs."""
    assert scan.voxels is not None, "the scan must be in memory"
    whole_hu = flip_array(scan.voxels, scan.geometry.canonical_flips())
    grid = scan.geometry.canonical()
    corners = [grid.lps_to_index(corner) for corner in lungs.box_lps_mm(_LUNG_MARGIN_MM)]
    first_voxel, last_voxel = np.rint(corners).clip(min=0).astype(int)
    box = tuple(map(slice, first_voxel, last_voxel + 1))
    image_hu = np.full(grid.shape, OUTSIDE_HU, np.int16)
    image_hu[box] = whole_hu[box]
    return image_hu


def _earlier_scan_files(follow_up: FollowUp) -> dict[str, bytes]:
    earlier = follow_up.records[-2]  # the last record is the present scan
    around_lungs = earlier.whole.between(*earlier.lungs.box_lps_mm(_LUNG_MARGIN_MM))
    nearest_steps = (around_lungs.image_hu + _EARLIER_STEP_HU // 2) // _EARLIER_STEP_HU
    description = {
        "caption": caption_of(earlier),
        "landmarks": [
            {"present": present_lps_mm, "earlier": earlier_lps_mm}
            for present_lps_mm, earlier_lps_mm in landmarks(follow_up)
        ],
    }
    files = _volume_files("earlier", nearest_steps * _EARLIER_STEP_HU, around_lungs.geometry)
    files["earlier.json"] = json.dumps(description).encode()
    return files
