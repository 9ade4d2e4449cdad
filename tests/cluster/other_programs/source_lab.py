"""A cluster with a root for sources, and one source in it."""

import contextlib
import ctypes
import io
import os
import zlib

import numpy as np
import requests
import tifffile
from servers import Cluster, eventually
from slide_writing import picture
from two_sites import Site

KINDS = ["new", "moved", "changed", "missing", "returned", "waiting", "unreadable"]

AT_FDCWD = -100
RENAME_EXCHANGE = 2


def exchange(one, other):
    """Swaps two paths in one step. Between two steps, a node would create the missing folder."""
    libc = ctypes.CDLL(None, use_errno=True)
    result = libc.renameat2(AT_FDCWD, bytes(one), AT_FDCWD, bytes(other), RENAME_EXCHANGE)
    assert result == 0, os.strerror(ctypes.get_errno())


def pixels(seed):
    return picture(256, 256, seed)


def slide(seed):
    """All have the same size, so only their bytes tell them apart.

    Each test gets bytes of its own, or work would follow them from the source of an earlier test.
    """
    test = os.environ.get("PYTEST_CURRENT_TEST", "").split(" ")[0]
    file = io.BytesIO()
    description = f"Aperio Image Library\n|MPP = 0.5|Filename = secret|ImageID = {zlib.crc32(test.encode()):010}"
    tifffile.imwrite(file, pixels(seed), tile=(128, 128), description=description, metadata=None)
    return file.getvalue()


def snapshot(folder):
    return {path: (path.lstat().st_ctime_ns, path.is_file() and path.read_bytes()) for path in folder.rglob("*")}


class Lab(Site):
    # A file that a test has made unreadable waits for its hash for ever.
    put = Site.put_until_inspected

    def __init__(self, folder, settings="", nodes=2):
        self.root = folder / "root"
        self.root.mkdir(exist_ok=True)
        Cluster.__init__(self, folder, f'[sources.root]\nlocation = "{self.root}"\n{settings}', nodes)

    def material(self, material):
        return self.get(f"materials/{material}")

    def region(self, material, node=None):
        url = self.url if node is None else f"http://127.0.0.1:{self.ports[node][0]}"
        path = f"/regions/{material}?x=0&y=0&w=256&h=256&format=raw"
        return requests.get(url + path, headers={"Authorization": f"Bearer {self.token}"}, timeout=100)

    def shows_pixels(self, material, seed, node=None):
        """Other pixels are never right, but none may be."""
        response = self.region(material, node)
        assert response.status_code in (200, 404, 429, 503), response.text
        assert not response.ok or response.content == np.ascontiguousarray(pixels(seed)).tobytes()
        return response.ok

    def annotate(self, material, name="a"):
        feature = {"type": "Feature", "geometry": {"type": "Point", "coordinates": [1, 2]}}
        changes = {"changes": [{"id": name, "feature": feature}]}
        self.request(f"/v1/materials/{material}/annotations", "POST", json=changes).raise_for_status()

    def annotations(self, material):
        return {it["id"] for it in self.get(f"materials/{material}/annotations")["items"]}

    @contextlib.contextmanager
    def without_hashing(self):
        """No node has a place for hashes meanwhile."""
        places = [self.folder / f"{node}/sources/hashes" for node in range(len(self.ports))]
        for place in places:
            place.mkdir(parents=True, exist_ok=True)
            place.with_suffix(".away").touch()
            exchange(place, place.with_suffix(".away"))
        try:
            yield
        finally:
            for place in places:
                exchange(place, place.with_suffix(".away"))
                place.with_suffix(".away").unlink()


class Source:
    def __init__(self, lab, space):
        self.lab = lab
        self.space = space
        self.folder = lab.root / space
        self.folder.mkdir(exist_ok=True)

    def write(self, path, content, keeps_time=False):
        file = self.folder / path
        before = file.stat() if keeps_time else None
        self.lab.write(file, content)
        if before:
            os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))

    def move(self, old, new):
        (self.folder / new).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / old).rename(self.folder / new)

    def attach(self, *flags, location=None, **seeds):
        """Returns the materials in the order of their keys."""
        for name, seed in seeds.items():
            self.write(f"{name}.svs", slide(seed))
        self.lab.run("spaces", "attach", self.space, location or self.folder, "--scan-every=never", *flags)
        eventually(lambda: self.state()["last_scan"]["waiting"]["count"] == 0)
        return list(self.keys().values())

    def scan(self, *flags):
        report = self.lab.json("spaces", "scan", self.space, *flags)["last_scan"]
        return {kind: report[kind]["count"] for kind in KINDS if report[kind]["count"]}

    def keys(self):
        return self.lab.keys(self.space)

    def state(self):
        return self.lab.get(f"sources/{self.space}")

    def findings(self):
        return {it["path"]: it["kind"] for it in self.lab.json("spaces", "findings", self.space)}

    def verified(self):
        """Also waits for the verdicts. A file that changed under their reads would be scanned and hashed again."""
        eventually(lambda: self.state()["totals"]["unverified"] == 0)
        eventually(lambda: not any(map(self.awaits_verdict, self.keys().values())))

    def awaits_verdict(self, material):
        found = self.lab.material(material)
        if found.get("source", {}).get("state") != "present" or found.get("content", {}).get("kind") != "slide":
            return False
        return "scan" not in self.lab.get(f"materials/{material}/intake")

    def evidence(self, state):
        found = self.lab.get("alerts")["evidence"]
        return [it["summary"] for it in found if it["subject"] == self.space and it["state"] == state]
