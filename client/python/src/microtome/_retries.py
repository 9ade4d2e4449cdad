"""When to repeat a failed request."""

import secrets
import time
from collections.abc import Iterator

from ._errors import ApiError, MicrotomeError, UnreachableError

_FIRST_DELAY_S = 0.05
_DELAY_S_MAX = 2.0
_RETRY_AFTER_S_MAX = 10.0
_INTERNAL_ERRORS_MAX = 3


def is_temporary(error: MicrotomeError) -> bool:
    return isinstance(error, UnreachableError) or (isinstance(error, ApiError) and error.is_temporary)


def growing_delays() -> Iterator[float]:
    """Yields seconds without end. Each is shortened by chance, so that many clients do not return together."""
    delay = _FIRST_DELAY_S
    while True:
        yield delay * secrets.SystemRandom().uniform(0.5, 1)
        delay = min(2 * delay, _DELAY_S_MAX)


class Retries:
    """Growing delays between attempts, until `timeout` seconds have passed since the first failure."""

    def __init__(self, timeout: float) -> None:
        self._timeout = timeout
        self.reset()

    def reset(self) -> None:
        """Starts again, after progress."""
        self._deadline: float | None = None
        self._delays = growing_delays()
        self._internal_errors = 0

    def wait(self, error: MicrotomeError) -> None:
        """Sleeps until the next attempt, or raises `error` if there is none."""
        now = time.monotonic()
        if self._deadline is None:
            self._deadline = now + self._timeout
        delay = next(self._delays)
        if isinstance(error, ApiError):
            delay = max(delay, min(error.retry_after, _RETRY_AFTER_S_MAX))
            self._internal_errors += error.status == 500
        if not is_temporary(error) or now + delay > self._deadline or self._internal_errors >= _INTERNAL_ERRORS_MAX:
            raise error
        time.sleep(delay)
