"""Prints the memory of three coordinators and two nodes each minute, under a steady load of tiles, uploads, deletions and runs.

    memory_under_load.py MICROTOME SLIDE [MINUTES [CLIENTS]]

Each client makes up to 20 uploads and 2 runs a second. SLIDE needs at least 8 x 8 tiles. The number of materials stays
at about 5,000, besides the runs' outputs. Needs curl, requests and boto3.
"""

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests
from local_servers import free_port, run, server

MATERIALS, TILES_PER_S = 5000, 960


def repeat(action: Callable[[requests.Session], object], per_s: float, until: float) -> int:
    """Returns how often it has run. It falls behind if the servers do."""
    session, start, count = requests.Session(), time.monotonic(), 0
    # Looking for proxy settings would cost more than a request.
    session.trust_env = False
    session.hooks["response"].append(lambda response, **_: response.raise_for_status())
    while time.monotonic() < until:
        action(session)
        count += 1
        time.sleep(max(0, start + count / per_s - time.monotonic()))
    return count


def memory_mb(pid: int) -> int:
    found = re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    if not found:
        raise RuntimeError(f"the server with the process id {pid} has exited")
    return int(found[1]) // 1000


def measure(program: str, slide: str, minutes: int, clients: int, url: str, pids: list[int]) -> None:
    material = json.loads(run(program, "put", slide, "--population", "2", "--json", "--server", url))
    slide_id, stored = (material[0] if isinstance(material, list) else material)["id"], deque[str]()

    def upload(session: requests.Session) -> None:
        created = session.post(f"{url}/v1/materials", json={"name": "a.bin", "size": 20_000, "population": 2}).json()
        headers = {"Tus-Resumable": "1.0.0", "Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
        session.patch(created["upload_url"], os.urandom(20_000), headers=headers)
        stored.append(created["id"])
        if len(stored) > MATERIALS:
            session.delete(f"{url}/v1/materials/{stored.popleft()}?for_good=true")

    def view(_: requests.Session) -> None:
        tiles = [f"{url}/tiles/{slide_id}/0/[0-7]_[0-7].jpg"] * (TILES_PER_S // 64)
        subprocess.run(["curl", "--silent", "--location", "--fail", "--fail-early", *tiles], stdout=subprocess.DEVNULL, check=True)

    def analyse(session: requests.Session) -> None:
        try:
            session.post(f"{url}/v1/runs", json={"pipeline": "tissue", "inputs": [slide_id]})
        except requests.HTTPError as error:
            # Runs have a low priority, so their queue fills up if the cores are busy.
            if error.response is None or error.response.status_code != 429:
                raise

    def report(minute: int) -> None:
        print(f"minute {minute}: MB of coordinators, then nodes:", *map(memory_mb, pids), flush=True)

    report(0)
    until = time.monotonic() + 60 * minutes
    loads = [(view, 1), *[(upload, 20), (analyse, 2)] * clients]
    with ThreadPoolExecutor(len(loads)) as pool:
        counts = [pool.submit(repeat, action, per_s, until) for action, per_s in loads]
        for minute in range(1, minutes + 1):
            time.sleep(60)
            report(minute)
        views, *others = (count.result() for count in counts)
        print(f"{views * TILES_PER_S} tiles, {sum(others[::2])} uploads, {sum(others[1::2])} runs")


def main(program: str, slide: str, minutes: str = "15", clients: str = "1") -> None:
    program, slide = os.path.abspath(program), os.path.abspath(slide)
    urls = [f"http://127.0.0.1:{free_port()}" for _ in range(3)]
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.ExitStack() as servers:
        Path("cluster.toml").write_text("".join(f"[[coordinators]]\nid = {n}\nurl = '{url}'\n" for n, url in enumerate(urls, 1)))
        commands = [["coordinator", "--id", number] for number in "123"]
        commands += [["node", "--name", name, "--data-dir", name, "--listen", f"127.0.0.1:{free_port()}"] for name in "ab"]
        pids = [servers.enter_context(server(program, *command, "--config", "cluster.toml")) for command in commands]
        measure(program, slide, int(minutes), int(clients), urls[0], pids)


if __name__ == "__main__":
    main(*sys.argv[1:])
