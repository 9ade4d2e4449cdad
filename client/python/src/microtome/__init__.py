"""Client for Microtome clusters, with the interface of OpenSlide for their slides."""

from ._annotations import ImportReport
from ._client import Client
from ._dataset import TileDataset
from ._errors import ApiError, MicrotomeError, RunFailedError, UnreachableError, UnsupportedError
from ._install import install
from ._records import Material, Run, Share, SpaceFile, Ticket
from ._selection import Selection
from ._slide import Slide
from ._tile_cache import set_cache_size

__version__ = "0.9.0"

__all__ = [
    "ApiError",
    "Client",
    "ImportReport",
    "Material",
    "MicrotomeError",
    "Run",
    "RunFailedError",
    "Selection",
    "Share",
    "Slide",
    "SpaceFile",
    "Ticket",
    "TileDataset",
    "UnreachableError",
    "UnsupportedError",
    "install",
    "set_cache_size",
]
