"""Compares the CPU time of two builds for the built-in analyses.

    analysis_cost.py MICROTOME OTHER_MICROTOME SLIDE [ROUNDS]

A pixel size of its own for each round makes the node calibrate the slide anew. The slide's own size shows a run after
the check of the scan, which has calibrated it.
"""

import json
import os
import statistics
import sys
import tempfile
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path
from typing import Any

from local_servers import one_node_cluster, run

ANALYSES = ["nuclei", "ihc", "focus", "stain", "tissue"]


def cpu_seconds(process: int) -> float:
    fields = Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Build:
    def __init__(self, program: str, url: str, node: int, slide: str) -> None:
        self.words = [program, "--server", url, "--json"]
        self.node = node
        self.slide = json.loads(run(*self.words, "put", slide))["id"]
        self.microns = self.microtome("run", "tissue", self.slide, "--follow")["result"]["method"]["pixel_um"]

    def microtome(self, *words: str) -> Any:
        return json.loads(run(*self.words, *words))

    def cost(self, analysis: str, nth: int) -> float:
        before = cpu_seconds(self.node)
        size = [f"--param=mpp={self.microns + nth * 1e-6}"] if nth else []
        self.microtome("run", analysis, self.slide, *size, "--follow")
        return cpu_seconds(self.node) - before


@contextmanager
def started(program: str, slide: str) -> Iterator[Build]:
    with tempfile.TemporaryDirectory(dir=".") as data, chdir(data), one_node_cluster(program) as cluster:
        yield Build(program, cluster.url, cluster.node_pid, slide)


def main(program: str, other_program: str, slide: str, rounds: int) -> None:
    with started(program, slide) as ours, started(other_program, slide) as other:
        for position, analysis in enumerate(ANALYSES):
            calibrated = []
            anew = []
            for nth in range(rounds):
                theirs = other.cost(analysis, 0)
                calibrated.append(ours.cost(analysis, 0) / theirs)
                anew.append(ours.cost(analysis, 1 + position * rounds + nth) / theirs)
            ratios = f"{statistics.median(calibrated):.2f} times, or {statistics.median(anew):.2f} with the calibration"
            print(f"{analysis}: {ratios}; the other build took {theirs:.2f} s", flush=True)


if __name__ == "__main__":
    paths = [os.path.abspath(path) for path in sys.argv[1:4]]
    main(paths[0], paths[1], paths[2], int(sys.argv[4]) if sys.argv[4:] else 3)
