"""Start a network from pretrained weights: a file, a URL, an installed package, or the reader.

All weights below `features` must fit, or all but the last layer in a network without `features`.
Other weights are loaded if they fit. For a 3D network, 2D kernels are repeated along z (Carreira
2017, arXiv 1705.07750). If the image has another number of channels, the first layer's kernels are
averaged over them; what else the network sees, such as an outline, has no effect at first.

The features of an encoder, or of the reader, become additional inputs of a network with other
layers, so that any can start from them.
"""

import importlib.util
import zipfile
from pathlib import Path

import torch

from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_file, sha256_text, write_whole
from quorum.core.logs import LOG
from quorum.core.model_files import DAMAGED, PARTS, READER
from quorum.core.plugs import NETWORKS
from quorum.networks import complete_network
from quorum.networks.blocks.joined import BESIDE
from quorum.sources.transfers import HttpClient, TransferError

# ASSUME: no network here has weights of more than 2 GB (ResNet-200 in 3D: 0.5 GB).
MAX_BYTES = 2 << 30
# What networks with an encoder's layers have in common with it.
LAYERS = ("dimensions", "channels", "strides", "block")
STALL_S = 60.0


def describe_start(settings: dict) -> tuple:
    """Return the block of an encoder whose features become inputs, and digests of its patients."""
    block = settings["start_from"]
    if not block["weights"]:
        return None, ()
    content = read_content(find_start(settings))
    encoder, own = content.get("settings", {}).get("network", {}), settings["network"]
    is_encoder = encoder and getattr(NETWORKS.load(encoder["name"]), "IS_ENCODER", False)
    if not (is_encoder and "strides" in encoder) and encoder.get("name") != "compact_unet":
        return None, content.get("patients", ())
    encoder, own = complete_network(encoder), complete_network(own)
    is_same = all(own.get(key) == encoder.get(key) for key in LAYERS)
    is_same &= is_encoder or own["name"] == encoder["name"]
    is_painter = getattr(NETWORKS.load(own["name"]), "IS_PAINTER", False)
    if encoder["dimensions"] != own["dimensions"] or (is_painter and not is_same):
        raise InputError(f"{own['name']} can't start from the encoder {block['weights']}",
                         "a network of the same dimensions that doesn't paint images",
                         "change the network, or start_from.weights")  # fmt: skip
    return None if is_same else encoder, content.get("patients", ())


def refuse_seen(seen, patients):
    """Raise an InputError if patients that are to be scored have taught the encoder."""
    if lost := {one for one in patients if sha256_text(str(one)) in seen}:
        raise InputError(
            f"{len(lost)} of {len(set(patients))} held-out patients, such as {min(lost)}, were "
            "among those that start_from.weights learned from",
            "weights that have seen none of them",
            "use the split of the study that made it, or train it again on this one; if these are "
            "different patients, rename them",
        )


def take_weights(network, settings: dict, num_images: int | None = None):
    """Load the weights of the block `start_from`, if any; the image has `num_images` channels."""
    block, own = settings["start_from"], network.state_dict()
    if not block["weights"]:
        return
    place = block["weights"]
    given, taken, needed = read_weights(find_start(settings)), {}, trunk_of(own)
    num_images = num_images or own[needed[0]].shape[1]
    for name, value in own.items():
        one = given.get(name, given.get(name.removeprefix("features.")))
        if needed[0].startswith(BESIDE):
            one = given.get(name.removeprefix(BESIDE)) if name in needed else None
        if one is not None:
            one = reshaped(one, value, num_images if name == needed[0] else None)
        if one is not None and one.shape == value.shape:
            taken[name] = one
    if missing := [name for name in needed if name not in taken]:
        raise InputError(
            f"{len(needed) - len(missing)} of {len(needed)} weights in {place} fit the network "
            f"{settings['network']['name']} (the first mismatch: {missing[0]})",
            "weights of the same network, with the same names and shapes",
            "correct start_from.weights, or the network's keys",
        )
    network.load_state_dict(taken, strict=False)
    LOG.info("starting from %d of %d weights in %s", len(taken), len(own), place)


