"""Starts Microtome, Garage and SeaweedFS in the current folder, each with two nodes that both keep every file."""

import contextlib
import itertools
import json
import os
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import boto3
import botocore.config
from limited_links import Host, Network
from local_servers import free_port, run, server

KEY = "GK" + "0" * 24
SECRET = "0" * 64
BUCKET = "lab"
REGION = "us-east-1"
AT_ONCE = 16
CURL = ("curl", "--fail", "--no-progress-meter")


class Store:
    """Its methods return the commands that send files. A file's key is its relative path."""

    name: str
    endpoint: str
    access_key = KEY
    secret_key = SECRET

    def __init__(self, stack: contextlib.ExitStack, network: Network) -> None:
        self.stack = stack
        self.network = network
        self.pids: list[int] = []

    def start(self, host: Host, *command: str) -> None:
        self.pids.append(self.stack.enter_context(server(*host.command(*command))))

    def cpu_seconds(self) -> float:
        ticks = 0
        for pid in self.pids:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            ticks += int(fields[11]) + int(fields[12])
        return ticks / os.sysconf("SC_CLK_TCK")

    def has_two_copies(self, path: Path) -> bool:
        """A peer is configured to answer only then."""
        return True

    def by_own_way(self, path: Path) -> list[str]:
        """Sends a file or a folder in the store's cheapest way."""
        return self.by_s3(path)

    def by_s3(self, path: Path) -> list[str]:
        """The requests are signed beforehand, so that the client costs little."""
        client = boto3.client(
            "s3",
            endpoint_url=self.endpoint,
            region_name=REGION,
            aws_access_key_id=self.access_key,
            aws_secret_access_key=self.secret_key,
            config=botocore.config.Config(signature_version="s3v4"),
        )
        urls = {
            file: client.generate_presigned_url("put_object", {"Bucket": BUCKET, "Key": str(file)})
            for file in files_of(path)
        }
        return by_curl(urls)

    def by_aws(self, path: Path) -> list[str]:
        keys = [f"AWS_ACCESS_KEY_ID={self.access_key}", f"AWS_SECRET_ACCESS_KEY={self.secret_key}"]
        options = ["--endpoint-url", self.endpoint, "--region", REGION, "--only-show-errors"]
        return ["env", *keys, "aws", "s3", "cp", str(path), f"s3://{BUCKET}/{path}", *options]


def files_of(path: Path) -> list[Path]:
    return sorted(path.iterdir()) if path.is_dir() else [path]


def by_curl(urls: dict[Path, str]) -> list[str]:
    Path("requests").write_text("".join(f'upload-file = "{file}"\nurl = "{url}"\n' for file, url in urls.items()))
    return [*CURL, "--fail-early", "--parallel", "--parallel-max", str(AT_ONCE), "--config", "requests"]


class Microtome(Store):
    name = "Microtome"

    def __init__(self, stack: contextlib.ExitStack, network: Network, program: str) -> None:
        super().__init__(stack, network)
        self.program = program
        os.environ["MICROTOME_AUTH_SECRET"] = secrets.token_hex(16)
        os.environ["MICROTOME_TOKEN"] = run(program, "cluster", "token").strip()
        coordinator = f"{network.hub.address}:{free_port()}"
        self.url = f"http://{coordinator}"
        self.start(network.hub, program, "coordinator", "--listen", coordinator, "--data-dir", "coordinator")
        for number, host in enumerate(network.nodes):
            name = f"node-{number}"
            address = f"{host.address}:{free_port()}"
            flags = ["--listen", address, "--data-dir", name, "--name", name, "--coordinator", self.url]
            self.start(host, program, "node", *flags)
            run(*network.hub.command(*CURL, f"http://{address}/readyz"))
            self.endpoint = f"http://{address}"
        self.manage("spaces", "set", BUCKET)
        pair = self.manage("shares", "add-key", BUCKET, "--write")
        self.access_key = pair["id"]
        self.secret_key = pair["secret_key"]

    def manage(self, *words: str) -> Any:
        return json.loads(run(*self.network.hub.command(self.program, *words, "--server", self.url, "--json")))

    def by_own_way(self, path: Path) -> list[str]:
        return [self.program, "put", str(path), "--space", BUCKET, "--jobs", str(AT_ONCE), "--server", self.url]

    def with_one_copy(self, path: Path) -> list[str]:
        return [*self.by_own_way(path), "--population", "1"]

    def has_two_copies(self, path: Path) -> bool:
        wanted = len(files_of(path))
        of_path = (file for file in self.newest_files() if file.get("key", "").startswith(str(path)))
        copies = [
            sum(replica["state"] == "verified" for replica in file["replicas"])
            for file in itertools.islice(of_path, wanted)
        ]
        return len(copies) == wanted and min(copies) >= 2

    def newest_files(self) -> Iterator[Any]:
        query = {"space": BUCKET, "limit": "1000"}
        login = f"Authorization: Bearer {os.environ['MICROTOME_TOKEN']}"
        while True:
            url = f"{self.url}/v1/materials?{urlencode(query)}"
            page = json.loads(run(*self.network.hub.command(*CURL, "--header", login, url)))
            yield from page["items"]
            if "next_cursor" not in page:
                return
            query["cursor"] = page["next_cursor"]


