"""Heat maps of one crop, for a trained and for randomised networks.

All methods explain the same quantity: the mean logit over the nodule that the trained network
segmented. A classifier's logit is the mean of its map over the crop.

    grad_cam   Grad-CAM at the network's coarsest convolution
    cam        class activation map, if the head is a single 1 x 1 x 1 convolution: its weights
               times its input features, without the bias
    occlusion  the decrease of that logit when a patch is replaced by its mean (MONAI)
    intrinsic  the map of a classifier that is interpretable by design; see `HasIntrinsicMap`

Throughout, `inputs` are one crop, float32 (1, channels, z, y, x) on the network's device. `mask` is
the trained network's segmentation in it, which isn't empty. A map is float32 (z, y, x), and never
negative.

Source: Selvaraju 2017 (doi 10.1109/ICCV.2017.74); Zhou 2016 (doi 10.1109/CVPR.2016.319); Zeiler
2014 (doi 10.1007/978-3-319-10590-1_53); for segmentation, Vinogradova 2020 (doi
10.1609/aaai.v34i10.7244); the sanity check, Adebayo 2018 (arXiv 1810.03292).
"""

import copy
import functools
from collections.abc import Iterable, Sequence
from typing import NamedTuple, Protocol, TypeAlias, runtime_checkable

import numpy as np
import scipy  # loads its parts on first use
import torch
from torch import Tensor, nn

from quorum.config.evaluation import ExplanationMethod
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.depth_axis import add_depth
from quorum.core.tables import Row
from quorum.learning.networks import HasClassMap, HasIntrinsicMap
from quorum.learning.networks.blocks.tensors import resize_to, spread_like
from quorum.learning.networks.dinov2_probe.model import LesionProbe
from quorum.learning.training.model_files import TrainedModel

HeatMaps: TypeAlias = dict[ExplanationMethod, FloatArray]

RANDOMISED_SHARES = (0.25, 0.5, 0.75, 1.0)
"""The shares of the layers that the sanity check randomises, from the output backwards."""

_OCCLUSION_BATCH_SIZE = 8
_ROUNDING = 1e-4


@runtime_checkable
class ListsEvidence(Protocol):
    """A task whose network can list what a prediction is made of."""

    evidence_table: str
    """The name of the schema of that list. It starts with the columns of `explanation_evidence`."""

    def list_evidence(self, model: TrainedModel, network: nn.Module, inputs: Tensor) -> list[Row]:
        """Return the rows for one crop, without the columns that name the run and the sample.

        `inputs` is that crop: (1, channel, z, y, x).
        """


class PooledLogit(nn.Module):
    """A segmenter with a single output: its mean logit over a mask (z, y, x) and the heads."""

    def __init__(self, network: nn.Module, mask: BoolArray) -> None:
        super().__init__()
        self.network = network
        self.mask = torch.as_tensor(mask)
        # MONAI's occlusion ends by restoring this wrapper's train or eval mode, recursively. Left
        # in the default mode, the wrapper would thus switch the network to training.
        self.eval()

    def forward(self, inputs: Tensor) -> Tensor:
        """Return the mean logit (batch, 1) in the mask, for crops (batch, channel, z, y, x)."""
        if isinstance(self.network, ClassMap) and self.mask.all():
            # The map's mean is the logit. To make the map can take thirty times as long.
            return self.network.logit(inputs)
        logits: Tensor = self.network(inputs).mean(1)  # over the heads
        return logits[:, self.mask].mean(1, keepdim=True)


class ClassMap(nn.Module):
    """A classifier as a segmenter: it returns the map whose mean is one of its logits.

    If it has no such map, it returns the logit everywhere.
    """

    def __init__(self, network: nn.Module, output: int) -> None:
        super().__init__()
        self.network = network
        self.outputs = slice(output, output + 1)

    def forward(self, inputs: Tensor) -> Tensor:
        """Return the map: (batch, 1, z, y, x)."""
        if isinstance(self.network, HasClassMap):
            return self.network.class_map(inputs)[:, self.outputs]
        return spread_like(self.logit(inputs), inputs)

    def logit(self, inputs: Tensor) -> Tensor:
        """Return the classifier's logit: (batch, 1)."""
        logits: Tensor = self.network(inputs)
        return logits[:, self.outputs]


