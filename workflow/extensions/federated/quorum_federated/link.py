"""The encrypted connection between a site (join_sites) and the server (serve_sites).

Both sides know each other by certificates that were exchanged beforehand. A message is a line of
JSON, then bytes:

    site    {"num_samples": 120, "seed": 0, "settings": {..}}, weights
    server  {"site": "north", "counts": {"north": 120, "south": 80}}
    server  {}, global weights          before each round, and after the last one
    site    {}, weights                 after each round
    either  {"error": [..]}             why it ends: the three parts of an InputError
"""

import contextlib
import json
import socket
import ssl
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.errors import InputError
from quorum_federated.sites import WeightVector

MAX_LINE_BYTES = 1 << 20
MAX_BYTES = 1 << 30
# ASSUME: a site may start this long before its server (choice).
EARLY_S = 60
# Firewalls forget silent connections, and a machine that lost its power doesn't say so.
_KEEP_ALIVE = ((socket.TCP_KEEPIDLE, 60), (socket.TCP_KEEPINTVL, 60), (socket.TCP_KEEPCNT, 5))


class Message(NamedTuple):
    """What one side sends the other."""

    header: dict[str, Any]
    weights: WeightVector


class Link:
    """One end of an encrypted connection."""

    def __init__(self, connection: ssl.SSLSocket) -> None:
        self.connection = connection
        self.stream = connection.makefile("rwb")
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in _KEEP_ALIVE:
            connection.setsockopt(socket.IPPROTO_TCP, option, value)

    def send(self, header: Mapping[str, object], weights: ArrayLike = ()) -> None:
        """Send a message."""
        content = np.asarray(weights, "<f4").tobytes()
        line = json.dumps({**header, "size": len(content)}).encode()
        with _explaining_lost_connection():
            self.stream.write(line + b"\n" + content)
            self.stream.flush()

    def receive(self) -> Message:
        """Return the next message; an InputError if the other side has ended."""
        with _explaining_lost_connection():
            header = json.loads(self.stream.readline(MAX_LINE_BYTES))
            content = self.stream.read(min(header.pop("size"), MAX_BYTES))
            if "error" not in header:
                return Message(header, np.frombuffer(content, "<f4").copy())
        raise InputError(*map(str, header["error"]))

    def end(self, error: Exception) -> None:
        """Tell the other side why this one ends."""
        parts = [str(error.args), "a training without errors", "see the messages there"]
        if isinstance(error, InputError):
            parts = [error.what, error.expected, error.fix]
        with contextlib.suppress(InputError):
            self.send({"error": parts})
        self.connection.close()


def tls_context(side: int, certificate: Path, trusted: str) -> ssl.SSLContext:
    """Return a context for a certificate (.pem, with .key beside it) that trusts only others."""
    context = ssl.SSLContext(side)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(cadata=trusted)
    context.load_cert_chain(certificate, certificate.with_suffix(".key"))
    return context


def connect(address: str, certificate: Path, server_certificate: Path) -> Link:
    """Return a site's connection to the server."""
    host, _, port = address.rpartition(":")
    deadline_s = time.monotonic() + EARLY_S
    while True:
        try:
            trusted = server_certificate.read_text(encoding="utf-8")
            context = tls_context(ssl.PROTOCOL_TLS_CLIENT, certificate, trusted)
            return Link(context.wrap_socket(socket.create_connection((host, int(port)))))
        except (OSError, TypeError, ValueError) as error:
            if not isinstance(error, ConnectionRefusedError) or time.monotonic() > deadline_s:
                raise InputError(
                    f"the server {address} can't be joined ({error})",
                    "host:port of serve_sites, --certificate and --server-certificate",
                    "correct these flags, or start the server",
                ) from error
            time.sleep(0.2)


@contextlib.contextmanager
def _explaining_lost_connection() -> Iterator[None]:
    try:
        yield
    except (OSError, ValueError, TypeError, LookupError, AttributeError) as error:
        raise InputError(
            f"the connection ended ({str(error) or type(error).__name__})",
            "one until the last round, between a server and sites that know each other",
            "see the messages on the other side, then start again",
        ) from error