def trunk_of(names) -> list:
    """Return the names of the pretrained weights: the features, or all but the last layer."""
    names = [name for name in names if not name.startswith("clinical.")]
    last = names[-1].rpartition(".")[0]
    beside = [name for name in names if name.startswith(f"{BESIDE}features.")]
    features = beside or [name for name in names if name.startswith("features.")]
    return features or [name for name in names if name.rpartition(".")[0] != last]


def hold_still(network, settings: dict, step: int):
    """Freeze the pretrained layers, with their batch statistics, for the first `frozen_steps`."""
    block = settings["start_from"]
    if not block["weights"] or not block["frozen_steps"]:
        return
    is_free, modules = step >= block["frozen_steps"], dict(network.named_modules())
    for name in trunk_of(network.state_dict()):
        module = modules[name.rpartition(".")[0]].train(is_free)
        for weight in module.parameters(recurse=False):
            weight.requires_grad_(is_free)


def reshaped(given, own, num_images: int | None):
    """Return a kernel inflated to 3D and, in the first layer, for the number of image channels."""
    if given.ndim == 4 and own.ndim == 5:
        given = given[:, :, None].expand(-1, -1, own.shape[2], -1, -1) / own.shape[2]
    if num_images and given.ndim == own.ndim > 1 and given.shape != own.shape:
        if given.shape[1] != num_images:
            given = given.sum(1, keepdim=True).expand(-1, num_images, *given.shape[2:]) / num_images
        others = given.new_zeros(len(given), own.shape[1] - num_images, *given.shape[2:])
        given = torch.cat([given, others], 1)
    return given


def find_start(settings: dict) -> Path:
    """Return the file that `start_from` names; for `reader`, its part with the same network.

    Any other network gets the features of its outlines.
    """
    block = settings["start_from"]
    if block["weights"] != "reader":
        return find_file(block["weights"], block["sha256"])
    path = READER / f"{PARTS.get(settings['task']['name'], 'outline')}.pt"
    blocks = read_content(path)["settings"]["network"], settings["network"]
    theirs, ours = map(complete_network, blocks)
    return path if theirs == ours else READER / "outline.pt"


def find_file(place: str, digest: str | None) -> Path:
    """Return the checked file of a path, a URL, or `package:<name>/<path in it>`."""
    if place.startswith(("http://", "https://")):
        if not digest:
            raise InputError(f"{place} has no SHA-256", "a checksum", "set start_from.sha256")
        path = Path(torch.hub.get_dir(), "checkpoints", digest)
        if not path.is_file():
            fix = "download the file and set start_from.weights to its path"
            with write_whole(path, is_shared=True) as temporary:
                with reading("start_from.weights", "a file of weights", fix, TransferError):
                    HttpClient(STALL_S).fetch(place, temporary, limit=MAX_BYTES)
                check_file(temporary, digest, place)
    elif place.startswith("package:"):
        package, _, inner = place.removeprefix("package:").partition("/")
        spec = importlib.util.find_spec(package)
        path = Path(spec.origin).parent / inner if spec else Path(inner)
    else:
        path = Path(place)
    check_file(path, digest, place)
    return path


def check_file(path: Path, digest: str | None, place: str):
    """Raise an InputError if a file is missing, too large (unpacked), or has another digest."""
    size = path.stat().st_size if path.is_file() else 0
    if size and zipfile.is_zipfile(path):
        size = sum(member.file_size for member in zipfile.ZipFile(path).infolist())
    if not 0 < size <= MAX_BYTES:
        raise InputError(f"{place} is missing or has a wrong size ({size} bytes)",
                         f"a file of weights with at most {MAX_BYTES} bytes",
                         "correct start_from.weights, or install the package")  # fmt: skip
    if digest and (found := sha256_file(path)) != digest:
        raise InputError(f"{place} has the SHA-256 {found}", digest, "download the file again")


def read_weights(path: Path) -> dict:
    """Return the tensors in a state dict, or in a model.pt of train_model, by name."""
    content = read_content(path)
    content = content.get("state_dict", content.get("weights", content))
    tensors = {name: value for name, value in content.items() if torch.is_tensor(value)}
    return {name.removeprefix("module."): value for name, value in tensors.items()}


def read_content(path: Path) -> dict:
    """Return what a file of weights holds."""
    expected = "a file that torch.load reads with weights_only=True"
    with reading(path, expected, "correct start_from.weights", (*DAMAGED, TypeError)):
        return dict(torch.load(path, weights_only=True, map_location="cpu"))
