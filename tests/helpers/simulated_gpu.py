"""A simulated GPU: its tensors hold values on the CPU, but keep CUDA's rules.

    with simulated_gpu():
        train_model(...)

For whole jobs, see `workflow_copy.ON_SIMULATED_GPU`.

The rules: no operation mixes devices, no tensor becomes a NumPy array without `.cpu()`, and a
forked process can't use the GPU. It also keeps one of Apple's: there is no float64. With
`is_apple`, batch normalisation has no backward pass for input that isn't contiguous. The tensors
claim the device `meta`, because a CPU build of torch can't run autograd on `cuda`. Not simulated:
a GPU's kernels and rounding, autocast, pinned memory, torch.compile, running out of memory, and
several GPUs.
"""

import contextlib
import functools
import os
import warnings
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import torch
from torch.utils._mode_utils import no_dispatch
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves, tree_map_only

from quorum.learning.training import devices

DEVICE = torch.device("meta")
MEMORY_MB = 16_000
MACHINE = devices.Machine(
    torch_version=str(torch.__version__),
    toolkit="simulated CUDA",
    driver="simulated",
    architectures=("sm_80",),
    gpus=(devices.Gpu("simulated GPU", (8, 0)),),
)
MAC = devices.Machine(str(torch.__version__), toolkit=None, driver=None, has_apple_gpu=True)

_aten = torch.ops.aten
# CUDA accepts indices on the CPU in these; they are the second argument.
_INDEXING = (_aten.index, _aten.index_put, _aten.index_put_, _aten._index_put_impl_)
_RESHAPING_IN_PLACE = (_aten.transpose_, _aten.t_, _aten.squeeze_, _aten.unsqueeze_)


class GpuTensor(torch.Tensor):
    """A tensor on the simulated GPU; `on_host` holds its values."""

    on_host: torch.Tensor
    __torch_function__ = torch._C._disabled_torch_function_impl

    @staticmethod
    def __new__(cls, on_host: torch.Tensor) -> GpuTensor:
        """Wrap a tensor on the CPU."""
        if on_host.dtype == torch.float64:
            raise TypeError("the MPS framework doesn't support float64 (simulated)")
        tensor = torch.Tensor._make_wrapper_subclass(
            cls,
            on_host.shape,
            strides=on_host.stride(),
            storage_offset=on_host.storage_offset(),
            dtype=on_host.dtype,
            device=DEVICE,
        )
        tensor.on_host = on_host
        return tensor

    @classmethod
    def __torch_dispatch__(cls, operation, types, args=(), kwargs=None):
        return _compute(operation, args, kwargs or {})

    # The methods below bypass torch's dispatcher, and would find no values.

    def __repr__(self) -> str:
        return f"GpuTensor({self.on_host!r})"

    def __format__(self, spec: str) -> str:
        return format(self.on_host, spec)

    def tolist(self) -> Any:
        """Return the values as nested lists."""
        return self.on_host.tolist()

    def numpy(self, *, force: bool = False) -> Any:
        """Refuse, as CUDA does, unless a copy is forced."""
        if not force:
            raise TypeError("can't convert cuda:0 device type tensor to numpy (simulated)")
        return self.on_host.numpy(force=True)

    def new_tensor(self, data: Any, dtype=None, device=None) -> torch.Tensor:
        """Return a tensor like this one, with other values."""
        return torch.tensor(data, dtype=dtype or self.dtype).to(device or DEVICE)

    def __getitem__(self, index: Any) -> torch.Tensor:
        return super().__getitem__(_lists_as_tensors(index))

    def __setitem__(self, index: Any, value: Any) -> None:
        if not torch.is_tensor(value):
            value = self.new_tensor(value)
        super().__setitem__(_lists_as_tensors(index), value)

    def __deepcopy__(self, memo: dict[int, object]) -> torch.Tensor:
        copy = self.detach().clone()
        if isinstance(self, torch.nn.Parameter):
            copy = torch.nn.Parameter(copy, self.requires_grad)
        memo[id(self)] = copy
        return copy

    def __reduce_ex__(self, protocol: int) -> Any:
        return self.on_host.detach().clone().__reduce_ex__(protocol)


