"""Sites on several machines, here on loopback: who may join, and how each mix-up ends."""

import json
import socket
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import torch
from model_factory import make_cohort
from needs import ROOT
from serve_sites import main

from quorum.core.errors import InputError
from quorum.core.model_files import read_model
from quorum.training.federated.link import connect

BLOCK = {"rounds": 4, "proximal": 0.0, "in_turn": False}
ABOUT = {"num_samples": 10, "seed": 0, "settings": {"max_steps": 8, "federated": BLOCK}}


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    """Return a folder with certificates as in HOWTO.md, and one that site `a` has signed."""
    folder = tmp_path_factory.mktemp("keys")
    words = "openssl req -newkey ed25519 -nodes -subj /CN=any -x509 -keyout {0}.key -out {0}.pem"
    for name in ("server", "a", "b", "stranger"):
        subprocess.run(words.format(name).split(), cwd=folder, check=True, capture_output=True)
    words += " -CA a.pem -CAkey a.key"
    subprocess.run(words.format("signed").split(), cwd=folder, check=True, capture_output=True)
    return folder


def free_address() -> str:
    """Return an address that nobody listens at."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{free.getsockname()[1]}"


def one_more(weights):
    """Learn, as every honest site does."""
    return weights + np.float32(1)


def run_all(keys, trains: dict, *, minutes=1.0, **abouts) -> tuple:
    """Return the server's record or error, and each site's final weights or error.

    `trains` has what each site makes of the common weights.
    """
    address = free_address()

    def serve():
        flags = ["--address", address, "--certificate", str(keys / "server.pem"), "--sites"]
        flags += [f"{keys / name}.pem=10" for name in ("a", "b")]
        out = keys / f"{address}.json"
        main([*flags, "--minutes", str(minutes), "--out-record", str(out)])
        return json.loads(out.read_text())

    def take_part(name):
        link = connect(address, keys / f"{name}.pem", keys / "server.pem")
        link.send(ABOUT | abouts.get(name, {}), np.ones(3))
        link.receive()
        for _ in range(BLOCK["rounds"]):
            link.send({}, trains[name](link.receive()[1]))
        return link.receive()[1].tolist()

    def result(future):
        try:
            return future.result()
        except InputError as error:
            return str(error)

    with ThreadPoolExecutor() as pool:
        server = pool.submit(serve)
        sites = {name: pool.submit(take_part, name) for name in trains}
        return result(server), {name: result(site) for name, site in sites.items()}


def test_sites_end_with_the_same_mean(keys):
    record, sites = run_all(keys, {"a": one_more, "b": lambda one: one + np.float32(2)})
    assert sites == {"a": [7.0] * 3, "b": [7.0] * 3}
    assert record["left_out"] == {}
    assert len(record["rounds"]) == 4


@pytest.mark.parametrize(
    ("about", "reason"),
    [
        ({"num_samples": 10**12}, "b has 1000000000000 training samples; expected 10, as agreed"),
        ({"settings": {"max_steps": 9, "federated": BLOCK}}, "settings.max_steps was 8 and is 9"),
    ],
)
def test_what_was_not_agreed_ends_the_training_on_all_sides_with_the_reason(keys, about, reason):
    server, sites = run_all(keys, {"a": one_more, "b": one_more}, b=about)
    assert reason in server
    assert sites == {"a": server, "b": server}


@pytest.mark.parametrize(
    ("train", "reason"),
    [
        (lambda weights: weights * np.float32("nan"), "weights of length nan"),
        (lambda weights: np.zeros(4), "b sent 4 weights"),
        (lambda weights: weights + np.float32(1e6), "weights of length 1.73e+06"),
        (lambda weights: threading.Event().wait(2.5) or weights, "timed out"),
    ],
)
def test_a_site_that_fails_later_is_left_out_and_knows_why(keys, train, reason):
    record, sites = run_all(keys, {"a": one_more, "b": train}, minutes=1 / 60)
    assert sites["a"] == [5.0] * 3
    assert reason in record["left_out"]["b"]
    assert reason in sites["b"]


@pytest.mark.parametrize("name", ["stranger", "signed"])
def test_only_the_sites_named_beforehand_can_join(keys, name):
    server, sites = run_all(keys, {"a": one_more, name: one_more}, minutes=2 / 60)
    assert "the connection ended" in sites[name]
    assert "b didn't join" in server
    assert sites["a"] == server


def test_a_site_refuses_another_server(keys):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(keys / "stranger.pem", keys / "stranger.key")
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        with ThreadPoolExecutor() as pool:
            site = pool.submit(connect, address, keys / "a.pem", keys / "server.pem")
            with pytest.raises(ssl.SSLError):
                context.wrap_socket(listener.accept()[0], server_side=True)
            with pytest.raises(InputError, match="certificate verify failed"):
                site.result()


@pytest.mark.slow
def test_two_machines_end_with_the_same_weights(keys, tmp_path):
    address, started = free_address(), []
    flags = ["--address", address, "--certificate", keys / "server.pem"]
    flags += ["--sites", f"{keys}/a.pem=16", f"{keys}/b.pem=16"]
    flags += ["--out-record", tmp_path / "record.json"]
    started = [subprocess.Popen([sys.executable, ROOT / "scripts" / "serve_sites.py", *flags])]
    try:
        for number, name in enumerate("ab"):
            folder = tmp_path / name
            folder.mkdir()
            cohort = make_cohort(folder, seed=number)
            others = {"training_samples": {"site": ["elsewhere"]}}  # as in the study on one machine
            plan = cohort.plan("both", has_validation_fold=False, federated=BLOCK, **others)
            words = [*cohort.train_flags(plan, folder / "run"), "--server", address]
            words += ["--certificate", f"{keys}/{name}.pem"]
            words += ["--server-certificate", f"{keys}/server.pem"]
            script = ROOT / "scripts" / "train_model.py"
            started.append(subprocess.Popen([sys.executable, script, *words]))
        assert [process.wait(timeout=300) for process in started] == [0, 0, 0]
    finally:
        for process in started:
            process.kill()
    models = [read_model(tmp_path / name / "run" / "model.pt") for name in "ab"]
    for name, weight in models[0]["weights"].items():
        assert torch.equal(weight, models[1]["weights"][name]), name
    assert json.loads((tmp_path / "record.json").read_text())["left_out"] == {}
