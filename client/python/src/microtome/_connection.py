"""HTTP/1.1 connections with pipelining, and the process's pool of idle ones.

`http.client` cannot pipeline, and takes about as long to parse a response as it takes to decode a tile.
"""

import functools
import socket
import ssl
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from . import _proxies, _saved_clusters
from ._errors import MicrotomeError, UnreachableError
from ._fork import ProcessLock, after_fork
from ._sockets import open_socket

# How OpenSSL's versions report a handshake that was answered in plain HTTP.
_ANSWERS_WITHOUT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
CONNECT_TIMEOUT_S = 5.0
READ_TIMEOUT_S = 30.0
BODY_LEN_MAX = 256 << 20
_PIECE_LEN = 1 << 20
_LINE_LEN_MAX = 16 << 10
_HEADERS_MAX = 200
_IDLE_PER_SERVER_MAX = 16
# Firewalls drop idle connections without notice, which would cost a read timeout.
_IDLE_S_MAX = 20.0


class StaleConnectionError(UnreachableError):
    """The server had closed a connection while it was in the pool. This says nothing about the server's health."""


class Head(NamedTuple):
    """A response's status, and its headers with names in lower case."""

    status: int
    headers: dict[bytes, bytes]

    def header(self, name: bytes) -> str:
        return self.headers.get(name, b"").decode("latin-1")