def _lists_as_tensors(index: Any) -> Any:
    """Return an index with its lists of integers as CPU tensors; torch would put them on `meta`."""
    if isinstance(index, tuple):
        return tuple(_lists_as_tensors(part) for part in index)
    if isinstance(index, list) and index and isinstance(index[0], int):
        return torch.tensor(index)
    return index


def _tensors_in(arguments: Any) -> list[torch.Tensor]:
    """Return all tensors in nested tuples, lists and dicts."""
    return [leaf for leaf in tree_leaves(arguments) if isinstance(leaf, torch.Tensor)]


def _refuse_mixed_devices(operation, args: tuple[object, ...], kwargs: dict[str, object]) -> None:
    """Raise where CUDA would: if a torch operation gets tensors from both the GPU and the CPU."""
    if operation is _aten.copy_.default:
        return
    if operation.overloadpacket in _INDEXING and isinstance(args[0], GpuTensor):
        # The indices may be on the CPU, so they aren't checked.
        indexed, _indices, *others = args
        args = (indexed, *others)
    tensors = _tensors_in((args, kwargs))
    on_gpu = any(isinstance(tensor, GpuTensor) for tensor in tensors)
    # CUDA accepts single numbers on the CPU.
    on_cpu = any(tensor.ndim and not isinstance(tensor, GpuTensor) for tensor in tensors)
    if on_gpu and on_cpu:
        raise RuntimeError(f"Expected tensors on the same device (simulated): {operation}")


