"""Server addresses, and the rules for following one server's pointer to another."""

import os
import re
import warnings
from collections.abc import Iterable
from urllib.parse import quote, urljoin

from . import _saved_clusters
from ._errors import MicrotomeError, without_tokens

DEFAULT_SERVER = "http://127.0.0.1:7400"
_BASE_URL = re.compile(r"https?://(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::(\d{1,5}))?(?:/[\w.~%-]+)*", re.ASCII)
# An address that was copied from the browser.
_PAGE_PATH = re.compile(r"^((?i:https?://)?[^/?#]+)(?<!:)(?:/(?:v1|view|docs|tiles)(?:/.*)?|(?:/[^?#]*)?[?#].*)$")


def base_url(text: str) -> str:
    """Normalises `HOST:PORT` or a URL as the command line does, because saved logins are found by the result."""
    url = text.strip().rstrip("/")
    scheme, separator, rest = url.partition("://")
    url = f"{scheme.lower()}://{rest}" if separator else f"http://{url}"
    match = _BASE_URL.fullmatch(url)
    if not match or int(match[1] or 0) > 65535:
        shown = without_tokens(re.sub(r"[^/]*@", "***@", text))
        raise ValueError(f"{shown!r} is not a server address. Use the form https://HOST:PORT.")
    return url


def is_loopback(url: str) -> bool:
    return bool(re.match(r"https?://(localhost|127(\.\d+){3}|\[::1\])([:/]|$)", url))


def _with_scheme(text: str, has_authority: bool) -> str:
    """An address without a scheme uses TLS if an authority is given, or TLS has worked there."""
    url = base_url(_PAGE_PATH.sub(r"\1", text.strip()))
    if url.startswith("https:"):
        return url
    encrypted = url.replace("http", "https", 1)
    has_authority = has_authority or bool(os.environ.get("MICROTOME_CA"))
    if "://" in text:
        if has_authority and not is_loopback(url):
            remedy = f"Write {encrypted}, or leave out `ca` and MICROTOME_CA if you want no encryption."
            warnings.warn(f"The connection to {url} is not encrypted. {remedy}", stacklevel=2)
        return url
    if has_authority or _saved_clusters.is_known(encrypted):
        return encrypted
    if not is_loopback(url):
        remedy = f"Give the cluster's authority as `ca`, or write {encrypted}. Write {url} if you want no encryption."
        warnings.warn(f"The connection to {text} is not encrypted. {remedy}", stacklevel=2)
    return url


def server_list(servers: str | Iterable[str] | None, has_authority: bool = False) -> list[str]:
    """Accepts a list, or addresses separated by commas. The default is MICROTOME_SERVER."""
    if servers is None:
        servers = os.environ.get("MICROTOME_SERVER") or DEFAULT_SERVER
    typed = servers.split(",") if isinstance(servers, str) else servers
    urls = list(dict.fromkeys(_with_scheme(text, has_authority) for text in typed))
    if not urls:
        raise ValueError("The list of servers is empty. Give at least one address.")
    return urls


def segment(text: str) -> str:
    """Percent-encodes one segment of a path."""
    return quote(text, safe="") if text.strip(".") else "%2E" * len(text)


def named_server(source: str, url: str) -> str:
    """Checks the address of a server that the server `source` has named."""
    if source.startswith("https:") and not url.startswith("https:"):
        remedy = "Set 'public_url' of that server to an https URL."
        raise MicrotomeError(f"{source} refers to {url}, which would expose the token unencrypted. {remedy}")
    try:
        return base_url(url)
    except ValueError:
        raise MicrotomeError(f"{source} refers to an invalid address. Check the servers' 'public_url'.") from None


def redirect_target(source: str, path: str, location: str) -> str:
    """Returns the server that a redirect leads to.

    Servers of a cluster redirect to the same path. Any other target, such as a proxy's login page, gets no request.
    """
    path = path.partition("?")[0]
    target = urljoin(source + path, location).partition("?")[0]
    if not target.endswith(path):
        raise foreign_redirect(source, target)
    return named_server(source, target.removesuffix(path))


def foreign_redirect(source: str, target: str) -> MicrotomeError:
    remedy = "Use an address that leads to a Microtome server."
    return MicrotomeError(f"{source} redirects to {target}, which is not part of the cluster. {remedy}")
