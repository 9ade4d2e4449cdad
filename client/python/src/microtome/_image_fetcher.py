"""Fetches many images of one slide at once, from all nodes that hold it.

Requests are pipelined on several connections, so the nodes work while the caller decodes. No threads are needed.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from ._addresses import segment
from ._connection import Connection, Head, StaleConnectionError, connect
from ._errors import ApiError, MicrotomeError, UnreachableError, error_of_response
from ._retries import Retries, is_temporary
from ._slide_address import SlideAddress
from ._slide_source import Access, locate
from ._transport import REDIRECTS, REDIRECTS_MAX, Transport, common_headers, too_many_redirects

# A node handles the requests of one connection in turn.
_CONNECTIONS_PER_NODE = 4
# All requests are sent before any response is read, so they must fit in the socket's buffers.
_PIPELINE_DEPTH = 16
# How long a node is avoided after it has failed.
_AVOID_S = 30.0

# Shared by all slides, so that a dead node costs one timeout and not one for each slide.
_avoided_until: dict[str, float] = {}

# Called with the index of a path, and the response to it.
Receiver = Callable[[int, Head, bytes], None]


class ImageFetcher:
    def __init__(self, transport: Transport, address: SlideAddress, expected: str | None = None) -> None:
        self._transport, self._address = transport, address
        # The material behind a link. With it, the server refuses to answer from a file that replaced it.
        self.expected = expected
        # Replaced as a whole, so threads need no lock.
        self._access: Access | None = None

    def __reduce__(self) -> tuple[type["ImageFetcher"], tuple[Transport, SlideAddress, str | None]]:
        return ImageFetcher, (self._transport, self._address, self.expected)

    def get(self, path: str) -> bytes:
        bodies = []
        self.fetch([path], lambda index, head, body: bodies.append(body))
        return bodies[0]

    def fetch(self, paths: Sequence[str], receive: Receiver) -> None:
        """Calls `receive` once for each path, in any order."""
        if self.expected:
            paths = [f"{path}{'&' if '?' in path else '?'}material={segment(self.expected)}" for path in paths]
        pending = list(reversed(range(len(paths))))
        retries, failed, redirects, is_renewed = Retries(self._transport.timeout), set[str](), 0, False
        while pending:
            access = self._access = self._access or locate(self._transport, self._address)
            before = len(pending)
            attempt = _Round(self._transport, paths, receive, common_headers(access.token))
            attempt.run(pending, _usable(access.nodes, failed))
            if len(pending) < before:
                retries.reset()
                redirects, is_renewed = 0, False

            for node, error in attempt.errors.items():
                if is_temporary(error):
                    failed.add(node)
                    _avoided_until[node] = time.monotonic() + _AVOID_S
            if rejections := [error for error in attempt.errors.values() if not is_temporary(error)]:
                if is_renewed or not access.token or not _concerns_token(rejections[0]):
                    raise rejections[0]
                self._access, is_renewed = None, True
            elif attempt.redirects:
                nodes = [node for node in access.nodes if node not in attempt.redirects] + attempt.targets
                self._access = replace(access, nodes=tuple(dict.fromkeys(nodes)))
                redirects += 1
                if redirects > REDIRECTS_MAX:
                    retries.wait(too_many_redirects(nodes[0]))
            elif attempt.errors and failed.issuperset(access.nodes):
                self._access = None
                failed.clear()
                retries.wait(attempt.errors.popitem()[1])


def _failure(node: str, way: str, status: int, body: bytes) -> MicrotomeError:
    """Callers get the same error for a dead node, whether or not the relay was tried too."""
    error = error_of_response(way, status, body)
    if way != node and error.code in ("unavailable", "no_leader"):
        return UnreachableError(f"Cannot reach {node}, nor through the relay. {error}")
    return error


def _concerns_token(error: MicrotomeError) -> bool:
    return isinstance(error, ApiError) and error.status in (401, 403)


def _usable(nodes: Sequence[str], failed: set[str]) -> list[str]:
    """Returns the best nodes in random order, so that single requests are spread too."""
    now = time.monotonic()
    untried = [node for node in nodes if node not in failed] or list(nodes)
    usable = [node for node in untried if _avoided_until.get(node, 0) <= now] or untried
    # The global generator belongs to the caller, who may have seeded it.
    start = time.monotonic_ns() // 1000 % len(usable)
    return usable[start:] + usable[:start]


class _Round:
    """Sends as many requests as the connections take, and reads their responses."""

    def __init__(self, transport: Transport, paths: Sequence[str], receive: Receiver, headers: dict[str, str]) -> None:
        self._transport = transport
        self._paths, self._receive, self._headers = paths, receive, headers
        self.errors: dict[str, MicrotomeError] = {}
        self.redirects: set[str] = set()
        self.targets: list[str] = []

    def run(self, pending: list[int], nodes: list[str]) -> None:
        """Removes the requests that succeed from `pending`."""
        count = min(len(pending), len(nodes) * _CONNECTIONS_PER_NODE)
        batch = [pending.pop() for _ in range(min(len(pending), count * _PIPELINE_DEPTH))]
        unanswered = set(batch)
        sent: list[tuple[str, Connection, list[int]]] = []
        try:
            for number in range(count):
                node, indices = nodes[number % len(nodes)], batch[number::count]
                if node not in self.errors and (connection := self._send(node, indices)):
                    sent.append((node, connection, indices))
            while sent:
                node, connection, indices = sent[0]
                is_finished = self._read(node, connection, indices, unanswered)
                del sent[0]
                connection.release() if is_finished else connection.close()
        finally:
            for _, connection, _ in sent:
                connection.close()
        pending.extend(unanswered)

    def _send(self, node: str, indices: list[int]) -> Connection | None:
        connection = None
        try:
            connection = connect(self._transport.way_to(node), self._transport.ca)
            requests = [connection.format_request("GET", self._paths[index], self._headers) for index in indices]
            connection.send(b"".join(requests))
        except UnreachableError as error:
            if connection:
                connection.close()
            self._note(node, error)
            return None
        return connection

    def _read(self, node: str, connection: Connection, indices: list[int], unanswered: set[int]) -> bool:
        """Returns whether all responses were read."""
        for index in indices:
            if not connection.is_reusable or isinstance(self.errors.get(node), UnreachableError):
                return False
            try:
                head = connection.read_head()
                body = connection.read_body(head)
            except UnreachableError as error:
                self._note(node, error)
                return False
            if head.status == 200:
                self._receive(index, head, body)
                unanswered.remove(index)
            elif head.status in REDIRECTS:
                self._transport.note_response(connection.server, head)
                self.redirects.add(node)
                self.targets.append(self._transport.follow_redirect(node, self._paths[index], head))
            else:
                self._note(node, _failure(node, connection.server, head.status, body))
        return True

    def _note(self, node: str, error: MicrotomeError) -> None:
        if not isinstance(error, StaleConnectionError):
            self.errors[node] = error
            self._transport.forget_way(node)
