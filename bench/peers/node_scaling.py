"""Tiles per second of one slide from 1, 2 and 4 nodes, each in its own network namespace with a fifth of a core.

    node_scaling.py MICROTOME SLIDE [ROUNDS]

All requests go to the coordinator, which redirects them. Each tile is decoded and encoded, and asked for only once. The
CPU limit stands in for separate machines. Needs root, iproute2, curl and the cgroup controller `cpu`.
"""

import contextlib
import itertools
import json
import os
import secrets
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from local_servers import run, server

NAME, SUBNET = f"mt{os.getpid() % 10_000}", "10.213.77"
COORDINATOR = f"http://{SUBNET}.254:7400"
QUOTA_US, PERIOD_US = "4000", "20000"
TILES_PER_NODE = 400


def ip(line: str) -> None:
    subprocess.run(["ip", *line.split()], check=True)


def start_node(stack: contextlib.ExitStack, program: str, number: int) -> Path:
    """Returns the node's cgroup."""
    host, root = f"{NAME}n{number}", Path("/sys/fs/cgroup")
    ip(f"netns add {host}")
    stack.callback(ip, f"netns del {host}")
    ip(f"link add {host} master {NAME} up type veth peer name eth0 netns {host}")
    stack.callback(ip, f"link del {host}")
    for line in [f"addr add {SUBNET}.{number}/24 dev eth0", "link set eth0 up", "link set lo up"]:
        ip(f"-n {host} {line}")
    group = (root / "cpu" if (root / "cpu").exists() else root) / host
    group.mkdir()
    stack.callback(group.rmdir)
    flags = ["--listen", f"{SUBNET}.{number}:7500", "--data-dir", host, "--name", host, "--coordinator", COORDINATOR]
    pid = stack.enter_context(server("nsenter", f"--net=/run/netns/{host}", program, "node", *flags))
    (group / "cgroup.procs").write_text(str(pid))
    return group


def limit_cpu(group: Path) -> None:
    if (group / "cpu.max").exists():
        (group / "cpu.max").write_text(f"{QUOTA_US} {PERIOD_US}")
    else:
        (group / "cpu.cfs_period_us").write_text(PERIOD_US)
        (group / "cpu.cfs_quota_us").write_text(QUOTA_US)


def tiles_per_s(urls: Iterator[str], count: int) -> float:
    lines = [f'url = "{url}"\noutput = "{os.devnull}"\n' for url in itertools.islice(urls, count)]
    assert len(lines) == count, "the slide is too small"
    Path("requests").write_text("".join(lines))
    start = time.perf_counter()
    options = "--fail --fail-early --no-progress-meter --location --parallel --parallel-max 48 --config requests"
    subprocess.run(["curl", "--noproxy", "*", *options.split()], check=True)
    return count / (time.perf_counter() - start)


def measure(program: str, slide: str, nodes: int, rounds: int) -> list[float]:
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.chdir(stack.enter_context(tempfile.TemporaryDirectory())))
        ip(f"link add {NAME} up type bridge")
        stack.callback(ip, f"link del {NAME}")
        ip(f"addr add {SUBNET}.254/24 dev {NAME}")
        stack.enter_context(server(program, "coordinator", "--listen", f"{SUBNET}.254:7400", "--data-dir", "coordinator"))
        groups = [start_node(stack, program, number + 1) for number in range(nodes)]
        microtome = lambda *arguments: json.loads(run(program, *arguments, "--server", COORDINATOR, "--json"))
        material = microtome("put", slide, "--population", str(nodes))["id"]
        while microtome("materials", "show", material)["population_live"] < nodes:
            time.sleep(0.5)
        for group in groups:
            limit_cpu(group)
        start = f"{COORDINATOR}/regions/{material}?token={os.environ['MICROTOME_TOKEN']}&format=jpeg&w=512&h=512"
        urls = (f"{start}&x={x}&y={y}" for y in range(0, 30_000, 256) for x in range(0, 30_000, 256))
        return [tiles_per_s(urls, TILES_PER_NODE * nodes) for _ in range(rounds)]


def main(program: str, slide: str, rounds: str = "3") -> None:
    program, slide = os.path.abspath(program), os.path.abspath(slide)
    os.environ.update(MICROTOME_AUTH_SECRET=secrets.token_hex(16), NO_PROXY="*")
    os.environ["MICROTOME_TOKEN"] = run(program, "cluster", "token").strip()
    print("| nodes | tiles/s | ratio to one node |\n|---|---|---|")
    single = None
    for nodes in (1, 2, 4):
        rates = measure(program, slide, nodes, int(rounds))
        single = single or statistics.median(rates)
        ratios = f"{statistics.median(rates) / single:.2f} ({min(rates) / single:.2f}–{max(rates) / single:.2f})"
        print(f"| {nodes} | {statistics.median(rates):.0f} | {ratios} |", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
