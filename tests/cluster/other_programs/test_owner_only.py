"""A server without logins answers only the user who runs it, and root."""

import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests
from launcher import Launcher
from servers import eventually, free_port

OWNER = 12_345
STRANGER = 12_346
# The smallest PDU that the DICOM receiver answers: a request to release the association.
RELEASE_REQUEST = r"\x05\0\0\0\0\x04\0\0\0\0"

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="root")


def run_as(user: int, *command: str) -> str:
    done = subprocess.run(
        command, user=user, group=user, extra_groups=[], cwd="/", capture_output=True, check=False, timeout=60
    )
    return done.stdout.decode(errors="replace")


def curl_as(user: int, url: str, *options: str) -> str:
    return run_as(user, "curl", "-q", "--silent", "--location", "--noproxy", "*", *options, url)


class OwnServers(Launcher):
    """A coordinator and a node with a DICOM receiver, which `OWNER` runs."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.coordinator = f"http://127.0.0.1:{free_port()}"
        self.node = f"http://127.0.0.1:{free_port()}"
        self.dicom_port = free_port()
        os.chown(folder, OWNER, OWNER)
        (folder / "cluster.toml").write_text(f"""
            [cluster]
            allowed_origins = ["https://viewer.lab.example"]
            [[coordinators]]
            id = 1
            url = "{self.coordinator}"
            [node]
            reserve = "16 MiB"
            [dicom]
            listen = "127.0.0.1:{self.dicom_port}"
            [[dicom.senders]]
            ae_title = "SCANNER"
            from = ["127.0.0.1"]
            space = "lab"
        """)
        os.chown(folder / "cluster.toml", OWNER, OWNER)

    def start(self, name: str, *words: str) -> None:
        # The program may lie in a folder that only root can enter.
        with open(os.environ["MICROTOME"], "rb") as program:
            command = [f"/proc/self/fd/{program.fileno()}", *words, "--config", "cluster.toml"]
            self.spawn(name, command, {}, pass_fds=[program.fileno()], user=OWNER, group=OWNER, extra_groups=[])


@pytest.fixture(scope="module")
def servers() -> Iterator[OwnServers]:
    with tempfile.TemporaryDirectory() as folder, OwnServers(Path(folder)) as own:
        own.start("coordinator", "coordinators", "serve", "--id", "1")
        own.start("node", "nodes", "serve", "--listen", own.node.removeprefix("http://"))
        own.wait_until_ready("node", own.node)
        yield own


@pytest.fixture(scope="module")
def material(servers: OwnServers) -> str:
    """The path of a file that root has stored."""
    url = f"{servers.coordinator}/v1/spaces/lab/files/patient.txt"
    eventually(lambda: requests.put(url, data=b"a diagnosis").ok)
    [stored] = requests.get(f"{servers.coordinator}/v1/materials").json()["items"]
    return f"/v1/materials/{stored['id']}"


def test_another_user_neither_reads_nor_deletes(servers: OwnServers, material: str) -> None:
    refusal = f"this connection is that of user {STRANGER}"
    for server in [servers.coordinator, servers.node]:
        for path in ["/", "/v1/materials", f"{material}/file", "/metrics", "/internal/v1/health"]:
            assert refusal in curl_as(STRANGER, server + path)
        assert refusal in curl_as(STRANGER, server + material, "--request", "DELETE")
        assert curl_as(OWNER, f"{server}{material}/file") == "a diagnosis"


def test_a_request_from_a_closed_socket_is_not_taken_for_roots(servers: OwnServers, material: str) -> None:
    port = servers.coordinator.rsplit(":", 1)[1]
    request = rf"DELETE {material} HTTP/1.1\r\nHost: localhost\r\n\r\n"
    coordinator = servers.processes["coordinator"]
    coordinator.send_signal(signal.SIGSTOP)
    sent = run_as(STRANGER, "bash", "-c", f"printf '{request}' > /dev/tcp/127.0.0.1/{port} && echo sent")
    coordinator.send_signal(signal.SIGCONT)
    assert sent == "sent\n"
    assert curl_as(OWNER, f"{servers.coordinator}{material}/file") == "a diagnosis"


def test_the_dicom_receiver_talks_only_to_the_owner(servers: OwnServers) -> None:
    script = f"exec 3<> /dev/tcp/127.0.0.1/{servers.dicom_port}; printf '{RELEASE_REQUEST}' >&3; head -c 1 <&3"
    abort = "\x07"
    assert run_as(OWNER, "bash", "-c", script) == abort
    assert run_as(STRANGER, "bash", "-c", script) == ""


def test_a_setting_names_further_origins(servers: OwnServers, material: str) -> None:
    url = f"{servers.coordinator}{material}/file"
    assert requests.get(url, headers={"Origin": "https://viewer.lab.example"}).text == "a diagnosis"
    refused = requests.get(url, headers={"Origin": "https://news.example"})
    assert refused.status_code == 403
    assert "allowed_origins" in refused.text
    assert "Access-Control-Allow-Origin" not in refused.headers
