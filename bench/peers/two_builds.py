"""Times small uploads with two builds of Microtome in turn.

two_builds.py MICROTOME BEFORE ROUNDS
"""

import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from itertools import count
from pathlib import Path

FILES = 300
FILE_BYTES = 100_000

Rounds = Generator[float, None, None]


@contextmanager
def server(program: str, role: str, folder: Path, *flags: str) -> Iterator[str]:
    """Yields its URL once it is ready."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    command = [program, role, "--listen", address, "--data-dir", str(folder / role), *flags]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=os.environ | {"MICROTOME_LOG": "error"}) as process:
        try:
            while not answers(f"http://{address}/readyz"):
                if process.poll() is not None:
                    sys.exit(f"the {role} of {program} has ended")
                time.sleep(0.001)
            yield f"http://{address}"
        finally:
            process.kill()


def answers(url: str) -> bool:
    with suppress(OSError), urllib.request.urlopen(url):
        return True
    return False


def uploads(program: str, folder: Path) -> Rounds:
    """The servers keep running, so that short turns give both programs the same state of the machine."""
    (folder / "files").mkdir()
    for number in range(FILES):
        (folder / f"files/{number}.bin").write_bytes(os.urandom(FILE_BYTES))
    with server(program, "coordinator", folder) as url, server(program, "node", folder, "--coordinator", url):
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
            rounds = stack.enter_context(closing(workload(program, folder)))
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
