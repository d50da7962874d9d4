"""Scores of one structure: known results, on the same grid and region for readers and model."""

import numpy as np
import pytest

from quorum.images.legend import Legend
from quorum.results.evaluation.scores import reader_comparisons, reference_masks, score_structure

SHAPE = (20, 30, 30)
SPACING_MM = (1, 1, 1)


def block(z, y, x, side=6):
    """Return a mask with a cube whose first voxel is (z, y, x)."""
    mask = np.zeros(SHAPE, bool)
    mask[z : z + side, y : y + side, x : x + side] = True
    return mask


def as_bits(masks):
    """Return masks of one shape as one array, in which bit k is the k-th mask."""
    return sum(mask.astype(np.uint8) << k for k, mask in enumerate(masks))


def rows_by_pair(rows):
    """Return rows by (offset, subject, reference)."""
    return {(row["offset_mm"], row["subject"], row["reference"]): row for row in rows}


@pytest.fixture
def scored():
    """Three readers agree; the fourth and the model are shifted by two voxels in x.

    That is the model's mask for a click at the centre. For a click 4 mm away, its mask is empty.
    """
    readers = as_bits([block(5, 10, 10)] * 3 + [block(5, 10, 12)])
    references = reference_masks(readers, num_readers=4, latent=block(5, 10, 11))
    predicted = {0.0: block(5, 10, 12), 4.0: np.zeros(SHAPE, bool)}
    rows = score_structure(
        predicted, references, coverage=np.ones(SHAPE, bool), spacing_mm=SPACING_MM
    )
    return rows_by_pair(rows)


def test_shifted_cubes_have_the_scores_computed_by_hand(scored):
    """Masks are cubes of 6 voxels. A shift by 2 leaves 4 of their 6 columns in common."""
    row = scored[0.0, "model", "consensus"]
    assert row["dice"] == pytest.approx(4 / 6)
    assert row["iou"] == pytest.approx(4 / 8)
    assert row["hd95_mm"] == pytest.approx(2)
    assert row["volume_mm3"] == 6**3
    assert row["volume_error_mm3"] == 0
    assert scored[0.0, "model", "reader4"]["dice"] == 1
    assert scored[0.0, "model", "reader4"]["assd_mm"] == 0
    assert scored[0.0, "model", "latent"]["dice"] == pytest.approx(5 / 6)
    assert scored[0.0, "reader4", "others4"]["dice"] == pytest.approx(4 / 6)
    assert scored[0.0, "reader1", "reader2"]["dice"] == 1
    # Without reader 1, two of three still agree, and reader 4 is alone.
    assert scored[0.0, "model", "others1"]["dice"] == pytest.approx(4 / 6)


def ball(radius, center_x=24.0):
    """Return a ball of a radius in voxels: bool (48, 48, 48)."""
    z, y, x = np.ogrid[:48, :48, :48]
    return (z - 24.0) ** 2 + (y - 24.0) ** 2 + (x - center_x) ** 2 <= radius**2


def score_pair(predicted, reference, spacing_mm=1.0, distance_mm=None):
    """Return the model's row of `scores` if four readers all drew `reference` (z, y, x)."""
    references = reference_masks(as_bits([reference] * 4), num_readers=4)
    coverage = np.ones(reference.shape, bool)
    rows = score_structure(
        {0.0: predicted},
        references,
        coverage=coverage,
        spacing_mm=(spacing_mm,) * 3,
        readers_distance_mm=distance_mm,
    )
    return rows_by_pair(rows)[0.0, "model", "consensus"]


def test_concentric_balls_have_their_analytic_scores():
    """The model's radius is 12 mm and the readers' 8 mm, so the surfaces are 4 mm apart.

    That is beyond the surface Dice's tolerance of 1 mm, and within the readers' of 4.5 mm.
    """
    row = score_pair(ball(12), ball(8), distance_mm=4.5)
    volumes = [4 / 3 * np.pi * radius**3 for radius in (8, 12)]
    readers_mm3, model_mm3 = volumes
    assert row["dice"] == pytest.approx(2 * readers_mm3 / sum(volumes), rel=0.02)
    assert row["volume_error_mm3"] == pytest.approx(model_mm3 - readers_mm3, rel=0.02)
    assert row["volume_error_share"] == pytest.approx((12 / 8) ** 3 - 1, rel=0.03)
    assert row["assd_mm"] == pytest.approx(4, abs=0.4)
    assert row["hd95_mm"] == pytest.approx(4, abs=0.7)
    assert row["hd95_pooled_mm"] <= row["hd95_mm"]
    assert row["center_distance_mm"] == pytest.approx(0, abs=1e-9)
    assert row["surface_dice_1mm"] == 0
    assert row["surface_dice_readers"] > 0.9
    assert row["is_hit"]


def test_distances_are_in_mm():
    """The same two balls, 3 voxels apart (x = 27 and 24), with voxels of 1 mm and of 0.5 mm."""
    coarse = score_pair(ball(8, center_x=27), ball(8), spacing_mm=1.0)
    fine = score_pair(ball(8, center_x=27), ball(8), spacing_mm=0.5)
    assert coarse["center_distance_mm"] == pytest.approx(3)
    for name in ("hd95_mm", "hd95_pooled_mm", "assd_mm", "center_distance_mm"):
        assert fine[name] == pytest.approx(coarse[name] / 2)
    assert fine["volume_mm3"] == pytest.approx(coarse["volume_mm3"] / 8)
    assert fine["surface_dice_1mm"] > coarse["surface_dice_1mm"]


