"""Measures how much of a slide is tissue, tile row by tile row.

Without arguments, this processes the whole slide or, in a split run, one shard of its rows. "main.py merge" merges the
outputs of the shards. The result is the same either way.
"""

import sys

import microtome

# Maximum pixels of the level to analyse. This is enough to detect tissue.
PIXELS = 16_000_000
# Maximum width of a region, in pixels.
WIDTH = 4096


def main():
    run = microtome.run()
    if sys.argv[1:] == ["merge"]:
        rows = [row for part in run["parts"] for row in microtome.of_part(part, "rows")]
    else:
        rows = measure(run)
    microtome.write("rows.json", rows)

    # A shard has no result. The merge step writes it.
    if run.get("share") is None:
        pixels = sum(row["pixels"] for row in rows)
        tissue = sum(row["tissue"] for row in rows)
        microtome.write("result.json", {"tissue_fraction": round(tissue / pixels, 6), "rows": len(rows)})


def measure(run):
    """Returns the tissue in each tile row of the slide or shard, from top to bottom."""
    material = run["inputs"][0]["id"]
    background = run["parameters"].get("background", 220)
    is_tissue = bytes(green < background for green in range(256))

    levels = microtome.slide(material)["levels"]
    fitting = [number for number, level in enumerate(levels) if level["width"] * level["height"] <= PIXELS]
    number = fitting[0] if fitting else len(levels) - 1
    level = levels[number]
    width, height, downsample = level["width"], level["height"], level["downsample"]
    tile = level.get("tile_height") or 512

    share = run.get("share") or {"index": 0, "count": 1}
    count = -(-height // tile)
    first = count * share["index"] // share["count"]
    end = count * (share["index"] + 1) // share["count"]
    rows = []
    for row in range(first, end):
        top = row * tile
        high = min(tile, height - top)
        tissue = 0
        for left in range(0, width, WIDTH):
            wide = min(WIDTH, width - left)
            # The origin of a region is given in pixels of the largest level.
            pixels = microtome.region(material, number, round(left * downsample), round(top * downsample), wide, high)
            # Every third byte is green. translate() avoids a Python loop over the pixels.
            tissue += pixels[1::3].translate(is_tissue).count(1)
        rows.append({"row": row, "pixels": width * high, "tissue": tissue})
        microtome.progress((row + 1 - first) / (end - first), f"row {row + 1} of {count}")
    return rows


if __name__ == "__main__":
    main()
