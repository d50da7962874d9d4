"""What surrounds any network that restores: its scales, and the shortcut from the image."""

from collections.abc import Sequence
from typing import override

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.config.types import Windows, list_windows
from quorum.core.arrays import FloatArray
from quorum.images.legend import EIGHT_BIT, HU, RELATIVE

# The middle and the usual spread of each unit's values in a sample; the last is for physical units.
_SCALES = {HU: (-250.0, 500.0), EIGHT_BIT: (100.0, 64.0), RELATIVE: (350.0, 300.0)}
_PHYSICAL_SCALE = (0.0, 50.0)
# ASSUME: noise and fine detail are about this many times weaker than an image's contrast (choice).
_DETAIL_GAIN = 8.0
_DETAIL_WINDOW_PX = 5
_INITIAL_GAIN = 0.1
# ASSUME: noise is even within a square of this side, and is at least this share of the usual
# spread, which is 1 HU in CT (choice, tried on nine chest CTs).
_NOISE_WINDOW_PX = 15
_MIN_NOISE = 0.002


class Restorer(nn.Module):
    """Adds a network's correction to the image, in float32 and on the scale of the samples.

    The network also gets the image's fine detail, amplified. In 16 bits, rounding would otherwise
    hide faint noise. If the target has the same contrast, this detail and the correction are
    relative to the local noise, so that what is learned at one level of noise holds at any other
    (Mohan 2020, arXiv 1906.05478). The scales are buffers, so a model's file keeps them.

    Args:
        network: It takes twice the image's channels, and returns the target's.
        window: The setting `intensity_window`, with which the inputs were scaled.
        image_scale: The middle and the spread of the image's channels, as in `scales_of`.
        target_scale: Those of the target's.
        is_same_contrast: Whether the correction is only fine detail.
    """

    window: Tensor
    image_scale: Tensor
    target_scale: Tensor
    correction_gain: Tensor
    is_relative_to_noise: Tensor

    def __init__(
        self,
        network: nn.Module,
        window: Windows,
        image_scale: Tensor,
        target_scale: Tensor,
        *,
        is_same_contrast: bool,
    ) -> None:
        super().__init__()
        self.network = network
        self.register_buffer("window", scales_of_window(window))
        self.register_buffer("image_scale", image_scale.clone())
        self.register_buffer("target_scale", target_scale.clone())
        self.register_buffer("is_relative_to_noise", torch.tensor(float(is_same_contrast)))
        # The correction's scale where it isn't relative to the noise.
        self.register_buffer("correction_gain", torch.tensor(1.0))
        self.register_load_state_dict_pre_hook(_complete_weights)  # type: ignore[no-untyped-call]
        # Training starts near the unchanged image.
        self.gain = nn.Parameter(torch.tensor(_INITIAL_GAIN))

    @override
    def forward(self, inputs: Tensor) -> Tensor:
        """Return the target (batch, channel, z, y, x) for inputs from -1 to 1 within the window."""
        image = standardize(unstandardize(inputs, self.window), self.image_scale)
        slices = image.flatten(1, 2)
        detail = image - _local_mean(slices, _DETAIL_WINDOW_PX).reshape(image.shape)
        noise = _local_noise(slices).reshape(image.shape)
        is_relative = self.is_relative_to_noise > 0
        # An edge can be hundreds of times stronger than the noise, so it is compressed.
        amplified = torch.where(is_relative, _asinh(detail / noise), _DETAIL_GAIN * detail)
        output = self.network(torch.cat([image, amplified], dim=1))
        # A network with deep supervision returns its final output first.
        correction = (output[0] if isinstance(output, list) else output).float()
        channels = slice(None) if image.shape == correction.shape else slice(1)
        scale = torch.where(is_relative, noise[:, channels], self.correction_gain)
        restored = image[:, channels] + self.gain * scale * correction
        return unstandardize(restored, self.target_scale)


def scales_of(units: Sequence[str], examples: FloatArray | None = None) -> Tensor:
    """Return the middle and the usual spread of each channel's values: (2, channel, 1, 1, 1).

    Those of a physical unit are measured in some values (channel, n), if these are given.
    """
    physical = [_PHYSICAL_SCALE] * len(units)
    if examples is not None:
        physical = [(float(values.mean()), float(values.std()) or 1) for values in examples]
    return _by_channel(list(map(_SCALES.get, units, physical)))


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


def _local_noise(slices: Tensor) -> Tensor:
    """Return a multiple of the noise around each pixel of (batch, slice, y, x).

    Second differences along both axes cancel most anatomy (Immerkaer 1996, 10.1006/cviu.1996.0060).
    """
    padded = functional.pad(slices, (1, 1, 1, 1), mode="replicate")
    along_y = padded[:, :, 2:] - 2 * padded[:, :, 1:-1] + padded[:, :, :-2]
    along_both = along_y[..., 2:] - 2 * along_y[..., 1:-1] + along_y[..., :-2]
    return _local_mean(along_both.abs() / 2, _NOISE_WINDOW_PX) + _MIN_NOISE


def _local_mean(slices: Tensor, side_px: int) -> Tensor:
    margin_px = side_px // 2
    rows = functional.avg_pool2d(slices, (1, side_px), 1, (0, margin_px), count_include_pad=False)
    return functional.avg_pool2d(rows, (side_px, 1), 1, (margin_px, 0), count_include_pad=False)


def _asinh(values: Tensor) -> Tensor:
    """Return `torch.asinh`, which can't be exported to ONNX."""
    return values.sign() * (values.abs() + (values.square() + 1).sqrt()).log()


def _complete_weights(_: nn.Module, weights: dict[str, Tensor], prefix: str, *__: object) -> None:
    """Let a model whose file doesn't mention the noise keep its fixed scales."""
    weights.setdefault(f"{prefix}is_relative_to_noise", torch.tensor(0.0))


def _by_channel(pairs: Sequence[tuple[float, float]]) -> Tensor:
    return torch.tensor(pairs).T.reshape(2, -1, 1, 1, 1).contiguous()
