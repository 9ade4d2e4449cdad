"""`install`: makes openslide-python, and the libraries that use it, open slides in a cluster."""

import functools
import inspect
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

    open_local = inspect.unwrap(local.__init__)

    @functools.wraps(open_local)
    def init(self: Any, filename: Any) -> None:
        if find_address(filename):
            self.__class__ = _remote_subclass(self.__class__, local)
            Slide.__init__(self, filename, client=client)
        else:
            open_local(self, filename)

    def detect_format(cls: type, filename: Any) -> str | None:
        if find_address(filename):
            return Slide.detect_format(filename, client=client)
        return openslide.lowlevel.detect_vendor(filename)

    local.__new__ = staticmethod(new)
    local.__init__ = init
    local.detect_format = classmethod(detect_format)
    # For `isinstance`. Older versions of openslide-python have no abstract base class.
    if isinstance(local, ABCMeta):
        local.register(Slide)


@functools.cache
def _remote_subclass(subclass: type, local: type) -> type:
    """Puts `Slide` between `OpenSlide` and a user's subclass of it, whose own methods stay in force."""
    behind = type("RemoteSlide", (Slide, local), {})
    return type(subclass.__name__, (subclass, behind), {})
