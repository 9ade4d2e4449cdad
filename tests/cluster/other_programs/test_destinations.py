"""Uploads with a token for one space went to `public`, where everybody with a login read them."""

import pytest
from servers import Cluster, eventually


@pytest.mark.parametrize("role", ["uploader", "member"])
def test_every_command_sends_a_file_where_its_token_says(tmp_path, role):
    for command in "put", "watch", "import":
        (tmp_path / command).mkdir()
        (tmp_path / command / f"{command}.txt").write_text(command)
    with Cluster(tmp_path) as cluster:
        token = ["--token", cluster.run("cluster", "token", "--role", role, "--space", "lab")]
        cluster.run("put", tmp_path / "put/put.txt", *token)
        cluster.run("watch", tmp_path / "watch", "--once", "--settled", "1s", *token)
        cluster.run("materials", "import", tmp_path / "import", "--space", "lab", *token)
        cluster.run("put", tmp_path / "put/put.txt", "--space", "public", "--path", "open.txt", *token)

        def places():
            return sorted((file["space"], file["name"]) for file in cluster.request("/v1/materials").json()["items"])

        eventually(lambda: len(places()) == 4)
        assert places() == [("lab", "import.txt"), ("lab", "put.txt"), ("lab", "watch.txt"), ("public", "put.txt")]
