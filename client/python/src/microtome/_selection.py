"""`Selection`: the files that a filter means, with their attributes, analyses and table."""

import importlib
import os
import time
import warnings
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Literal

from ._connection import Head
from ._errors import MicrotomeError
from ._frames import columns_of_digits, frame_of
from ._json_lines import OnProgress, body_of, body_of_file, import_file, read_lines
from ._records import Material
from ._transport import Json, Request, Transport, with_query

CORRECTED_PIXEL_SIZE = "corrected pixel size"
_PAGE_LEN = 1000
_POLL_S = 0.5


class Selection:
    """Made by `Client.select`. Each use asks the cluster anew. Whatever is left out gives a warning.

    A change to files in several places is refused, unless the filter names those or `everywhere` is true.
    """

    def __init__(self, transport: Transport, query: Json) -> None:
        self._transport = transport
        self._fields = {name: value for name, value in query.items() if value is not None}
        self._query = self._fields | whole_names(self._fields.get("prefix"))

    def __repr__(self) -> str:
        return f"Selection({self._fields})"

    def __len__(self) -> int:
        return int(self._page(1)["total"])

    def __iter__(self) -> Iterator[Material]:
        """Yields the files in the order of their paths."""
        page = self._page(_PAGE_LEN)
        _warn(page["notes"])
        while True:
            yield from (Material.from_json(row["material"]) for row in page["items"])
            if "next_cursor" not in page:
                return
            page = self._page(_PAGE_LEN, page["next_cursor"])

    def _page(self, limit: int, cursor: str | None = None) -> Json:
        return self._transport.get(with_query("/v1/selection", {**self._query, "limit": limit, "cursor": cursor}))

    def _to_change(self, everywhere: bool) -> Json:
        if self._fields.get("prefix") == "":
            raise MicrotomeError("The prefix is empty, so nothing was changed. Leave it out for the whole space.")
        return {**self._query, "to_change": "true", "everywhere": "true" if everywhere else None}

    def set_attributes(self, values: Mapping[str, object], *, everywhere: bool = False) -> int:
        """Gives all files these attributes. None removes one. Returns the number of files that have changed."""
        to_change = Selection(self._transport, self._to_change(everywhere))
        return set_attributes(self._transport, [material.id for material in to_change], values)

    def set_pixel_size(self, microns: float | None, *, everywhere: bool = False) -> int:
        """Corrects the pixel size of all slides. None returns to the files' own. Returns how many have changed."""
        return self.set_attributes({CORRECTED_PIXEL_SIZE: microns}, everywhere=everywhere)

    def attach(
        self,
        sheet: Any,
        *,
        by: str | None = None,
        match: Literal["name", "path", "barcode", "case", "folder", "start", "attribute"] | None = None,
        attribute: str | None = None,
        lists: str | None = None,
        sheet_name: str | None = None,
        header_row: int | None = None,
        dates: Literal["dmy", "mdy"] | None = None,
        decimal: Literal["point", "comma"] | None = None,
        text: Iterable[str] = (),
        omit: Iterable[str] = (),
        only: Iterable[str] = (),
        rows: str | None = None,
        encoding: str | None = None,
        dry_run: bool = False,
        partial: bool = False,
        everywhere: bool = False,
        progress: OnProgress = None,
    ) -> Json:
        """Attaches a CSV, TSV or XLSX file, or a pandas table. Returns the report of what matches."""
        is_file = isinstance(sheet, str | os.PathLike)
        if hasattr(sheet, "to_frame"):
            # A series has its slides in its index.
            sheet = sheet.rename_axis(sheet.index.name or "name").to_frame()
        body = body_of_file(sheet) if is_file else body_of(sheet.to_csv(index=any(sheet.index.names)).encode())
        verbatim: list[str] = []
        if not is_file and decimal is None:
            # A pandas table knows which of its columns are text.
            decimal = "point"
            if not text and not dates:
                verbatim = [str(name) for name in sheet.select_dtypes(exclude="number")]
                text = columns_of_digits(sheet)
        options = {
            "by": by,
            "match": match,
            "attribute": attribute,
            "any_key": "true",
            "lists": lists,
            "sheet": sheet_name,
            "header_row": header_row,
            "dates": dates,
            "decimal": decimal,
            "text": text if isinstance(text, str) else "\n".join(text),
            "verbatim": "\n".join(verbatim),
            "omit": omit if isinstance(omit, str) else "\n".join(omit),
            "only": only if isinstance(only, str) else "\n".join(only),
            "rows": rows,
            "encoding": encoding,
            "dry_run": "true" if dry_run else None,
            "partial": "true" if partial else None,
        }
        query = self._to_change(everywhere) | options
        report = import_file(self._transport, "/v1/attributes/import", body, query, progress)
        doubts = _describe(
            {"rows that match twice": report["ambiguous"], "files that cannot be changed": report["changes"]["refused"]}
        )
        if not report["stored"] and not dry_run:
            raise MicrotomeError(f"Nothing was attached. {'; '.join(doubts)}. Correct that, or give partial=True.")
        gaps = _describe(
            {"rows without a slide": report["unmatched"], "slides without a row": report["slides_without_row"]}
        )
        _warn(doubts + gaps + [_overwritten(column) for column in report.get("overwritten", [])] + report["notes"])
        return report

    def unattach(self, *, dry_run: bool = False, everywhere: bool = False) -> Json:
        """Undoes the last sheet of the files' space or team, on all files that it has changed. Returns the report."""
        path = with_query("/v1/attributes/undo", self._to_change(everywhere))
        report = self._transport.post(path, {"dry_run": dry_run})
        _warn(report["notes"])
        return report

    def columns(self) -> list[Json]:
        """Returns how the attributes are read: the `name`, `type` and `missing` marks of each."""
        page = self._transport.get(with_query("/v1/selection", {**self._query, "limit": 1, "described": "true"}))
        return list(page.get("descriptions", []))

    def correct_columns(
        self,
        *names: str,
        type: Literal["text", "number", "truth", "date"] | None = None,
        missing: Iterable[str] = (),
        not_missing: Iterable[str] = (),
        position: int | None = None,
        everywhere: bool = False,
    ) -> list[Json]:
        """Corrects how these attributes are read, or else all that have such a mark. Returns their descriptions."""
        request = {
            "columns": list(names),
            "type": type,
            "missing": _texts(missing),
            "words": _texts(not_missing),
            "position": position,
        }
        corrected = self._transport.post(with_query("/v1/columns", self._to_change(everywhere)), request)
        _warn(corrected["notes"])
        return list(corrected["descriptions"])

    def analyse(
        self,
        pipeline: str,
        parameters: Mapping[str, Any] | None = None,
        *,
        force: bool = False,
        wait: bool = True,
        progress: OnProgress = None,
    ) -> Json:
        """Runs a pipeline on each file that lacks its result, and returns the batch. Failed runs give a warning."""
        fields = {**self._fields, "pipeline": pipeline, "parameters": dict(parameters or {}), "force": force}
        if "whole_names" in self._query:
            fields["whole_names"] = True
        batch = self._transport.post("/v1/batches", fields)
        _warn(batch.get("notes", []))
        while wait and "ended_at" not in batch:
            if progress:
                progress((batch["runs"]["done"] + batch["runs"]["failed"]) / batch["runs"]["total"])
            time.sleep(_POLL_S)
            batch = self._transport.get(f"/v1/batches/{batch['id']}")
        _warn(f"{batch['id']} has skipped {count}: {reason}" for reason, count in batch.get("skipped", {}).items())
        _warn(f"{batch['id']} has {batch['runs'][end]} {end}" for end in ("failed", "canceled") if batch["runs"][end])
        return batch

    def table(self, pipeline: str | None = None, *, newest: bool = False, progress: OnProgress = None) -> Any:
        """Returns a `pandas.DataFrame` with the attributes and results of each file or region.

        With `newest`, it has only the newest version of each pipeline, under names without the version.
        """
        return self._table({"pipeline": pipeline, "newest": "true" if newest else None}, progress)

    def marks(self, *, progress: OnProgress = None) -> Any:
        """Returns a `pandas.DataFrame` with a row for each mark that was drawn on the slides."""
        return self._table({"marks": "true"}, progress)

    def _table(self, options: Json, progress: OnProgress) -> Any:
        pandas = importlib.import_module("pandas")
        lines: list[Json] = []

        def follow(_: Head, pieces: Iterator[bytes]) -> None:
            lines.extend(read_lines(self._transport, pieces, "end", progress))

        query = {**self._query, **options, "described": "true"}
        self._transport.send(Request("GET", with_query("/v1/table", query), sink=follow))
        end = lines.pop()["end"]
        _warn(end["notes"], depth=4)
        return frame_of(pandas, end["columns"], [line["row"] for line in lines])


