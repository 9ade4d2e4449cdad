"""Times tiles from the moment at which one of two nodes needs 5 s for each read, with two builds of Microtome in turn.

slow_disk.py MICROTOME BEFORE SLIDE

Needs cc, chromium and playwright. The slide needs 40 by 40 tiles.
"""

import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from playwright.sync_api import sync_playwright
from protected_builds import Cluster, started

SECONDS = 30
TILES_PER_S = 20
GIVE_UP_S = 10
WITHOUT_GPU = ["--disable-webgl", "--disable-gpu", "--in-process-gpu"]
# For each tile, the time from the first request to the first answer of any replica.
STOPWATCH = """
window.tiles = {};
const plainFetch = fetch;
window.fetch = async (url, options) => {
  const path = new URL(url, location).pathname;
  const tile = /\\d_\\d+\\.jpg/.test(path) ? (tiles[path] ??= { asked: performance.now() }) : {};
  if (tile.asked) window.lastNode = new URL(url, location).origin;
  const response = await plainFetch(url, options);
  if (response.ok) tile.seconds ??= (performance.now() - tile.asked) / 1000;
  return response;
};
"""


def make_slow(cluster: Cluster, node: int) -> None:
    Path(os.environ["SICK_DISK"]).write_text(f"5000 {cluster.folder}/first-{node}")


def redirected_clients(cluster: Cluster, slide: str) -> list[float]:
    def fetch(number: int) -> float:
        url = f"{cluster.url}/tiles/{slide}/0/{number % 40}_{number // 40}.jpg?token={cluster.token}"
        start = time.monotonic()
        with suppress(OSError), urllib.request.urlopen(url, timeout=GIVE_UP_S) as answer:
            answer.read()
            return time.monotonic() - start
        return GIVE_UP_S

    make_slow(cluster, 0)
    with ThreadPoolExecutor(TILES_PER_S * GIVE_UP_S) as pool:
        asked = []
        for number in random.Random(1).sample(range(1600), SECONDS * TILES_PER_S):
            asked.append(pool.submit(fetch, number))
            time.sleep(1 / TILES_PER_S)
    return [tile.result() for tile in asked]


def viewer(cluster: Cluster, slide: str) -> list[float]:
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=WITHOUT_GPU)
        page = browser.new_page(reduced_motion="reduce")
        page.set_viewport_size({"width": 1920, "height": 1080})
        page.add_init_script(STOPWATCH)
        page.goto(f"{cluster.url}/view/{slide}?token={cluster.token}")
        page.wait_for_timeout(5000)
        with urllib.request.urlopen(f"{cluster.url}/v1/nodes?token={cluster.token}") as answer:
            nodes = [node["url"] for node in json.load(answer)["items"]]
        make_slow(cluster, nodes.index(page.evaluate("lastNode")))
        page.evaluate("tiles = {}")
        for jump in range(SECONDS // 3):
            page.evaluate(f'location.hash = "x={1500 + jump % 3 * 3000}&y={1000 + jump // 3 * 2500}&zoom=1"')
            page.wait_for_timeout(3000)
        return [tile.get("seconds", GIVE_UP_S) for tile in page.evaluate("Object.values(tiles)")]


def seconds_until_named(cluster: Cluster) -> str:
    setting = Path(os.environ["SICK_DISK"])
    while not setting.exists():
        time.sleep(0.1)
    start = time.monotonic()
    while time.monotonic() - start < 60:
        with urllib.request.urlopen(f"{cluster.url}/v1/alerts?token={cluster.token}") as answer:
            if "first-" in str(json.load(answer)["items"]):
                return f"{time.monotonic() - start:.0f} s"
        time.sleep(1)
    return "not in 60 s"


def measure(program: str, readers: Callable[[Cluster, str], list[float]]) -> str:
    # On a real disk most reads would come from the page cache, which the node asks first. Here it cannot.
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name, ThreadPoolExecutor() as pool:
        source = Path(__file__).resolve().parents[2] / "tests/support/sick_disk.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", f"{name}/sick.so", source], check=True)
        os.environ.update(LD_PRELOAD=f"{name}/sick.so", SICK_DISK=f"{name}/sick")
        with started(program, Path(name), 2) as cluster:
            del os.environ["LD_PRELOAD"]
            slide = json.loads(cluster.run("put", sys.argv[3], "--wait", "--json"))["id"]
            # The check of the scan has ended by then.
            time.sleep(5)
            named = pool.submit(seconds_until_named, cluster)
            try:
                seconds = sorted(readers(cluster, slide))
                named.result()
            finally:
                Path(name, "sick").write_text("")
            share = sum(one <= 1 for one in seconds) / len(seconds)
            return f"{len(seconds)} | {share:.1%} | {seconds[len(seconds) * 99 // 100]:.2f} s | {named.result()}"


if __name__ == "__main__":
    print("| readers | build | tiles | within 1 s | 99th percentile | named by status |")
    for workload in [redirected_clients, viewer]:
        for build in sys.argv[1:3]:
            print(f"| {workload.__name__} | {Path(build).name} | {measure(build, workload)} |", flush=True)
