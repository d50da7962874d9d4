"""The local detector with 2D convolutions, which ONNX Runtime computes faster on a CPU.

A 3D convolution is a sum of 2D convolutions of neighbouring slices, so the slices become the batch.
But to pick slices from a batch, ONNX Runtime has to leave its fast memory layout. A volume is
therefore kept as n *phases* (slice, channel, y, x): phase p has the slices p, p + n, p + 2n, ...
The neighbours of a phase's slices are then the next phase. This is a polyphase decomposition.
Each phase is freed once its neighbours have used it, so many phases also save memory.
"""

import onnx
import torch
from torch import Tensor, nn
from torch.nn import functional
from torch.nn.utils.fusion import fuse_conv_bn_eval

from quorum.learning.networks.local_detector.model import (
    LocalDetector,
    to_heat_logits,
    with_logarithm,
)
from quorum_ct_reader.graphs.chest_reader import NUM_PHASES

# The exporter names each node after the attribute that holds its module.
_NAME = "sliced_convolutions"


def slice_detectors(network: nn.Module) -> None:
    """Replace each `LocalDetector` among the submodules of a network in evaluation mode.

    It gives the same results afterwards, but takes only one image at a time, with one channel.
    """
    for name, module in list(network.named_modules()):
        if isinstance(module, LocalDetector):
            network.set_submodule(name, _SlicedDetector(module))


def declare_equal_shapes(graph: onnx.GraphProto) -> None:
    """Note in a traced graph that the terms of a sliced convolution have the same shape.

    ONNX Runtime can't infer that. If it knows, each convolution adds to the last one's output.
    """
    for node in graph.node:
        convolution, _, operation = node.name.rpartition("/")
        if _NAME in convolution and operation.startswith("Add"):
            shape = [f"{convolution}/{axis}" for axis in ("slice", "channel", "y", "x")]
            graph.value_info.extend(
                onnx.helper.make_tensor_value_info(term, onnx.TensorProto.FLOAT, shape)
                for term in node.input
            )


class _SlicedDetector(nn.Module):
    """`LocalDetector`, with phases between all its layers."""

    def __init__(self, detector: LocalDetector) -> None:
        super().__init__()
        self.stem = _SlicedLayers(detector.stem)
        self.residuals = nn.ModuleList(map(_SlicedLayers, detector.residuals))
        self.head = _SlicedLayers(detector.head)

    def forward(self, image: Tensor) -> Tensor:
        slices = image.reshape(-1, 1, *image.shape[3:])
        phases = [with_logarithm(slices[first::NUM_PHASES]) for first in range(NUM_PHASES)]
        phases = self.stem(phases)
        for layer in self.residuals:
            phases = [phase + change for phase, change in zip(phases, layer(phases), strict=True)]
        interleaved = torch.stack(self.head(phases), dim=1).flatten(0, 1)
        return to_heat_logits(interleaved.transpose(0, 1)[None])


class _SlicedLayers(nn.Module):
    """A sequence of 3D convolutions, batch norms and ReLUs, from phases to phases."""

    def __init__(self, sequence: nn.Module) -> None:
        super().__init__()
        convolutions: list[nn.Conv3d] = []
        self.with_relu: set[int] = set()
        for layer in sequence.modules():
            match layer:
                case nn.Conv3d():
                    convolutions.append(layer)
                case nn.BatchNorm3d():
                    convolutions[-1] = fuse_conv_bn_eval(convolutions[-1], layer)
                case nn.ReLU():
                    self.with_relu.add(len(convolutions) - 1)
        self.sliced_convolutions = nn.ModuleList(map(_SlicedConvolution, convolutions))

    def forward(self, phases: list[Tensor]) -> list[Tensor]:
        for index, convolution in enumerate(self.sliced_convolutions):
            phases = convolution(phases)
            if index in self.with_relu:
                phases = [phase.relu() for phase in phases]
        return phases


class _SlicedConvolution(nn.Module):
    """A 3D convolution with a padding of 0 or 1, from phases to phases."""

    def __init__(self, convolution: nn.Conv3d) -> None:
        super().__init__()
        self.kernels = nn.ParameterList(convolution.weight.detach().unbind(2))
        self.bias = convolution.bias
        self.stride = convolution.stride[0]
        self.padding = int(convolution.padding[0])

    def forward(self, phases: list[Tensor]) -> list[Tensor]:
        if self.padding:
            phases = [_shifted(phases[-1], 1), *phases, _shifted(phases[0], -1)]
        depth = len(self.kernels)
        starts = range(0, len(phases) - depth + 1, self.stride)
        return [self._convolve(phases[start : start + depth]) for start in starts]

    def _convolve(self, neighbours: list[Tensor]) -> Tensor:
        total = self._term(neighbours[0], self.kernels[0], self.bias)
        for index in range(1, len(neighbours)):
            total = self._term(neighbours[index], self.kernels[index]) + total
        return total

    def _term(self, phase: Tensor, kernel: Tensor, bias: Tensor | None = None) -> Tensor:
        return functional.conv2d(phase, kernel, bias, self.stride, self.padding)


def _shifted(phase: Tensor, step: int) -> Tensor:
    """Return a phase with slice i at i + step, and zeros in the gap."""
    return functional.pad(phase, [0, 0, 0, 0, 0, 0, step, -step])