def whole_names(prefix: str | None) -> Json:
    """Returns the parameter with which the prefix P1 does not take P10."""
    return {"whole_names": "true"} if prefix and not prefix.endswith("/") else {}


def set_attributes(transport: Transport, ids: list[str], values: Mapping[str, object]) -> int:
    texts = {str(name): "" if _is_missing(value) else str(value) for name, value in values.items()}
    changed = 0
    refused: list[str] = []
    for start in range(0, len(ids), _PAGE_LEN):
        changes = transport.post("/v1/attributes", {"materials": ids[start : start + _PAGE_LEN], "values": texts})
        changed += changes["changed"]
        refused += changes["refused"]["first"]
    if refused:
        raise MicrotomeError(f"{len(refused)} of {len(ids)} files could not be changed. The first: {refused[0]}")
    return changed


def _is_missing(value: object) -> bool:
    """Also for the empty cells of pandas."""
    return not isinstance(value, str) and str(value) in ("None", "nan", "NaT", "<NA>")


def _describe(findings: Mapping[str, Json]) -> list[str]:
    return [
        f"{title}: {found['count']}, such as {found['first'][0]}" for title, found in findings.items() if found["count"]
    ]


def _overwritten(column: Json) -> str:
    counts = f"{column['replaced']} replaced, {column['removed']} removed"
    return f"earlier values of '{column['name']}': {counts}, such as {column['examples'][0]}. unattach() undoes that"


def _texts(given: Iterable[object]) -> list[str]:
    return [str(text) for text in given] if isinstance(given, Iterable) and not isinstance(given, str) else [str(given)]


def _warn(notes: Iterable[str], depth: int = 3) -> None:
    for note in notes:
        warnings.warn(note, stacklevel=depth)
