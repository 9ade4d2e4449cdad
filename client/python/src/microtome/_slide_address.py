"""The ways to name a slide: an id, a URL, a share link, or a pointer file that contains one of them."""

import os
import re
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote

from ._addresses import server_list
from ._errors import without_tokens
from ._files import write_private

_POINTER_START = b"microtome slide\n"
_POINTER_LEN_MAX = 8192
_ID = r"m-[0-9a-z]{10,}"
_LINK = re.compile(r"(https?://[^?#]+?)/t/([\w.~=-]+)/files/([^?#]*[^/?#])(?:[?#].*)?", re.ASCII)
_MATERIAL_URL = re.compile(rf"(https?://[^?#]+?)/(?:view|v1/materials)/({_ID})/?(?:[?#].*)?")


@dataclass(frozen=True)
class SlideAddress:
    """Has either `material` or `link_path`. Without `servers`, the material is in the default cluster."""

    servers: tuple[str, ...]
    material: str = ""
    # The start of the paths of the slide's images, with the link's token.
    link_path: str = field(default="", repr=False)

    def __str__(self) -> str:
        """The address without a token."""
        servers = ",".join(self.servers)
        if self.link_path:
            return without_tokens(servers + self.link_path.replace("/slides/", "/files/", 1))
        return f"{servers}/view/{self.material}" if servers else self.material


def find_address(name: object) -> SlideAddress | None:
    """Returns None if `name` is anything else, such as a local slide."""
    if not isinstance(name, str | bytes | os.PathLike):
        return None
    text = os.fsdecode(name)
    return _parse(_read_pointer(text) if os.path.exists(text) else text)


def write_pointer(path: Path, address: SlideAddress) -> None:
    """Replaces only other pointers, because the folder may hold the original slide under the same name."""
    if os.path.lexists(path) and not _read_pointer(str(path)):
        raise FileExistsError(f"{path} exists and is not a pointer file. Choose another folder.")
    write_private(path, f"{_POINTER_START.decode()}{address}\n")


def _read_pointer(path: str) -> str:
    try:
        if not os.path.isfile(path) or os.path.getsize(path) > _POINTER_LEN_MAX:
            return ""
        content = Path(path).read_bytes()
    except OSError:
        return ""
    return content[len(_POINTER_START) :].decode(errors="replace").strip() if content.startswith(_POINTER_START) else ""


def _parse(text: str) -> SlideAddress | None:
    if re.fullmatch(_ID, text):
        return SlideAddress((), text)
    # Libraries pass URLs through pathlib, which drops one of the two slashes.
    text = re.sub(r"(^|,)(https?):/(?!/)", r"\1\2://", text)
    if link := _LINK.fullmatch(text):
        path = quote(link[3], safe="/%")
        return SlideAddress(tuple(server_list(link[1])), link_path=f"/t/{link[2]}/slides/{path}")
    if url := _MATERIAL_URL.fullmatch(text):
        return SlideAddress(tuple(server_list(url[1])), url[2])
    return None
