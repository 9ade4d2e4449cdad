"""Compares two builds with accounts on: a node's tiles with a user's ticket, and ranges through a share link.

    granted_reads.py MICROTOME OTHER_MICROTOME SLIDE [ROUNDS]

Counts the CPU time of the node and the coordinator together. Needs wrk, curl and boto3.
"""

import contextlib
import json
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from local_servers import SECRET, compare, free_port, run, server

# The ids of the servers' processes, and the arguments of wrk for each workload.
Cluster = tuple[list[int], dict[str, list[str]]]


@contextlib.contextmanager
def cluster(program: str, slide: str) -> Iterator[Cluster]:
    coordinator, node = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
    url = f"http://{coordinator}"
    with (
        tempfile.TemporaryDirectory() as folder,
        server(program, "coordinator", "--listen", coordinator, "--data-dir", f"{folder}/coordinator") as first,
        server(program, "node", "--listen", node, "--data-dir", f"{folder}/node", "--coordinator", url) as second,
    ):

        def post(token: str, path: str, **body: object) -> dict[str, str]:
            return dict(json.loads(run("curl", "--fail", "--oauth2-bearer", token, "--json", json.dumps(body), url + path)))

        os.environ["XDG_STATE_HOME"] = folder
        administrator = run(program, "cluster", "token").strip()
        post(administrator, "/v1/users", name="reader", password=SECRET)
        user = post(administrator, "/v1/login", name="reader", password=SECRET)["access_token"]
        material = json.loads(run(program, "put", slide, "--wait", "--server", url, "--token", user, "--json"))["id"]
        token = post(user, f"/v1/materials/{material}/tokens", expires_in_s=900)["token"]
        link = post(user, "/v1/shares", target={"material": material}, hide="nothing", expires_in_s=900)["path"]
        yield [first, second], {
            "native tile, ticket": [f"http://{node}/tiles/{material}/0/4_4.jpg?token={token}"],
            "16 KiB of a file, share link": ["--header", "Range: bytes=0-16383", f"http://{node}{link}{Path(slide).name}"],
        }


def cpu_s(processes: list[int]) -> float:
    fields = [Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split() for process in processes]
    return sum(int(field[11]) + int(field[12]) for field in fields) / os.sysconf("SC_CLK_TCK")


def cpu_us_per_request(servers: Cluster, workload: str) -> float:
    processes, workloads = servers
    before = cpu_s(processes)
    report = run("wrk", "--threads", "1", "--connections", "8", "--duration", "3s", *workloads[workload])
    requests = re.search(r"(\d+) requests in", report)
    if not requests or "Non-2xx" in report:
        raise RuntimeError(report)
    return (cpu_s(processes) - before) * 1e6 / int(requests[1])


def main(program: str, other: str, slide: str, rounds: str = "7") -> None:
    os.environ.update(MICROTOME_CLUSTER_POPULATION="1", MICROTOME_AUTH_SECRET=SECRET)
    paths = [os.path.abspath(path) for path in (program, other, slide)]
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        with cluster(paths[0], paths[2]) as ours, cluster(paths[1], paths[2]) as theirs:
            print("| CPU µs per request | this build | the other | ratio |\n|---|---|---|---|")
            for name in ours[1]:
                compare(name, lambda _: cpu_us_per_request(ours, name), lambda _: cpu_us_per_request(theirs, name), int(rounds))


if __name__ == "__main__":
    main(*sys.argv[1:])
