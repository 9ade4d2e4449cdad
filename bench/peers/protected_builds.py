"""Times tiles, uploads and a node's joining with authentication, with two builds of Microtome in turn.

protected_builds.py MICROTOME BEFORE ROUNDS SLIDE

Nodes get an admission key if their version has them, and otherwise the secret. Tiles are read with a user's ticket for
pixels, or else with a token for the whole file. The slide needs 20 by 20 tiles.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from itertools import count
from pathlib import Path

from local_servers import ready_server
from two_builds import FILE_BYTES, FILES, Rounds, compare


class Cluster:
    def __init__(self, program: str, folder: Path, url: str, config: list[str]) -> None:
        self.program = program
        self.folder = folder
        self.url = url
        self.token = output(program, "cluster", "token", *config)
        self.node_flags = config
        if "--admission-key-file" in output(program, "node", "--help"):
            (folder / "key").write_text(self.run("nodes", "keys", "add", "--reusable"))
            self.node_flags = ["--admission-key-file", str(folder / "key")]

    def run(self, *words: str) -> str:
        return output(self.program, *words, "--server", self.url, "--token", self.token)

    def node(self, name: str) -> AbstractContextManager[str]:
        return ready_server(self.program, "node", self.folder / name, "--coordinator", self.url, *self.node_flags)


def output(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


@contextmanager
def started(program: str, folder: Path, nodes: int) -> Iterator[Cluster]:
    (folder / "cluster.toml").write_text(f'[cluster]\npopulation = {nodes}\n[auth]\nsecret = "{os.urandom(20).hex()}"')
    config = ["--config", str(folder / "cluster.toml")]
    with ExitStack() as stack:
        cluster = Cluster(
            program, folder, stack.enter_context(ready_server(program, "coordinator", folder, *config)), config
        )
        for number in range(nodes):
            stack.enter_context(cluster.node(f"first-{number}"))
        yield cluster


def joining(program: str, folder: Path) -> Rounds:
    with started(program, folder, 1) as cluster:
        for number in count():
            began = time.perf_counter()
            with cluster.node(str(number)):
                seconds = time.perf_counter() - began
            yield seconds


def uploads_with_two_replicas(program: str, folder: Path) -> Rounds:
    (folder / "files").mkdir()
    for number in range(FILES // 3):
        (folder / f"files/{number}.bin").write_bytes(os.urandom(FILE_BYTES))
    with started(program, folder, 2) as cluster:
        for number in count():
            began = time.perf_counter()
            cluster.run("put", str(folder / "files"), "--jobs", "16", "--wait", "--space", f"s{number}")
            yield time.perf_counter() - began


def tiles(program: str, folder: Path, is_redirected: bool = False) -> Rounds:
    with started(program, folder, 1) as cluster:
        slide = json.loads(cluster.run("put", sys.argv[4], "--wait", "--json"))
        curl = ["curl", "--silent", "--fail", "--fail-early", "--location"]
        path = f"/tiles/{slide['id']}/0/[0-19]_[0-19].jpg"
        login = ["--oauth2-bearer", cluster.token]
        terms = {}
        if "--scope" in output(program, "cluster", "token", "--help"):
            terms = {"scope": ["pixels"], "user": "ada"}
        tickets = f"{cluster.url}/v1/materials/{slide['id']}/tokens"
        viewer = json.loads(output(*curl, *login, "--json", json.dumps(terms), tickets))
        direct = f"{slide['replicas'][0]['url']}{path}?token={viewer['token']}"
        wanted = [*login, cluster.url + path] if is_redirected else [direct]
        while True:
            began = time.perf_counter()
            subprocess.run([*curl, *wanted * 3], check=True, stdout=subprocess.DEVNULL)
            yield time.perf_counter() - began


def redirected_tiles(program: str, folder: Path) -> Rounds:
    return tiles(program, folder, is_redirected=True)


if __name__ == "__main__":
    for workload in [joining, tiles, redirected_tiles, uploads_with_two_replicas]:
        compare(workload)
