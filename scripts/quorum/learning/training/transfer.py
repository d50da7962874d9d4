"""Start a network from pretrained weights: a file, downloaded or not, or Quorum's own.

All weights below `features` must fit, or all but the last layer in a network without `features`:
that is the backbone. Other weights are loaded if they fit. For a 3D network, 2D kernels are
repeated along z (Carreira 2017, arXiv 1705.07750). If the image has another number of channels, the
first layer's kernels are averaged over them; what else the network sees, such as a mask, has no
effect at first.

The features of an encoder, or of Quorum's pretrained segmentation model, become additional inputs
of a network with other layers, so that any network can start from them.
"""

import os
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Any, NamedTuple

import safetensors.torch
import torch
from torch import Tensor, nn

from quorum.config.experiment import Experiment
from quorum.config.training import Inputs, TrainingConfig
from quorum.core import advice
from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_file
from quorum.core.formats import MODEL_FORMAT
from quorum.core.logs import LOG
from quorum.data.download.weights import check_weights_file, is_safetensors
from quorum.data.splits.seen_patients import find_seen, has_foreign_key
from quorum.images.legend import COLOURS
from quorum.learning.networks import FeatureSourceConfig, count_inputs
from quorum.learning.networks.blocks.added_inputs import CLINICAL_PREFIX, ENCODER_PREFIX
from quorum.learning.networks.blocks.settings import DINOV2_SHA256
from quorum.learning.training.model_files import (
    PRETRAINED_TASKS,
    TORCH_LOAD_ERRORS,
    Weights,
    load_model,
    pretrained_path,
)

_FEATURES_PREFIX = "features."
_IMAGENET_CLASSES = 1000
_TOKEN_NDIM = 3


class StartingPoint(NamedTuple):
    """What a run must know of its pretrained weights before it builds its network."""

    encoder: FeatureSourceConfig | None = None
    """Their network, if its features become additional inputs of the run's own."""
    patients: tuple[str, ...] = ()
    """SHA-256 of the id of each patient that they learned from, if their file lists them."""
    may_have_seen_patients: bool = True


def with_start_file(experiment: Experiment, path: Path | None) -> Experiment:
    """Return an experiment with a file, if one is given, in place of its `start_from.weights`.

    Raises:
        InputError: If `start_from.weights` is neither an experiment nor published weights.
    """
    settings = experiment.settings
    is_planned_from_scratch = experiment.plan is not None and not settings.start_from.weights
    if path is None or is_planned_from_scratch:
        return experiment
    if not settings.start_from.experiment and not settings.start_from.is_published:
        raise InputError(
            f"you passed the initial weights {path} as --start, but the experiment needs no such "
            "file",
            "--start only for weights that Quorum trains or downloads itself (when "
            "start_from.weights names an experiment, a URL, or a model on the Hugging Face hub)",
            "leave out --start, and put the file's path into start_from.weights in the "
            "experiment's YAML file",
        )
    # With ./ in front, no relative path looks like a name on the hub.
    start_from = settings.start_from.replace(weights=os.path.join(os.curdir, path))
    return experiment.replace(settings=settings.replace(start_from=start_from))


def inspect_start(settings: TrainingConfig) -> StartingPoint:
    """Return what a run must know of the weights of `start_from` before it builds its network.

    Only Quorum's own model files tell anything: the patients that they learned from, and their
    network. That network becomes the run's added encoder if it offers features, and the run's
    network can't simply load its layers.

    Raises:
        InputError: If their file is wrong, or is an encoder that the network can't use.
    """
    if not settings.start_from.weights:
        return StartingPoint(may_have_seen_patients=False)
    path = find_start(settings)
    content = _load_file(path)
    if content.get("schema") != MODEL_FORMAT.name:
        is_from_photographs = _is_for_imagenet(content) or sha256_file(path) == DINOV2_SHA256
        return StartingPoint(may_have_seen_patients=not is_from_photographs)
    model = load_model(path)
    source = model.settings.network
    if settings.start_from.study and source == settings.network:
        return StartingPoint(model.run.encoder, model.patients)
    if not isinstance(source, FeatureSourceConfig):
        return StartingPoint(patients=model.patients)

    network = settings.network
    shares_backbone = source.shares_backbone_with(network)
    cannot_take_features = network.kind == "generator" and not shares_backbone
    if cannot_take_features or source.dimensions != network.dimensions:
        raise InputError(
            f"the network {network.name} can't start from the encoder "
            f"{settings.start_from.weights} as its pretrained weights",
            "a network with the same number of dimensions (2D or 3D) as the encoder, and not one "
            "that generates images",
            "choose another network, or other weights in start_from.weights, in your training "
            "settings",
        )
    return StartingPoint(None if shares_backbone else source, model.patients)