class SanityCheck(NamedTuple):
    """A crop's maps, each divided by its maximum, and what randomising the weights does to them."""

    trained: HeatMaps
    randomised: HeatMaps
    """With all layers randomised."""
    rows: list[Row]
    """The columns `method`, `randomised_share` and `spearman` of the table `explanation_sanity`."""


def own_maps(network: nn.Module, inputs: Tensor) -> Tensor | None:
    """Return a classifier's lesion or class activation maps (batch, output, z, y, x), if any."""
    if isinstance(network, LesionProbe):
        return network.intrinsic_map(inputs)
    return network.class_map(inputs) if isinstance(network, HasClassMap) else None


def classifier_map(network: nn.Module, inputs: Tensor, output: int) -> FloatArray | None:
    """Return the map (z, y, x) that a user gets of one crop: the network's own, or else Grad-CAM.

    It may have any size, and negative values.
    """
    with torch.no_grad():
        maps = own_maps(network, inputs)
    if maps is not None:
        return maps[0, output].numpy(force=True)
    return grad_cam(ClassMap(network, output), inputs, np.ones(inputs.shape[2:], bool))


def explain_crop(
    network: nn.Module,
    inputs: Tensor,
    mask: BoolArray,
    *,
    methods: Iterable[ExplanationMethod],
    patch_vox: Sequence[int],
) -> HeatMaps:
    """Return a crop's map by each of the methods that the network supports.

    `inputs` is (1, channel, z, y, x); `mask` and each heat map are (z, y, x).
    """
    maps: HeatMaps = {}
    for method in methods:
        match method:
            case "grad_cam":
                heat_map = grad_cam(network, inputs, mask)
            case "cam":
                heat_map = cam(network, inputs)
            case "occlusion":
                heat_map = occlusion(network, inputs, mask, patch_vox)
            case "intrinsic":
                heat_map = _intrinsic_map(network, inputs)
        if heat_map is not None:
            maps[method] = heat_map
    return maps


def check_sanity(
    network: nn.Module,
    untrained: nn.Module,
    inputs: Tensor,
    mask: BoolArray,
    *,
    methods: Iterable[ExplanationMethod],
    patch_vox: Sequence[int],
) -> SanityCheck:
    """Return a crop's heat maps, and how they change as ever more layers get untrained weights.

    A map that doesn't change explains the image, not the network. Occlusion, which is slow, is only
    repeated with all layers randomised. `untrained` is the same network before training; the other
    arguments are those of `explain_crop`.
    """
    trained_maps = explain_crop(network, inputs, mask, methods=methods, patch_vox=patch_vox)
    rows: list[Row] = []
    for share in RANDOMISED_SHARES:
        repeated = [method for method in trained_maps if method != "occlusion" or share == 1]
        changed = randomised(network, untrained, share)
        changed_maps = explain_crop(changed, inputs, mask, methods=repeated, patch_vox=patch_vox)
        for method, heat_map in changed_maps.items():
            # Occlusion has values only in its box. For other methods, () selects the whole map.
            box = occlusion_box(mask, patch_vox) if method == "occlusion" else ()
            spearman = rank_correlation(trained_maps[method][box], heat_map[box])
            rows.append({"method": method, "randomised_share": share, "spearman": spearman})
    # The last share is 1, so `changed_maps` are now those of the fully randomised network.
    return SanityCheck(_scaled(trained_maps), _scaled(changed_maps), rows)


def resize_map(values: FloatArray, shape_vox: Sequence[int]) -> FloatArray:
    """Return a map (z, y, x) in another size, as between a crop and its downsampled copy."""
    z, y, x = shape_vox
    return nn.functional.adaptive_avg_pool3d(torch.tensor(values)[None], (z, y, x))[0].numpy()


