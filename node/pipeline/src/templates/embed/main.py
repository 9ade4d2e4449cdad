"""Computes features for the patches of a slide or shard. "main.py merge" joins the shards."""

import gc
import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import h5py
import microtome
import numpy as np
from clusters import write_overlay
from patches import Array, PatchGrid

MODEL = os.environ.get("MODEL", "model")
ROWS_AT_ONCE = 4096


def main() -> None:
    run = microtome.run()
    grid = PatchGrid(run["inputs"][0]["id"], run["parameters"]["mpp"], int(run["parameters"]["patch_size"]), run["parameters"].get("region"))
    name = Path(run["inputs"][0]["name"]).stem
    path = run["inputs"][0].get("key") or run["inputs"][0]["name"]
    # What the encoder says about itself. Shards hand it to the merge.
    description: dict[str, Any] = {}
    with h5py.File(microtome.OUTPUTS / "features.h5", "w") as file:
        for coords, features in read_shards(run, description) if sys.argv[1:] == ["merge"] else compute(run, grid, description):
            append(file, "coords", coords)
            append(file, "features", features)
        if run["share"]:
            file.attrs["description"] = json.dumps(description)
            return
        if "coords" not in file:
            sys.exit("No patch has enough tissue. Lower the parameter 'tissue' for a pale stain, or 'mpp' for a small image.")
        warnings = grid.warnings + description.pop("warnings", [])
        file["coords"].attrs.update(grid.attributes() | grid.plane, name=name, path=path)
        file["features"].attrs.update(description, name=name, path=path, encoder=MODEL)
        patches, dimensions = file["features"].shape
        result = {"patches": patches, "dimensions": dimensions, "model": MODEL, "mpp": round(grid.mpp, 4)} | description
        result |= write_overlay(file["coords"][:], file["features"], grid, microtome.OUTPUTS / "clusters.png")
    result["intended_use"] = "For research and teaching. Not certified for diagnosis."
    microtome.write("result.json", result | ({"warnings": warnings} if warnings else {}))


def compute(run: dict[str, Any], grid: PatchGrid, description: dict[str, Any]) -> Iterator[tuple[Array, Array]]:
    share = run["share"] or {"index": 0, "count": 1}
    corners = np.array_split(grid.corners(run["parameters"]["tissue"]), share["count"])[share["index"]]
    if not len(corners):
        return
    microtome.progress(0, "loading the model")
    # Loading makes a great many lasting objects. The collector would search them again and again, and once more at the exit.
    gc.disable()
    # PyTorch takes seconds to import, and a merge does not need it.
    from encoder import Encoder

    encoder = Encoder(Path("model"), run["parameters"]["normalisation"], run["parameters"]["pooling"])
    gc.freeze()
    gc.enable()
    done = 0
    for coords, patches in grid.batches(corners, max(1, encoder.batch_pixels // grid.size**2)):
        yield coords, encoder(patches)
        done += len(coords)
        microtome.progress(done / len(corners), f"patch {done} of {len(corners)}")
    # An encoder of one's own needs none.
    description.update(getattr(encoder, "description", {}))


def read_shards(run: dict[str, Any], description: dict[str, Any]) -> Iterator[tuple[Array, Array]]:
    for [output] in run["parts"]:
        with h5py.File(output["path"], locking=False) as file:
            description.update(json.loads(file.attrs["description"]))
            for first in range(0, len(file.get("coords", [])), ROWS_AT_ONCE):
                yield file["coords"][first : first + ROWS_AT_ONCE], file["features"][first : first + ROWS_AT_ONCE]


def append(file: h5py.File, name: str, rows: Array) -> None:
    if name not in file:
        file.create_dataset(name, data=rows[:0], maxshape=(None, rows.shape[1]), chunks=(32, rows.shape[1]))
    file[name].resize(len(file[name]) + len(rows), axis=0)
    file[name][-len(rows) :] = rows


if __name__ == "__main__":
    main()
