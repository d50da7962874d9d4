"""Activation maps of one crop, for a trained and for randomised networks.

All methods explain the same quantity: the mean logit over the nodule that the trained network
segmented. (A classifier's logit is the mean of its map over the crop.)

grad_cam   Grad-CAM at the network's coarsest convolution (MONAI)
cam        class activation map, if the head is a single 1 x 1 x 1 convolution: its weights times
           its input features, without the bias
occlusion  decrease of that logit when a patch is replaced by its mean (MONAI)
prototypes  where a network finds the prototypes that support its prediction

Selvaraju 2017 (10.1109/ICCV.2017.74); Zhou 2016 (10.1109/CVPR.2016.319); Zeiler 2014
(10.1007/978-3-319-10590-1_53); for segmentation: Vinogradova 2020 (10.1609/aaai.v34i10.7244).
"""

import copy

import numpy as np
import torch
from scipy import stats

from quorum.networks.blocks.tensors import resize_to, spread_like

OCCLUSION_BATCH = 8
RANDOMISED_SHARES = (0.25, 0.5, 0.75, 1.0)


class PooledLogit(torch.nn.Module):
    """A network with a single output: the mean logit over a mask and the heads.

    The network maps inputs (batch, channels, z, y, x) to logits (batch, heads, z, y, x).
    """

    def __init__(self, network, mask):
        super().__init__()
        self.network, self.mask = network, torch.as_tensor(mask)

    def forward(self, inputs):
        """Return the mean logit in the mask: (batch, 1)."""
        logits = self.network(inputs).mean(1)
        return logits[:, self.mask].mean(1, keepdim=True)


class ClassMap(torch.nn.Module):
    """A classifier that returns the map whose mean is one of its logits (quorum.networks).

    If it has no such map, the logit is returned everywhere.
    """

    def __init__(self, network, output: int):
        super().__init__()
        self.network, self.outputs = network, slice(output, output + 1)

    def forward(self, inputs):
        """Return the map: (batch, 1, z, y, x)."""
        if hasattr(self.network, "class_map"):
            return self.network.class_map(inputs)[:, self.outputs]
        return spread_like(self.network(inputs)[:, self.outputs], inputs)


def run_convolutions(network, inputs) -> tuple:
    """Return a network's output, and its convolutions in the order they run.

    They are a dict from names to the convolution's input and output, in 2D or 3D.
    """
    passed, handles = {}, []

    def note(name):
        return lambda module, given, output: passed.update({name: (given[0], output)})

    for name, module in network.named_modules():
        if isinstance(module, torch.nn.Conv2d | torch.nn.Conv3d):
            handles.append(module.register_forward_hook(note(name)))
    with torch.no_grad():
        logits = network(inputs)
    for handle in handles:
        handle.remove()
    return logits, passed


def coarsest_layer(network, inputs) -> str | None:
    """Return the name of the last convolution on the coarsest grid of several voxels, if any."""
    passed = run_convolutions(network, inputs)[1]
    sizes = {name: output[0, 0].numel() for name, (_, output) in passed.items()}
    least = min((size for size in sizes.values() if size > 1), default=0)
    return [name for name, size in sizes.items() if size == least][-1] if least else None


def grad_cam(network, inputs, mask) -> np.ndarray | None:
    """Return Grad-CAM for the mean logit in a mask, float32 (z, y, x), 0 or more.

    None if no convolution has a map.
    """
    from monai.visualize import GradCAM

    def grow_to(size):
        return lambda values: resize_to(values if values.ndim == 5 else values[:, :, None], size)

    layer = coarsest_layer(network, inputs)
    if not layer:
        return None
    whole, options = copy.deepcopy(PooledLogit(network, mask)), {"postprocessing": lambda v: v}
    explain = GradCAM(whole, f"network.{layer}", upsampler=grow_to, **options)
    return explain(inputs, class_idx=0)[0, 0].detach().numpy()


def cam(network, inputs, mask) -> np.ndarray | None:
    """Return the class activation map, float32 (z, y, x), 0 or more; None for other heads.

    The head must be a 1 x 1 x 1 convolution that returns the logits. The mask has no effect: for a
    segmentation network, the map is the logit without its bias.
    """
    logits, passed = run_convolutions(network, inputs)
    if not passed:
        return None
    name, (seen, output) = list(passed.items())[-1]
    head, outputs = network.get_submodule(name), getattr(network, "outputs", slice(None))
    output = output[:, outputs]
    is_last = output.numel() == logits.numel() and torch.equal(output.view_as(logits), logits)
    if set(head.kernel_size) != {1} or head.groups != 1 or not is_last:
        return None
    values = torch.einsum("oc,bc...->bo...", head.weight.detach()[outputs].flatten(1), seen)
    return values[0].mean(0).clamp(min=0).reshape(inputs.shape[2:]).numpy()


