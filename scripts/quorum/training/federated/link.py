"""Train as one site of several, whose server is scripts/serve_sites.py.

Both sides know each other by certificates that were exchanged beforehand. A message is a line of
JSON, then bytes:

    site    {"num_samples": 120, "seed": 0, "settings": {..}}, weights
    server  {"site": "north", "counts": {"north": 120, "south": 80}}
    server  {}, common weights          before each round, and after the last one
    site    {}, weights                 after each round
    either  {"error": [..]}             why it ends: the three parts of an InputError
"""

import contextlib
import json
import socket
import ssl
import time
from pathlib import Path

import numpy as np

from quorum.core.errors import InputError
from quorum.training.federated.sites import SiteRun, refuse_others, task_at
from quorum.training.fit import EXIT_TEMPORARY, choose_loading, open_stores, set_determinism
from quorum.training.loop import ToldToEnd
from quorum.training.processes import launch
from quorum.training.store import store_digest

MAX_LINE_BYTES, MAX_BYTES = 1 << 20, 1 << 30
# ASSUME: a site may start this long before its server (choice).
EARLY_S = 60
# Firewalls forget silent connections, and a machine that lost its power doesn't say so.
ALIVE = ((socket.TCP_KEEPIDLE, 60), (socket.TCP_KEEPINTVL, 60), (socket.TCP_KEEPCNT, 5))


class Link:
    """One end of an encrypted connection."""

    def __init__(self, connection: ssl.SSLSocket):
        self.connection, self.stream = connection, connection.makefile("rwb")
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ALIVE:
            connection.setsockopt(socket.IPPROTO_TCP, option, value)

    def send(self, told: dict, weights=()):
        """Send a message."""
        content = np.asarray(weights, "<f4").tobytes()
        head = json.dumps({**told, "size": len(content)}).encode()
        with self.ending_told():
            self.stream.write(head + b"\n" + content)
            self.stream.flush()

    def receive(self) -> tuple:
        """Return the next message; an InputError if the other side has ended."""
        with self.ending_told():
            told = json.loads(self.stream.readline(MAX_LINE_BYTES))
            content = self.stream.read(min(told.pop("size"), MAX_BYTES))
            if "error" not in told:
                return told, np.frombuffer(content, "<f4").copy()
        raise InputError(*map(str, told["error"]))

    @contextlib.contextmanager
    def ending_told(self):
        """Raise an InputError for whatever ends the connection."""
        try:
            yield
        except (OSError, ValueError, TypeError, LookupError, AttributeError) as error:
            raise InputError(
                f"the connection ended ({str(error) or type(error).__name__})",
                "one until the last round, between a server and sites that know each other",
                "see the messages on the other side, then start again",
            ) from error

    def end(self, error: Exception):
        """Tell the other side why this one ends."""
        parts = getattr(error, "args", ()), "a training without errors", "see the messages there"
        if isinstance(error, InputError):
            parts = error.what, error.expected, error.fix
        with contextlib.suppress(InputError):
            self.send({"error": [str(part) for part in parts]})
        self.connection.close()


def secure(side: int, certificate: str, trusted: str) -> ssl.SSLContext:
    """Return a context for a certificate (.pem, with .key beside it) that trusts only others."""
    context = ssl.SSLContext(side)
    context.check_hostname, context.verify_mode = False, ssl.CERT_REQUIRED
    context.load_verify_locations(cadata=trusted)
    context.load_cert_chain(certificate, Path(certificate).with_suffix(".key"))
    return context


def connect(address: str, certificate: str, server_certificate: str) -> Link:
    """Return a site's connection to the server."""
    host, _, port = address.rpartition(":")
    end = time.monotonic() + EARLY_S
    while True:
        try:
            trusted = Path(server_certificate).read_text()
            context = secure(ssl.PROTOCOL_TLS_CLIENT, certificate, trusted)
            return Link(context.wrap_socket(socket.create_connection((host, int(port)))))
        except (OSError, TypeError, ValueError) as error:
            if not isinstance(error, ConnectionRefusedError) or time.monotonic() > end:
                raise InputError(f"the server {address} can't be joined ({error})",
                                 "host:port of serve_sites, --certificate and --server-certificate",
                                 "correct these flags, or start the server") from error  # fmt: skip
            time.sleep(0.2)


def join_server(plan: dict, task, args, *, samples, parts: dict):
    """Train as one site of several; return the same as `quorum.training.fit.fit_network`."""
    settings = plan["settings"]
    refuse_others(settings)
    set_determinism(settings)
    fabric = launch()
    loading = choose_loading(task, args, samples=samples, parts=parts, device=fabric.device.type)
    stores = open_stores(task, args, samples=samples, parts=parts, loading=loading)
    link = connect(args.server, args.certificate, args.server_certificate)
    about = {"num_samples": len(stores[0]), "seed": args.seed, "settings": settings}
    try:
        link.send(about, SiteRun(task, args.seed, stores=stores, fabric=fabric).weights())
        told, _ = link.receive()
        own = task_at(task, told["site"], told["counts"])
        run = SiteRun(own, args.seed, stores=stores, fabric=fabric)
        for number in range(settings["federated"]["rounds"]):
            link.send({}, run.train_round(number, link.receive()[1]))
        found, notes = run.finish(link.receive()[1])
    except ToldToEnd:
        link.end(InputError("it was told to end", "a site that trains on", "start again"))
        return EXIT_TEMPORARY
    except Exception as error:
        link.end(error)
        raise
    return found, run.state.history, {**notes, "data_sha256": store_digest(*stores)}, None
