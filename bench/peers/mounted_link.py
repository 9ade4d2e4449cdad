"""Tiles per second with OpenSlide on a mounted share link and on the local file, and the bytes that the mount fetches.

    mounted_link.py LINK SLIDE [ROUNDS]

LINK must have the file SLIDE under the same name. Each round mounts it with an empty cache, and reads 400 tiles of
level 0: at random places, and as a square. Needs rclone, FUSE, openslide-python, openslide-bin and tifffile.
"""

import json
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import openslide
import tifffile

SQUARE = 20
OPTIONS = "--read-only --vfs-cache-mode full --vfs-read-chunk-size 1M --vfs-read-chunk-size-limit 16M --buffer-size 0"

Tiles = list[tuple[int, int]]


def rate(path: Path, tiles: Tiles, side: int) -> float:
    """Includes opening the slide."""
    start = time.perf_counter()
    with openslide.OpenSlide(path) as slide:
        for column, row in tiles:
            slide.read_region((column * side, row * side), 0, (side, side))
    return len(tiles) / (time.perf_counter() - start)


def on_mount(link: str, name: str, tiles: Tiles, side: int) -> tuple[float, float, int]:
    """Returns the rate with an empty and with a filled cache, and the bytes fetched."""
    with tempfile.TemporaryDirectory() as folder:
        mount, control = Path(folder, "mount"), f"{folder}/control"
        mount.mkdir()
        arguments = ["--http-url", link, "--cache-dir", f"{folder}/cache", "--rc", "--rc-addr", f"unix://{control}"]
        rclone = subprocess.Popen(["rclone", "mount", "--quiet", ":http:", str(mount), *arguments, *OPTIONS.split()])
        try:
            while not (mount / name).exists():
                if rclone.poll() is not None:
                    sys.exit("rclone could not mount the link")
                time.sleep(0.05)
            first, second = rate(mount / name, tiles, side), rate(mount / name, tiles, side)
            stats = subprocess.check_output(["rclone", "rc", "--unix-socket", control, "core/stats"])
            return first, second, json.loads(stats)["bytes"]
        finally:
            rclone.send_signal(signal.SIGTERM)
            rclone.wait()


def main(link: str, slide: Path, rounds: int) -> None:
    with tifffile.TiffFile(slide) as tiff:
        page = tiff.pages.first
        side, lengths = page.tilewidth, page.databytecounts
        columns, rows = -(-page.imagewidth // side), -(-page.imagelength // side)
    generator = random.Random(1)
    print("| tiles | local, tiles/s | first read, ratio | second read, ratio | MB needed | MB fetched |")
    for pattern in ("at random", "a square"):
        results = []
        for _ in range(rounds):
            left, top = generator.randrange(columns - SQUARE), generator.randrange(rows - SQUARE)
            tiles = [(left + nth % SQUARE, top + nth // SQUARE) for nth in range(SQUARE**2)]
            if pattern == "at random":
                tiles = [(generator.randrange(columns), generator.randrange(rows)) for _ in tiles]
            first, second, fetched = on_mount(link, slide.name, tiles, side)
            rate(slide, tiles, side)  # Fills the page cache.
            local = rate(slide, tiles, side)
            needed = sum(lengths[row * columns + column] for column, row in tiles)
            results.append((local, first / local, second / local, needed / 1e6, fetched / 1e6))
        cells = [f"{statistics.median(values):.3g} ({min(values):.3g}–{max(values):.3g})" for values in zip(*results)]
        print(f"| {pattern} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]) if len(sys.argv) > 3 else 3)
