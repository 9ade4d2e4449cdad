"""The proxy that the environment names for a server, and tunnels through it."""

import base64
import os
import re
import socket
from http.client import HTTPConnection, HTTPException
from urllib.parse import SplitResult, unquote, urlsplit
from urllib.request import getproxies, proxy_bypass

from ._addresses import is_loopback


def proxy_for(server: SplitResult) -> str | None:
    if is_loopback(server.geturl().lower()):
        return None
    proxies = getproxies()
    proxy = proxies.get(server.scheme) or proxies.get("all")
    # NO_PROXY may list a host with its port, or an IPv6 address without brackets.
    if not proxy or proxy_bypass(server.netloc) or proxy_bypass(server.hostname or ""):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


def advice(proxy: str, host: str) -> str:
    """Says how to avoid the proxy, for the message about a failure."""
    shown = re.sub(r"://.*@", "://", proxy).rstrip("/")
    # If both spellings are set, this one counts.
    variable = "no_proxy" if "no_proxy" in list(os.environ) else "NO_PROXY"
    entries = [*os.environ.get(variable, "").replace(",", " ").split(), host]
    line = f"{variable}={','.join(entries)}"
    return f"The request went through the proxy {shown}. If {host} is in your own network, set {line}"


def tunnel(proxy: str, address: tuple[str, int], timeout: float) -> socket.socket:
    """Raises every failure as an `OSError`."""
    try:
        url = urlsplit(proxy)
        if url.scheme in ("socks5", "socks5h"):
            return _socks_tunnel(url, address, timeout)
        if url.scheme == "http":
            return _http_tunnel(url, address, timeout)
    except ValueError:
        # The error's own text can quote the password.
        raise ConnectionError("the proxy's URL is invalid: percent-encode its user and password") from None
    raise ConnectionError("the Python client can use only http:// and socks5:// proxies")


def _http_tunnel(proxy: SplitResult, address: tuple[str, int], timeout: float) -> socket.socket:
    headers = {}
    if proxy.username:
        login = f"{unquote(proxy.username)}:{unquote(proxy.password or '')}"
        headers["Proxy-Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    try:
        connection = HTTPConnection(proxy.hostname or "", proxy.port or 80, timeout=timeout)
        connection.set_tunnel(*address, headers)
        connection.connect()
    except HTTPException:
        raise ConnectionError("the proxy does not answer in HTTP") from None
    opened: socket.socket = connection.sock
    return opened


def _socks_tunnel(proxy: SplitResult, address: tuple[str, int], timeout: float) -> socket.socket:
    # Few programs need these, so the others start without them.
    from python_socks import ProxyError, ProxyType
    from python_socks.sync import Proxy

    user = unquote(proxy.username or "")
    password = unquote(proxy.password or "")
    socks = Proxy(ProxyType.SOCKS5, proxy.hostname or "", proxy.port or 1080, user, password, rdns=True)
    try:
        return socks.connect(*address, timeout)
    except ProxyError as error:
        raise ConnectionError(f"the proxy refuses: {error}") from None
