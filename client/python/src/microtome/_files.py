"""Local files: safe names, private files and the user's folders."""

import os
import re
import tempfile
from collections.abc import Iterable
from pathlib import Path

# File systems allow 255 bytes. The rest is left for an id and an extension.
_NAME_LEN_MAX = 200


def safe_name(name: str) -> str:
    """Turns a name from a server into that of a visible file directly inside a folder."""
    name = re.sub(r"[\x00-\x1f\x7f/\\:]|^[.-]", "_", name) or "_"
    if len(name.encode()) <= _NAME_LEN_MAX:
        return name
    stem, extension = os.path.splitext(name)
    return stem.encode()[: _NAME_LEN_MAX - 40].decode(errors="ignore") + extension[:10]


def distinct_names(names_and_ids: Iterable[tuple[str, str]]) -> list[str]:
    """Returns safe names. A name that is already taken gets the material's id before its extension."""
    names, taken = [], set()
    for name, material in names_and_ids:
        name = safe_name(name)
        if name.casefold() in taken:
            stem, extension = os.path.splitext(name)
            name = f"{stem}.{safe_name(material)}{extension}"
        taken.add(name.casefold())
        names.append(name)
    return names


def write_private(path: Path, text: str) -> None:
    """Replaces a file atomically and durably. Only its owner can read it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    descriptor, temporary = tempfile.mkstemp(dir=path.parent, prefix=".microtome-")
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            os.fsync(descriptor)
        os.replace(temporary, path)
    except BaseException:
        os.unlink(temporary)
        raise


def user_folder(variable: str, below_home: str) -> Path:
    """Returns Microtome's folder in one of the XDG base folders."""
    base = os.environ.get(variable, "")
    return Path(base if os.path.isabs(base) else os.path.expanduser(f"~/{below_home}"), "microtome")
