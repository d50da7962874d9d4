"""Count the work and the memory of a training step, without running it on any device."""

from typing import NamedTuple

from quorum.config.network import NetworkConfig
from quorum.config.types import Shape

WORK_PER_BUDGET = 1.6e13
"""The operations that a budget of 1 buys: a few minutes of one laptop core."""
GROWTH_EXPONENT = 0.2
"""A network's width, its crops and its batches each grow with this power of the budget."""

# ASSUME: on a CPU, moving a number through memory takes as long as this many operations. These
# are for a stored activation, for a voxel of a crop's channel or output, and for a weight's update.
_WORK_PER_ACTIVATION = 200
_WORK_PER_CROP_VALUE = 3000
_WORK_PER_WEIGHT = 400
_WORK_PER_STEP = 1e9
# ASSUME: in mixed precision an activation takes 2 bytes, and as many again for its gradient and
# cuDNN's workspace. With these, nnU-Net's two crops of 128^3 voxels just fit into its 8 GB.
_BYTES_PER_ACTIVATION = 3.4
# The logits, their probabilities, the target and the losses' terms are in float32.
_BYTES_PER_OUTPUT_VALUE = 40
# A weight, its gradient, its moving average, and two moments of the optimizer.
_BYTES_PER_WEIGHT = 20
_RUNTIME_BYTES = 1e9


class NetworkCost(NamedTuple):
    """What training a network on one crop takes."""

    num_weights: int
    num_trained_weights: int
    num_operations: int
    """Multiplications and additions, forwards and backwards."""
    num_activations: int
    """The numbers that are stored for the backward pass."""
    num_input_values: int
    num_output_values: int

    def work(self, batch_size: int) -> float:
        """Return the work of one step [operations], including what moves through memory."""
        per_crop = (
            self.num_operations
            + _WORK_PER_ACTIVATION * self.num_activations
            + _WORK_PER_CROP_VALUE * (self.num_input_values + self.num_output_values)
        )
        return batch_size * per_crop + _WORK_PER_WEIGHT * self.num_trained_weights + _WORK_PER_STEP

    def memory_gb(self, batch_size: int) -> float:
        """Return the device's memory for one step in mixed precision [GB]; in fp32, up to twice."""
        per_crop = (
            _BYTES_PER_ACTIVATION * self.num_activations
            + _BYTES_PER_OUTPUT_VALUE * self.num_output_values
        )
        return (batch_size * per_crop + _BYTES_PER_WEIGHT * self.num_weights + _RUNTIME_BYTES) / 1e9


def count_cost(
    network: NetworkConfig, crop_vox: Shape, num_inputs: int, num_outputs: int
) -> NetworkCost:
    """Return the cost of a segmenter or a classifier on a crop (z, y, x).

    It follows a forward and a backward pass on PyTorch's meta device, which has shapes but no data.
    """
    import torch
    from torch.utils.flop_counter import FlopCounterMode

    # Batch normalisation needs more than one value per channel.
    batch_size = 2
    with torch.device("meta"):
        module = network.for_crop(crop_vox).build(num_inputs, num_outputs)
        inputs = torch.empty(batch_size, num_inputs, *crop_vox)
    # By storage, since views and operations in place share their memory.
    saved: dict[torch.UntypedStorage, int] = {}

    def note(tensor: torch.Tensor) -> torch.Tensor:
        storage = tensor.untyped_storage()
        saved[storage] = storage.nbytes() // tensor.element_size()
        return tensor

    with FlopCounterMode(display=False) as counter:
        with torch.autograd.graph.saved_tensors_hooks(note, lambda tensor: tensor):
            result = module(inputs)
        outputs = result if isinstance(result, list) else [result]
        torch.autograd.backward([output.sum() for output in outputs])

    weights = list(module.parameters())
    for weight in weights:
        saved.pop(weight.untyped_storage(), None)
    return NetworkCost(
        num_weights=sum(weight.numel() for weight in weights),
        num_trained_weights=sum(weight.numel() for weight in weights if weight.requires_grad),
        num_operations=counter.get_total_flops() // batch_size,
        num_activations=sum(saved.values()) // batch_size,
        num_input_values=inputs.numel() // batch_size,
        num_output_values=sum(output.numel() for output in outputs) // batch_size,
    )
