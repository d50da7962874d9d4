"""A TCP proxy with just enough HTTP to corrupt selected responses, for tests.

It forwards requests to a real server and passes each response (head, body) to a fault, which sends
anything it likes. A fault affects a given number of object requests, then the network works.
"""

import contextlib
import socket
import socketserver
import struct
import threading
import time

LISTING = "list-type="
BLOCK_BYTES = 1 << 16


class Request:
    """One request: its head as text, and whether it requests a listing."""

    def __init__(self, head: bytes):
        self.head = head
        self.path = head.split(b" ", 2)[1].decode() if b" " in head else ""
        self.is_listing = LISTING in self.path or "prefix=" in self.path


class Proxy(socketserver.ThreadingTCPServer):
    """The proxy; `fault(connection, request, response)` spoils some responses.

    Attributes:
        upstream: The host and port of the real server.
        num_hits: How many responses were spoiled since the last call of `spoil`.
        log: The paths that were requested since that call.
    """

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, upstream: tuple[str, int], port: int = 0):
        super().__init__(("127.0.0.1", port), Handler)
        self.upstream = upstream
        self.fault = None
        self.num_faults_left = 0
        self.on_listing = False
        self.num_hits = 0
        self.log = []
        self.lock = threading.Lock()

    def handle_error(self, request, client_address):
        """Ignore connections closed by a client or a fault."""

    def spoil(self, fault, *, times: int, listing: bool = False):
        """Apply a fault to the next responses to object requests, or to listings."""
        self.fault = fault
        self.num_faults_left = times
        self.on_listing = listing
        self.num_hits = 0
        self.log = []

    def next_fault(self, request: Request):
        """Return the fault for this request, or None, and count down."""
        with self.lock:
            self.log.append(request.path)
            if self.num_faults_left > 0 and request.is_listing == self.on_listing:
                self.num_faults_left -= 1
                self.num_hits += 1
                return self.fault
        return None


class Handler(socketserver.BaseRequestHandler):
    """One client's connection: one request, one response, closed."""

    def handle(self):
        head = read_head(self.request)
        if not head:
            return
        request = Request(head)
        fault = self.server.next_fault(request)
        with contextlib.suppress(OSError):
            response = forward(self.server.upstream, head)
            if fault is None:
                self.request.sendall(response)
            else:
                fault(self.request, request, response)


def read_head(connection) -> bytes:
    """Return a request up to its empty line."""
    data = b""
    while b"\r\n\r\n" not in data:
        block = connection.recv(BLOCK_BYTES)
        if not block:
            return b""
        data += block
    return data


def forward(upstream: tuple[str, int], head: bytes) -> bytes:
    """Return the server's complete response to a request without a body."""
    lines = [line for line in head.split(b"\r\n") if not line.lower().startswith(b"connection:")]
    # After the request line. The server then marks the response's end by closing the connection.
    lines.insert(1, b"Connection: close")
    with socket.create_connection(upstream, timeout=30) as stream:
        stream.sendall(b"\r\n".join(lines))
        data = b""
        while block := stream.recv(BLOCK_BYTES):
            data += block
    return data


def split(response: bytes) -> tuple[bytes, bytes]:
    """Return head (with its empty line) and body of a response."""
    head, _, body = response.partition(b"\r\n\r\n")
    return head + b"\r\n\r\n", body


def page(status: str, body: bytes, content_type: str = "application/xml") -> bytes:
    """Return a response of our own."""
    head = f"HTTP/1.1 {status}\r\nContent-Type: {content_type}\r\nContent-Length: {len(body)}\r\n"
    return f"{head}Connection: close\r\n\r\n".encode() + body


def with_body(response: bytes, body: bytes) -> bytes:
    """Return a response with another body and its length."""
    head, _ = split(response)
    lines = [
        line
        for line in head.rstrip().split(b"\r\n")
        if not line.lower().startswith((b"content-length:", b"content-range:"))
    ]
    return b"\r\n".join([*lines, b"Content-Length: %d" % len(body)]) + b"\r\n\r\n" + body


def status(code: str, name: str):
    """Return a fault that responds with an S3 error of that status."""

    def fault(connection, request, response):
        body = f"<Error><Code>{name}</Code><Message>spoilt</Message></Error>".encode()
        connection.sendall(page(code, body))

    return fault


def reset(share: float):
    """Return a fault that sends a share of the response, then resets the connection."""

    def fault(connection, request, response):
        connection.sendall(response[: int(len(response) * share)])
        # With lingering on (1) for 0 seconds, `close` sends a TCP reset.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()

    return fault


def close(share: float):
    """Return a fault that sends a share of the response, then closes the connection normally."""

    def fault(connection, request, response):
        connection.sendall(response[: int(len(response) * share)])

    return fault


def stall(share: float, seconds: float = 60.0):
    """Return a fault that sends a share of the response, then nothing for up to `seconds`."""

    def fault(connection, request, response):
        connection.sendall(response[: int(len(response) * share)])
        connection.settimeout(seconds)
        with contextlib.suppress(OSError):
            connection.recv(1)  # waits until the client hangs up, or the time is over

    return fault


def throttle(bytes_per_s: int):
    """Return a fault that sends the response slowly."""

    def fault(connection, request, response):
        step = max(1, bytes_per_s // 20)
        for start in range(0, len(response), step):
            connection.sendall(response[start : start + step])
            time.sleep(step / bytes_per_s)

    return fault


def slow_head(seconds: float):
    """Return a fault that waits before the response's first byte."""

    def fault(connection, request, response):
        time.sleep(seconds)
        connection.sendall(response)

    return fault


def change(alter):
    """Return a fault that sends the body as `alter` changes it, with the correct length."""

    def fault(connection, request, response):
        connection.sendall(with_body(response, alter(split(response)[1])))

    return fault


def wrong_length(extra: int):
    """Return a fault that states a length of the body that is `extra` bytes too long."""

    def fault(connection, request, response):
        head, body = split(response)
        stated = b"Content-Length: %d" % (len(body) + extra)
        lines = [
            stated if line.lower().startswith(b"content-length:") else line
            for line in head.rstrip().split(b"\r\n")
        ]
        connection.sendall(b"\r\n".join(lines) + b"\r\n\r\n" + body)

    return fault


def garbage(connection, request, response):
    """Respond with something other than HTTP."""
    connection.sendall(b"\x00\x01\x02 this is no HTTP\r\n\r\n" * 20)


def html(connection, request, response):
    """Respond with a web page, like a captive portal."""
    connection.sendall(page("200 OK", b"<html><body>Please log in</body></html>", "text/html"))


@contextlib.contextmanager
def proxy(endpoint: str, port: int = 0):
    """Run a proxy in front of a server; yield it and its endpoint URL."""
    host, _, number = endpoint.removeprefix("http://").partition(":")
    server = Proxy((host, int(number)), port)
    thread = threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True)
    thread.start()
    try:
        yield server, f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()
