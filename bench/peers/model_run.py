"""Times the pipeline template `onnx` in a cluster, and the same program over openslide-python on the local file.

    model_run.py MATERIAL SLIDE MPP [MODEL]

MATERIAL is the id of the file SLIDE in the cluster of MICROTOME_SERVER, which runs on the same cores and has no such
pipeline yet. MODEL is an ONNX classifier; without it, the template's placeholder runs, and reading tiles is nearly all the work.

Needs `microtome` and `micromamba` in PATH, and numpy, onnxruntime, pillow, openslide-python and openslide-bin.
"""

import json
import os
import runpy
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import numpy as np
import openslide
from PIL import Image

ROUNDS = 3


class LocalHelpers:
    """Replaces the template's `microtome.py`, and reads the local file."""

    def __init__(self, path: str, mpp: float) -> None:
        self.file, self.mpp, self.OUTPUTS = openslide.OpenSlide(path), mpp, Path(tempfile.mkdtemp(dir="."))
        self.native_mpp = float(self.file.properties[openslide.PROPERTY_NAME_MPP_X])

    def run(self) -> dict[str, Any]:
        return {"inputs": [{"id": ""}], "databases": [], "parameters": {"mpp": self.mpp, "tissue": 0.25}}

    def calibrated_slide(self, _material: str) -> dict[str, Any]:
        return {"width": self.file.dimensions[0], "height": self.file.dimensions[1], "calibration": {"warnings": []}}

    def pixel_size(self, _slide: object) -> float:
        return self.native_mpp

    def tissue_shares(self, _slide: object, xs: list[float], ys: list[float]) -> Any:
        """A local file has no calibration, so tissue is what has colour in an overview."""
        columns = len(xs) - 1
        rows = len(ys) - 1
        pixels = self.regions("", [(0, 0)], 4 * columns, 4 * rows, xs[1] * self.native_mpp / 4)
        return (np.ptp(np.frombuffer(pixels, np.uint8).reshape(rows, 4, columns, 4, 3), axis=4) > 20).mean(axis=(1, 3))

    def regions(self, _material: str, corners: list[tuple[int, int]], width: int, height: int, mpp: float) -> bytes:
        level = self.file.get_best_level_for_downsample(1.01 * mpp / self.native_mpp)
        factor = mpp / self.native_mpp / self.file.level_downsamples[level]
        tiles = (self.file.read_region(at, level, (round(width * factor), round(height * factor))) for at in corners)
        return b"".join(tile.convert("RGB").resize((width, height), Image.Resampling.BILINEAR).tobytes() for tile in tiles)

    def progress(self, _fraction: float, _label: str) -> None:
        pass

    def write(self, name: str, value: object) -> None:
        (self.OUTPUTS / name).write_text(json.dumps(value))


def timed(*arguments: str) -> tuple[float, Any]:
    start = time.perf_counter()
    output = subprocess.run(arguments, check=True, stdout=subprocess.PIPE).stdout
    return time.perf_counter() - start, json.loads(output)


def run_locally(path: str, mpp: float) -> None:
    helpers = LocalHelpers(path, mpp)
    sys.modules["microtome"] = helpers  # type: ignore[assignment]
    os.environ["MICROTOME_CPUS"] = "2"
    sys.path.insert(0, os.getcwd())
    runpy.run_path("main.py", run_name="__main__")
    print((helpers.OUTPUTS / "result.json").read_text())


def compare(material: str, path: str, mpp: str, model: str | None) -> None:
    def install(*options: str) -> float:
        return timed("microtome", "pipelines", "install", ".", "--json", *options)[0]

    def run(mpp: str) -> tuple[float, Any]:
        return timed("microtome", "run", "bench-model", material, f"--param=mpp={mpp}", "--follow", "--json")

    subprocess.run(["microtome", "pipelines", "new", "bench-model", "--template=onnx", "--folder=."], check=True)
    # At this resolution a slide has few tiles.
    print(f"from the folder to the first result: {install() + run('32')[0]:.1f} s")
    print(f"after an edit: {statistics.median(install('--bump') + run('32')[0] for _ in range(ROUNDS)):.1f} s")
    if model:
        shutil.copy(model, "model.onnx")
        install("--bump")
    for _ in range(ROUNDS):
        (ours, result), (theirs, expected) = run(mpp), timed(sys.executable, __file__, "--local", path, mpp)
        tiles, expected_tiles = result["result"]["tiles"], expected["tiles"]
        ratio = (tiles / ours) / (expected_tiles / theirs)
        print(f"{tiles} tiles in {ours:.1f} s; locally {expected_tiles} in {theirs:.1f} s; ratio of the rates {ratio:.2f}")


if __name__ == "__main__":
    if sys.argv[1] == "--local":
        run_locally(sys.argv[2], float(sys.argv[3]))
    else:
        files = [os.path.abspath(path) for path in [sys.argv[2], *sys.argv[4:5]]]
        with tempfile.TemporaryDirectory() as folder:
            os.chdir(folder)
            compare(sys.argv[1], files[0], sys.argv[3], files[1] if len(files) > 1 else None)
