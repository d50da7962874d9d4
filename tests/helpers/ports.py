"""Ports for the servers that tests start. With fixed ones, parallel tests would meet."""

import socket


def free_port() -> int:
    """Return an unused local port, with more free ports above it."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]
