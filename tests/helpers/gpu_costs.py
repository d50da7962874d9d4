"""Count what would cost time or determinism on a real GPU, among a simulated one's operations."""

import contextlib
import traceback
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import torch
from simulated_gpu import GpuTensor
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

# Their results, or the shapes of these, depend on values on the GPU.
_READING = {"_local_scalar_dense", "equal", "nonzero", "masked_select", "_unique2", "bincount"}
_ATOMIC = {"scatter_add", "scatter_reduce", "index_add", "index_reduce"}
# From the documentation of `torch.use_deterministic_algorithms`.
_NONDETERMINISTIC = {
    "avg_pool3d_backward",
    "_adaptive_avg_pool2d_backward",
    "_adaptive_avg_pool3d_backward",
    "adaptive_max_pool2d_backward",
    "upsample_bicubic2d_backward",
    "grid_sampler_2d_backward",
    "grid_sampler_3d_backward",
    "cumsum",
}


class GpuCosts(TorchDispatchMode):
    """What `counting_gpu_costs` has seen. Like CUDA, it refuses nondeterminism if torch is told to.

    Attributes:
        waits: The line of each operation in which Python would wait for the GPU.
        fewest_bins: The size of the smallest tensor that got atomic additions.
    """

    def __init__(self) -> None:
        super().__init__()
        self.waits: list[str] = []
        self.fewest_bins = float("inf")

    def note_wait(self) -> None:
        """Add Quorum's innermost line to `waits`."""
        frames = [frame for frame in traceback.extract_stack() if "/scripts/" in frame.filename]
        self.waits += [f"{Path(frame.filename).name}:{frame.lineno}" for frame in frames[-1:]]

    def __torch_dispatch__(self, operation, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        result = operation(*args, **kwargs)
        name = operation.overloadpacket.__name__.removesuffix("_")
        if not any(isinstance(leaf, GpuTensor) for leaf in tree_leaves((args, result))):
            return result
        if name in _NONDETERMINISTIC and torch.are_deterministic_algorithms_enabled():
            raise RuntimeError(f"{name} does not have a deterministic implementation (simulated)")
        if name in _ATOMIC:
            self.fewest_bins = min(self.fewest_bins, result.numel())
        if name in _READING or _copies_blocking(name, args, kwargs, result):
            self.note_wait()
        return result


class OperationLog(TorchDispatchMode):
    """Records what a CUDA graph would, in a block inside `simulated_gpu`.

    Attributes:
        operations: Each one on the GPU, with its tensors' shapes and its other arguments.
        with_host: Those that a replay gets wrong: they read values, or use the host's tensors.
    """

    def __init__(self) -> None:
        super().__init__()
        self.operations: list[str] = []
        self.with_host: list[str] = []

    def __torch_dispatch__(self, operation, types, args=(), kwargs=None):
        result = operation(*args, **(kwargs or {}))
        leaves = tree_leaves((args, kwargs, result))
        tensors = [leaf for leaf in leaves if isinstance(leaf, torch.Tensor)]
        if any(isinstance(tensor, GpuTensor) for tensor in tensors):
            self.operations.append(f"{operation} {[_describe(leaf) for leaf in leaves]}")
            is_reading = operation.overloadpacket.__name__ in _READING
            if is_reading or any(tensor.is_cpu and tensor.ndim for tensor in tensors):
                self.with_host.append(self.operations[-1])
        return result


def _describe(argument: object) -> object:
    """A graph keeps the values of the host's scalars, but only the shapes of the GPU's tensors."""
    if isinstance(argument, torch.Tensor):
        is_constant = argument.is_cpu and not argument.ndim
        return argument.item() if is_constant else tuple(argument.shape)
    return type(argument) if isinstance(argument, torch._C.Generator) else argument


@contextlib.contextmanager
def counting_gpu_costs() -> Iterator[GpuCosts]:
    """Count during a block, which must be inside `simulated_gpu`."""
    costs = GpuCosts()

    def tolist(tensor: GpuTensor) -> object:
        costs.note_wait()
        return tensor.on_host.tolist()

    with mock.patch.object(GpuTensor, "tolist", tolist), costs:
        yield costs


def _copies_blocking(name: str, args, kwargs, result) -> bool:
    if name in ("index", "index_put"):
        indices = [index for index in args[1] if index is not None]
        return any(index.is_cpu or index.dtype == torch.bool for index in indices)
    if name not in ("_to_copy", "copy"):
        return False
    source = args[1] if name == "copy" else args[0]
    return source.is_cpu != result.is_cpu and not kwargs.get("non_blocking")
