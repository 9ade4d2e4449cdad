"""Import and export of annotations. The server reads and writes the files."""

import json
import os
import warnings
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

from ._connection import Head
from ._errors import UnreachableError, error_of_response
from ._transport import Json, Request, Transport, with_query
from ._user_values import to_json

Origin = Literal["slide", "bounds"]

_PIECE_LEN = 1 << 20


@dataclass(frozen=True)
class ImportReport:
    """Numbers of annotations. `notes` has the reasons for repairs and omissions, each with its number."""

    added: int
    replaced: int
    unchanged: int
    repaired: int
    skipped: int
    outside: int
    notes: dict[str, int] = field(hash=False)


def import_from(
    transport: Transport, path: str, source: Any, options: Json, progress: Callable[[float], object] | None
) -> ImportReport:
    last: Json = {}

    def follow(_: Head, pieces: Iterator[bytes]) -> None:
        rest = b""
        for piece in pieces:
            *lines, rest = (rest + piece).split(b"\n")
            for event in map(json.loads, lines):
                if problem := event.get("problem"):
                    raise error_of_response(transport.preferred_server, problem["status"], to_json(problem).encode())
                if progress:
                    progress(event.get("progress", 1.0))
                last.update(event)
        if "report" not in last:
            raise UnreachableError("The import ended without a report. Import the file again.")

    length, body = _body(source)
    headers = {"Content-Type": "application/octet-stream", "Content-Length": str(length)}
    transport.send(Request("POST", with_query(path, {**options, "progress": "true"}), headers, body, follow))
    found = last["report"]
    report = ImportReport(*(found[name] for name in ImportReport.__dataclass_fields__))
    if options["origin"] is None and "bounds_offset" in found:
        _warn_of_origin(found["bounds_offset"], 'If they are from QuPath, repeat with origin="bounds", replace=True')
    if report.skipped or report.outside:
        warnings.warn("; ".join(f"{count} {reason}" for reason, count in report.notes.items()), stacklevel=3)
    return report


def export(transport: Transport, path: str, origin: Origin | None) -> Json:
    response = transport.send(Request("GET", with_query(path, {"origin": origin})))
    if origin is None and (offset := response.head.header(b"microtome-bounds-offset")):
        _warn_of_origin(offset.split(","), 'For QuPath, give origin="bounds"')
    return response.json()


def _body(source: Any) -> tuple[int, Callable[[], Iterable[bytes]]]:
    is_text = isinstance(source, str) and source.lstrip().startswith(("{", "[", "<")) and not os.path.exists(source)
    if isinstance(source, str | os.PathLike) and not is_text:
        return os.path.getsize(source), partial(_pieces, source)
    content = source.read() if hasattr(type(source), "read") else source
    data = (
        content if isinstance(content, bytes) else (content if isinstance(content, str) else to_json(content)).encode()
    )
    return len(data), lambda: (data[at : at + _PIECE_LEN] for at in range(0, len(data), _PIECE_LEN))


def _pieces(path: str | os.PathLike[str]) -> Iterator[bytes]:
    with open(path, "rb") as file:
        yield from iter(partial(file.read, _PIECE_LEN), b"")


def _warn_of_origin(offset: Iterable[object], remedy: str) -> None:
    x, y = offset
    counted = 'Coordinates were counted from the whole slide (origin="slide")'
    warnings.warn(f"{counted}, but its scanned area has the offset {x}, {y}. {remedy}.", stacklevel=4)
