"""Sites on several machines, here on loopback: who may join, and how each mix-up ends.

Servers and sites are real processes in Flower's environment.
"""

import contextlib
import http.client
import json
import re
import socket
import ssl
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

import pytest
import torch
from flower_processes import (
    EXTENSION,
    FLOWER_PYTHON,
    TIMEOUT_S,
    flower_variables,
    free_address,
    outcome,
    require_flower,
    running,
)
from model_factory import NUM_FOLDS, SITE, weights_of

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from scripts.serve_sites import serve_sites

SERVE_SITES = EXTENSION / "scripts" / "serve_sites.py"
JOIN_SITES = EXTENSION / "scripts" / "join_sites.py"
SCRIPTED_SITES = EXTENSION / "tests" / "scripted_sites.py"

# The behaviours of scripted_sites.py that get a site left out, and the reason that is given.
FAULTS = {
    "starts_with_nan": "unlike the other sites': 3 weights of length nan",
    "sends_opposite": "point away from the global ones",
    "sends_nan": "weights of length nan",
    "sends_four": "server: 4 weights",
    "sends_huge": "weights of length 1.73e+06",
    "sends_pickle": "allow_pickle=False",
    "sends_many_parts": "parts, more than 200",
    "sends_repeated_chunks": "it has 201 parts",
    "is_late": "is_late timed out",
}
# Sites that start at the same time as the server have joined by then, also on a busy machine.
SHORT_LIMIT_MINUTES = 0.3


class Training(NamedTuple):
    """How a training of scripted sites has ended."""

    record: dict[str, object] | None
    server_error: str | None
    sites: dict[str, list[float] | str]
    """The distinct values of each site's final weights, or its error."""


@pytest.fixture(scope="module")
def keys(tmp_path_factory) -> Path:
    """A folder with certificates as in README.md, and one that site `a` has signed."""
    require_flower()
    folder = tmp_path_factory.mktemp("keys")

    def make_certificate(name, *flags):
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes"
        command += f" -subj /CN={name} -keyout {name}.key -out {name}.pem"
        subprocess.run([*command.split(), *flags], cwd=folder, check=True, capture_output=True)

    for name in ("server", "a", "b", "stranger", "is_preempted", "fails", *FAULTS):
        make_certificate(name)
    make_certificate("signed", "-CA", "a.pem", "-CAkey", "a.key")
    return folder


def serving(keys, address, samples_by_site, out_record, minutes=5.0):
    """Return a context that runs the server for some sites, with their numbers of samples."""
    return running(
        SERVE_SITES,
        *("--address", address, "--certificate", keys / "server.pem", "--minutes", minutes),
        *("--sites", *(f"{keys / name}.pem={count}" for name, count in samples_by_site.items())),
        *("--out-record", out_record),
    )


def train(keys, behaviours: dict[str, str], *, invited=None, minutes=5.0) -> Training:
    """Run a server, and sites that behave as scripted_sites.py defines; return how it ended.

    `behaviours` are by site. The server expects the sites `invited`, by default all of these.
    """
    address = free_address()
    out_record = keys / f"{address}.json"
    samples_by_site = dict.fromkeys(invited or behaviours, 10)
    entries = [f"{name}={behaviour}" for name, behaviour in behaviours.items()]
    with (
        serving(keys, address, samples_by_site, out_record, minutes) as server_process,
        running(SCRIPTED_SITES, address, keys, *entries) as sites_process,
    ):
        sites = json.loads(outcome(sites_process).stdout)
        server = outcome(server_process)
    # `Explosive` in scripted_sites.py prints this if the server unpickles what a site sent.
    assert "unpickled" not in server.stdout
    if server.returncode == 0:
        return Training(json.loads(out_record.read_text()), None, sites)
    assert not out_record.exists()
    return Training(None, server.stderr.splitlines()[-1].removeprefix("error: "), sites)


