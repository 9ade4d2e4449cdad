"""The memory of a node in a cgroup, under large regions: limited_memory.py MICROTOME SLIDE [MIB]

Needs root and requests. SLIDE needs 20,000 pixels a side. The kernel ends a node that exceeds the limit.
"""

import contextlib
import json
import os
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests
from local_servers import one_node_cluster, run

CLIENTS = 16
SIDES = [2048, 4096, 6000, 8192]
FORMATS = ["raw", "npy", "jpg", "png"]


@contextlib.contextmanager
def cgroup(mib: int) -> Iterator[Path]:
    """Makes one below the script's own. With version 2, that must hand on the controller for memory."""
    groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    is_first_version = "memory" in groups
    own = "memory" + groups["memory"] if is_first_version else groups[""]
    folder = Path(f"/sys/fs/cgroup/{own}/limited-node-{os.getpid()}")
    folder.mkdir()
    try:
        (folder / ("memory.limit_in_bytes" if is_first_version else "memory.max")).write_text(str(mib << 20))
        yield folder
    finally:
        folder.rmdir()


def peak_mib(pid: int) -> str:
    found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return str(int(found[1]) >> 10) if found else "killed"


def ask(url: str) -> str:
    try:
        with requests.get(url, stream=True, timeout=120) as response:
            for _ in response.iter_content(1 << 20):
                pass
            return str(response.status_code)
    except requests.RequestException:
        return "no answer"


def main(program: str, slide: str, group: Path) -> None:
    in_group = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
    with one_node_cluster(program, wrapper=in_group) as cluster, ThreadPoolExecutor(CLIENTS) as clients:
        material = json.loads(run(program, "put", slide, "--json"))["id"]
        print("| side | answers | peak so far, MiB |")
        for side in SIDES:
            regions = f"http://127.0.0.1:{cluster.node_port}/regions/{material}?w={side}&h={side}&y=9000"
            urls = [f"{regions}&x={nth * 500 + 4000}&format={FORMATS[nth % len(FORMATS)]}" for nth in range(CLIENTS)]
            print(f"| {side} | {dict(Counter(clients.map(ask, urls)))} | {peak_mib(cluster.node_pid)} |", flush=True)


if __name__ == "__main__":
    paths = [os.path.abspath(path) for path in sys.argv[1:3]]
    with tempfile.TemporaryDirectory() as temporary, cgroup(int(sys.argv[3]) if len(sys.argv) > 3 else 512) as limited:
        os.chdir(temporary)
        main(paths[0], paths[1], limited)
