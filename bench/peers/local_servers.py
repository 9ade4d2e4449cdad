"""Starts servers in the current folder for the other scripts, and prints comparisons."""

import contextlib
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import botocore.config

KEY, SECRET = "GK" + "0" * 24, "0" * 64


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def run(*command: str) -> str:
    """Retries while the server starts."""
    for _ in range(60):
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode == 0:
            return done.stdout
        time.sleep(0.5)
    raise RuntimeError(done.stderr)


@contextlib.contextmanager
def server(*command: str) -> Iterator[int]:
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield process.pid
    finally:
        process.kill()
        process.wait()


def s3_client(port: int, key: str, secret: str, region: str) -> Any:
    config = botocore.config.Config(signature_version="s3v4", max_pool_connections=64, request_checksum_calculation="when_required")
    secrets = {"aws_access_key_id": key, "aws_secret_access_key": secret}
    return boto3.client("s3", endpoint_url=f"http://127.0.0.1:{port}", region_name=region, config=config, **secrets)


@contextlib.contextmanager
def garage(durable: bool) -> Iterator[Any]:
    """Yields a client for the bucket "lab". Only with `durable` does Garage sync a write before it answers."""
    port, rpc, sync = free_port(), f"127.0.0.1:{free_port()}", str(durable).lower()
    Path("garage.toml").write_text(
        f"metadata_dir = 'meta'\ndata_dir = 'data'\nreplication_factor = 1\ncompression_level = 'none'\n"
        f"metadata_fsync = {sync}\ndata_fsync = {sync}\nrpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\n"
        f"rpc_secret = '{SECRET}'\n[s3_api]\ns3_region = 'garage'\napi_bind_addr = '127.0.0.1:{port}'\n"
    )
    manage = lambda line: run("garage", "--config", "garage.toml", *line.split())
    with server("garage", "--config", "garage.toml", "server"):
        manage(f"layout assign -z here -c 10G {manage('node id --quiet')[:16]}")
        for line in ["layout apply --version 1", "bucket create lab", f"key import --yes {KEY} {SECRET}"]:
            manage(line)
        manage(f"bucket allow --read --write lab --key {KEY}")
        yield s3_client(port, KEY, SECRET, "garage")


def compare(name: str, ours: Callable[[int], float], other: Callable[[int], float], rounds: int) -> None:
    pairs = [(ours(number), other(number)) for number in range(rounds)]
    ratios = [first / second for first, second in pairs]
    medians = " | ".join(f"{statistics.median(values):.4g}" for values in zip(*pairs))
    print(f"| {name} | {medians} | {statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f}) |", flush=True)