@pytest.mark.release
def test_sites_end_with_the_same_mean(keys):
    training = train(keys, {"a": "adds_one", "b": "adds_two"})
    # The weights start at 10, and each of four rounds adds the mean, 1.5.
    assert training.sites == {"a": [16.0], "b": [16.0]}
    assert training.record["left_out"] == {}
    assert len(training.record["rounds"]) == 4


@pytest.mark.release
def test_weights_can_be_larger_than_a_request(keys):
    # The weights start at 10, and each of four rounds adds 1.
    assert train(keys, {"a": "has_a_large_network"}).sites == {"a": [14.0]}


@pytest.mark.release
@pytest.mark.parametrize(
    ("behaviour", "reason"),
    [
        ("has_more_samples", "b has 1000000000000 training samples; expected 10, the number"),
        ("has_more_steps", "settings.max_steps was 8 and is 9"),
    ],
)
def test_what_was_not_agreed_ends_the_training_on_all_sides_with_the_reason(
    keys, behaviour, reason
):
    training = train(keys, {"a": "adds_one", "b": behaviour})
    assert reason in training.server_error
    assert training.sites == {"a": training.server_error, "b": training.server_error}


@pytest.fixture(scope="module")
def training_with_faults(keys) -> Training:
    """A training with one sound site, one site per fault, and one that is preempted."""
    faulty = {name: name for name in [*FAULTS, "fails", "is_preempted"]}
    return train(keys, {**faulty, "a": "adds_one"}, minutes=SHORT_LIMIT_MINUTES)


@pytest.mark.release
@pytest.mark.parametrize(("site", "reason"), FAULTS.items())
def test_a_site_that_fails_later_is_left_out_and_knows_why(training_with_faults, site, reason):
    # The sound site finishes: its weights start at 10, and each of four rounds adds 1.
    assert training_with_faults.sites["a"] == [14.0]
    assert reason in training_with_faults.record["left_out"][site]
    assert reason in training_with_faults.sites[site]


@pytest.mark.release
def test_the_text_of_an_error_stays_at_its_site(training_with_faults):
    assert "the disk is full" in training_with_faults.sites["fails"]
    assert "disk" not in training_with_faults.record["left_out"]["fails"]


@pytest.mark.release
def test_a_site_refuses_a_server_with_other_sites_than_agreed(keys):
    training = train(keys, {"a": "adds_one", "b": "elsewhere"}, invited=["a"])
    assert "other sites or numbers of samples than this site's" in training.sites["a"]


@pytest.mark.release
def test_parts_are_counted_before_their_tree_is_built():
    require_flower()
    with running(EXTENSION / "tests" / "doubling_tree.py") as process:
        assert "parts, more than 200" in outcome(process).stdout


@pytest.mark.release
def test_a_site_that_is_told_to_end_says_so(training_with_faults):
    assert "it was told to end" in training_with_faults.record["left_out"]["is_preempted"]


@pytest.mark.release
def test_a_killed_site_is_left_out_long_before_the_time_limit(keys, tmp_path):
    address = free_address()
    with (
        serving(keys, address, {"a": 10, "b": 10}, tmp_path / "record.json", minutes=60) as server,
        running(SCRIPTED_SITES, address, keys, "a=adds_one", "b=elsewhere") as survivor,
        running(SCRIPTED_SITES, address, keys, "a=elsewhere", "b=is_killed"),
    ):
        # The weights start at 10, and each of four rounds adds 1.
        assert json.loads(outcome(survivor).stdout) == {"a": [14.0]}
        assert outcome(server).returncode == 0
    assert list(json.loads((tmp_path / "record.json").read_text())["left_out"]) == ["b"]


@pytest.mark.release
def test_a_site_that_loses_its_server_ends_without_a_traceback(keys, tmp_path):
    address = free_address()
    with (
        serving(keys, address, {"a": 10}, tmp_path / "record.json") as server,
        running(SCRIPTED_SITES, address, keys, "a=adds_one") as site,
    ):
        assert any("all sites have joined" in line for line in server.stderr)
        server.kill()
        assert re.search("the connection ended|can't be joined", outcome(site).stdout)


