"""Resumable uploads with tus."""

import hashlib
import json
import logging
import os
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import BinaryIO

from blake3 import blake3

from ._addresses import segment
from ._errors import ApiError, MicrotomeError, UnreachableError
from ._files import user_folder, write_private
from ._records import Material
from ._retries import Retries, is_temporary
from ._transport import Json, Request, Response, Transport

Progress = Callable[[int, int], object]

# The node syncs after each request, so this is the most that has to be sent again.
REQUEST_LEN = 128 << 20
# After a proxy has refused more. These fit the usual limits of 100 MB, 10 MB and 1 MB.
_SHORTER_REQUESTS = (64_000_000, 8_000_000, 1_000_000)
_PIECE_LEN = 1 << 20
# The response to the last request waits for the operator's upload check, and for the second copy.
_FINISH_TIMEOUT_S = 900.0
_NODE_POLL_S = 1.0
_TUS = {"Tus-Resumable": "1.0.0"}
_log = logging.getLogger("microtome")


def upload(transport: Transport, path: Path, fields: Json, progress: Progress | None) -> Material:
    """Uploads a file, or continues an earlier upload of it with the same fields."""
    with open(path, "rb") as file:
        size, modified = _version(file)
        identity = json.dumps([sorted(transport.servers), str(path.resolve()), size, modified, fields], sort_keys=True)
        journal = user_folder("XDG_STATE_HOME", ".local/state") / "python-uploads"
        journal /= hashlib.sha256(identity.encode()).hexdigest()
        material = _earlier_material(transport, journal)
        if material is None:
            created = transport.post("/v1/materials", {**fields, "size": size})
            material = Material.from_json(created)
            # Without a writable home folder, only this call can resume.
            with suppress(OSError):
                write_private(journal, json.dumps(created))
        try:
            material = _Upload(transport, file, material, progress).finish()
        except _FileChangedError:
            with suppress(MicrotomeError):
                transport.send(Request("DELETE", _upload_path(material), _TUS))
            _forget(journal)
            raise MicrotomeError(f"{path} changed during its upload. Upload it again when it is complete.") from None
    _forget(journal)
    return material


def _version(file: BinaryIO) -> tuple[int, int]:
    status = os.fstat(file.fileno())
    return status.st_size, status.st_mtime_ns


def _forget(journal: Path) -> None:
    with suppress(OSError):
        journal.unlink()


def _earlier_material(transport: Transport, journal: Path) -> Material | None:
    try:
        created = Material.from_json(json.loads(journal.read_bytes()))
    except (OSError, ValueError, KeyError):
        return None
    try:
        material = _current(transport, created) or created
        if material.json.get("upload_url"):
            _require_upload(transport, material)
    except ApiError as error:
        if error.status in (403, 404, 410):
            return None
        raise
    return None if material.state == "deleting" else material


def _require_upload(transport: Transport, material: Material) -> None:
    """An upload whose node is away still exists."""
    try:
        transport.send_to(transport.preferred_server, Request("HEAD", _upload_path(material), _TUS))
    except MicrotomeError as error:
        if not is_temporary(error):
            raise


def _current(transport: Transport, material: Material) -> Material | None:
    """Returns None if the token only allows uploads."""
    try:
        return Material.from_json(transport.get(f"/v1/materials/{segment(material.id)}"))
    except ApiError as error:
        if error.code == "forbidden":
            return None
        raise


def _upload_path(material: Material) -> str:
    return f"/v1/uploads/{segment(material.id)}"


class _FileChangedError(Exception):
    pass


