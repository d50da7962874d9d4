"""The setting `is_deterministic`: torch's deterministic algorithms, and those that it lacks."""

import contextlib
import os
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeAlias

import torch
from torch import Tensor
from torch.nn import functional
from torch.overrides import TorchFunctionMode

from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError

_REFUSAL = " does not have a deterministic implementation"
_Sizes: TypeAlias = int | Sequence[int]


def set_determinism(settings: TrainingConfig) -> None:
    """Switch torch's deterministic algorithms on or off, as `is_deterministic` says."""
    # Only if it changes, because this call spends a second on imports.
    if settings.is_deterministic != torch.are_deterministic_algorithms_enabled():
        torch.use_deterministic_algorithms(settings.is_deterministic)
    # All crops have one size, so it pays to time cuDNN's algorithms once. The winner can vary.
    torch.backends.cudnn.benchmark = not settings.is_deterministic
    if settings.is_deterministic:
        # cuBLAS is deterministic only with a fixed workspace.
        os.environ["CUBLAS_WORKSPACE_CONFIG"] = ":4096:8"


@contextlib.contextmanager
def deterministic_gradients() -> Iterator[None]:
    """Give average pooling deterministic gradients, which CUDA lacks.

    Raises:
        InputError: If the block uses another operation without one.
    """
    try:
        with _PoolingByMatrices():
            yield
    except RuntimeError as error:
        operation, is_refused, _ = str(error).partition(_REFUSAL)
        if not is_refused:
            raise
        raise InputError(
            f"is_deterministic is set, but this network or its loss uses {operation}, which "
            "PyTorch can't compute deterministically on a GPU",
            "only operations with a deterministic algorithm",
            "set train_model.is_deterministic to false, or use the CPU with QUORUM_DEVICE=cpu",
        ) from error


class _PoolingByMatrices(TorchFunctionMode):
    """Computes these operations as one matrix product per axis, in any network.

    Each matrix is torch's own result for the identity, so borders are treated as usual.
    """

    def __torch_function__(
        self, func: Callable[..., Any], types: object, args: Any = (), kwargs: Any = None
    ) -> Any:
        return _REPLACEMENTS.get(func, func)(*args, **(kwargs or {}))


def _avg_pool3d(
    input: Tensor,
    kernel_size: _Sizes,
    stride: _Sizes | None = None,
    padding: _Sizes = 0,
    ceil_mode: bool = False,
    count_include_pad: bool = True,
    divisor_override: int | None = None,
) -> Tensor:
    by_axis = (_repeat(sizes, 3) for sizes in (kernel_size, stride or kernel_size, padding))
    matrices = [
        functional.avg_pool1d(identity, size, step, pad, ceil_mode, count_include_pad)
        for identity, size, step, pad in zip(_identities(input, 3), *by_axis, strict=True)
    ]
    if divisor_override is None:
        return _multiply_axes(input, matrices)
    return _multiply_axes(input, [matrix.sign() for matrix in matrices]) / divisor_override


def _adaptive_avg_pool(num_axes: int) -> Callable[..., Tensor]:
    def pool(input: Tensor, output_size: _Sizes) -> Tensor:
        axes = zip(_identities(input, num_axes), _repeat(output_size, num_axes), strict=True)
        # A size of None keeps an axis as it is.
        matrices = [functional.adaptive_avg_pool1d(eye, size or len(eye)) for eye, size in axes]
        return _multiply_axes(input, matrices)

    return pool


def _identities(maps: Tensor, num_axes: int) -> list[Tensor]:
    return [torch.eye(side, device=maps.device) for side in maps.shape[-num_axes:]]


def _multiply_axes(maps: Tensor, matrices: Sequence[Tensor]) -> Tensor:
    """Multiply each of the last axes by its matrix (old size, new size)."""
    product = maps
    for axis, matrix in enumerate(matrices, start=-len(matrices)):
        product = (product.movedim(axis, -1) @ matrix.to(product.dtype)).movedim(-1, axis)
    return product.to(maps.dtype).contiguous()


def _repeat[NumberT: (int, float)](
    numbers: NumberT | Sequence[NumberT], num_axes: int
) -> Sequence[NumberT]:
    return numbers if isinstance(numbers, Sequence) else [numbers] * num_axes


_REPLACEMENTS: dict[object, Callable[..., Any]] = {
    functional.avg_pool3d: _avg_pool3d,
    functional.adaptive_avg_pool2d: _adaptive_avg_pool(2),
    functional.adaptive_avg_pool3d: _adaptive_avg_pool(3),
}
