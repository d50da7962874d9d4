"""The HTTP client of all downloads, and of `quorum doctor`."""

import contextlib
import functools
import re
import ssl
import time
from collections.abc import Callable, Iterator, Mapping
from http import HTTPStatus
from pathlib import Path
from typing import Any, TypeAlias

import requests
import tenacity
import truststore
import urllib3
from requests.adapters import HTTPAdapter

from quorum import __version__
from quorum.core.logs import LOG

Query: TypeAlias = Mapping[str, str]

# Zenodo has refused the default user agent of requests (fatiando/pooch#502).
_HEADERS = {"User-Agent": f"quorum/{__version__}", "Accept-Encoding": "identity"}
_BLOCK_BYTES = 1 << 20
# S3 names the reason of an error at the start of its response.
_S3_ERROR_CODE = re.compile(rb"<Code>(\w+)</Code>")
_ERROR_BODY_BYTES = 2000
_TEMPORARY_STATUSES = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)

# The pause before another attempt doubles each time. Nine attempts take two to four minutes.
_FIRST_PAUSE_S = 0.5
_LONGEST_PAUSE_S = 60.0
_NUM_ATTEMPTS = 9
# GitHub counts requests by the hour. A server that asks for more patience isn't waited for.
_LONGEST_RETRY_AFTER_S = 3600


class TransferError(Exception):
    """A failed transfer; its text is the reason."""


class TemporaryError(TransferError):
    """The server is busy, or the connection broke: the same request may succeed later."""


class HttpClient:
    """Persistent HTTP connections for several threads. Failures raise a `TransferError`.

    It trusts the system's certificates, which include those of a hospital's proxy. A temporary
    failure is retried after a pause that is logged, and is at least as long as the server's
    `Retry-After`. A server that has never been reached isn't retried, so being offline costs no
    time.

    Args:
        stall_s: A transfer is aborted after this long without a byte.
        workers: The number of connections to keep.
        attempts: How often a request is tried. With 1, the caller can retry by `retrying`.
    """

    def __init__(self, stall_s: float, workers: int = 4, attempts: int = _NUM_ATTEMPTS) -> None:
        self._stall_s = stall_s
        self._attempts = attempts
        self._has_reached_server = False
        # The end of the server's Retry-After, on the clock of `time.monotonic`, and its answer.
        self._blocked_until_s = 0.0
        self._blocking_answer = ""
        self._session = requests.Session()
        self._session.headers.update(_HEADERS)
        self._session.mount("http://", HTTPAdapter(pool_maxsize=workers))
        self._session.mount("https://", _SystemTrustAdapter(pool_maxsize=workers))

    def read(self, url: str, *, limit: int, query: Query | None = None) -> bytes:
        """Return the content of a URL, which may have at most `limit` bytes."""
        return self._transfer(url, query, lambda response: b"".join(_blocks(response, limit)))

    def read_start(self, url: str, num_bytes: int) -> bytes:
        """Return the first bytes of a URL's content, without downloading the rest."""
        return self._transfer(url, None, lambda response: _first_bytes(response, num_bytes))

    def fetch(self, url: str, path: Path, *, limit: int, query: Query | None = None) -> None:
        """Write the content of a URL to a file, like `read`; an incomplete file is removed."""

        def write(response: requests.Response) -> None:
            with open(path, "wb") as stream:
                stream.writelines(_blocks(response, limit))

        try:
            self._transfer(url, query, write)
        except BaseException:
            path.unlink(missing_ok=True)
            raise

    def retrying(self, attempts: int, subject: str) -> tenacity.Retrying:
        """Return a policy that retries after a `TemporaryError`, and raises the last one.

        Each pause is logged with the subject, such as `a download`.
        """

        def log_pause(state: tenacity.RetryCallState) -> None:
            assert state.outcome is not None
            message = "warning: %s is held up (%s); trying again in %.1f s"
            LOG.warning(message, subject, state.outcome.exception(), state.upcoming_sleep)

        # The pauses are random, so that parallel jobs don't all retry at once.
        shortest = tenacity.wait_exponential(_FIRST_PAUSE_S, _LONGEST_PAUSE_S)
        backoff = shortest + tenacity.wait_random_exponential(_FIRST_PAUSE_S, _LONGEST_PAUSE_S)
        return tenacity.Retrying(
            retry=tenacity.retry_if_exception_type(TemporaryError),
            stop=tenacity.stop_after_attempt(attempts),
            wait=lambda state: max(backoff(state), self._blocked_until_s - time.monotonic()),
            before_sleep=log_pause,
            sleep=time.sleep,
            reraise=True,
        )

    def _transfer[ResultT](
        self, url: str, query: Query | None, consume: Callable[[requests.Response], ResultT]
    ) -> ResultT:
        """Return what `consume` makes of a URL's response, retrying after temporary failures."""

        def attempt() -> ResultT:
            with self._get(url, query) as response:
                return consume(response)

        return self.retrying(self._attempts, "a download")(attempt)

    @contextlib.contextmanager
    def _get(self, url: str, query: Query | None) -> Iterator[requests.Response]:
        """Open a URL for streaming. Any failure, also while it is read, raises a TransferError."""
        if time.monotonic() < self._blocked_until_s:
            # Another thread's request was told to wait, which holds for this one too.
            raise TemporaryError(self._blocking_answer)
        try:
            with self._session.get(url, params=query, stream=True, timeout=self._stall_s) as answer:
                self._has_reached_server = True
                if answer.status_code != HTTPStatus.OK:
                    raise self._refusal(url, answer)
                yield answer
        except requests.RequestException as error:
            message = f"{url} failed ({_root_cause(error)})"
            if self._has_reached_server or _had_connected(error):
                raise TemporaryError(message) from error
            raise TransferError(message) from error

    def _refusal(self, url: str, response: requests.Response) -> TransferError:
        """Return the error for a refused request, and note how long the server wants to be left."""
        status = response.status_code
        message = f"{url} answered {status} {_refusal_reason(response)}"
        if status in (HTTPStatus.NOT_FOUND, HTTPStatus.GONE):
            return TransferError(message)
        wait_s = _retry_after_s(response)
        if wait_s > _LONGEST_RETRY_AFTER_S:
            return TransferError(f"{message}, and the server asks to wait for more than an hour")
        if wait_s:
            self._blocking_answer = message
            self._blocked_until_s = max(self._blocked_until_s, time.monotonic() + wait_s)
        if wait_s or status in _TEMPORARY_STATUSES or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            return TemporaryError(message)
        return TransferError(message)


