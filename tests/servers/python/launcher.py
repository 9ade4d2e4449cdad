"""Starts, watches and stops the servers of a test. It needs only the standard library."""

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

    def wait_until_ready(self, name: str | int, url: str) -> None:
        def is_ready() -> bool:
            assert self.processes[name].poll() is None, self.log_of(name)[-LOG_TAIL:]
            with WITHOUT_PROXY.open(f"{url}/readyz"):
                return True

        eventually(is_ready, tolerated=OSError)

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
