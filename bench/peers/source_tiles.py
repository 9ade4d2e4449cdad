"""Reads a slide of about 1 GB in a folder and in a distant bucket, beside large_image and tiffslide.

Usage, in an empty folder: source_tiles.py MICROTOME PICTURE
"""

import asyncio
import contextlib
import itertools
import json
import random
import sys
import threading
import time
from pathlib import Path
from typing import Any
from urllib.request import Request

import large_image_source_tiff
import tiffslide
from local_servers import KEY, SECRET, compare, free_port, garage, run
from screen_client import fetch_screen
from source_slides import TILE, Served, serve, wait_for, write_slide

SIDES = [216, 54, 13, 3]
SLIDE = Path("slides/a.tif")
ROUND_TRIP_S = 0.02
SCREEN = (9, 6)


def places(seed: int) -> list[tuple[int, int]]:
    return [divmod(number, SIDES[0]) for number in random.Random(seed).sample(range(SIDES[0] ** 2), 3000)]


def server_time(served: Served, material: str, seed: int) -> float:
    before = sum(served.process.cpu_times()[:2])
    for place in places(seed):
        served.tile(material, *place)
    return float(sum(served.process.cpu_times()[:2]) - before)


def library_time(source: Any, seed: int) -> float:
    before = time.process_time()
    for column, row in places(seed):
        source.getTile(column, row, source.levels - 1)
    return time.process_time() - before


def room() -> int:
    return int(run("du", "-sB1", "server").split()[0])


def in_folder(program: str) -> None:
    with serve(program, "slides") as served:
        served.wait_until_verified()
        print(f"the whole data folder: {room() / SLIDE.stat().st_size:.2%} of {SLIDE.stat().st_size} bytes")
        material = served.first_material()
        stored = json.loads(run(program, "put", str(SLIDE), "--wait", "--json", "--server", served.url))["id"]
        # Large uploads bypass the page cache.
        for file in SLIDE, next(Path("server").rglob(f"{stored}/file")):
            file.read_bytes()
        wait_for(lambda: served.process.cpu_percent(2) < 5)
        library = large_image_source_tiff.open(SLIDE)

        def ours(seed: int) -> float:
            return server_time(served, material, seed)

        compare("CPU s, beside a stored slide", ours, lambda seed: server_time(served, stored, seed), 5)
        compare("CPU s, beside large_image", lambda seed: ours(seed + 5), lambda seed: library_time(library, seed), 5)
    run("rm", "-r", "server")


class Distance:
    """Passes connections on, and delays and counts their requests."""

    def __init__(self, target: int) -> None:
        self.target = target
        self.port = free_port()
        self.requests = 0
        threading.Thread(target=asyncio.run, args=[self.listen()], daemon=True).start()

    async def listen(self) -> None:
        listener = await asyncio.start_server(self.connect, "127.0.0.1", self.port)
        await listener.serve_forever()

    async def connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await asyncio.sleep(ROUND_TRIP_S)
        answers, questions = await asyncio.open_connection("127.0.0.1", self.target, limit=1 << 20)
        await asyncio.gather(self.copy(reader, questions), self.copy(answers, writer))

    async def copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            while piece := await reader.read(1 << 20):
                if piece.startswith((b"GET /", b"HEAD /")):
                    self.requests += 1
                    await asyncio.sleep(ROUND_TRIP_S)
                writer.write(piece)
                await writer.drain()


def our_screen(program: str, distance: Distance, corner: int) -> float:
    # A new process has no cache.
    with serve(program) as served:
        material = served.first_material()
        wait_for(lambda: served.ask("sources")[0]["readers"])
        time.sleep(2)
        tiles = itertools.product(*(range(corner, corner + count) for count in SCREEN))
        distance.requests = 0
        began = time.monotonic()
        fetch_screen([Request(f"{served.node}/tiles/{material}/0/{column}_{row}.jpg") for column, row in tiles])
        print(f"Microtome: {distance.requests} requests")
        return time.monotonic() - began


def peer_screen(distance: Distance, corner: int, block_size: int) -> float:
    options = {
        "key": KEY,
        "secret": SECRET,
        "client_kwargs": {"endpoint_url": f"http://127.0.0.1:{distance.port}", "region_name": "garage"},
        "default_block_size": block_size,
        "default_cache_type": "blockcache",
    }
    distance.requests = 0
    began = time.monotonic()
    with tiffslide.TiffSlide("s3://lab/a.tif", storage_options=options) as slide:
        slide.read_region((corner * TILE, corner * TILE), 0, (SCREEN[0] * TILE, SCREEN[1] * TILE), as_array=True)
    print(f"tiffslide with blocks of {block_size}: {distance.requests} requests")
    return time.monotonic() - began


def in_bucket(program: str) -> None:
    with garage(False) as s3:
        s3.upload_file(str(SLIDE), "lab", "a.tif")
        distance = Distance(int(s3.meta.endpoint_url.rsplit(":")[-1]))
        with serve(program) as served:
            wait_for(lambda: served.ask("nodes")["items"])
        Path("secret").write_text(SECRET)
        with open("server/cluster.toml", "a") as settings:
            settings.write(
                f"[sources.lab]\nlocation = 's3://lab'\nspace = 'lab'\nendpoint = 'http://127.0.0.1:{distance.port}'\n"
                f"region = 'garage'\naccess_key_id = '{KEY}'\nsecret_key_file = '{Path.cwd()}/secret'\n"
            )
        with serve(program) as served:
            served.wait_until_verified()
        compare(
            "cold screen, s",
            lambda number: our_screen(program, distance, 20 + 30 * number),
            lambda number: min(peer_screen(distance, 20 + 30 * number, 1 << bits) for bits in (18, 20, 22)),
            5,
        )


if __name__ == "__main__":
    write_slide(SLIDE, Path(sys.argv[2]), SIDES)
    in_folder(sys.argv[1])
    in_bucket(sys.argv[1])