def grad_cam(network: nn.Module, inputs: Tensor, mask: BoolArray) -> FloatArray | None:
    """Return Grad-CAM (z, y, x) for the mean logit in a mask; None if no convolution has a map.

    `inputs` is one crop, (1, channel, z, y, x), and `mask` is (z, y, x).
    """
    layer = coarsest_layer(network, inputs)
    if layer is None:
        return None
    outputs: list[Tensor] = []

    def keep(module: nn.Module, arguments: object, output: Tensor) -> Tensor:
        outputs.append(output)
        # The next layer may work in place, on which MONAI's GradCAM fails.
        return output.clone()

    hook = network.get_submodule(layer).register_forward_hook(keep)
    # cuDNN has no gradients for a recurrent layer in evaluation mode.
    with hook, torch.backends.cudnn.flags(enabled=False):
        logit = PooledLogit(network, mask)(inputs)
        (gradient,) = torch.autograd.grad(logit, outputs[-1], materialize_grads=True)
    weights = add_depth(gradient).mean((2, 3, 4), keepdim=True)
    heat_maps = (weights * add_depth(outputs[-1])).sum(1, keepdim=True).relu()
    return resize_to(heat_maps, inputs.shape[2:])[0, 0].numpy(force=True)


def cam(network: nn.Module, inputs: Tensor) -> FloatArray | None:
    """Return the class activation map (z, y, x) of one crop (1, channel, z, y, x).

    It is None unless a 1 x 1 x 1 convolution returns the logits. It is that convolution's result
    without its bias, averaged over the outputs, and 0 where that is negative.
    """
    logits, calls = _trace_convolutions(network, inputs)
    if not calls:
        return None
    head, features, head_output = list(calls.values())[-1]
    # A `ClassMap` returns only one of its classifier's outputs.
    outputs = network.outputs if isinstance(network, ClassMap) else slice(None)

    def enlarged(maps: Tensor) -> Tensor:
        """Return maps in the crop's size. A classifier's head works on a coarser grid."""
        maps = maps if maps.ndim == logits.ndim else maps.unsqueeze(2)
        return resize_to(maps, logits.shape[2:])

    is_pointwise = set(head.kernel_size) == {1} and head.groups == 1
    if not is_pointwise or not torch.allclose(
        enlarged(head_output[:, outputs]), logits, atol=_ROUNDING
    ):
        return None
    weights = head.weight.detach()[outputs].flatten(1)
    # o: output, c: channel, b: batch.
    by_head = torch.einsum("oc,bc...->bo...", weights, features)
    return enlarged(by_head)[0].mean(0).clamp(min=0).numpy(force=True)


def occlusion(
    network: nn.Module, inputs: Tensor, mask: BoolArray, patch_vox: Sequence[int]
) -> FloatArray:
    """Return how much the mean logit in a mask falls when a patch is replaced by its mean.

    Patches don't overlap. The map is (z, y, x); 0 where the logit rises, and outside
    `occlusion_box`.

    Args:
        network: It returns maps of logits.
        inputs: One crop: (1, channel, z, y, x).
        mask: Where the logits are averaged: (z, y, x).
        patch_vox: The size of a patch (z, y, x).
    """
    from monai.visualize import OcclusionSensitivity

    pooled = PooledLogit(network, mask)
    box = occlusion_box(mask, patch_vox)
    # MONAI replaces the patches on the CPU: it keeps their positions in its own kind of tensor.
    explain = OcclusionSensitivity(
        _CalledFromCpu(pooled, inputs.device),
        mask_size=np.minimum(patch_vox, mask.shape).tolist(),
        n_batch=_OCCLUSION_BATCH_SIZE,
        verbose=False,
        mode="mean_patch",
        overlap=0.0,
        activate=False,
    )
    bounds = [bound for side in box for bound in (side.start, side.stop)]
    with torch.no_grad():
        logit = float(pooled(inputs))
        occluded_logits, _ = explain(inputs.cpu(), b_box=bounds)
    decrease = np.zeros(mask.shape, np.float32)
    decrease[box] = logit - occluded_logits[0, 0].numpy()
    return np.maximum(decrease, 0)


def occlusion_box(mask: BoolArray, patch_vox: Sequence[int]) -> tuple[slice, ...]:
    """Return the region to occlude: a mask's box with half a patch around it, at least a patch.

    The mask, the patch's size and the slices are all along (z, y, x).
    """
    voxels = np.argwhere(mask)
    patch = np.minimum(patch_vox, mask.shape)
    margin = patch // 2
    start = np.maximum(voxels.min(0) - margin, 0)
    # A box that is shorter than a patch grows at its end; at the crop's edge, at its start instead.
    wanted_stop = np.maximum(voxels.max(0) + margin + 1, start + patch)
    stop = np.minimum(wanted_stop, mask.shape)
    start = np.minimum(start, stop - patch)
    return tuple(map(slice, start.tolist(), stop.tolist()))


