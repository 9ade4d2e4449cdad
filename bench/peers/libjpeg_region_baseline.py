"""Minimum cost of a half-size region with libjpeg-turbo: decode the tiles at half size, assemble and re-encode.

    libjpeg_region_baseline.py NODE_URL MATERIAL_ID [REGIONS]

Prints CPU seconds per 1000 regions scaled from 1000 to 500 pixels. The tiles are first fetched from a running node
into memory, so no server, HTTP or file access is measured. The `ycbcr` result skips colour conversion.
"""

import io
import json
import random
import sys
import time
import urllib.request

from PIL import Image

SIDE, QUALITY = 1000, 85


def main(node: str, material: str, regions: int = 200) -> None:
    def get(path: str) -> bytes:
        return urllib.request.urlopen(f"{node}{path}").read()

    slide = json.loads(get(f"/v1/materials/{material}/slide"))
    level = slide["levels"][0]
    tile = level["tile_width"]
    choose = random.Random(7)
    wanted = []
    for _ in range(regions):
        left, top = choose.randrange(level["width"] - SIDE), choose.randrange(level["height"] - SIDE)
        left, top = left & ~1, top & ~1
        columns = range(left // tile, (left + SIDE - 1) // tile + 1)
        rows = range(top // tile, (top + SIDE - 1) // tile + 1)
        tiles = [(c, r, get(f"/tiles/{material}/0/{c}_{r}.jpg")) for r in rows for c in columns]
        wanted.append((left, top, tiles))
    for mode in ("RGB", "YCbCr"):
        begin = time.process_time()
        for left, top, tiles in wanted:
            picture = Image.new(mode, (SIDE // 2, SIDE // 2))
            for column, row, data in tiles:
                part = Image.open(io.BytesIO(data))
                part.draft(mode, (part.width // 2, part.height // 2))
                picture.paste(part, ((column * tile - left) // 2, (row * tile - top) // 2))
            picture.save(io.BytesIO(), "JPEG", quality=QUALITY, subsampling="4:2:0")
        seconds = time.process_time() - begin
        print(f"{mode.lower()}: {seconds / len(wanted) * 1000:.2f} CPU s for 1000 regions")


if __name__ == "__main__":
    main(sys.argv[1].rstrip("/"), sys.argv[2], *(int(number) for number in sys.argv[3:4]))
