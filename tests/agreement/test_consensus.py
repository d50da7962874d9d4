"""Consensus: majority, levels, single readers, others; STAPLE and its edge cases."""

import numpy as np
import pytest
import SimpleITK as sitk
from hypothesis import given, settings
from hypothesis import strategies as st
from shard_factory import ball

from quorum.agreement.consensus import (
    consensus_mask,
    leave_one_out_mask,
    lesion_staple_table,
    level_mask,
    reader_mask,
    share_of_readers,
)
from quorum.agreement.staple import estimate_staple
from quorum.core.errors import InputError
from quorum.images.label_map import LabelMap

ALL_PATTERNS = np.arange(16, dtype=np.uint8)  # every combination of four readers
VOTES = np.bitwise_count(ALL_PATTERNS)
SHAPE = (36, 36, 36)


def test_a_voxels_share_is_its_votes_over_the_number_of_readers():
    assert share_of_readers(ALL_PATTERNS, 4).tolist() == (VOTES / 4).tolist()


@pytest.mark.parametrize(
    ("consensus", "fewest"),
    [("majority", 2), (0.5, 2), ("0.25", 1), (0.75, 3), (1, 4), ("1.0", 4), (0.51, 3), (0.1, 1)],
)
def test_known_levels_of_four_readers(consensus, fewest):
    mask = consensus_mask(ALL_PATTERNS, 4, None, consensus)
    assert mask.tolist() == [votes >= fewest for votes in VOTES]


def test_two_of_three_are_a_majority_and_one_is_not():
    """The first eight patterns of bits are those of three readers."""
    assert (
        consensus_mask(ALL_PATTERNS[:8], 3, None, "majority").tolist() == (VOTES[:8] >= 2).tolist()
    )


def test_one_of_two_readers_counts_as_a_majority():
    """The patterns of two readers' bits are: neither, the first, the second, both."""
    assert consensus_mask(ALL_PATTERNS[:4], 2, None, "majority").tolist() == [
        False,
        True,
        True,
        True,
    ]


@settings(deadline=None)
@given(st.integers(1, 8), st.integers(1, 8))
def test_a_level_of_k_in_n_needs_exactly_k_readers_despite_rounding_errors(num_readers, fewest):
    fewest = min(fewest, num_readers)
    bits = (1 << np.arange(num_readers + 1)) - 1  # 0, 1, 2, .. readers
    mask = level_mask(bits.astype(np.uint8), num_readers, fewest / num_readers)
    assert mask.tolist() == [votes >= fewest for votes in range(num_readers + 1)]


def test_a_single_reader_is_its_bit():
    """The setting counts readers from 1, and `reader_mask` from 0."""
    has_third_bit = [bool(bits & 0b0100) for bits in range(16)]
    assert consensus_mask(ALL_PATTERNS, 4, None, "reader3").tolist() == has_third_bit
    assert reader_mask(ALL_PATTERNS, num_readers=4, reader=2).tolist() == has_third_bit


def test_staple_is_thresholded_at_one_half():
    probability = np.array([0.0, 0.4999, 0.5, 1.0], np.float32)
    assert consensus_mask(ALL_PATTERNS[:4], 4, probability, "staple").tolist() == [0, 0, 1, 1]


def test_staple_without_its_probability_is_an_error_and_not_an_empty_mask():
    with pytest.raises(ValueError, match="STAPLE's probability"):
        consensus_mask(ALL_PATTERNS, 4, None, "staple")


def test_the_majority_of_the_others_leaves_the_reader_out():
    # Without reader 1's bit, 0b0010, two of the other three are a majority.
    others = [(bits & 0b1101).bit_count() >= 2 for bits in range(16)]
    assert leave_one_out_mask(ALL_PATTERNS, num_readers=4, left_out=1).tolist() == others


@settings(deadline=None)
@given(st.integers(2, 8), st.data())
def test_the_others_do_not_depend_on_the_reader_left_out(num_readers, data):
    left_out = data.draw(st.integers(0, num_readers - 1))
    bits = np.arange(1 << num_readers, dtype=np.uint8)
    flipped = bits ^ np.uint8(1 << left_out)
    mask = leave_one_out_mask(bits, num_readers, left_out)
    assert np.array_equal(mask, leave_one_out_mask(flipped, num_readers, left_out))


@pytest.mark.parametrize("consensus", ["mayority", "reader", "reader0", "reader5", 0, 1.5, "nan"])
def test_an_unknown_consensus_is_refused(consensus):
    with pytest.raises(InputError, match="to fix it"):
        consensus_mask(ALL_PATTERNS, 4, None, consensus)


def readers_of(*masks):
    """Return masks of one shape as one array, in which bit k is the k-th mask."""
    return np.bitwise_or.reduce([mask.astype(np.uint8) << bit for bit, mask in enumerate(masks)])


def lesion_staple(readers):
    """Return STAPLE's probability (z, y, x) for the bits of a lesion's readers."""
    masks = LabelMap.from_readers(readers[None])
    return lesion_staple_table(masks)[masks.values, 0]


def test_staple_has_the_size_of_the_vote_when_readers_nearly_agree():
    radii = (9.0, 9.5, 10.0, 10.5)
    readers = readers_of(*[ball(SHAPE, (17.5,) * 3, radius) for radius in radii])
    inside = lesion_staple(readers) >= 0.5
    assert inside.sum() == pytest.approx(level_mask(readers, 4, level=0.5).sum(), rel=0.1)


def test_staple_of_equal_readers_is_their_mask():
    mask = ball(SHAPE, (17, 17, 17), 6)
    assert np.array_equal(lesion_staple(readers_of(mask, mask, mask)), mask)


def test_staple_leaves_an_empty_reader_out():
    masks = [ball(SHAPE, (17, 17, 17 + k), 6) for k in range(3)]
    empty = np.zeros(SHAPE, np.uint8)
    probability = lesion_staple(readers_of(masks[0], empty, masks[1], masks[2]))
    assert np.array_equal(probability, lesion_staple(readers_of(*masks)))


def test_staple_of_one_reader_is_that_reader():
    mask = ball(SHAPE, (17, 17, 17), 6)
    probability = lesion_staple(readers_of(np.zeros(SHAPE), mask))
    assert np.array_equal(probability, mask)


def test_staple_of_empty_masks_is_zero():
    assert not lesion_staple(np.zeros((4, 4, 4), np.uint8)).any()


def test_staple_is_finite_where_readers_are_apart():
    masks = [ball(SHAPE, (17, 8, 8), 4), ball(SHAPE, (17, 26, 26), 4)]
    probability = lesion_staple(readers_of(*masks))
    assert np.isfinite(probability).all()
    assert 0 <= probability.min() <= probability.max() <= 1


@pytest.mark.parametrize("num_readers", [2, 3, 5, 70])
def test_staple_equals_simpleitks(num_readers):
    generator = np.random.default_rng(num_readers)
    masks = [
        ball((16, 16, 16), 8 + generator.normal(size=3), generator.uniform(3, 5))
        for _ in range(num_readers)
    ]
    expected = sitk.STAPLE([sitk.GetImageFromArray(mask.astype(np.uint8)) for mask in masks])
    np.testing.assert_allclose(estimate_staple(masks), sitk.GetArrayFromImage(expected), atol=1e-4)


def test_staple_drops_what_one_of_three_readers_drew():
    empty = np.zeros(SHAPE, bool)
    assert estimate_staple([ball(SHAPE, (17, 17, 17), 4), empty, empty]).max() < 0.5
