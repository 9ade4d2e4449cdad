"""Waits for a condition, and says what it last saw if that never holds."""

import os
import sys
import time

# Generous, because test machines are busy.
TIMEOUT = int(os.environ.get("TEST_PATIENCE", "120"))


def eventually(poll, timeout=TIMEOUT, tolerated=(), pause=None):
    """Returns the first true result of `poll`. The exceptions in `tolerated` count as a false one.

    A benchmark that times the wait gives a short `pause` between polls, in seconds.
    """
    __tracebackhide__ = True
    start = time.monotonic()
    while (waited := time.monotonic() - start) < timeout:
        try:
            if found := poll():
                return found
        except tolerated:
            pass
        # Polls take the servers' CPU time, so a long wait makes fewer.
        time.sleep(pause or min(0.05 + waited / 10, 0.5))
    found, seen = watched(poll)
    if not found:
        raise TimeoutError("\n".join([f"not within {timeout} s. The last attempt saw:", *seen]))
    return found


def watched(poll):
    """Returns the result of `poll`, and a line for it and for each Python function that it has called itself."""
    seen = []
    here = sys._getframe()

    def note(frame, event, value):
        if event != "return" or frame.f_code.co_name == "<genexpr>":
            return
        caller = frame.f_back
        while caller.f_code.co_name in ("<genexpr>", "<listcomp>"):
            caller = caller.f_back
        if here in (caller, caller.f_back):
            seen.append((frame.f_code.co_name, value))

    sys.setprofile(note)
    try:
        found = poll()
    finally:
        sys.setprofile(None)
    return found, [f"  {name}: {value!r:.3000}" for name, value in seen]
