"""An upload is acknowledged when two nodes have it. Its sender may then delete its own file."""

import base64
import hashlib
import io
import json
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import pytest
import requests
from boto3.s3.transfer import TransferConfig
from node_rack import Rack
from servers import eventually

MIB = 1 << 20
PATCH = {"Content-Type": "application/offset+octet-stream"}


class Lab(Rack):
    def __enter__(self):
        settings = self.folder / "cluster.toml"
        settings.write_text(settings.read_text().replace("population = 3", "population = 2"))
        super().__enter__()
        self.wait_for_nodes()
        return self

    def wait_for_nodes(self):
        running = [node for node in self.processes if node != "coordinator"]
        eventually(lambda: len(self.request("/v1/nodes/candidates").json()["items"]) == len(running))

    def tus(self, method, url, headers=None, data=None):
        own = {"Authorization": f"Bearer {self.token}", "Tus-Resumable": "1.0.0"}
        return requests.request(method, url, headers=own | (headers or {}), data=data, timeout=100)

    def create(self, size, **fields):
        return self.request("/v1/materials", "POST", json={"name": "a.bin", "size": size, **fields}).json()

    def send(self, url, offset, data, **headers):
        return self.tus("PATCH", url, PATCH | {"Upload-Offset": str(offset)} | headers, data)

    def node_with(self, material, state):
        (url,) = [replica["url"] for replica in self.show(material["id"])["replicas"] if replica["state"] == state]
        return next(node for node in range(len(self.ports)) if self.node_url(node) == url)

    def copies(self, material):
        """Reads the disks, and asks no server."""
        return [file.read_bytes() for file in self.folder.glob(f"*/materials/{material}/file")]

    def begins_with(self, node, material, content):
        file = self.folder / f"{node}/incoming/{material['id']}/file"
        if not file.exists():
            return False
        with file.open("rb") as opened:
            return opened.read(len(content)) == content

    def read(self, material):
        return self.request(f"/v1/materials/{material}/file").content

    def at_path(self, path):
        return self.files("lab", path)[0]["material"]


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Lab(tmp_path_factory.mktemp("lab"), nodes=3) as lab:
        lab.run("spaces", "set", "lab")
        # No upload may fall under this limit for repairs.
        lab.run("cluster", "bandwidth", "--clones", "1MB/s")
        yield lab


def by_put(lab, name, content):
    (lab.folder / name).write_bytes(content)
    return lab.json("put", name, "--space", "lab")["id"]


def by_tus_with_creation(lab, name, content):
    answer = lab.tus("POST", f"{lab.url}/v1/uploads", PATCH | {"Upload-Length": str(len(content))}, content)
    assert answer.headers["Microtome-Copies"] == "2"
    return answer.headers["Location"].partition("?")[0].rsplit("/", 1)[1]


def by_tus_in_parts(lab, name, content):
    parts = []
    for part in content[:100], content[100:]:
        headers = PATCH | {"Upload-Length": str(len(part)), "Upload-Concat": "partial"}
        parts.append(lab.tus("POST", f"{lab.url}/v1/uploads", headers, part).headers["Location"])
    answer = lab.tus("POST", f"{lab.url}/v1/uploads", {"Upload-Concat": "final;" + " ".join(parts)})
    assert answer.headers["Microtome-Copies"] == "2"
    return answer.headers["Location"].partition("?")[0].rsplit("/", 1)[1]


def by_http_without_a_length(lab, name, content):
    answer = lab.request(f"/v1/spaces/lab/files/{name}", "PUT", data=iter([content]))
    assert answer.headers["Microtome-Copies"] == "2"
    return lab.at_path(name)


def by_s3(lab, name, content):
    pair = lab.request("/v1/shares", "POST", json={"target": {"space": "lab"}, "s3": "write", "expires_in_s": 600})
    keys = {"aws_access_key_id": pair.json()["id"], "aws_secret_access_key": pair.json()["secret_key"]}
    s3 = boto3.client("s3", "us-east-1", endpoint_url=lab.url, **keys)
    s3.upload_fileobj(io.BytesIO(content), "lab", name, Config=TransferConfig(multipart_threshold=8 * MIB))
    return lab.at_path(name)


@pytest.mark.parametrize("size", [0, 5000, 3 * MIB + 1, 17 * MIB])
@pytest.mark.parametrize("send", [by_put, by_tus_with_creation, by_tus_in_parts, by_http_without_a_length, by_s3])
def test_every_protocol_answers_only_when_two_disks_have_the_file(lab, send, size):
    content = os.urandom(size)
    material = send(lab, f"{send.__name__}-{size}", content)
    assert lab.copies(material) == [content, content]


