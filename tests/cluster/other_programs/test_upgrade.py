"""Upgrades a cluster of three from the last release, one server at a time, while that release's clients use it.

MICROTOME_BEFORE names the released program, and MICROTOME the new one.
'cargo xtask release-check upgrades' builds both.
"""

import contextlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import boto3
import pytest
import requests
from servers import eventually
from three_servers import SERVERS, VIEW, ThreeServers, a_slide

pytestmark = pytest.mark.skipif("MICROTOME_BEFORE" not in os.environ, reason="the last release in MICROTOME_BEFORE")


class Load:
    """A scanner, people at the command line and a viewer. None of them repeats a command that has failed."""

    def __init__(self, cluster, slide):
        self.cluster = cluster
        self.slide = slide
        self.scanned = {}
        self.stored = {}
        self.notes = []
        self.rounds = {self.scan: 0, self.store_and_fetch: 0, self.write_note: 0, self.look: 0}
        self.ended = threading.Event()
        self.workers = []

    @contextlib.contextmanager
    def running(self):
        (self.cluster.folder / "scanner").mkdir()
        watch = [self.cluster.program, "watch", "scanner", "--space", "scans", "--settled", "1s"]
        self.cluster.spawn("watch", watch, self.cluster.environment)
        with ThreadPoolExecutor(len(self.rounds)) as pool:
            self.workers = [pool.submit(self.repeat, work) for work in list(self.rounds)]
            try:
                yield
            finally:
                self.ended.set()
        for worker in self.workers:
            worker.result()

    def repeat(self, work):
        while not self.ended.wait(0.2):
            work(self.rounds[work])
            self.rounds[work] += 1

    def scan(self, number):
        """Stays a few files ahead of `watch`, so that it always has work and can catch up on a busy machine."""
        if len(self.scanned) >= self.count_sent_scans() + 5:
            return
        name = f"{number}.bin"
        self.scanned[name] = os.urandom(100_000)
        (self.cluster.folder / "scanner" / name).write_bytes(self.scanned[name])

    def count_sent_scans(self):
        return sum(line.startswith("m-") for line in self.cluster.log_of("watch").splitlines())

    def store_and_fetch(self, number):
        name = f"{number}.bin"
        content = os.urandom(400_000)
        material = self.cluster.store(name, content, "--space", "work")
        self.stored[name] = content
        assert self.cluster.output(self.cluster.program, "get", material, "-o", "-") == content

    def write_note(self, number):
        self.cluster.run("cases", "notes", "S26-1", "--add", f"note {number}")
        self.notes.append(f"note {number}")

    def look(self, number):
        self.cluster.tile(self.slide, *VIEW[number % len(VIEW)])

    def wait_for_progress(self):
        """Waits until every kind of work has been done with the servers as they are now."""
        before = dict(self.rounds)
        scans_before = len(self.scanned)

        def has_progressed():
            for worker in self.workers:
                if worker.done():
                    worker.result()
            return all(self.rounds[work] >= count + 3 for work, count in before.items())

        eventually(has_progressed)
        eventually(lambda: self.count_sent_scans() > scans_before)

    def assert_nothing_is_lost(self):
        for space, sent in [("scans", self.scanned), ("work", self.stored)]:
            eventually(lambda space=space, sent=sent: self.names_in(space) == sorted(sent))
            for name, content in sent.items():
                assert self.cluster.request(f"/v1/spaces/{space}/files/{name}").content == content, name
        notes = self.cluster.request("/v1/cases/case-1/notes").json()
        assert sorted(note["text"] for note in notes) == sorted(self.notes)
        assert self.cluster.processes["watch"].poll() is None
        # It would send a file again after a failure, and say so.
        assert "retrying" not in self.cluster.log_of("watch")

    def names_in(self, space):
        """A file that was stored twice is listed twice."""
        return sorted(material["name"] for material in self.cluster.json("ls", "--space", space))


