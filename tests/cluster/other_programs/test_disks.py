"""A node with several data folders. A folder that is renamed stands for a disk that has lost its mount."""

import json
import os
import random
import shutil
import signal
import tempfile
import time

import numpy as np
import pytest
import requests
import tifffile
from servers import Cluster, eventually

TUS = {"Tus-Resumable": "1.0.0", "Content-Type": "application/offset+octet-stream"}


class Disks(Cluster):
    """Node 0 has a folder for each letter."""

    def __init__(self, folder, names, **more):
        super().__init__(folder, **more)
        self.stored = {}
        self.configure(names)

    def folder_flags(self, name):
        return ["--config", self.folder / "disks.toml"] if name == 0 else super().folder_flags(name)

    def configure(self, names):
        folders = json.dumps([str(self.folder / name) for name in names])
        (self.folder / "disks.new").write_text((self.folder / "cluster.toml").read_text() + f"[node]\ndata_dir = {folders}\n")
        (self.folder / "disks.new").rename(self.folder / "disks.toml")

    def reload(self, names):
        self.configure(names)
        self.processes[0].send_signal(signal.SIGHUP)

    def restart(self):
        self.kill(0)
        self.start_node(0)

    def store(self, size=1000, *flags):
        (self.folder / "file").write_bytes(content := os.urandom(size))
        self.stored[material := self.json("put", "file", *flags)["id"]] = content
        return material

    def fill(self, names):
        eventually(lambda: self.store() and all(map(self.on, names)))

    def on(self, names):
        return sorted(path.name for name in names for path in self.folder.glob(f"{name}/materials/*"))

    def expect(self, name, state, text=""):
        def found():
            evidence = self.request("/v1/alerts").json()["evidence"]
            return [it for it in evidence if it["subject"].endswith(str((self.folder / name).resolve())) and it["state"] == state and text in it["summary"]]
        eventually(found)

    def expect_only(self, names):
        eventually(lambda: self.on(names) == sorted(self.stored))
        for material, content in self.stored.items():
            url = f"http://127.0.0.1:{self.ports[0][0]}/v1/materials/{material}/file"
            assert eventually(lambda: requests.get(url, headers={"Authorization": f"Bearer {self.token}"}, allow_redirects=False)).content == content
            eventually(lambda: self.verified(material) == len(self.ports))
        assert len(self.request("/v1/nodes").json()["items"]) == len(self.ports)

    def verified(self, material):
        return sum(it["state"] == "verified" for it in self.request(f"/v1/materials/{material}").json()["replicas"])

    def released(self, name):
        eventually(lambda: not (self.folder / name / "node.json").exists())


