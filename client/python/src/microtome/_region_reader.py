"""Reads regions without loss: from the file's own JPEG tiles where possible, and else as raw pixels from a node."""

import secrets
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import simplejpeg

from ._connection import Head
from ._errors import MicrotomeError
from ._geometry import Level, pieces, position, tile_spans
from ._image_fetcher import ImageFetcher
from ._slide_source import Paths
from ._tile_cache import Pixels, tile_cache

WHITE = 255


class _Target(NamedTuple):
    """A place in level 0, and the part of the output that gets its pixels."""

    x: int
    y: int
    pixels: Pixels


class _TileUse(NamedTuple):
    target: int
    in_tile: tuple[slice, slice]
    in_target: tuple[slice, slice]


class RegionReader:
    def __init__(self, fetcher: ImageFetcher, paths: Paths, levels: Sequence[Level], decodes_tiles: bool) -> None:
        self._fetcher, self._paths, self._levels, self._decodes_tiles = fetcher, paths, levels, decodes_tiles
        # Not the material's id, which is unique only within one cluster.
        self._cache_key = secrets.token_bytes(16)

    def read(self, locations: Iterable[tuple[int, int]], number: int, outputs: Iterable[Pixels]) -> None:
        """Fills each RGB output with the region of level `number` at its location. Areas outside are white."""
        level = self._levels[number]
        uses: dict[tuple[int, int], list[_TileUse]] = {}
        targets: list[_Target] = []
        rendered: set[int] = set()
        for (x, y), output in zip(locations, outputs, strict=True):
            for piece in pieces(x, y, output.shape[1], output.shape[0], level.downsample):
                pixels = output[piece.rows, piece.columns]
                height, width, _ = pixels.shape
                left, top = position(piece.x, piece.y, level.downsample)
                if left < 0 or top < 0 or left + width > level.width or top + height > level.height:
                    pixels.fill(WHITE)
                if left <= -width or top <= -height or left >= level.width or top >= level.height:
                    continue
                if self._decodes_tiles and level.native and left % 1 == 0 and top % 1 == 0:
                    columns = list(tile_spans(int(left), width, level.width, level.tile_width))
                    for row, tile_rows, rows in tile_spans(int(top), height, level.height, level.tile_height):
                        for column, tile_columns, target_columns in columns:
                            use = _TileUse(len(targets), (tile_rows, tile_columns), (rows, target_columns))
                            uses.setdefault((column, row), []).append(use)
                else:
                    rendered.add(len(targets))
                targets.append(_Target(piece.x, piece.y, pixels))
        rendered |= self._paste_tiles(number, uses, targets)
        self._fetch_rendered(number, [targets[index] for index in sorted(rendered)])

    def _paste_tiles(
        self, number: int, uses: dict[tuple[int, int], list[_TileUse]], targets: list[_Target]
    ) -> set[int]:
        """Returns the targets that need a tile which is not available without loss."""
        level, incomplete = self._levels[number], set[int]()
        tile_shape = (level.tile_height, level.tile_width, 3)

        def paste(address: tuple[int, int], tile: Pixels) -> None:
            for use in uses[address]:
                targets[use.target].pixels[use.in_target] = tile[use.in_tile]

        def receive(index: int, head: Head, body: bytes) -> None:
            address = missing[index]
            # A region that is one whole tile is decoded in place. No neighbour will need that tile from the cache.
            first, *others = uses[address]
            pixels = targets[first.target].pixels[first.in_target]
            is_in_place = not others and pixels.shape == tile_shape and pixels.flags.c_contiguous
            # A node encodes a replacement for a tile that the scanner has left out.
            is_native = head.headers.get(b"microtome-tile") == b"native"
            buffer = pixels if is_in_place else np.empty(tile_shape, np.uint8)
            tile = _decode(body, buffer, level, *address) if is_native else None
            if tile is None:
                incomplete.update(use.target for use in uses[address])
            elif not is_in_place:
                paste(address, tile)
                tile_cache.put((self._cache_key, number, address), tile)

        missing = []
        for address in uses:
            cached = tile_cache.get((self._cache_key, number, address))
            if cached is None:
                missing.append(address)
            else:
                paste(address, cached)
        self._fetcher.fetch([f"{self._paths.tiles}/{number}/{column}_{row}.jpg" for column, row in missing], receive)
        return incomplete

    def _fetch_rendered(self, number: int, targets: list[_Target]) -> None:
        def receive(index: int, head: Head, body: bytes) -> None:
            pixels = targets[index].pixels
            if len(body) != pixels.size:
                remedy = "Check that no proxy changes responses."
                raise MicrotomeError(f"A node sent {len(body)} bytes for a region of {pixels.size}. {remedy}")
            pixels[...] = np.frombuffer(body, np.uint8).reshape(pixels.shape)

        start = f"{self._paths.region}?format=raw&level={number}"
        paths = [f"{start}&x={x}&y={y}&w={pixels.shape[1]}&h={pixels.shape[0]}" for x, y, pixels in targets]
        self._fetcher.fetch(paths, receive)


def _decode(jpeg: bytes, buffer: Pixels, level: Level, column: int, row: int) -> Pixels | None:
    """Returns None for a tile that is damaged or unusual. The node then decodes it, or says what is wrong."""
    try:
        # The buffer keeps a header with a wrong size from allocating more.
        tile: Pixels = simplejpeg.decode_jpeg(jpeg, "RGB", fastdct=False, fastupsample=False, buffer=buffer)
    except ValueError:
        return None
    width = min(level.tile_width, level.width - column * level.tile_width)
    height = min(level.tile_height, level.height - row * level.tile_height)
    return tile if tile.shape[0] >= height and tile.shape[1] >= width else None
