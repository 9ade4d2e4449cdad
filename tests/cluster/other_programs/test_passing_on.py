"""A browser needs no redirect that would cost it its credential, and gets no address with more than a ticket."""

import contextlib
import http.client
import json
import os
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import requests
from servers import eventually
from source_lab import slide
from three_servers import SERVERS, ThreeServers

PAGE = "https://app.example"
TUS = {"Tus-Resumable": "1.0.0"}
BYTES = TUS | {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
PASSWORD = "correct horse battery"
# No server has this address.
DESK = "127.0.0.7"


class Lab(ThreeServers):
    def ask(self, method: str, url: str, headers: dict[str, str] | None = None, **more: object) -> requests.Response:
        """Sends the token in its header, and follows no redirect."""
        headers = {"Authorization": f"Bearer {self.token}"} | (headers or {})
        return requests.request(method, url, headers=headers, allow_redirects=False, timeout=60, **more)

    def begin_upload(self, url: str, size: int) -> str:
        created = self.ask("POST", url, TUS | {"Upload-Length": str(size)})
        assert created.status_code == 201, created.text
        return created.headers["Location"]


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    folder: Path = tmp_path_factory.mktemp("passing")
    lab = Lab(folder, os.environ["MICROTOME"])
    lab.environment["MICROTOME_CLUSTER_ALLOWED_ORIGINS"] = PAGE
    with lab:
        (folder / "a.svs").write_bytes(slide(1))
        lab.slide = lab.put("a.svs", "--space", "lab", "--wait")
        lab.nodes = [lab.urls[f"node-{server}"] for server in SERVERS]
        yield lab


def test_an_upload_stays_at_the_node_that_was_asked(lab: Lab) -> None:
    for node in lab.nodes:
        created = lab.ask("POST", f"{node}/v1/materials", json={"name": "a.bin", "size": 3}).json()
        uploads = [lab.begin_upload(f"{node}/v1/uploads", 3), lab.begin_upload(f"{node}/files/", 3)]
        for upload in [*uploads, created["upload_url"]]:
            assert upload.startswith(f"{node}/v1/uploads/")
            assert lab.ask("PATCH", upload, BYTES, data=os.urandom(3)).status_code == 204


def test_an_upload_goes_on_at_any_server(lab: Lab) -> None:
    content = os.urandom(2 << 20)
    for server in [lab.nodes[1], *lab.coordinator_urls]:
        upload = urlsplit(lab.begin_upload(f"{lab.nodes[0]}/v1/uploads", len(content)))
        half = len(content) // 2
        assert lab.ask("PATCH", server + upload.path, BYTES, data=content[:half]).status_code == 204
        with_ticket = f"{server}{upload.path}?{upload.query}"
        assert requests.head(with_ticket, headers=TUS).headers["Upload-Offset"] == str(half)
        rest = BYTES | {"Upload-Offset": str(half)}
        assert requests.patch(with_ticket, content[half:], headers=rest, allow_redirects=False).status_code == 204
        assert lab.ask("GET", server + upload.path).content == content


def test_a_node_adds_the_clients_address_and_no_rights(lab: Lab) -> None:
    node = lab.nodes[0]
    assert requests.get(f"{node}/v1/cluster").status_code == 401
    assert lab.slide in lab.ask("GET", f"{node}/v1/materials").text
    with lab.ask("GET", f"{node}/v1/events", stream=True) as events:
        assert next(events.iter_content(None))

    (lab.folder / "password").write_text(PASSWORD)
    lab.run("users", "add", "ada", "--password-file", "password")
    with contextlib.closing(http.client.HTTPConnection(urlsplit(node).netloc, source_address=(DESK, 0))) as desk:
        login = json.dumps({"name": "ada", "password": PASSWORD})
        desk.request("POST", "/v1/login", login, {"Content-Type": "application/json", "Microtome-Forwarded": "1"})
        assert desk.getresponse().status == 200
    assert f'"{DESK}"' in lab.request("/v1/audit").text

    unproven = {"Microtome-Entry-Node": f"n-1 {node} {node}", "Microtome-Peer": "192.0.2.7"}
    assert "cannot verify" in lab.ask("GET", f"{lab.url}/v1/materials", unproven).json()["detail"]


def test_a_page_of_a_named_origin_sends_credentials_and_meets_no_redirect(lab: Lab) -> None:
    tile = f"/tiles/{lab.slide}/0/0_0.jpg"
    cookies = {"microtome_token": lab.token}
    for server in lab.urls.values():
        # The second tile takes the fast path.
        for path in [tile, tile, "/v1/materials", "/v1/spaces/lab/files/a.svs"]:
            answer = requests.get(server + path, headers={"Origin": PAGE}, cookies=cookies, allow_redirects=False)
            assert answer.status_code == 200, server + path
            assert answer.headers["Access-Control-Allow-Origin"] == PAGE
            assert answer.headers["Access-Control-Allow-Credentials"] == "true"
            for origin in ["null", "https://news.example"]:
                refused = requests.get(server + path, headers={"Origin": origin}, cookies=cookies)
                assert "Access-Control-Allow-Credentials" not in refused.headers
        asking = {"Origin": PAGE, "Access-Control-Request-Method": "POST"}
        preflight = requests.options(f"{server}/v1/uploads", headers=asking)
        assert preflight.headers["Access-Control-Allow-Credentials"] == "true"
        deletion = requests.delete(f"{server}/v1/materials/{lab.slide}", headers={"Origin": PAGE}, cookies=cookies)
        assert deletion.status_code == 401


def test_no_address_repeats_an_accounts_token(lab: Lab) -> None:
    lab.request("/v1/spaces/lab", "PATCH", json={"former_addresses": ["/v1/AUTH_lab/"]}).raise_for_status()
    upload = urlsplit(lab.begin_upload(f"{lab.url}/v1/uploads", 3)).path
    paths = [
        f"/tiles/{lab.slide}/0/0_0.jpg",
        f"/dzi/{lab.slide}.dzi",
        f"/iiif/3/{lab.slide}",
        f"/iiif/2/{lab.slide}/info.json",
        f"/v1/materials/{lab.slide}/file",
        f"/view/{lab.slide}",
        "/v1/spaces/lab/files/a.svs",
        "/v1/AUTH_lab/a.svs",
    ]
    for server in lab.urls.values():
        answers = [requests.get(server + path, params={"token": lab.token}) for path in paths]
        answers.append(requests.head(server + upload, params={"token": lab.token}))
        for last in answers:
            assert last.status_code == 200, last.request.path_url.split("?")[0]
            for answer in [*last.history, last]:
                assert lab.token not in answer.headers.get("Location", "")
                assert lab.token.encode() not in answer.content


def test_a_node_turns_to_the_next_coordinator(lab: Lab) -> None:
    for server in SERVERS:
        name = f"coordinator-{server}"
        lab.kill(name)
        eventually(lambda: lab.ask("GET", f"{lab.nodes[0]}/v1/materials").ok)
        eventually(lambda: lab.ask("POST", f"{lab.nodes[0]}/v1/materials", json={"name": "b", "size": 3}).ok)
        lab.launch(name, lab.program)
        lab.wait_until_ready(name, lab.urls[name])
