"""Computers in namespaces of their own, on a network without a way out. Needs root."""

import contextlib
import json
import os
import subprocess

from launcher import Launcher
from servers import eventually

DOMAIN = "lab.test"


class Host:
    def __init__(self, stack, folder, name):
        self.stack = stack
        self.name = name
        self.home = folder / name
        self.home.mkdir()
        self.environment = {
            "HOME": str(self.home),
            "PATH": f"{os.path.dirname(os.environ['MICROTOME'])}:{os.environ['PATH']}:/usr/sbin",
            # The tests expect no other problem than their own, however full this machine's disk is.
            "MICROTOME_ALERTS_DISK_PERCENT": "100",
        }
        self.launcher = stack.enter_context(Launcher(self.home))
        # The namespaces last until its input is closed.
        keeper = subprocess.Popen(
            ["unshare", "--net", "--uts", "--mount", "sh", "-c", "echo; cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert stack.enter_context(keeper).stdout.readline()
        self.pid = keeper.pid
        self.run(f"hostname {name}; ip link set lo up; touch hosts; mount --bind hosts /etc/hosts")

    def command(self, script):
        return ["nsenter", "-t", str(self.pid), "--net", "--uts", "--mount", "sh", "-ec", f"cd; {script}"]

    def start(self, script, **options):
        process = self.stack.enter_context(
            subprocess.Popen(self.command(script), env=self.environment, stdin=subprocess.DEVNULL, text=True, **options)
        )
        self.stack.callback(process.kill)
        return process

    def attempt(self, script):
        return subprocess.run(
            self.command(script), env=self.environment, stdin=subprocess.DEVNULL, text=True, capture_output=True
        )

    def run(self, script):
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}: {done.stderr}"
        return done.stdout

    def install(self, flags):
        """Returns the result of `cluster setup`."""
        setup = "microtome cluster setup --json --config cluster.toml"
        has_coordinator = json.loads(self.run(f"{setup} --data-dir data {flags}"))["coordinator"] is not None
        self.serve(["coordinators", "nodes"] if has_coordinator else ["nodes"])
        return json.loads(self.run(setup))

    def serve(self, kinds=("coordinators", "nodes")):
        for kind in kinds:
            script = f"TEST_SHORT_TIMERS=uploads exec microtome {kind} serve --config cluster.toml"
            self.launcher.spawn(kind, self.command(script), self.environment)
        eventually(lambda: len(self.run("ss -Hltn").splitlines()) == len(kinds))

    def stop(self):
        for kind in list(self.launcher.processes):
            self.launcher.kill(kind)


@contextlib.contextmanager
def network(folder, *names):
    with contextlib.ExitStack() as stack:
        switch = Host(stack, folder, "switch")
        switch.run("ip link add name lan up type bridge")
        hosts = [Host(stack, folder, name) for name in names]
        table = "".join(f"192.0.2.{number} {name}.{DOMAIN} {name}\n" for number, name in enumerate(names, 1))
        for number, host in enumerate(hosts, 1):
            switch.run(f"ip link add name {host.name} up master lan type veth peer name eth0 netns {host.pid}")
            host.run(f"ip address add 192.0.2.{number}/24 dev eth0; ip link set eth0 up")
            (host.home / "hosts").write_text(f"127.0.0.1 localhost\n{table}")
        yield hosts
