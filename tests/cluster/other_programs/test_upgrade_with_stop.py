"""Upgrades a cluster of three from a release before 0.9.0, for which all servers stop first.

MICROTOME_TOO_OLD names the program of 0.8.0, and MICROTOME the new one.
'cargo xtask release-check upgrades' builds both.
"""

import os
import shutil

import pytest
from servers import eventually
from three_servers import SERVERS, ThreeServers, a_slide

pytestmark = pytest.mark.skipif(
    "MICROTOME_TOO_OLD" not in os.environ, reason="a release before 0.9.0 in MICROTOME_TOO_OLD"
)

ADVICE = "before 0.9.0, stop all servers"


@pytest.fixture
def cluster(tmp_path):
    with ThreeServers(tmp_path, os.environ["MICROTOME_TOO_OLD"]) as cluster:
        yield cluster


def assert_upgraded(cluster, files):
    """Also stores a file on each node."""
    cluster.program = os.environ["MICROTOME"]
    cluster.wait_until_whole()
    assert cluster.state()["protocol"] >= 10
    for material, content in files.items():
        assert cluster.output(cluster.program, "get", material, "-o", "-") == content
    cluster.store("new.bin", b"after", "--population", len(SERVERS))


def nodes_in_use(cluster):
    candidates = cluster.request("/v1/nodes/candidates").text
    return [server for server in SERVERS if cluster.urls[f"node-{server}"] in candidates]


@pytest.mark.parametrize("crash", [False, True])
def test_the_new_servers_open_the_data_after_all_have_stopped(cluster, crash):
    slide_file = a_slide(cluster.folder)
    slide = cluster.put_until_inspected(slide_file, "--wait")
    identity = cluster.state()["id"]
    # This coordinator gets the old entries that it lacks from a new one.
    follower = next(server for server in SERVERS[1:] if server != cluster.leader())
    cluster.stop(f"coordinator-{follower}")
    files = {slide: slide_file.read_bytes(), cluster.store("a.bin", b"before"): b"before"}
    for name in list(cluster.processes):
        if crash:
            cluster.kill(name)
        else:
            cluster.stop(name)

    cluster.start_all(os.environ["MICROTOME"])
    assert_upgraded(cluster, files)
    assert cluster.state()["id"] == identity
    cluster.view(slide)
    # Without the leader, the others show that they have the records too.
    cluster.kill(f"coordinator-{cluster.leader()}")
    for material, content in files.items():
        assert cluster.output(cluster.program, "get", material, "-o", "-") == content


def test_a_server_that_is_too_old_is_refused_with_advice(cluster):
    old = cluster.program
    new = os.environ["MICROTOME"]
    files = {cluster.store("a.bin", b"before"): b"before"}

    # Somebody begins to upgrade one server at a time. It stays out, and the others go on working.
    cluster.stop("coordinator-3", "node-3")
    for name in ("coordinator-3", "node-3"):
        cluster.launch(name, new)
    eventually(lambda: ADVICE in cluster.log_of("coordinator-3"))
    eventually(lambda: ADVICE in cluster.log_of("node-3"))
    eventually(lambda: nodes_in_use(cluster) == [1, 2])
    files[cluster.store("b.bin", b"meanwhile")] = b"meanwhile"

    # They follow the advice, but forget a node.
    for name in list(cluster.processes):
        cluster.kill(name)
    for name in cluster.urls:
        cluster.launch(name, old if name == "node-1" else new)
    eventually(lambda: ADVICE in cluster.log_of("node-1"))
    eventually(lambda: nodes_in_use(cluster) == [2, 3])

    cluster.kill("node-1")
    cluster.launch("node-1", new)
    assert_upgraded(cluster, files)


def test_the_migration_waits_for_each_coordinator_and_takes_an_empty_one(cluster):
    new = os.environ["MICROTOME"]
    files = {cluster.store("a.bin", b"before"): b"before"}
    cluster.stop(*cluster.processes)
    for name in cluster.urls:
        if name != "coordinator-3":
            cluster.launch(name, new)
    eventually(lambda: any("coordinator 3 does not answer" in cluster.log_of(f"coordinator-{n}") for n in (1, 2)))
    refused = cluster.request("/v1/materials")
    assert refused.status_code == 503
    assert "coordinator 3 does not answer" in refused.text

    # Its disk is lost.
    shutil.rmtree(cluster.folder / cluster.folder_flags("coordinator-3")[-1])
    cluster.launch("coordinator-3", new)
    assert_upgraded(cluster, files)
