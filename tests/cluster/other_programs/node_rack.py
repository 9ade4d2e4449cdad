"""A cluster whose nodes and coordinator are added, stopped and restored by the tests."""

import json
import os

import requests
from servers import Cluster, eventually, free_port


class Rack(Cluster):
    def node_url(self, node):
        return f"http://127.0.0.1:{self.ports[node][0]}"

    def identity(self, node):
        return json.loads((self.folder / f"{node}/node.json").read_text())

    def add_node(self, key=None, **environment):
        """Does not wait for it."""
        node = len(self.ports)
        self.ports.append((free_port(), free_port()))
        if key is not None:
            self.give_key(node, key)
        self.launch(node, **environment)
        return node

    def launch(self, node, *flags, **environment):
        listen = self.node_url(node).removeprefix("http://")
        self.start(node, "nodes", "serve", "--name", f"node-{node}", "--listen", listen, *flags, **environment)

    def wait_for(self, node, standing="registered"):
        eventually(lambda: requests.get(f"{self.node_url(node)}/internal/v1/identity").json()["standing"] == standing)

    def wait_for_log(self, server, text):
        eventually(lambda: text in self.log_of(server))

    def restart_coordinator(self, *flags):
        self.kill("coordinator")
        self.start("coordinator", "coordinators", "serve", *flags)
        self.wait_until_ready("coordinator", self.url)

    def restore(self, *source):
        self.processes["coordinator"].kill()
        self.processes["coordinator"].wait()
        (self.folder / "coordinator").rename(self.folder / os.urandom(4).hex())
        self.run("cluster", "restore", *source, "--data-dir", "coordinator")
        self.restart_coordinator()
        self.renew_token()

    def store(self, node, name, *flags):
        """Returns a new material whose only replica is on this node."""
        (self.folder / name).write_bytes(os.urandom(20_000))
        wanted = self.identity(node)["node"]
        eventually(lambda: wanted in self.request("/v1/nodes/candidates").text)
        material = self.show(self.put_until_inspected(name, "--population", 1, "--node", wanted, *flags))
        assert [replica["node"] for replica in material["replicas"]] == [wanted]
        return material

    def show(self, material):
        return self.request(f"/v1/materials/{material}").json()

    def evidence(self, topic):
        found = [item for item in self.request("/v1/alerts").json()["evidence"] if item["topic"] == topic]
        return "".join(f"{item['state']}: {item['summary']}" for item in found)
