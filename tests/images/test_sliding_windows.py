"""Our sliding windows are MONAI's."""

import pytest
import torch
from monai.inferers import SlidingWindowInferer

from quorum.images.sliding_windows import blend_windows

WINDOW_VOX = (8, 12, 9)


@pytest.mark.parametrize("shape", [WINDOW_VOX, (8, 30, 10), (20, 21, 27)])
@pytest.mark.parametrize("overlap", [0, 0.25, 0.5, 0.95])
def test_the_result_is_monais(shape, overlap):
    def predict(windows):
        """Return values that depend on a voxel's place in its window, so blending matters."""
        return windows.cumsum(-3) + windows.cumsum(-2) + windows.cumsum(-1)

    volume = torch.rand(shape, generator=torch.Generator().manual_seed(0))
    monai = SlidingWindowInferer(WINDOW_VOX, sw_batch_size=4, overlap=overlap, mode="gaussian")
    expected = monai(volume[None, None], predict)[0, 0]
    blended = blend_windows(lambda window: predict(window[0]), volume.numpy(), WINDOW_VOX, overlap)
    torch.testing.assert_close(torch.from_numpy(blended), expected)
