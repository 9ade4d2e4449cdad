"""Where a slide's images are: their paths, the nodes that serve them, and the token for them."""

from dataclasses import dataclass, field
from typing import NamedTuple

from ._addresses import segment, server_list
from ._credentials import SavedLogin, default_credentials
from ._errors import ApiError
from ._records import Material
from ._slide_address import SlideAddress
from ._transport import DEFAULT_TIMEOUT_S, Transport, default_ca

_TOKEN_LIFETIME_S = 900


@dataclass(frozen=True)
class Access:
    """The servers to ask for images, and the token to send."""

    nodes: tuple[str, ...]
    token: str | None = field(repr=False)


class Paths(NamedTuple):
    # Followed by /slide, /icc or /associated/NAME.
    metadata: str
    tiles: str
    region: str


def paths_of(address: SlideAddress) -> Paths:
    if address.link_path:
        base = f"{address.link_path}/-"
        return Paths(base, f"{base}/tiles", f"{base}/region")
    material = segment(address.material)
    return Paths(f"/v1/materials/{material}", f"/tiles/{material}", f"/regions/{material}")


def transport_for(address: SlideAddress, given: Transport | None) -> Transport:
    """Chooses servers and credentials.

    A URL or a pointer file can name any host. So a token is only used with the servers for which it was given.
    """
    ca, timeout = (given.ca, given.timeout) if given else (default_ca(), DEFAULT_TIMEOUT_S)
    if address.link_path:
        return Transport(address.servers, None, ca, timeout)
    servers = given.servers if given else server_list(None)
    if not address.servers or set(address.servers) & set(servers):
        return given or Transport(servers, default_credentials(servers), ca, timeout)
    login = SavedLogin(address.servers)
    if saved := login.servers():
        return Transport(saved, login, ca, timeout)
    return Transport(address.servers, None, ca, timeout)


def locate(transport: Transport, address: SlideAddress) -> Access:
    """Asks a coordinator for the nodes, and for a token that they can check without asking one themselves."""
    if address.link_path:
        # The server redirects to a node.
        return Access(tuple(transport.servers), None)
    path = paths_of(address).metadata
    nodes: list[str] = []
    token = transport.token()
    try:
        nodes = [transport.node_url(node) for node in Material.from_json(transport.get(path)).nodes]
        if token:
            token = transport.post(f"{path}/tokens", {"expires_in_s": _TOKEN_LIFETIME_S})["token"]
    except ApiError as error:
        # The caller's token is a ticket already, or the cluster checks no tokens. A ticket for pixels names no nodes.
        if error.code not in ("forbidden", "conflict"):
            raise
    # Without a replica, a coordinator gives the reason, or starts to restore the slide from its archive.
    return Access(tuple(nodes or transport.servers), token)