@pytest.mark.release
def test_the_server_ends_if_no_site_is_left(keys):
    assert train(keys, {"a": "fails"}).server_error.startswith("no site is left")


@pytest.mark.release
def test_only_the_sites_named_beforehand_can_join(keys):
    # The certificate of "signed" was signed by site a. The invited site b never starts.
    behaviours = dict.fromkeys(["a", "stranger", "signed"], "adds_one")
    training = train(keys, behaviours, invited=["a", "b"], minutes=SHORT_LIMIT_MINUTES)
    assert "can't be joined" in training.sites["stranger"]
    assert "HTTP status" not in training.sites["stranger"], "TLS refuses it, before any request"
    assert "can't be joined (refused with HTTP status" in training.sites["signed"]
    assert training.server_error.startswith("b didn't join")
    assert training.sites["a"] == training.server_error


@pytest.mark.release
def test_the_server_opens_only_the_fleet_api_to_small_requests_over_tls(keys, tmp_path):
    """HTTP's 401 is "unauthorized", 413 "content too large", and 404 "not found"."""
    address = free_address()
    site = ssl.create_default_context(cafile=keys / "server.pem")
    site.check_hostname = False
    site.load_cert_chain(keys / "a.pem", keys / "a.key")

    def status(path, headers=None):
        connection = http.client.HTTPSConnection(address, context=site, timeout=TIMEOUT_S)
        with contextlib.closing(connection):
            protobuf = {"Content-Type": "application/protobuf"}
            connection.request("POST", path, headers=protobuf | (headers or {}))
            return connection.getresponse().status

    with serving(keys, address, {"a": 10}, tmp_path / "record.json") as server:
        wait_until_listening(server, address)
        assert status("/v1/fleet/pull-messages") == 401, "it isn't signed"
        assert status("/v1/fleet/push-object", {"Content-Length": str(1 << 30)}) == 413
        assert status("/v1/fleet/push-object", {"Transfer-Encoding": "chunked"}) == 413
        for path in ("control/register-node", "control/start-run", "runtime/acquire-task"):
            assert status(f"/v1/{path}") == 404

        unencrypted = http.client.HTTPConnection(address, timeout=TIMEOUT_S)
        with contextlib.closing(unencrypted), pytest.raises((OSError, http.client.HTTPException)):
            unencrypted.request("POST", "/v1/fleet/pull-messages")
            unencrypted.getresponse()


def wait_until_listening(server, address):
    host, port = address.split(":")
    while server.poll() is None:
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection((host, port)):
            return
        time.sleep(0.2)
    pytest.fail(server.stderr.read())


