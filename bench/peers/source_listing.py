"""Times `serve` on a folder of many slides, and a scan beside `find`.

Usage, in an empty folder: source_listing.py MICROTOME [SLIDES]
"""

import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import tifffile
from local_servers import compare
from source_slides import Served, serve, wait_for


def write_slides(count: int) -> None:
    """They are small, because listing does not depend on size. No two have the same bytes."""
    tifffile.imwrite("one.tif", np.full((256, 256, 3), 200, "uint8"), tile=(256, 256), compression="jpeg")
    slide = Path("one.tif").read_bytes()
    for number in range(count):
        path = Path(f"slides/batch-{number // 100}/S26-{number:06}-HE.svs")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(slide + str(number).encode())
    # Files that have just been written would wait.
    time.sleep(6)


def scan(served: Served) -> float:
    request = served.ask("sources/slides/scans", "POST", json={})["requested_scan"]
    wait_for(lambda: served.ask("sources/slides")["last_scan"]["request"] >= request, 0.5)
    return float(served.ask("sources/slides")["last_scan"]["took_ms"] / 1000)


def find(_round: int) -> float:
    began = time.monotonic()
    subprocess.run(["find", "slides", "-printf", "%p %s %T@\n"], stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - began


def report(served: Served, what: str, began: float) -> None:
    peak_kib = int(Path(f"/proc/{served.process.pid}/status").read_text().split("VmHWM:")[1].split()[0])
    print(f"{what} after {time.monotonic() - began:.1f} s, at most {peak_kib * 1024 / 1e6:.0f} MB", flush=True)


def main(program: str, count: str = "100000") -> None:
    if not Path("slides").exists():
        write_slides(int(count))
    began = time.monotonic()
    with serve(program, "slides") as served:
        material = served.first_material()
        wait_for(lambda: served.tile(material, 0, 0))
        report(served, "the first tile", began)
        wait_for(lambda: served.ask("sources/slides").get("last_scan"), 0.5)
        report(served, f"{served.ask('sources/slides')['totals']['files']} listed", began)
        compare("scan while hashing, s", lambda _: scan(served), find, 5)
        served.wait_until_verified()
        report(served, "all verified", began)
        compare("scan, s", lambda _: scan(served), find, 5)


if __name__ == "__main__":
    main(*sys.argv[1:])
