"""Pretrained weights: what matches, what doesn't, and frozen features."""

import contextlib
import functools
import hashlib
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pandas as pd
import pytest
import torch
from terminations import sigterm_in_validation
from train_model import main as train

from quorum.core.errors import InputError
from quorum.core.yaml_files import load_yaml
from quorum.networks import build_network
from quorum.training import transfer
from quorum.training.transfer import take_weights


def settings_of(weights, sha256=None) -> dict:
    """Return the relevant part of a plan."""
    start = {"weights": str(weights), "sha256": sha256, "frozen_steps": 0}
    return {"network": {"name": "it"}, "start_from": start}


@contextlib.contextmanager
def served(folder):
    """Serve a folder; yield its URL."""
    handler = functools.partial(SimpleHTTPRequestHandler, directory=folder)
    handler.log_message = lambda *_: None
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_address[1]}"
        server.shutdown()


@pytest.mark.parametrize("dimensions", [2, 3])
def test_imagenet_weights_start_a_network_in_2d_and_3d(root, dimensions):
    plan = load_yaml(root / "config" / "experiments" / "suspicion_imagenet.yaml")
    network = build_network({**plan["network"], "dimensions": dimensions}, 1, 1).eval()
    take_weights(network, {"network": plan["network"], "start_from": plan["start_from"]})
    given = transfer.read_weights(transfer.find_file(*list(plan["start_from"].values())[:2]))
    kernel = network.features._blocks[3]._depthwise_conv.weight
    summed = kernel.sum(2) if dimensions == 3 else kernel
    assert torch.allclose(summed, given["_blocks.3._depthwise_conv.weight"], atol=1e-6)
    stem = network.features._conv_stem.weight
    summed = stem.sum(2) if dimensions == 3 else stem
    assert torch.allclose(summed, given["_conv_stem.weight"].sum(1, keepdim=True), atol=1e-5)


def test_weights_in_medicalnets_format_come_from_a_url_once(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "hub"))
    block = {"name": "resnet", "depth": 10}
    source, network = build_network(block, 1, 1), build_network(block, 1, 3)
    published = {f"module.{k}": v for k, v in source.features.state_dict().items()}
    assert len(published) == 72, "as in the published file"
    torch.save({"state_dict": published}, tmp_path / "resnet_10.pth")
    digest = hashlib.sha256((tmp_path / "resnet_10.pth").read_bytes()).hexdigest()
    with served(tmp_path) as url:
        place = f"{url}/resnet_10.pth"
        with pytest.raises(InputError, match="has no SHA-256"):
            take_weights(network, settings_of(place))
        with pytest.raises(InputError, match=f"has the SHA-256 {digest}; expected 0000"):
            take_weights(network, settings_of(place, "0" * 64))
        with pytest.raises(InputError, match="404"):
            take_weights(network, settings_of(f"{url}/other", "1" * 64))
        assert not list((tmp_path / "hub").rglob("*.*")), "nothing half or wrong is kept"
        take_weights(network, settings_of(place, digest))
    for name, value in source.features.state_dict().items():
        assert torch.equal(network.features.state_dict()[name], value), name
    take_weights(network, settings_of(place, digest))  # the server has stopped


def test_a_dense_network_starts_with_exactly_the_same_weights(tmp_path):
    block = {"name": "dense", "grid": 8, "dense": [16, 8], "dimensions": 2}
    source, network = (build_network(block, 1, 10) for _ in range(2))
    torch.save(source.state_dict(), tmp_path / "weights.pt")
    take_weights(network, settings_of(tmp_path / "weights.pt"), 1)
    name = next(iter(source.state_dict()))
    assert torch.equal(source.state_dict()[name], network.state_dict()[name])


def test_what_does_not_fit_is_counted(tmp_path, monkeypatch):
    network = build_network({"name": "class_map", "channels": [8, 16], "strides": [2, 2]}, 1, 1)
    path = tmp_path / "weights.pt"
    state = network.state_dict()
    state["features.1.conv.unit0.conv.weight"] = torch.zeros(16, 8, 1, 1, 1)
    torch.save(state, path)
    count = len([name for name in state if name.startswith("features.")])
    words = rf"{count - 1} of {count} weights in .* \(the first mismatch: features\.1\.conv\.unit0"
    with pytest.raises(InputError, match=words):
        take_weights(network, settings_of(path))
    path.write_bytes(b"no weights")
    with pytest.raises(InputError, match="can't be read"):
        take_weights(network, settings_of(path))
    with pytest.raises(InputError, match=r"wrong size \(0 bytes\)"):
        take_weights(network, settings_of("package:not_installed/weights.pt"))
    monkeypatch.setattr(transfer, "MAX_BYTES", 5)
    with pytest.raises(InputError, match=r"wrong size \(10 bytes\)"):
        take_weights(network, settings_of(path))


@pytest.mark.slow
def test_features_are_frozen_then_learn_and_a_killed_run_is_the_undisturbed_one(cohort, tmp_path):
    first = cohort.plan("first", max_steps=2, validate_every_steps=2)
    assert train(cohort.train_flags(first, tmp_path / "fold0")) == 0
    start = {"weights": "experiment:first", "frozen_steps": 3}
    changes = {"start_from": start, "max_steps": 4, "validate_every_steps": 2, "ema_decay": 0.0}
    given = ["--start", str(tmp_path / "fold0" / "model.pt")]
    plan, outs = cohort.plan("second", **changes), [tmp_path / "calm", tmp_path / "told"]
    assert train([*cohort.train_flags(plan, outs[0]), *given]) == 0
    with sigterm_in_validation(1):
        assert train([*cohort.train_flags(plan, outs[1]), *given]) != 0
    state = torch.load(next(outs[1].rglob("step*.pt")), weights_only=True)["weights"]["network"]
    before = torch.load(tmp_path / "fold0" / "model.pt", weights_only=True)["weights"]
    changed = {name for name, value in before.items() if not torch.equal(value, state[name])}
    assert changed
    assert not changed & set(transfer.trunk_of(before)), "two steps with frozen features"
    assert train([*cohort.train_flags(plan, outs[1]), *given]) == 0
    histories = [pd.read_csv(out / "history.csv").drop(columns="duration_s") for out in outs]
    pd.testing.assert_frame_equal(*histories)
    weights = [torch.load(out / "model.pt", weights_only=True)["weights"] for out in outs]
    assert all(torch.equal(value, weights[1][name]) for name, value in weights[0].items())
