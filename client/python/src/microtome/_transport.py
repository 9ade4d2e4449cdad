"""Sends single requests to a cluster, with redirects, failover and retries."""

import json
import os
import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, Protocol
from urllib.parse import urlencode

from . import _saved_clusters, _ways
from ._addresses import foreign_redirect, is_in_clear, named_server, redirect_target
from ._connection import READ_TIMEOUT_S, Connection, Head, StaleConnectionError, connect
from ._errors import ApiError, MicrotomeError, UnreachableError, error_of_response
from ._retries import Retries, is_temporary
from ._user_values import to_json

REDIRECTS = (307, 308)
REDIRECTS_MAX = 5
DEFAULT_TIMEOUT_S = 30.0
_PAGE_LEN = 500

Json = dict[str, Any]


class Credentials(Protocol):
    def token(self, transport: "Transport") -> str | None:
        """Returns the token for the next request."""

    def renew(self, transport: "Transport", expired: str) -> bool:
        """Replaces a token that has expired. Returns whether there is another one to try."""

    def authority(self) -> str | None:
        """Returns the file with the certificate authority that was saved with them."""


@dataclass(frozen=True)
class Request:
    """A request that is safe to repeat."""

    method: str
    path: str = field(repr=False)
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    # Called for each attempt. `headers` must contain the length.
    body: Callable[[], Iterable[bytes]] | None = None
    # Takes the body of a successful response piece by piece.
    sink: Callable[[Head, Iterator[bytes]], None] | None = None
    response_timeout: float = READ_TIMEOUT_S


class Response(NamedTuple):
    server: str
    head: Head
    body: bytes

    def json(self) -> Json:
        try:
            document: Json = json.loads(self.body)
        except ValueError:
            raise MicrotomeError(f"{self.server} did not return JSON. Check that it is a Microtome server.") from None
        return document


def common_headers(token: str | None) -> dict[str, str]:
    # This client chooses its way to the nodes itself.
    headers = {"Microtome-Addresses": "direct"}
    if token:
        headers["Authorization"] = f"Bearer {token}"
    return headers


def default_ca() -> str | None:
    return os.environ.get("MICROTOME_CA") or None


def with_query(path: str, query: Mapping[str, Any]) -> str:
    """Leaves out the parameters that are None, and repeats those that are lists."""
    text = urlencode({name: value for name, value in query.items() if value is not None}, doseq=True)
    return f"{path}?{text}" if text else path


