"""What the user's computer remembers about each address. The command line keeps the same files."""

import json
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from ._files import user_folder, write_private


def file_name(server: str, extension: str) -> str:
    return re.sub(r"[^a-z0-9.-]", "_", server.lower().replace("://", "_")) + f".{extension}"


def folder() -> Path:
    return user_folder("XDG_CONFIG_HOME", ".config") / "clusters"


def _read(server: str, extension: str) -> bytes | None:
    try:
        return (folder() / file_name(server, extension)).read_bytes()
    except OSError:
        return None


def addresses(servers: Iterable[str], field: str) -> list[str]:
    """Returns the servers' other `coordinators`, or the servers that they were `named_by`."""
    found: list[str] = []
    for server in servers:
        with suppress(ValueError, KeyError, TypeError):
            found += json.loads(_read(server, "json") or b"")[field]
    return found


def authority(servers: Iterable[str]) -> str | None:
    """Returns the file with the authority that was given at a login."""
    for server in servers:
        if _read(server, "pem"):
            return str(folder() / file_name(server, "pem"))
    return None


def save_authority(server: str, ca: str) -> None:
    if server.startswith("https:"):
        write_private(folder() / file_name(server, "pem"), Path(ca).read_text(errors="replace"))
