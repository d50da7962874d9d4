"""Pretrained weights: what matches, what doesn't, and frozen features."""

import contextlib
import functools
import os
import subprocess
import sys
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
import skimage.data
import torch
from model_factory import QUICK, assert_same_run, tiny_settings, weights_of
from needs import ROOT
from network_factory import build
from safetensors.torch import save_file
from terminations import sigterm_in_validation

from quorum.config.experiment import ExperimentFile
from quorum.core.errors import InputError, Preempted
from quorum.core.files import sha256_file
from quorum.learning.networks import count_inputs
from quorum.learning.networks.blocks.settings import DINOV2_SHA256, DINOV2_WEIGHTS
from quorum.learning.training import transfer
from quorum.learning.training.checkpoints import load_newest
from quorum.learning.training.model_files import load_model
from quorum.learning.training.transfer import inspect_start, load_pretrained
from scripts.train.download_weights import download_weights

ZIP_DIRECTORY_SIGNATURE = b"PK\x01\x02"


def starting_from(weights, sha256=None):
    return tiny_settings(start_from={"weights": str(weights), "sha256": sha256})


@contextlib.contextmanager
def served(folder):
    """Serve a folder; yield its URL."""
    handler = functools.partial(SimpleHTTPRequestHandler, directory=folder)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_address[1]}"
        server.shutdown()


@pytest.fixture(scope="module")
def imagenet(tmp_path_factory):
    """The settings of suspicion_imagenet, with its weights downloaded from the real hub."""
    settings = tiny_settings(**ExperimentFile.find("suspicion_imagenet").changes)
    path = tmp_path_factory.mktemp("hub") / "resnet.weights"
    start_from = settings.start_from
    download_weights(weights=start_from.weights, sha256=start_from.sha256, out_weights=path)
    return settings.replace(start_from=start_from.replace(weights=str(path)))


@pytest.mark.slow
def test_imagenet_weights_give_timms_logits_for_a_photograph_of_a_cat(imagenet):
    network = imagenet.network.replace(dimensions=2).build(num_inputs=3, num_outputs=1).eval()
    load_pretrained(network, imagenet)
    published = transfer.read_weights(transfer.find_start(imagenet))
    image = torch.tensor(skimage.data.chelsea()).permute(2, 0, 1)[None] / 127.5 - 1
    features = network.features(image).mean((2, 3))[0]
    highest = (published["fc.weight"] @ features + published["fc.bias"]).topk(3)
    # From the resnet18 of timm 1.0.22: Egyptian cat, tabby and tiger cat.
    assert highest.indices.tolist() == [285, 281, 282]
    assert highest.values.tolist() == pytest.approx([-1.3830, -3.0252, -3.2648], abs=1e-3)


def test_a_2d_safetensors_file_for_colour_starts_a_3d_network_for_grey(tmp_path):
    published = build("resnet", depth=10, num_inputs=3, dimensions=2).features.state_dict()
    save_file({name: tensor.contiguous() for name, tensor in published.items()}, tmp_path / "a")
    network = build("resnet", depth=10, num_inputs=1, has_imagenet_inputs=True)
    load_pretrained(network, starting_from(tmp_path / "a"))
    kernel = network.features.layer1[0].conv1.weight.sum(2)
    torch.testing.assert_close(kernel, published["layer1.0.conv1.weight"])
    stem = network.features.conv1.weight.sum(2)
    torch.testing.assert_close(stem, published["conv1.weight"].sum(1, keepdim=True))


def test_a_3d_network_for_imagenets_inputs_runs_with_channels_last():
    network = build("resnet", depth=10, has_imagenet_inputs=True).eval()
    image = torch.randn(1, 1, 8, 8, 8)
    expected = network(image)
    torch.testing.assert_close(network.to(memory_format=torch.channels_last_3d)(image), expected)


@pytest.mark.parametrize("path", ["runs/model.pt", "a/b.safetensors", "./a/b", "../a", "a/b/c"])
def test_a_path_is_not_taken_for_a_name_on_the_hub(path):
    assert not starting_from(path).start_from.is_published


