"""Finds the patches that have tissue, and reads them from the node."""

import os
import sys
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import microtome
import numpy as np
from numpy.typing import NDArray

Array = NDArray[Any]

# A resolution this near to a whole multiple of the scan's is taken as that, so 0.499 µm is not resampled.
TOLERANCE = 0.05
# Pixels along a patch's side in the overview.
OVERVIEW = 8
# The overview is read in squares of this many stored pixels, for slides without small levels.
READ_SIDE = 4096
REGIONS_MAX = 256


class PatchGrid:
    def __init__(self, material: str, mpp: float, size: int) -> None:
        self.material, self.size, self.slide = material, size, microtome.slide(material)
        if not self.slide.get("mpp_x"):
            sys.exit("The file states no pixel size, so the size of a patch is unknown. Export the slide with one.")
        factor = mpp / self.slide["mpp_x"]
        if factor < 1 - TOLERANCE:
            sys.exit(f"The scan has {self.slide['mpp_x']:.3g} µm per pixel, which is too coarse. Raise 'mpp' to that.")
        # The side of a patch in pixels of level 0.
        self.step: int = round(size * (round(factor) if abs(round(factor) / factor - 1) <= TOLERANCE else factor))
        self.mpp: float = self.slide["mpp_x"] * self.step / size
        self.columns, self.rows = self.slide["width"] // self.step, self.slide["height"] // self.step
        self.warnings = ["This is fluorescence, but tissue is looked for as in brightfield."] * bool(self.slide.get("channels"))

    def attributes(self) -> dict[str, Any]:
        """What TRIDENT and CLAM look for at `coords`. CLAM can only cut patches again from a stored level."""
        magnification = self.slide.get("objective_power") or 10 / self.slide["mpp_x"]
        sides = [level["downsample"] * self.size for level in self.slide["levels"]]
        return {
            "patch_size": self.size,
            "patch_size_level0": self.step,
            "level0_magnification": magnification,
            "target_magnification": magnification * self.size / self.step,
            "level0_width": self.slide["width"],
            "level0_height": self.slide["height"],
            "overlap": 0,
            "mpp": self.mpp,
        } | {"patch_level": level for level, side in enumerate(sides) if abs(side / self.step - 1) < 0.005}

    def corners(self, tissue_min: float) -> Array:
        """Row by row, as files have their tiles."""
        stored = max(level["downsample"] for level in self.slide["levels"] if level["downsample"] <= self.step / OVERVIEW)
        span, tissue = max(1, int(READ_SIDE * stored / self.step)), np.zeros((self.rows, self.columns))
        for row in range(0, self.rows, span):
            for column in range(0, self.columns, span):
                part = tissue[row : row + span, column : column + span]
                (rows, columns), corner = part.shape, (column * self.step, row * self.step)
                pixels = microtome.regions(self.material, [corner], columns * OVERVIEW, rows * OVERVIEW, self.mpp * self.size / OVERVIEW)
                part[:] = is_tissue(np.frombuffer(pixels, np.uint8).reshape(rows, OVERVIEW, columns, OVERVIEW, 3)).mean(axis=(1, 3))
        return np.argwhere(tissue >= tissue_min)[:, ::-1] * self.step

    def batches(self, corners: Array, count: int) -> Iterator[tuple[Array, Array]]:
        """Yields corners with their patches. Threads read the next ones while the model works."""

        def read(part: Array) -> tuple[Array, Array]:
            pixels = microtome.regions(self.material, part, self.size, self.size, self.mpp)
            return part, np.frombuffer(pixels, np.uint8).reshape(-1, self.size, self.size, 3)

        threads, count = int(os.environ.get("MICROTOME_CPUS", "1")), min(count, REGIONS_MAX, max(1, 8 * READ_SIDE**2 // self.step**2))
        with ThreadPoolExecutor(threads) as pool:
            ahead: deque[Future[tuple[Array, Array]]] = deque()
            for first in range(0, len(corners), count):
                ahead.append(pool.submit(read, corners[first : first + count]))
                if len(ahead) > threads:
                    yield ahead.popleft().result()
            yield from (batch.result() for batch in ahead)


def is_tissue(pixels: Array) -> Array:
    """Coloured, or a little coloured and darker than glass, as a faint counterstain is."""
    red, green, blue = np.moveaxis(pixels, -1, 0)
    darkest, brightest = np.minimum(np.minimum(red, green), blue), np.maximum(np.maximum(red, green), blue)
    return np.asarray((brightest > 40) & (brightest - darkest > np.where(darkest < 205, 6, 20)))
