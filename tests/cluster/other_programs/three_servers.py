"""A cluster of three servers, each with a coordinator and a node, whose programs the tests exchange."""

import contextlib
import json
import os
import subprocess
from pathlib import Path

import numpy as np
import requests
import tifffile
from servers import Cluster, eventually, free_port

SERVERS = (1, 2, 3)
REAL_SLIDES = Path(os.environ.get("MICROTOME_TEST_DATA") or Path(__file__).parents[4] / "shared/data")
# The columns and rows of the tiles that a viewer asks for.
VIEW = [(column, row) for column in range(3, 7) for row in range(4, 8)]


def a_slide(folder):
    """Returns a real slide if there is one, and otherwise writes one."""
    real = REAL_SLIDES / "CMU-1-Small-Region.svs"
    if real.exists():
        return real
    pixels = np.random.default_rng(1).integers(256, size=(1024, 1024, 3), dtype=np.uint8)
    tifffile.imwrite(folder / "slide.tif", pixels, tile=(128, 128), photometric="rgb")
    return folder / "slide.tif"


class ThreeServers(Cluster):
    """Its processes are named like "coordinator-1" and "node-1". They and the commands begin with `program`."""

    def __init__(self, folder, program):
        self.program = program
        super().__init__(folder, nodes=0)
        self.urls = {
            f"{role}-{n}": f"http://127.0.0.1:{free_port()}" for role in ("coordinator", "node") for n in SERVERS
        }
        self.coordinator_urls = [self.urls[f"coordinator-{server}"] for server in SERVERS]
        self.url = self.coordinator_urls[0]
        self.environment["MICROTOME_SERVER"] = ",".join(self.coordinator_urls)
        settings = "[cluster]\npopulation = 2\n"
        for server, url in zip(SERVERS, self.coordinator_urls, strict=True):
            settings += f'[[coordinators]]\nid = {server}\nurl = "{url}"\n'
        (folder / "cluster.toml").write_text(settings)

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            self.start_all(self.program)
            on_failure.pop_all()
        return self

    def start_all(self, program):
        for role in ("coordinator", "node"):
            for server in SERVERS:
                self.launch(f"{role}-{server}", program)
            for server in SERVERS:
                self.wait_until_ready(f"{role}-{server}", self.urls[f"{role}-{server}"])
        self.wait_until_whole()

    def launch(self, name, program):
        """Does not wait for it."""
        role, server = name.split("-")
        if role == "coordinator":
            words = ["coordinators", "serve", "--id", server]
            environment = self.environment
        else:
            words = ["nodes", "serve", "--name", name, "--listen", self.urls[name].removeprefix("http://")]
            environment = self.node_environment(name)
        self.spawn(name, [program, *words, *self.folder_flags(name)], environment)

    def restart(self, program, *names):
        self.stop(*names)
        for name in names:
            self.launch(name, program)
        for name in names:
            self.wait_until_ready(name, self.urls[name])

    def wait_until_whole(self):
        """Waits until all coordinators are in touch and all nodes take uploads."""
        eventually(lambda: sum(one["live"] for one in self.state().get("coordinators", [])) == len(SERVERS))
        eventually(lambda: len(self.request("/v1/nodes/candidates").json().get("items", [])) == len(SERVERS))

    def state(self):
        return self.request("/v1/cluster").json()

    def leader(self):
        return eventually(lambda: self.state().get("leader"))

    def output(self, program, *words):
        """Returns the bytes that a command prints. It must succeed."""
        command = [program, *map(str, words)]
        done = subprocess.run(command, env=self.environment, cwd=self.folder, capture_output=True, timeout=120)
        assert done.returncode == 0, f"{words}: {done.stderr.decode()}"
        return done.stdout

    def run(self, *words):
        return self.output(self.program, *words).decode().strip()

    def store(self, name, content, *flags):
        """Returns the id of a new file, once it has all its replicas."""
        (self.folder / name).write_bytes(content)
        return json.loads(self.run("put", name, "--wait", "--json", *flags))["id"]

    def tile(self, slide, column, row):
        """Asks as a viewer does, which tries the next server if one is away or busy. Returns the response."""

        def ask():
            for url in self.urls.values():
                with contextlib.suppress(requests.ConnectionError, requests.exceptions.ChunkedEncodingError):
                    path = f"/tiles/{slide}/0/{column}_{row}.jpg"
                    response = requests.get(url + path, params={"token": self.token}, timeout=30)
                    if response.status_code != 503:
                        return [response]
            return []

        [response] = eventually(ask, timeout=30)
        assert response.status_code == 200, response.text
        assert response.headers["Content-Type"] == "image/jpeg"
        return response

    def view(self, slide):
        return [self.tile(slide, column, row).content for column, row in VIEW]
