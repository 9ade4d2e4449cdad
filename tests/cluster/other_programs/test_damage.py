"""A disk damages a copy. No reader and no program gets its wrong bytes, all of it is mended, and the disk is named."""

import hashlib
import os

import pytest
import requests
from node_rack import Rack
from servers import eventually

SIZE = 3_000_000
MANIFEST = 'name = "{name}"\nversion = "1.0.0"\ndescription = "A test"\nkind = "process"\ncommand = ["sh", "main.sh"]\n'


class Lab(Rack):
    def stored(self, name, *flags):
        content = os.urandom(SIZE)
        (self.folder / name).write_bytes(content)
        return self.put(name, "--wait", *flags), content

    def copy(self, node, material):
        return self.folder / f"{node}/materials/{material}/file"

    def install(self, name, path, settings=""):
        """Its program prints the hash of the file at `path`."""
        (self.folder / name).mkdir()
        (self.folder / name / "pipeline.toml").write_text(MANIFEST.format(name=name) + settings)
        (self.folder / name / "form.json").write_text('{"type": "object"}')
        (self.folder / name / "main.sh").write_text(f"sha256sum {path}")
        self.run("pipelines", "install", name)

    def result(self, *words):
        """Returns the hash that the run has printed, and its number of attempts."""
        self.run("run", *words)

        def ended():
            run = self.request("/v1/runs").json()["items"][0]
            return run["state"] in ("done", "error") and self.request(f"/v1/runs/{run['id']}").json()

        run = eventually(ended)
        assert run["state"] == "done", run
        return run["logs"]["stdout"].split()[0], run["attempts"]


def rot(path, *offsets):
    """As a disk does it, without a new date."""
    times = path.stat()
    with path.open("r+b") as file:
        for offset in offsets:
            byte = os.pread(file.fileno(), 1, offset)
            os.pwrite(file.fileno(), bytes([byte[0] ^ 255]), offset)
    os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))


def digest(content):
    return hashlib.sha256(content).hexdigest()


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    """Only the first node takes runs."""
    with Lab(tmp_path_factory.mktemp("lab"), nodes=2) as lab:
        lab.kill(1)
        lab.start_node(1, MICROTOME_NODE_RUNS_MAX="0")
        yield lab


def test_the_first_damage_has_the_whole_copy_mended_and_the_disk_named(lab):
    """A reader used to mend only the place that it had met, and `status` said nothing."""
    material, content = lab.stored("a.bin")
    rot(lab.copy(1, material), *range(100, SIZE, SIZE // 20))
    headers = {"Authorization": f"Bearer {lab.token}", "Range": "bytes=0-999"}
    assert requests.get(f"{lab.node_url(1)}/v1/materials/{material}/file", headers=headers).content == content[:1000]
    eventually(lambda: lab.copy(1, material).read_bytes() == content)
    eventually(lambda: f"node-1 ({lab.folder}/1) has returned wrong bytes" in lab.run("status", check=False))
    assert lab.evidence("wrong_bytes").endswith("30 days: 1")


@pytest.mark.parametrize(
    ("name", "space", "path", "settings", "words"),
    [
        ("single", "study", "/inputs/single.bin", "", ["--space", "study"]),
        (
            "tree",
            "trees",
            "/inputs/folder/a.bin",
            "input_folder = true",
            ["--space", "trees", "--prefix", "tree/", "--together"],
        ),
        ("genome", "databases", "/databases/genome/a.bin", "inputs = { min = 0 }\ndatabases = ['genome']", []),
    ],
)
def test_a_program_that_has_read_a_damaged_copy_runs_again(lab, name, space, path, settings, words):
    """Its wrong figure used to be published."""
    key = "single.bin" if name == "single" else f"{name}/a.bin"
    material, content = lab.stored(f"{name}.bin", "--space", space, "--path", key)
    lab.install(name, path, settings)
    rot(lab.copy(0, material), 1_000_000)
    assert lab.result(name, *words) == (digest(content), 2)
    assert lab.copy(0, material).read_bytes() == content


def test_a_damaged_file_in_the_cache_of_databases_is_fetched_again(lab):
    elsewhere = ["--population", 1, "--node", lab.identity(1)["node"]]
    _, content = lab.stored("weights.bin", "--space", "databases", "--path", "weights/a.bin", *elsewhere)
    lab.install("weights", "/databases/weights/a.bin", "inputs = { min = 0 }\ndatabases = ['weights']")
    assert lab.result("weights") == (digest(content), 1)
    [cached] = (lab.folder / "0/packages/databases/weights").iterdir()
    rot(cached, 5)
    assert lab.result("weights") == (digest(content), 2)


def test_a_file_whose_copies_are_damaged_in_one_place_is_called_damaged(lab):
    """The nodes used to send the reader to each other, until it gave up after five redirects."""
    material, _ = lab.stored("both.bin")
    for node in (0, 1):
        rot(lab.copy(node, material), 10)
    response = lab.request(f"/v1/materials/{material}/file")
    assert response.status_code == 503
    assert "the file is damaged" in response.json()["detail"]
