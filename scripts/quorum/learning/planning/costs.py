"""What a budget affords, and what a training step costs."""

import math
import statistics
from typing import NamedTuple

from quorum.config.network import NetworkConfig
from quorum.config.samples import MAX_CUBE_SIDE_VOX, SamplesConfig
from quorum.config.training import TrainingConfig
from quorum.config.types import Shape
from quorum.data.samples.source import SourceConfig
from quorum.learning.networks.custom import CustomNetworkConfig

WORK_PER_BUDGET = 1.6e13
"""The operations that a budget of 1 buys: a few minutes of one laptop core."""
GROWTH_EXPONENT = 0.2
"""A network's width, its crops and its batches each grow with this power of the budget."""
# ASSUME: both are choices. On Kvasir-SEG, most networks learned little from scratch in 450 steps.
WANTED_STEPS = 1000
"""Batches shrink, and costly networks see smaller images, to leave this many steps."""
MIN_SMALL_CROPS = 4
"""The smallest batch of slices, 2D images or a classifier's volumes."""
FLOAT32_MEMORY_FACTOR = 2
"""A step in float32 takes up to this many times the planned memory, which assumes 16 bits."""
MEMORY_MARGIN = 0.2
"""The share that is added to a batch's counted memory, since no real GPU has confirmed it."""
# ASSUME: this limit fits the times of steps with 13, 50 and 134 structures (choice).
MAX_CACHED_VALUES = 2_000_000
"""On a CPU, a softmax's outputs are only cheap up to this many per crop."""

# ASSUME: with a budget of 1, a laptop affords crops, volumes and 2D images of these sizes.
_CROP_VOXELS = 32 * 48 * 48
_CROP_PIXELS = 128 * 128
_VOLUME_VOXELS = 128**3
_CLASSIFIED_VOLUME_VOXELS = 64 * 64 * 32
_IMAGE_2D_SIDE_PX = 168
_PROBED_SIDE_PX = 224
# ASSUME: DINOv2 was last trained on this size (Oquab 2024, arXiv 2304.07193).
_MAX_2D_SIDE_PX = 518

# ASSUME: on a CPU, moving a number through memory takes as long as this many operations. These
# are for a stored activation, for a voxel of a crop's channel or output, and for a weight's update.
_WORK_PER_ACTIVATION = 200
_WORK_PER_CROP_VALUE = 3000
_WORK_PER_WEIGHT = 400
# ASSUME: a softmax has one label per voxel, so each of its further outputs costs only this.
_WORK_PER_CLASS_VALUE = 400
# ASSUME: a target and its mask of counted voxels cost this, even if the loss never sees them.
_WORK_PER_SKIPPED_TARGET = 800
_WORK_PER_STEP = 1e9
# In mixed precision, each activation is stored in 16 bits.
_BYTES_PER_ACTIVATION = 2
# ASSUME: in the network's backward pass, gradients and cuDNN's workspace add this for each. With
# it, nnU-Net's two crops of 128^3 voxels just fit into its 8 GB.
_BACKWARD_BYTES_PER_ACTIVATION = 0.8
# The loss's peak for each output value, as tests/learning/planning/test_memory.py measures it: for
# Dice and cross-entropy by activation, and with another term, such as the focal loss.
_USUAL_LOSS_TERMS = {"dice", "batch_dice", "cross_entropy"}
_USUAL_LOSS_BYTES = {"softmax": 9, "sigmoid": 34}
_OTHER_LOSS_BYTES = 58
# A weight, its gradient, its moving average, and two moments of the optimizer.
_BYTES_PER_WEIGHT = 20
_RUNTIME_BYTES = 1e9


def affordable_voxels(budget: float, *, is_2d: bool, is_segmented: bool) -> float:
    """Return the number of voxels in an image that a budget can learn from."""
    if is_2d:
        return float(min(_IMAGE_2D_SIDE_PX * budget ** (1 / 6), _MAX_2D_SIDE_PX) ** 2)
    return (_VOLUME_VOXELS if is_segmented else _CLASSIFIED_VOLUME_VOXELS) * math.sqrt(budget)


def probed_voxels(budget: float, *, is_2d: bool) -> float:
    """Return the most voxels in an image for a linear probe, which sees each image only once."""
    if is_2d:
        return float(min(_PROBED_SIDE_PX * budget ** (1 / 6), _MAX_2D_SIDE_PX) ** 2)
    return _VOLUME_VOXELS


def affordable_crop_voxels(budget: float, *, is_2d: bool) -> float:
    """Return the number of voxels in the crops of a U-Net that a budget can train."""
    return (_CROP_PIXELS if is_2d else _CROP_VOXELS) * math.pow(budget, GROWTH_EXPONENT)


