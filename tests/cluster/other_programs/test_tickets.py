"""A backend gives each of its users one right to one file."""

import io
import time
from collections.abc import Iterator
from datetime import datetime
from typing import Any

import numpy as np
import pytest
import requests
import tifffile
from servers import Cluster, eventually

PATIENT = "Mustermann"
PIXELS = {
    "/tiles/ID/0/0_0.jpg",
    "/tiles/ID/tiles.json",
    "/dzi/ID.dzi",
    "/dzi/ID_files/9/0_0.jpg",
    "/iiif/3/ID/info.json",
    "/iiif/3/ID/full/100,/0/default.jpg",
    "/regions/ID?level=0&x=0&y=0&w=9&h=9",
    "/v1/materials/ID/slide",
}
LABEL = {f"/v1/materials/ID{part}" for part in ["", "/slide", "/annotations", "/associated/label", "/associated/macro"]}
ORIGINAL = {"/v1/materials/ID", "/v1/materials/ID/file"}
RESULTS = {"/v1/materials/ID/analyses"}
WAYS_AROUND = {"/tiles/ID/0/0_0.jpg?image=1", "/v1/materials/ID/associated/%6Cabel", "/v1/uploads/ID"}


def slide() -> bytes:
    """The patient's name is in the properties, and in a comment of each tile."""
    plain = io.BytesIO()
    tissue = np.full((512, 512, 3), (230, 120, 180), np.uint8)
    tifffile.imwrite(plain, tissue, tile=(256, 256), compression="jpeg")
    plain.seek(0)
    page = tifffile.TiffFile(plain).pages[0]
    tile = plain.getvalue()[page.dataoffsets[0] :][: page.databytecounts[0]]
    comment = b"\xff\xfe" + (len(PATIENT) + 2).to_bytes(2, "big") + PATIENT.encode()
    file = io.BytesIO()
    with tifffile.TiffWriter(file) as tiff:
        tiff.write(
            iter([tile[:2] + comment + tile[2:]] * 4),
            shape=tissue.shape,
            dtype="uint8",
            tile=(256, 256),
            compression="jpeg",
            description=f"Aperio Image Library\n|MPP = 0.5|Patient = {PATIENT}",
            metadata=None,
        )
        tiff.write(tissue[::8, ::8], description="Aperio Image Library\n", metadata=None)
        for name in ["label", "macro"]:
            tiff.write(tissue[:30, :41], description=f"Aperio\n{name} 41x30", metadata=None)
    return file.getvalue()


class Backend(Cluster):
    """A service account that reads a space with one slide."""

    def fill(self) -> None:
        self.node = f"http://127.0.0.1:{self.ports[0][0]}"
        self.run("users", "add", "backend", "--service")
        self.run("spaces", "set", "lab", "--member", "user:backend=reader")
        self.service = self.run("users", "token", "backend", "--label", "application")
        self.slide = self.store(f"{PATIENT}.svs", slide())

    def store(self, name: str, content: bytes) -> str:
        (self.folder / name).write_bytes(content)
        return self.put(name, "--space", "lab")

    def ask(self, material: str | None = None, **body: Any) -> requests.Response:
        return self.request(f"/v1/materials/{material or self.slide}/tokens", "POST", self.service, json=body)

    def ticket(self, *scope: str, **body: Any) -> str:
        return self.ask(scope=scope, **body).json()["token"]

    def get(self, path: str, ticket: str, server: str | None = None) -> requests.Response:
        return requests.get((server or self.node) + path.replace("ID", self.slide), params={"token": ticket})

    def gives(self, ticket: str) -> set[str]:
        """It is the same at both servers, and behind a redirect that replaces a header."""
        paths = PIXELS | LABEL | ORIGINAL | RESULTS
        given = {path for path in paths if self.get(path, ticket).ok}
        assert {path for path in paths if self.get(path, ticket, self.url).ok} == given
        assert {path for path in paths if self.request(path.replace("ID", self.slide), token=ticket).ok} == given
        return given


@pytest.fixture
def backend(tmp_path) -> Iterator[Backend]:
    with Backend(tmp_path) as cluster:
        cluster.fill()
        yield cluster


def test_each_scope_gives_its_part_and_pixels_name_nobody(backend: Backend) -> None:
    for scope, expected in {"pixels": PIXELS, "label": LABEL, "original": ORIGINAL, "results": RESULTS}.items():
        assert backend.gives(backend.ticket(scope)) == expected, scope
    assert backend.gives(backend.ask().json()["token"]) == PIXELS | LABEL | ORIGINAL
    for unscoped in [{"user": "ada"}, {"user": None}, {"scope": None}]:
        assert backend.gives(backend.ask(**unscoped).json()["token"]) == PIXELS, unscoped
    by_secret = ["cluster", "token", "--material", backend.slide, "--expires-in", "7d"]
    assert backend.gives(backend.run(*by_secret, "--user", "ada")) == PIXELS
    assert backend.gives(backend.run(*by_secret, "--scope", "label,original")) == LABEL | ORIGINAL
    for wrong in [{"scope": []}, {"scope": ["upload"]}, {"scope": ["all"]}, {"user": ""}, {"user": "a\nb"}]:
        assert backend.ask(**wrong).status_code == 400, wrong

    with_label = backend.ticket("pixels", "label")
    for path in ["/tiles/ID/0/0_0.jpg", "/v1/materials/ID/slide"]:
        assert PATIENT.encode() in backend.get(path, with_label).content
    by_secret = backend.run("cluster", "token", "--material", backend.slide, "--scope", "pixels")
    assert backend.gives(by_secret) == PIXELS
    redirect = backend.request(f"/dzi/{backend.slide}.dzi", token=by_secret, allow_redirects=False)
    redirected = redirect.headers["location"].partition("token=")[2]
    assert backend.gives(redirected) == PIXELS
    for ticket in [backend.ticket("pixels"), by_secret]:
        # The second time, tiles take the fast path.
        for path in [*PIXELS, *PIXELS]:
            assert PATIENT.encode() not in backend.get(path, ticket).content, path
        assert backend.get("/v1/materials/ID/slide", ticket).json()["associated"] == []
        assert {backend.get(path, ticket).status_code for path in WAYS_AROUND} == {403}

    picture = io.BytesIO()
    tifffile.imwrite(picture, np.zeros((64, 64, 3), np.uint8))
    photograph = backend.store("label.tif", picture.getvalue())
    for scope, status in [(["pixels"], 403), (["pixels", "label"], 200), (["pixels"], 403)]:
        ticket = backend.ask(photograph, scope=scope).json()["token"]
        assert backend.get(f"/tiles/{photograph}/0/0_0.jpg", ticket).status_code == status