def test_the_hubs_cache_is_used_and_a_truncated_file_is_refused(tmp_path, monkeypatch):
    """No such model is on the hub."""
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    model = tmp_path / "models--lab--net.v1"
    commit = "0" * 40
    (model / "refs").mkdir(parents=True)
    (model / "refs" / "main").write_text(commit)
    cached = model / "snapshots" / commit / "model.safetensors"
    cached.parent.mkdir(parents=True)
    save_file({"bias": torch.ones(3)}, cached)

    download_weights(weights="lab/net.v1", out_weights=tmp_path / "whole")
    assert transfer.read_weights(tmp_path / "whole")["bias"].tolist() == [1, 1, 1]
    (model / "refs" / "main").write_text("1" * 40)
    download_weights(weights=f"lab/net.v1@{commit}", out_weights=tmp_path / "pinned")
    assert (tmp_path / "pinned").read_bytes() == cached.read_bytes(), "though main has moved on"
    (model / "refs" / "main").write_text(commit)
    cached.write_bytes(cached.read_bytes()[:-4])
    with pytest.raises(InputError, match="can't be read"):
        download_weights(weights="lab/net.v1", out_weights=tmp_path / "truncated")
    assert not (tmp_path / "truncated").exists()


def test_several_models_of_the_hub_are_joined_unless_their_names_collide(tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    commit = "0" * 40
    for model, weight in (("a", "conv.bias"), ("b", "norm.bias"), ("c", "conv.bias")):
        folder = tmp_path / f"models--lab--{model}/snapshots/{commit}"
        folder.mkdir(parents=True)
        save_file({weight: torch.ones(3)}, folder / "model.safetensors")

    download_weights(weights=f"lab/a@{commit} + lab/b@{commit}", out_weights=tmp_path / "joined")
    assert transfer.read_weights(tmp_path / "joined").keys() == {"conv.bias", "norm.bias"}
    with pytest.raises(InputError, match=r"both have a weight named conv\.bias"):
        download_weights(weights=f"lab/a@{commit} + lab/c@{commit}", out_weights=tmp_path / "x")
    assert not (tmp_path / "x").exists()


def test_weights_from_a_url_are_verified_by_their_sha256(tmp_path):
    out = tmp_path / "downloaded.weights"
    network = build("resnet", num_outputs=3, depth=10)
    features = {name: value + 1 for name, value in network.features.state_dict().items()}
    assert len(features) == 72, "as in the published file"
    path = tmp_path / "resnet_10.pth"
    # This is MedicalNet's format.
    torch.save({"state_dict": {f"module.{name}": value for name, value in features.items()}}, path)
    digest = sha256_file(path)

    with served(tmp_path) as server:
        url = f"{server}/resnet_10.pth"
        with pytest.raises(InputError, match="no SHA-256 checksum"):
            download_weights(weights=url, out_weights=out)
        with pytest.raises(
            InputError, match=f"has the SHA-256 {digest}; expected the checksum 0000"
        ):
            download_weights(weights=url, sha256="0" * 64, out_weights=out)
        with pytest.raises(InputError, match="404"):
            download_weights(weights=f"{server}/other", out_weights=out)
        assert not out.exists(), "nothing half or wrong is kept"
        download_weights(weights=url, sha256=digest, out_weights=out)
    load_pretrained(network, starting_from(out, digest))
    torch.testing.assert_close(network.features.state_dict(), features, rtol=0, atol=0)


def test_the_first_layer_of_a_dense_network_is_loaded_unchanged(tmp_path):
    settings = {"num_outputs": 10, "grid": 8, "dense": [16, 8], "dimensions": 2}
    source = build("dense", **settings).state_dict()
    torch.save(source, tmp_path / "weights.pt")
    network = build("dense", **settings)
    load_pretrained(network, starting_from(tmp_path / "weights.pt"), num_image_channels=1)
    first_layer = next(iter(source))
    assert torch.equal(source[first_layer], network.state_dict()[first_layer])


def test_the_position_starts_from_zeros_but_a_mask_is_seen_at_once(tmp_path):
    block = {"name": "class_map", "channels": [4, 4], "strides": [2, 2], "block": "plain"}
    settings = tiny_settings(
        network=block, inputs="position", start_from={"weights": str(tmp_path / "weights.pt")}
    )
    source = settings.network.build(num_inputs=1, num_outputs=1)
    torch.save(source.state_dict(), tmp_path / "weights.pt")
    network = settings.network.build(num_inputs=count_inputs("position") + 1, num_outputs=1)
    load_pretrained(network, settings, num_image_channels=1)
    image, *position, mask = next(network.parameters()).unbind(1)
    assert torch.equal(image, next(source.parameters())[:, 0])
    assert not torch.stack(position).any()
    assert mask.all()


def test_weights_of_another_shape_are_counted_and_the_first_is_named(tmp_path):
    network = build("class_map", channels=[8, 16], strides=[2, 2])
    path = tmp_path / "weights.pt"
    weights = network.state_dict()
    weights["features.1.conv.unit0.conv.weight"] = torch.zeros(16, 8, 1, 1, 1)
    torch.save(weights, path)
    count = sum(name.startswith("features.") for name in weights)
    message = (
        rf"{count - 1} of {count} weights in .* \(the first mismatch: features\.1\.conv\.unit0"
    )
    with pytest.raises(InputError, match=message):
        load_pretrained(network, starting_from(path))


def test_an_unreadable_a_missing_and_a_too_large_file_are_refused(tmp_path, monkeypatch):
    network = build("class_map", channels=[8, 16], strides=[2, 2])
    path = tmp_path / "weights.pt"
    path.write_bytes(b"no weights")
    with pytest.raises(InputError, match="can't be read"):
        load_pretrained(network, starting_from(path))
    # A missing file counts as one of 0 bytes.
    with pytest.raises(InputError, match=r"wrong size \(0 bytes\)"):
        load_pretrained(network, starting_from(tmp_path / "missing.pt"))
    monkeypatch.setattr("quorum.data.download.weights.MAX_FILE_BYTES", 5)
    with pytest.raises(InputError, match=r"wrong size \(10 bytes\)"):
        load_pretrained(network, starting_from(path))


def test_weights_whose_archive_is_damaged_are_refused(tmp_path):
    """A file of `torch.save` is a zip archive. Its end still says so, but its directory is lost."""
    path = tmp_path / "weights.pt"
    torch.save({"weight": torch.zeros(3)}, path)
    path.write_bytes(path.read_bytes().replace(ZIP_DIRECTORY_SIGNATURE, b"lost"))
    with pytest.raises(InputError, match=r"weights\.pt can't be read"):
        transfer.read_weights(transfer.find_start(starting_from(path)))


def test_a_tensor_named_weights_is_not_taken_for_a_state_dict(tmp_path):
    path = tmp_path / "weights.pt"
    torch.save({"weights": torch.zeros(3), "bias": torch.zeros(1)}, path)
    assert set(transfer.read_weights(path)) == {"weights", "bias"}


def test_any_network_gets_the_features_of_the_pretrained_segmentation_model(cohort, tmp_path):
    start_from = {"weights": "pretrained", "frozen_steps": 1}
    experiment = cohort.write_experiment(start_from=start_from, max_steps=1, ema_decay=0.0, **QUICK)
    model = load_model(cohort.train(experiment, tmp_path))
    pretrained = load_model(transfer.find_start(model.settings), task="segmentation")
    assert model.run.encoder == pretrained.settings.network
    for name in transfer.backbone_names(model.weights):
        # Here the backbone is an added encoder, whose prefix the pretrained model's names lack.
        _, name_in_pretrained = name.split(".", maxsplit=1)
        torch.testing.assert_close(model.weights[name], pretrained.weights[name_in_pretrained])
    model.load_network()  # raises if the saved weights don't fit the network


def test_layers_that_a_network_freezes_itself_are_never_unfrozen():
    layers = [torch.nn.Linear(1, 1) for _ in range(3)]
    layers[0].requires_grad_(False)
    settings = tiny_settings(start_from={"weights": "pretrained", "frozen_steps": 1})
    assert transfer.initially_frozen_layers(torch.nn.Sequential(*layers), settings) == [layers[1]]


@pytest.mark.slow
def test_frozen_features_stay_unchanged_and_the_run_resumes_exactly(cohort, tmp_path):
    first = cohort.write_experiment("first", max_steps=2, validate_every_steps=2)
    start = cohort.train(first, tmp_path / "first")
    second = cohort.write_experiment(
        "second",
        start_from={"weights": "experiment:first", "frozen_steps": 3},
        max_steps=4,
        validate_every_steps=2,
        ema_decay=0.0,
    )
    calm = tmp_path / "calm"
    model = load_model(cohort.train(second, calm, start=start))
    assert model.settings.start_from.weights == "experiment:first", (
        "the name is saved, not the path"
    )

    ended = tmp_path / "ended"
    with sigterm_in_validation(1), pytest.raises(Preempted):
        cohort.train(second, ended, start=start)
    before = weights_of(tmp_path / "first")
    after = load_newest(next((ended / "checkpoints").iterdir()))["network"]
    changed = {name for name in before if not torch.equal(before[name], after[name])}
    assert changed
    assert not changed & set(transfer.backbone_names(before)), "two steps with frozen features"
    cohort.train(second, ended, start=start)
    assert_same_run(calm, ended)


@pytest.mark.parametrize(("num_classes", "is_in_doubt"), [(1000, False), (14, True)])
def test_only_imagenets_weights_are_known_to_have_seen_no_patient(
    tmp_path, num_classes, is_in_doubt
):
    torch.save({"fc.bias": torch.zeros(num_classes)}, tmp_path / "start.pt")
    settings = tiny_settings(start_from={"weights": str(tmp_path / "start.pt")})
    assert inspect_start(settings).may_have_seen_patients == is_in_doubt


def test_without_the_hub_the_error_says_how_to_give_a_file_or_train_from_scratch(tmp_path):
    """The hub's variables are read on import, so this needs a process of its own."""
    script = ROOT / "scripts/train/download_weights.py"
    flags = ["--weights", "facebook/dinov2-small", "--out-weights", tmp_path / "weights"]
    offline = {"HF_HOME": str(tmp_path / "cache"), "HF_ENDPOINT": "http://127.0.0.1:9"}
    result = subprocess.run(
        [sys.executable, script, *flags], env=os.environ | offline, capture_output=True, text=True
    )
    assert result.returncode == 1
    assert "path/to/model.safetensors" in result.stderr
    assert "weights: null" in result.stderr
    assert "Retrying" not in result.stderr
    assert not (tmp_path / "weights").exists()


@pytest.mark.integration
@pytest.mark.parametrize("num_blocks", [9, 12])
def test_dinov2_loads_from_the_hub_and_tells_a_disc_from_its_background(tmp_path, num_blocks):
    """With wrong layers or names, a patch inside wouldn't be most like the others inside."""
    path = tmp_path / "weights"
    download_weights(weights=DINOV2_WEIGHTS, sha256=DINOV2_SHA256, out_weights=path)
    network = build("dinov2_segmenter", num_blocks=num_blocks).eval()
    load_pretrained(network, starting_from(path))
    assert not inspect_start(starting_from(path)).may_have_seen_patients

    # The two halves differ only in the direction of their stripes, and not in brightness.
    y, x = torch.meshgrid(torch.arange(168.0), torch.arange(168.0), indexing="ij")
    is_inside = (y - 84).hypot(x - 84) < 56
    image = torch.where(is_inside, (y / 1.7).sin(), (x / 1.7).sin()) * 0.7
    with torch.no_grad():
        features = network.features(image[None, None])[0]
    similarity = torch.cosine_similarity(features, features[:, 5:6, 5:6], dim=0)
    assert similarity[4:8, 4:8].min() > similarity[[0, -1]].max()
