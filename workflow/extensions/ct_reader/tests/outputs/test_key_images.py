"""Pictures name the patient's right and left only if these are known, and show the calipers."""

import io
from dataclasses import replace

import numpy as np
import pytest
from chest_factory import write_chest
from PIL import Image
from scipy import ndimage

from quorum.chest.series.opening import open_series
from quorum.images.geometry import cube_geometry
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.measurements.size import MeasuredNodule, measure_nodule
from quorum_ct_reader.outputs.key_images import PANEL_PX, key_image, overview_image

TOP_CORNERS = (np.s_[:32, :32], np.s_[:32, -32:])


@pytest.mark.parametrize("is_side_known", [True, False])
def test_r_and_l_are_written_only_if_the_side_is_known(tmp_path, is_side_known):
    scan = open_series(write_chest(tmp_path / "chest.nii"))
    # In a scan of air, only letters are bright.
    air_hu = np.full_like(scan.voxels, -1000)
    scan = replace(scan, voxels=air_hu, is_side_known=is_side_known)
    jpeg = overview_image(scan, scan.geometry.origin_lps_mm)
    pixels = np.asarray(Image.open(io.BytesIO(jpeg)))
    for corner in TOP_CORNERS:
        has_letter = pixels[corner].max() > 200
        assert has_letter == is_side_known


@pytest.mark.parametrize(("normal", "panel"), [(0, 1), (1, 2), (2, 2)])
def test_the_calipers_lie_within_the_outline_in_every_plane(tmp_path, normal, panel):
    """The mask is a flat, slanted ellipse, so mirrored calipers would stick out of it."""
    scan = open_series(write_chest(tmp_path / "chest.nii"))
    depth, row, column = np.indices((30, 30, 30)) - 14.5
    ellipse = (depth / 2) ** 2 + ((row + column) / 20) ** 2 + ((row - column) / 8) ** 2 < 1
    mask = np.moveaxis(ellipse, 0, normal)
    grid = cube_geometry(scan.geometry, (70, 0, 0), shape=mask.shape, spacing_mm=1)
    measurements = measure_nodule(mask, mask, np.zeros(mask.shape), grid, slice_spacing_mm=1)
    nodule = MeasuredNodule(
        mask,
        mask,
        grid,
        np.zeros(mask.shape),
        probability=1,
        is_truncated=False,
        measurements=measurements,
    )
    finding = Finding(
        center_lps_mm=(70, 0, 0),
        side="left",
        probability=None,
        region="point1",
        segmentation=nodule,
        origin=None,
    )

    pixels = np.asarray(Image.open(io.BytesIO(key_image(scan, finding))), int)
    red, _, blue = pixels[:, panel * PANEL_PX : (panel + 1) * PANEL_PX].T
    is_caliper = blue - red > 150
    is_outlined = ndimage.binary_fill_holes(np.abs(blue - red) > 80)
    # Opening removes lines that stick out.
    is_nodule = ndimage.binary_opening(is_outlined, iterations=3)
    assert is_caliper.sum() > 200
    assert is_nodule[is_caliper].mean() > 0.98
