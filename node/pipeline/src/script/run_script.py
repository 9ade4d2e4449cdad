"""Starts a script on the run's input, and makes the JSON object at the end of its output the run's result."""

from __future__ import annotations

import json
import os
import re
import selectors
import signal
import subprocess
import sys
from pathlib import Path

# If the node runs programs without a private file system, this folder replaces "/".
ROOT = os.environ.get("MICROTOME_ROOT", "")
RESULT_LEN_MAX = 64 << 10
# Enough for the largest result with any indentation.
TAIL_LEN = 1 << 20
PIXEL_SIZE = "MICROTOME_CORRECTED_MPP"
REMEDY = "End it with print(json.dumps(result)), where result is a dict."
# For errors that the script does not have on its author's computer, or that have one usual cause.
HINTS = {
    "ModuleNotFoundError": "Add the library to 'dependencies' in the script's block '# /// script', or to its "
    "requirements.txt. Other files beside the script are not packed.",
    "FileNotFoundError": "The script has only the slide. Other files of your computer are not packed.",
    "Read-only file system": "Write files to the current folder. They become the run's outputs.",
    "is not JSON serializable": "For numpy's numbers, use json.dumps(result, default=lambda value: value.tolist()).",
    "URLError": "The script has no network.",
}


def main() -> None:
    script = Path(sys.argv[1]).resolve()
    inputs = Path(ROOT + os.environ["MICROTOME_INPUTS"])
    outputs = Path(ROOT + os.environ["MICROTOME_OUTPUTS"])
    slide = json.loads((inputs / "run.json").read_bytes())["inputs"][0]
    corrected = slide.get("corrected_mpp")
    if corrected:
        os.environ[PIXEL_SIZE] = str(corrected)
    # Unbuffered, so that the log is current, and complete if the script is killed.
    command = [sys.executable, "-u", "-B", str(script), ROOT + slide["path"]]
    child = subprocess.Popen(command, cwd=outputs, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    printed, errors = pass_on(child)
    code = child.wait()
    if code < 0:
        end_by_signal(-code)
    if code != 0:
        explain(errors)
        sys.exit(code)
    figures = final_object(printed)
    if corrected and PIXEL_SIZE.encode() not in script.read_bytes():
        warn_of_pixel_size(figures, corrected)
    result = json.dumps(figures, ensure_ascii=False, separators=(",", ":")).encode(errors="replace")
    if len(result) > RESULT_LEN_MAX:
        sys.exit(
            f"Error: The script's result has {len(result)} bytes, but at most {RESULT_LEN_MAX} are allowed. "
            "Write long lists to a file in the current folder."
        )
    path = outputs / "result.json"
    if path.exists():
        # The node takes this name for the result, and stores no such output.
        path.rename(outputs / "script-result.json")
    path.write_bytes(result)


def pass_on(child: subprocess.Popen[bytes]) -> tuple[str, str]:
    """Copies the script's output and error output to the log. Returns the end of each."""
    assert child.stdout and child.stderr
    printed = bytearray()
    errors = bytearray()
    selector = selectors.DefaultSelector()
    selector.register(child.stdout, selectors.EVENT_READ, (sys.stdout.buffer, printed))
    selector.register(child.stderr, selectors.EVENT_READ, (sys.stderr.buffer, errors))
    while selector.get_map():
        has_ended = child.poll() is not None
        ready = selector.select(0 if has_ended else 1)
        # A process that the script has left behind may keep the pipes open.
        if has_ended and not ready:
            break
        for key, _ in ready:
            log, tail = key.data
            piece = os.read(key.fd, 1 << 16)
            if not piece:
                selector.unregister(key.fileobj)
            log.write(piece)
            log.flush()
            tail += piece
            del tail[:-TAIL_LEN]
    if errors and not errors.endswith(b"\n"):
        print(file=sys.stderr)
    return printed.decode(errors="replace"), errors.decode(errors="replace")


def end_by_signal(number: int) -> None:
    """The node tells from the signal which limit was exceeded."""
    if number != signal.SIGKILL:
        signal.signal(number, signal.SIG_DFL)
    os.kill(os.getpid(), number)


def explain(errors: str) -> None:
    last_line = errors.rstrip().rpartition("\n")[2]
    for words, hint in HINTS.items():
        if words in last_line:
            print(hint, file=sys.stderr)


def warn_of_pixel_size(figures: dict[str, object], corrected: float) -> None:
    own = figures.get("warnings") or []
    warning = (
        f"The slide's pixel size was corrected to {corrected} µm, but the script gets the file as it is. "
        f"If its figures depend on that size, let it read the environment variable {PIXEL_SIZE}."
    )
    figures["warnings"] = [warning, *own] if isinstance(own, list) else [warning, own]


def final_object(printed: str) -> dict[str, object]:
    """Returns the JSON object that begins a line and reaches to the end of the output. It may have NaN."""
    text = printed.rstrip()
    if not text:
        sys.exit(f"Error: The script has printed nothing, so it has no result. {REMEDY}")
    # Progress bars end their lines with a carriage return alone.
    starts = [found.end() - 1 for found in re.finditer(r"(?:^|[\r\n])[ \t]*\{", text)]
    if text.endswith("}"):
        for start in reversed(starts):
            try:
                value, end = json.JSONDecoder().raw_decode(text, start)
            except (ValueError, RecursionError):
                continue
            if end == len(text):
                return dict(value)
        if starts and re.match(r"\{\s*['\d]", text[starts[-1] :]):
            sys.exit(f"Error: The script has printed a Python dict, which is not JSON. {REMEDY}")
    last_line = text.splitlines()[-1].strip()
    sys.exit(
        "Error: The script's output does not end with a JSON object that begins on a new line. "
        f"Its last line is {last_line[:80]!r}. {REMEDY}"
    )


if __name__ == "__main__":
    main()
