"""Copy tensors to a GPU without waiting for it.

A plain `tensor.to(device)` first waits until the GPU has done all of its queued work. The GPU then
idles until Python has queued more.
"""

import torch
from torch import Tensor


def to_device(tensor: Tensor, device: torch.device | str) -> Tensor:
    """Return a tensor on a device. Use it for all that a training step takes from the CPU."""
    if tensor.is_cpu and torch.device(device).type == "cuda":
        # Only a copy from page-locked memory is certain not to wait. Pinning needs a dense tensor.
        tensor = tensor.contiguous().pin_memory()
    return tensor.to(device, non_blocking=copies_asynchronously(device))


def copies_asynchronously(device: torch.device | str) -> bool:
    """Return whether `non_blocking` is safe. Apple's GPU may read a source that has been freed."""
    return torch.device(device).type not in ("cpu", "mps")