def check_unseen(
    patient_ids: Iterable[str], seen_digests: Collection[str], *, has_new_patients: bool = False
) -> None:
    """Check that pretrained weights haven't learned from patients that a run will be scored on.

    If that can't be known, a warning says why.

    Args:
        patient_ids: The held-out patients.
        seen_digests: The `patient_digest` of those that the weights have learned from.
        has_new_patients: Whether the user has said that these are other patients.

    Raises:
        InputError: If a held-out patient has been seen. Also if another project's pseudonyms would
            hide that, unless `has_new_patients`.
    """
    held_out = {str(patient_id) for patient_id in patient_ids}
    leaked, doubt = find_seen(held_out, seen_digests)
    if held_out and not has_new_patients and has_foreign_key(held_out, seen_digests):
        raise InputError(
            "the starting weights learned from patients whose pseudonyms were made with another "
            "project's key, so Quorum can't tell whether it would score the model on those "
            "patients",
            "to know that the held-out patients are new to the weights",
            f"if they are, add {advice.flags('--config has_new_patients=true')}. Otherwise, train "
            "in the working directory of the earlier model, whose key recognises them",
        )
    if doubt and held_out and not has_new_patients:
        LOG.warning(
            "warning: the pretrained weights in start_from.weights may have seen held-out "
            "patients, which would make the scores too good: %s",
            doubt,
        )
    if leaked:
        raise InputError(
            f"{len(leaked)} of {len(held_out)} held-out patients, such as {min(leaked)}, were "
            "among those that the pretrained weights in start_from.weights learned from, so the "
            "scores would be too good",
            "starting weights that were trained on none of the patients who are scored",
            "split the patients as when those weights were trained, or train the weights again "
            "on the current split; if these are different patients with the same names, rename "
            "them",
        )


def load_pretrained(
    network: nn.Module, settings: TrainingConfig, num_image_channels: int | None = None
) -> None:
    """Load the weights of `start_from` into a network, if the settings name any.

    Args:
        network: The network of the settings.
        settings: The experiment's settings.
        num_image_channels: How many of the network's first inputs are the image; by default, all.

    Raises:
        InputError: If a weight of the backbone is missing or has another shape.
    """
    origin = settings.start_from.weights
    if not origin:
        return
    pretrained = read_weights(find_start(settings))
    initial = network.state_dict()
    backbone = backbone_names(initial)

    loaded = _fitting_weights(pretrained, initial, settings.inputs, num_image_channels)

    if missing := [name for name in backbone if name not in loaded]:
        raise InputError(
            f"only {len(backbone) - len(missing)} of {len(backbone)} weights in {origin} fit the "
            f"network {settings.network.name} (the first mismatch: {missing[0]})",
            "pretrained weights of the same network, with the same layer names and shapes",
            "name another file in start_from.weights, or change the settings under `network` to "
            "match the network that those weights are from",
        )
    network.load_state_dict(loaded, strict=False)
    LOG.info("starting from %d of %d weights in %s", len(loaded), len(initial), origin)


def initially_frozen_layers(network: nn.Module, settings: TrainingConfig) -> list[nn.Module]:
    """Return the pretrained layers that only learn after the first `frozen_steps`.

    Those that the network itself has frozen never learn, so they aren't among them.
    """
    if not settings.start_from.weights or not settings.start_from.frozen_steps:
        return []
    names = dict.fromkeys(map(_layer_of, backbone_names(network.state_dict())))
    return [
        layer
        for layer in map(network.get_submodule, names)
        if all(weight.requires_grad for weight in layer.parameters(recurse=False))
    ]


def set_trainable(layers: Iterable[nn.Module], *, is_trainable: bool) -> None:
    """Freeze or unfreeze some layers' own weights, and their batch statistics."""
    for layer in layers:
        layer.train(is_trainable)
        for weight in layer.parameters(recurse=False):
            weight.requires_grad_(is_trainable)


def backbone_names(weight_names: Iterable[str]) -> list[str]:
    """Return the names of the backbone's weights, which pretrained weights must supply.

    The backbone is an added encoder's `features` if there is one, else the network's own
    `features`, else all but the last layer. The clinical branch never belongs to it.
    """
    names = [name for name in weight_names if not name.startswith(CLINICAL_PREFIX)]
    for prefix in (ENCODER_PREFIX + _FEATURES_PREFIX, _FEATURES_PREFIX):
        if features := [name for name in names if name.startswith(prefix)]:
            return features
    last_layer = _layer_of(names[-1])
    return [name for name in names if _layer_of(name) != last_layer]


def find_start(settings: TrainingConfig) -> Path:
    """Return the file that `start_from` names.

    For `pretrained`, that is Quorum's model for the same task if it has the same network. Any
    other network gets the features of the segmentation model.

    Raises:
        InputError: If the file is missing, too large, has another digest, or isn't downloaded yet.
    """
    start_from = settings.start_from
    if start_from.is_published:
        raise InputError(
            f"the pretrained weights {start_from.weights} haven't been downloaded",
            "a local copy of them, which the script download_weights.py makes",
            "pass that file as --start, or set start_from.weights to its path",
        )
    if start_from.weights != "pretrained":
        path = Path(start_from.weights or "")
        check_weights_file(path, start_from.sha256, str(path))
        return path
    if settings.task.family in PRETRAINED_TASKS:
        path = pretrained_path(settings.task.family)
        if load_model(path).settings.network.to_dict() == settings.network.to_dict():
            return path
    return pretrained_path("segmentation")


