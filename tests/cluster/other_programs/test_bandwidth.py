"""Transfers stay under their limit, and go on at once when it is lifted. At the limit, none could end within its timeout."""

import os
import subprocess
import time

from servers import Cluster, eventually

RATE, SIZE = 100_000, 30_000_000


def limit(cluster, kind):
    (cluster.folder / "file").write_bytes(os.urandom(SIZE))
    assert cluster.json("cluster", "bandwidth", f"--{kind}", "100kB/s") == {kind: RATE}


def test_clones_and_archiving_wait(tmp_path):
    (tmp_path / "cold").mkdir()
    with Cluster(tmp_path, f'[archives.cold]\nlocation = "{tmp_path}/cold"\n', nodes=2) as cluster:
        limit(cluster, "clones")
        cluster.run("cluster", "bandwidth", "--archives", "0.8Mbit")
        # The second copy of an upload is under no limit.
        material = cluster.put("file", "--population", "1")
        cluster.run("materials", "population", "2", material)

        def states():
            return sorted(replica["state"] for replica in cluster.request(f"/v1/materials/{material}").json()["replicas"])

        eventually(lambda: len(states()) == 2)
        time.sleep(2)
        assert states() == ["copying", "verified"]
        assert cluster.json("cluster", "bandwidth", "--clones", "off") == {"archives": RATE}
        eventually(lambda: states() == ["verified"] * 2)
        cluster.request(f"/v1/materials/{material}/archive", "POST").raise_for_status()
        time.sleep(4)
        assert not [path for path in (tmp_path / "cold").rglob("*") if path.stat().st_size > 1e6]
        cluster.run("cluster", "bandwidth", "--archives", "50MB")
        eventually(lambda: states() == [])
        assert "archives 50000000" in cluster.run("cluster", "audit")
        assert "at least 100000" in cluster.request("/v1/cluster/bandwidth", "PUT", json={"clones": 50}).text


def test_replicate_follows_the_limit_of_its_source(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("source")) as source, Cluster(tmp_path_factory.mktemp("target")) as target:
        limit(source, "replicate")
        source.put("file", "--space", "lab")
        member = source.run("cluster", "token", "--role", "member", "--space", "lab")
        assert source.request("/v1/cluster/bandwidth", "PUT", member, json={}).status_code == 403
        words = ["cluster", "replicate", "lab", "--token", member, "--to", target.url, "--to-token", target.token]
        started, copying = time.monotonic(), subprocess.Popen([os.environ["MICROTOME"], *words], env=source.environment)
        try:
            eventually(lambda: [*target.folder.glob("0/*/*/file")])
            time.sleep(2)
            assert sum(path.stat().st_size for path in target.folder.glob("0/*/*/file")) <= RATE * (time.monotonic() - started)
            source.run("cluster", "bandwidth", "--replicate", "off")
            assert copying.wait(120) == 0
        finally:
            copying.kill()
        assert next(target.folder.glob("0/materials/*/file")).read_bytes() == (source.folder / "file").read_bytes()
