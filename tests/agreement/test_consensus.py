"""The consensus methods: known answers, SimpleITK's results, and what holds for all of them."""

import itertools

import numpy as np
import pytest
import SimpleITK as sitk
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy import ndimage
from shard_factory import ball

from quorum.agreement.consensus import (
    CONSENSUS_METHODS,
    MARGIN_VOX,
    ConsensusMethod,
    ReaderPanel,
    consensus_method,
)
from quorum.agreement.consensus.methods.staple import Staple
from quorum.agreement.consensus.readings import ImageReadings
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, GridAxis, tight_box
from quorum.images.legend import Legend
from quorum.images.mask import Mask

NAMED = sorted(CONSENSUS_METHODS.modules().keys() - {"share", "reader"})
EVERY_METHOD = [*NAMED, 0.75, "reader2"]
SHAPE = (24, 24, 24)
EMPTY = np.zeros(SHAPE, bool)


def combine_structures(method, by_structure, spacing_mm=(1, 1, 1), geometry=None, **options):
    """Return the consensus of masks by structure and reader, in which None is a missing one."""
    drawn = [
        {reader: Mask.of(mask > 0) for reader, mask in enumerate(masks) if mask is not None}
        for masks in by_structure
    ]
    shape = next(mask.shape for masks in drawn for mask in masks.values())
    readings = ImageReadings(drawn, geometry or Geometry.regular(shape, spacing_mm), **options)
    method = method if isinstance(method, ConsensusMethod) else consensus_method(method)
    return np.stack([mask.to_array() for mask in readings.consensus(method)])


def combine(method, masks, **options):
    return combine_structures(method, [masks], **options)[0]


def combine_labels(method, maps, num_labels=3, **options):
    """Return the consensus of label maps as a label map, which it must be."""
    labels = range(1, num_labels + 1)
    masks = combine_structures(method, [[each == k for each in maps] for k in labels], **options)
    assert masks.sum(axis=0).max() <= 1
    return np.tensordot(labels, masks, axes=1)


def row(text: str) -> np.ndarray:
    """Return an image (1, 1, x) with a label for each digit, and background for each dot."""
    return np.array([[[int(digit) for digit in text.replace(".", "0")]]])


def random_labels(num_readers: int, seed: int) -> list[np.ndarray]:
    """Return label maps of three touching blobs, which also touch the image's border."""
    rng = np.random.default_rng(seed)

    def noise():
        return ndimage.gaussian_filter(rng.normal(size=(4, 6, 18, 20)), (0, 1, 2.5, 2.5))

    truth = noise()
    return [(truth + 0.7 * noise()).argmax(axis=0) for _ in range(num_readers)]


# ---- Votes ----


@pytest.mark.parametrize(
    ("consensus", "fewest"),
    [("majority", 2), (0.5, 2), ("0.25", 1), (0.75, 3), (1, 4), ("1.0", 4), (0.51, 3), (0.1, 1)],
)
def test_known_levels_of_four_readers(consensus, fewest):
    patterns = np.arange(16).reshape(1, 1, 16)
    mask = combine(consensus, [patterns >> reader & 1 for reader in range(4)])
    np.testing.assert_array_equal(mask, np.bitwise_count(patterns) >= fewest)


@settings(deadline=None)
@given(st.integers(2, 12), st.integers(1, 12))
def test_a_level_of_k_in_n_needs_exactly_k_readers_despite_rounding_errors(num_readers, fewest):
    fewest = min(fewest, num_readers)
    votes = np.arange(num_readers + 1).reshape(1, 1, -1)
    mask = combine(fewest / num_readers, [votes > reader for reader in range(num_readers)])
    np.testing.assert_array_equal(mask, votes >= fewest)


def test_a_missing_reader_has_no_vote_but_an_empty_mask_has():
    masks = [row("11.."), row(".11.")]
    np.testing.assert_array_equal(combine(0.5, [*masks, None]), row("111."))
    np.testing.assert_array_equal(combine("majority", [*masks, row("....")]), row(".1.."))


def test_a_second_reading_is_no_further_vote_but_may_be_chosen():
    legend = Legend(readers=("ann", "ann2", "bob"), repeats={"ann2": ("ann", "2")})
    masks = [row("11.."), row("1..."), row("..11")]
    np.testing.assert_array_equal(combine(0.5, masks, legend=legend), row("1111"))
    np.testing.assert_array_equal(combine("reader2", masks, legend=legend), masks[1])


