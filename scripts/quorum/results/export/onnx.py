"""Export networks as ONNX."""

import contextlib
import copy
import io
import logging
import warnings
from collections.abc import Iterator, Sequence

import torch
from torch import Tensor, nn


def trace_onnx(
    module: nn.Module,
    example: Tensor,
    *,
    has_dynamic_size: bool = False,
    output_names: Sequence[str] = ("output",),
) -> bytes:
    """Return a module as ONNX by tracing it.

    Args:
        module: On the CPU, with one input.
        example: An input (1, channels, z, y, x).
        has_dynamic_size: Whether the file takes images of any z, y and x.
        output_names: One for each of the module's outputs.

    Raises:
        RuntimeError: If the module has a layer that ONNX lacks.
    """
    stream = io.BytesIO()
    with _silenced_exporter():
        torch.onnx.export(
            _exportable_copy(module.eval()),
            (example,),
            stream,  # type: ignore[arg-type]
            dynamo=False,
            input_names=["image"],
            output_names=list(output_names),
            dynamic_axes={"image": [2, 3, 4]} if has_dynamic_size else None,
        )
    return stream.getvalue()


def _exportable_copy(module: nn.Module) -> nn.Module:
    """Return an equivalent copy, without the layers that the exporter fails on."""
    module = copy.deepcopy(module)
    for name, layer in list(module.named_modules()):
        match layer:
            case nn.InstanceNorm2d() | nn.InstanceNorm3d() if not layer.affine:
                # Without weights, the tracer may not know a norm's channels.
                layer.weight = nn.Parameter(torch.ones(layer.num_features))
                layer.bias = nn.Parameter(torch.zeros(layer.num_features))
            case nn.AdaptiveAvgPool2d() | nn.AdaptiveAvgPool3d():
                if isinstance(layer.output_size, int) and layer.output_size > 1:
                    module.set_submodule(name, _GridAverage(layer.output_size))
    return module


class _GridAverage(nn.Module):
    """Adaptive average pooling. The exporter has it only for sides that the grid divides."""

    def __init__(self, num_cells: int) -> None:
        super().__init__()
        self.num_cells = num_cells

    def forward(self, maps: Tensor) -> Tensor:
        for axis in range(2, maps.ndim):
            side = maps.shape[axis]
            means = []
            for cell in range(self.num_cells):
                start = cell * side // self.num_cells
                stop = ((cell + 1) * side - 1) // self.num_cells + 1
                means.append(maps.narrow(axis, start, stop - start).mean(axis))
            maps = torch.stack(means, axis)
        return maps


@contextlib.contextmanager
def _silenced_exporter() -> Iterator[None]:
    """Hide the exporter's steps, and its warnings about its own deprecations."""
    previous_level = logging.root.manager.disable
    logging.disable(logging.WARNING)
    try:
        with warnings.catch_warnings(action="ignore"), contextlib.redirect_stdout(io.StringIO()):
            yield
    finally:
        logging.disable(previous_level)
