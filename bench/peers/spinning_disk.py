"""Mounts a simulated disk with 7200 rpm, and starts the servers for it. Needs root, libfuse2, fusepy and psutil."""

import contextlib
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
from local_servers import one_node_cluster, run, server

HEAD = Path(__file__).resolve().with_name("disk_head.py")
# Linux's defaults for a SATA disk.
QUEUE = {"rotational": "1", "max_sectors_kb": "1280", "read_ahead_kb": "128"}


class SpinningDisk:
    def __init__(self, device: str) -> None:
        self.settings = Path("/sys/block") / Path(device).name

    def reads(self) -> int:
        return int((self.settings / "stat").read_text().split()[0])

    def seeks(self) -> int:
        """The kernel may cut one long read into several. Only the first of them moves the head."""
        return Path("image.seeks").stat().st_size


@contextlib.contextmanager
def spinning_disk() -> Iterator[SpinningDisk]:
    """Mounts it at `disk`. It lies below the file system, so the page cache and the kernel's readahead work as usual."""
    run("mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", "image", "100G")
    Path("head").touch()
    Path("disk").mkdir()
    # In a session of its own, it outlasts Ctrl-C until the disk is unmounted.
    with server("setsid", sys.executable, str(HEAD), "image", "head"), contextlib.ExitStack() as cleanup:
        run("mountpoint", "head")
        cleanup.callback(run, "umount", "head")
        device = run("losetup", "--find", "--show", "--direct-io=on", "head").strip()
        cleanup.callback(run, "losetup", "--detach", device)
        disk = SpinningDisk(device)
        for name, value in QUEUE.items():
            (disk.settings / "queue" / name).write_text(value)
        run("mount", "-o", "noatime,no_prefetch_block_bitmaps", device, "disk")
        cleanup.callback(run, "umount", "disk")
        yield disk


def wait_until_idle() -> None:
    """The check of a new slide reads the disk too."""
    servers = psutil.Process().children()
    for _ in range(150):
        before = sum(process.cpu_times().user for process in servers)
        time.sleep(2)
        if sum(process.cpu_times().user for process in servers) - before < 0.1:
            return
    raise TimeoutError("the servers stay busy without requests")


def evict(folder: str) -> None:
    """Drops the files' content from the page cache."""
    os.sync()
    for path in Path(folder).rglob("*"):
        with contextlib.suppress(OSError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def microtome(program: str, slide: str) -> Iterator[tuple[int, str]]:
    """Yields the node's port and the slide's id. The node's folder is `disk/node`."""
    with one_node_cluster(program, "disk/node") as cluster:
        material = json.loads(run(program, "put", slide, "--json"))["id"]
        wait_until_idle()
        yield cluster.node_port, material
