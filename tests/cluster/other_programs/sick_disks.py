"""A cluster whose first node has disks that can be made slow."""

import os
import subprocess
from pathlib import Path

import requests
from scanner_room import slide
from servers import eventually
from test_disks import Disks

FOREVER_MS = 10**9


class SickDisks(Disks):
    short_timers = f"{Disks.short_timers},disks"

    def __init__(self, folder, names, **more):
        source = Path(__file__).parents[2] / "support/sick_disk.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-Wall", "-Werror", "-o", folder / "sick.so", source], check=True)
        super().__init__(folder, names, **more)

    def node_environment(self, name):
        return super().node_environment(name) | self.sick_disk_variables()

    def sick_disk_variables(self):
        return {"LD_PRELOAD": str(self.folder / "sick.so"), "SICK_DISK": str(self.folder / "sick")}

    def sicken(self, disk, delay_ms=FOREVER_MS):
        for path in self.folder.glob(f"{disk}/materials/*/file"):
            with path.open() as file:
                os.fsync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        (self.folder / "sick").write_text(f"{delay_ms} {(self.folder / disk).resolve()}/")

    def heal(self):
        (self.folder / "sick").unlink()

    def scan(self, *flags):
        content = slide(os.urandom(8).hex())
        (self.folder / "scan.svs").write_bytes(content)
        material = self.put_until_inspected("scan.svs", "--wait", *flags)
        self.stored[material] = content
        return material

    def scan_until(self, disks, count, *flags):
        eventually(lambda: self.scan(*flags) and all(len(self.on(disk)) >= count for disk in disks))

    def at_node(self, path, **headers):
        headers["Authorization"] = f"Bearer {self.token}"
        return requests.get(f"http://127.0.0.1:{self.ports[0][0]}{path}", headers=headers, timeout=60)