def _convolve_pointwise(
    image: torch.Tensor,
    weight: torch.Tensor,
    bias: torch.Tensor | None,
    stride: list[int],
    padding: list[int],
    dilation: list[int],
    *others: Any,
) -> torch.Tensor:
    """Return `aten.convolution` of CPU tensors, as if only the kernel's centre weren't zero.

    The result has the usual shape. To keep that, a kernel is used whole if its size is even, or if
    the image isn't padded by half of it.
    """
    sizes = weight.shape[2:]
    axes = zip(sizes, padding, dilation, strict=True)
    if all(size % 2 and pad == step * (size // 2) for size, pad, step in axes):
        weight = weight[..., *(slice(size // 2, size // 2 + 1) for size in sizes)]
        padding = [0] * len(sizes)
    return _aten.convolution(image, weight, bias, stride, padding, dilation, *others)


def _compute(operation, args: tuple[object, ...], kwargs: dict[str, object]) -> Any:
    """Run an operation on the CPU, and put its results where CUDA would."""
    inputs = _tensors_in((args, kwargs))
    target = kwargs.get("device")
    if target != DEVICE and not any(isinstance(tensor, GpuTensor) for tensor in inputs):
        return operation(*args, **kwargs)
    if os.getpid() != _Dispatcher.owner_pid:
        raise RuntimeError("Cannot re-initialize CUDA in forked subprocess (simulated)")
    _refuse_mixed_devices(operation, args, kwargs)
    if _Dispatcher.is_apple and operation is _aten.native_batch_norm_backward.default:
        _, normalised, *_ = args
        if not normalised.is_contiguous():
            # On macOS 26; macOS 14 gives wrong gradients instead (pytorch/pytorch#181411).
            raise RuntimeError("view size is not compatible with input tensor's size (simulated)")
    if operation.overloadpacket in _RESHAPING_IN_PLACE:
        # A `GpuTensor` has a shape of its own. This reshapes it; the call below, its values.
        with no_dispatch():
            operation(*args, **kwargs)

    args, kwargs = tree_map_only(GpuTensor, lambda tensor: tensor.on_host, (args, kwargs))
    if target is not None:
        kwargs["device"] = devices.CPU
    if operation is _aten.convolution.default and _Dispatcher.convolves_pointwise:
        return GpuTensor(_convolve_pointwise(*args))
    results = operation(*args, **kwargs)
    if target == devices.CPU:
        return results

    # An operation in place returns its own argument. So a result that is an input's values becomes
    # that same input again, and only the others become a new `GpuTensor`.
    mutated_inputs = inputs if operation._schema.is_mutable else []
    input_by_host_id = {id(getattr(tensor, "on_host", tensor)): tensor for tensor in mutated_inputs}

    def to_gpu(result: torch.Tensor) -> torch.Tensor:
        return input_by_host_id[id(result)] if id(result) in input_by_host_id else GpuTensor(result)

    return tree_map_only(torch.Tensor, to_gpu, results)


class _Dispatcher(TorchDispatchMode):
    """Catches the operations that create a tensor on the GPU, or move one there."""

    owner_pid = os.getpid()
    convolves_pointwise = False
    is_apple = False

    def __torch_dispatch__(self, operation, types, args=(), kwargs=None):
        return _compute(operation, args, kwargs or {})


class _Generator(torch.Generator):
    """Draws on the CPU for any device."""

    def __new__(cls, device: Any = "cpu") -> _Generator:
        return super().__new__(cls, "cpu")


def _made_on_cpu(make: Callable[..., torch.Tensor]) -> Callable[..., torch.Tensor]:
    """Return a constructor that moves its tensor afterwards: on `meta`, torch drops the values."""

    @functools.wraps(make)
    def make_and_move(*args: Any, device: Any = None, **kwargs: Any) -> torch.Tensor:
        tensor = make(*args, **kwargs)
        return tensor if device is None else tensor.to(device)

    return make_and_move


def _without_gradients(mode: bool = True) -> Any:
    """Replace inference mode, in which views of wrapped tensors fail."""
    return torch.no_grad() if mode else torch.enable_grad()


@contextlib.contextmanager
def simulated_gpu(
    memory_mb: int = MEMORY_MB,
    *,
    total_mb: int = MEMORY_MB,
    convolves_pointwise: bool = False,
    is_apple: bool = False,
) -> Iterator[torch.device]:
    """Give this process a GPU, which Quorum then chooses as it would a real one.

    Args:
        memory_mb: Free memory that the GPU reports, in MiB.
        total_mb: All of its memory.
        convolves_pointwise: Whether the forward pass uses only each kernel's centre. A wide
            U-Net then takes a third of the time. Its tensors keep their shapes, but its output and
            its gradients mean nothing.
        is_apple: Whether it is Apple's GPU, and not NVIDIA's.

    Yields:
        The device.
    """
    replacements = {
        f"quorum.learning.training.devices.{'APPLE_GPU' if is_apple else 'GPU'}": DEVICE,
        "quorum.learning.training.devices.inspect_machine": lambda: MAC if is_apple else MACHINE,
        "torch.cuda.mem_get_info": lambda: (memory_mb * 2**20, total_mb * 2**20),
        "torch.Generator": _Generator,
        "torch.optim.optimizer._get_fused_kernels_supported_devices": lambda: ["cpu", DEVICE.type],
        "torch.inference_mode": _without_gradients,
        "torch.tensor": _made_on_cpu(torch.tensor),
        "torch.as_tensor": _made_on_cpu(torch.as_tensor),
    }
    with contextlib.ExitStack() as stack:
        for name, replacement in replacements.items():
            stack.enter_context(mock.patch(name, replacement))
        stack.enter_context(mock.patch.object(_Dispatcher, "owner_pid", os.getpid()))
        stack.enter_context(
            mock.patch.object(_Dispatcher, "convolves_pointwise", convolves_pointwise)
        )
        stack.enter_context(mock.patch.object(_Dispatcher, "is_apple", is_apple))
        # Choosing Apple's GPU adds a hook for all modules, which other tests mustn't inherit.
        stack.enter_context(mock.patch.dict(torch.nn.modules.module._global_forward_pre_hooks))
        # Tests ask for the CPU, so as not to use a real GPU.
        if os.environ.get("QUORUM_DEVICE") == "cpu":
            stack.enter_context(mock.patch.dict(os.environ, QUORUM_DEVICE="auto"))
        stack.enter_context(warnings.catch_warnings())
        warnings.filterwarnings("ignore", message=".*copying from a non-meta parameter")
        # The choice of device is cached, so it is forgotten now and again at the end.
        devices.choose_device.cache_clear()
        stack.callback(devices.choose_device.cache_clear)
        stack.enter_context(_Dispatcher())
        yield DEVICE
