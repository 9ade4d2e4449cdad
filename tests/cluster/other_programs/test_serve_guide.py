"""Types the commands of the manual for `serve` in their order, as an ordinary user, with a stand-in for systemd."""

import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess

import pytest
import requests
from launcher import Launcher
from manual_pages import blocks
from servers import eventually, free_port
from source_lab import slide

MICROTOME = os.environ["MICROTOME"]
PAGES = ["guide/folder.md", "guide/colleagues.md", "guide/recover.md", "reference/serve.md"]
PASSWORD = "a long password"
# It starts what the unit names, as systemd would.
SYSTEMCTL = """#!/bin/sh
echo "$*" >> "$HOME/systemctl.log"
[ "$2" = restart ] || exit 0
line=$(sed -n 's/^ExecStart=//p' "$HOME/.config/systemd/user/$3")
setsid sh -c "exec $line" < /dev/null > "$HOME/service.log" 2>&1 &
"""

pytestmark = pytest.mark.needs("bwrap")


class Reader(Launcher):
    def __init__(self, folder):
        super().__init__(folder)
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.commands = [line for page in PAGES for block in blocks(page) for line in block.splitlines()]
        for name, text in ("systemctl", SYSTEMCTL), ("loginctl", '#!/bin/sh\necho "$*" >> "$HOME/systemctl.log"\n'):
            self.write(f"bin/{name}", text.encode()).chmod(0o755)
        self.write("password", PASSWORD.encode())
        self.move_to("first")

    def write(self, path, content):
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / path).write_bytes(content)
        return self.folder / path

    def move_to(self, computer):
        self.home = self.folder / computer
        self.home.mkdir()
        self.data = self.home / ".local/share/microtome/server"
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("XDG_", "SUDO_"))}
        self.env |= {"HOME": str(self.home), "PATH": f"{self.folder}/bin:{os.environ['PATH']}"}
        self.env |= {"MICROTOME_SERVER": self.url, "MICROTOME_NODE_RESERVE": "16 MiB"}
        self.env |= {"MICROTOME_CLUSTER_DOWN_AFTER_MS": "4000"}

    def words(self, *more):
        """The next command of the page, in this folder."""
        line = self.commands.pop(0).replace("/mnt/", f"{self.folder}/").replace("slides.lab.example", "localhost")
        program, *words = shlex.split(line, comments=True)
        assert program == "microtome"
        return ["bwrap", "--dev-bind", "/", "/", "--unshare-user", "--uid", "1000", MICROTOME, *words, *more]

    def type(self, *more):
        done = subprocess.run(self.words(*more), env=self.env, capture_output=True, text=True, check=False, timeout=120)
        assert done.returncode == 0, done.stderr
        return done.stdout + done.stderr

    def start(self, words):
        name = len(self.processes)
        self.spawn(name, words, self.env)
        eventually(lambda: "is ready" in self.log_of(name))
        return self.log_of(name)

    def run(self, *words):
        command = [MICROTOME, *words, "--json"]
        done = subprocess.run(command, env=self.env, capture_output=True, check=False, timeout=100)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def status(self):
        """It may fail, for example for a full disk of the test machine."""
        return subprocess.run([MICROTOME, "status"], env=self.env, capture_output=True, text=True, check=False).stdout

    def stop_server(self):
        """Ends the process that holds this computer's data folder."""
        lock = self.data / "serve.lock"
        for process in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if any(os.readlink(link) == str(lock) for link in os.scandir(f"/proc/{process}/fd")):
                    os.kill(int(process), signal.SIGKILL)

    def as_colleague(self):
        session = requests.Session()
        session.trust_env = False
        session.verify = str(self.data / "cluster-ca.pem")
        url = f"https://localhost:{self.port}/v1"
        login = session.post(f"{url}/login", json={"name": "anna", "password": PASSWORD})
        session.headers["Authorization"] = f"Bearer {login.json()['access_token']}"
        return lambda path, **body: session.request("POST" if body else "GET", f"{url}/{path}", json=body or None)


@pytest.fixture
def reader(tmp_path):
    with Reader(tmp_path) as reader:
        yield reader
        reader.stop_server()


