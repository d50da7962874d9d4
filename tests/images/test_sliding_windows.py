"""Windows are blended tile by tile, with the result of blending the whole image."""

import numpy as np
import pytest
import torch
from monai.inferers import sliding_window_inference
from scipy.signal.windows import gaussian

from quorum.images import sliding_windows, tiles
from quorum.images.geometry import Geometry
from quorum.images.resampling import grid_weights, interpolate
from quorum.images.sliding_windows import even_starts, stitch, stitch_volume
from quorum.inference.mask_rule import MaskRule
from quorum.results.prediction.torch_backend import TorchBackend

SHAPE = (12, 24, 16)
IMAGE = torch.rand(3, *SHAPE, generator=torch.Generator().manual_seed(0))
SAME_GRID = [np.eye(side) for side in SHAPE]
OTHER_GRID = grid_weights(
    Geometry.regular(SHAPE, (2, 1, 1)), Geometry.regular((30, 10, 19), (0.8, 2.4, 0.85))
)


def network(windows):
    """Return values that depend on a whole window, so that two windows disagree."""
    return windows * windows.mean((-3, -2, -1), keepdim=True) ** 4


def stitched(weights, window_vox, predict=network):
    """Return the values on the target grid, and the windows that were predicted."""
    margin = max(window_vox)
    padded = torch.nn.functional.pad(IMAGE, [margin] * 6)
    seen = []

    def predict_windows(windows):
        for window in windows:
            seen.append(window)
            start = np.add(window.start, margin)
            yield predict(padded[:, *map(slice, start, start + window_vox)])

    result = np.full((3, *map(len, weights)), np.nan)
    starts = even_starts(SHAPE, window_vox)
    for tile in stitch(
        predict_windows, weights, window_vox, 3, starts=starts, backend=TorchBackend()
    ):
        assert np.isnan(result[:, *tile.box]).all()
        assert result[0, *tile.box].size <= tiles.MAX_TILE_VOX
        result[:, *tile.box] = interpolate(tile.probabilities, tile.weights)
    return result, seen


def test_the_result_is_monais():
    """Its windows are the same if they fit evenly. Its own Gaussian would have a lower limit."""
    window_vox = (8, 12, 8)
    profiles = [gaussian(side, std=side / 8) for side in window_vox]
    weights = torch.from_numpy(np.einsum("z,y,x->zyx", *profiles))
    expected = sliding_window_inference(
        IMAGE[None], window_vox, 1, network, overlap=0.5, roi_weight_map=weights
    )
    np.testing.assert_allclose(stitched(SAME_GRID, window_vox)[0], expected[0], atol=1e-6)

    # The CT reader's windows are MONAI's even if they don't fit evenly.
    expected = sliding_window_inference(
        IMAGE[None, :1], window_vox, 1, network, overlap=0.25, roi_weight_map=weights
    )
    in_numpy = stitch_volume(
        lambda crop: crop[0] * crop.mean() ** 4, IMAGE[0].numpy(), window_vox, 0.25
    )
    np.testing.assert_allclose(in_numpy, expected[0, 0], atol=1e-6)


@pytest.mark.parametrize("window_vox", [(5, 7, 6), (1, 16, 16), (16, 9, 21)])
def test_what_all_windows_agree_on_is_kept(window_vox):
    result, seen = stitched(SAME_GRID, window_vox, predict=lambda window: window)
    np.testing.assert_allclose(result, IMAGE, atol=1e-6)
    num_cores = np.zeros(SHAPE)
    for window in seen:
        num_cores[window.core] += 1
    assert (num_cores == 1).all()


@pytest.mark.parametrize("window_vox", [(5, 7, 6), (1, 16, 16)])
def test_tiles_on_another_grid_are_the_whole_image_interpolated(window_vox):
    whole, _ = stitched(SAME_GRID, window_vox)
    result, _ = stitched(OTHER_GRID, window_vox)
    np.testing.assert_allclose(result, interpolate(whole, OTHER_GRID), atol=1e-6)


def test_with_little_memory_more_windows_give_the_same_result(monkeypatch):
    expected, all_windows = stitched(OTHER_GRID, (5, 7, 6))
    monkeypatch.setattr(sliding_windows, "MAX_WAITING_BYTES", 8000)
    result, seen = stitched(OTHER_GRID, (5, 7, 6))
    assert len(seen) > len(all_windows)
    np.testing.assert_array_equal(result, expected)


@pytest.mark.parametrize("window_vox", [SHAPE, (5, 7, 6)])
def test_a_large_tile_comes_in_parts_with_the_same_result(monkeypatch, window_vox):
    expected, all_windows = stitched(OTHER_GRID, window_vox)
    monkeypatch.setattr(tiles, "MAX_TILE_VOX", 50)
    result, seen = stitched(OTHER_GRID, window_vox)
    assert seen == all_windows
    np.testing.assert_array_equal(result, expected)


def labels_of(rule, probabilities, weights=()):
    weights = weights or [np.eye(side) for side in probabilities.shape[1:]]
    masks = rule.label_map(probabilities.numpy(), weights).masks()
    return sum(number * mask.to_array() for number, mask in enumerate(masks, start=1))


def test_after_a_softmax_interpolated_probabilities_compete_with_the_background():
    logits = 3 * torch.randn(8, *SHAPE, generator=torch.Generator().manual_seed(0))
    logits[3] -= 20
    probabilities = logits.softmax(0)
    labels = labels_of(MaskRule(None, is_exclusive=True), probabilities[1:], OTHER_GRID)
    np.testing.assert_array_equal(labels, interpolate(probabilities, OTHER_GRID).argmax(0))


def test_with_thresholds_exclusive_labels_go_to_the_most_probable():
    probabilities = torch.tensor([[0.9, 0.9, 0.6, 0.4], [0.1, 0.8, 0.7, 0.3]]).view(2, 1, 1, 4)
    thresholds = np.array([0.5, 0.25])
    assert labels_of(MaskRule(thresholds, True), probabilities).ravel().tolist() == [1, 1, 2, 2]
    assert labels_of(MaskRule(thresholds, False), probabilities).ravel().tolist() == [1, 3, 3, 2]
