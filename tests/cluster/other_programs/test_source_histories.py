"""Random changes to a source, while people annotate and analyse. SOURCE_HISTORIES sets their number."""

import collections
import os
import random

import pytest
from servers import eventually
from source_lab import Lab, Source, slide, snapshot

PATHS = [f"{folder}/{name}.svs" for folder in "xy" for name in "abcd"]


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Lab(tmp_path_factory.mktemp("lab")) as lab:
        yield lab


class History:
    """A slide's seed stands for its pixels, and begins the names of its annotations."""

    def __init__(self, lab, seed):
        self.lab = lab
        self.random = random.Random(seed)
        self.source = Source(lab, f"history-{seed}")
        self.seeds = iter(range(1000 * seed, 1000 * seed + 1000))
        self.files = {}
        self.removed = []
        self.materials = {}
        self.hashed = {}
        self.annotations = collections.defaultdict(set)
        self.runs = []
        for path in ["anchor.svs", *PATHS[::2]]:
            self.put(path, next(self.seeds))
        self.source.attach()
        self.scan()

    def put(self, path, seed, keeps_time=False):
        self.leave(path)
        self.files[path] = seed
        self.source.write(path, slide(seed), keeps_time)

    def leave(self, path):
        if path in self.files:
            self.removed.append(self.files.pop(path))

    def write(self, path, _):
        self.put(path, next(self.seeds), self.files.get(path) in self.hashed and self.random.random() < 0.5)

    def delete(self, path, _):
        self.leave(path)
        (self.source.folder / path).unlink(missing_ok=True)

    def restore(self, path, _):
        if self.removed:
            self.put(path, self.removed.pop(self.random.randrange(len(self.removed))))

    def move(self, path, other):
        if path in self.files:
            self.leave(other)
            self.source.move(path, other)
            self.files[other] = self.files.pop(path)

    def change_permissions(self, path, _):
        if path in self.files:
            (self.source.folder / path).chmod(self.random.choice([0o600, 0o640, 0o644]))

    def copy_back(self, path, _):
        if path in self.files:
            (self.source.folder / path).unlink()
            self.source.write(path, slide(self.files[path]))

    def swap_folders(self, *_):
        for old, new in "xz", "yx", "zy":
            self.source.move(old, new)
        self.files = {path.translate(str.maketrans("xy", "yx")): seed for path, seed in self.files.items()}

    def unmount(self, *_):
        away = self.source.folder.rename(self.lab.folder / "away")
        self.source.folder.mkdir()
        eventually(lambda: self.source.state().get("problem"))
        self.read()
        away.rename(self.source.folder)
        eventually(lambda: self.source.state()["readers"])

    def restart_a_node(self, *_):
        node = self.random.randrange(2)
        self.lab.kill(node)
        self.lab.start_node(node)

    def read(self, *_):
        for material, seed in list(self.materials.items()):
            self.lab.shows_pixels(material, seed, self.random.randrange(2))

    def work(self, *_):
        # An earlier version without work may go at any moment.
        self.scan()
        material = self.source.keys()[self.random.choice(list(self.files))]
        seed = self.materials[material]
        name = f"{seed}-{len(self.annotations[material])}"
        self.lab.annotate(material, name)
        self.annotations[material].add(name)
        self.runs.append((self.lab.json("run", "tissue", material)["id"], material))

    def scan(self, *_):
        before = snapshot(self.source.folder)
        eventually(lambda: "waiting" not in self.source.scan())
        if self.random.random() < 0.6:
            self.source.verified()
        keys = self.source.keys()
        for path, seed in self.files.items():
            material = keys.pop(path)
            assert self.materials.setdefault(material, seed) == seed, "a material has got other pixels"
            assert self.hashed.get(seed, material) == material, "a slide has lost its material"
            eventually(lambda material=material, seed=seed: self.lab.shows_pixels(material, seed))
            if "blake3" in self.lab.material(material) and self.annotations[material]:
                self.hashed[seed] = material
        assert all(self.lab.material(material)["state"] == "unavailable" for material in keys.values())
        assert all(self.lab.annotations(material) == names for material, names in self.annotations.items() if names)
        assert self.source.state()["totals"]["files"] == len(self.files)
        assert snapshot(self.source.folder) == before


@pytest.mark.parametrize("seed", range(int(os.environ.get("SOURCE_HISTORIES", 2))))
def test_no_work_is_lost_and_no_wrong_pixel_shown(lab, seed):
    history = History(lab, seed)
    often = ["write", "delete", "restore", "move", "move", "change_permissions", "copy_back", "read", "work", "scan"]
    for step in history.random.choices(3 * often + ["swap_folders", "unmount", "restart_a_node"], k=50):
        paths = history.random.sample(PATHS, 2)
        print(step, paths)
        getattr(history, step)(*paths)
    history.scan()
    results = collections.defaultdict(set)
    for run, material in history.runs:
        eventually(lambda run=run: lab.get(f"runs/{run}")["state"] in ("done", "error"))
        ended = lab.get(f"runs/{run}")
        if ended["state"] == "done":
            results[material].add(str(ended["result"]))
        else:
            assert "source" in str(ended)
    assert all(len(found) == 1 for found in results.values())
