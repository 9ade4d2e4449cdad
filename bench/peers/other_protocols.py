"""Compares DICOMweb and OME-Zarr with Microtome's own routes, and S3 with Garage.

    other_protocols.py MICROTOME SLIDE [ROUNDS]

SLIDE must have JPEG tiles and at least 30,000 pixels a side. Starts one coordinator, one node and Garage in a temporary
folder. Needs garage, curl and boto3.
"""

import contextlib
import http.client
import json
import os
import sys
import tempfile
from pathlib import Path
from typing import Any

from local_servers import compare, free_port, garage, run, s3_client, server

TILES = 5000
CHUNKS = 500
OBJECT_BYTES = 1 << 30


def cpu_s(pids: list[int]) -> float:
    fields = [Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split() for pid in pids]
    return sum(int(own[11]) + int(own[12]) for own in fields) / os.sysconf("SC_CLK_TCK")


def fetch(port: int, paths: list[str]) -> bytes:
    connection, body = http.client.HTTPConnection("127.0.0.1", port), b""
    for path in paths:
        connection.request("GET", path)
        response = connection.getresponse()
        body = response.read()
        assert response.status == 200, body
    return body


def compare_pixels(port: int, pids: list[int], material: str, link: str, name: str, rounds: int) -> None:
    def cpu_ms(paths: list[str]) -> float:
        start = cpu_s(pids)
        fetch(port, paths)
        return (cpu_s(pids) - start) * 1000 / len(paths)

    level = json.loads(fetch(port, [f"/v1/materials/{material}/slide"]))["levels"][0]
    coordinator = port_of(link)
    root = link[link.index("/t/") : -len("/files/")]
    uids = [json.loads(fetch(coordinator, [f"{root}/dicomweb/instances"]))[0][tag]["Value"][0] for tag in ("0020000D", "0020000E", "00080018")]
    numbers = range(min(TILES, level["columns"] * level["rows"]))
    tiles = [f"/tiles/{material}/0/{number % level['columns']}_{number // level['columns']}.jpg" for number in numbers]
    frames = ["{}/dicomweb/studies/{}/series/{}/instances/{}/frames/{}".format(root, *uids, number + 1) for number in numbers]
    fetch(port, tiles)
    compare("DICOM frame : tile, CPU ms", lambda _: cpu_ms(frames * 5), lambda _: cpu_ms(tiles * 5), rounds)

    across = level["width"] // 512
    squares = lambda number: [divmod(index, across) for index in range(number * CHUNKS, (number + 1) * CHUNKS)]
    chunks = lambda number: [f"{root}/zarr/{name}.zarr/0/0/{row}/{column}" for row, column in squares(number)]
    regions = lambda number, format: [
        f"/regions/{material}?level=0&x={column * 512}&y={row * 512}&w=512&h=512&format={format}" for row, column in squares(number)
    ]
    fetch(port, [path for number in range(2 * rounds) for path in regions(number, "raw")])
    compare("Zarr chunk : raw region, CPU ms", lambda number: cpu_ms(chunks(number)), lambda number: cpu_ms(regions(number, "raw")), rounds)


def port_of(url: str) -> int:
    return int(url.split("/")[2].split(":")[1])


def compare_s3(endpoints: dict[str, int], key: dict[str, str], rounds: int) -> None:
    Path("object").write_bytes(os.urandom(OBJECT_BYTES))
    with garage(durable=False) as peer:
        ours = {name: s3_client(port, key["id"], key["secret_key"], "us-east-1") for name, port in endpoints.items()}

        def mb_per_s(client: Any) -> float:
            url = client.generate_presigned_url("get_object", {"Bucket": "lab", "Key": "object"})
            size, seconds = run("curl", "--fail", "--silent", "--output", os.devnull, "--write-out", "%{size_download} %{time_total}", url).split()
            assert int(size) == OBJECT_BYTES
            return OBJECT_BYTES / 1e6 / float(seconds)

        for client in (peer, ours["node"]):
            client.upload_file("object", "lab", "object")
            mb_per_s(client)
        for name, client in ours.items():
            compare(f"S3 GET of 1 GiB from a {name} : Garage, MB/s", lambda _: mb_per_s(client), lambda _: mb_per_s(peer), rounds)


def main(program: str, slide: str, rounds: str = "3") -> None:
    program, slide, ports = os.path.abspath(program), os.path.abspath(slide), {"node": free_port(), "coordinator": free_port()}
    url = f"http://127.0.0.1:{ports['coordinator']}"
    microtome = lambda *arguments: json.loads(run(program, *arguments, "--server", url, "--json"))
    start = lambda role, *flags: server(program, role, "--listen", f"127.0.0.1:{ports[role]}", "--data-dir", role, *flags)
    os.environ["MICROTOME_CLUSTER_POPULATION"] = "1"
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), start("coordinator") as first, start("node", "--coordinator", url) as second:
        material = microtome("put", slide, "--space", "lab")["id"]
        print("| measure | first | second | ratio |\n|---|---|---|---|")
        compare_pixels(ports["node"], [first, second], material, microtome("shares", "add", material, "--hide=nothing")["url"], Path(slide).name, int(rounds))
        compare_s3(ports, microtome("shares", "add-key", "lab", "--write"), int(rounds))


if __name__ == "__main__":
    main(*sys.argv[1:])
