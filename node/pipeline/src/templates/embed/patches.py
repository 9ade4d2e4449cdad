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
from region import contains, plane_of

Array = NDArray[Any]

# A resolution this near to a whole multiple of the scan's is taken as that, so 0.499 µm is not resampled.
TOLERANCE = 0.05
# Of level 0, in one request.
PIXELS_MAX = 8 * 4096**2
REGIONS_MAX = 256


class PatchGrid:
    def __init__(self, material: str, mpp: float, size: int, region: dict[str, Any] | None) -> None:
        self.material = material
        self.size = size
        self.region = region
        self.plane = plane_of(region)
        self.slide = microtome.calibrated_slide(material, **self.plane)
        factor = mpp / microtome.pixel_size(self.slide)
        if factor < 1 - TOLERANCE:
            sys.exit(f"The scan has {self.slide['mpp_x']:.3g} µm per pixel, which is too coarse. Raise 'mpp' to that.")
        # The side of a patch in pixels of level 0.
        self.step: int = round(size * (round(factor) if abs(round(factor) / factor - 1) <= TOLERANCE else factor))
        self.mpp: float = self.slide["mpp_x"] * self.step / size
        self.columns, self.rows = self.slide["width"] // self.step, self.slide["height"] // self.step
        self.warnings: list[str] = self.slide["calibration"]["warnings"]

    def attributes(self) -> dict[str, Any]:
        """What TRIDENT and CLAM look for at `coords`. CLAM can only cut patches again from a stored level."""
        magnification = self.slide.get("objective_power")
        # A file with a wrong pixel size is not believed about its objective.
        if not magnification or self.slide["calibration"]["pixel_size_source"] == "given":
            magnification = 10 / self.slide["mpp_x"]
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
        xs = np.arange(self.columns + 1) * self.step
        ys = np.arange(self.rows + 1) * self.step
        shares = microtome.tissue_shares(self.slide, xs.tolist(), ys.tolist())
        chosen = np.reshape(shares, (self.rows, self.columns)) >= tissue_min
        if self.region:
            inside = contains(self.region, xs[:-1] + self.step / 2, ys[:-1] + self.step / 2)
            if not inside.any():
                sys.exit("No patch has its centre in the region. Draw a larger one on the slide, or lower 'patch_size'.")
            chosen &= inside
        return np.argwhere(chosen)[:, ::-1] * self.step

    def batches(self, corners: Array, count: int) -> Iterator[tuple[Array, Array]]:
        """Yields corners with their patches. Threads read the next ones while the model works."""

        def read(part: Array) -> tuple[Array, Array]:
            pixels = microtome.regions(self.material, part, self.size, self.size, self.mpp, **self.plane)
            return part, np.frombuffer(pixels, np.uint8).reshape(-1, self.size, self.size, 3)

        threads, count = int(os.environ.get("MICROTOME_CPUS", "1")), min(count, REGIONS_MAX, max(1, PIXELS_MAX // self.step**2))
        with ThreadPoolExecutor(threads) as pool:
            ahead: deque[Future[tuple[Array, Array]]] = deque()
            for first in range(0, len(corners), count):
                ahead.append(pool.submit(read, corners[first : first + count]))
                if len(ahead) > threads:
                    yield ahead.popleft().result()
            yield from (batch.result() for batch in ahead)
