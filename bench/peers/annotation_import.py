"""Imports cells with two builds, each time into a new cluster: annotation_import.py MICROTOME OTHER_MICROTOME [ROUNDS]"""

import json
import math
import os
import random
import re
import subprocess
import sys
import tempfile
import time
import uuid
from pathlib import Path

from local_servers import compare, free_port, run, server
from PIL import Image

CELLS, CORNERS, SIDE = 250_000, 12, 4000


def write_cells(count: int, with_ids: bool) -> str:
    rng, features, name = random.Random(1), [], f"cells-{count}-{with_ids}.geojson"
    for _ in range(count):
        x, y = rng.uniform(0, SIDE), rng.uniform(0, SIDE)
        rays = [(rng.uniform(6, 9), math.tau * nth / CORNERS) for nth in range(CORNERS)]
        ring = [[round(x + length * math.cos(angle), 2), round(y + length * math.sin(angle), 2)] for length, angle in rays]
        properties = {"objectType": "detection", "classification": {"name": "Tumor", "color": [200, 0, 0]}}
        feature = {"type": "Feature", "geometry": {"type": "Polygon", "coordinates": [ring + ring[:1]]}, "properties": properties}
        features.append(feature | ({"id": str(uuid.UUID(int=rng.getrandbits(128)))} if with_ids else {}))
    Path(name).write_text(json.dumps({"type": "FeatureCollection", "features": features}))
    return name


def seconds(program: str, file: str) -> float:
    url = f"http://127.0.0.1:{free_port()}"
    Path("cluster.toml").write_text(f'[cluster]\npopulation = 1\n[[coordinators]]\nid = 1\nurl = "{url}"\n')
    os.environ.update(MICROTOME_CONFIG="cluster.toml", MICROTOME_SERVER=url, MICROTOME_NODE_RESERVE="16 MiB")
    with (
        tempfile.TemporaryDirectory(dir=".") as data,
        server(program, "coordinators", "serve", "--id", "1", "--data-dir", f"{data}/coordinator") as coordinator,
        server(program, "nodes", "serve", "--listen", f"127.0.0.1:{free_port()}", "--data-dir", f"{data}/node"),
    ):
        slide = json.loads(run(program, "put", "slide.png", "--json"))["id"]
        start = time.monotonic()
        subprocess.run([program, "slides", "import-annotations", slide, file], check=True, capture_output=True)
        taken = time.monotonic() - start
        peak = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{coordinator}/status").read_text())[0]
        print(f"{program}, {file}: the coordinator needed {int(peak) // 1000} MB", file=sys.stderr)
        return taken


def main(ours: str, other: str, rounds: int) -> None:
    Image.new("RGB", (SIDE, SIDE)).save("slide.png")
    for with_ids in False, True:
        file = write_cells(CELLS, with_ids)
        name = f"s, {'with' if with_ids else 'without'} ids : the other build"
        compare(name, lambda _: seconds(ours, file), lambda _: seconds(other, file), rounds)
    tenth = write_cells(CELLS // 10, True)
    compare("s : a tenth of the cells", lambda _: seconds(ours, file), lambda _: seconds(ours, tenth), rounds)


if __name__ == "__main__":
    programs = [os.path.abspath(path) for path in sys.argv[1:3]]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        main(programs[0], programs[1], int(sys.argv[3]) if len(sys.argv) > 3 else 3)
