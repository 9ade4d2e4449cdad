"""The package's exceptions. Their messages never contain a token."""

import json
import re
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    _Base = Exception
else:
    try:
        # Programs that were written for OpenSlide catch this class.
        from openslide import OpenSlideError as _Base
    except (ImportError, OSError):
        _Base = Exception

# The minimum length leaves most local paths with a folder "t" unchanged.
_TOKEN = re.compile(r"(/t/|\btoken=)[^/&\s'\"]{16,}")


def without_tokens(text: str) -> str:
    """Hides the tokens in share links and queries."""
    return _TOKEN.sub(r"\1***", text)


class MicrotomeError(_Base):
    """Base of the package's errors. Also an `OpenSlideError` if openslide-python is installed."""

    def __init__(self, message: str) -> None:
        super().__init__(without_tokens(message))


class UnreachableError(MicrotomeError):
    """No server gave a complete response."""


class UnsupportedError(MicrotomeError):
    """The server's version lacks the feature."""


class RunFailedError(MicrotomeError):
    """A run has failed or was cancelled."""


class ApiError(MicrotomeError):
    """A server rejected the request. `code` is one of those listed at /docs/problems, or empty if a proxy responded."""

    def __init__(self, message: str, status: int = 0, code: str = "", retry_after: float = 0) -> None:
        super().__init__(message)
        self.status = status
        self.code = code
        self.retry_after = retry_after

    @property
    def is_temporary(self) -> bool:
        """Whether the same request may succeed later."""
        return self.status in (408, 423, 429, 500, 502, 503, 504)


def error_of_response(server: str, status: int, body: bytes) -> ApiError:
    """Converts a problem document, or any other error response."""
    try:
        problem: dict[str, Any] = json.loads(body)
        message = f"{problem['title']}: {problem['detail']} ({problem['code']}). {problem['way_out']}"
        return ApiError(message, status, problem["code"], float(problem.get("retry_after_s", 0)))
    except (ValueError, KeyError, TypeError):
        remedy = "Check that this is a Microtome server, and the log of any proxy in front of it."
        return ApiError(f"{server} returned the status {status} without a reason. {remedy}", status)
