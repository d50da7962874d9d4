"""Post-processing of a nodule's probability: components, holes, and the random field."""

import numpy as np
import pytest
from prediction_factory import blank_samples

from quorum.chest.nodule_masks import nearest_component
from quorum.inference.crf import crf_probability
from quorum.inference.point_postprocessing import (
    PointRule,
    all_choices,
    postprocess_mask,
    probability_to_mask,
)
from quorum.inference.point_segmenting import combine_runs
from quorum.learning.tasks.segmentation.calibration import THRESHOLDS
from quorum.results.prediction.prediction_files import PredictedMask, Predictions, PredictionsWriter


def ball(shape, center, radius):
    """Return a ball as a mask (z, y, x); its centre and radius are in voxels."""
    offsets = np.indices(shape) - np.reshape(center, (3, 1, 1, 1))
    return np.linalg.norm(offsets, axis=0) <= radius


def two_components():
    """Return probabilities: 0.9 near y = x = 1, 0.7 near y = x = 7, and 0.2 on the first slice."""
    probability = np.zeros((5, 9, 9), np.float32)
    probability[2, 1:3, 1:3] = 0.9
    probability[2, 6:8, 6:8] = 0.7
    probability[0] = 0.2
    return probability


def test_the_component_nearest_to_the_click_is_kept():
    probability = two_components()
    component = nearest_component(probability > 0.5, (2, 7, 7))
    assert np.array_equal(component, probability == np.float32(0.7))
    assert not nearest_component(probability > 0.95, (2, 7, 7)).any()


def test_a_clicked_nodule_is_segmented_even_if_it_is_faint():
    """Nothing reaches the threshold of 0.7. The nodule peaks at 0.5, and is kept down to 0.3."""
    faint = np.zeros((5, 9, 9), np.float32)
    faint[2, 3:6, 3:6] = 0.3
    faint[2, 4, 4] = 0.5
    faint[2, 2, 4] = 0.2
    options = {"choice": "component", "threshold": 0.7, "point": (2, 4, 4)}
    assert np.array_equal(probability_to_mask(faint, None, **options), faint >= 0.3)
    # A peak of 0.1 is too faint to be raised.
    too_faint = np.where(faint > 0, np.float32(0.1), 0)
    assert not probability_to_mask(too_faint, None, **options).any()


def test_a_faint_nodule_at_the_click_does_not_lose_to_a_rib_nearby():
    nodule = ball((16, 32, 32), (8, 16, 16), 2)
    probability = np.where(nodule, np.float32(0.4), 0)
    probability[:, :, 24:] = 0.9
    options = {"choice": "component", "threshold": 0.5, "point": (8, 16, 16)}
    assert np.array_equal(probability_to_mask(probability, None, **options), nodule)


def test_holes_are_filled_and_bays_are_not():
    center = (8, 10, 10)
    full = ball((16, 20, 20), center, 6)
    hollow = full & ~ball(full.shape, center, 4)
    assert np.array_equal(postprocess_mask(hollow, "holes", center), full)
    hollow[:, 10, 10:] = False  # with an opening, the hole is a bay
    assert np.array_equal(postprocess_mask(hollow, "holes", center), hollow)


def test_an_empty_mask_stays_empty():
    assert not postprocess_mask(np.zeros((4, 4, 4), bool), "component+holes", (2, 2, 2)).any()


@pytest.mark.parametrize("threshold", THRESHOLDS)
def test_a_mask_and_its_untouched_probability_are_stored_at_every_threshold(threshold, tmp_path):
    center = np.array([5, 5, 5])
    nodule = ball((16, 16, 16), center, 3)
    faint = nodule * 0.21
    hollow = 1.0 * (nodule & ~ball(nodule.shape, center, 1))
    # In 16 bits, these two voxels would both be rounded to the same side of the threshold.
    borderline = 1.0 * nodule
    borderline[5, 5, 8:10] = threshold + 1e-5, threshold - 1e-5
    with_far_voxels = 1.0 * nodule
    with_far_voxels[14, 14, 13:15] = threshold - 1e-5, 0.9
    probabilities = np.array([faint, hollow, borderline, with_far_voxels], np.float32)

    rules = [PointRule(threshold=threshold, postprocess="component+holes")]
    box = [0, 0, 0, *nodule.shape]
    by_click = [
        PredictedMask(center, box, *combine_runs(each[None], rules, each, center))
        for each in probabilities
    ]
    run = {"experiment": "unet", "fold": 0, "seed": 0, "part": "fold0", "data_kind": "scan"}
    run |= {"method": "network", "made_by": {}, "threshold": threshold}
    samples = blank_samples(["a"], nodule.shape)
    with PredictionsWriter(tmp_path / "p.h5", run, samples, [0], offsets_mm=range(4)) as writer:
        writer.put_cube(0, by_click)

    stored = Predictions(tmp_path / "p.h5")
    np.testing.assert_array_equal(stored.masks("a"), [nodule] * 4)
    np.testing.assert_allclose(stored.probability("a"), probabilities, atol=5e-4)


def test_choices_are_all_subsets_in_their_order():
    assert all_choices([]) == ["none"]
    assert all_choices(["holes", "component"]) == ["none", "component", "holes", "component+holes"]
    assert len(all_choices(["crf", "component", "holes"])) == 2**3


def test_the_random_field_smooths_and_follows_brightness():
    image = np.full((12, 24, 24), -0.8)
    image[:, :, 12:] = 0.2
    is_bright = image > 0
    noisy = np.where(is_bright, 0.7, 0.3) + np.random.default_rng(0).normal(0, 0.15, image.shape)
    assert ((noisy >= 0.5) == is_bright).mean() < 0.95
    refined = crf_probability(noisy, image)
    assert ((refined >= 0.5) == is_bright).mean() > 0.995
    assert refined.dtype == np.float32
    assert 0 <= refined.min() <= refined.max() <= 1
