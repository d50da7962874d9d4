"""Lead a federated training of several machines."""

import functools
import json
import socket
import ssl
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TypeVar

import numpy as np

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG, progress
from quorum.core.provenance import step
from quorum.training.checkpoints import describe_differences
from quorum_federated.link import Link, tls_context
from quorum_federated.sites import WeightVector, next_weights
from quorum_federated.strategies.federated import FederatedConfig

HANDSHAKE_S = 10.0
# ASSUME: weights this many times longer than other sites' are a fault or an attack (choice).
MAX_NORM_RATIO = 10.0

_Result = TypeVar("_Result")


@step
def serve_sites(
    *, address: str, certificate: Path, sites: list[str], minutes: float = 60, out_record: Path
) -> None:
    """Lead a federated training of several machines: average their weights, round by round.

    Each site trains on its own samples, and their mean weights go to all, as in a training on one
    machine. No image leaves its site. The model is written by each site, not here. If the sites'
    experiments or numbers of samples differ from what was agreed, the training ends at all of them.
    A site that fails later, is late, or sends impossible weights is left out. A broken connection
    isn't repaired.

    Source: McMahan 2017 (arXiv 1602.05629).

    Args:
        address: `host:port` to listen at; every site runs join_sites with it as `--server`.
        certificate: The server's certificate (name.pem), with its key beside it (name.key). Every
            site has a copy of the certificate.
        sites: Every site's certificate and its agreed number of training samples, such as
            `north.pem=120 south.pem=80`. Nobody else can join.
        minutes: How long to wait for the sites to join, and for each round.
        out_record: JSON file to write: the seconds of each round, and why a site was left out.

    Raises:
        InputError: If a site doesn't join or differs from what was agreed, or no site is left.
    """
    counts = {}
    names_by_certificate = {}
    trusted = ""
    for site in sites:
        path, _, count = site.rpartition("=")
        name = Path(path).stem
        text = Path(path).read_text(encoding="utf-8")
        counts[name] = int(count)
        names_by_certificate[ssl.PEM_cert_to_DER_cert(text)] = name
        trusted += text
    context = tls_context(ssl.PROTOCOL_TLS_SERVER, certificate, trusted)

    host, _, port = address.rpartition(":")
    connected = _Sites(minutes * 60)
    try:
        with socket.create_server((host, int(port))) as listener:
            _welcome(listener, context, names_by_certificate, connected)
        durations_s = _lead(connected, counts)
    except Exception as error:
        for link in connected.links.values():
            link.end(error)
        raise
    rounds = [{"duration_s": duration_s} for duration_s in durations_s]
    record = {"num_samples": counts, "left_out": connected.left_out, "rounds": rounds}
    write_text(out_record, json.dumps(record, indent=1) + "\n")


class _Sites:
    """The connected sites by name, and why others were left out."""

    def __init__(self, limit_s: float) -> None:
        self.links: dict[str, Link] = {}
        self.left_out: dict[str, str] = {}
        self.limit_s = limit_s

    def each(self, names: Iterable[str], act: Callable[[Link], _Result]) -> dict[str, _Result]:
        """Return what `act` returns for each of these sites' links; leave out those that fail."""
        deadline_s = time.monotonic() + self.limit_s
        results = {}
        for name in [name for name in names if name in self.links]:
            link = self.links[name]
            link.connection.settimeout(max(0.001, deadline_s - time.monotonic()))
            try:
                results[name] = act(link)
            except InputError as error:
                self.leave_out(name, error)
        return results

    def leave_out(self, name: str, error: InputError) -> None:
        LOG.info("going on without %s: %s", name, error)
        self.links.pop(name).end(error)
        self.left_out[name] = str(error)

    def train(self, names: list[str], global_weights: WeightVector) -> dict[str, WeightVector]:
        """Return the weights of the sites that have trained from the global ones, by name."""
        self.each(names, lambda link: link.send({}, global_weights))
        trained = self.each(names, lambda link: link.receive().weights)
        norms = {name: float(np.linalg.norm(trained[name].astype(float))) for name in trained}
        median_norm = sorted([*norms.values(), 0.0])[len(norms) // 2]
        usual_norm = max(float(np.linalg.norm(global_weights)), median_norm)
        for name, norm in norms.items():
            # The comparison is also false if a number isn't finite.
            if len(trained[name]) != len(global_weights) or not norm <= MAX_NORM_RATIO * usual_norm:
                error = InputError(
                    f"{name} sent {len(trained.pop(name))} weights of length {norm:.3g}",
                    f"{len(global_weights)} finite ones, of a length like others' "
                    f"({usual_norm:.3g})",
                    "check its images",
                )
                self.leave_out(name, error)
        if not self.links:
            raise InputError("no site is left", "one that trains", "see the messages above")
        return trained


def _welcome(
    listener: socket.socket, context: ssl.SSLContext, names: Mapping[bytes, str], sites: _Sites
) -> None:
    """Wait for all sites; `names` has them by certificate."""
    deadline_s = time.monotonic() + sites.limit_s
    while missing := sorted({*names.values()} - {*sites.links}):
        listener.settimeout(max(0.001, deadline_s - time.monotonic()))
        try:
            connection, (host, *_) = listener.accept()
        except TimeoutError as error:
            raise InputError(
                f"{' and '.join(missing)} didn't join",
                "all of --sites",
                "start join_sites there, or raise --minutes",
            ) from error
        connection.settimeout(HANDSHAKE_S)
        try:
            connection = context.wrap_socket(connection, server_side=True)
            # A certificate that was signed with a site's own is no site.
            name = names[connection.getpeercert(binary_form=True) or b""]
        except (OSError, KeyError) as error:
            LOG.info("refused a stranger from %s (%s)", host, str(error) or type(error).__name__)
            connection.close()
            continue
        LOG.info("%s has joined from %s", name, host)
        sites.links[name] = Link(connection)


def _check_agreement(
    sites: _Sites, counts: Mapping[str, int]
) -> tuple[FederatedConfig, WeightVector]:
    """Return the strategy and the first weights, if all sites have what was agreed."""
    greetings = sites.each(counts, Link.receive)
    if failures := [*sites.left_out.values()]:
        raise InputError(f"a site has failed ({failures[0]})", "all of them", "start again")
    first_name, first = next(iter(greetings.items()))
    for name, greeting in greetings.items():
        num_samples = greeting.header.pop("num_samples", None)
        if num_samples != counts[name]:
            raise InputError(
                f"{name} has {num_samples} training samples",
                f"{counts[name]}, as agreed",
                "correct --sites of the server, or the site's data",
            )
        if differences := describe_differences(first.header, greeting.header):
            raise InputError(
                f"{first_name} and {name} train differently: {'; '.join(differences)[:500]}",
                "one experiment and seed",
                "give all sites the same",
            )
    strategy = FederatedConfig.parse(first.header["settings"]["strategy"], f"the site {first_name}")
    return strategy, first.weights


def _lead(sites: _Sites, counts: Mapping[str, int]) -> list[float]:
    """Do all rounds, and return the seconds of each."""
    strategy, weights = _check_agreement(sites, counts)
    for name in counts:
        sites.each([name], functools.partial(Link.send, header={"site": name, "counts": counts}))
    durations_s = []
    for _ in progress(range(strategy.rounds), "rounds"):
        started_s = time.monotonic()
        weights = next_weights(sites.train, weights, counts, in_turn=strategy.in_turn)
        durations_s.append(round(time.monotonic() - started_s, 3))
    sites.each(counts, lambda link: link.send({}, weights))
    return durations_s
