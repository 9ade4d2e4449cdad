"""Starts, watches and stops the servers of a test. It needs only the standard library."""

import http.client
import json
import subprocess
import urllib.request
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from waiting import TIMEOUT, eventually

# How much of a log a failed test shows, in characters.
LOG_TAIL = 3000
WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))
PENDING_WORK = "microtome_pending_work{"


class Launcher:
    """Its processes run in `folder`, and write to NAME.log there. Leaving a `with` block kills them."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.processes: dict[str | int, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "Launcher":
        return self

    def __exit__(self, *_: object) -> None:
        for name in list(self.processes):
            self.kill(name)
            print(name, self.log_of(name)[-LOG_TAIL:])

    def spawn(
        self, name: str | int, command: Sequence[Any], environment: Mapping[str, str] | None = None, **options: Any
    ) -> None:
        """Does not wait for it. The options are those of `Popen`."""
        with (self.folder / f"{name}.log").open("a") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.processes[name] = subprocess.Popen(command, env=environment, cwd=self.folder, **streams | options)

    def spawn_until_announced(self, name: str, command: Sequence[Any]) -> dict[str, Any]:
        """Returns what the server prints with `--json` when it is ready."""
        self.spawn(name, [*command, "--json"], stdout=subprocess.PIPE)
        line = self.processes[name].stdout.readline()
        assert line, self.log_of(name)[-LOG_TAIL:]
        return json.loads(line)

    def wait_until_ready(self, name: str | int, url: str, pause: float | None = None) -> None:
        def is_ready() -> bool:
            assert self.processes[name].poll() is None, self.log_of(name)[-LOG_TAIL:]
            with WITHOUT_PROXY.open(f"{url}/readyz"):
                return True

        eventually(is_ready, tolerated=OSError, pause=pause)

    def log_of(self, name: str | int) -> str:
        return (self.folder / f"{name}.log").read_text()

    def kill(self, name: str | int) -> None:
        self.processes[name].kill()
        self.processes.pop(name).wait()

    def stop(self, *names: str | int) -> None:
        """Stops them as systemd does. They must end without an error."""
        for name in names:
            self.processes[name].terminate()
        for name in names:
            status = self.processes[name].wait(timeout=TIMEOUT)
            del self.processes[name]
            assert status == 0, self.log_of(name)[-LOG_TAIL:]


def wait_until_idle(coordinators: Sequence[str], token: str | None = None, timeout: float = TIMEOUT) -> None:
    """Waits until nothing is pending. docs/reference/metrics.md says what that covers."""
    __tracebackhide__ = True
    eventually(lambda: not pending_work(coordinators, token), timeout)


def pending_work(coordinators: Sequence[str], token: str | None) -> list[str]:
    """Returns the leader's counts that are not 0, or why there are no counts."""
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    reasons = ["no coordinator reports its pending work"]
    counts = []
    for url in coordinators:
        request = urllib.request.Request(f"{url}/metrics", headers=headers)
        try:
            with WITHOUT_PROXY.open(request, timeout=TIMEOUT) as response:
                counts += [line for line in response.read().decode().splitlines() if line.startswith(PENDING_WORK)]
        except (OSError, http.client.HTTPException) as error:
            reasons.append(f"{url}: {error}")
    return [count for count in counts if not count.endswith(" 0")] if counts else reasons
