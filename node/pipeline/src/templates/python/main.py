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
        result = {"tissue_fraction": round(tissue / pixels, 6), "rows": len(rows)}
        if "warnings" in rows[0]:
            result["warnings"] = rows[0]["warnings"]
        microtome.write("result.json", result)


def measure(run):
    """Returns the tissue in each tile row of the slide or shard, from top to bottom."""
    material = run["inputs"][0]["id"]
    background = run["parameters"].get("background")
    slide = microtome.calibrated_slide(material)

    levels = slide["levels"]
    fitting = [number for number, level in enumerate(levels) if level["width"] * level["height"] <= PIXELS]
    number = fitting[0] if fitting else len(levels) - 1
    level = levels[number]
    width = level["width"]
    height = level["height"]
    tile = level.get("tile_height") or 512

    share = run.get("share") or {"index": 0, "count": 1}
    count = -(-height // tile)
    first = count * share["index"] // share["count"]
    end = count * (share["index"] + 1) // share["count"]
    lines = [min(row * tile, height) / height * slide["height"] for row in range(count + 1)]
    tissue_shares = microtome.tissue_shares(slide, [0, slide["width"]], lines)
    rows = []
    for row in range(first, end):
        top = row * tile
        high = min(tile, height - top)
        if background is None:
            tissue = round(tissue_shares[row][0] * width * high)
        else:
            tissue = count_darker(material, number, level, top, high, background)
        rows.append({"row": row, "pixels": width * high, "tissue": tissue})
        # The first row carries the warnings to the merge step.
        if row == 0 and slide["calibration"]["warnings"]:
            rows[0]["warnings"] = slide["calibration"]["warnings"]
        microtome.progress((row + 1 - first) / (end - first), f"row {row + 1} of {count}")
    return rows


def count_darker(material: str, number: int, level: dict, top: int, high: int, background: int) -> int:
    """Reads a tile row of a level, and counts the pixels whose green is below the background."""
    is_darker = bytes(green < background for green in range(256))
    downsample = level["downsample"]
    count = 0
    for left in range(0, level["width"], WIDTH):
        wide = min(WIDTH, level["width"] - left)
        # The origin of a region is given in pixels of the largest level.
        pixels = microtome.region(material, number, round(left * downsample), round(top * downsample), wide, high)
        # Every third byte is green. translate() avoids a Python loop over the pixels.
        count += pixels[1::3].translate(is_darker).count(1)
    return count


if __name__ == "__main__":
    main()
