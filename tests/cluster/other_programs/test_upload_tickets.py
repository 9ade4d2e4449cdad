"""A sender who has nothing but the address of an upload."""

import base64
import hmac
import json
import os
import struct
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import requests
from node_rack import Rack
from servers import eventually, quick_session

BYTES = {"Content-Type": "application/offset+octet-stream"}


class Application(Rack):
    """A service account that writes in the space `app`."""

    short_timers = "uploads"

    def __enter__(self) -> "Application":
        super().__enter__()
        eventually(lambda: len(self.request("/v1/nodes/candidates").json()["items"]) == len(self.ports))
        account = self.request("/v1/users", "POST", json={"name": "backend", "service": True}).json()["id"]
        self.request("/v1/spaces/app", "PUT", json={"members": {f"user:{account}": "writer"}}).raise_for_status()
        issued = self.request(f"/v1/users/{account}/tokens", "POST", json={"label": "web", "expires_in_s": 3600})
        self.backend = issued.json()["access_token"]
        return self

    def create(self, maker: str | None = None, headers: dict[str, str] | None = None, **fields: Any) -> str:
        place = {} if maker else {"space": "app"}
        body = {"name": "a.bin", "size": 6, **place, **fields}
        headers = bearer(maker or self.backend) | (headers or {})
        answer = requests.post(f"{self.url}/v1/materials", json=body, headers=headers, timeout=60)
        assert answer.ok, answer.text
        return answer.json()["upload_url"]

    def uploader(self, left_s: int) -> str:
        """Returns a token that is accepted for so long, with the tolerance for clocks."""
        claims = {"sub": "bob", "role": "uploader", "space": "partners", "exp": int(time.time()) - 30 + left_s}
        signed = b".".join(encoded(json.dumps(part).encode()) for part in [{"alg": "HS256", "typ": "JWT"}, claims])
        signature = hmac.digest(self.environment["MICROTOME_AUTH_SECRET"].encode(), signed, "sha256")
        return f"{signed.decode()}.{encoded(signature).decode()}"


def encoded(data: bytes) -> bytes:
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def tus(method: str, url: str, headers: dict[str, str] | None = None, data: bytes | None = None) -> requests.Response:
    return requests.request(method, url, headers={"Tus-Resumable": "1.0.0"} | (headers or {}), data=data, timeout=60)


def patch(url: str, offset: int, data: bytes, headers: dict[str, str] | None = None) -> int:
    return tus("PATCH", url, BYTES | {"Upload-Offset": str(offset)} | (headers or {}), data).status_code


def material(url: str) -> str:
    return url.partition("?")[0].rsplit("/", 1)[1]


def ticket(url: str) -> str:
    return url.split("?token=")[1]


def wait_for_refusal(url: str) -> None:
    eventually(lambda: tus("HEAD", url).status_code in (401, 403))


@pytest.fixture(scope="module")
def app(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Application]:
    with Application(tmp_path_factory.mktemp("app")) as app:
        yield app


def test_a_ticket_writes_its_upload_and_nothing_else(app: Application) -> None:
    url = app.create(metadata={"batch": "7"})
    own = material(url)
    assert patch(url, 0, b"slides and more") == 413
    assert patch(url, 0, b"sli", {"Upload-Length": "3"}) == 400
    assert patch(url, 0, b"slides") == 204

    complete = tus("HEAD", url)
    assert complete.headers["Upload-Offset"] == "6" and "Upload-Metadata" not in complete.headers
    for server in app.url, app.node_url(0):
        for method, path in [
            ("GET", f"/v1/uploads/{own}"),
            ("DELETE", f"/v1/uploads/{own}"),
            ("GET", f"/v1/materials/{own}"),
            ("GET", f"/v1/materials/{own}/file"),
            ("HEAD", f"/v1/uploads/{material(app.create())}"),
            ("POST", "/v1/uploads"),
        ]:
            assert tus(method, f"{server}{path}?token={ticket(url)}").status_code == 403, (method, server, path)
    assert tus("POST", url, {"X-HTTP-Method-Override": "GET"}).status_code == 403
    assert tus("GET", url, bearer(app.backend)).content == b"slides"
    assert tus("DELETE", app.create()).status_code == 204