def test_a_chosen_reader_keeps_their_label_map_and_must_exist():
    maps = random_labels(3, seed=0)
    np.testing.assert_array_equal(combine_labels("reader2", maps), maps[1])
    assert not combine("reader2", [row("11"), row("..")]).any()
    with pytest.raises(InputError, match="only the masks of reader1, reader3"):
        combine("reader2", [row("11"), None, row("1.")])


@pytest.mark.parametrize("consensus", ["mayority", "reader", "share", "reader0", 0, 1.5, "nan"])
def test_an_unknown_consensus_is_refused(consensus):
    with pytest.raises(InputError, match="is unknown"):
        consensus_method(consensus)


def test_a_method_that_returns_probabilities_is_refused():
    class Mean(ConsensusMethod):
        def combine(self, panel):
            return panel.masks.mean(axis=0)

    with pytest.raises(InputError, match=r"returned float64 .* correct Mean\.combine"):
        combine(Mean("mean"), [row("11"), row("1.")])


# ---- All methods ----


@pytest.mark.parametrize("method", EVERY_METHOD)
def test_a_method_describes_itself_and_keeps_what_all_readers_agree_on(method):
    assert consensus_method(method).title
    assert consensus_method(method).definition.endswith(".")
    for mask in (ball(SHAPE, (12, 12, 12), 6), ball(SHAPE, (0, 0, 23), 6), EMPTY, ~EMPTY):
        np.testing.assert_array_equal(combine(method, [mask] * 3), mask)


@pytest.mark.parametrize("method", NAMED)
def test_what_one_of_three_readers_drew_is_dropped(method):
    assert not combine(method, [ball(SHAPE, (12, 12, 12), 4), EMPTY, EMPTY]).any()


@pytest.mark.parametrize("method", EVERY_METHOD)
@pytest.mark.parametrize("num_readers", [2, 3, 4, 5])
def test_neither_the_labels_numbers_nor_the_axes_matter(method, num_readers):
    maps = random_labels(num_readers, seed=num_readers)
    expected = combine_labels(method, maps, spacing_mm=(3, 0.7, 0.7))
    for order in itertools.permutations([1, 2, 3]):
        new = np.array([0, *order])
        renumbered = combine_labels(method, [new[each] for each in maps], spacing_mm=(3, 0.7, 0.7))
        np.testing.assert_array_equal(renumbered, new[expected])

    def reorient(labels):
        return labels[::-1, :, ::-1].transpose(2, 0, 1)

    reoriented = combine_labels(method, list(map(reorient, maps)), spacing_mm=(0.7, 3, 0.7))
    np.testing.assert_array_equal(reoriented, reorient(expected))


# ---- Label maps ----


@pytest.mark.parametrize("method", NAMED)
@pytest.mark.parametrize("num_readers", [2, 3, 4, 5])
def test_what_most_readers_labelled_gets_one_of_their_labels(method, num_readers):
    maps = np.stack(random_labels(num_readers, seed=0))
    labels = combine_labels(method, maps)
    is_labelled = (maps > 0).mean(axis=0) > 0.5
    assert labels[is_labelled].all()
    assert (maps == labels).any(axis=0)[labels > 0].all()


@pytest.mark.parametrize("num_readers", [2, 3, 4, 5])
def test_a_label_with_more_than_half_of_the_votes_wins_as_in_simpleitk(num_readers):
    maps = np.stack(random_labels(num_readers, seed=1)).astype(np.uint8)
    voted = sitk.GetArrayFromImage(sitk.LabelVoting(list(map(sitk.GetImageFromArray, maps)), 9))
    is_clear = (maps == voted).mean(axis=0) > 0.5
    assert 0.5 < is_clear.mean() < 1
    np.testing.assert_array_equal(combine_labels("majority", maps)[is_clear], voted[is_clear])


@pytest.mark.parametrize(
    ("method", "maps", "expected"),
    [
        ("majority", [".11222222.", ".11111122."], ".11112222."),
        ("shape", [".11222222.", ".11111122."], ".11112222."),
        # Equally near, or no undisputed voxel at all: the first reader decides.
        ("majority", [".12222.", ".11112."], ".11222."),
        ("majority", [".22.", ".11."], ".22."),
        # No label has half of the votes. The one with the most wins, however far it is.
        ("majority", ["113..2", "112..2", "112..2", "11...2", "111..2"], "112..2"),
        ("majority", ["11.33", "12.33", "13.33"], "11.33"),
        # All readers labelled the middle, but only three of them its right.
        (1.0, ["1112", "1222", "1222", "12.2"], "12.2"),
    ],
)
def test_known_borders_between_labels(method, maps, expected):
    np.testing.assert_array_equal(combine_labels(method, list(map(row, maps))), row(expected))


