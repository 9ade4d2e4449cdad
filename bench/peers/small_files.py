"""Stores files of 100 KB in Microtome, Garage and MinIO, each with one durable copy.

    small_files.py MICROTOME [ROUNDS [FILES]]

S3 requests are signed beforehand and sent by curl, 16 at a time, so that the client costs little. Needs garage, minio, curl
and boto3, and examples/microtome-bench in the folder of MICROTOME.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from local_servers import compare, free_port, garage, minio, run, s3_client, server

FILES, FILE_BYTES, AT_ONCE = int(sys.argv[3]) if len(sys.argv) > 3 else 1000, 100_000, "16"


def new_folder() -> Path:
    """The contents differ each time, because servers may store equal data only once."""
    folder = Path(tempfile.mkdtemp(dir="."))
    for number in range(FILES):
        (folder / f"{number}.bin").write_bytes(os.urandom(FILE_BYTES))
    os.sync()
    return folder


def files_per_s(*command: str) -> float:
    start = time.perf_counter()
    subprocess.run(command, check=True, capture_output=True)
    seconds = time.perf_counter() - start
    # The node's flush would slow the next measurement.
    while any(Path("node/journal").glob("*")):
        time.sleep(0.1)
    return FILES / seconds


def by_s3(client: Any) -> float:
    sign = lambda file: client.generate_presigned_url("put_object", {"Bucket": "lab", "Key": str(file)})
    files = [Path(file.parent.name, file.name) for file in new_folder().iterdir()]
    Path("requests").write_text("".join(f'upload-file = "{file}"\nurl = "{sign(file)}"\n' for file in files))
    return files_per_s("curl", "--fail", "--fail-early", "--parallel", "--parallel-max", AT_ONCE, "--config", "requests")


def main(program: str, rounds: str = "3") -> None:
    program, ports = os.path.abspath(program), {"node": free_port(), "coordinator": free_port()}
    url = f"http://127.0.0.1:{ports['coordinator']}"
    start = lambda role, *flags: server(program, role, "--listen", f"127.0.0.1:{ports[role]}", "--data-dir", role, *flags)
    put = lambda folder: (program, "put", str(folder), "--space", "lab", "--jobs", AT_ONCE, "--server", url)
    os.environ["MICROTOME_CLUSTER_POPULATION"] = "1"
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), start("coordinator"), start("node", "--coordinator", url):
        os.environ["XDG_STATE_HOME"] = folder
        run(*put(new_folder()))
        key = json.loads(run(program, "shares", "add-key", "lab", "--write", "--server", url, "--json"))
        ours = s3_client(ports["node"], key["id"], key["secret_key"], "us-east-1")
        print("| files/s | Microtome | peer | ratio |\n|---|---|---|---|")
        with garage(durable=True) as first, minio(durable=True) as second, minio(durable=False) as third:
            for name, peer in [("Garage", first), ("MinIO", second), ("MinIO, default settings", third)]:
                compare(f"S3 : {name}", lambda _: by_s3(ours), lambda _: by_s3(peer), int(rounds))
                compare(f"`put FOLDER` : {name}", lambda _: files_per_s(*put(new_folder())), lambda _: by_s3(peer), int(rounds))
            bench = str(Path(program).with_name("examples") / "microtome-bench")
            for name, flags in [("journal only", []), ("journal and plain files", ["--plain-files"])]:
                port = free_port()
                with server(bench, "minimal-put-server", str(port), f"minimal-{port}", *flags):
                    minimal = s3_client(port, "any", "any", "us-east-1")
                    compare(f"minimal server, {name} : MinIO", lambda _: by_s3(minimal), lambda _: by_s3(second), int(rounds))


if __name__ == "__main__":
    main(*sys.argv[1:3])