@dataclass
class Transport:
    """A cluster's addresses and the caller's credentials. It holds no connections, so it can be pickled."""

    servers: Sequence[str]
    credentials: Credentials | None
    ca: str | None
    timeout: float
    _preferred: str = ""
    # The coordinator that has answered last.
    _relay: str = ""
    # The other coordinators that the command line has saved.
    _stand_ins: Sequence[str] = ()

    def __post_init__(self) -> None:
        self.ca = self.ca or _saved_clusters.authority(self.servers)
        if self.credentials and not self.ca:
            self.ca = self.credentials.authority()
        saved = _saved_clusters.addresses(self.servers, "coordinators")
        self._stand_ins = [server for server in saved if server not in self.servers]

    @property
    def all_servers(self) -> list[str]:
        return [*self.servers, *self._stand_ins]

    def way_to(self, server: str) -> str:
        """Returns the base URL at which this computer reaches a server that the cluster has named."""
        if not self._relay or server in self.all_servers:
            return self._not_in_clear(server)
        return _ways.way_to(server, self._relay, self.ca)

    def _not_in_clear(self, server: str) -> str:
        """Other machines are called without TLS only if the user has written such an address. Loopback is none."""
        if is_in_clear(server) and not any(map(is_in_clear, self.servers)):
            return server.replace("http", "https", 1)
        return server

    def encrypted(self, url: str) -> str:
        """Keeps TLS for a node whose `public_url` lacks it. If the node has none, the relay takes over."""
        if self._relay.startswith("https:") and url.startswith("http:"):
            return url.replace("http", "https", 1)
        return url

    def node_url(self, url: str) -> str:
        """Checks the address of a node that the cluster has named."""
        return named_server(self.servers[0], self.encrypted(url))

    def follow_redirect(self, source: str, path: str, head: Head) -> str:
        """Returns the server that gets the request, and so the token, after a redirect."""
        target = redirect_target(source, path, self.encrypted(head.header(b"location")))
        # Only the cluster can say which other servers are its own. A sign-on proxy can keep the path too.
        known = [source, source.replace("http:", "https:", 1), *self.all_servers]
        if target not in known and not _is_from_cluster(head):
            raise foreign_redirect(source, target)
        return target

    def forget_way(self, server: str) -> None:
        _ways.forget(server, self._relay)

    def note_response(self, server: str, head: Head) -> None:
        if server != self._relay and b"microtome-relay" in head.headers and server in self.all_servers:
            self._relay = server

    @property
    def preferred_server(self) -> str:
        """The server that responded last."""
        return self._preferred or self.servers[0]

    def token(self) -> str | None:
        return self.credentials.token(self) if self.credentials else None

    def anonymous(self) -> "Transport":
        return replace(self, credentials=None)

    def get(self, path: str, **query: Any) -> Json:
        return self.send(Request("GET", with_query(path, query))).json()

    def post(self, path: str, fields: Mapping[str, Any]) -> Json:
        """Leaves out the fields that are None, so that the server takes its defaults."""
        body = to_json({name: value for name, value in fields.items() if value is not None}).encode()
        headers = {"Content-Type": "application/json", "Content-Length": str(len(body))}
        headers["Idempotency-Key"] = secrets.token_hex(16)
        return self.send(Request("POST", path, headers, lambda: [body])).json()

    def items(self, path: str, **query: Any) -> Iterator[Json]:
        """Yields the entries of all pages of a list."""
        cursor = None
        while True:
            page = self.get(path, **query, limit=_PAGE_LEN, cursor=cursor)
            yield from page["items"]
            if not (cursor := page.get("next_cursor")):
                return

    def send(self, request: Request) -> Response:
        """Tries all servers, beginning with the last one that responded, until the timeout."""
        retries = Retries(self.timeout)
        while True:
            errors = []
            for server in sorted(self.all_servers, key=lambda server: server != self._preferred):
                try:
                    response = self.send_to(server, request)
                except MicrotomeError as error:
                    is_aside = server in self._stand_ins and not isinstance(error, ApiError)
                    if not is_temporary(error) and not is_aside:
                        raise
                    errors.append(error)
                else:
                    self._preferred = server
                    return response
            # A server's own reason says more than a failed connection to another.
            retries.wait(next((error for error in errors if isinstance(error, ApiError)), errors[0]))

    def send_to(self, server: str, request: Request) -> Response:
        """Makes one attempt at one server, and follows its redirects."""
        token = self.token()
        try:
            return self._follow(server, request, token)
        except ApiError as error:
            if not (error.status == 401 and token and self.credentials and self.credentials.renew(self, token)):
                raise
        return self._follow(server, request, self.token())

    def _follow(self, server: str, request: Request, token: str | None) -> Response:
        for _ in range(REDIRECTS_MAX + 1):
            if _ways.is_node_route(request.path):
                server = self.way_to(server)
            server = self._not_in_clear(server)
            try:
                response = self._exchange(server, request, token)
            except UnreachableError:
                self.forget_way(server)
                raise
            self.note_response(server, response.head)
            if response.head.status < 300:
                return response
            if response.head.status not in REDIRECTS:
                raise error_of_response(server, response.head.status, response.body)
            server = self.follow_redirect(server, request.path, response.head)
        raise too_many_redirects(server)

    def _exchange(self, server: str, request: Request, token: str | None) -> Response:
        while True:
            connection = connect(server, self.ca)
            try:
                response = _exchange_on(connection, request, token)
            except BaseException as error:
                connection.close()
                if not isinstance(error, StaleConnectionError):
                    raise
            else:
                connection.release()
                return response


def too_many_redirects(server: str) -> UnreachableError:
    return UnreachableError(f"{server} and other servers redirect to each other. Check 'microtome status'.")


def _is_from_cluster(head: Head) -> bool:
    # Every response of the cluster has it, also a stored HTML file.
    return "microtome" in head.header(b"access-control-expose-headers")


def _refuse_foreign_answer(server: str, head: Head) -> None:
    """The status of a sign-on page must not be taken for the cluster's."""
    if _is_from_cluster(head):
        return
    remedy = "Use an address that leads to a Microtome server."
    if head.status in (301, 302, 303):
        target = head.header(b"location").partition("?")[0]
        raise ApiError(f"{server} redirects to {target}. {remedy}", head.status)
    is_page = head.header(b"content-type").lower().startswith("text/html") and not head.header(b"content-disposition")
    if head.status < 300 and is_page:
        raise MicrotomeError(f"{server} sent a web page that is not from Microtome, such as a sign-on page. {remedy}")


def _exchange_on(connection: Connection, request: Request, token: str | None) -> Response:
    connection.send(
        connection.format_request(request.method, request.path, {**request.headers, **common_headers(token)})
    )
    try:
        for piece in request.body() if request.body else ():
            connection.send(piece)
    except UnreachableError:
        # A server may reject a request, and close the connection, before it has read the body.
        connection.set_timeout(1)
    else:
        connection.set_timeout(request.response_timeout)
    head = connection.read_head()
    _refuse_foreign_answer(connection.server, head)
    if request.sink and head.status < 300:
        request.sink(head, connection.body_pieces(head))
        return Response(connection.server, head, b"")
    return Response(connection.server, head, b"" if request.method == "HEAD" else connection.read_body(head))
