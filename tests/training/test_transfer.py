"""Pretrained weights: what matches, what doesn't, and frozen features."""

import contextlib
import functools
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
import torch
from model_factory import assert_same_run, tiny_settings, weights_of
from network_factory import build
from terminations import sigterm_in_validation

from quorum.config.experiment import ExperimentFile
from quorum.core.errors import InputError, Preempted
from quorum.core.files import sha256_file
from quorum.training import transfer
from quorum.training.checkpoints import load_newest
from quorum.training.model_files import load_model
from quorum.training.transfer import load_pretrained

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


@pytest.mark.parametrize("dimensions", [2, 3])
def test_imagenet_weights_start_a_network_in_2d_and_3d(dimensions):
    def summed_over_z(kernel):
        return kernel.sum(2) if dimensions == 3 else kernel

    settings = tiny_settings(**ExperimentFile.find("suspicion_imagenet").changes)
    network = settings.network.replace(dimensions=dimensions).build(num_inputs=1, num_outputs=1)
    load_pretrained(network, settings)
    published = transfer.read_weights(transfer.find_start(settings))

    kernel = summed_over_z(network.features._blocks[3]._depthwise_conv.weight)
    assert torch.allclose(kernel, published["_blocks.3._depthwise_conv.weight"], atol=1e-6)
    # The first layer adds up its three colour channels, for grey images.
    stem = summed_over_z(network.features._conv_stem.weight)
    assert torch.allclose(stem, published["_conv_stem.weight"].sum(1, keepdim=True), atol=1e-5)


def test_weights_from_a_url_are_verified_by_their_sha256_and_cached(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "hub"))
    features = build("resnet", depth=10).features.state_dict()
    assert len(features) == 72, "as in the published file"
    path = tmp_path / "resnet_10.pth"
    # This is MedicalNet's format.
    torch.save({"state_dict": {f"module.{name}": value for name, value in features.items()}}, path)
    digest = sha256_file(path)

    network = build("resnet", num_outputs=3, depth=10)
    with served(tmp_path) as server:
        url = f"{server}/resnet_10.pth"
        with pytest.raises(InputError, match="has no SHA-256"):
            load_pretrained(network, starting_from(url))
        with pytest.raises(InputError, match=f"has the SHA-256 {digest}; expected 0000"):
            load_pretrained(network, starting_from(url, "0" * 64))
        with pytest.raises(InputError, match="404"):
            load_pretrained(network, starting_from(f"{server}/other", "1" * 64))
        assert not list((tmp_path / "hub").rglob("*.*")), "nothing half or wrong is kept"
        load_pretrained(network, starting_from(url, digest))
    torch.testing.assert_close(network.features.state_dict(), features, rtol=0, atol=0)
    load_pretrained(network, starting_from(url, digest))  # the server has stopped


def test_the_first_layer_of_a_dense_network_is_loaded_unchanged(tmp_path):
    settings = {"num_outputs": 10, "grid": 8, "dense": [16, 8], "dimensions": 2}
    source = build("dense", **settings).state_dict()
    torch.save(source, tmp_path / "weights.pt")
    network = build("dense", **settings)
    load_pretrained(network, starting_from(tmp_path / "weights.pt"), num_image_channels=1)
    first_layer = next(iter(source))
    assert torch.equal(source[first_layer], network.state_dict()[first_layer])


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


def test_a_missing_package_is_not_replaced_by_the_current_folder(tmp_path, monkeypatch):
    (tmp_path / "weights.pt").write_bytes(b"other weights")
    monkeypatch.chdir(tmp_path)
    with pytest.raises(InputError, match="the package not_installed isn't installed"):
        transfer.find_file("package:not_installed/weights.pt", sha256=None)


def test_an_unreadable_a_missing_and_a_too_large_file_are_refused(tmp_path, monkeypatch):
    network = build("class_map", channels=[8, 16], strides=[2, 2])
    path = tmp_path / "weights.pt"
    path.write_bytes(b"no weights")
    with pytest.raises(InputError, match="can't be read"):
        load_pretrained(network, starting_from(path))
    # A missing file counts as one of 0 bytes.
    with pytest.raises(InputError, match=r"wrong size \(0 bytes\)"):
        load_pretrained(network, starting_from(tmp_path / "missing.pt"))
    monkeypatch.setattr(transfer, "MAX_FILE_BYTES", 5)
    with pytest.raises(InputError, match=r"wrong size \(10 bytes\)"):
        load_pretrained(network, starting_from(path))


def test_weights_whose_archive_is_damaged_are_refused(tmp_path):
    """A file of `torch.save` is a zip archive. Its end still says so, but its directory is lost."""
    path = tmp_path / "weights.pt"
    torch.save({"weight": torch.zeros(3)}, path)
    path.write_bytes(path.read_bytes().replace(ZIP_DIRECTORY_SIGNATURE, b"lost"))
    with pytest.raises(InputError, match=r"weights\.pt can't be read"):
        transfer.find_file(str(path), sha256=None)


def test_a_tensor_named_weights_is_not_taken_for_a_state_dict(tmp_path):
    path = tmp_path / "weights.pt"
    torch.save({"weights": torch.zeros(3), "bias": torch.zeros(1)}, path)
    assert set(transfer.read_weights(path)) == {"weights", "bias"}


def test_any_network_gets_the_features_of_the_pretrained_segmentation_model(cohort, tmp_path):
    start_from = {"weights": "pretrained", "frozen_steps": 1}
    experiment = cohort.write_experiment(start_from=start_from, max_steps=1, ema_decay=0.0)
    model = load_model(cohort.train(experiment, tmp_path))
    pretrained = load_model(transfer.find_start(model.settings), task="segmentation")
    assert model.run.encoder == pretrained.settings.network
    for name in transfer.backbone_names(model.weights):
        # Here the backbone is an added encoder, whose prefix the pretrained model's names lack.
        _, name_in_pretrained = name.split(".", maxsplit=1)
        torch.testing.assert_close(model.weights[name], pretrained.weights[name_in_pretrained])
    model.load_network()  # raises if the saved weights don't fit the network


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


@pytest.mark.parametrize("package", ["not_installed", "not_installed.weights", ""])
def test_weights_in_a_missing_package_are_refused(package):
    with pytest.raises(InputError, match="isn't installed"):
        transfer.find_file(f"package:{package}/weights.pt", sha256=None)
