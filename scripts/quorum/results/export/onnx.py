"""The exporter: it writes any model's graph as an ONNX file."""

import contextlib
import copy
import io
import logging
import warnings
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import onnx
import torch
from torch import Tensor, nn

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.onnx_sessions import open_session
from quorum.inference.onnx_file import (
    CHECKSUM_KEY,
    MEAN_OUTPUT,
    METADATA_KEY,
    ModelMetadata,
    checksum,
)

# Rounding changes an output by far less. A trace that has frozen a size or a branch, by far more.
_MAX_ERROR = 1e-3
_MAX_MEAN_RELATIVE_ERROR = 0.01


class Tuning(NamedTuple):
    """Changes that leave a model's results as they are, but let ONNX Runtime compute it faster."""

    before_tracing: Callable[[nn.Module], None]
    after_tracing: Callable[[onnx.GraphProto], None]


def write_onnx(
    name: str,
    module: nn.Module,
    examples: Sequence[Tensor],
    metadata: ModelMetadata,
    path: Path,
    *,
    output_names: Sequence[str] = (MEAN_OUTPUT,),
    tuning: Tuning | None = None,
) -> Path:
    """Write a module as a file of `quorum.inference.onnx_file`, checked against PyTorch.

    Args:
        name: The experiment's, for errors.
        module: On the CPU, with one input.
        examples: Two inputs (1, channel, z, y, x): to trace it, and to check the file. If their
            sizes differ, the file takes any z, y and x.
        metadata: What the file says of its model.
        path: The file, which is returned.
        output_names: One for each of the module's outputs.
        tuning: What makes the file faster, if anything.

    Raises:
        InputError: If the module can't be expressed in ONNX.
    """
    traced_image, other_image = examples
    with torch.no_grad():
        outputs = module.eval()(other_image)
    expected = outputs if isinstance(outputs, Tensor) else outputs[0]

    if tuning:
        tuning.before_tracing(module)
    has_dynamic_size = traced_image.shape != other_image.shape
    try:
        traced = trace_onnx(
            module, traced_image, has_dynamic_size=has_dynamic_size, output_names=output_names
        )
    except RuntimeError as error:
        raise export_error(name, str(error).partition("\n")[0]) from error
    proto = onnx.load_from_string(traced)
    if tuning:
        tuning.after_tracing(proto.graph)
    text = metadata.to_json()
    digest = checksum(proto.graph.SerializeToString(), text.encode())
    onnx.helper.set_model_props(proto, {METADATA_KEY: text, CHECKSUM_KEY: digest})
    content = proto.SerializeToString()

    try:
        (output,) = open_session(content, 0).run([MEAN_OUTPUT], {"image": other_image.numpy()})
    except Exception as error:
        raise export_error(name, str(error).partition("\n")[0]) from error
    if not _is_close(output, expected.numpy()):
        raise export_error(name, "the exported ONNX network gives other results than PyTorch")
    with atomic_file(path) as temporary:
        temporary.write_bytes(content)
    return path


def export_error(name: str, reason: str) -> InputError:
    """Return the error for the model of an experiment that can't be exported to ONNX."""
    return InputError(
        f"the model of {name} can't be exported to ONNX: {reason}",
        "a model that runs in ONNX Runtime, without PyTorch",
        "export another model, or apply this one from its results folder with quorum predict",
    )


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


def _is_close(output: FloatArray, expected: FloatArray) -> bool:
    if output.shape != expected.shape:
        return False
    errors, sizes = np.abs(output - expected), np.abs(expected)
    # Only the mean shows a fault in an almost empty map. There, the absolute error of ONNX
    # Runtime's sigmoid counts too.
    max_mean_error = _MAX_MEAN_RELATIVE_ERROR * sizes.mean() + np.finfo(np.float32).eps
    return bool(
        errors.mean() <= max_mean_error and errors.max() <= _MAX_ERROR * max(float(sizes.max()), 1)
    )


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
