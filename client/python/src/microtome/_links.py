"""The requests that preview and create a share link."""

from collections.abc import Iterable, Mapping
from typing import Any, Literal

from ._records import MaterialRef, id_of

Hidden = Literal["nothing", "label", "identifiers"]

_NAMES_IN_WARNING_MAX = 10


def fields(
    material: MaterialRef | None, space: str | None, case: str | None, hide: Hidden, pictures: Iterable[MaterialRef]
) -> dict[str, Any]:
    given = {"material": None if material is None else id_of(material), "space": space, "case": case}
    target = {kind: value for kind, value in given.items() if value is not None}
    if len(target) != 1:
        raise ValueError("A share has one target. Give either a material, `space` or `case`.")
    return {"target": target, "hide": hide, "pictures": [id_of(picture) for picture in pictures] or None}


def left_out_text(contents: Mapping[str, Any] | None) -> str | None:
    if not contents or not contents["left_out"]:
        return None
    count = contents["left_out"]
    named = contents["left_out_files"][:_NAMES_IN_WARNING_MAX]
    names = [f"{file['name']} ({file['reason'].replace('_', ' ')})" for file in named]
    if count > len(names):
        names.append(f"{count - len(names)} not named here")
    return f"The link leaves out {count} of {count + contents['files']} files: {', '.join(names)}."