def test_with_one_copy_a_file_is_viewable_but_nothing_says_that_it_is_stored(lab):
    old = by_put(lab, "overwritten", b"old")
    content = os.urandom(2 * MIB)
    material = lab.create(len(content), space="lab", key="overwritten")
    url = material["upload_url"]
    second = lab.processes[lab.node_with(material, "copying")]
    second.send_signal(signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        try:
            answer = pool.submit(lab.send, url, 0, content)
            eventually(lambda: lab.show(material["id"]).get("has_arrived"))
            assert lab.read(material["id"]) == content
            assert lab.tus("HEAD", url).status_code == 423
            assert lab.at_path("overwritten") == old
            assert not answer.done()
        finally:
            second.send_signal(signal.SIGCONT)
        assert answer.result().headers["Microtome-Copies"] == "2"
    assert lab.tus("HEAD", url).headers["Upload-Offset"] == str(len(content))
    assert lab.at_path("overwritten") == material["id"]
    lab.wait_for_nodes()


def test_bytes_that_the_sender_takes_back_do_not_stay_in_the_second_copy(lab):
    content = os.urandom(20 * MIB)
    material = lab.create(len(content))
    checksum = {"Upload-Checksum": "sha1 " + base64.b64encode(hashlib.sha1(content).digest()).decode()}
    wrong = os.urandom(len(content))

    def slowly():
        yield wrong[: 10 * MIB]
        eventually(lambda: lab.begins_with(lab.node_with(material, "copying"), material, wrong[: 8 * MIB]))
        yield wrong[10 * MIB :]

    assert lab.send(material["upload_url"], 0, slowly(), **checksum).status_code == 460
    assert lab.send(material["upload_url"], 0, content, **checksum).headers["Microtome-Copies"] == "2"
    assert lab.copies(material["id"]) == [content, content]


def test_a_space_can_ask_for_the_answer_after_the_first_copy(lab):
    lab.run("spaces", "set", "far", "--acknowledge-first-copy", "true")
    material = lab.create(5, space="far")
    assert lab.send(material["upload_url"], 0, b"early").headers["Microtome-Copies"] == "1"
    eventually(lambda: lab.copies(material["id"]) == [b"early", b"early"])


def test_another_node_takes_over_the_second_copy_and_the_file_outlives_the_first(tmp_path):
    with Lab(tmp_path, nodes=3) as lab:
        content = os.urandom(40 * MIB)
        material = lab.create(len(content))
        first = lab.node_with(material, "receiving")
        second = lab.node_with(material, "copying")
        assert lab.send(material["upload_url"], 0, content[: 20 * MIB]).status_code == 204
        eventually(lambda: lab.begins_with(second, material, content[: 16 * MIB]))
        lab.kill(second)
        assert lab.send(material["upload_url"], 20 * MIB, content[20 * MIB :]).headers["Microtome-Copies"] == "2"
        lab.kill(first)
        shutil.rmtree(lab.folder / str(first))
        eventually(lambda: lab.read(material["id"]) == content)


def test_memory_stays_bounded_while_the_second_node_stands_still(tmp_path):
    with Lab(tmp_path, nodes=2) as lab:
        piece = os.urandom(16 * MIB)
        material = lab.create(33 * len(piece))
        first = lab.processes[lab.node_with(material, "receiving")]
        second = lab.node_with(material, "copying")

        def peak():
            return int(Path(f"/proc/{first.pid}/status").read_text().split("VmHWM:")[1].split()[0]) << 10

        lab.send(material["upload_url"], 0, piece).raise_for_status()
        eventually(lambda: lab.begins_with(second, material, piece[: 8 * MIB]))
        before = peak()
        lab.processes[second].send_signal(signal.SIGSTOP)
        try:
            lab.send(material["upload_url"], len(piece), iter([piece] * 31)).raise_for_status()
        finally:
            lab.kill(second)
        assert peak() - before < 250 * MIB


def test_without_room_for_two_an_upload_is_refused_and_without_a_second_node_its_sender_is_told(tmp_path):
    with Lab(tmp_path, nodes=2) as lab:
        (tmp_path / "scans").mkdir()
        (tmp_path / "scans/a.bin").write_bytes(os.urandom(2 * MIB))
        lab.kill(1)
        lab.start_node(1, MICROTOME_NODE_RESERVE="1000 TiB")
        eventually(lambda: "on two nodes" in lab.create(2 * MIB).get("detail", ""))

        lab.run("nodes", "cordon", "node-1")
        events = lab.request("/v1/events", stream=True).iter_lines()
        for _ in "the upload", "its repeat":
            status, said = lab.says("put", "scans", "--space", "lab")
            assert status == 0 and "a.bin has only one copy" in said
        material = lab.at_path("scans/a.bin")
        assert lab.show(material)["accepted_with_one_copy"]
        told = (json.loads(line.removeprefix(b"data:")) for line in events if material.encode() in line)
        assert next(event for event in told if event.get("blake3"))["accepted_with_one_copy"]
        eventually(lambda: lab.evidence("one_copy").startswith("failed"))

        lab.kill(1)
        lab.start_node(1)
        lab.run("nodes", "uncordon", "node-1")
        lab.wait_for_nodes()
        assert lab.says("put", "scans", "--space", "lab") == (0, "0 stored (0 B), 1 already present\n")
        assert len(lab.copies(material)) == 2
        eventually(lambda: lab.evidence("one_copy").startswith("good"))
