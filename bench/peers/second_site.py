"""Measures how long a note and a small slide take to reach a second site, and what waiting for them costs.

second_site.py MICROTOME BEFORE FILES

All servers are MICROTOME. The last row uses the `replicate` of BEFORE, which copies no notes.
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from two_builds import answers, server
from waiting_list import small_slide

FOLDER_FILES = 5_000
TRIES = 7
IDLE_S = 15
GIVE_UP_S = 120


def read(url: str, body: dict[str, str] | None = None) -> str:
    data = json.dumps(body).encode() if body else None
    with urllib.request.urlopen(urllib.request.Request(url, data, {"Content-Type": "application/json"})) as answer:
        return str(answer.read().decode())


def seconds_until(has_happened: Callable[[], bool]) -> float:
    start = time.monotonic()
    while not has_happened() and time.monotonic() - start < GIVE_UP_S:
        time.sleep(0.1)
    return time.monotonic() - start


def cpu_seconds() -> float:
    """Of the coordinators and the command. The nodes' scrub does not depend on the replication."""
    ticks = 0
    for child in Path(f"/proc/self/task/{os.getpid()}/children").read_text().split():
        if Path(f"/proc/{child}/cmdline").read_text().split("\0")[1] != "node":
            fields = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()
            ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def idle_load() -> str:
    start = cpu_seconds()
    time.sleep(IDLE_S)
    return f"{(cpu_seconds() - start) / IDLE_S:.1%} of a core"


def summary(seconds: list[float]) -> str:
    return f"median {statistics.median(seconds):.1f} s, longest {max(seconds):.1f} s"


@dataclass
class Sites:
    program: str
    folder: Path
    first: str
    second: str

    def run(self, words: str, url: str) -> str:
        command = [self.program, *words.split(), "--server", url]
        return subprocess.check_output(command, cwd=self.folder, text=True, stderr=subprocess.DEVNULL)

    def fill(self, count: int) -> None:
        (self.folder / "files").mkdir()
        for first in range(0, count, FOLDER_FILES):
            for number in range(first, min(count, first + FOLDER_FILES)):
                (self.folder / f"files/{number}.bin").write_bytes(os.urandom(64))
            self.run("put files --space lab --population 1 --jobs 32", self.first)
            for file in (self.folder / "files").iterdir():
                file.unlink()
        # Files are inspected in the order of their arrival.
        while '"content"' not in read(f"{self.first}/v1/materials?limit=1"):
            time.sleep(1)

    @contextmanager
    def following(self, program: str, scope: str) -> Iterator[subprocess.Popen[str]]:
        words = f"cluster replicate {scope} --follow --population 1 --jobs 32 --server {self.first} --to {self.second}"
        with subprocess.Popen([program, *words.split()], stdout=subprocess.PIPE, text=True) as job:
            try:
                yield job
            finally:
                job.kill()

    def delay_of_slide(self, name: str) -> float:
        (self.folder / name).write_bytes(small_slide())
        self.run(f"put {name} --space lab --path {name} --population 1", self.first)
        return seconds_until(lambda: answers(f"{self.second}/v1/spaces/lab/files/{name}"))

    def delay_of_note(self, name: str) -> float:
        def notes(url: str) -> str:
            material = json.loads(read(f"{url}/v1/spaces/lab/files?prefix={name}"))["items"][0]["material"]
            return f"{url}/v1/materials/{material}/notes"

        copied = notes(self.second)
        read(notes(self.first), {"text": "Recut"})
        return seconds_until(lambda: "Recut" in read(copied))

    def measure(self, scope: str) -> None:
        start = time.monotonic()
        with self.following(self.program, scope) as job:
            next(line for line in job.stdout or [] if ": up to date" in line)
            first_round = time.monotonic() - start
            names = [f"new{scope}{number}.tif" for number in range(TRIES)]
            slides = summary([self.delay_of_slide(name) for name in names])
            notes = summary([self.delay_of_note(name) for name in names])
            print(
                f"{scope}: first round {first_round:.0f} s; slide {slides}; note {notes}; idle {idle_load()}",
                flush=True,
            )


def main(program: str, before: str, count: int, folder: Path) -> None:
    os.environ["HOME"] = str(folder)
    with ExitStack() as stack:
        urls = []
        for site in [folder / "first", folder / "second"]:
            site.mkdir()
            urls.append(stack.enter_context(server(program, "coordinator", site)))
            stack.enter_context(server(program, "node", site, "--coordinator", urls[-1]))
        sites = Sites(program, folder, *urls)
        sites.fill(count)
        print(f"{count} files are stored", flush=True)
        sites.measure("--all")
        print(f"without a replication: idle {idle_load()}", flush=True)
        start = time.monotonic()
        sites.run("cluster take-over", sites.second)
        print(f"take-over: {time.monotonic() - start:.1f} s", flush=True)
        sites.measure("lab")
        with sites.following(before, "lab"):
            # The first one is found by the first round, and the second has to wait for the next.
            delays = [sites.delay_of_slide(f"before{number}.tif") for number in range(2)]
            print(f"lab, before: slide {delays[1]:.1f} s", flush=True)
        start = time.monotonic()
        sites.run(f"cluster replicate --all --to {sites.first} --population 1", sites.second)
        print(f"going back, which compares everything twice: {time.monotonic() - start:.0f} s")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(sys.argv[1], sys.argv[2], int(sys.argv[3]), Path(temporary))