def occlusion_box(mask, patch_vox) -> tuple:
    """Return the region to occlude: slices (z, y, x) of a mask's box and half a patch around it."""
    shape, where = np.array(mask.shape), np.argwhere(mask)
    patch = np.minimum(patch_vox, shape)
    low = np.maximum(where.min(0) - patch // 2, 0)
    high = np.minimum(np.maximum(where.max(0) + patch // 2 + 1, low + patch), shape)
    low = np.minimum(low, high - patch)
    return tuple(slice(int(a), int(b)) for a, b in zip(low, high, strict=True))


def occlusion(network, inputs, mask, patch_vox) -> np.ndarray:
    """Return how much the mean logit in a mask decreases when a patch around a voxel is flattened.

    Patches don't overlap. The map is float32 (z, y, x), 0 or more, and 0 outside `occlusion_box`.
    """
    from monai.visualize import OcclusionSensitivity

    pooled, box = PooledLogit(network, mask), occlusion_box(mask, patch_vox)
    explain = OcclusionSensitivity(
        pooled, mask_size=np.minimum(patch_vox, mask.shape).tolist(), n_batch=OCCLUSION_BATCH,
        verbose=False, mode="mean_patch", overlap=0.0, activate=False,
    )  # fmt: skip
    with torch.no_grad():
        whole = float(pooled(inputs))
        ends = [end for window in box for end in (window.start, window.stop)]
        found = explain(inputs, b_box=ends)[0][0, 0].numpy()
    values = np.zeros(mask.shape, np.float32)
    values[box] = whole - found
    return np.maximum(values, 0)


def prototype_map(network, inputs) -> np.ndarray | None:
    """Return where the prototypes that raise the logit occur, weighted by their contribution.

    float32 (z, y, x); None for a network without prototypes.
    """
    whole = getattr(network, "network", None)
    if not hasattr(whole, "evidence"):
        return None
    with torch.no_grad():
        maps, _, alike = whole.evidence(inputs)
        shares = (whole.last.weight[0] * alike).clamp(min=0)
        found = (maps * shares[:, :, None, None, None]).sum(1, keepdim=True)
        return resize_to(found, inputs.shape[2:])[0, 0].numpy()


def explain_crop(network, inputs, mask, *, methods, patch_vox) -> dict:
    """Return the maps of one crop by method, without those that the head doesn't support.

    `inputs` are float32 (1, channels, z, y, x); `mask`, bool (z, y, x), is the trained network's
    segmentation, not empty. The methods are keys of explanation_files.WORDS.
    """
    makers = {
        "grad_cam": lambda: grad_cam(network, inputs, mask),
        "cam": lambda: cam(network, inputs, mask),
        "occlusion": lambda: occlusion(network, inputs, mask, np.array(patch_vox)),
        "prototypes": lambda: prototype_map(network, inputs),
    }
    found = {name: makers[name]() for name in methods}
    return {name: values for name, values in found.items() if values is not None}


def randomised(network, fresh, share: float):
    """Return a copy of a network whose last layers have the weights of a randomly initialised one.

    `share` is the fraction of the layers with weights, from the output backwards; 1 for all.
    """
    layers = [name for name, module in network.named_modules() if module._parameters]
    count = max(1, round(share * len(layers)))
    changed, drawn = copy.deepcopy(network), dict(fresh.named_modules())
    for name in layers[-count:]:
        module = changed.get_submodule(name)
        module.load_state_dict(drawn[name].state_dict(), strict=False)
    return changed


def similarity(first, second) -> float:
    """Return the rank correlation (Spearman) of two maps; nan if one is constant."""
    if np.ptp(first) == 0 or np.ptp(second) == 0:
        return np.nan
    return float(stats.spearmanr(np.ravel(first), np.ravel(second)).statistic)


def check_sanity(networks, inputs, mask, *, methods, patch_vox) -> tuple:
    """Return a crop's maps by method, those with all layers randomised, and how alike maps stay.

    The networks are the trained one, and a randomly initialised one of the same plan.
    """
    trained = explain_crop(networks[0], inputs, mask, methods=methods, patch_vox=patch_vox)
    rows = []
    for share in RANDOMISED_SHARES:
        some = [method for method in trained if method != "occlusion" or share == 1]
        other = randomised(*networks, share)
        changed = explain_crop(other, inputs, mask, methods=some, patch_vox=patch_vox)
        for method, values in changed.items():
            # Outside its box, occlusion has no values.
            part = occlusion_box(mask, patch_vox) if method == "occlusion" else ...
            alike = similarity(trained[method][part], values[part])
            rows.append({"method": method, "randomised_share": share, "spearman": alike})
    return scaled(trained), scaled(changed), rows


def scaled(maps: dict) -> dict:
    """Return each map divided by its maximum, if that isn't 0."""
    return {method: values / (values.max() or 1) for method, values in maps.items()}


def evidence_rows(network, inputs, model: dict) -> list:
    """Return the terms of one crop's logit: one row per prototype, if the model has any.

    The model's `prototypes` are the training sample of each.
    """
    if "prototypes" not in model:
        return []
    samples, name = model["prototypes"], model["classes"][0]
    with torch.no_grad():
        alike = network.evidence(inputs)[2][0].double().numpy()
    weights = network.last.weight[0].detach().double().numpy()
    return [
        {"prototype": k, "stands_for": name if 2 * k >= len(samples) else f"not {name}",
         "training_sample_id": samples[k], "similarity": alike[k], "weight": weights[k],
         "contribution": alike[k] * weights[k]}
        for k in range(len(samples))
    ]  # fmt: skip
