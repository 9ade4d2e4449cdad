"""Times small uploads with two builds of Microtome in turn.

two_builds.py MICROTOME BEFORE ROUNDS
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack, closing
from itertools import count
from pathlib import Path

from local_servers import ready_server

FILES = 300
FILE_BYTES = 100_000

Rounds = Generator[float, None, None]


def uploads(program: str, folder: Path) -> Rounds:
    """The servers keep running, so that short turns give both programs the same state of the machine."""
    (folder / "files").mkdir()
    for number in range(FILES):
        (folder / f"files/{number}.bin").write_bytes(os.urandom(FILE_BYTES))
    with (
        ready_server(program, "coordinator", folder) as url,
        ready_server(program, "node", folder, "--coordinator", url),
    ):
        put = [program, "put", str(folder / "files"), "--population", "1", "--jobs", "16", "--server", url]
        for number in count():
            began = time.perf_counter()
            subprocess.run([*put, "--space", f"s{number}"], check=True, capture_output=True, env={"HOME": str(folder)})
            seconds = time.perf_counter() - began
            # The inspection of these files must not slow the other program.
            time.sleep(0.4)
            yield seconds


def compare(workload: Callable[[str, Path], Rounds]) -> None:
    now: list[float] = []
    before: list[float] = []
    with ExitStack() as stack:
        turns = []
        for program, seconds in [(sys.argv[1], now), (sys.argv[2], before)]:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            rounds = stack.enter_context(closing(workload(os.path.abspath(program), folder)))
            # The first round warms up.
            next(rounds)
            turns.append((rounds, seconds))
        for _ in range(int(sys.argv[3])):
            turns.reverse()
            for rounds, seconds in turns:
                seconds.append(next(rounds))
    ratios = sorted(one / other for one, other in zip(now, before, strict=True))
    # The rank of the true median has a standard deviation of half the root of the count.
    outside = max(0, int(len(ratios) / 2 - len(ratios) ** 0.5))
    print(
        f"{workload.__name__}: {statistics.median(now):.3f} s, before {statistics.median(before):.3f} s;",
        f"median ratio {statistics.median(ratios):.3f},",
        f"95 % interval {ratios[outside]:.3f} to {ratios[-1 - outside]:.3f}",
        flush=True,
    )


if __name__ == "__main__":
    compare(uploads)