class _Upload:
    def __init__(self, transport: Transport, file: BinaryIO, material: Material, progress: Progress | None) -> None:
        self._transport, self._file, self._material = transport, file, material
        self._progress = progress or (lambda done, total: None)
        self._version = _version(file)
        self._hash, self._hashed_len = blake3(), 0
        self._acknowledged = 0
        self._furthest = 0
        self._request_len = REQUEST_LEN
        self._is_node_away = False
        self._wants_two_copies = bool(material.json.get("awaits_second_copy"))
        self._has_one_copy = False
        self._retries = Retries(transport.timeout)

    def finish(self) -> Material:
        new_url = None
        while url := self._material.json.get("upload_url"):
            try:
                self._send_rest(new_url or url)
                break
            except MicrotomeError as error:
                self._retries.wait(_as_temporary(error))
                # The upload may be complete, or its node may have another address.
                self._refresh()
                new_url = self._ask_for_node() or new_url
        self._hash_until(self._material.size)
        # A node of version 0.9.0 can respond before the coordinators know of its replica.
        while self._refresh() and self._material.blake3 is None:
            self._retries.wait(UnreachableError(f"The node has not reported {self._material.id}. Repeat the call."))
        if self._material.blake3 not in (None, self._hash.hexdigest()):
            raise _FileChangedError
        if self._has_one_copy or self._material.json.get("accepted_with_one_copy"):
            _log.warning(
                "%s has only one copy, because no other node can take it now. Keep the original.", self._material.name
            )
        self._progress(self._material.size, self._material.size)
        return self._material

    def _refresh(self) -> bool:
        """Returns whether the caller may read the material."""
        current = _current(self._transport, self._material)
        self._material = current or self._material
        if self._material.state == "deleting":
            raise MicrotomeError(f"{self._material.id} was deleted during its upload. Upload the file again.")
        return current is not None

    def _ask_for_node(self) -> str | None:
        """Has the cluster move the upload if its node stays away. Returns the upload's URL."""
        request = Request("POST", f"{_upload_path(self._material)}/move", {"Content-Length": "0"})
        try:
            head = replace(self._transport, timeout=0).send(request).head
        except MicrotomeError:
            # No other node has room, or no coordinator answers. The caller tries again.
            return None
        if head.status == 201:
            _log.warning("The node stays away, so %s begins again on another.", self._material.name)
            self._acknowledged = 0
            self._furthest = 0
        elif head.status == 202:
            if not self._is_node_away:
                _log.warning("The node that receives %s does not answer: waiting for it.", self._material.name)
            time.sleep(_NODE_POLL_S)
        self._is_node_away = head.status == 202
        if head.status != 204:
            self._retries.reset()
        return head.header(b"location")

    def _send_rest(self, url: str) -> None:
        path = _upload_path(self._material)
        node = self._transport.node_url(url.removesuffix(path))
        if self._has_all_bytes():
            # HEAD would only say 423. An empty PATCH waits, and its error names the cause.
            offset = self._material.size
        else:
            offset = self._offset_in(self._transport.send_to(node, Request("HEAD", path, _TUS)))
        # Only a PATCH confirms that the file is stored, so one is sent even if no bytes are left.
        while True:
            start, end = offset, min(offset + self._request_len, self._material.size)
            self._hash_until(start)
            headers = {
                **_TUS,
                "Upload-Offset": str(start),
                "Content-Type": "application/offset+octet-stream",
                "Content-Length": str(end - start),
            }
            body = partial(self._pieces_to_send, start, end)
            request = Request("PATCH", path, headers, body, response_timeout=_FINISH_TIMEOUT_S)
            try:
                response = self._transport.send_to(node, request)
            except ApiError as error:
                shorter = [length for length in _SHORTER_REQUESTS if length < end - start]
                if error.status != 413 or error.code or not shorter:
                    raise
                self._request_len = shorter[0]
                continue
            offset = self._offset_in(response)
            if offset == self._material.size:
                self._has_one_copy = self._wants_two_copies and response.head.header(b"microtome-copies") != "2"
                return
            if offset <= start:
                raise UnreachableError(f"{node} accepts no data for {self._material.id}. Check the node's log.")

    def _has_all_bytes(self) -> bool:
        """Whether the upload only waits for its check or its second copy."""
        record = self._material.json
        return bool(record.get("has_arrived")) or any(replica.get("check") for replica in record.get("replicas", []))

    def _offset_in(self, response: Response) -> int:
        text = response.head.header(b"upload-offset")
        if not text.isdecimal() or int(text) > self._material.size:
            raise MicrotomeError(f"{response.server} sent no valid Upload-Offset. Check that no proxy removes it.")
        if int(text) > self._acknowledged:
            self._acknowledged = int(text)
            self._retries.reset()
        return int(text)

    def _pieces_to_send(self, start: int, end: int) -> Iterator[bytes]:
        for piece in self._pieces(start, end):
            if start > self._furthest:
                self._furthest = start
                self._retries.reset()
            self._progress(start, self._material.size)
            yield piece
            start += len(piece)

    def _hash_until(self, end: int) -> None:
        for _ in self._pieces(self._hashed_len, end):
            pass

    def _pieces(self, start: int, end: int) -> Iterator[bytes]:
        """Reads a range, and hashes the bytes that are read for the first time."""
        self._file.seek(start)
        while start < end:
            piece = self._file.read(min(_PIECE_LEN, end - start))
            if not piece or _version(self._file) != self._version:
                raise _FileChangedError
            self._hash.update(piece[self._hashed_len - start :])
            start += len(piece)
            self._hashed_len = max(self._hashed_len, start)
            yield piece


def _as_temporary(error: MicrotomeError) -> MicrotomeError:
    """These errors are resolved by asking for the material and the offset again."""
    if isinstance(error, ApiError) and (error.code == "offset_mismatch" or error.status in (404, 410)):
        return UnreachableError(str(error))
    return error