def test_a_hit_needs_an_iou_of_a_tenth_or_two_empty_masks():
    assert not score_pair(ball(8, center_x=24 + 14), ball(8))["is_hit"]  # IoU 0.01
    assert score_pair(ball(8, center_x=24 + 9), ball(8))["is_hit"]  # IoU 0.16
    nothing = np.zeros((48, 48, 48), bool)
    both_empty = score_pair(nothing, nothing)
    assert both_empty["is_hit"]
    assert not both_empty["is_penalized"]
    assert np.isnan(both_empty["dice"])


def test_an_empty_mask_costs_the_cubes_diagonal():
    row = score_pair(np.zeros((48, 48, 48), bool), ball(8), spacing_mm=0.5)
    assert row["is_penalized"]
    for name in ("hd95_mm", "hd95_pooled_mm", "assd_mm", "center_distance_mm"):
        assert row[name] == pytest.approx(0.5 * 48 * 3**0.5)
    assert row["surface_dice_1mm"] == 0
    assert (row["dice"], row["is_hit"]) == (0, False)


def test_every_pair_is_there_once(scored):
    """A key is (click's offset [mm], subject, reference)."""
    names = [f"reader{k}" for k in range(1, 5)]
    others = [f"others{k}" for k in range(1, 5)]
    model = {(0.0, "model", name) for name in ["consensus", "latent", *names, *others]}
    reader_against_group = {(0.0, f"reader{k}", f"others{k}") for k in range(1, 5)}
    reader_against_group |= {(0.0, name, "consensus") for name in names}
    reader_pairs = {(0.0, a, b) for a in names for b in names if a < b}
    off_center = {(4.0, "model", "consensus")}
    assert set(scored) == model | reader_against_group | reader_pairs | off_center


def test_a_single_reader_has_no_comparison():
    assert reader_comparisons(reference_masks(as_bits([block(5, 10, 11)]), num_readers=1)) == []


def test_readers_keep_their_number_if_another_left_a_sample_out():
    # Bit 0 is cleared: reader 1 left this sample out.
    readers = as_bits([block(5, 10, 11), block(5, 10, 12), block(5, 10, 13)]) & 0b110
    references = reference_masks(readers, num_readers=2, reader_indices=[1, 2])
    assert list(references) == ["consensus", "reader2", "reader3", "others2", "others3"]
    assert np.array_equal(references["others2"], references["reader3"])
    assert reader_comparisons(references)[-1] == ("reader2", "reader3")


def test_an_empty_mask_is_dice_0_and_counted(scored):
    row = scored[4.0, "model", "consensus"]
    assert (row["dice"], row["iou"], row["is_empty"], row["is_hit"]) == (0, 0, True, False)
    assert row["volume_error_mm3"] == -(6**3)
    assert np.isnan(row["hd95_mm"])  # away from the centre, distances aren't measured


def test_only_covered_voxels_count_for_model_and_readers_and_their_border_is_no_surface():
    readers = as_bits([block(0, 10, 10)] * 4)
    coverage = np.zeros(SHAPE, bool)
    coverage[2:, :, :13] = True
    with_extra_block = block(0, 10, 10) | block(12, 20, 20)  # the second block is not covered
    references = reference_masks(readers, num_readers=4)
    rows = rows_by_pair(
        score_structure(
            {0.0: with_extra_block}, references, coverage=coverage, spacing_mm=SPACING_MM
        )
    )
    assert rows[0.0, "model", "consensus"]["dice"] == 1
    # Of the block's 6 x 6 x 6 voxels, 4 slices and 3 columns are covered.
    assert rows[0.0, "model", "consensus"]["volume_mm3"] == 4 * 6 * 3
    smaller = block(0, 10, 10) & (np.arange(30) < 12)
    cut = rows_by_pair(
        score_structure({0.0: smaller}, references, coverage=coverage, spacing_mm=SPACING_MM)
    )
    # This mask ends before x = 12, within the covered region, so that end is a surface. The
    # reference continues beyond the covered region, and has no surface to match it.
    assert cut[0.0, "model", "consensus"]["hd95_mm"] > 0


def test_scores_do_not_depend_on_where_the_nodule_lies():
    rows_by_shift = []
    for shift in (0, 7):
        readers = as_bits([block(5, 3 + shift, 10, side) for side in (5, 6, 7, 8)])
        predicted = {0.0: block(4, 3 + shift, 10, 7)}
        references = reference_masks(readers, num_readers=4)
        rows_by_shift.append(
            score_structure(
                predicted, references, coverage=np.ones(SHAPE, bool), spacing_mm=SPACING_MM
            )
        )
    assert rows_by_shift[0] == rows_by_shift[1]


def test_a_readers_second_reading_is_not_one_of_the_others():
    repeats = {"ann, repeat 1": ("ann", "1"), "ann, repeat 2": ("ann", "2")}
    legend = Legend(readers=(*repeats, "bob"), repeats=repeats)
    ann, bob = block(2, 2, 2), block(2, 2, 5)
    readers = legend.first_readings([0, 1, 2])
    references = reference_masks(as_bits([ann, ann, bob]), 3, reader_indices=readers)
    assert set(references) == {"consensus", "reader1", "reader3", "others1", "others3"}
    assert np.array_equal(references["others1"], bob)
