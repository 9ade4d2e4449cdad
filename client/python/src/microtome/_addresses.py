"""Server addresses, and the rules for following one server's pointer to another."""

import os
import re
from collections.abc import Iterable
from urllib.parse import quote, urljoin

from ._errors import MicrotomeError, without_tokens

DEFAULT_SERVER = "http://127.0.0.1:7400"
_BASE_URL = re.compile(r"https?://(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::(\d{1,5}))?(?:/[\w.~%-]+)*", re.ASCII)
# The words with which the servers' own paths begin. The path of a `public_url` has none of them.
_OWN_PATH = re.compile(
    r"/(?:assets|batches|cases|checks|consult|dicomweb|docs|dzi|ga4gh|healthz|iiif|index\.html|internal|login|manage"
    r"|mark|metrics|open|openapi\.json|pipelines|readyz|regions|relay|runs|schedules|shared|spaces|swift|t|tiles|v1"
    r"|view)(?:/|$)"
)
_ADDRESS = re.compile(r"((?i:https?://)?[^/?#]+)(?<!:)(/[^?#]*)?([?#].*)?")


def base_url(text: str) -> str:
    """Normalises `HOST:PORT` or a URL as the command line does, because saved logins are found by the result.

    An address without a scheme means TLS, except on loopback.
    """
    url = text.strip().rstrip("/")
    scheme, separator, rest = url.partition("://")
    if separator:
        url = f"{scheme.lower()}://{rest}"
    elif is_loopback(f"http://{url}"):
        url = f"http://{url}"
    else:
        url = f"https://{url}"
    match = _BASE_URL.fullmatch(url)
    if not match or int(match[1] or 0) > 65535:
        shown = without_tokens(re.sub(r"[^/]*@", "***@", text))
        raise ValueError(f"{shown!r} is not a server address. Use the form https://HOST:PORT.")
    return url


def is_loopback(url: str) -> bool:
    return bool(re.match(r"https?://(localhost|127(\.\d+){3}|\[::1\])([:/]|$)", url, re.IGNORECASE))


def is_in_clear(url: str) -> bool:
    """Whether a request would cross a network unencrypted."""
    return url.startswith("http:") and not is_loopback(url)


def _without_page(text: str) -> str:
    """Cuts an address that was copied from the browser down to that of its server."""
    match = _ADDRESS.fullmatch(text)
    if not match:
        return text
    path = match[2] or ""
    if own := _OWN_PATH.search(path):
        return match[1] + path[: own.start()]
    return match[1] + path.rpartition("/")[0] if match[3] else text


def server_list(servers: str | Iterable[str] | None) -> list[str]:
    """Accepts a list, or addresses separated by commas. The default is MICROTOME_SERVER."""
    if servers is None:
        servers = os.environ.get("MICROTOME_SERVER") or DEFAULT_SERVER
    typed = servers.split(",") if isinstance(servers, str) else servers
    urls = list(dict.fromkeys(base_url(_without_page(text.strip())) for text in typed))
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