@pytest.mark.parametrize(("thickness_mm", "winner"), [(1, 2), (5, 1)])
def test_the_nearest_label_is_measured_in_millimetres(thickness_mm, winner):
    """The disputed voxel is one slice from label 2, and two columns from label 1."""
    maps = [np.concatenate([row("2.."), row(f"{label}.1")]) for label in (1, 2)]
    assert combine_labels("majority", maps, spacing_mm=(thickness_mm, 1, 1))[1, 0, 0] == winner


def test_structures_that_overlap_stay_separate_masks():
    organ = [row("1111......")] * 2
    tumour = [row(".1........"), row("..1.......")]
    left, right = [row(".....1...."), row(".....111..")], [row("......111."), row("........1.")]
    masks = combine_structures("majority", [organ, tumour, left, right])
    expected = ["1111......", ".11.......", ".....11...", ".......11."]
    np.testing.assert_array_equal(masks, list(map(row, expected)))


def test_a_structure_that_a_reader_did_not_label_competes_with_its_share_of_the_votes():
    first = [row("11."), row("1.."), row("11.")]
    second = [None, row(".11"), None]
    masks = combine_structures("majority", [first, second, [None] * 3])
    np.testing.assert_array_equal(masks, [row("1.."), row(".11"), row("...")])


# ---- Shape-based averaging ----


@pytest.mark.parametrize("radii", [(4, 8), (3, 4, 11), (5, 5, 5, 9), (4, 5, 6, 7, 8)])
def test_the_average_of_balls_has_their_mean_radius(radii):
    average = combine("shape", [ball(SHAPE, (11.5,) * 3, radius) for radius in radii])
    assert (average >= ball(SHAPE, (11.5,) * 3, 5.6)).all()
    assert (average <= ball(SHAPE, (11.5,) * 3, 6.4)).all()


def test_tied_voxels_are_added_from_the_inside_up_to_the_mean_volume():
    """All disputed voxels of two squares that are one row apart in size are exactly midway."""
    short, long = np.zeros((2, 1, 12, 14), bool)
    short[0, 2:8, 2:12] = long[0, 2:9, 2:12] = True
    long[0, 8, [2, 11]] = False
    np.testing.assert_array_equal(
        combine("shape", [short, long])[0, 8], row(".....1111.....")[0, 0]
    )


def test_distances_are_in_millimetres():
    """One reader continues a narrow lesion for three slices. That is far only if they are thick."""
    short, long = np.zeros((2, 8, 1, 13), bool)
    short[1:3, :, 2:11] = long[1:6, :, 2:11] = True
    thin = combine("shape", [short, long], spacing_mm=(0.4, 1, 1))
    thick = combine("shape", [short, long], spacing_mm=(12, 1, 1))
    assert thin[3].sum() == 9
    assert not thick[3:].any()
    # The same holds if only the lesion's own slices are thick.
    uneven = GridAxis.uneven([0, 8, 16, 28, 40, 52, 60, 68])
    regular = Geometry.regular(short.shape, (1, 1, 1))
    geometry = Geometry((uneven, *regular.axes[1:]), regular.origin_lps_mm, regular.direction)
    np.testing.assert_array_equal(combine("shape", [short, long], geometry=geometry), thick)


def test_the_images_border_and_unknown_voxels_are_no_border_of_a_mask():
    masks = [row("11........"), row("11111111..")]
    np.testing.assert_array_equal(combine("shape", masks), row("11111....."))
    masks = [row("..11........"), row("..11111111..")]
    coverage = row("..1111111111") > 0
    np.testing.assert_array_equal(combine("shape", masks, coverage=coverage), row("..11111....."))


@pytest.mark.parametrize(
    ("masks", "expected"),
    [
        # One of two readers is a majority, so the second lesion stays as it was drawn.
        ([".111....111.", ".11111......"], ".1111...111."),
        # One of three isn't.
        ([".111....111.", ".111........", ".111........"], ".111........"),
        # The reader who missed a lesion doesn't shrink it.
        (["..111.....", "..1111111.", ".........."], "..11111..."),
        # Two of three keep the second lesion, although one of them joins it to the first.
        ([".111.......1.", ".11111111111.", ".111........."], ".111111....1."),
    ],
)
def test_the_majority_decides_which_lesions_exist(masks, expected):
    np.testing.assert_array_equal(combine("shape", list(map(row, masks))), row(expected))


