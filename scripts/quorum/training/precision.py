"""Speed settings: bf16, channels-last memory and torch.compile.

`auto` is resolved on the machine that runs the training, and the result is stored in the record.
"""

import contextlib
import functools
from dataclasses import dataclass

import torch
from torch import nn

CONVOLUTIONS = (nn.Conv2d, nn.Conv3d, nn.ConvTranspose2d, nn.ConvTranspose3d)


@dataclass
class Speed:
    """The resolved speed settings."""

    device: str  # `cpu` or `cuda`
    precision: str  # `fp32` or `bf16` (mixed: weights and losses stay in fp32)
    is_channels_last: bool
    is_compiled: bool

    def layout(self, dimensions: int = 3):
        """Return the memory format for a batch of volumes, or of 2D images."""
        if not self.is_channels_last:
            return torch.contiguous_format
        return torch.channels_last_3d if dimensions == 3 else torch.channels_last

    def mixed(self):
        """Return the context for running a network."""
        if self.precision == "fp32":
            return contextlib.nullcontext()
        return torch.autocast(self.device, dtype=torch.bfloat16)

    def guard(self, network):
        """Keep the long kernels of a network out of bf16 when training on a CPU.

        With torch 2.13's bf16 on AVX512-BF16, weight gradients are uninitialised memory if a kernel
        is longer than its input along an axis, in either memory format.
        tests/unit/test_network_runs.py compares all networks' gradients with those in fp32.
        """
        if self.device != "cpu":
            return
        for module in network.modules():
            if isinstance(module, CONVOLUTIONS):
                module.forward = functools.partial(forward_exactly, module, module.forward)

    def compiled(self, network):
        """Return the network, compiled if that is enabled."""
        return torch.compile(network) if self.is_compiled else network

    def predictor(self, network):
        """Return a function from inputs to a network's float32 output, or several of them."""

        def predict(inputs, *more):
            with self.mixed():
                found = network(inputs.contiguous(memory_format=self.layout()), *more)
            return found.float() if torch.is_tensor(found) else [one.float() for one in found]

        return predict


def forward_exactly(module, forward, image, *args):
    """Return a convolution's output, in fp32 if its kernel is longer than its input."""
    lengths = [d * (k - 1) + 1 for k, d in zip(module.kernel_size, module.dilation, strict=True)]
    is_long = any(k > side for k, side in zip(lengths, image.shape[2:], strict=True))
    if not (is_long and torch.is_autocast_enabled("cpu")):
        return forward(image, *args)
    with torch.autocast("cpu", enabled=False):
        return forward(image.float(), *args)


def choose_speed(block: dict, device: str) -> Speed:
    """Return a plan's block `speed`, with `auto` resolved for a device (`cpu` or `cuda`)."""
    precision, is_channels_last = block["precision"], block["is_channels_last"]
    if precision == "auto":
        precision = "bf16" if has_fast_bf16(device) else "fp32"
    if is_channels_last == "auto":
        # Convolutions took 0.5 to 0.7 of the time on a CPU (tests/bench).
        # ASSUME: on a GPU, it only pays off in bf16, for tensor cores (PyTorch's channels-last
        # docs).
        is_channels_last = device == "cpu" or precision == "bf16"
    # Training resolves `auto` by measuring (batch_size.py); prediction isn't compiled.
    return Speed(device, precision, is_channels_last, block["is_compiled"] is True)


def has_fast_bf16(device: str) -> bool:
    """Return whether a device is faster in bf16 than in fp32.

    A CPU with AVX512-BF16 or AMX took 0.51 of the time for a step of the default network
    (tests/bench/bench_training.py); CPUs that only emulate bf16 gain nothing.
    """
    if device == "cuda":
        return torch.cuda.is_bf16_supported(including_emulation=False)
    # torch has no public functions for these two yet.
    has_bf16 = torch.cpu._is_avx512_bf16_supported() or torch.cpu._is_amx_tile_supported()
    return device == "cpu" and has_bf16
