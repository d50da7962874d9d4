"""Measures: the values that each declares, and MONAI's for random shapes."""

import numpy as np
import pytest
import SimpleITK as sitk
import torch
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum.agreement.measures import COMMON_MEASURES, MEASURES, EmptyMasks, Measure
from quorum.agreement.scoring import all_measures
from quorum.core.paths import SCHEMAS
from quorum.core.table_schemas import column_names
from quorum.core.yaml_files import load_yaml
from quorum.metrics.masks import GridMask, MaskPair, added_path_length_mm, surface_dice

SPACING_MM = (2.5, 0.7, 0.8)


def block(shape, box) -> np.ndarray:
    """Return a mask that is true in a box, given as (start, stop) for each axis."""
    mask = np.zeros(shape, bool)
    mask[tuple(slice(*ends) for ends in box)] = True
    return mask


def blobs(seed: int, shape=(9, 14, 13)) -> np.ndarray:
    """A random, ragged, mostly connected shape that stays away from the border."""
    from scipy.ndimage import gaussian_filter

    noise = gaussian_filter(np.random.default_rng(seed).normal(size=shape), 1.2)
    mask = noise > np.quantile(noise, 0.7)
    mask[[0, -1]] = mask[:, [0, -1]] = mask[:, :, [0, -1]] = False
    return mask


def compare(a, b, spacing_mm=SPACING_MM, **options) -> dict[str, float]:
    """Return every measure of two masks."""
    pair = MaskPair(
        GridMask(a, spacing_mm, **options),
        GridMask(b, spacing_mm, **options),
        readers_distance_mm=0.5,
    )
    return {name: measure.value(pair) for name, measure in MEASURES.items()}


@pytest.mark.parametrize("measure", MEASURES.values(), ids=MEASURES)
def test_a_measure_has_the_values_that_it_declares(measure):
    """A measure's `example` is its value for a cube of 6 mm against one half of it."""
    cube = GridMask(block((12, 12, 12), ((3, 9), (3, 9), (3, 9))), (1, 1, 1))
    half = GridMask(block((12, 12, 12), ((3, 9), (3, 9), (3, 6))), (1, 1, 1))
    nothing = GridMask(np.zeros((12, 12, 12), bool), (1, 1, 1))
    assert measure.value(MaskPair(cube, half, readers_distance_mm=0.5)) == pytest.approx(
        measure.example
    )
    swapped_value = measure.value(MaskPair(half, cube, readers_distance_mm=0.5))
    is_same_if_swapped = swapped_value == pytest.approx(measure.example)
    assert is_same_if_swapped == measure.is_symmetric
    assert measure.larger_is_better or not measure.is_overlap, "an empty mask would score best"
    # With one empty mask, an overlap is 0 and a distance is the penalty; with two, undefined.
    if measure.is_overlap or measure.is_distance:
        for pair in (
            MaskPair(cube, nothing, readers_distance_mm=0.5),
            MaskPair(nothing, cube, readers_distance_mm=0.5),
        ):
            assert measure.value(pair, EmptyMasks(penalty_mm=99)) == (
                99 if measure.is_distance else 0
            )
        assert np.isnan(
            measure.value(
                MaskPair(nothing, nothing, readers_distance_mm=0.5), EmptyMasks(penalty_mm=99)
            )
        )


def test_a_new_measure_needs_nothing_but_its_declaration(monkeypatch):
    def recall(pair):
        return np.count_nonzero(pair.subject.mask & pair.reference.mask) / pair.reference.num_voxels

    measure = Measure(
        name="recall",
        label="recall",
        function=recall,
        example=1,
        larger_is_better=True,
        is_overlap=True,
        is_symmetric=False,
    )
    monkeypatch.setitem(MEASURES, "recall", measure)
    # The test of every declared measure raises if the new one fails it.
    test_a_measure_has_the_values_that_it_declares(measure)
    cube = block((12, 12, 12), ((3, 9), (3, 9), (3, 9)))
    # The cube's side is 6, so a shift by 3 leaves half of it in common.
    pair = MaskPair(GridMask(cube, (1, 1, 1)), GridMask(np.roll(cube, 3, axis=2), (1, 1, 1)))
    assert all_measures(pair, EmptyMasks())["recall"] == 0.5


