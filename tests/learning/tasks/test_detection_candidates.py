"""Detection: heat maps, their peaks, and whole scans in one pass."""

import numpy as np
import pytest
import torch

from quorum.chest.peaks import find_peaks
from quorum.learning.networks.local_detector import LocalDetectorConfig
from quorum.learning.tasks.detection.candidates import heat_map
from quorum.learning.tasks.detection.targets import boxes_in_crops, heat_maps


def test_a_nodule_has_the_same_score_in_its_cube_as_in_its_scan():
    torch.manual_seed(0)
    config = LocalDetectorConfig(name="local_detector", channels=(8, 8))
    network = config.build(num_inputs=1, num_outputs=1).eval()
    scan = torch.randn(1, 1, 71, 74, 77)
    whole = heat_map(network, scan, config)
    assert whole.shape == (36, 37, 39)
    cube = heat_map(network, scan[..., 12:62, 12:62, 12:62], config)
    is_same = np.isclose(cube, whole[6:31, 6:31, 6:31], rtol=1e-5, atol=0)
    assert is_same[10:14, 10:14, 10:14].all(), "the middle 8 mm"
    assert not is_same[0].all()


@pytest.mark.parametrize("is_flipped", [False, True])
def test_peaks_lie_where_nodules_are(is_flipped):
    """A peak is at its box's centre, less the crop's start and 0.5: boxes count from the edge."""
    # Two boxes z0 y0 x0 z1 y1 x1, and a row of padding.
    boxes = [[10, 12, 14, 13, 15, 17], [20.5, 4.8, 8.2, 24.5, 8.8, 12.2], [np.nan] * 6]
    crop_vox = (24, 24, 24)
    starts = torch.tensor([[4, 0, 2]])
    flips = torch.tensor([[is_flipped, False, False]])
    cropped_boxes = boxes_in_crops(torch.tensor([boxes]), starts, flips, crop_vox)
    heat = heat_maps(cropped_boxes, crop_vox)[0, 0].numpy().round(6)
    peaks = find_peaks(heat, lungs=np.ones(crop_vox, bool))

    expected = np.array([(7.0, 13.0, 13.0), (18.0, 6.3, 7.7)])
    if is_flipped:
        expected[:, 0] = crop_vox[0] - 1 - expected[:, 0]
    for center in expected:
        distances_vox = np.abs(peaks.centers_vox - center).max(1)  # of each peak
        assert distances_vox.min() < 0.3
    assert len(peaks.centers_vox) == 2
    assert peaks.probabilities[0] == pytest.approx(1)
