"""Changes of the coordinators that are interrupted, and coordinators behind slow disks and links."""

import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import requests
from lines import Line
from servers import Cluster, eventually, free_port


class SlowLine(Line):
    """Carries `rate` bytes a second on each connection. The first piece with `marker` calls `on_marker` first."""

    rate = float("inf")
    marker = None

    def finish_request(self, client, address):
        super().finish_request(SlowClient(client, self), address)


class SlowClient:
    def __init__(self, client, line):
        self.client = client
        self.line = line

    def __getattr__(self, name):
        return getattr(self.client, name)

    def recv(self, size):
        piece = self.client.recv(size)
        if self.line.marker and self.line.marker in piece:
            self.line.marker = None
            self.line.on_marker()
        time.sleep(len(piece) / self.line.rate)
        return piece


class Group(Cluster):
    """Begins with coordinator 1. The others are called through their lines."""

    def __init__(self, folder):
        super().__init__(folder, nodes=0)
        self.lines = {}
        # Without a secret there is no TLS, so that the lines see the messages.
        del self.environment["MICROTOME_AUTH_SECRET"], self.environment["MICROTOME_TOKEN"]

    def __exit__(self, *error):
        super().__exit__(*error)
        for line in self.lines.values():
            line.__exit__()

    def launch(self, number, **environment):
        port = free_port()
        self.lines[number] = SlowLine(port)
        urls = {1: self.url} | {other: line.url for other, line in self.lines.items()}
        members = [f"--coordinator={other}={url}" for other, url in urls.items()]
        words = ["coordinators", "serve", f"--id={number}", f"--listen=127.0.0.1:{port}", *members]
        self.start(f"c{number}", *words, **environment)
        eventually(lambda: requests.get(f"http://127.0.0.1:{port}/healthz").ok)
        return self.lines[number].url

    def add(self, number, **environment):
        self.run("coordinators", "add", number, self.launch(number, **environment))

    def interrupt(self, marker, action, *words):
        """Starts a command, and calls `action` with it while `marker` is on its way to coordinator 2."""
        command = subprocess.Popen([os.environ["MICROTOME"], *map(str, words)], env=self.environment)
        self.lines[2].on_marker = lambda: action(command)
        self.lines[2].marker = marker.encode()
        assert command.wait() != 0

    def writes(self, name="lab"):
        return self.request(f"/v1/spaces/{name}", "PUT", json={}).ok


@pytest.fixture
def group(tmp_path):
    with Group(tmp_path) as group:
        yield group


def kill(command):
    command.kill()
    command.wait()


@pytest.mark.parametrize("moment", ["learner", "two sets of voters"])
def test_the_leader_finishes_an_interrupted_add(group, moment):
    """The third used to be listed without a vote of its own, so that the loss of the second stopped all writes."""
    group.add(2)
    url = group.launch(3)
    group.interrupt(url if moment == "learner" else "[[1,2],[1,2,3]]", kill, "coordinators", "add", 3, url)
    eventually(lambda: b'"configs":[[1,2,3]]' in group.lines[3].sent)
    eventually(lambda: f"3 at {url}" in group.request("/v1/audit").text)
    group.kill("c2")
    eventually(group.writes)


def test_the_next_leader_finishes_a_removal(group):
    group.add(2)
    group.add(3)
    group.kill("c3")

    def lose_leader(command):
        kill(command)
        group.kill("coordinator")

    group.interrupt("[[1,2,3],[1,2]]", lose_leader, "coordinators", "rm", 3)
    eventually(lambda: "coordinator" not in group.processes)
    group.start("coordinator", "coordinators", "serve", "--id", "1")
    eventually(lambda: [one["id"] for one in group.request("/v1/cluster").json().get("coordinators", [])] == [1, 2])


def test_status_names_a_coordinator_that_does_not_finish_joining(group):
    group.add(2)
    url = group.launch(3)

    def lose_newcomer(command):
        kill(command)
        group.kill("c3")

    group.interrupt(url, lose_newcomer, "coordinators", "add", 3, url)
    eventually(lambda: "coordinator 3 is still catching up" in group.run("status", check=False))
    group.run("coordinators", "rm", 3)
    eventually(lambda: "All is well" in group.run("status", check=False))


def test_a_follower_catches_up_over_a_slow_link(group):
    """A message of entries had two seconds to arrive, however long it was."""
    group.run("users", "add", "robot", "--service")
    team = group.json("teams", "add", "lab", "--administrator", "robot")["id"]
    for number in range(120):
        response = group.request(
            "/v1/cases", "POST", json={"team": team, "name": f"c{number}", "description": "x" * 4000}
        )
        assert response.ok, response.text
    url = group.launch(2)
    group.lines[2].rate = 130_000
    group.run("coordinators", "add", 2, url)
    assert len(group.lines[2].sent) > 2.5 * group.lines[2].rate


@pytest.mark.needs("cc")
def test_reads_go_on_while_the_follower_waits_for_its_disk(group):
    """It answered no heartbeat before its entries were durable, so the leader could not confirm that it led."""
    source = Path(__file__).parents[2] / "support/sick_disk.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", group.folder / "sick.so", source], check=True)
    group.add(2, LD_PRELOAD=str(group.folder / "sick.so"), SICK_DISK=str(group.folder / "sick"))
    assert group.writes("first")
    (group.folder / "sick").write_text(f"{10**9} {(group.folder / 'c2').resolve()}/")
    with ThreadPoolExecutor() as pool:
        writing = pool.submit(group.writes, "second")
        eventually(lambda: b'"second"' in group.lines[2].sent)
        until = time.monotonic() + 1.5
        answers = set()
        while time.monotonic() < until:
            answers.add(group.request("/v1/spaces/first").status_code)
        assert not writing.done()
        (group.folder / "sick").unlink()
        assert answers == {200}
        assert writing.result()