class Credentials:
    """One of each kind that the released program makes, and a ticket that it does not know."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.material = cluster.store("a.bin", b"before", "--space", "lab")
        cluster.request("/v1/users", "POST", json={"name": "ada", "password": "a long password", "administrator": True})
        login = cluster.request("/v1/login", "POST", json={"name": "ada", "password": "a long password"})
        narrow = cluster.request(f"/v1/materials/{self.material}/tokens", "POST", json={"expires_in_s": 900})
        self.tokens = [cluster.token, login.json()["access_token"], narrow.json()["token"]]
        for_pixels = ["cluster", "token", "--material", self.material, "--scope", "pixels"]
        self.pixels_ticket = cluster.output(os.environ["MICROTOME"], *for_pixels).decode().strip()
        self.link = cluster.json("shares", "add", "lab", "--hide=nothing")["path"]
        self.pair = cluster.json("shares", "add-key", "lab", "--write")

    def assert_accepted_everywhere(self):
        keys = {"aws_access_key_id": self.pair["id"], "aws_secret_access_key": self.pair["secret_key"]}
        for url in self.cluster.urls.values():
            for token in self.tokens:
                headers = {"Authorization": f"Bearer {token}"}
                assert requests.get(f"{url}/v1/materials/{self.material}/file", headers=headers).text == "before"
            # The released program must not take it for a token for the whole file.
            refused = requests.get(f"{url}/v1/materials/{self.material}/file", params={"token": self.pixels_ticket})
            assert refused.status_code == 403
            assert requests.get(f"{url}{self.link}a.bin").text == "before"
            s3 = boto3.client("s3", "any", endpoint_url=url, **keys)
            s3.put_object(Bucket="lab", Key="b.bin", Body=os.urandom(10))
            assert s3.get_object(Bucket="lab", Key="a.bin")["Body"].read() == b"before"


def upgrade(cluster, server):
    """Takes the steps of the manual."""
    node = f"node-{server}"
    # All servers share one machine.
    cluster.output(os.environ["MICROTOME"], "nodes", "maintenance", node, "--for", "30min", "--force")
    cluster.restart(os.environ["MICROTOME"], f"coordinator-{server}", node)
    cluster.output(os.environ["MICROTOME"], "nodes", "maintenance", node, "--end")


def assert_shown_while_its_node_is_killed(cluster, slide):
    before = cluster.view(slide)
    served_from = cluster.tile(slide, *VIEW[0]).url
    [node] = [name for name, url in cluster.urls.items() if served_from.startswith(f"{url}/")]
    assert node.startswith("node-")
    with ThreadPoolExecutor() as pool:
        views = [pool.submit(cluster.view, slide) for _ in range(4)]
        cluster.kill(node)
    for view in views:
        assert view.result() == before
    assert cluster.view(slide) == before


def test_a_rolling_upgrade_loses_no_request(tmp_path):
    with ThreeServers(tmp_path, os.environ["MICROTOME_BEFORE"]) as cluster:
        slide_file = a_slide(tmp_path)
        slide = cluster.put_until_inspected(slide_file, "--wait")
        credentials = Credentials(cluster)
        cluster.run("teams", "add", "Histology", "--administrator", "ada")
        cluster.run("cases", "add", "Histology", "S26-1")
        load = Load(cluster, slide)

        def assert_in_use():
            cluster.wait_until_whole()
            load.wait_for_progress()
            credentials.assert_accepted_everywhere()

        with load.running():
            assert_in_use()
            # An old leader with a new follower.
            leader = cluster.leader()
            first, last = (server for server in SERVERS if server != leader)
            upgrade(cluster, first)
            assert_in_use()
            # A new leader with an old follower.
            upgrade(cluster, leader)
            while cluster.leader() == last:
                cluster.restart(cluster.program, f"coordinator-{last}")
            assert_in_use()
            upgrade(cluster, last)
            assert_in_use()
        load.assert_nothing_is_lost()

        cluster.program = os.environ["MICROTOME"]
        eventually(lambda: "disabled" not in cluster.run("cluster", "show"))
        assert_shown_while_its_node_is_killed(cluster, slide)
        assert cluster.output(cluster.program, "get", slide, "-o", "-") == slide_file.read_bytes()


def test_todays_commands_skip_what_a_cluster_of_the_last_release_has(tmp_path):
    """It does not know `skip_if_stored`."""
    with ThreeServers(tmp_path, os.environ["MICROTOME_BEFORE"]) as cluster:
        cluster.program = os.environ["MICROTOME"]
        first = cluster.store("a.bin", b"once")
        assert cluster.store("a.bin", b"once", "--once") == first