def test_a_lesion_whose_masks_only_touch_has_no_average_but_is_kept():
    first, second = np.zeros((2, 1, 8, 8), bool)
    first[0, 1:4, 1:4] = second[0, 4:7, 4:7] = True
    np.testing.assert_array_equal(combine("shape", [first, second]), first | second)


# ---- STAPLE ----


@pytest.mark.parametrize("num_readers", [2, 3, 4, 5, 70])
@pytest.mark.parametrize("center", [(12, 12, 12), (1, 22, 12)], ids=["inside", "at the border"])
def test_staple_equals_simpleitks_in_the_box_with_its_margin(num_readers, center):
    rng = np.random.default_rng(num_readers)
    masks = [
        ball(SHAPE, center + rng.normal(size=3), rng.uniform(3, 5)) for _ in range(num_readers)
    ]
    box = tight_box(*masks, margin=0)
    padded = [np.pad(mask[box], MARGIN_VOX).astype(np.uint8) for mask in masks]
    expected = sitk.GetArrayFromImage(sitk.STAPLE(list(map(sitk.GetImageFromArray, padded))))
    expected = expected[np.any(padded, axis=0)]

    is_drawn = np.any(masks, axis=0)
    panel = ReaderPanel(np.stack(masks) > 0, Geometry.regular(SHAPE, (1, 1, 1)), ~EMPTY)
    np.testing.assert_allclose(Staple("staple").probability(panel)[is_drawn], expected, atol=1e-4)
    is_clear = np.abs(expected - 0.5) > 1e-3
    inside = combine("staple", masks)[is_drawn]
    np.testing.assert_array_equal(inside[is_clear], expected[is_clear] > 0.5)


def test_staple_of_one_lesion_leaves_out_a_mask_that_resampling_has_emptied():
    mask = ball(SHAPE, (12, 12, 12), 4)
    np.testing.assert_array_equal(
        combine("staple", [EMPTY, mask, EMPTY], is_marked_by_all=True), mask
    )


# ---- The default for two readers ----


def shifted_balls():
    return [ball(SHAPE, (12, 12, center), 6) for center in (10.3, 12.3)]


def vessel(offset: int) -> np.ndarray:
    """Return a thin line, whose middle a reader has drawn `offset` voxels to the side."""
    mask = EMPTY.copy()
    mask[1, 2:4, 1:8] = mask[1, 2:4, 16:23] = mask[1, 2 + offset : 4 + offset, 7:17] = True
    mask[1, 2 : 4 + offset, [7, 16]] = True
    return mask


@pytest.mark.parametrize("others", [[], [None, None]])
def test_by_default_two_readers_have_their_mean_volume(others):
    first, second = shifted_balls()
    consensus = combine("majority", [first, *others, second])
    assert consensus.sum() == pytest.approx((first.sum() + second.sum()) / 2, rel=0.02)
    assert (first | second).sum() > 1.2 * consensus.sum()


def test_only_a_structure_that_averaging_would_break_is_the_union():
    vessels, balls = [vessel(0), vessel(4)], shifted_balls()
    assert ndimage.label(combine("shape", vessels), np.ones((3, 3, 3)))[1] > 1
    united, averaged = combine_structures("majority", [vessels, balls])
    np.testing.assert_array_equal(united, vessels[0] | vessels[1])
    np.testing.assert_array_equal(averaged, combine("shape", balls))


def test_lesions_that_only_one_of_two_readers_found_are_no_fragments():
    first, second = shifted_balls()
    masks = [first | ball(SHAPE, (2, 2, 2), 1.5), second | ball(SHAPE, (21, 21, 21), 1.5)]
    np.testing.assert_array_equal(combine("majority", masks), combine("shape", masks))


def test_two_readers_label_maps_are_averaged_and_have_no_gap_between_labels():
    maps = [row("..111122222222...."), row("....111111112222..")]
    np.testing.assert_array_equal(combine_labels("majority", maps), row("...111111222222..."))


def test_the_majority_of_four_is_still_a_vote():
    first, second = shifted_balls()
    np.testing.assert_array_equal(combine("majority", [first, second] * 2), first | second)
