"""A read is in the audit log before it is served, and a deleted file is not served."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests
from scanner_room import slide
from servers import Cluster, eventually


class Lab(Cluster):
    """One node with one slide."""

    def fill(self) -> None:
        (self.folder / "a.svs").write_bytes(slide("a"))
        self.slide = self.put("a.svs", "--space", "lab", "--attribute", "ward=7")
        self.file = f"/v1/materials/{self.slide}/file"
        self.tile = f"/tiles/{self.slide}/0/0_0.jpg"
        self.accesses = self.folder / "0" / "accesses"

    def reader(self, name: str) -> str:
        """Returns a token that the node has seen, so that it can check it without a coordinator."""
        token = self.run("cluster", "token", "--name", name)
        assert self.at_node(self.file, token, "HEAD").ok
        return token

    def at_node(self, path: str, token: str, method: str = "GET") -> requests.Response:
        url = f"http://127.0.0.1:{self.ports[0][0]}{path}"
        return requests.request(method, url, headers={"Authorization": f"Bearer {token}"}, allow_redirects=False)

    def start_coordinator(self) -> None:
        self.start("coordinator", "coordinators", "serve", "--id", "1")
        self.wait_until_ready("coordinator", self.url)

    def actions_of(self, reader: str) -> list[str]:
        entries = self.request("/v1/audit", params={"user": reader}).json()["items"]
        return sorted(entry["act"] for entry in entries)

    def problems(self) -> str:
        return self.says("status")[1]


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with Lab(tmp_path) as lab:
        lab.fill()
        yield lab


def test_killed_servers_lose_no_read(lab: Lab) -> None:
    ada = lab.reader("ada")
    assert lab.request(f"/v1/materials/{lab.slide}", token=ada).json()["metadata"] == {"ward": "7"}
    lab.kill("coordinator")

    assert lab.at_node(lab.file, ada).ok
    assert lab.at_node(f"/iiif/3/{lab.slide}/full/!200,200/0/default.jpg", ada).ok
    assert lab.at_node(lab.tile, ada).ok
    written = sum(file.stat().st_size for file in lab.accesses.iterdir())
    assert all(lab.at_node(lab.tile, ada).ok for _ in range(20))
    assert sum(file.stat().st_size for file in lab.accesses.iterdir()) == written
    lab.kill(0)

    lab.start_coordinator()
    lab.start_node(0)
    expected = ["download_material", "read_attributes", "view_material", "view_thumbnail"]
    eventually(lambda: lab.actions_of("ada") == expected)
    eventually(lambda: not list(lab.accesses.iterdir()))


def test_a_read_that_cannot_be_written_down_is_refused(lab: Lab) -> None:
    ada = lab.reader("ada")
    ben = lab.reader("ben")
    shutil.rmtree(lab.accesses, ignore_errors=True)
    lab.accesses.write_text("no folder")

    assert lab.at_node(lab.tile, ada).ok
    assert lab.actions_of("ada") == ["view_material"]
    eventually(lambda: "cannot write reads to" in lab.problems())

    lab.kill("coordinator")
    assert lab.at_node(lab.tile, ada).ok
    refused = lab.at_node(lab.file, ben)
    assert (refused.status_code, "audit log" in refused.json()["detail"]) == (503, True)

    lab.accesses.unlink()
    lab.start_coordinator()
    eventually(lambda: "All is well" in lab.problems())
    assert lab.actions_of("ben") == []


def test_a_filter_that_can_match_nothing_says_so(lab: Lab) -> None:
    status, printed = lab.says("cluster", "audit", "--action", "view")
    assert (status != 0, "knows no action 'view'" in printed, "view_material" in printed) == (True, True, True), printed
    assert lab.json("cluster", "audit", "--action", "erase_case") == []
    for search in [{"action": "view"}, {"from": "2020-01-02T00:00:00Z", "before": "2020-01-01T00:00:00Z"}]:
        [reason] = lab.request("/v1/audit", params=search).json()["unknown"]
        export = lab.request("/v1/audit/exports/csv", params=search)
        assert (export.status_code, reason in export.json()["detail"]) == (400, True)


def test_a_node_serves_nothing_of_a_file_in_the_trash(lab: Lab) -> None:
    assert all(lab.at_node(lab.tile, lab.token).ok for _ in range(3))
    with requests.Session() as viewer:
        viewer.headers["Authorization"] = f"Bearer {lab.token}"
        tile = f"http://127.0.0.1:{lab.ports[0][0]}{lab.tile}"
        assert all(viewer.get(tile).ok for _ in range(3))
        lab.run("rm", lab.slide)
        eventually(lambda: lab.at_node(lab.file, lab.token).status_code == 404)
        assert viewer.get(tile).status_code == 404

        [deletion] = lab.json("materials", "deletions")
        lab.run("materials", "undo", deletion["id"])
        assert viewer.get(tile).ok
