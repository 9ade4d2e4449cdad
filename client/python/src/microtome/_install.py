"""`install`: makes openslide-python, and the libraries that use it, open slides in a cluster."""

from abc import ABCMeta
from typing import TYPE_CHECKING, Any

from ._errors import MicrotomeError
from ._slide import Slide
from ._slide_address import find_address

if TYPE_CHECKING:
    from ._client import Client


def install(client: "Client | None" = None) -> None:
    """Makes `openslide.OpenSlide` and `openslide.open_slide` return a `Slide` for every name that `Slide` accepts.

    Local slides open as before. It works before or after other libraries are imported. A later call replaces `client`.
    """
    try:
        import openslide
    except (ImportError, OSError) as error:
        remedy = "Run 'pip install openslide-python openslide-bin'."
        raise MicrotomeError(f"install() cannot import openslide: {error}. {remedy}") from None

    # Libraries bind the class when they are imported, so it is changed and not replaced.
    local: Any = openslide.OpenSlide

    def new(cls: type, filename: Any = None, *_: object, **__: object) -> object:
        if cls is local and find_address(filename):
            return Slide(filename, client=client)
        return object.__new__(cls)

    def detect_format(cls: type, filename: Any) -> str | None:
        if find_address(filename):
            return Slide.detect_format(filename, client=client)
        return openslide.lowlevel.detect_vendor(filename)

    local.__new__ = staticmethod(new)
    local.detect_format = classmethod(detect_format)
    # For `isinstance`. Older versions of openslide-python have no abstract base class.
    if isinstance(local, ABCMeta):
        local.register(Slide)
