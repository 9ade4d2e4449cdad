"""Types the commands of the manual's `console` blocks into a shell, and compares what they print with the page."""

import os
import re
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

from ports import free_port
from waiting import TIMEOUT

PORTS_OF_A_SCENE = 6
END = "end of the command's output"

# Where the page has one of these, the program may print another of the same kind.
RANDOM_ID = r"\b[a-z]+-(?=[a-z]*\d)[a-z0-9]{10,}\b"
VARYING = [
    RANDOM_ID,
    r"\b[0-9a-f]{12,}\b",
    r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?Z?)?",
    r"127\.0\.0\.1:\d+",
    r"\b[\d.]+ ?[kKMG]?i?B/s\b",
    r"\b[\d.]+ ?m?s\b",
]
PARTS = re.compile("(^…\n|…|" + "|".join(VARYING) + ")", re.M)

# Work that takes over five seconds prints these.
PROGRESS = re.compile(r"^microtome: .*: \d+ % .*\n", re.M)

# These only look, so they may be repeated until the work in the background is done.
LOOKS = re.compile(r"microtome (\w+ ){0,2}(ls|show|status|find|table)\b")


def steps(block):
    """Yields each command with its output. A command goes on after a backslash, and to the END of a here-document."""
    for step in re.split(r"^\$ ", block, flags=re.M)[1:]:
        command = re.match(r".*<<'?END'?.*\n(.*\n)*?END\n|(.*\\\n)*.*\n", step)[0]
        yield command, step[len(command) :]


def plain(text):
    """The width of a column depends on what varies in it."""
    return "".join(" ".join(line.split()) + "\n" for line in text.splitlines() if line.strip())


def match(shown, printed):
    """Returns the real id for each id of the page, or None if the texts differ."""
    pattern = ""
    ids = []
    for number, part in enumerate(PARTS.split(plain(shown))):
        if number % 2 == 0:
            pattern += re.escape(part)
        elif part == "…\n":
            pattern += r"(?:.*\n)*?"
        elif part == "…":
            pattern += ".*?"
        elif re.fullmatch(RANDOM_ID, part):
            ids.append(part)
            pattern += f"({part.split('-')[0]}-[a-z0-9]+)"
        else:
            pattern += next(kind for kind in VARYING if re.fullmatch(kind, part))
    if found := re.fullmatch(pattern, plain(printed)):
        return dict(zip(ids, found.groups(), strict=True))
    return None


class Terminal:
    """One shell, which keeps its variables from command to command. All that it starts ends with it."""

    def __init__(self, folder, environment):
        programs = folder / ".bin"
        programs.mkdir()
        (programs / "microtome").symlink_to(os.environ["MICROTOME"])
        path = os.pathsep.join([str(programs), str(Path(sys.executable).parent), os.environ["PATH"]])
        # A command of the shell could not keep its claim to a port.
        ports = programs / "ports"
        ports.write_text("".join(f"{free_port()}\n" for _ in range(PORTS_OF_A_SCENE)))
        modules = os.pathsep.join([str(Path(__file__).parent), str(Path(__file__).parents[2] / "servers/python")])
        self.real_values = {"http://127.0.0.1:7400": environment["MICROTOME_SERVER"]}
        self.shell = subprocess.Popen(
            ["bash"],
            cwd=folder,
            env=environment | {"PATH": path, "PYTHONPATH": modules, "FREE_PORTS": str(ports)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            bufsize=0,
            start_new_session=True,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.wait()

    def type(self, command):
        """Returns the exit status and the output."""
        for example, value in self.real_values.items():
            command = command.replace(example, value)
        self.shell.stdin.write(f'{{ {command}\n}} </dev/null; echo "{END} $?"\n'.encode())
        printed = b""
        while not (end := re.search(rf"{END} (\d+)\n".encode(), printed)):
            assert select.select([self.shell.stdout], [], [], 300)[0], f"{command} hangs after {printed}"
            more = self.shell.stdout.read(65536)
            assert more, f"{command} ended the shell: {printed.decode()}"
            printed += more
        return int(end[1]), printed[: end.start()].decode()

    def prepare(self, command):
        status, printed = self.type(f"set -e; {command}; set +e")
        assert status == 0, printed

    def differences(self, block):
        """Yields each command that prints something else than the block shows, with its real output."""
        for command, shown in steps(block):
            deadline = time.monotonic() + TIMEOUT
            while True:
                status, printed = self.type(command)
                ids = match(shown, PROGRESS.sub("", printed))
                if ids is not None or not LOOKS.match(command) or time.monotonic() > deadline:
                    break
                time.sleep(0.5)
            hides_a_failure = status != 0 and not shown.replace("…", "").strip()
            if ids is None or hides_a_failure:
                yield f"$ {command}{printed}(exit status {status})"
            else:
                self.real_values |= ids
