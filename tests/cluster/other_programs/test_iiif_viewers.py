"""A IIIF viewer knows only the address of `info.json`, and appends to the `id` that it finds there.

Regression test: that `id` had no token, and named the one node that had answered.
"""

from pathlib import Path

import requests
from servers import Cluster, eventually
from source_lab import slide

TILE = "/0,0,16,16/16,16/0/default.jpg"


def test_a_viewer_with_a_token_loads_tiles_and_survives_each_node(tmp_path: Path) -> None:
    (tmp_path / "a.svs").write_bytes(slide(1))
    (tmp_path / "password").write_text("correct horse battery")
    with Cluster(tmp_path, nodes=2) as cluster:
        material = cluster.put("a.svs", "--space", "public", "--wait")
        cluster.run("users", "add", "reader", "--password-file", "password")
        login = {"name": "reader", "password": "correct horse battery"}
        token = requests.post(f"{cluster.url}/v1/login", json=login).json()["access_token"]
        service = f"{cluster.url}/iiif/3/{material}"

        # The second round takes the relay's shortcut to a node that it remembers.
        for path in ["/info.json", "", "/info.json"]:
            assert cluster.request(f"/iiif/3/{material}{path}", token=token).json()["id"] == service
            with_token = requests.get(f"{service}{path}?token={token}").json()["id"]
            assert with_token.startswith(f"{service}?token=") and with_token.endswith("&path=")
            assert token not in with_token
        assert requests.get(f"{with_token}/info.json").json()["id"] == with_token
        assert requests.get(f"{service}?token=wrong&path={TILE}").status_code == 401
        tile = requests.get(with_token + TILE)
        assert tile.headers["Content-Type"] == "image/jpeg"

        for node, (port, _) in enumerate(cluster.ports):
            at_node = requests.get(f"http://127.0.0.1:{port}/iiif/2/{material}/info.json?token={token}").json()["@id"]
            assert requests.get(at_node + TILE).headers["Content-Type"] == "image/jpeg"
            cluster.kill(node)
            eventually(lambda: requests.get(with_token + TILE).content == tile.content)
            cluster.start_node(node)
        assert token not in (tmp_path / "coordinator.log").read_text()
