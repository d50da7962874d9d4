"""A local server with the NBIA REST API's calls that Quorum uses, for tests."""

import contextlib
import hashlib
import io
import json
import threading
import time
import zipfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlparse


class Archive(ThreadingHTTPServer):
    """Series by UID, each a dict of file names and bytes; `fault` changes a response's zip.

    `fault(body, uid)` returns bytes to send, or an HTTP status as a number; `stall_s` is how
    long the server pauses in the middle of a response.
    """

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.series = {}
        self.fault = None
        self.num_faults_left = 0
        self.stall_s = 0.0
        self.log = []

    @property
    def endpoint(self) -> str:
        return f"http://127.0.0.1:{self.server_address[1]}/nbia-api/services/v4"

    def spoil(self, fault, times: int = 1, stall_s: float = 0.0):
        self.fault = fault
        self.num_faults_left = times
        self.stall_s = stall_s

    def handle_error(self, request, client_address):
        """Ignore connections closed by a client."""


class Handler(BaseHTTPRequestHandler):
    """Answers `getSeries` and `getImageWithMD5Hash`."""

    def do_GET(self):
        address = urlparse(self.path)
        uid = parse_qs(address.query).get("SeriesInstanceUID", [""])[0]
        self.server.log.append((address.path.rsplit("/", 1)[-1], uid))
        files = self.server.series.get(uid)
        if address.path.endswith("/getSeries"):
            known = [] if files is None else [{"SeriesInstanceUID": uid, "ImageCount": len(files)}]
            return self.respond(json.dumps(known).encode(), "application/json")
        if not address.path.endswith("/getImageWithMD5Hash") or files is None:
            return self.send_error(404)
        body = make_zip(files)
        if self.server.fault is not None and self.server.num_faults_left > 0:
            self.server.num_faults_left -= 1
            body = self.server.fault(body, uid)
            if isinstance(body, int):
                return self.send_error(body)
        return self.respond(body, "application/zip")

    def respond(self, body: bytes, content_type: str):
        """Send a response. If `stall_s` is set, one zip stalls halfway, and is never finished."""
        content_type = "text/html" if body.startswith(b"<html") else content_type
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.end_headers()
        if self.server.stall_s and content_type == "application/zip":
            self.wfile.write(body[: len(body) // 2])
            self.wfile.flush()
            wait_s = self.server.stall_s
            self.server.stall_s = 0.0
            time.sleep(wait_s)
            return
        self.wfile.write(body)

    def log_message(self, *args):
        """Log nothing."""


def make_zip(
    files: dict[str, bytes], *, hashes: dict[str, str] | None = None, compression=zipfile.ZIP_STORED
) -> bytes:
    """Return a zip like the archive's: images, a licence, and md5hashes.csv.

    `hashes` are listed in place of the true MD5s, by file name.
    """
    stream = io.BytesIO()
    rows = ["fileName,MD5Hash"]
    with zipfile.ZipFile(stream, "w", compression) as content:
        content.writestr("LICENSE", "Creative Commons Attribution 3.0")
        for name, data in files.items():
            content.writestr(name, data)
            digest = hashlib.md5(data, usedforsecurity=False).hexdigest()
            rows.append(f"{name},{(hashes or {}).get(name, digest)}")
        content.writestr("md5hashes.csv", "\n".join(rows) + "\n")
    return stream.getvalue()


@contextlib.contextmanager
def archive():
    """Run the server; yield it."""
    server = Archive()
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    try:
        yield server
    finally:
        server.shutdown()
        server.server_close()
