"""Simulated clicks, and the crops around them."""

from types import SimpleNamespace

import numpy as np
from hypothesis import given
from hypothesis import strategies as st
from texts import CHARACTERS

from quorum.data.samples.clicks import click_points, crop_starts

CROP_VOX = (16, 32, 32)
CUBE_VOX = (20, 40, 40)


def one_nodule(readers, sample_id="a"):
    """Return a substitute for a `SampleSet` of one nodule with four readers' bits (z, y, x)."""
    return SimpleNamespace(
        readers=lambda _: readers[None],
        stable_id=lambda _: sample_id,
        num_readers=[4],
        spacing_mm=1.0,
    )


@given(st.integers(0, 10**6), st.text(CHARACTERS, min_size=1, max_size=9), st.integers(1, 15))
def test_clicks_are_reproducible_and_at_their_offsets_from_the_nodules_centre(
    seed, sample_id, bits
):
    readers = np.zeros((21, 41, 41), np.uint8)
    readers[8:13, 18:23, 18:23] = bits
    nodule = one_nodule(readers, sample_id)
    points = click_points(nodule, 0, offsets_mm=[0, 2, 4], seed=seed)
    assert np.array_equal(points, click_points(nodule, 0, offsets_mm=[0, 2, 4], seed=seed))
    assert np.allclose(points[0], [10, 20, 20]), "the middle of the mask"
    assert np.allclose(np.linalg.norm(points - points[0], axis=1), [0, 2, 4])


def test_without_any_mask_the_click_is_the_cubes_centre():
    nodule = one_nodule(np.zeros((5, 7, 9), np.uint8))
    assert click_points(nodule, 0, offsets_mm=[0], seed=0).tolist() == [[2, 3, 4]]


@given(st.lists(st.floats(-50, 150), min_size=3, max_size=3))
def test_a_crop_stays_in_the_cube(point):
    (start,) = crop_starts([point], CROP_VOX, CUBE_VOX)
    assert (start >= 0).all()
    assert (start + CROP_VOX <= CUBE_VOX).all()


def test_a_crop_is_centred_on_the_click():
    """A click in the cube's middle leaves half of the spare (4, 8, 8) voxels before the crop."""
    assert crop_starts([[9.5, 19.5, 19.5]], CROP_VOX, CUBE_VOX).tolist() == [[2, 4, 4]]