def read_weights(path: Path) -> Weights:
    """Return the tensors of a state dict, of a checkpoint that holds one, or of a `model.pt`."""
    state_dict = _state_dict_in(_load_file(path))
    # DataParallel prefixes all names.
    return {
        name.removeprefix("module."): value
        for name, value in state_dict.items()
        if isinstance(value, Tensor)
    }


def _is_for_imagenet(content: dict[str, Any]) -> bool:
    """Return whether weights end in ImageNet's classes, as timm and torchvision name them."""
    biases = (content.get(f"{layer}.bias") for layer in ("fc", "classifier", "head"))
    return any(isinstance(bias, Tensor) and bias.numel() == _IMAGENET_CLASSES for bias in biases)


def _state_dict_in(content: dict[str, Any]) -> dict[str, Any]:
    """Return the state dict of a checkpoint or a `model.pt`; any other content is one itself."""
    for key in ("state_dict", "weights"):
        nested = content.get(key)
        if isinstance(nested, dict):
            return nested
    return content


def _fitting_weights(
    pretrained: Weights, initial: Weights, inputs: Inputs, num_image_channels: int | None
) -> Weights:
    """Return the pretrained weights that fit a network, adapted and named like its `initial` ones.

    `initial` is the network's state dict. If the network has an added encoder, only that encoder
    gets pretrained weights.
    """
    backbone = backbone_names(initial)
    # A transformer's tokens come before the convolution that reads the image.
    kernels = (name for name in backbone if initial[name].ndim > _TOKEN_NDIM)
    first_layer = next(kernels, backbone[0])
    has_added_encoder = first_layer.startswith(ENCODER_PREFIX)
    names = backbone if has_added_encoder else list(initial)
    fitting = {}
    for name in names:
        weight = _find_weight(pretrained, name.removeprefix(ENCODER_PREFIX))
        if weight is None:
            continue
        weight = _inflate(weight, initial[name])
        if name == first_layer or _reads_image(weight, initial[name], initial[first_layer]):
            weight = _adapt_input_channels(weight, initial[name], inputs, num_image_channels)
        if weight.shape == initial[name].shape:
            fitting[name] = weight
    return fitting


def _reads_image(pretrained: Tensor, kernel: Tensor, first_kernel: Tensor) -> bool:
    """Return whether a kernel is the first layer of a further encoder, pretrained on colours."""
    is_kernel = kernel.ndim == pretrained.ndim > _TOKEN_NDIM
    has_image_inputs = kernel.shape[1:2] == first_kernel.shape[1:2]
    return is_kernel and has_image_inputs and pretrained.shape[1] == len(COLOURS)


def _layer_of(weight_name: str) -> str:
    return weight_name.rpartition(".")[0]


def _find_weight(pretrained: Weights, name: str) -> Tensor | None:
    """Return the pretrained weight of a name, or None if there is none.

    The name is also tried without `features.`, which the names in published files lack.
    """
    return pretrained.get(name, pretrained.get(name.removeprefix(_FEATURES_PREFIX)))


def _inflate(kernel: Tensor, target: Tensor) -> Tensor:
    """Return a 2D kernel (out, in, y, x) spread along z, if the target is (out, in, z, y, x).

    Any other weight is returned as it is.
    """
    if (kernel.ndim, target.ndim) != (4, 5):
        return kernel
    depth = target.shape[2]
    return kernel[:, :, None].expand(-1, -1, depth, -1, -1) / depth


def _adapt_input_channels(
    kernel: Tensor, target: Tensor, inputs: Inputs, num_image_channels: int | None
) -> Tensor:
    """Return a first layer's kernel (out, in, ...) with as many inputs as the target's.

    If the image has another number of channels than the kernel has inputs, the kernel is summed
    over its inputs, and each of the image's channels gets an equal share of that sum. The channels
    of the position get zeros. A task's own inputs, such as a mask, keep the target's random
    weights: from zeros, a short training doesn't learn to see them. A weight that already fits, or
    is no such kernel (a bias, for example), is returned as it is.
    """
    if kernel.shape == target.shape or kernel.ndim != target.ndim or kernel.ndim < 2:
        return kernel
    if kernel[:, 0].shape != target[:, 0].shape:
        return kernel
    num_channels = num_image_channels or target.shape[1]
    if kernel.shape[1] != num_channels:
        kernel = kernel.sum(1, keepdim=True) / num_channels
    adapted = target.clone()
    adapted[:, : count_inputs(inputs, num_channels)] = 0
    adapted[:, :num_channels] = kernel
    return adapted


def _load_file(path: Path) -> dict[str, Any]:
    if is_safetensors(path):
        return safetensors.torch.load_file(path)
    expected = (
        "pretrained weights in a safetensors file, or in a file that torch.load reads with "
        "weights_only=True"
    )
    with reading(
        path,
        expected,
        "set start_from.weights in your training settings to the path of such a file",
        (*TORCH_LOAD_ERRORS, TypeError),
    ):
        return dict(torch.load(path, weights_only=True, map_location="cpu"))
