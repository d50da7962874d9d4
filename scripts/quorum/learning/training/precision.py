"""Settings for speed: 16-bit precision, the channels-last memory format, and `torch.compile`.

`auto` is resolved on the machine that runs the training, and the result is stored in the record.
"""

import contextlib
import functools
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Literal, Protocol, TypeAlias, cast

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm
from torch.nn.modules.instancenorm import _InstanceNorm

from quorum.config.gpu_speedups import has_gpu_speedups
from quorum.config.optimization import SpeedConfig
from quorum.learning.training.fused_norm import FUSED_NORMS, fuse_instance_norms

_Convolution: TypeAlias = nn.Conv2d | nn.Conv3d | nn.ConvTranspose2d | nn.ConvTranspose3d


class Predict(Protocol):
    """Runs a network at a `Speed`, and returns its output in float32."""

    def __call__(self, inputs: Tensor, /, *more: Tensor) -> Tensor:
        """Return the output for inputs (batch, channel, z, y, x); a list if there are several."""


@dataclass(frozen=True)
class Speed:
    """The block `speed`, resolved for one device."""

    device: str
    """`cpu`, `cuda` or `mps`."""
    precision: Literal["fp32", "bf16", "fp16"]
    """That of the network's layers. Weights and losses stay in fp32."""
    is_channels_last: bool
    is_compiled: bool

    def memory_format(self, dimensions: int = 3) -> torch.memory_format:
        """Return the memory format for a batch of volumes, or of 2D images."""
        if not self.is_channels_last:
            return torch.contiguous_format
        return torch.channels_last_3d if dimensions == 3 else torch.channels_last

    def lay_out(self, network: nn.Module, dimensions: int) -> None:
        """Give the weights of a network for volumes or for 2D images this memory format."""
        has_2d_layers = any(isinstance(module, nn.Conv2d) for module in network.modules())
        # Convolutions over slices don't have the layout of volumes.
        if dimensions == 2 or not has_2d_layers:
            network.to(memory_format=self.memory_format(dimensions))

    def autocast(self) -> AbstractContextManager[object]:
        """Return the context in which to run a network."""
        if self.precision == "fp32":
            return contextlib.nullcontext()
        dtype = torch.bfloat16 if self.precision == "bf16" else torch.float16
        return torch.autocast(self.device, dtype=dtype)

    def guard_long_kernels(self, network: nn.Module) -> None:
        """On a CPU, make each convolution run in fp32 whenever its kernel exceeds its input.

        This replaces the `forward` of the network's convolutions, to avoid a bug: with torch 2.13's
        bf16 on AVX512-BF16, weight gradients are uninitialised memory if a kernel is longer than
        its input along an axis, in either memory format.
        """
        if self.device != "cpu":
            return
        for module in network.modules():
            if isinstance(module, _Convolution):
                guarded = functools.partial(_guarded_forward, module, module.forward)
                module.forward = guarded  # type: ignore[method-assign]

    def compile(self, network: nn.Module) -> nn.Module:
        """Return the network, compiled if that is enabled."""
        if not self.is_compiled:
            return network
        if self.is_channels_last:
            fuse_instance_norms(network)
        return cast(nn.Module, torch.compile(network))

    def predictor(self, network: Callable[..., Tensor | Sequence[Tensor]]) -> Predict:
        """Return the function that runs a network, or one of its methods, at this speed."""

        def predict(inputs: Tensor, /, *more: Tensor) -> Tensor | list[Tensor]:
            with self.autocast():
                output = network(inputs.contiguous(memory_format=self.memory_format()), *more)
            if isinstance(output, Tensor):
                return output.float()
            return [tensor.float() for tensor in output]

        # Only the few callers whose network has several outputs need to know of the list.
        return cast(Predict, predict)


def choose_speed(config: SpeedConfig, device: str, network: nn.Module | None = None) -> Speed:
    """Return the block `speed` with `auto` resolved for a device: `cpu`, `cuda` or `mps`.

    On a GPU, only a `network` that is known to gain by it gets the channels-last layout.
    """
    if device == "mps":
        # Apple's GPU has no transposed 3D convolutions in bf16 (pytorch/pytorch#160739). Nobody has
        # measured the other two settings there.
        return Speed(device, "fp32", is_channels_last=False, is_compiled=False)

    precision = config.precision
    if precision == "auto":
        # GPUs before Ampere, such as the T4 and the V100, have tensor cores for fp16 only.
        without_bf16: Literal["fp32", "fp16"] = "fp16" if device == "cuda" else "fp32"
        precision = "bf16" if has_fast_bf16(device) else without_bf16

    # Training resolves `auto` by measuring (trial_steps.py); prediction isn't compiled.
    is_compiled = config.is_compiled is True
    is_channels_last = config.is_channels_last
    if is_channels_last == "auto":
        # Convolutions take 0.5 to 0.7 of the time on a CPU (tests/bench), and a GPU's tensor cores
        # work in this layout.
        may_fuse = is_compiled and has_gpu_speedups()
        suits_gpu = network is not None and _keeps_channels_last(network, is_compiled=may_fuse)
        is_channels_last = device == "cpu" or (suits_gpu and precision != "fp32")
    return Speed(device, precision, is_channels_last, is_compiled)


def has_fast_bf16(device: str) -> bool:
    """Return whether a device is faster in bf16 than in fp32.

    A CPU with AVX512-BF16 or AMX takes 0.51 of the time for a step of the default network
    (tests/bench/bench_training.py); CPUs that only emulate bf16 gain nothing.
    """
    if device == "cuda":
        return bool(torch.cuda.is_bf16_supported(including_emulation=False))
    # torch has no public functions for these two yet.
    has_bf16 = torch.cpu._is_avx512_bf16_supported() or torch.cpu._is_amx_tile_supported()
    return device == "cpu" and has_bf16


def _keeps_channels_last(network: nn.Module, *, is_compiled: bool) -> bool:
    """Return whether a network has normalisations, and all of them keep that layout on a GPU.

    Those by instance or group copy their input to the other layout (pytorch/pytorch#59168), unless
    they are compiled as `fused_norm` writes them.
    """
    any_norm = _BatchNorm | _InstanceNorm | nn.GroupNorm
    norms = [module for module in network.modules() if isinstance(module, any_norm)]
    keeping = (_BatchNorm, *FUSED_NORMS) if is_compiled else _BatchNorm
    return bool(norms) and all(isinstance(norm, keeping) for norm in norms)


def _guarded_forward(
    convolution: _Convolution, forward: Callable[..., Tensor], image: Tensor, *args: object
) -> Tensor:
    """Call a convolution's original `forward`, without autocast if the kernel exceeds the input.

    See `Speed.guard_long_kernels` for the reason.
    """
    axes = zip(convolution.kernel_size, convolution.dilation, image.shape[2:], strict=True)
    is_long = any(dilation * (size - 1) + 1 > side for size, dilation, side in axes)
    if not (is_long and torch.is_autocast_enabled("cpu")):
        return forward(image, *args)
    with torch.autocast("cpu", enabled=False):
        return forward(image.float(), *args)