@contextlib.contextmanager
def impostor(keys, certificate):
    """Pose as a server with this certificate, and start site `a`, which connects to it.

    It yields a function that accepts the site's TLS connection, and the site's process.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(keys / f"{certificate}.pem", keys / f"{certificate}.key")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT_S)
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        with running(SCRIPTED_SITES, address, keys, "a=adds_one") as site:
            yield lambda: context.wrap_socket(listener.accept()[0], server_side=True), site


@pytest.mark.release
def test_a_site_refuses_another_server(keys):
    with impostor(keys, "stranger") as (accept, site):
        with pytest.raises(ssl.SSLError):
            accept()
        assert "certificate verify failed" in outcome(site).stdout


@pytest.mark.release
def test_a_site_refuses_a_response_that_is_too_large(keys):
    with impostor(keys, "server") as (accept, site), accept() as connection:
        connection.recv(1 << 16)  # waits for the site's request
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n")
        assert "the server's response is too large" in outcome(site).stdout


@pytest.mark.release
def test_flower_sends_no_telemetry_even_if_it_is_switched_on():
    require_flower()
    program = (
        "import quorum_federated.flower, flwr.supercore.telemetry as telemetry;"
        "print(telemetry.FLWR_TELEMETRY_ENABLED)"
    )
    variables = flower_variables() | {"FLWR_TELEMETRY_ENABLED": "1"}
    assert subprocess.check_output([FLOWER_PYTHON, "-c", program], env=variables) == b"0\n"


@pytest.mark.release
@pytest.mark.parametrize(
    "strategy", [{"proximal": 0.1}, {"in_turn": True}], ids=["mean", "in_turn"]
)
def test_two_machines_end_with_the_weights_of_one_machine(keys, cohort, tmp_path, strategy):
    experiment = cohort.write_experiment(
        strategy={"name": "federated", "rounds": 2, **strategy},
        has_validation_fold=False,
        training_samples={"site": ["a", "b"]},
    )
    splits = read_table(cohort.splits, "splits")
    splits["site"] = ["a"] * 7 + ["b"] * 5
    splits["part"] = [f"fold{fold}" for fold in (0, 1, 2, 3, 4, 1, 2, 0, 1, 2, 3, 4)]
    splits.to_csv(tmp_path / "splits.csv", index=False)
    cohort.train(experiment, tmp_path / "simulated", splits=tmp_path / "splits.csv")

    address = free_address()
    # Outside fold 0, site a has six patients and site b four, with two nodules each.
    samples_by_site = {"a": 12, "b": 8}
    with contextlib.ExitStack() as stack:
        processes = [
            stack.enter_context(serving(keys, address, samples_by_site, tmp_path / "record.json"))
        ]
        for name in samples_by_site:
            # A machine is one site, whatever its scanners are called. The other machine's patients
            # are moved to the held-out fold 0, so that this one doesn't train on them.
            site_splits = splits.assign(site=SITE)
            site_splits.loc[splits["site"] != name, "part"] = "fold0"
            site_splits.to_csv(tmp_path / f"{name}.csv", index=False)
            site = running(
                JOIN_SITES,
                *("--experiment", experiment, "--splits", tmp_path / f"{name}.csv"),
                *("--shards", *cohort.shards, "--fold", 0, "--num-folds", NUM_FOLDS, "--seed", 0),
                *("--server", address, "--server-certificate", keys / "server.pem"),
                *("--certificate", keys / f"{name}.pem", "--sites", "a.pem=12", "b.pem=8"),
                *("--out-model", tmp_path / name / "model.pt"),
                *("--out-history", tmp_path / name / "history.csv"),
                *("--out-record", tmp_path / name / "record.json"),
            )
            processes.append(stack.enter_context(site))
        for process in reversed(processes):
            ended = outcome(process)
            assert ended.returncode == 0, ended.stderr

    simulated = weights_of(tmp_path / "simulated")
    for name in samples_by_site:
        torch.testing.assert_close(weights_of(tmp_path / name), simulated, rtol=0, atol=0)
    assert json.loads((tmp_path / "record.json").read_text())["left_out"] == {}


def serve_in_this_process(tmp_path, sites):
    serve_sites(
        address=free_address(),
        certificate=tmp_path / "server.pem",
        sites=sites,
        out_record=tmp_path / "record.json",
    )


@pytest.mark.parametrize("sites", [["a.pem"], ["a.pem=0"], ["a.pem=x"], ["a.pem=1", "b/a.pem=1"]])
def test_a_malformed_or_duplicate_site_is_an_input_error(tmp_path, sites):
    with pytest.raises(InputError, match=re.escape(f"--sites has {sites[-1]!r}")):
        serve_in_this_process(tmp_path, sites)


def test_without_flower_the_error_says_how_to_install_it(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "flwr", None)
    with pytest.raises(InputError, match="make env-federated"):
        serve_in_this_process(tmp_path, ["a.pem=1"])
