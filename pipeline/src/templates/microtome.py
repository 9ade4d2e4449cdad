"""Helpers for pipeline programs: the run's description, pixels, progress and outputs.

You may copy and change this file freely. It uses only Python's standard library.
"""

import http.client
import json
import os
import socket
from pathlib import Path
from urllib.parse import unquote, urlencode, urlsplit

# If the node runs programs without a private file system, this folder replaces "/".
ROOT = os.environ.get("MICROTOME_ROOT", "")
# pipeline.toml can override these folders.
INPUTS = Path(ROOT + os.environ.get("MICROTOME_INPUTS", "/inputs"))
OUTPUTS = Path(ROOT + os.environ.get("MICROTOME_OUTPUTS", "/outputs"))


def run():
    """Returns the run: its id, "parameters", "inputs" (id, name, path, size, media_type), "databases", "share", "parts"."""
    return json.loads((INPUTS / "run.json").read_bytes())


def slide(material):
    """Returns a slide's metadata: "width", "height", "mpp_x", "mpp_y" and "levels", the largest one first."""
    return json.loads(_ask("GET", f"/v1/materials/{material}/slide"))


def region(material, level, x, y, width, height):
    """Returns RGB pixels as bytes, in row-major order.

    x and y are pixels of the largest level, width and height are pixels of the requested level.
    """
    query = urlencode({"level": level, "x": x, "y": y, "w": width, "h": height, "format": "raw"})
    return _ask("GET", f"/regions/{material}?{query}")


def regions(material, corners, width, height, mpp):
    """Returns up to 256 regions at mpp microns per pixel, as RGB bytes of the shape (count, height, width, 3).

    corners are pairs (x, y) in pixels of the largest level.
    """
    at = ";".join(f"{x},{y}" for x, y in corners)
    query = urlencode({"at": at, "mpp": mpp, "w": width, "h": height, "format": "raw"})
    return _ask("GET", f"/regions/{material}?{query}")


def progress(fraction, label, status=None):
    """Reports the run's progress, from 0 to 1, and its current activity."""
    notice = {"progress": fraction, "label": label}
    if status is not None:
        notice["status"] = status
    # http+unix://SOCKET/PATH, the socket's path with %2F for each slash.
    where = urlsplit(os.environ["MICROTOME_NOTIFY"])
    _ask("POST", where.path, json.dumps(notice, default=_plain), unquote(where.netloc))


def _plain(value: object) -> object:
    """For the numbers, arrays and columns of numpy and pandas."""
    if not hasattr(value, "tolist"):
        raise TypeError(f"A {type(value).__name__} cannot be written as JSON.")
    return value.tolist()


def write(name, value):
    """Writes an output as JSON."""
    (OUTPUTS / name).write_text(json.dumps(value, indent=1, default=_plain), encoding="utf-8")


def of_part(part, name):
    """Reads a shard's JSON output. part is an entry of "parts", and name is the output's name."""
    found = next(made for made in part if Path(made["name"]).stem == name)
    return json.loads(Path(f"{ROOT}{found['path']}").read_bytes())


class _Local(http.client.HTTPConnection):
    """An HTTP connection over the node's Unix socket."""

    def __init__(self, path):
        super().__init__("localhost")
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.connect(os.path.realpath(f"{ROOT}{self.path}"))


def _ask(method, path, body=None, by=None):
    node = _Local(by or os.environ["MICROTOME_API"])
    headers = {"Authorization": f"Bearer {os.environ['MICROTOME_TOKEN']}"}
    if body is not None:
        headers["Content-Type"] = "application/json"
    try:
        node.request(method, path, body, headers)
        answer = node.getresponse()
        content = answer.read()
    finally:
        node.close()
    if answer.status >= 300:
        raise RuntimeError(f"{method} {path}: {answer.status} {content.decode(errors='replace')}")
    return content
