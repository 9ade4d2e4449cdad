"""Times small slides from the start of their upload until all are in their cases: intake_rate.py MICROTOME [BEFORE]

Fails if MICROTOME is clearly slower than the earlier program BEFORE.
"""

import json
import os
import statistics
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from local_servers import ready_server

SLIDES = 2_000
SLIDES_PER_CASE = 5
SIDE = 16
ROUNDS = 3
# As in `microtome-bench compare`.
ELAPSED_RATIO_MAX = 1.25
COMMANDS = [
    "users add scanner --service",
    "teams add lab --administrator scanner",
    "cases intake lab --space scans --example S26-01234_A1.tif --accession S26-01234",
    "put rack --space scans --population 1 --jobs 16",
]


def small_slide() -> bytes:
    """A TIFF with one grey tile."""
    tags = {256: SIDE, 257: SIDE, 258: 8, 259: 1, 262: 1, 277: 1, 322: SIDE, 323: SIDE, 324: 8, 325: SIDE * SIDE}
    fields = b"".join(struct.pack("<HHII", tag, 4, 1, value) for tag, value in tags.items())
    header = b"II*\0" + struct.pack("<I", 8 + SIDE * SIDE)
    return header + os.urandom(SIDE * SIDE) + struct.pack("<H", len(tags)) + fields + bytes(4)


def filed(url: str) -> int:
    with urllib.request.urlopen(f"{url}/v1/search/materials?in_case=true&limit=1") as answer:
        return int(json.load(answer)["total"])


def measure(program: str, folder: Path) -> float:
    (folder / "rack").mkdir()
    for number in range(SLIDES):
        name = f"S26-{10_000 + number // SLIDES_PER_CASE}_A{1 + number % SLIDES_PER_CASE}.tif"
        (folder / "rack" / name).write_bytes(small_slide())
    with (
        ready_server(program, "coordinator", folder) as url,
        ready_server(program, "node", folder, "--coordinator", url),
    ):
        began = time.monotonic()
        for words in COMMANDS:
            command = [program, *words.split(), "--server", url]
            subprocess.run(command, check=True, capture_output=True, cwd=folder, env={"HOME": str(folder)})
        uploaded_s = time.monotonic() - began
        while filed(url) < SLIDES:
            time.sleep(0.2)
        filed_s = time.monotonic() - began
    print(f"{program}: uploaded {SLIDES / uploaded_s:.0f} a second, filed {SLIDES / filed_s:.0f}", flush=True)
    return filed_s


def main(programs: list[str]) -> None:
    ratios = []
    for _ in range(ROUNDS):
        seconds = []
        for program in programs:
            with tempfile.TemporaryDirectory() as folder:
                seconds.append(measure(str(Path(program).resolve()), Path(folder)))
        ratios.append(seconds[0] / seconds[-1])
    ratio = statistics.median(ratios)
    if ratio > ELAPSED_RATIO_MAX:
        sys.exit(f"intake takes {ratio:.2f} times as long as with {programs[-1]}")


if __name__ == "__main__":
    main(sys.argv[1:3])