def test_results_are_those_of_this_file_and_are_honoured_without_a_coordinator(backend: Backend) -> None:
    other = backend.store("other.svs", slide() + b"other")
    own_run = backend.json("run", "tissue", backend.slide, "--follow")
    other_run = backend.json("run", "tissue", other, "--follow")
    ticket = backend.ticket("pixels", "results")

    [listed] = backend.get("/v1/materials/ID/analyses", ticket).json()["items"]
    assert listed["run"]["id"] == own_run["id"]
    assert PATIENT not in str(listed)
    assert backend.get(f"/v1/runs/{own_run['id']}", ticket).json()["state"] == "done"
    output = f"/v1/materials/{listed['run']['outputs'][0]['material']}/file"
    foreign = f"/v1/materials/{other_run['outputs'][0]['material']}/file"
    for server in [backend.url, backend.node]:
        assert backend.get(output, ticket, server).content == backend.request(output).content
        assert backend.get(output, backend.ticket("pixels", "label", "original"), server).status_code == 403
        for path in [foreign, f"/v1/materials/{other}/file", "/v1/materials/ID/file"]:
            assert backend.get(path, ticket, server).status_code == 403, path
        assert backend.get(f"/v1/runs/{other_run['id']}", ticket, server).status_code == 404

    assert PATIENT in backend.get(output.removesuffix("/file"), backend.ticket("label", "results")).json()["name"]
    paths = [f"/v1/runs/{own_run['id']}{part}" for part in ["", "/outputs"]]
    for made in own_run["outputs"]:
        paths += [path.replace("ID", made["material"]) for path in PIXELS | LABEL | ORIGINAL]
    for path in paths:
        answer = backend.get(path, ticket)
        assert PATIENT not in f"{answer.headers} {answer.content!r}", path

    backend.kill("coordinator")
    # Until the node's last confirmation has lapsed.
    time.sleep(1.1)
    assert backend.get(output, ticket).ok
    assert backend.get("/tiles/ID/0/0_0.jpg", ticket).ok
    assert backend.get(foreign, ticket).status_code == 503

    backend.start("coordinator", "coordinators", "serve", "--id", "1")
    backend.wait_until_ready("coordinator", backend.url)
    backend.run("rm", backend.slide)
    assert backend.get(output, ticket, backend.url).status_code in (403, 404)
    eventually(lambda: backend.get(output, ticket).status_code in (403, 404))


def test_each_user_has_their_own_ticket_and_their_own_entries(backend: Backend) -> None:
    tile = "/tiles/ID/0/0_0.jpg"
    made = [backend.ask(scope=["pixels", "results"], user=user).json() for user in ["ada", "ada", "ben"]]
    assert len({it["id"] for it in made}) == 3
    first, second, bens = (it["token"] for it in made)
    assert all(backend.get(tile, ticket).ok for ticket in [first, second, bens])

    def viewers(user: str) -> list[str]:
        entries = backend.request("/v1/audit", params={"user": user, "action": "view_material"}).json()["items"]
        return sorted(entry["by_name"] for entry in entries)

    eventually(lambda: viewers("backend") == ["backend for ada", "backend for ben"])
    assert viewers("ben") == ["backend for ben"]
    assert "backend for ada" in backend.run("cluster", "audit", "--user", "ada")
    backend.run("cluster", "audit", "verify")

    backend.request("/v1/tokens/revoke", "POST", backend.service, json={"token": first}).raise_for_status()
    eventually(lambda: not backend.get(tile, first).ok)
    assert backend.get(tile, second).ok

    short = backend.ask(expires_in_s=3).json()
    assert backend.get(tile, short["token"]).ok
    time.sleep(max(0, datetime.fromisoformat(short["expires_at"]).timestamp() - time.time()) + 0.1)
    assert backend.get(tile, short["token"]).json()["code"] == "material_token_expired"

    backend.request("/v1/spaces/lab", "PUT", json={"members": {}}).raise_for_status()
    eventually(lambda: not backend.get(tile, second).ok)
    assert backend.gives(second) == set()


def test_tickets_cost_no_write_to_the_log(backend: Backend) -> None:
    def log_length() -> float:
        return float(backend.request("/metrics").text.split("\nmicrotome_raft_last_applied ")[1].split()[0])

    before = log_length()
    tickets = {backend.ticket("pixels", user=f"user {number}") for number in range(200)}
    assert len(tickets) == 200
    # The cluster's own work adds a few entries meanwhile.
    assert log_length() - before < 20
