"""Sites on several machines, here on loopback: who may join, and how each mix-up ends."""

import json
import os
import socket
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest
import torch
from model_factory import make_cohort, weights_of
from needs import ROOT

from quorum.core.errors import InputError
from quorum_federated.link import connect
from quorum_federated.steps.serve_sites import serve_sites

SCRIPTS = Path(__file__).resolve().parents[1] / "scripts"
STRATEGY = {"name": "federated", "rounds": 4, "proximal": 0.0, "in_turn": False}
GREETING = {"num_samples": 10, "seed": 0, "settings": {"max_steps": 8, "strategy": STRATEGY}}


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    """Return a folder with certificates as in README.md, and one that site `a` has signed."""
    folder = tmp_path_factory.mktemp("keys")
    command = "openssl req -newkey ed25519 -nodes -subj /CN=any -x509 -keyout {0}.key -out {0}.pem"
    for name in ("server", "a", "b", "stranger"):
        subprocess.run(command.format(name).split(), cwd=folder, check=True, capture_output=True)
    command += " -CA a.pem -CAkey a.key"
    subprocess.run(command.format("signed").split(), cwd=folder, check=True, capture_output=True)
    return folder


def free_address() -> str:
    """Return an address that nobody listens at."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{free.getsockname()[1]}"


def one_more(weights):
    """Learn, as every honest site does."""
    return weights + np.float32(1)


def run_all(keys, trains: dict, *, minutes=1.0, **greetings) -> tuple:
    """Return the server's record or error, and each site's final weights or error.

    `trains` has what each site makes of the global weights.
    """
    address = free_address()

    def serve():
        out = keys / f"{address}.json"
        serve_sites(
            address=address,
            certificate=keys / "server.pem",
            sites=[f"{keys / name}.pem=10" for name in ("a", "b")],
            minutes=minutes,
            out_record=out,
        )
        return json.loads(out.read_text())

    def take_part(name):
        link = connect(address, keys / f"{name}.pem", keys / "server.pem")
        link.send(GREETING | greetings.get(name, {}), np.ones(3))
        link.receive()
        for _ in range(STRATEGY["rounds"]):
            link.send({}, trains[name](link.receive().weights))
        return link.receive().weights.tolist()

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
    record, sites = run_all(keys, {"a": one_more, "b": lambda weights: weights + np.float32(2)})
    assert sites == {"a": [7.0] * 3, "b": [7.0] * 3}
    assert record["left_out"] == {}
    assert len(record["rounds"]) == 4


@pytest.mark.parametrize(
    ("greeting", "reason"),
    [
        ({"num_samples": 10**12}, "b has 1000000000000 training samples; expected 10, as agreed"),
        ({"settings": {"max_steps": 9, "strategy": STRATEGY}}, "settings.max_steps was 8 and is 9"),
    ],
)
def test_what_was_not_agreed_ends_the_training_on_all_sides_with_the_reason(keys, greeting, reason):
    server, sites = run_all(keys, {"a": one_more, "b": one_more}, b=greeting)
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
    def start(script, *flags):
        packages = os.pathsep.join([str(ROOT / "scripts"), str(SCRIPTS.parent)])
        variables = os.environ | {"PYTHONPATH": packages}
        jobs.append(subprocess.Popen([sys.executable, SCRIPTS / script, *flags], env=variables))

    jobs = []
    address = free_address()
    try:
        start(
            "serve_sites.py",
            *("--address", address, "--certificate", keys / "server.pem"),
            *("--sites", f"{keys}/a.pem=16", f"{keys}/b.pem=16"),
            *("--out-record", tmp_path / "record.json"),
        )
        for seed, name in enumerate("ab"):
            folder = tmp_path / name
            folder.mkdir()
            cohort = make_cohort(folder, seed=seed)
            experiment = cohort.write_experiment(
                strategy=STRATEGY,
                has_validation_fold=False,
                training_samples={"site": ["elsewhere"]},  # as in the study on one machine
            )
            flags = cohort.train_flags(experiment, folder / "run")
            position = flags.index("--checkpoints")
            del flags[position : position + 2]
            start(
                "join_sites.py",
                *flags,
                *("--server", address, "--certificate", keys / f"{name}.pem"),
                *("--server-certificate", keys / "server.pem"),
            )
        assert [job.wait(timeout=300) for job in jobs] == [0, 0, 0]
    finally:
        for job in jobs:
            job.kill()
    weights = [weights_of(tmp_path / name / "run") for name in "ab"]
    torch.testing.assert_close(*weights, rtol=0, atol=0)
    assert json.loads((tmp_path / "record.json").read_text())["left_out"] == {}
