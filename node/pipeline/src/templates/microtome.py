"""Helpers for pipeline programs: the run's description, calibration, pixels, progress and outputs.

You may copy and change this file freely. It uses only Python's standard library.
"""

import http.client
import json
import os
import socket
import sys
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


def calibrated_slide(material: str, **plane: int) -> dict:
    """Like slide(), with "calibration": its "pixel_um", "pixel_size_source", "glass", "mask" and "warnings".

    Pass the warnings on in result.json. z and t choose a plane.
    """
    query = urlencode({"calibration": "true", **plane})
    found = json.loads(_ask("GET", f"/v1/materials/{material}/slide?{query}"))
    found["calibration"]["plane"] = plane
    return found


def pixel_size(slide: dict) -> float:
    """Returns the microns per pixel of the largest level. Ends the run if they could only be guessed."""
    if not slide.get("mpp_x"):
        sys.exit("The slide has no pixel size, or an impossible one. Give the true one, as in 'microtome materials set FILE --pixel-size 0.25'.")
    return slide["mpp_x"]


def tissue_shares(slide: dict, xs: "list[float]", ys: "list[float]") -> "list[list[float]]":
    """Returns the share of tissue and fat in each cell of a grid on a calibrated slide, row by row.

    xs and ys are the grid's lines in pixels of the largest level: evenly spaced from 0, and up to the slide's edges.
    """
    if len(xs) < 2 or len(ys) < 2:
        return [[] for _ in ys[1:]]
    query = urlencode({"w": xs[1], "h": ys[1], **slide["calibration"]["plane"]})
    rows = json.loads(_ask("GET", f"/v1/materials/{slide['id']}/tissue?{query}"))
    return [row[: len(xs) - 1] for row in rows[: len(ys) - 1]]


def region(material, level, x, y, width, height):
    """Returns RGB pixels as bytes, in row-major order.

    x and y are pixels of the largest level, width and height are pixels of the requested level.
    """
    query = urlencode({"level": level, "x": x, "y": y, "w": width, "h": height, "format": "raw"})
    return _ask("GET", f"/regions/{material}?{query}")


def regions(material, corners, width, height, mpp, **plane):
    """Returns up to 256 regions at mpp microns per pixel, as RGB bytes of the shape (count, height, width, 3).

    corners are pairs (x, y) in pixels of the largest level. z and t choose a plane.
    """
    at = ";".join(f"{x},{y}" for x, y in corners)
    query = urlencode({"at": at, "mpp": mpp, "w": width, "h": height, "format": "raw", **plane})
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
    """Writes an output as JSON. Only a small one is indented: outlines would become several times as large."""
    text = json.dumps(value, separators=(",", ":"), default=_plain)
    if len(text) <= 4096:
        text = json.dumps(value, indent=1, default=_plain)
    (OUTPUTS / name).write_text(text, encoding="utf-8")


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
