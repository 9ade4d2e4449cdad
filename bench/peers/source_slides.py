"""Slides and a server for the benchmarks of sources."""

import contextlib
import itertools
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import imagecodecs
import psutil
import requests
import tifffile
from local_servers import free_port, server

TILE = 256


def write_slide(path: Path, picture: Path, sides: list[int]) -> None:
    """Each level repeats the picture's tiles. `sides` are in tiles."""
    pixels = imagecodecs.imread(picture)[..., :3]
    corners = itertools.product(*(range(0, side - TILE + 1, TILE) for side in pixels.shape[:2]))
    tiles = [imagecodecs.jpeg_encode(pixels[y : y + TILE, x : x + TILE].copy(), level=85) for y, x in corners]
    path.parent.mkdir(parents=True, exist_ok=True)
    with tifffile.TiffWriter(path) as file:
        for side in sides:
            file.write(
                (bytes(tiles[number % len(tiles)]) for number in range(side * side)),
                shape=(side * TILE, side * TILE, 3),
                dtype="uint8",
                tile=(TILE, TILE),
                compression="jpeg",
                subfiletype=int(side != sides[0]),
                metadata=None,
            )


def wait_for(check: Callable[[], Any], pause: float = 0.05) -> Any:
    deadline = time.monotonic() + 900
    while time.monotonic() < deadline:
        with contextlib.suppress(requests.RequestException):
            if found := check():
                return found
        time.sleep(pause)
    raise TimeoutError("the server did not get there in 15 minutes")


class Served:
    def __init__(self, port: int, process: int) -> None:
        self.url = f"http://127.0.0.1:{port}"
        self.node = f"http://127.0.0.1:{port + 100}"
        self.process = psutil.Process(process)
        self.session = requests.Session()
        self.session.trust_env = False

    def ask(self, path: str, method: str = "GET", **options: Any) -> Any:
        response = self.session.request(method, f"{self.url}/v1/{path}", **options)
        response.raise_for_status()
        return response.json()

    def first_material(self) -> str:
        return str(wait_for(lambda: self.ask("materials?limit=1")["items"])[0]["id"])

    def wait_until_verified(self) -> None:
        self.first_material()
        wait_for(lambda: self.ask("sources")[0]["totals"]["unverified"] == 0, 1)

    def tile(self, material: str, column: int, row: int) -> bytes:
        response = self.session.get(f"{self.node}/tiles/{material}/0/{column}_{row}.jpg")
        response.raise_for_status()
        return bytes(response.content)


@contextlib.contextmanager
def serve(program: str, *words: str) -> Iterator[Served]:
    port = free_port()
    with server(program, "serve", "--data=server", "--no-browser", f"--listen=127.0.0.1:{port}", *words) as process:
        yield Served(port, process)