def coarsest_layer(network: nn.Module, inputs: Tensor) -> str | None:
    """Return the name of the convolution whose output has the fewest voxels, but more than one.

    Of several such layers, it is the last to run; None if there is none. `inputs` is a crop to run
    the network on: (1, channel, z, y, x).
    """
    _, calls = _trace_convolutions(network, inputs)
    # A frozen layer has no gradient.
    names = [name for name, call in calls.items() if call.layer.weight.requires_grad]
    if isinstance(network, ClassMap) and isinstance(network.network, HasClassMap):
        # The last is the head, whose map is CAM's. A transformer may have no other.
        names = names[:-1] or names
    num_voxels = {name: calls[name].output[0, 0].numel() for name in names}
    # Reversed, because `min` returns the first of equals.
    latest_first = [name for name in reversed(num_voxels) if num_voxels[name] > 1]
    return min(latest_first, key=num_voxels.__getitem__, default=None)


def randomised(network: nn.Module, untrained: nn.Module, share: float) -> nn.Module:
    """Return a copy of a network with `untrained`'s weights in the last `share` of its layers."""
    layer_names = [name for name, module in network.named_modules() if module._parameters]
    num_layers = max(1, round(share * len(layer_names)))
    changed = copy.deepcopy(network)
    for name in layer_names[-num_layers:]:
        weights = untrained.get_submodule(name).state_dict()
        changed.get_submodule(name).load_state_dict(weights, strict=False)
    return changed


def rank_correlation(first: FloatArray, second: FloatArray) -> float:
    """Return Spearman's correlation of two maps; nan if one is constant."""
    if np.ptp(first) == 0 or np.ptp(second) == 0:
        return np.nan
    return float(scipy.stats.spearmanr(first.ravel(), second.ravel()).statistic)


class _CalledFromCpu(nn.Module):
    """A network in evaluation mode on a device, whose inputs and outputs are on the CPU."""

    def __init__(self, network: nn.Module, device: torch.device) -> None:
        super().__init__()
        self.network = network
        self.device = device
        self.eval()

    def forward(self, inputs: Tensor) -> Tensor:
        outputs: Tensor = self.network(inputs.to(self.device))
        return outputs.cpu()


class _ConvolutionCall(NamedTuple):
    layer: nn.Conv2d | nn.Conv3d
    input: Tensor
    output: Tensor


def _trace_convolutions(
    network: nn.Module, inputs: Tensor
) -> tuple[Tensor, dict[str, _ConvolutionCall]]:
    """Run a network, and return its output and each convolution's input and output.

    Forward hooks record the convolutions by name, in the order in which they run.
    """
    calls: dict[str, _ConvolutionCall] = {}

    def record(
        name: str, layer: nn.Conv2d | nn.Conv3d, arguments: tuple[Tensor, ...], output: Tensor
    ) -> None:
        calls[name] = _ConvolutionCall(layer, arguments[0], output)

    hooks = [
        module.register_forward_hook(functools.partial(record, name))
        for name, module in network.named_modules()
        if isinstance(module, nn.Conv2d | nn.Conv3d)
    ]
    with torch.no_grad():
        logits = network(inputs)
    for hook in hooks:
        hook.remove()
    return logits, calls


def _intrinsic_map(network: nn.Module, inputs: Tensor) -> FloatArray | None:
    """Return a classifier's own heat map (z, y, x) of one crop; None if it has none."""
    if not (isinstance(network, ClassMap) and isinstance(network.network, HasIntrinsicMap)):
        return None
    with torch.no_grad():
        heat_map = network.network.intrinsic_map(inputs)[:, network.outputs]
    return resize_to(heat_map, inputs.shape[2:])[0, 0].numpy(force=True)


def _scaled(maps: HeatMaps) -> HeatMaps:
    """Return each map divided by its maximum. A map of zeros stays as it is."""
    return {method: heat_map / (heat_map.max() or 1) for method, heat_map in maps.items()}