def test_only_the_answer_to_a_creation_has_a_ticket(app: Application) -> None:
    key = {"Idempotency-Key": "first"}
    url = app.create(headers=key, user="dr. wu")
    repeated = app.create(headers=key, user="dr. wu")
    assert material(repeated) == material(url)
    assert patch(repeated, 0, b"sli") == 204
    for path in f"/v1/materials/{material(url)}", "/v1/materials", "/v1/audit":
        answer = app.request(path).text
        assert material(url) in answer and "token=" not in answer
    creations = [entry for entry in app.request("/v1/audit").json()["items"] if entry["act"] == "create_material"]
    names = [entry["by_name"] for entry in creations if entry["object"] == material(url)]
    assert names == ["backend for dr. wu"]
    assert not [log for log in app.folder.glob("*.log") if ticket(repeated) in log.read_text()]
    # Python 0.9.0 sends this header, and cannot parse a query.
    assert "?" not in app.create(headers={"Microtome-Addresses": "direct"})


def test_a_ticket_tells_that_a_repeat_of_a_stored_file_is_complete(app: Application) -> None:
    first = app.create(path="scans/a.bin")
    repeat = app.create(path="scans/a.bin")
    assert [patch(url, 0, b"repeat") for url in (first, repeat)] == [204, 204]
    eventually(lambda: app.show(material(repeat))["id"] == material(first))
    time.sleep(2)  # Until the node has deleted the repeat's bytes.
    assert tus("HEAD", repeat).headers["Upload-Offset"] == "6"


def test_a_token_in_the_endpoints_address_is_enough_for_parts(app: Application) -> None:
    endpoint = f"{app.url}/v1/uploads?token={app.backend}"
    parts = []
    for data in b"sli", b"des":
        parts.append(tus("POST", endpoint, {"Upload-Concat": "partial", "Upload-Length": "3"}).headers["Location"])
        assert patch(parts[-1], 0, data) == 204
    name = base64.b64encode("Präparat".encode("latin-1")).decode()
    joining = {"Upload-Concat": "final;" + " ".join(parts), "Upload-Metadata": f"filename {name},digest AP+B"}
    whole = tus("POST", endpoint, joining).headers["Location"]
    assert "token" not in tus("HEAD", whole).headers["Upload-Concat"]
    assert app.show(material(whole))["name"] == "Präparat"


def test_a_ticket_ends_with_its_revocation_or_a_logout(app: Application) -> None:
    revoked = app.create()
    other = app.create()
    app.request("/v1/tokens/revoke", "POST", app.backend, json={"token": ticket(revoked)}).raise_for_status()
    wait_for_refusal(revoked)
    assert patch(other, 0, b"sli") == 204

    uploader = app.uploader(600)
    named = {"name": "a.bin", "size": 6, "user": "eve"}
    assert app.request("/v1/materials", "POST", uploader, json=named).status_code == 403
    of_revoked = app.create(uploader)
    app.request("/v1/tokens/revoke", "POST", json={"token": uploader}).raise_for_status()
    wait_for_refusal(of_revoked)

    account = {"name": "ada", "password": "correct horse battery"}
    app.request("/v1/users", "POST", json=account).raise_for_status()
    ada = requests.post(f"{app.url}/v1/login", json=account, timeout=60).json()["access_token"]
    own = app.create(ada)
    passed_on = app.create(ada, user="eve")
    app.request("/v1/logout", "POST", ada).raise_for_status()
    wait_for_refusal(own)
    assert patch(passed_on, 0, b"slides") == 204


@pytest.mark.needs("cc")
def test_the_ticket_of_a_complete_upload_stays_revoked(tmp_path: Path) -> None:
    """After 15 minutes, it answered HEAD again."""
    source = Path(__file__).parents[2] / "support/clock.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "clock.so", source], check=True)
    (tmp_path / "offset").write_bytes(struct.pack("q", 1800 * 10**9))
    with Application(tmp_path) as app:
        revoked = app.create()
        kept = app.create()
        assert [patch(url, 0, b"slides") for url in (revoked, kept)] == [204, 204]
        eventually(lambda: app.show(material(revoked))["state"] == "ready")
        app.request("/v1/tokens/revoke", "POST", app.backend, json={"token": ticket(revoked)}).raise_for_status()

        def is_refused(url: str) -> bool:
            answer = requests.head(f"{app.url}/v1/uploads/{material(url)}?token={ticket(url)}", timeout=60)
            return answer.status_code in (401, 403)

        app.kill(0)
        app.kill("coordinator")
        later = {"LD_PRELOAD": str(tmp_path / "clock.so"), "MICROTOME_CLOCK": str(tmp_path / "offset")}
        app.start("coordinator", "coordinators", "serve", TEST_SHORT_TIMERS="cleanup", **later)
        app.wait_until_ready("coordinator", app.url)
        # Nothing expires until another server confirms the time.
        app.start_node(0, **later)
        time.sleep(3)  # Until the coordinator has dropped the revocations that have ended.
        assert is_refused(revoked) and not is_refused(kept)


