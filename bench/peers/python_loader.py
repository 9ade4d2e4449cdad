"""Tiles per second through PyTorch's DataLoader, from a cluster and with openslide-python and FastSlide from the local file.

    python_loader.py MATERIAL SLIDE [ROUNDS]

MATERIAL is the id of the file SLIDE, which has JPEG tiles of up to 256 pixels, in the cluster of MICROTOME_SERVER. Run the cluster on the same cores, so that its
work counts, and read SLIDE and its replicas once before, so that all are in the page cache. Each reader gets the same
256-pixel tiles, with one worker for each core, after an untimed pass over other tiles.

Needs torch, fastslide, openslide-python, openslide-bin and the package in client/python.
"""

import os
import random
import statistics
import sys
import time
import urllib.request
from typing import Any

import fastslide
import microtome
import numpy as np
import openslide
import simplejpeg
from PIL import Image
from torch.utils.data import DataLoader

SIDE, BATCH, TILES = 256, 32, 2048
# FastSlide's own threads only compete with the other workers.
os.environ["NUM_THREADS"] = "1"

Corners = list[tuple[int, int]]


class LocalTiles:
    """Reads as training code does with openslide-python, and scales with the same filters as Microtome."""

    def __init__(self, path: str, corners: Corners, level: int, factor: float) -> None:
        self.path, self.corners, self.level, self.factor = path, corners, level, factor
        self.slide: Any = None

    def __len__(self) -> int:
        return len(self.corners)

    def __getitem__(self, index: int) -> np.ndarray:
        self.slide = self.slide or openslide.OpenSlide(self.path)
        side = round(SIDE * self.factor)
        return scaled(self.slide.read_region(self.corners[index], self.level, (side, side)).convert("RGB"), self.factor)


class FastSlideTiles(LocalTiles):
    """Its cache costs time for scattered tiles. It takes whole pixels of a level, so it never interpolates as the others must."""

    cache: int | None = None

    def __getitem__(self, index: int) -> np.ndarray:
        self.slide = self.slide or fastslide.FastSlide.from_file_path(self.path, cache=self.cache)
        side, corner = round(SIDE * self.factor), self.slide.convert_level0_to_level_native(*self.corners[index], self.level)
        pixels = self.slide.read_region(corner, self.level, (side, side)).numpy()
        return pixels if self.factor == 1 else scaled(Image.fromarray(pixels), self.factor)


def scaled(image: Image.Image, factor: float) -> np.ndarray:
    if factor % 1:
        image = image.resize((SIDE, SIDE), Image.Resampling.BILINEAR)
    elif factor > 1:
        image = image.reduce(int(factor))
    return np.array(image)


class TilesInMemory:
    """The limit for any reader: it decodes one JPEG tile for each item, and has them all in memory already."""

    def __init__(self, jpegs: list[bytes]) -> None:
        self.jpegs = jpegs

    def __getitems__(self, indices: list[int]) -> list[np.ndarray]:
        batch = np.empty((len(indices), SIDE, SIDE, 3), np.uint8)
        return [
            simplejpeg.decode_jpeg(self.jpegs[index], fastdct=False, fastupsample=False, buffer=pixels)
            for index, pixels in zip(indices, batch)
        ]


def stored_tiles(material: str, level: int, corners: Corners, span: int) -> list[bytes]:
    """Returns the file's tile at each corner."""
    server, token = os.environ["MICROTOME_SERVER"].split(",")[0], os.environ.get("MICROTOME_TOKEN")
    urls = [f"{server}/tiles/{material}/{level}/{x // span}_{y // span}.jpg" for x, y in corners]
    return [urllib.request.urlopen(f"{url}?token={token}" if token else url).read() for url in urls]


def rate(dataset: LocalTiles | TilesInMemory | microtome.TileDataset) -> tuple[float, int]:
    """Returns tiles per second in the second half of the dataset, and a checksum of those tiles."""
    order = list(range(TILES // 4))
    workers = len(os.sched_getaffinity(0))
    loader = DataLoader(dataset, BATCH, sampler=order, num_workers=workers, persistent_workers=True)
    # Starts the workers and opens the slide in each.
    for _ in loader:
        pass
    order[:] = range(TILES, 2 * TILES)
    start = time.perf_counter()
    checksum = sum(int(batch.numpy()[:, ::51, ::51].sum()) for batch in loader)
    return TILES / (time.perf_counter() - start), checksum


def choose_corners(slide: microtome.Slide, pattern: str, span: int, generator: random.Random) -> Corners:
    """`span` is a tile's side in pixels of level 0."""
    width, height = (side - span - 16 for side in slide.dimensions)
    if pattern == "at random":
        return [(generator.randrange(width), generator.randrange(height)) for _ in range(2 * TILES)]
    grid = [(x, y) for y in range(0, height, span) for x in range(0, width, span)]
    if pattern == "grid, shuffled":
        return generator.choices(grid, k=2 * TILES)
    first = generator.randrange(len(grid))
    return [grid[(first + nth) % len(grid)] for nth in range(2 * TILES)]


def main(material: str, path: str, rounds: int) -> None:
    slides = [microtome.Slide(material, decode="client"), microtome.Slide(material, decode="node")]
    slide, generator = slides[0], random.Random(1)
    if not slide.mpp or slide.level_count < 2:
        sys.exit("the slide must state its resolution and have two levels")
    cases = [(0, 1, "grid, shuffled"), (0, 1, "grid, in order"), (0, 1, "at random")]
    cases += [(1, 1, "grid, shuffled"), (1, 1, "at random"), (0, 2, "grid, shuffled"), (0, 2, "at random"), (0, 1.5, "grid, shuffled")]
    print(
        "| µm per pixel | level | tiles | local, tiles/s | FastSlide | Microtome | decoded by nodes | limit |\n" + "|---" * 8 + "|"
    )
    for level, factor, pattern in cases:
        downsample = slide.level_downsamples[level] * factor
        mpp, results = slide.mpp[0] * downsample, []
        for _ in range(rounds):
            corners = choose_corners(slide, pattern, round(SIDE * downsample), generator)
            local, expected = rate(LocalTiles(path, corners, level, factor))
            fast = FastSlideTiles(path, corners, level, factor)
            fast.cache = 32 << 20 if pattern == "grid, in order" else None
            results.append([local, rate(fast)[0] / local])
            for remote in slides:
                tiles, checksum = rate(microtome.TileDataset([(remote, *corner) for corner in corners], SIDE, mpp=mpp))
                if checksum != expected:
                    sys.exit(f"the pixels differ at {mpp:.2f} µm per pixel")
                results[-1].append(tiles / local)
            if factor == 1:
                jpegs = stored_tiles(material, level, corners, round(SIDE * downsample))
                results[-1].append(rate(TilesInMemory(jpegs))[0] / local)
        local_rates, *ratios = zip(*results)
        cells = [f"{statistics.median(values):.1f} ({min(values):.1f}–{max(values):.1f})" for values in ratios]
        source = f"{level}, reduced {factor} ×" if factor > 1 else level
        print(
            f"| {mpp:.2f} | {source} | {pattern} | {statistics.median(local_rates):.0f} | {' | '.join(cells)} |",
            flush=True,
        )


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]) if len(sys.argv) > 3 else 3)
