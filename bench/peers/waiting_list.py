"""Measures the coordinator's CPU time for each slide without a number, while "Needs a case" fills.

waiting_list.py MICROTOME...
"""

import json
import os
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from two_builds import server

BATCH = 300
BATCHES = 10
SIDE = 16


def small_slide() -> bytes:
    """A TIFF with one grey tile."""
    tags = {256: SIDE, 257: SIDE, 258: 8, 259: 1, 262: 1, 277: 1, 322: SIDE, 323: SIDE, 324: 8, 325: SIDE * SIDE}
    fields = b"".join(struct.pack("<HHII", tag, 4, 1, value) for tag, value in tags.items())
    header = b"II*\0" + struct.pack("<I", 8 + SIDE * SIDE)
    return header + os.urandom(SIDE * SIDE) + struct.pack("<H", len(tags)) + fields + bytes(4)


def cpu_seconds_of_first_child() -> float:
    child = Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()[0]
    fields = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def waiting(url: str) -> int:
    with urllib.request.urlopen(f"{url}/v1/search/materials?in_case=true&limit=1") as answer:
        return int(json.load(answer)["total"])


def measure(program: str, folder: Path) -> None:
    with server(program, "coordinator", folder) as url, server(program, "node", folder, "--coordinator", url):

        def run(words: str) -> None:
            command = [program, *words.split(), "--server", url]
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd=folder, env={"HOME": str(folder)})

        run("users add scanner --service")
        run("teams add lab --administrator scanner")
        run("cases intake lab --space scans --example S26-01234.svs --accession S26-01234")
        start = cpu_seconds_of_first_child()
        totals = []
        for batch in range(BATCHES):
            (folder / f"rack{batch}").mkdir()
            for number in range(BATCH):
                (folder / f"rack{batch}/scan_{number}.tif").write_bytes(small_slide())
            run(f"put rack{batch} --space scans --population 1")
            while waiting(url) < (batch + 1) * BATCH:
                time.sleep(0.5)
            totals.append(cpu_seconds_of_first_child() - start)
    print(
        f"{program}: first {BATCH} {totals[0]:.2f} s, last {BATCH} {totals[-1] - totals[-2]:.2f} s,",
        f"all {totals[-1]:.2f} s",
    )


if __name__ == "__main__":
    for given in sys.argv[1:]:
        with tempfile.TemporaryDirectory() as temporary:
            measure(given, Path(temporary))