def test_the_tickets_of_complete_uploads_leave_room_to_revoke_others(tmp_path: Path) -> None:
    with Application(tmp_path) as app, quick_session() as session:

        def revoke(token: str) -> int:
            return app.request("/v1/tokens/revoke", "POST", session=session, json={"token": token}).status_code

        complete = app.create()
        assert patch(complete, 0, b"slides") == 204
        eventually(lambda: app.show(material(complete))["state"] == "ready")
        assert {revoke(app.uploader(3600 + number)) for number in range(1024)} == {204}
        assert revoke(ticket(complete)) == 429
        assert revoke(ticket(app.create())) == 204


def test_a_ticket_outlasts_its_makers_token_and_the_coordinators_but_not_their_rights(tmp_path: Path) -> None:
    with Application(tmp_path) as app:
        leaked = app.uploader(5)
        of_leaked = app.create(leaked)
        uploader = app.uploader(7)
        created = tus("POST", f"{app.url}/v1/uploads?token={uploader}", BYTES | {"Upload-Length": "9"}, b"sli")
        assert created.headers["Upload-Offset"] == "3"
        paused = created.headers["Location"]
        assert uploader not in paused

        orphaned = app.create()
        app.request("/v1/spaces/app", "PUT", json={"members": {}}).raise_for_status()
        wait_for_refusal(orphaned)

        wait_for_refusal(paused.replace(ticket(paused), uploader))
        assert patch(paused, 3, b"des", bearer(uploader)) == 204
        app.request("/v1/tokens/revoke", "POST", json={"token": leaked}).raise_for_status()
        wait_for_refusal(of_leaked)
        app.kill("coordinator")
        time.sleep(1.5)  # Until the node has forgotten the last confirmation.
        assert patch(paused, 6, b"!") == 204


def test_a_ticket_outlasts_the_expiry_of_a_service_token_but_not_its_revocation(tmp_path: Path) -> None:
    with Application(tmp_path) as app:
        tokens = [app.run("users", "token", "backend", "--label", label, "--expires-in", "6s") for label in "ab"]
        ends_at = time.monotonic() + 6
        lasting, revoked = (app.create(token, space="app", user="ada") for token in tokens)
        app.run("account", "logout", "--token", tokens[1])
        # A node keeps a confirmation for another second.
        time.sleep(max(0, ends_at - time.monotonic()) + 1.5)
        assert app.request("/v1/me", token=tokens[0]).status_code in {401, 403}
        assert patch(lasting, 0, b"sli") == 204
        wait_for_refusal(revoked)
        app.run("users", "set", "backend", "--disabled", "true")
        wait_for_refusal(lasting)


def test_a_ticket_finishes_its_upload_after_a_drain_and_the_loss_of_a_node(tmp_path: Path) -> None:
    content = os.urandom(200_000)
    with Application(tmp_path, nodes=3) as app:

        def node_of(url: str) -> int:
            (replica,) = app.show(material(url))["replicas"]
            return next(node for node in range(3) if app.node_url(node) == replica["url"])

        def move(url: str, **wishes: str) -> requests.Response:
            query = {"token": ticket(url), **wishes}
            return requests.post(f"{app.url}/v1/uploads/{material(url)}/move", params=query, timeout=60)

        demanded = app.create(size=len(content), population=1, node="node-0!")
        url = app.create(size=len(content), population=1, node="node-0")
        app.run("nodes", "drain", "node-0")
        eventually(lambda: node_of(url) != 0)
        assert patch(url, 0, content[:100_000]) == 204
        assert node_of(demanded) == 0
        assert patch(demanded, 0, content[:100_000]) == 204

        assert move(url, node="node-2").status_code == 403
        app.kill(node_of(url))
        app.kill(0)
        eventually(lambda: move(url).status_code == 201)
        assert patch(move(url).headers["Location"], 0, content) == 204
        assert app.request(f"/v1/materials/{material(url)}/file").content == content
        eventually(lambda: move(demanded).status_code == 409)
