"""All masks of an image as one map."""

import numpy as np
import pytest

from quorum.images import resampling
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap, are_exclusive
from quorum.images.resampling import resample_all

SHAPE = (12, 14, 16)
NATIVE = Geometry.regular(SHAPE, (2, 1, 1))
GRID = Geometry.regular((16, 7, 10), (1.5, 2, 1.6), (0.3, 0.5, -0.25))


def blocks(num_labels):
    """Return a label map of `SHAPE` in blocks of 4 x 2 x 4 voxels."""
    coarse = np.random.default_rng(0).integers(0, num_labels + 1, (3, 7, 4))
    return np.kron(coarse, np.ones((4, 2, 4), int))


def one_hot(labels, num_labels):
    return labels == np.arange(1, num_labels + 1)[:, None, None, None]


@pytest.mark.parametrize(("dtype", "num_readers"), [(np.uint8, 1), (np.uint8, 8), (np.int64, 63)])
def test_overlaps_and_readers_survive(dtype, num_readers):
    readers = np.random.default_rng(0).integers(0, 1 << num_readers, (3, 6, 7, 8)).astype(dtype)
    masks = LabelMap.from_readers(readers)
    assert np.array_equal(masks.to_readers(), readers)
    assert np.array_equal(masks.mask(1, reader=0).to_array(), readers[1] & 1)
    assert np.array_equal(masks.counts @ (masks.table > 0), (readers > 0).sum(axis=(1, 2, 3)))
    assert not are_exclusive(masks.table)


def test_a_hundred_exclusive_labels_take_a_byte_per_voxel():
    labels = np.arange(np.prod(SHAPE)).reshape(SHAPE) % 101
    masks = LabelMap.from_readers(one_hot(labels, 100))
    assert masks.values.dtype == np.uint8
    assert np.array_equal(masks.values, labels)
    assert are_exclusive(masks.table)


def test_labels_stay_exclusive_if_two_readers_give_a_voxel_different_ones():
    masks = LabelMap.from_readers(np.array([0b01, 0b10], np.uint8).reshape(2, 1, 1, 1))
    assert are_exclusive(masks.table)


def test_an_erased_overlap_leaves_no_trace():
    readers = np.array([[1, 1, 0], [0, 1, 1]], np.uint8).reshape(2, 1, 1, 3)
    masks = LabelMap.from_readers(readers).without(readers.all(axis=0))
    assert masks.to_readers().reshape(2, 3).tolist() == [[1, 0, 0], [0, 0, 1]]
    assert are_exclusive(masks.table)


def test_each_readers_lone_mask_keeps_the_voxels_that_are_half_inside():
    readers = blocks(3).astype(np.uint8)[None]
    resampled = LabelMap.from_readers(readers).resampled(NATIVE, GRID)
    for reader in range(2):
        expected = resample_all(readers[0] >> reader & 1, NATIVE, GRID) >= 0.5
        assert np.array_equal(resampled.mask(0, reader).to_array(), expected)


@pytest.mark.parametrize("slab_vox", [200, 1 << 24])
def test_a_resampled_voxel_gets_the_label_with_the_largest_share(monkeypatch, slab_vox):
    monkeypatch.setattr(resampling, "_SLAB_VOX", slab_vox)
    labels = blocks(9)
    resampled = LabelMap.from_readers(one_hot(labels, 9)).resampled(NATIVE, GRID)
    assert are_exclusive(resampled.table)
    shares = resample_all(one_hot(labels + 1, 10), NATIVE, GRID)
    chosen = np.tensordot(np.arange(1, 10), resampled.to_readers(), 1)
    chosen_share = np.take_along_axis(shares, chosen[None], 0)[0]
    np.testing.assert_allclose(chosen_share, shares.max(axis=0), atol=1e-6)
