"""A backend hears what has happened, by a space's webhook and by the stream of events."""

import contextlib
import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests
from node_rack import Rack
from other_services import Hook, JsonHandler
from scanner_room import slide
from servers import Cluster, eventually
from standardwebhooks import Webhook
from test_worklist import Department
from three_servers import ThreeServers

Event = dict[str, str]


class Backend(Hook):
    """Also remembers the attempts that it refuses."""

    def __init__(self) -> None:
        super().__init__()
        self.address_with_key = f"{self.url}/hook?key=sesame"
        self.settings = f'[messages]\nwebhooks = ["{self.url}/"]\n[alerts]\ndelay = "1s"\n'
        self.attempts: list[tuple[str, dict[str, str]]] = []

    def respond(self, request: JsonHandler) -> tuple[int, str]:
        self.attempts.append((request.text, dict(request.headers)))
        return super().respond(request)

    def heard(self, material: str) -> list[str]:
        return [message["event"] for message in self.received if message["material"] == material]


class Office(Department, Rack):
    def __init__(self, folder: Path) -> None:
        self.backend = Backend()
        super().__init__(folder, self.backend.settings)

    def scan(self, name: str, space: str) -> str:
        (self.folder / name).write_bytes(slide(name))
        return self.put(name, "--space", space)


@pytest.fixture
def office(tmp_path: Path) -> Iterator[Office]:
    with Office(tmp_path) as office:
        yield office.found()


@contextlib.contextmanager
def listen(cluster: Cluster, last_id: str = "", token: str = "") -> Iterator[Iterator[Event]]:
    headers = {"Authorization": f"Bearer {token or cluster.token}", "Last-Event-ID": last_id}

    def events(response: requests.Response) -> Iterator[Event]:
        event = {}
        for line in response.iter_lines(chunk_size=None, decode_unicode=True):
            name, _, value = line.partition(": ")
            if name:
                event[name] = value
            elif event:
                yield event
                event = {}

    with requests.get(f"{cluster.url}/v1/events", headers=headers, stream=True, timeout=60) as response:
        response.raise_for_status()
        yield events(response)


def first_event(cluster: Cluster, last_id: str = "") -> Event:
    with listen(cluster, last_id) as events:
        return next(events)


def events_up_to(cluster: Cluster, last_id: str, text: str, token: str = "") -> list[Event]:
    heard = []
    with listen(cluster, last_id, token) as events:
        while not heard or text not in heard[-1]["data"]:
            heard.append(next(events))
    return heard


def test_nothing_is_lost_when_the_leader_dies(tmp_path: Path) -> None:
    backend = Backend()
    cluster = ThreeServers(tmp_path, os.environ["MICROTOME"])
    with (tmp_path / "cluster.toml").open("a") as settings:
        settings.write(backend.settings)
    with cluster:
        eventually(lambda: cluster.says("spaces", "set", "lab", "--webhook", backend.address_with_key)[0] == 0)
        secret = cluster.run("cluster", "webhook-secret", backend.address_with_key)
        stored = cluster.store("a.svs", slide("a"), "--space", "lab")
        broken = cluster.store("b.svs", slide("b")[:200], "--space", "lab")
        eventually(lambda: backend.heard(stored) == ["stored"] and backend.heard(broken) == ["unreadable"])
        cluster.tile(stored, 0, 0)
        last_id = first_event(cluster)["id"]

        backend.refusal = 500, "down"
        cluster.run("rm", stored)
        eventually(lambda: "the webhook of the space 'lab' fails" in cluster.says("status")[1])
        leader = cluster.leader()
        cluster.kill(f"coordinator-{leader}")
        backend.refusal = None
        eventually(lambda: "removed" in backend.heard(stored))
        removals = [headers["webhook-id"] for body, headers in backend.attempts if "removed" in body]
        assert len(removals) > 1 and len(set(removals)) == 1
        assert len({headers["webhook-id"] for _, headers in backend.attempts}) == 3
        assert Webhook(secret).verify(*backend.attempts[-1]) == {"event": "removed", "space": "lab", "material": stored}

        for survivor in set(cluster.coordinator_urls) - {cluster.urls[f"coordinator-{leader}"]}:
            cluster.url = survivor
            eventually(lambda: cluster.state().get("leader") not in (None, leader))
            heard = events_up_to(cluster, last_id, stored)
            assert heard[0] == {"event": "position", "data": "{}", "id": last_id}
            assert heard[-1]["event"] == "material_deleted"
            assert len({event["id"] for event in heard}) == len(heard)


