"""What surrounds any network that restores: its scales, and the shortcut from the image."""

from collections.abc import Sequence
from typing import override

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.config.types import Windows, list_windows
from quorum.images.legend import EIGHT_BIT, HU, RELATIVE

# The middle and the usual spread of each unit's values in a sample; the last is for physical units.
_SCALES = {HU: (-250.0, 500.0), EIGHT_BIT: (100.0, 64.0), RELATIVE: (350.0, 300.0)}
_PHYSICAL_SCALE = (0.0, 50.0)
# ASSUME: noise and fine detail are about this many times weaker than an image's contrast (choice).
_DETAIL_GAIN = 8.0
_DETAIL_WINDOW_PX = 5
_INITIAL_GAIN = 0.1


class Restorer(nn.Module):
    """Adds a network's correction to the image, in float32 and on the scale of the samples.

    The network also gets the image's fine detail, amplified. In 16 bits, rounding would otherwise
    hide faint noise. The scales are buffers, so a model's file keeps them.

    Args:
        network: It takes twice the image's channels, and returns the target's.
        window: The setting `intensity_window`, with which the inputs were scaled.
        image_units: The unit of each of the image's channels.
        target_units: That of each of the target's.
        is_same_contrast: Whether the correction is only fine detail.
    """

    window: Tensor
    image_scale: Tensor
    target_scale: Tensor
    correction_gain: Tensor

    def __init__(
        self,
        network: nn.Module,
        window: Windows,
        image_units: Sequence[str],
        target_units: Sequence[str],
        *,
        is_same_contrast: bool,
    ) -> None:
        super().__init__()
        self.network = network
        self.register_buffer("window", scales_of_window(window))
        self.register_buffer("image_scale", scales_of(image_units))
        self.register_buffer("target_scale", scales_of(target_units))
        gain = 1 / _DETAIL_GAIN if is_same_contrast else 1.0
        self.register_buffer("correction_gain", torch.tensor(gain))
        # Training starts near the unchanged image.
        self.gain = nn.Parameter(torch.tensor(_INITIAL_GAIN))

    @override
    def forward(self, inputs: Tensor) -> Tensor:
        """Return the target (batch, channel, z, y, x) for inputs from -1 to 1 within the window."""
        image = standardize(unstandardize(inputs, self.window), self.image_scale)
        slices = image.flatten(1, 2)
        smooth = functional.avg_pool2d(
            slices, _DETAIL_WINDOW_PX, 1, _DETAIL_WINDOW_PX // 2, count_include_pad=False
        )
        detail = _DETAIL_GAIN * (image - smooth.reshape(image.shape))
        output = self.network(torch.cat([image, detail], dim=1))
        # A network with deep supervision returns its final output first.
        correction = (output[0] if isinstance(output, list) else output).float()
        shortcut = image if image.shape == correction.shape else image[:, :1]
        restored = shortcut + self.gain * self.correction_gain * correction
        return unstandardize(restored, self.target_scale)


def scales_of(units: Sequence[str]) -> Tensor:
    """Return the middle and the usual spread of each channel's values: (2, channel, 1, 1, 1)."""
    return _by_channel([_SCALES.get(unit, _PHYSICAL_SCALE) for unit in units])


def scales_of_window(window: Windows) -> Tensor:
    """Return the middle and the half width of each channel's window, as in `scales_of`."""
    ends = list_windows(window)
    return _by_channel([((lower + upper) / 2, (upper - lower) / 2) for lower, upper in ends])


def standardize(values: Tensor, scales: Tensor) -> Tensor:
    """Return values (batch, channel, z, y, x) with a spread of about 1, given their `scales_of`."""
    middle, spread = scales.to(values.device).unbind()
    return (values - middle) / spread


def unstandardize(values: Tensor, scales: Tensor) -> Tensor:
    """Undo `standardize`."""
    middle, spread = scales.to(values.device).unbind()
    return middle + spread * values


def _by_channel(pairs: Sequence[tuple[float, float]]) -> Tensor:
    return torch.tensor(pairs).T.reshape(2, -1, 1, 1, 1).contiguous()
