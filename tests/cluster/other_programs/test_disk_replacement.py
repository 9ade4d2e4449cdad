"""Disks as an administrator meets them: setup, the lists, a replacement, and the receipt of an erasure."""

import json
import signal

import requests
import tomllib
from ports import free_port
from servers import Cluster, eventually
from test_disks import Disks


def states(cluster):
    (node,) = cluster.json("nodes", "ls")
    return {disk["folder"].rpartition("/")[2]: disk["state"] for disk in node.get("report", {}).get("disks", [])}


def replace(cluster, *folders):
    return cluster.says("nodes", "replace-disk", *folders, "--config", "disks.toml")


def disks_in_receipt(cluster, material, *flags):
    remains = cluster.json("materials", "erase", material, "--yes", *flags)["remains"]
    return [remainder["place"] for remainder in remains if remainder["place"].startswith("the disk")]


def test_a_failed_disk_is_shown_replaced_and_named_in_receipts(tmp_path):
    with Disks(tmp_path, "ab") as cluster:
        cluster.fill("ab")
        on_failed = cluster.on("b")[0]
        assert disks_in_receipt(cluster, on_failed, "--dry-run") == []
        status, printed = replace(cluster, "b")
        assert status != 0 and "is still the old disk" in printed

        (tmp_path / "b").rename(tmp_path / "pulled")
        eventually(lambda: states(cluster) == {"a": "working", "b": "failed"})
        assert [str(tmp_path / "b"), "failed"] in [
            line.split()[1:3] for line in cluster.run("nodes", "ls").splitlines()
        ]
        headers = {"Authorization": f"Bearer {cluster.token}"}
        metrics = requests.get(f"http://127.0.0.1:{cluster.ports[0][0]}/metrics", headers=headers).text
        assert f'data_folder_state{{folder="{tmp_path / "b"}",state="failed"}} 1' in metrics
        assert f'data_folder_room_bytes{{folder="{tmp_path / "a"}"}}' in metrics

        status, printed = replace(cluster, "b")
        assert status == 0 and "wipe or destroy" in printed, printed
        eventually(lambda: states(cluster) == {"a": "working", "b": "working"})
        younger = cluster.store()
        cluster.fill("b")

        cluster.kill(0)
        cluster.kill("coordinator")
        cluster.start("coordinator", "coordinators", "serve", "--id", "1")
        cluster.wait_until_ready("coordinator", cluster.url)
        cluster.start_node(0)
        (named,) = disks_in_receipt(cluster, on_failed)
        assert "node-0" in named and str(tmp_path / "b") in named
        assert disks_in_receipt(cluster, younger) == []
        assert "lose_disk" in cluster.run("cluster", "audit")


def test_a_working_disk_is_drained_into_its_replacement_and_not_named(tmp_path):
    with Disks(tmp_path, "ab") as cluster:
        cluster.fill("ab")
        before = (tmp_path / "disks.toml").read_text()
        for folders, reason in [
            (["c"], "not one of the node's"),
            (["b", "a"], "has been a node's"),
            (["b", "no/where"], "no parent"),
        ]:
            status, printed = replace(cluster, *folders)
            assert status != 0 and reason in printed, printed
        assert (tmp_path / "disks.toml").read_text() == before

        status, printed = replace(cluster, "b", "c")
        assert status == 0 and "moves the replicas" in printed, printed
        eventually(lambda: states(cluster) == {"a": "working", "b": "drained", "c": "working"})
        eventually(lambda: "release_disk" in cluster.run("cluster", "audit"))
        cluster.restart()
        cluster.expect_only("ac")
        assert disks_in_receipt(cluster, cluster.on("ac")[0]) == []


def test_a_failed_home_is_replaced_at_once_and_a_stopped_node_is_not_touched(tmp_path):
    with Disks(tmp_path, "ab") as cluster:
        cluster.fill("ab")
        (tmp_path / "a").rename(tmp_path / "pulled")
        (tmp_path / "a").mkdir()
        status, printed = replace(cluster, "a")
        assert status == 0, printed
        eventually(lambda: states(cluster) == {"a": "working", "b": "working"})
        assert [disk["folder"] for disk in cluster.json("nodes", "ls")[0]["lost_disks"]] == [str(tmp_path / "a")]

        cluster.processes[0].send_signal(signal.SIGTERM)
        cluster.processes[0].wait()
        status, printed = replace(cluster, "b", "c")
        assert status != 0 and "no node runs" in printed and not (tmp_path / "c").exists()


def test_setup_takes_several_disks_and_speaks_of_encryption(tmp_path):
    machine = Cluster(tmp_path)
    machine.environment = {"HOME": str(tmp_path)}
    ports = ["--port", free_port(), "--node-port", free_port()]
    setup = ["cluster", "setup", "--first", "--config", "etc/cluster.toml", "--address", "127.0.0.1", *ports]
    status, printed = machine.says(*setup, "--data-dir", "one", "--data-dir", "one")
    assert status != 0 and "twice" in printed

    status, printed = machine.says(*setup, "--data-dir", "one", "--data-dir", "two")
    assert status == 0 and "Encryption must come before setup" in printed, printed
    written = tomllib.loads((tmp_path / "etc/cluster.toml").read_text())
    assert written["node"]["data_dir"] == [str(tmp_path / "one/node"), str(tmp_path / "two/node")]
    assert written["coordinators"][0]["data_dir"] == str(tmp_path / "one/coordinator")
    assert not json.loads(machine.run(*setup, "--data-dir", "one", "--data-dir", "two", "--json"))["changed"]
    assert "another address or data folder" in machine.says(*setup, "--data-dir", "three")[1]
