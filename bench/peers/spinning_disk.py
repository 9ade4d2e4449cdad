"""Holds processes to the 150 reads a second of a disk with 7200 rpm, and starts the servers for that. Needs root."""

import contextlib
import json
import os
import re
from collections.abc import Iterator
from pathlib import Path

from local_servers import free_port, run, server

CGROUPS = Path("/sys/fs/cgroup")


class SpinningDisk(contextlib.AbstractContextManager["SpinningDisk"]):
    """For the disk of the current folder. The kernel allows 15 reads at once in each tenth of a second, of any length."""

    def __init__(self) -> None:
        number = os.stat(".").st_dev
        device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
        self.disk = ((device.parent if (device / "partition").exists() else device) / "dev").read_text().strip()
        old = (CGROUPS / "blkio").exists()
        self.group = (CGROUPS / "blkio" if old else CGROUPS) / f"microtome-bench-{os.getpid()}"
        self.counters = self.group / ("blkio.throttle.io_serviced" if old else "io.stat")
        self.group.mkdir()
        file, limit = ("blkio.throttle.read_iops_device", "150") if old else ("io.max", "riops=150")
        (self.group / file).write_text(f"{self.disk} {limit}")

    def __exit__(self, *_: object) -> None:
        self.group.rmdir()

    def add(self, pid: int) -> None:
        (self.group / "cgroup.procs").write_text(str(pid))

    def reads(self) -> int:
        return sum(map(int, re.findall(rf"^{self.disk} (?:Read |.*rios=)(\d+)", self.counters.read_text(), re.M)))


def evict(folder: str) -> None:
    """Drops the files' content from the page cache."""
    os.sync()
    for path in Path(folder).rglob("*"):
        with contextlib.suppress(OSError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def microtome(program: str, slide: str, disk: SpinningDisk) -> Iterator[tuple[int, str]]:
    """Yields the node's port and the slide's id. The node's folder is `node`."""
    url, port = f"http://127.0.0.1:{free_port()}", free_port()
    Path("cluster.toml").write_text(f'[cluster]\npopulation = 1\n[[coordinators]]\nid = 1\nurl = "{url}"\n')
    os.environ.update(MICROTOME_CONFIG="cluster.toml", MICROTOME_SERVER=url, MICROTOME_NODE_RESERVE="16 MiB")
    with (
        server(program, "coordinators", "serve", "--id", "1", "--data-dir", "coordinator"),
        server(program, "nodes", "serve", "--listen", f"127.0.0.1:{port}", "--data-dir", "node") as node,
    ):
        material = json.loads(run(program, "put", slide, "--json"))["id"]
        disk.add(node)
        yield port, material