def test_every_measure_has_its_column():
    assert list(COMMON_MEASURES) == load_yaml(SCHEMAS / "columns.yaml")["common_measures"]
    assert set(MEASURES) <= set(column_names("scores"))


def test_a_measure_has_its_unit_and_definition():
    assert MEASURES["hd95_mm"].unit == "mm"
    assert MEASURES["center_distance_mm"].definition == "Distance between the centres of mass"


def test_equal_masks_get_each_measures_best_value():
    mask = blobs(0)
    scores = compare(mask, mask)
    # The best value is 1 where larger is better, and 0 otherwise.
    assert {name: scores[name] for name in MEASURES} == {
        name: float(bool(measure.larger_is_better)) for name, measure in MEASURES.items()
    }


def test_a_voxel_shifted_by_two_is_twice_the_axis_spacing_away():
    voxel = block((12, 12, 12), ((5, 6), (5, 6), (5, 6)))
    for axis, spacing in enumerate(SPACING_MM):
        scores = compare(voxel, np.roll(voxel, 2, axis=axis))
        for name in ("hd95_mm", "assd_mm", "center_distance_mm"):
            assert scores[name] == pytest.approx(2 * spacing)
        assert scores["dice"] == 0


@pytest.mark.parametrize("seed", range(25))
def test_distances_are_monais(seed):
    from monai.metrics import compute_average_surface_distance, compute_hausdorff_distance

    a = blobs(2 * seed)
    b = blobs(2 * seed + 1)
    scores = compare(a, b)
    tensors = [torch.from_numpy(mask)[None, None] for mask in (a, b)]
    options = {"include_background": True, "spacing": SPACING_MM}
    hd95 = compute_hausdorff_distance(*tensors, percentile=95, **options)
    assd = compute_average_surface_distance(*tensors, symmetric=True, **options)
    assert scores["hd95_mm"] == pytest.approx(float(hd95), rel=1e-5)
    assert scores["assd_mm"] == pytest.approx(float(assd), rel=1e-5)


@pytest.mark.parametrize("tolerance_mm", [0.0, 0.6, 1.0, 2.5])
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_surface_dice_is_that_of_its_authors_package(tolerance_mm):
    import surface_distance

    for seed in range(4):
        for plane, spacing_mm in ((slice(None), SPACING_MM), (4, SPACING_MM[1:])):
            a, b = blobs(seed)[plane], blobs(seed + 100)[plane]
            a[0] = True  # touches the border
            distances = surface_distance.compute_surface_distances(a, b, spacing_mm)
            # A distance of exactly the tolerance is within it, however its root is rounded.
            reach_mm = tolerance_mm + 1e-6
            theirs = surface_distance.compute_surface_dice_at_tolerance(distances, reach_mm)
            masks = [
                GridMask(np.array(mask, ndmin=3), SPACING_MM, is_2d=mask.ndim == 2)
                for mask in (a, b)
            ]
            assert surface_dice(MaskPair(*masks), tolerance_mm) == pytest.approx(theirs)


def test_dice_and_iou_match_monai():
    from monai.metrics import compute_dice, compute_iou

    for seed in range(8):
        a = blobs(seed)
        b = blobs(seed + 100)
        # MONAI takes one-hot masks: (batch, background and foreground, z, y, x).
        masks = [np.stack([~mask, mask])[None].astype(np.float32) for mask in (a, b)]
        pair = [torch.from_numpy(mask) for mask in masks]
        scores = compare(a, b)
        assert scores["dice"] == pytest.approx(float(compute_dice(*pair, include_background=False)))
        assert scores["iou"] == pytest.approx(float(compute_iou(*pair, include_background=False)))


def test_pooled_and_directed_hd95_differ_as_their_definitions_say():
    # A long bar's far end has no counterpart in the short one, which lies on the long one.
    long_bar = block((3, 3, 103), ((1, 2), (1, 2), (1, 102)))
    short_bar = block((3, 3, 103), ((1, 2), (1, 2), (1, 62)))
    scores = compare(long_bar, short_bar, (1, 1, 1))
    from_long = np.r_[np.zeros(61), np.arange(1, 41)]
    from_short = np.zeros(61)
    assert scores["hd95_mm"] == pytest.approx(np.percentile(from_long, 95))
    assert scores["hd95_pooled_mm"] == pytest.approx(
        np.percentile(np.r_[from_long, from_short], 95)
    )