class Garage(Store):
    name = "Garage"

    def __init__(self, stack: contextlib.ExitStack, network: Network) -> None:
        super().__init__(stack, network)
        nodes = [self.start_node(f"garage-{number}", host) for number, host in enumerate(network.nodes)]
        self.manage("garage-1", f"node connect {nodes[0]}")
        for number, node in enumerate(nodes):
            self.manage("garage-1", f"layout assign --zone zone-{number} --capacity 100G {node[:16]}")
        self.manage("garage-1", "layout apply --version 1")
        self.manage("garage-1", f"bucket create {BUCKET}")
        self.manage("garage-1", f"key import --yes {KEY} {SECRET}")
        self.manage("garage-1", f"bucket allow --read --write {BUCKET} --key {KEY}")

    def start_node(self, name: str, host: Host) -> str:
        """Returns the id and address by which the other node calls it."""
        rpc = f"{host.address}:{free_port()}"
        s3 = f"{host.address}:{free_port()}"
        Path(f"{name}.toml").write_text(f"""
            metadata_dir = "{name}/meta"
            data_dir = "{name}/data"
            db_engine = "lmdb"
            replication_factor = 2
            consistency_mode = "consistent"
            data_fsync = true
            metadata_fsync = true
            compression_level = "none"
            block_size = "10M"
            rpc_bind_addr = "{rpc}"
            rpc_public_addr = "{rpc}"
            rpc_secret = "{SECRET}"
            [s3_api]
            s3_region = "{REGION}"
            api_bind_addr = "{s3}"
        """)
        self.start(host, "garage", "--config", f"{name}.toml", "server")
        self.endpoint = f"http://{s3}"
        self.manage(name, "status")
        return self.manage(name, "node id --quiet").strip()

    def manage(self, node: str, line: str) -> str:
        return run(*self.network.hub.command("garage", "--config", f"{node}.toml", *line.split()))


class SeaweedFS(Store):
    """Its own `fsync` reaches one of the two copies, and by S3 none. So the file system syncs each write instead."""

    name = "SeaweedFS"

    def __init__(self, stack: contextlib.ExitStack, network: Network, syncs_both: bool) -> None:
        super().__init__(stack, network)
        hub = network.hub
        options = ["-mdir=.", "-peers=none", "-telemetry=false", "-defaultReplication=001", "-volumeSizeLimitMB=8000"]
        master = self.start_role(hub, "master", free_port(), *options)
        for number, host in enumerate(network.nodes):
            data = f"volume-{number}"
            # An index can be rebuilt, so it need not be synced.
            index = f"index-{number}"
            os.mkdir(data)
            os.mkdir(index)
            if syncs_both:
                subprocess.run(["chattr", "+S", data], check=True)
            options = [f"-dir={data}", f"-dir.idx={index}", f"-master={master}", "-max=32"]
            self.start_role(host, "volume", free_port(), *options)
        filer_port = free_port()
        options = [f"-master={master}", "-defaultStoreDir=.", "-maxMB=16", "-localSocket=filer.sock"]
        filer = self.start_role(hub, "filer", filer_port, *options)
        self.filer_url = f"http://{hub.address}:{filer_port}"
        run(*hub.command(*CURL, self.filer_url))
        script = f"s3.bucket.create -name {BUCKET}\n"
        if not syncs_both:
            script += "fs.configure -locationPrefix=/buckets/ -fsync -apply\n"
        shell = hub.command("weed", "shell", f"-master={master}", f"-filer={filer}")
        subprocess.run(shell, input=script, text=True, capture_output=True, check=True)
        self.start_s3(filer)

    def start_s3(self, filer: str) -> None:
        hub = self.network.hub
        port = free_port()
        identity = {"name": "sender", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        Path("identities.json").write_text(json.dumps({"identities": [identity]}))
        listen = [f"-ip.bind={hub.address}", f"-port={port}", f"-port.grpc={free_port()}", "-port.iceberg=0"]
        options = [f"-filer={filer}", "-config=identities.json", "-localFilerSocket=filer.sock", "-localSocket=s3.sock"]
        self.start(hub, "weed", "-logtostderr", "s3", *listen, *options)
        self.endpoint = f"http://{hub.address}:{port}"

    def start_role(self, host: Host, role: str, port: int, *options: str) -> str:
        """Returns the address by which the other roles call it."""
        grpc_port = free_port()
        listen = [f"-ip={host.address}", f"-ip.bind={host.address}", f"-port={port}", f"-port.grpc={grpc_port}"]
        self.start(host, "weed", "-logtostderr", role, *listen, *options)
        return f"{host.address}:{port}.{grpc_port}"

    def by_own_way(self, path: Path) -> list[str]:
        return by_curl({file: f"{self.filer_url}/buckets/{BUCKET}/{file}" for file in files_of(path)})