@pytest.fixture
def folder(tmp_path):
    """Its "m" is on another file system."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        (tmp_path / "m").symlink_to(memory)
        yield tmp_path


def test_disks_share_the_files_and_count_as_one_place(folder):
    with Disks(folder, "ab") as node:
        node.fill("ab")
        wants_two = node.store(1000, "--population", "2")
        node.reload("abm")
        node.expect("m", "good")
        total = sum(shutil.disk_usage(folder / name).total for name in "am")
        eventually(lambda: node.request("/v1/nodes").json()["items"][0]["report"]["disk_total"] == total)
        node.expect_only("abm")
        assert node.verified(wants_two) == 1


@pytest.mark.parametrize("failing, sound", ["ab", "ba"])
def test_a_failed_disk_costs_only_its_replicas(folder, failing, sound):
    with Disks(folder, "ab", nodes=2) as node:
        eventually(lambda: node.store() and node.on(sound) and node.on(failing)[1:])
        node.expect_only("ab")
        deleted = node.on(failing)[0]
        (folder / failing).rename(folder / "away")
        (folder / failing).mkdir()
        node.expect(failing, "failed")
        # A node that loses its home starts again, and reports on no disk meanwhile.
        eventually(lambda: str(folder / failing) in node.run("status", check=False))
        node.store()
        node.expect_only(sound)
        assert node.processes[0].poll() is None
        node.request(f"/v1/materials/{deleted}?for_good=true", "DELETE").raise_for_status()
        del node.stored[deleted]
        node.restart()
        node.expect(failing, "failed", "unmounted")
        assert not (folder / failing / "node.json").exists()

        shutil.rmtree(folder / failing)
        (folder / "away").rename(folder / failing)
        node.reload("ab")
        node.expect(failing, "good")
        node.expect_only("ab")


def test_a_node_whose_only_disk_vanishes_counts_as_down_until_it_is_back(folder):
    with Disks(folder, "a", nodes=3) as cluster:
        material = cluster.store(1000, "--population", "2", "--node", "node-0!")
        (folder / "a").rename(folder / "away")
        eventually(lambda: "counts as down, because its disk is gone" in cluster.run("status", check=False))
        eventually(lambda: cluster.on("12") == [material, material])
        (folder / "away").rename(folder / "a")
        eventually(lambda: "3 of 3 up" in cluster.run("status", check=False))


def test_of_two_copies_the_intact_bytes_stay(folder):
    with Disks(folder, "ab") as node:
        for _ in range(3):
            node.store(2_000_000)
        node.kill(0)
        for material, damaged in zip(node.stored, ["a", "b", "ab"]):
            source, target = "ab" if material in node.on("a") else "ba"
            shutil.copytree(folder / source / "materials" / material, folder / target / "materials" / material)
            for name in damaged:
                with open(folder / name / "materials" / material / "file", "r+b") as file:
                    file.seek(500_000 * (name == "a"))
                    file.write(b"damage")
        node.start_node(0)
        node.expect_only("ab")


def test_only_replicas_return_with_their_disk_and_a_new_disk_takes_its_path(folder):
    with Disks(folder, "ab") as node:
        node.fill("ab")
        only = node.on("b")[0]
        (folder / "b").rename(folder / "x")
        eventually(lambda: node.verified(only) == 0)
        node.reload("ax")
        node.expect("x", "good")
        node.expect_only("ax")
        node.reload("axb")
        node.fill("b")


def test_a_drain_keeps_downloads_uploads_and_working_files(folder):
    with Disks(folder, "m") as node:
        large = node.store(20_000_001)
        node.store(0)
        (folder / "m/logs/r-9-9").mkdir()
        (folder / "m/logs/r-9-9/stdout").write_text("kept")
        upload = node.request("/v1/materials", "POST", json={"name": "slow", "size": 4}).json()

        def send(offset):
            headers = TUS | {"Upload-Offset": str(offset), "Authorization": f"Bearer {node.token}"}
            requests.patch(f"http://127.0.0.1:{node.ports[0][0]}/v1/uploads/{upload['id']}", b"ab", headers=headers).raise_for_status()

        send(0)
        download = requests.get(f"http://127.0.0.1:{node.ports[0][0]}/v1/materials/{large}/file", headers={"Authorization": f"Bearer {node.token}"}, stream=True)
        node.reload("a")
        node.expect("m", "unknown", "Replicas left: 0, unfinished transfers: 1")
        assert download.content == node.stored[large]
        send(2)
        node.stored[upload["id"]] = b"abab"
        node.released("m")
        node.expect_only("a")
        assert (folder / "a/logs/r-9-9/stdout").read_text() == "kept"
        assert not [*folder.glob("m/*/*/file")]


def test_a_damaged_replica_stays_on_its_disk_and_says_so(folder):
    with Disks(folder, "a") as node:
        material = node.store(2_000_000)
        (folder / "a/materials" / material / "file").write_bytes(bytes(2_000_000))
        node.reload("b")
        node.expect("a", "failed", f"cannot be drained of {material}")
        assert (node.on("a"), node.on("b")) == ([material], [])


def test_the_folder_of_another_node_is_taken_only_on_request(folder):
    with Disks(folder, "a", nodes=2) as node:
        material = node.store(1000, "--population", "1", "--node", "node-1!")
        node.kill(1)
        node.reload("a1")
        node.expect("1", "failed", "--new-identity")
        node.kill(0)
        node.give_key(0)
        node.start(0, "nodes", "serve", "--new-identity", "--listen", f"127.0.0.1:{node.ports[0][0]}")
        node.expect("1", "good")
        assert eventually(lambda: node.request(f"/v1/materials/{material}/file")).content == node.stored[material]


def test_a_slide_on_another_disk_than_the_runs_is_analysed_and_prepared_without_a_viewing(folder):
    tifffile.imwrite(folder / "s.tif", np.full((512, 512, 3), (200, 90, 160), np.uint8), tile=(128, 128))
    with Disks(folder, "a") as node:
        slide = node.put("s.tif")
        node.reload("am")
        node.expect("m", "good")
        node.configure("ma")
        node.restart()
        assert node.request(f"/v1/materials/{slide}/slide", "HEAD").ok
        node.run("run", "tissue", slide)
        node.request(f"/v1/materials/{slide}/file")
        eventually(lambda: "download_material" in node.run("cluster", "audit"))
        assert "view_" not in node.run("cluster", "audit")


def test_a_random_history_of_disks_loses_and_doubles_nothing(folder):
    chance = random.Random(int(os.environ.get("SEED", 1)))
    with Disks(folder, "ab") as node:
        for _ in range(8):
            for size in chance.choices([0, 5000, 1_500_000], k=3):
                node.store(size)
            node.reload("a" + "".join(chance.sample("bcm", chance.randrange(3))))
            time.sleep(chance.uniform(0, 2.5))
            deleted = chance.choice(list(node.stored))
            node.request(f"/v1/materials/{deleted}?for_good=true", "DELETE").raise_for_status()
            del node.stored[deleted]
            if chance.random() < 0.4:
                node.restart()
        node.reload("d")
        node.released("a")
        node.expect_only("d")
        assert node.on("abcm") == []
