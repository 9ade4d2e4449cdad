"""Screens of a slide on a spinning disk, beside nginx with byte ranges: cold_screens.py MICROTOME SLIDE.svs"""

import os
import random
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import tifffile
from local_servers import free_port, server
from spinning_disk import SpinningDisk, evict, microtome

COLUMNS, ROWS, CONNECTIONS, SCREENS = 9, 6, 6, 15
HTTP = build_opener(ProxyHandler({}))


def measure(name: str, disk: SpinningDisk, corners: list[tuple[int, int]], request: Callable[[int, int], Request]) -> None:
    rounds = []
    for left, top in corners:
        requests = [request(left + column, top + row) for row in range(ROWS) for column in range(COLUMNS)]
        evict(".")
        time.sleep(random.uniform(0.5, 0.6))
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            reads, start = disk.reads(), time.monotonic()
            assert all(pool.map(lambda one: HTTP.open(one).read().startswith(b"\xff\xd8"), requests))
            rounds.append((1000 * (time.monotonic() - start), disk.reads() - reads))
    print(f"| {name} |", " | ".join(f"{statistics.median(values):.0f}" for values in zip(*rounds)), "|", flush=True)


def main(program: str, slide: str) -> None:
    level, rng, peer_port = tifffile.TiffFile(slide).pages.first, random.Random(1), free_port()
    rows, columns = level.chunked[:2]
    shutil.copy(slide, "slide")
    site = f"access_log off; aio threads; server {{ listen 127.0.0.1:{peer_port}; root .; }}"
    Path("nginx.conf").write_text(f"daemon off; master_process off; pid pid; error_log stderr; events {{}} http {{ {site} }}")

    def corners(scale: int = 1) -> list[tuple[int, int]]:
        return [(rng.randrange(columns // scale - COLUMNS), rng.randrange(rows // scale - ROWS)) for _ in range(SCREENS)]

    def byte_range(column: int, row: int) -> Request:
        start, length = level.dataoffsets[row * columns + column], level.databytecounts[row * columns + column]
        return Request(f"http://127.0.0.1:{peer_port}/slide", headers={"Range": f"bytes={start}-{start + length - 1}"})

    with SpinningDisk() as disk, microtome(program, slide, disk) as (port, material), server("nginx", "-p", ".", "-c", "nginx.conf") as peer:
        def deep_zoom(halvings: int) -> Callable[[int, int], Request]:
            number = (max(level.shape) - 1).bit_length() - halvings
            return lambda column, row: Request(f"http://127.0.0.1:{port}/dzi/{material}_files/{number}/{column}_{row}.jpg")

        disk.add(peer)
        print("| screen | ms | reads |")
        same = corners()
        measure("nginx, full resolution", disk, same, byte_range)
        measure("full resolution", disk, same, deep_zoom(0))
        measure("half resolution", disk, corners(2), deep_zoom(1))
        download = f"http://127.0.0.1:{port}/v1/materials/{material}/file"
        with server("curl", "--silent", "--noproxy", "*", *[download] * 9):
            measure("full resolution beside a download", disk, corners(), deep_zoom(0))
        with server(program, "run", "nuclei", material):
            measure("full resolution beside an analysis", disk, corners(), deep_zoom(0))


if __name__ == "__main__":
    paths = [os.path.abspath(path) for path in sys.argv[1:3]]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        main(*paths)
