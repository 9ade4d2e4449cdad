"""Finds the tiles that have tissue, and reads them from the node as the model wants them."""

import math
import os
import sys
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image
from preparation import Preparation
from region import contains, plane_of

import microtome

CPUS = int(os.environ.get("MICROTOME_CPUS", "1"))
# Tiles in one request.
BATCH = 16
# The node reduces a larger tile to this side, before it is resized here.
READ_SIDE_MAX = 1024


class Tiles:
    def __init__(self, material: str, preparation: Preparation, parameters: dict[str, Any]) -> None:
        self.material = material
        self.preparation = preparation
        region = parameters.get("region")
        self.plane = plane_of(region)
        self.slide = microtome.calibrated_slide(material, **self.plane)
        pixel_um = microtome.pixel_size(self.slide)
        # The side of a tile in pixels of level 0, and in the pixels that the node is asked for.
        self.step: float = preparation.patch * preparation.mpp / pixel_um
        self.read_side = preparation.size
        if preparation.is_described:
            # Such a model has learnt from whole pixels of the scan, resized by Pillow.
            self.step = max(1, round(self.step))
            self.read_side = min(round(self.step), READ_SIDE_MAX)
        self.side_um: float = self.step * pixel_um
        self.columns = math.ceil(self.slide["width"] / self.step)
        self.rows = math.ceil(self.slide["height"] / self.step)

        xs = np.arange(self.columns + 1) * self.step
        ys = np.arange(self.rows + 1) * self.step
        chosen = np.array(microtome.tissue_shares(self.slide, xs.tolist(), ys.tolist())) >= parameters["tissue"]
        if region:
            inside = contains(region, xs[:-1] + self.step / 2, ys[:-1] + self.step / 2)
            if not inside.any():
                sys.exit("No tile has its centre in the region. Draw a larger one on the slide.")
            chosen &= inside
        # Each tile's row and column, and its corner in pixels of level 0.
        self.cells: list[list[int]] = np.argwhere(chosen).tolist()
        self.corners = [(round(column * self.step), round(row * self.step)) for row, column in self.cells]

    def batches(self, count: int) -> Iterator[NDArray[np.float32]]:
        """Yields normalised tiles. Threads read the next batches while the model works."""
        with ThreadPoolExecutor(CPUS) as pool:
            ahead: deque[Future[NDArray[np.float32]]] = deque()
            for first in range(0, len(self.corners), count):
                ahead.append(pool.submit(self.read, self.corners[first : first + count]))
                if len(ahead) > CPUS:
                    yield ahead.popleft().result()
            yield from (batch.result() for batch in ahead)

    def read(self, corners: list[tuple[int, int]]) -> NDArray[np.float32]:
        side = self.read_side
        mpp = self.side_um / side
        pieces = []
        for first in range(0, len(corners), BATCH):
            part = corners[first : first + BATCH]
            pieces.append(microtome.regions(self.material, part, side, side, mpp, **self.plane))
        pixels = np.frombuffer(b"".join(pieces), np.uint8).reshape(-1, side, side, 3)
        size = self.preparation.size
        if side != size:
            resized = [Image.fromarray(tile).resize((size, size), Image.Resampling.BILINEAR) for tile in pixels]
            pixels = np.stack([np.asarray(tile) for tile in resized])
        return self.preparation.normalised(pixels)
