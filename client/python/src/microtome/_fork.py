"""State that a child process must not share with its parent."""

import os
import threading
from collections.abc import Callable


def after_fork(reset: Callable[[], None]) -> None:
    """Calls `reset` in every forked child."""
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=reset)


class ProcessLock:
    """A lock for module-level state. A forked child gets an unlocked one, as it lacks the thread that may hold it."""

    def __init__(self) -> None:
        self._reset()
        after_fork(self._reset)

    def _reset(self) -> None:
        self._lock = threading.Lock()

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(self, *_: object) -> None:
        self._lock.release()