def expected_voxels(source: SourceConfig, grid: SamplesConfig, budget: float | None) -> float:
    """Return how many voxels to expect of a sample before its image is there.

    That is 0 for a whole image whose voxel size will be chosen from the images themselves.
    """
    if grid.shape_vox:
        return math.prod(grid.fixed_shape_vox or [MAX_CUBE_SIDE_VOX] * 3)
    volume_mm3 = math.prod(source.typical_extent_mm)
    if grid.spacing_mm:
        return volume_mm3 / math.prod(grid.spacing_mm)
    if source.typical_spacing_mm is None:
        return 0
    max_voxels = affordable_voxels(budget, is_2d=False, is_segmented=True) if budget else math.inf
    return min(volume_mm3 / math.prod(source.typical_spacing_mm), max_voxels)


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
    outputs_per_label: int = 1
    """The number of structures, if they share a softmax."""
    bytes_per_output_value: int = _OTHER_LOSS_BYTES
    """See `loss_bytes`."""
    resized_share: float = 1.0
    """The share of a crop's voxels that progressive resizing leaves, as the mean over all steps."""
    num_skipped_targets: int = 0
    """With sigmoids and a coarse head: those of the voxels that the loss doesn't sample."""
    max_cached_values: float = math.inf
    """How many of a softmax's outputs fit into the processor's cache."""

    def work(self, batch_size: int) -> float:
        """Return the mean work of a step [operations], including what moves through memory."""
        num_labels = self.num_output_values / self.outputs_per_label
        num_cheap = min(self.num_output_values - num_labels, self.max_cached_values)
        in_network = self.num_operations + _WORK_PER_ACTIVATION * self.num_activations
        per_crop = (
            self.resized_share * in_network
            + _WORK_PER_CROP_VALUE * (self.num_input_values + self.num_output_values - num_cheap)
            + _WORK_PER_CLASS_VALUE * num_cheap
            + _WORK_PER_SKIPPED_TARGET * self.num_skipped_targets
        )
        return batch_size * per_crop + _WORK_PER_WEIGHT * self.num_trained_weights + _WORK_PER_STEP

    def memory_gb(self, batch_size: int) -> float:
        """Return the device's memory for one step in mixed precision [GB]; in fp32, up to twice."""
        in_loss = self.bytes_per_output_value * self.num_output_values
        in_network = _BACKWARD_BYTES_PER_ACTIVATION * self.num_activations
        # The loss has freed its tensors by the time the backward pass reaches the network.
        per_crop = _BYTES_PER_ACTIVATION * self.num_activations + max(in_loss, in_network)
        per_batch = (1 + MEMORY_MARGIN) * batch_size * per_crop
        return (per_batch + _BYTES_PER_WEIGHT * self.num_weights + _RUNTIME_BYTES) / 1e9


def loss_bytes(settings: TrainingConfig) -> int:
    """Return the peak memory of a segmentation's loss, for each of the network's output values."""
    if settings.losses.keys() <= _USUAL_LOSS_TERMS:
        return _USUAL_LOSS_BYTES[settings.activation]
    return _OTHER_LOSS_BYTES


def count_cost(
    network: NetworkConfig, crop_vox: Shape, num_inputs: int, num_outputs: int
) -> NetworkCost:
    """Return the cost of a segmenter or a classifier on a crop (z, y, x).

    It follows a forward and a backward pass on PyTorch's meta device, which has shapes but no data.
    A user's network that needs data runs on the CPU.
    """
    import torch
    from torch.utils.flop_counter import FlopCounterMode

    from quorum.learning.planning.network_trial import NetworkTrial

    # Batch normalisation needs more than one value per channel.
    batch_size = 2
    shape = (batch_size, num_inputs, *crop_vox)
    network = network.for_crop(crop_vox)
    device = "meta"
    if isinstance(network, CustomNetworkConfig):
        device = NetworkTrial(network, num_inputs, num_outputs).find_device(crop_vox)
        module = network.build(num_inputs, num_outputs).to(device)
    else:
        with torch.device(device):
            module = network.build(num_inputs, num_outputs)
    inputs = torch.zeros(shape, device=device)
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
        resized_share=_mean_resized_share(network, crop_vox),
    )


def _mean_resized_share(network: NetworkConfig, crop_vox: Shape) -> float:
    sizes_vox = (network.resized_crop(crop_vox, step, num_steps=100) for step in range(100))
    return statistics.fmean(map(math.prod, sizes_vox)) / math.prod(crop_vox)