def test_a_resumed_stream_follows_the_present_rights_and_a_gap_is_told(office: Office) -> None:
    reader = f"user:{office.by('reader', 'GET me').json()['user']['id']}"
    for space in "closed", "open":
        office.run("spaces", "set", space, "--member", f"{reader}=reader")
    last_id = first_event(office)["id"]
    hidden = office.scan("a.svs", "closed")
    office.run("spaces", "set", "closed", "--no-member", reader)
    shown = office.scan("b.svs", "open")
    # Files are told in the order of their last changes, and a stored file still changes in the background.
    assert events_up_to(office, last_id, hidden)[-1]["event"] == "material"
    assert events_up_to(office, last_id, shown, office.tokens["reader"])[-1]["event"] == "material"
    later = office.scan("c.svs", "open")
    assert hidden not in str(events_up_to(office, last_id, later, office.tokens["reader"]))

    history, _, position = last_id.partition("-")
    for unknown in "nonsense", f"{history}-99999999-0", f"0123456789ab-{position}":
        gap = first_event(office, unknown)
        assert gap["event"] == "missed"
        assert first_event(office, gap["id"])["event"] == "position"

    office.run("cluster", "backup", "nightly")
    office.restore("nightly")
    gap = first_event(office, last_id)
    assert gap["event"] == "missed" and not gap["id"].startswith(history)


def test_a_webhook_keeps_its_secret_waits_for_a_review_and_alerts_of_what_it_gives_up(office: Office) -> None:
    backend = office.backend
    manager = f"user:{office.by('reader', 'GET me').json()['user']['id']}"
    office.run("spaces", "set", "lab", "--member", f"{manager}=manager", "--webhook", backend.address_with_key)
    status, said = office.says("spaces", "set", "lab", "--webhook", "https://app.example/hook")
    assert status != 0 and "'webhooks' under [messages]" in said
    assert office.by("reader", "PATCH spaces/lab", webhook=None).status_code == 403
    assert "webhook_origin" not in office.by("reader", "PATCH spaces/lab", members={manager: "manager"}).json()
    assert office.request("/v1/spaces/lab", "PUT", json={}).json()["webhook_origin"] == backend.url

    backend.refusal = 404, "nothing at /hook?key=sesame"
    brief = office.scan("a.svs", "lab")
    eventually(lambda: "404" in office.evidence("recipient"))
    for path in "/v1/spaces", "/v1/audit", "/v1/alerts":
        assert "sesame" not in office.request(path).text
    office.run("rm", brief)
    office.run("cluster", "backup", "nightly")
    office.restore("nightly")
    backend.refusal = None
    office.wait_for(0)
    eventually(lambda: office.request("/v1/nodes/candidates").json().get("items"))
    lasting = office.scan("b.svs", "lab")
    assert backend.received == []
    office.run("cluster", "review", "--end", "--force")
    office.renew_token()
    eventually(lambda: backend.heard(lasting) == ["stored"] and backend.heard(brief))
    assert backend.heard(brief) == ["removed"], "the file had gone before its arrival could be told"

    backend.refusal = 500, "down"
    office.run("rm", lasting)
    office.run("cluster", "stand-by", "c-0123456789abc", "--yes")
    eventually(lambda: "Messages given up: 1" in json.dumps(office.request("/v1/alerts").json()["items"]))
    office.run("cluster", "test", "--forget", check=False)
    assert "given up" not in office.evidence("recipient")
