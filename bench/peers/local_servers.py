"""Runs the other scripts' servers with the launcher of the tests, and prints comparisons."""

import contextlib
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/servers/python"))
from launcher import Launcher
from ports import free_port

__all__ = ["compare", "free_port", "one_node_cluster", "ready_server", "run", "server"]


class OneNodeCluster(NamedTuple):
    url: str
    node_port: int
    node_pid: int


def run(*command: str) -> str:
    """Retries while the server starts."""
    for _ in range(60):
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode == 0:
            return done.stdout
        time.sleep(0.5)
    raise RuntimeError(done.stderr)


@contextlib.contextmanager
def server(*command: str) -> Iterator[int]:
    """Runs it in the current folder, and yields its process id at once."""
    name = Path(command[0]).name
    launcher = Launcher(Path.cwd())
    launcher.spawn(name, command, stdout=subprocess.DEVNULL)
    try:
        yield launcher.processes[name].pid
    finally:
        launcher.kill(name)


@contextlib.contextmanager
def ready_server(program: str, role: str, folder: Path, *flags: str) -> Iterator[str]:
    """Yields the URL of a coordinator or node as soon as it is ready. It runs in `folder`, so give absolute paths."""
    address = f"127.0.0.1:{free_port()}"
    folder.mkdir(exist_ok=True)
    launcher = Launcher(folder)
    command = [program, role, "--listen", address, "--data-dir", role, *flags]
    launcher.spawn(role, command, os.environ | {"MICROTOME_LOG": "error"})
    try:
        launcher.wait_until_ready(role, f"http://{address}", pause=0.001)
        yield f"http://{address}"
    finally:
        launcher.kill(role)


@contextlib.contextmanager
def one_node_cluster(program: str, node_folder: str = "node", wrapper: Sequence[str] = ()) -> Iterator[OneNodeCluster]:
    """Starts it in the current folder, and points the command line at it. `wrapper` is a command that runs the node."""
    url = f"http://127.0.0.1:{free_port()}"
    port = free_port()
    config = Path("cluster.toml").absolute()
    config.write_text(f'[cluster]\npopulation = 1\n[[coordinators]]\nid = 1\nurl = "{url}"\n')
    os.environ.update(MICROTOME_CONFIG=str(config), MICROTOME_SERVER=url, MICROTOME_NODE_RESERVE="16 MiB")
    with (
        server(program, "coordinators", "serve", "--id", "1", "--data-dir", "coordinator"),
        server(*wrapper, program, "nodes", "serve", "--listen", f"127.0.0.1:{port}", "--data-dir", node_folder) as node,
    ):
        yield OneNodeCluster(url, port, node)


def compare(name: str, ours: Callable[[int], float], other: Callable[[int], float], rounds: int) -> None:
    pairs = [(ours(number), other(number)) for number in range(rounds)]
    ratios = [first / second for first, second in pairs]
    medians = " | ".join(f"{statistics.median(values):.4g}" for values in zip(*pairs, strict=True))
    spread = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    print(f"| {name} | {medians} | {spread} |", flush=True)
