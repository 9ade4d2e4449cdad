"""Runs a cluster of the program in MICROTOME_BIN on loopback."""

import os
import re
import subprocess
import urllib.request
from pathlib import Path

from launcher import WITHOUT_PROXY, Launcher, wait_until_idle
from ports import free_port
from waiting import TIMEOUT, eventually

import microtome

PROGRAM = Path(os.environ.get("MICROTOME_BIN", "")).absolute()
SECRET = "0123456789abcdef" * 4


class Server:
    def __init__(self, cluster, name, arguments):
        self._cluster, self.name, self._arguments = cluster, name, arguments
        self._port = free_port()
        self.url = f"http://127.0.0.1:{self._port}"

    def start(self):
        folder = self._cluster.folder
        command = [PROGRAM, *self._arguments, "--config", folder / "cluster.toml", "--data-dir", folder / self.name]
        command += ["--listen", f"127.0.0.1:{self._port}", "--exit-with-parent", str(os.getpid())]
        self._cluster.spawn(self.name, command, self._cluster.environment)

    def kill(self):
        self._cluster.kill(self.name)


class Cluster(Launcher):
    def __init__(self, folder: Path, coordinators=1, nodes=2, secret=SECRET):
        super().__init__(folder)
        self._secret = secret
        self.environment = {"HOME": str(folder), "PATH": os.environ["PATH"]}
        if secret:
            self.environment["MICROTOME_AUTH_SECRET"] = secret
        numbers = range(1, coordinators + 1)
        self.coordinators = [Server(self, f"coordinator-{n}", ["coordinator", "--id", str(n)]) for n in numbers]
        self.nodes = [Server(self, f"node-{n}", ["node", "--name", f"node-{n}"]) for n in range(1, nodes + 1)]
        self.urls = [server.url for server in self.coordinators]
        self.url = self.urls[0]

    def __enter__(self):
        assert PROGRAM.is_file(), "set MICROTOME_BIN to the microtome program"
        # Nodes are never declared down, so clients must notice a failure themselves.
        config = f"[cluster]\npopulation = {len(self.nodes)}\nheartbeat_ms = 250\n"
        config += "unreachable_after_ms = 600000\ndown_after_ms = 1200000\n"
        config += "".join(f'[[coordinators]]\nid = {n}\nurl = "{url}"\n' for n, url in enumerate(self.urls, 1))
        (self.folder / "cluster.toml").write_text(config)
        try:
            for server in self.coordinators + self.nodes:
                server.start()
            self.token = self.command("cluster", "token").strip() if self._secret else None
            self.client = microtome.Client(self.urls, token=self.token, timeout=TIMEOUT)
            eventually(lambda: self.client._transport.get("/v1/cluster")["nodes_up"] == len(self.nodes))
        except BaseException:
            self.__exit__()
            raise
        return self

    def command(self, *arguments, **environment):
        """Runs the command line, and returns its output."""
        environment = {**self.environment, "MICROTOME_SERVER": ",".join(self.urls), **environment}
        command = [PROGRAM, *map(str, arguments)]
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def wait_until_idle(self):
        wait_until_idle(self.urls, self.token)

    def store(self, path, **options):
        """Uploads a file, and waits for all its replicas."""
        material = self.client.upload(path, **options)
        eventually(lambda: len(self.client.material(material).nodes) == material.json["population"])
        return self.client.material(material)

    def tiles_served(self):
        """Returns the number of tile responses of each node."""
        counts = []
        for node in self.nodes:
            request = urllib.request.Request(f"{node.url}/metrics", headers={"Authorization": f"Bearer {self.token}"})
            with WITHOUT_PROXY.open(request) as response:
                lines = re.findall(r'http_requests_total\{route="/tiles/.*"200"\} (\d+)', response.read().decode())
            counts.append(sum(map(int, lines)))
        return counts