class Connection:
    """A connection to the server with the base URL `server`. Network failures are raised as `UnreachableError`."""

    def __init__(self, server: str, ca: str | None, *, probe_timeout: float | None = None) -> None:
        self.server, self.ca = server, ca
        self.idle_since: float | None = None
        self._is_reusable = True
        url = urlsplit(server)
        self._prefix, self._host = url.path, url.netloc
        context = _tls_context(ca) if url.scheme == "https" else None
        address = (url.hostname or "", url.port or (443 if context else 80))
        timeout = probe_timeout or CONNECT_TIMEOUT_S
        proxy = _proxies.proxy_for(url)
        self._proxy_advice = f" {_proxies.advice(proxy, address[0])}" if proxy else ""
        try:
            self._socket = _proxies.tunnel(proxy, address, timeout) if proxy else open_socket(address, timeout)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._socket.settimeout(probe_timeout or READ_TIMEOUT_S)
            if context:
                self._socket = context.wrap_socket(self._socket, server_hostname=url.hostname)
        except ssl.SSLCertVerificationError as error:
            remedy = "Set MICROTOME_CA or `ca` to its issuer: your organisation's CA, or 'microtome cluster ca'."
            if "mismatch" in error.verify_message:
                remedy = "Use one of its names, or have an administrator add this one to 'names' under [tls]."
            message = f"The certificate of {server} is invalid: {error.verify_message}. {remedy}"
            raise MicrotomeError(message + self._proxy_advice) from None
        except OSError as error:
            if isinstance(error, ssl.SSLError) and error.reason in _ANSWERS_WITHOUT_TLS:
                remedy = "Write http:// before its address, if you want no encryption."
                raise MicrotomeError(f"{server} does not use TLS. {remedy}{self._proxy_advice}") from None
            raise self._failure(error) from None
        self._reader = self._socket.makefile("rb", 1 << 16)

    def format_request(self, method: str, path: str, headers: Mapping[str, str]) -> bytes:
        """Returns a request's head. `path` must be percent-encoded."""
        lines = "".join([f"{name}: {value}\r\n" for name, value in headers.items()])
        return f"{method} {self._prefix}{path} HTTP/1.1\r\nHost: {self._host}\r\n{lines}\r\n".encode()

    def send(self, data: bytes) -> None:
        try:
            self._socket.sendall(data)
        except OSError as error:
            raise self._failure(error) from None

    def set_timeout(self, seconds: float) -> None:
        """Sets the longest silence, until the connection is released."""
        self._socket.settimeout(seconds)

    def read_head(self) -> Head:
        try:
            version, status = self._line().split(None, 2)[:2]
            if not version.startswith(b"HTTP/1."):
                raise ValueError
            head = Head(int(status), self._headers())
        except (OSError, ValueError) as error:
            raise self._failure(error) from None
        self.idle_since = None
        if version == b"HTTP/1.0" or head.headers.get(b"connection", b"").lower() == b"close":
            self._is_reusable = False
        return self.read_head() if head.status < 200 else head

    def body_pieces(self, head: Head) -> Iterator[bytes]:
        """Yields the body. Not for responses to HEAD."""
        try:
            if head.status in (204, 304):
                return
            if b"transfer-encoding" in head.headers:
                while length := int(self._line().partition(b";")[0], 16):
                    yield from self._exactly(length)
                    self._line()
                self._headers()
            elif b"content-length" in head.headers:
                yield from self._exactly(int(head.headers[b"content-length"]))
            else:
                self._is_reusable = False
                yield from iter(lambda: self._reader.read(_PIECE_LEN), b"")
        except (OSError, ValueError) as error:
            raise self._failure(error) from None

    def read_body(self, head: Head) -> bytes:
        pieces, length = [], 0
        for piece in self.body_pieces(head):
            pieces.append(piece)
            length += len(piece)
            if length > BODY_LEN_MAX:
                raise MicrotomeError(f"{self.server} sent over {BODY_LEN_MAX >> 20} MiB. Use `download` for files.")
        return b"".join(pieces)

    @property
    def is_reusable(self) -> bool:
        """False once the server has announced that it closes the connection."""
        return self._is_reusable

    def release(self) -> None:
        """Returns the connection to the pool. All responses must have been read."""
        if self._is_reusable:
            self.set_timeout(READ_TIMEOUT_S)
            self.idle_since = time.monotonic()
            with _pool_lock:
                idle = _pool.setdefault((self.server, self.ca), [])
                if len(idle) < _IDLE_PER_SERVER_MAX:
                    idle.append(self)
                    return
        self.close()

    def close(self) -> None:
        self._reader.close()
        self._socket.close()

    def _line(self) -> bytes:
        line = self._reader.readline(_LINE_LEN_MAX)
        if not line.endswith(b"\n"):
            raise ConnectionError("the response is incomplete")
        return line

    def _headers(self) -> dict[bytes, bytes]:
        headers: dict[bytes, bytes] = {}
        for _ in range(_HEADERS_MAX):
            name, colon, value = self._line().partition(b":")
            if not colon:
                return headers
            headers[name.lower()] = value.strip()
        raise ValueError

    def _exactly(self, length: int) -> Iterator[bytes]:
        while length > 0:
            piece = self._reader.read(min(length, _PIECE_LEN))
            if not piece:
                raise ConnectionError("the response is incomplete")
            length -= len(piece)
            yield piece

    def _failure(self, error: Exception) -> UnreachableError:
        cause = error.strerror or str(error) if isinstance(error, OSError) else "the response is not HTTP"
        is_stale = self.idle_since is not None and not isinstance(error, TimeoutError)
        kind = StaleConnectionError if is_stale else UnreachableError
        message = f"Cannot reach {self.server}: {cause}. Check the address, and that the server is running."
        return kind(message + self._proxy_advice)


_pool: dict[tuple[str, str | None], list[Connection]] = {}
_pool_lock = ProcessLock()


def connect(server: str, ca: str | None) -> Connection:
    """Returns an idle connection, or a new one. The caller releases or closes it."""
    with _pool_lock:
        idle = _pool.get((server, ca), [])
        while idle:
            connection = idle.pop()
            if time.monotonic() - (connection.idle_since or 0) < _IDLE_S_MAX:
                return connection
            connection.close()
    return Connection(server, ca)


def _close_inherited() -> None:
    # Closing sends nothing, also with TLS, so the parent's connections stay intact.
    while _pool:
        for connection in _pool.popitem()[1]:
            connection.close()


after_fork(_close_inherited)


@functools.cache
def _tls_context(ca: str | None) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=ca)
        # A saved authority must not keep the cluster from changing to certificates that the system trusts.
        if ca and Path(ca).parent == _saved_clusters.folder():
            context.load_default_certs()
        return context
    except OSError as error:
        remedy = "Use the file that 'microtome cluster ca' prints."
        raise MicrotomeError(f"Cannot load CA certificates from {ca}: {error.strerror}. {remedy}") from None
