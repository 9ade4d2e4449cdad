"""Upgrades a cluster with authentication, one server at a time. MICROTOME_BEFORE names the earlier program."""

import os
import re

import boto3
import pytest
import requests
from node_rack import Rack
from servers import eventually

pytestmark = pytest.mark.skipif("MICROTOME_BEFORE" not in os.environ, reason="an earlier version in MICROTOME_BEFORE")


class EarlierRack(Rack):
    """Its nodes have the secret, unless they are given a key."""

    def node_environment(self, name):
        return super().node_environment(name) if (self.folder / f"{name}.key").exists() else self.environment

    def make_credentials(self):
        (self.folder / "a.bin").write_bytes(b"before")
        material = self.json("put", "a.bin", "--space", "lab", "--key", "a.bin", "--wait")["id"]
        self.path = f"/v1/materials/{material}/file"
        login = {"name": "admin", "password": (self.folder / "coordinator/first-password").read_text().strip()}
        self.tokens = [
            self.token,
            self.request("/v1/login", "POST", json=login).json()["access_token"],
            self.request(f"/v1/materials/{material}/tokens", "POST", json={"expires_in_s": 900}).json()["token"],
        ]
        self.has_shares = self.protocol() > 6
        if self.has_shares:
            self.link = self.json("share", "lab")["url"]
            self.pair = self.json("s3-key", "lab", "--write")

    def run(self, *words, **more):
        # Protocols 6 and 7 know only the short spellings.
        return super().run(*(words[1:] if words[:2] == ("cluster", "token") else words), **more)

    def start(self, name, *words, **environment):
        own = self.node_environment(name) if words[0] == "nodes" else self.environment
        shared, self.environment = self.environment, own
        super().start(name, words[0].removesuffix("s"), *words[2:], **environment)
        self.environment = shared

    def assert_in_use(self):
        nodes = [self.node_url(node) for node in range(len(self.ports))]
        eventually(lambda: len(self.request("/v1/nodes/candidates").json().get("items", [])) == len(nodes))
        for number in range(len(nodes)):
            material = self.store_on(f"n-{number + 1}", len(nodes))
            eventually(lambda material=material: self.show(material)["population_live"] == len(nodes))
        for server in [self.url, *nodes]:
            for token in self.tokens:
                assert self.download(server, token).text == "before"
            if self.has_shares:
                assert requests.get(re.sub("http://[^/]*", server, self.link) + "a.bin").text == "before"
                keys = {"aws_access_key_id": self.pair["id"], "aws_secret_access_key": self.pair["secret_key"]}
                s3 = boto3.client("s3", "any", endpoint_url=server, **keys)
                s3.put_object(Bucket="lab", Key="b.bin", Body=os.urandom(10))
                assert s3.get_object(Bucket="lab", Key="a.bin")["Body"].read() == b"before"

    def protocol(self):
        return self.request("/v1/cluster").json()["protocol"]

    def download(self, server, token):
        if self.protocol() > 6:
            return requests.get(server + self.path, headers={"Authorization": f"Bearer {token}"})
        # Its redirects add no token, and clients send no such header to another port.
        return requests.get(server + self.path, params={"token": token})

    def store_on(self, node, population):
        (self.folder / "new.bin").write_bytes(os.urandom(1000))
        # Protocol 6 lets nobody choose the node.
        choice = ["--node", node] if self.protocol() > 6 else []
        return self.json("put", "new.bin", *choice, "--population", population)["id"]


@pytest.mark.parametrize("order", [["coordinator", 0, 1], [0, "coordinator", 1]])
def test_earlier_credentials_work_at_each_step_and_without_the_secret(tmp_path, monkeypatch, order):
    monkeypatch.setenv("MICROTOME", os.environ["MICROTOME_BEFORE"])
    with EarlierRack(tmp_path, nodes=2) as rack:
        eventually(lambda: rack.request("/v1/users").json()["items"])
        rack.make_credentials()
        finding = "still hold" if rack.protocol() >= 9 else "without a credential"
        monkeypatch.undo()
        for server in order:
            if server == "coordinator":
                rack.restart_coordinator()
                assert finding in rack.evidence("node_secrets")
            else:
                rack.kill(server)
                rack.launch(server)
                rack.wait_for(server)
            rack.assert_in_use()
        assert "still hold" in rack.evidence("node_secrets")
        for node in range(2):
            rack.kill(node)
            rack.give_key(node, "none")
            rack.launch(node)
            rack.wait_for(node)
        rack.wait_for(rack.add_node(rack.run("nodes", "keys", "add")))
        rack.assert_in_use()
        assert "have had" in rack.evidence("node_secrets")
