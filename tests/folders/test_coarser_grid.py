"""A channel on a coarser grid than its own is averaged over each voxel."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from quorum.cases.grids import channels_on_grid
from quorum.images.geometry import Geometry

AXIAL = np.eye(3)


def centred(length, step_mm, direction=AXIAL):
    origin_mm = direction @ np.full(3, -(length - 1) / 2 * step_mm)
    return Geometry.regular((length,) * 3, (step_mm,) * 3, origin_mm, direction)


def on_grid(values, geometry, grid):
    channels, share = channels_on_grid(
        values[None], geometry, "CT.nii", grid, "PET.nii", is_aligned=False
    )
    return channels[0], share


@pytest.mark.parametrize("row", range(32, 36))
def test_a_thin_plate_has_its_mean_wherever_it_lies_in_a_voxel(row):
    ct = np.zeros((64,) * 3, np.int16)
    ct[:, row] = 1000
    averaged, share = on_grid(ct, centred(64, 1), centred(16, 4))
    expected = np.zeros((16,) * 3)
    expected[:, 8] = 250
    np.testing.assert_allclose(averaged, expected, atol=1e-3)
    assert share == 1


@pytest.mark.parametrize("row", range(30, 35))
def test_a_plate_keeps_its_mass_on_a_flipped_and_swapped_grid_of_any_spacing(row):
    ct = np.zeros((64,) * 3, np.int16)
    ct[:, row] = 1000
    swapped = np.array([[0.0, -1, 0], [1, 0, 0], [0, 0, -1]])
    averaged, _ = on_grid(ct, centred(64, 0.98), centred(15, 4.07, swapped))
    np.testing.assert_allclose(averaged.sum(axis=2) * 4.07, 1000 * 0.98, rtol=1e-4)


def test_noise_is_averaged_on_an_oblique_grid():
    ct = np.random.default_rng(0).normal(100, 20, (64,) * 3)
    tilted = Rotation.from_euler("xz", [15, 25], degrees=True).as_matrix()
    averaged, _ = on_grid(ct, centred(64, 1), centred(8, 4, tilted))
    assert averaged.mean() == pytest.approx(100, abs=0.5)
    assert averaged.std() < 2.5


def test_a_coarser_channel_is_interpolated_linearly():
    ramp = np.broadcast_to(4 * np.arange(16.0), (16,) * 3)
    interpolated, _ = on_grid(ramp, centred(16, 4), centred(64, 1))
    np.testing.assert_allclose(interpolated[30, 30, 2:-2], np.arange(60) + 0.5, atol=1e-4)
