"""A disk that hangs is never healed before the checks, so whatever passes has not waited for it."""

import os
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
import requests
from node_rack import Rack
from other_services import Hook
from servers import eventually
from sick_disks import SickDisks

pytestmark = pytest.mark.needs("cc")


def test_all_readers_go_round_a_disk_that_hangs_and_return_later(tmp_path):
    with SickDisks(tmp_path, "ab", nodes=2) as cluster:
        cluster.scan_until("ab", 2)
        material = cluster.on("b")[0]
        link = urlsplit(cluster.json("shares", "add", material, "--hide=nothing")["url"]).path
        cluster.restart()
        # The slide is open, so its tiles get as far as the processors.
        assert cluster.at_node(f"/dzi/{material}.dzi").ok
        cluster.sicken("b")
        tiles = [f"/dzi/{material}_files/{level}/0_0.jpg" for level in range(10)]
        with ThreadPoolExecutor(10) as pool:
            assert all(response.ok for response in pool.map(cluster.at_node, tiles))
        neighbour = cluster.at_node(f"/dzi/{cluster.on('a')[0]}_files/8/0_0.jpg")
        assert neighbour.ok
        cluster.expect("b", "failed", "has not finished a")
        for path in [f"/v1/materials/{material}/file", f"{link}scan.svs"]:
            response = cluster.at_node(path)
            assert (response.content, len(response.history)) == (cluster.stored[material], 1)
        cluster.heal()
        cluster.expect("b", "good")
        assert not cluster.at_node(f"/v1/materials/{material}/file").history


def test_a_slow_disk_is_named_without_readers_and_serves_its_only_replicas(tmp_path):
    with SickDisks(tmp_path, "a") as cluster:
        material = cluster.store()
        cluster.sicken("a", 1200)
        cluster.expect("a", "failed", "is slow: a read has taken")
        assert cluster.at_node(f"/v1/materials/{material}/file").content == cluster.stored[material]


@pytest.mark.parametrize(("sick", "sound"), ["ab", "ba"], ids=["the home", "another disk"])
def test_a_node_goes_on_beside_a_disk_that_hangs(tmp_path, sick, sound):
    with SickDisks(tmp_path, "ab", nodes=2, MICROTOME_NODE_DISK_TIMEOUT="11s") as cluster:
        cluster.fill("ab")
        cluster.expect_only("ab")
        cluster.sicken(sick)
        for _ in range(4):
            cluster.store(1000, "--node", "node-0")
        cluster.reload("abc")
        cluster.expect("c", "good")
        cluster.expect_only(sound + "c")
        cluster.expect(sick, "failed")
        cluster.restart()
        cluster.expect(sick, "failed", "hangs or is very slow")
        cluster.expect_only(sound + "c")
        cluster.heal()
        cluster.reload("abc")
        cluster.expect_only("abc")


def test_a_new_disk_stays_recorded_when_an_old_one_is_released_meanwhile(tmp_path):
    """The release once wrote back the list from before the reload, so the home was never released."""
    with SickDisks(tmp_path, "ab") as cluster:
        cluster.expect("b", "good")
        cluster.sicken("a", 800)
        cluster.reload("c")
        cluster.released("b")
        cluster.heal()
        cluster.released("a")


def test_a_mistaken_reload_moves_nothing(tmp_path):
    with SickDisks(tmp_path, "a") as cluster:
        cluster.store()
        cluster.reload(["misspelt/b"])
        cluster.expect("misspelt/b", "failed", "has no parent folder")
        (tmp_path / "disks.toml").write_text((tmp_path / "cluster.toml").read_text())
        for process in cluster.processes.values():
            process.send_signal(signal.SIGHUP)
        Rack.wait_for_log(cluster, 0, "has no data_dir")
        Rack.wait_for_log(cluster, "coordinator", "reloads nothing")
        cluster.expect("a", "good")
        assert not (tmp_path / "misspelt").exists()


def test_a_file_goes_only_to_a_node_on_one_of_whose_disks_it_fits(tmp_path):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as other, SickDisks(tmp_path, ["a", other]) as cluster:
        free = sorted(disk.f_bavail * disk.f_frsize for disk in map(os.statvfs, [tmp_path, other]))
        eventually(lambda: "n-1" in cluster.request("/v1/nodes/candidates").text)
        size = free[1] + free[0] // 2
        eventually(lambda: "n-1" not in cluster.request("/v1/nodes/candidates", params={"size": size}).text)


def test_a_node_refuses_the_host_of_another(tmp_path):
    with SickDisks(tmp_path, "a", nodes=2) as cluster:
        for node in range(2):
            cluster.kill(node)
            cluster.start_node(node, MICROTOME_NODE_PUBLIC_URL=f"https://node-{node}.lab.example")
        eventually(lambda: cluster.at_node("/readyz", Host="Node-1.lab.example.:443").status_code == 421)
        for host in ["node-0.lab.example", "alias.lab.example"]:
            assert cluster.at_node("/readyz", Host=host).ok


def test_the_only_coordinator_tells_of_its_own_hanging_disk(tmp_path):
    hook = Hook()
    cluster = SickDisks(tmp_path, "a", settings=f'[alerts]\ndelay = "1s"\nslack = "{hook.url}"\n')
    cluster.environment |= cluster.sick_disk_variables()
    with cluster:
        cluster.sicken("coordinator")
        eventually(lambda: "coordinator 1 hangs" in str(hook.received))
        assert "has not finished a" in str(cluster.request("/v1/alerts").json()["items"])


def test_replicas_that_read_errors_have_marked_are_cleared_when_their_disk_returns(tmp_path):
    with SickDisks(tmp_path, "ab") as cluster:
        cluster.fill("ab")
        cluster.restart()
        material = cluster.on("b")[0]
        (tmp_path / "b").rename(tmp_path / "away")
        cluster.expect("b", "failed")
        eventually(lambda: not cluster.verified(material))
        (tmp_path / "away/materials" / material / "damaged.json").write_text("[0]")
        (tmp_path / "away").rename(tmp_path / "b")
        cluster.reload("ab")
        eventually(lambda: not list(tmp_path.glob("b/materials/*/damaged.json")))
        cluster.expect_only("ab")


def test_an_upload_is_sent_away_from_a_disk_that_hangs(tmp_path):
    with SickDisks(tmp_path, "a") as cluster:
        headers = {"Authorization": f"Bearer {cluster.token}", "Tus-Resumable": "1.0.0"}
        size = {"Upload-Length": "9000000"}
        # A node takes uploads only some time after it has registered.
        url = eventually(lambda: requests.post(f"{cluster.url}/v1/uploads", headers=headers | size)).headers["Location"]
        headers |= {"Content-Type": "application/offset+octet-stream"}
        assert requests.patch(url, b"first", headers=headers | {"Upload-Offset": "0"}).ok
        cluster.sicken("a")
        assert (
            "hangs: upload" in requests.patch(url, b"more", headers=headers | {"Upload-Offset": "5"}, timeout=150).text
        )
        assert requests.head(url, headers=headers, timeout=60).status_code == 410