def test_the_surface_matches_monais_mask_edges():
    from monai.metrics.utils import get_mask_edges

    a = blobs(3)
    a[:, :2] = True  # touches the border, which counts as outside
    edges, _ = get_mask_edges(a, a, crop=False)
    np.testing.assert_array_equal(GridMask(a, SPACING_MM).surface, np.asarray(edges))


@settings(deadline=None, max_examples=60)
@given(st.integers(0, 10**6), st.integers(0, 10**6))
def test_symmetry_bounds_and_padding(seed_a, seed_b):
    a = blobs(seed_a)
    b = blobs(seed_b)
    there = compare(a, b)
    back = compare(b, a)
    for name, measure in MEASURES.items():
        assert not measure.is_symmetric or there[name] == pytest.approx(back[name])
    assert there["iou"] == pytest.approx(there["dice"] / (2 - there["dice"]))
    assert there["hd95_mm"] >= 0
    padded = compare(np.pad(a, 3), np.pad(b, 3))
    assert padded == pytest.approx(there)


def test_the_surface_of_a_photograph_is_a_line():
    mask = block((1, 9, 9), ((0, 1), (2, 7), (2, 7)))
    # The rim of a square of 5 x 5 pixels.
    assert GridMask(mask, (1, 1, 1), is_2d=True).surface.sum() == 16


def test_distances_follow_the_positions_of_uneven_slices():
    a = block((4, 3, 3), ((0, 1), (1, 2), (1, 2)))
    b = block((4, 3, 3), ((3, 4), (1, 2), (1, 2)))
    assert compare(a, b, slice_z_mm=np.array([0.0, 1.0, 2.0, 40.0]))["assd_mm"] == 40
    assert compare(a, b, slice_z_mm=2.5 * np.arange(4)) == compare(a, b)


def test_a_2d_mask_or_a_spacing_of_zero_is_refused():
    for mask, spacing_mm in ((blobs(1)[0], SPACING_MM), (blobs(1), (1.0, 0.0, 1.0))):
        with pytest.raises(ValueError, match=r"\(z, y, x\)"):
            GridMask(mask, spacing_mm)


@pytest.mark.parametrize("tolerance_mm", [0, 1, 3])
def test_the_added_path_length_follows_from_simpleitks_contours_and_distances(tolerance_mm):
    subject, reference = blobs(1), blobs(2)
    subject[3] = False

    def contour_of(plane) -> sitk.Image:
        image = sitk.GetImageFromArray(plane.astype(np.uint8))
        image.SetSpacing(SPACING_MM[:0:-1])
        return sitk.LabelContour(image)

    num_pixels = 0
    for subject_slice, reference_slice in zip(subject, reference, strict=True):
        distances = sitk.SignedMaurerDistanceMap(
            contour_of(subject_slice), squaredDistance=False, useImageSpacing=True
        )
        is_far = sitk.GetArrayFromImage(distances) > tolerance_mm
        num_pixels += (is_far & sitk.GetArrayFromImage(contour_of(reference_slice))).sum()
    pair = MaskPair(GridMask(subject, SPACING_MM), GridMask(reference, SPACING_MM))
    assert num_pixels > 0
    assert added_path_length_mm(pair, tolerance_mm) == pytest.approx(0.75 * num_pixels)


def test_distances_in_2d_are_monais():
    from monai import metrics

    a, b = blobs(1, (3, 40, 40))[1:2], blobs(2, (3, 40, 40))[1:2]
    ours = compare(a, b, is_2d=True)
    masks = torch.from_numpy(a[None]), torch.from_numpy(b[None])
    options = {"include_background": True, "spacing": SPACING_MM[1:]}
    theirs = {
        "hd95_mm": metrics.compute_hausdorff_distance(*masks, percentile=95, **options),
        "assd_mm": metrics.compute_average_surface_distance(*masks, symmetric=True, **options),
    }
    for name, value in theirs.items():
        assert ours[name] == pytest.approx(float(value), rel=1e-5), name
