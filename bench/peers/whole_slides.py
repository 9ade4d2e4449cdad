"""Shows that real pictures keep their figures on a slide of full size.

    whole_slides.py nuclei|ihc MICRONS_PER_PIXEL PICTURE ...

Each picture is analysed as it is, on 2 mm of glass, and with all others on 25 mm of glass. If NAME.png lies beside
NAME.tif, it is a mask of the nuclei that people have marked, and gives an F1 by centres. Touching nuclei count as one
there. NAME.json beside NAME.png has BCData's marked points instead, each of which takes a cell within 20 pixels.

Needs `microtome` in PATH, a cluster at MICROTOME_SERVER, and numpy, scipy, Pillow, tifffile and imagecodecs.
"""

import csv
import io
import json
import math
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import tifffile
from PIL import Image
from scipy import ndimage

TILE = 256
GLASS = (243, 243, 243)
# Off the borders of the tiles, but on JPEG's blocks, so that compression changes no pixel between the slides.
STEP = 16
MARGIN_UM = 100
POINT_RADIUS = 20

Corner = tuple[int, int]


@dataclass
class Figures:
    cells: int
    positive_percent: float
    mm2: float
    fat_mm2: float
    matches: int


def microtome(*words: str) -> Any:
    return json.loads(subprocess.run(["microtome", "--json", *words], check=True, capture_output=True).stdout)


def encoded(tile: Image.Image) -> bytes:
    packed = io.BytesIO()
    tile.save(packed, "JPEG", quality=90)
    return packed.getvalue()


def tiles(pieces: list[tuple[Image.Image, Corner]], side: int) -> Iterator[bytes]:
    glass = Image.new("RGB", (TILE, TILE), GLASS)
    bare = encoded(glass)
    for top in range(0, side, TILE):
        in_row = [(image, (x, y)) for image, (x, y) in pieces if -TILE < top - y < image.height]
        for left in range(0, side, TILE):
            tile = None
            for image, (x, y) in in_row:
                if -TILE < left - x < image.width:
                    tile = tile or glass.copy()
                    tile.paste(image, (x - left, y - top))
            yield encoded(tile) if tile else bare


def store(pieces: list[tuple[Image.Image, Corner]], side: int, microns: float) -> str:
    with tempfile.NamedTemporaryFile(suffix=".tif") as file:
        with tifffile.TiffWriter(file.name) as tiff:
            for scale in 1, 4, 16:
                reduced = [(image.reduce(scale), (x // scale, y // scale)) for image, (x, y) in pieces]
                tiff.write(
                    tiles(reduced, side // scale),
                    shape=(side // scale, side // scale, 3),
                    dtype="uint8",
                    tile=(TILE, TILE),
                    compression="jpeg",
                    photometric="ycbcr",
                    subfiletype=int(scale > 1),
                    metadata=None,
                    resolution=(1e4 / microns / scale,) * 2,
                    resolutionunit="CENTIMETER",
                )
        return str(microtome("put", file.name)["id"])


def labels_of(path: Path) -> Any:
    if path.with_suffix(".json").exists():
        points = np.zeros(Image.open(path).size[::-1], int)
        for number, point in enumerate(json.loads(path.with_suffix(".json").read_text()), 1):
            points[point["y"], point["x"]] = number
        distances, nearest = ndimage.distance_transform_edt(points == 0, return_indices=True)
        return points[tuple(nearest)] * (distances <= POINT_RADIUS)
    mask = path.with_suffix(".png")
    if mask == path or not mask.exists():
        return None
    return ndimage.label(np.asarray(Image.open(mask).convert("L")) > 0)[0]


def analyse(pipeline: str, slide: str, path: Path, corner: Corner, margin: int | None) -> Figures:
    """With a margin, only the picture and so much around it are analysed."""
    words = []
    if margin is not None:
        size = Image.open(path).size
        xs = corner[0] - margin, corner[0] + size[0] + margin
        ys = corner[1] - margin, corner[1] + size[1] + margin
        ring = [[xs[0], ys[0]], [xs[1], ys[0]], [xs[1], ys[1]], [xs[0], ys[1]]]
        words = ["--param=region=" + json.dumps({"type": "Polygon", "coordinates": [ring]})]
    tissue = microtome("run", "tissue", slide, *words, "--follow")["result"]
    run = microtome("run", pipeline, slide, *words, "--follow")
    output = next(it["material"] for it in run["outputs"] if it["name"] == "cell-table")
    with tempfile.TemporaryDirectory() as folder:
        microtome("get", output, "-o", f"{folder}/cells")
        rows = list(csv.DictReader(Path(folder, "cells").read_text().splitlines()))
    labels = labels_of(path)
    found = set()
    for row in rows:
        x = int(float(row["x"])) - corner[0]
        y = int(float(row["y"])) - corner[1]
        if labels is not None and 0 <= y < labels.shape[0] and 0 <= x < labels.shape[1]:
            found.add(labels[y, x])
    share = run["result"].get("positive_percent", 0)
    return Figures(len(rows), share, tissue["tissue_mm2"], tissue.get("fat_mm2", 0), len(found - {0}))


def main(pipeline: str, microns: float, paths: list[Path]) -> None:
    images = [Image.open(path).convert("RGB") for path in paths]
    per_mm = round(1000 / microns / STEP) * STEP
    columns = math.ceil(math.sqrt(len(paths)))
    apart = 22 * per_mm // columns // STEP * STEP
    corners = [(per_mm + nth % columns * apart, per_mm + nth // columns * apart) for nth in range(len(paths))]
    whole = store(list(zip(images, corners, strict=True)), 25 * per_mm, microns)
    middle = (per_mm // 2 // STEP * STEP,) * 2
    scans: dict[str, list[Figures]] = {"as it is": [], "on 2 mm": [], "on 25 mm": []}
    for path, image, corner in zip(paths, images, corners, strict=True):
        bare = store([(image, (0, 0))], min(image.size), microns)
        scans["as it is"].append(analyse(pipeline, bare, path, (0, 0), None))
        scans["on 2 mm"].append(analyse(pipeline, store([(image, middle)], 2 * per_mm, microns), path, middle, None))
        scans["on 25 mm"].append(analyse(pipeline, whole, path, corner, round(MARGIN_UM / microns)))
    marked = sum(int(labels.max()) for labels in map(labels_of, paths) if labels is not None)
    for name, all_figures in scans.items():
        cells = sum(it.cells for it in all_figures)
        tissue = sum(it.mm2 for it in all_figures)
        fat = sum(it.fat_mm2 for it in all_figures)
        f1 = f", F1 {2 * sum(it.matches for it in all_figures) / (cells + marked):.3f}" if marked else ""
        print(f"{name}: {cells} cells, {tissue:.4f} mm² of tissue, {fat:.4f} of fat{f1}")
    result = microtome("run", pipeline, whole, "--param=cells=false", "--follow")["result"]
    print(f"all of 25 mm in one run: {result.get('cells', result.get('nuclei'))} cells, {result.get('tissue_mm2')} mm²")
    pairs = list(zip(scans["on 2 mm"], scans["on 25 mm"], strict=True))
    counts = max(abs(large.cells / max(1, small.cells) - 1) for small, large in pairs)
    areas = max(abs((large.mm2 + large.fat_mm2) / (small.mm2 + small.fat_mm2) - 1) for small, large in pairs)
    shares = max(abs(large.positive_percent - small.positive_percent) for small, large in pairs)
    print(f"25 mm beside 2 mm, at worst: count {counts:.1%}, area {areas:.1%}, positive share {shares:.1f} points")


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]), [Path(path) for path in sys.argv[3:]])