class _SystemTrustAdapter(HTTPAdapter):
    """Trusts the system's store, besides the certificates that requests brings or is given."""

    @functools.cached_property
    def _context(self) -> ssl.SSLContext:
        return truststore.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    def build_connection_pool_key_attributes(self, *args: Any, **kwargs: Any) -> Any:
        """Return a connection's host and TLS options. This is requests' hook for a context."""
        host, options = super().build_connection_pool_key_attributes(*args, **kwargs)
        return host, {**options, "ssl_context": self._context}


def _blocks(response: requests.Response, limit: int) -> Iterator[bytes]:
    """Yield a response's content in blocks. Raises a TransferError after `limit` bytes."""
    num_bytes = 0
    for block in response.iter_content(_BLOCK_BYTES):
        num_bytes += len(block)
        if num_bytes > limit:
            raise TransferError(
                f"{response.url} sends more than the {limit} bytes that Quorum accepts for this "
                "file"
            )
        yield block


def _first_bytes(response: requests.Response, num_bytes: int) -> bytes:
    """Return the start of a response's content, which a server may send in several chunks."""
    start = b""
    for block in response.iter_content(num_bytes):
        start += block
        if len(start) >= num_bytes:
            break
    return start[:num_bytes]


def _retry_after_s(response: requests.Response) -> float:
    """Return the header Retry-After, which is seconds or a date [s]; 0 if missing or invalid."""
    try:
        return urllib3.Retry().parse_retry_after(response.headers.get("Retry-After", "0"))
    except urllib3.exceptions.InvalidHeader, ValueError, OverflowError:
        return 0


def _had_connected(error: requests.RequestException) -> bool:
    """Return whether a request failed on an open connection, and not while it was opened."""
    causes = (urllib3.exceptions.ProtocolError, urllib3.exceptions.ReadTimeoutError)
    return isinstance(error.__context__, causes)


def _refusal_reason(response: requests.Response) -> str:
    """Return why a request was refused: S3's error code, like NoSuchKey, or else HTTP's phrase."""
    code = _S3_ERROR_CODE.search(_first_bytes(response, _ERROR_BODY_BYTES))
    return code[1].decode() if code else response.reason


def _root_cause(error: BaseException) -> str:
    """Return the message of the first exception in a chain, on one short line."""
    while error.__context__ is not None:
        error = error.__context__
    return " ".join(str(error).split())[:200] or type(error).__name__
