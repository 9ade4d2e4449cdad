"""Runs the code of the manual's pages as it stands."""

import os
import re
import subprocess
import sys
from pathlib import Path

DOCS = Path(__file__).parents[3] / "docs"


def blocks(page, language="sh"):
    return re.findall(rf"```{language}\n(.*?)```", (DOCS / page).read_text(), re.S)


def shell(script, folder, environment):
    (folder / "bin").mkdir(exist_ok=True)
    if not (program := folder / "bin/microtome").exists():
        program.symlink_to(os.environ["MICROTOME"])
    path = os.pathsep.join([str(program.parent), os.path.dirname(sys.executable), os.environ["PATH"]])
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.Popen(["bash", "-eu", "-o", "pipefail", "-c", script], cwd=folder, env=environment | {"PATH": path}, text=True, **pipes)


def run(script, folder, environment):
    process = shell(script, folder, environment)
    printed, _ = process.communicate()
    assert process.returncode == 0, printed
    return printed
