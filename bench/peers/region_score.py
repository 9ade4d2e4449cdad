"""Times `ihc` on 1 mm², from the command to its answer, beside OpenSlide with the watershed of cell_accuracy.py.

    region_score.py MATERIAL SLIDE

MATERIAL is the id of the file SLIDE, which has 0.25 µm per pixel and tissue in its middle. Needs openslide-python too.
"""

import json
import sys
import time
from multiprocessing import Pool

import openslide
from cell_accuracy import as_cells, microtome, stains_of, watershed

SIDE = 4000
PART = 1000


def count(corner: tuple[int, int]) -> int:
    image = openslide.OpenSlide(sys.argv[2]).read_region(corner, 0, (PART, PART)).convert("RGB")
    return len(as_cells(watershed(stains_of(image), 0.1, 0.5, 4, 30)).dab)


if __name__ == "__main__":
    x, y = ((side - SIDE) // 2 for side in openslide.OpenSlide(sys.argv[2]).dimensions)
    region = {"type": "Polygon", "coordinates": [[[x, y], [x + SIDE, y], [x + SIDE, y + SIDE], [x, y + SIDE], [x, y]]]}
    with Pool() as pool:
        for _ in range(5):
            start = time.perf_counter()
            cells = microtome("run", "ihc", sys.argv[1], f"--param=region={json.dumps(region)}", "--follow")["result"]["cells"]
            ours = time.perf_counter() - start
            found = sum(pool.map(count, [(x + across, y + down) for across in range(0, SIDE, PART) for down in range(0, SIDE, PART)]))
            print(f"{cells} cells in {ours:.2f} s, {(time.perf_counter() - start - ours) / ours:.1f} × as fast as the peer, which finds {found}")
