"""Starts a cluster with authentication, and Orthanc."""

import contextlib
import functools
import json
import os
import subprocess
from unittest import mock

import requests
import waiting
from launcher import Launcher, wait_until_idle
from ports import free_port

# A server may still be starting.
eventually = functools.partial(waiting.eventually, tolerated=requests.ConnectionError)


def quick_session():
    """For thousands of requests in a row. It keeps its connections, and does not look for a proxy each time."""
    session = requests.Session()
    session.trust_env = False
    return session


class Cluster(Launcher):
    # These only make the servers try or look sooner. See proto/src/internal/timer.rs.
    short_timers = "messages,provider"

    def __init__(self, folder, settings="", nodes=1, **environment):
        super().__init__(folder)
        self.url = f"http://127.0.0.1:{free_port()}"
        self.coordinator_urls = [self.url]
        self.ports = [(free_port(), free_port()) for _ in range(nodes)]
        self.has_dicom = "dicom" in settings
        own = f'[cluster]\nheartbeat_ms = 200\npopulation = {nodes or 1}\n[[coordinators]]\nid = 1\nurl = "{self.url}"\n[auth]\n'
        (folder / "cluster.toml").write_text(own + settings)
        self.environment = os.environ | environment | {
            "MICROTOME_CONFIG": str(folder / "cluster.toml"), "MICROTOME_SERVER": self.url, "MICROTOME_NODE_RESERVE": "16 MiB", "HOME": str(folder),
            "MICROTOME_AUTH_SECRET": os.urandom(20).hex(), "TEST_SHORT_TIMERS": self.short_timers,
            # The tests expect no other problem than their own, however full this machine's disk is.
            "MICROTOME_ALERTS_DISK_PERCENT": "100",
        }
        self.token = self.environment["MICROTOME_TOKEN"] = self.run("cluster", "token")

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            self.start("coordinator", "coordinators", "serve", "--id", "1")
            self.wait_until_ready("coordinator", self.url)
            for node in range(len(self.ports)):
                self.start_node(node)
            on_failure.pop_all()
        return self

    def start(self, name, *words, **environment):
        command = [os.environ["MICROTOME"], *words, *self.folder_flags(name)]
        self.spawn(name, command, (self.node_environment(name) if words[0] == "nodes" else self.environment) | environment)

    def node_environment(self, name):
        """A node gets an admission key in place of the secret."""
        key = self.folder / f"{name}.key"
        if not key.exists():
            self.give_key(name)
        kept = self.environment.keys() - {"MICROTOME_AUTH_SECRET", "MICROTOME_TOKEN"}
        return {variable: self.environment[variable] for variable in kept} | {"MICROTOME_NODE_ADMISSION_KEY_FILE": str(key)}

    def give_key(self, node, key=None):
        (self.folder / f"{node}.key").write_text(key or self.run("nodes", "keys", "add"))

    def renew_token(self):
        """One from the second of a restore may be suspended."""

        def works():
            self.token = self.environment["MICROTOME_TOKEN"] = self.run("cluster", "token")
            return self.request("/v1/nodes").ok

        eventually(works)

    def folder_flags(self, name):
        return ["--data-dir", self.folder / str(name)]

    def start_node(self, node, **environment):
        http, dicom = (f"127.0.0.1:{port}" for port in self.ports[node])
        self.start(node, "nodes", "serve", "--name", f"node-{node}", "--listen", http, MICROTOME_DICOM_LISTEN=dicom * self.has_dicom, **environment)
        self.wait_until_ready(node, f"http://{http}")

    def run(self, *words, check=True):
        done = subprocess.run([os.environ["MICROTOME"], *map(str, words)], env=self.environment, cwd=self.folder, capture_output=True, text=True)
        assert done.returncode == 0 or not check, done.stderr
        return done.stdout.strip()

    def says(self, *words):
        """Returns the exit status and all that was printed."""
        command = [os.environ["MICROTOME"], *map(str, words)]
        done = subprocess.run(
            command, env=self.environment, cwd=self.folder, capture_output=True, text=True, check=False, timeout=120
        )
        return done.returncode, done.stdout + done.stderr

    def run_impatiently(self, timers, *words):
        """For a command that is expected to wait in vain, until the timers of this subject end."""
        with mock.patch.dict(self.environment, TEST_SHORT_TIMERS=timers):
            return self.run(*words, check=False)

    def json(self, *words):
        return json.loads(self.run(*words, "--json"))

    def request(self, path, method="GET", token=None, session=requests, **more):
        return session.request(method, self.url + path, headers={"Authorization": f"Bearer {token or self.token}"}, **more)

    def files(self, space, prefix=""):
        return self.request(f"/v1/spaces/{space}/files", params={"prefix": prefix}).json()["items"]

    def wait_until_idle(self):
        wait_until_idle(self.coordinator_urls, self.token)

    def put(self, path, *flags):
        """Returns the id once nothing is pending."""
        material = self.json("put", path, *flags)["id"]
        self.wait_until_idle()
        return material

    def put_until_inspected(self, path, *flags):
        """For earlier releases, which report no pending work, and for faults under which some work never ends."""
        material = self.json("put", path, *flags)["id"]
        eventually(lambda: self.request(f"/v1/materials/{material}").json().get("content"))
        return material

    def dicomweb(self, *target):
        """The link hides nothing, unless it has `--hide`."""
        default = [] if "--hide" in target else ["--hide", "nothing"]
        return self.json("shares", "add", *target, *default)["url"].replace("/files/", "/dicomweb")


@contextlib.contextmanager
def orthanc(folder, **settings):
    """Yields the address of its REST API."""
    port = free_port()
    plugins = ["/usr/share/orthanc/plugins/libOrthancDicomWeb.so"]
    own = dict(HttpPort=port, DicomServerEnabled="DicomPort" in settings, StorageDirectory=str(folder / "orthanc"), Plugins=plugins)
    (folder / "orthanc.json").write_text(json.dumps(own | settings))
    with subprocess.Popen(["/usr/sbin/Orthanc", folder / "orthanc.json"]) as process:
        try:
            eventually(lambda: requests.get(f"http://127.0.0.1:{port}/system").ok)
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()
