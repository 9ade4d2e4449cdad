"""Whether a node is reached directly, or through a coordinator's relay. It is tried without a token first."""

import math
import re
import time
from contextlib import closing, suppress
from urllib.parse import urlencode

from ._addresses import is_in_clear, is_loopback
from ._connection import Connection
from ._errors import MicrotomeError
from ._files import user_folder, write_private
from ._saved_clusters import file_name

_PROBE_TIMEOUT_S = 2.0
# How long the relay is kept if the direct way was slow to fail, also by other processes.
_KEEP_DETOUR_S = 600.0
_RETRY_AFTER_S = 5.0
_MARK_LEN_MAX = 256
_NODE_ROUTE = re.compile(r"/(tiles|regions|t)/.+|/v1/uploads/[^/]+|/v1/materials/[^/]+/(file|slide|icc|associated).*")

# By node and coordinator: whether the way is direct, and until when that counts.
_ways: dict[tuple[str, str], tuple[bool, float]] = {}
# By coordinator. After one silent node the others are tried later, so that no call waits for them all.
_no_probes_until: dict[str, float] = {}


def is_node_route(path: str) -> bool:
    return bool(_NODE_ROUTE.fullmatch(path.partition("?")[0]))


def way_to(node: str, coordinator: str, ca: str | None) -> str:
    """Returns the base URL at which this computer reaches a node."""
    relay = f"{coordinator}/relay"
    # On a server, or at the end of a tunnel, only the way through the relay is encrypted.
    if node == relay or (is_loopback(coordinator) and is_in_clear(node)):
        return relay
    way = _ways.get((node, coordinator))
    if way is None or way[1] < time.monotonic():
        way = _find_way(node, coordinator, ca)
        _ways[node, coordinator] = way
    return node if way[0] else relay


def forget(node: str, coordinator: str) -> None:
    """Has the way tried anew, after a request has failed. The computer may be in another network now."""
    _ways.pop((node, coordinator), None)


def _find_way(node: str, coordinator: str, ca: str | None) -> tuple[bool, float]:
    start = time.monotonic()
    detour = user_folder("XDG_STATE_HOME", ".local/state") / "detours" / file_name(node, "relay")
    with suppress(OSError):
        if 0 <= time.time() - detour.stat().st_mtime < _KEEP_DETOUR_S:
            return False, start + _RETRY_AFTER_S
    if start < _no_probes_until.get(coordinator, 0):
        return False, start + _RETRY_AFTER_S
    with suppress(MicrotomeError):
        if _is_the_node(node, coordinator, ca):
            return True, math.inf
    if time.monotonic() - start < _PROBE_TIMEOUT_S:
        return False, start + _RETRY_AFTER_S
    _no_probes_until[coordinator] = time.monotonic() + _RETRY_AFTER_S
    with suppress(OSError):
        write_private(detour, node)
    return False, start + _KEEP_DETOUR_S


def _is_the_node(node: str, coordinator: str, ca: str | None) -> bool:
    """Behind a tunnel, or in a home network, a node's address may belong to something else."""
    status, mark = _get(Connection(node, ca, probe_timeout=_PROBE_TIMEOUT_S), "/mark")
    if status != 200:
        return False
    if node.startswith("https:"):
        return True
    return _get(Connection(coordinator, ca), "/mark/check?" + urlencode({"node": node, "mark": mark}))[0] == 204


def _get(connection: Connection, path: str) -> tuple[int, bytes]:
    with closing(connection):
        connection.send(connection.format_request("GET", path, {}))
        head = connection.read_head()
        return head.status, next(connection.body_pieces(head), b"")[:_MARK_LEN_MAX]
