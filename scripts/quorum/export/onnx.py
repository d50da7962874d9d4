"""Export networks as ONNX."""

import contextlib
import copy
import io
import logging
import warnings
from collections.abc import Iterator

import torch
from torch import Tensor, nn


def trace_onnx(module: nn.Module, example: Tensor, *, has_dynamic_size: bool = False) -> bytes:
    """Return a module as ONNX by tracing it.

    Args:
        module: On the CPU, with one input and one output.
        example: An input (1, channels, z, y, x).
        has_dynamic_size: Whether the file takes images of any z, y and x.

    Raises:
        RuntimeError: If the module has a layer that ONNX lacks.
    """
    stream = io.BytesIO()
    with _silenced_exporter():
        torch.onnx.export(
            _with_affine_norms(module.eval()),
            (example,),
            stream,  # type: ignore[arg-type]
            dynamo=False,
            input_names=["image"],
            output_names=["output"],
            dynamic_axes={"image": [2, 3, 4]} if has_dynamic_size else None,
        )
    return stream.getvalue()


def _with_affine_norms(module: nn.Module) -> nn.Module:
    """Return an equivalent copy. Without weights, the tracer may not know a norm's channels."""
    module = copy.deepcopy(module)
    for layer in module.modules():
        if isinstance(layer, nn.InstanceNorm2d | nn.InstanceNorm3d) and not layer.affine:
            layer.weight = nn.Parameter(torch.ones(layer.num_features))
            layer.bias = nn.Parameter(torch.zeros(layer.num_features))
    return module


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