def test_from_one_person_to_a_group(reader, tmp_path):
    reader.write("slides/a.svs", slide(1))
    reader.write("teaching/b.svs", slide(2))
    first_words = reader.start(reader.words(f"--listen=127.0.0.1:{reader.port}"))
    assert first_words.count("http://") == 1 and "WARN" not in first_words and "--colleagues" in first_words

    added = reader.type()
    assert "/spaces/teaching" in added and "is new" in first_words and "is new" not in added
    eventually(lambda: len(reader.run("ls")) == 2)

    opened = reader.type()
    assert (
        f"https://localhost:{reader.port}" in opened and requests.get(f"{reader.url}/v1/materials").status_code == 401
    )
    assert "0.0.0.0" not in (reader.data / "cluster.toml").read_text()
    first_password = reader.write("first-password", re.search(r"admin, password (\w+)", opened)[1].encode())
    reader.type("--password-file", first_password)
    reader.type("--password-file", tmp_path / "password")
    assert reader.run("shares", "add", "teaching")["url"].startswith(f"https://localhost:{reader.port}/t/")
    # The relay remembers the node after the first tile, and the node takes no request without a token.
    reader.run("spaces", "set", "teaching", "--visibility=anonymous")
    tile = f"{reader.url}/tiles/{reader.run('ls', '--space=teaching')[0]['id']}/0/0_0.jpg"
    assert [requests.get(tile).status_code for _ in range(3)] == [200] * 3
    reader.run("spaces", "set", "teaching", "--visibility=private")
    status = reader.status()
    assert "1 of 1 up" in status and "still hold" not in status
    anna = reader.as_colleague()
    [material] = [file["id"] for file in anna("materials?space=slides").json()["items"]]
    assert anna("spaces/teaching").status_code == 404
    change = {"id": "a", "feature": {"type": "Feature", "geometry": {"type": "Point", "coordinates": [1, 2]}}}
    anna(f"materials/{material}/annotations", changes=[change]).raise_for_status()
    reader.run("materials", "set", material, "--attribute", "grade=2")
    reader.run("run", "tissue", material, "--follow")
    upload = reader.run("put", reader.write("upload.svs", slide(3)), "--space=slides")["id"]
    reader.run("users", "add", "scanner", "--service")

    assert "starts with the machine" in reader.type()
    assert reader.processes[0].wait(timeout=60) == 0
    assert {"enable-linger", "--user enable microtome-serve.service"} < set(
        (reader.home / "systemctl.log").read_text().splitlines()
    )
    assert first_password.read_text() not in (reader.home / "service.log").read_text()
    [backup] = (tmp_path / "backups").iterdir()
    assert (reader.data / "secrets/cluster").read_bytes().strip() not in backup.read_bytes()

    reader.stop_server()
    shutil.rmtree(reader.home)
    reader.move_to("second")
    shutil.copytree(tmp_path / "slides", tmp_path / "new/slides")
    shutil.rmtree(tmp_path / "slides")
    restored = reader.start(reader.words())
    assert all(name in restored for name in ("upload.svs", "scanner", "result files", "restore is finished")), restored
    anna = reader.as_colleague()
    eventually(lambda: anna(f"materials/{material}/file").content == slide(1))
    assert len(anna(f"materials/{material}/annotations").json()["items"]) == 1
    assert anna(f"materials/{material}").json()["metadata"] == {"grade": "2"}

    subprocess.run([MICROTOME, "login", "admin", "--password-file", first_password], env=reader.env, check=True)
    assert reader.run("put", tmp_path / "upload.svs", "--space=slides")["id"] == upload

    join = re.search(r"sudo microtome (cluster setup .*)", reader.type())[1].split()
    config = f"--config={tmp_path}/other/cluster.toml"
    own = ["--address=localhost", f"--data-dir={tmp_path}/other/data", f"--node-port={free_port()}"]
    (tmp_path / "teaching").rename(tmp_path / "away")
    reader.run(*join, config, *own)
    (tmp_path / "away").rename(tmp_path / "teaching")
    reader.start([MICROTOME, "nodes", "serve", config, "--name=other"])
    eventually(lambda: sum(node["availability"] == "up" for node in reader.run("nodes", "ls")) == 2)
    reader.type()
    eventually(lambda: anna(f"materials/{material}").json()["population_live"] == 2)
    assert reader.commands == []


def test_three_servers_go_on_without_the_first(reader, tmp_path):
    reader.write("my-slides/a.svs", slide(1))
    printed = reader.start([MICROTOME, "serve", tmp_path / "my-slides", f"--listen=127.0.0.1:{reader.port}"])
    assert f"{reader.url}/spaces/my-slides " in printed
    join = reader.run("serve", "--three-servers", "--address=localhost")["join_command"].split()[2:]
    ports = [free_port(), free_port()]
    for port in ports:
        config = f"--config={tmp_path}/{port}/cluster.toml"
        own = ["--address=localhost", f"--data-dir={tmp_path}/{port}/data", f"--port={port}"]
        written = reader.run(*join, config, *own, f"--node-port={free_port()}")
        assert reader.run(*join, config)["coordinator"] == written["coordinator"]
        for server in ["coordinators", "serve"], ["nodes", "serve", f"--name={port}"]:
            reader.spawn(f"{server[0]}-{port}", [MICROTOME, *server, config], reader.env)
        eventually(lambda config=config: reader.run(*join, config)["running"])

    assert reader.run("cluster", "token")["token"]
    reader.env["MICROTOME_SERVER"] = f"localhost:{ports[0]}"
    password = reader.data / "coordinator/first-password"
    reader.run("login", "admin", "--password-file", password, "--ca", reader.data / "cluster-ca.pem")
    eventually(lambda: reader.run("ls"))
    reader.run("materials", "population", "2", "--all")
    reader.run("put", reader.write("upload.svs", slide(2)))
    eventually(lambda: [file["population_live"] for file in reader.run("ls")] == [2, 2])

    reader.stop_server()
    shutil.rmtree(tmp_path / "my-slides")
    for file in reader.run("ls"):
        reader.run("get", file["id"], "-o", tmp_path / file["id"])
        assert (tmp_path / file["id"]).read_bytes() == slide(1 if file["name"] == "a.svs" else 2)
