"""The process's cache of decoded tiles. All slides share it, so that its size does not grow with their number."""

from collections import OrderedDict
from collections.abc import Hashable

import numpy as np
from numpy.typing import NDArray

from ._fork import ProcessLock

Pixels = NDArray[np.uint8]


class _TileCache:
    def __init__(self, capacity: int) -> None:
        self._tiles: OrderedDict[Hashable, Pixels] = OrderedDict()
        self._capacity, self._size = capacity, 0
        self._lock = ProcessLock()

    def get(self, key: Hashable) -> Pixels | None:
        with self._lock:
            tile = self._tiles.get(key)
            if tile is not None:
                self._tiles.move_to_end(key)
            return tile

    def put(self, key: Hashable, tile: Pixels) -> None:
        with self._lock:
            if self._tiles.setdefault(key, tile) is tile:
                self._size += tile.nbytes
                self._evict()

    def resize(self, capacity: int) -> None:
        with self._lock:
            self._capacity = capacity
            self._evict()

    def _evict(self) -> None:
        while self._tiles and self._size > self._capacity:
            self._size -= self._tiles.popitem(last=False)[1].nbytes


tile_cache = _TileCache(32 << 20)


def set_cache_size(size: int) -> None:
    """Sets how many bytes of decoded tiles this process keeps, for all slides together. The default is 32 MiB."""
    tile_cache.resize(size)
