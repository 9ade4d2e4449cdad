"""The scenarios' own way to wait."""

import pytest
from launcher import wait_until_idle
from servers import Cluster, eventually


def test_a_wait_that_fails_says_what_it_last_saw():
    def status():
        return "a disk hangs"

    with pytest.raises(TimeoutError, match="status: 'a disk hangs'"):
        eventually(lambda: "All is well" in status(), timeout=0.1)


def test_a_wait_until_idle_names_what_is_pending(tmp_path):
    with Cluster(tmp_path, nodes=2) as cluster:
        cluster.wait_until_idle()
        with pytest.raises(TimeoutError, match="401"):
            wait_until_idle([cluster.url], timeout=0.1)

        eventually(lambda: len(cluster.request("/v1/nodes/candidates").json()["items"]) == 2)
        cluster.run("cluster", "bandwidth", "--clones", "100kB/s")
        (tmp_path / "large").write_bytes(bytes(30_000_000))
        material = cluster.put("large", "--population", 1)
        cluster.request(f"/v1/materials/{material}", "PATCH", json={"population": 2}).raise_for_status()
        with pytest.raises(TimeoutError, match=r'kind="(copies|planning)"'):
            wait_until_idle([cluster.url], cluster.token, timeout=1)
