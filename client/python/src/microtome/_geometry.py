"""Levels, and where OpenSlide places a region in them."""

import math
from collections.abc import Iterator
from typing import NamedTuple

# OpenSlide reads larger regions in pieces that start at whole pixels of level 0.
_PIECE_SIDE = 4096


class Level(NamedTuple):
    width: int
    height: int
    downsample: float
    tile_width: int
    tile_height: int
    # Whether the tiles are JPEG images that nodes send unchanged.
    native: bool


class Piece(NamedTuple):
    """A part of a region. `x` and `y` are pixels of level 0. `rows` and `columns` are its place in the region."""

    x: int
    y: int
    rows: slice
    columns: slice


def pieces(x: int, y: int, width: int, height: int, downsample: float) -> Iterator[Piece]:
    for top in range(0, height, _PIECE_SIDE):
        for left in range(0, width, _PIECE_SIDE):
            rows, columns = slice(top, min(top + _PIECE_SIDE, height)), slice(left, min(left + _PIECE_SIDE, width))
            yield Piece(int(x + left * downsample), int(y + top * downsample), rows, columns)


def position(x: int, y: int, downsample: float) -> tuple[float, float]:
    """Converts from level 0. Negative coordinates are truncated, and a point within 1/512 of a pixel is rounded."""
    left = x / downsample if x >= 0 else math.trunc(x / downsample)
    top = y / downsample if y >= 0 else math.trunc(y / downsample)
    if round(left % 1 * 256) % 256 == 0 and round(top % 1 * 256) % 256 == 0:
        return round(left), round(top)
    return left, top


def tile_spans(start: int, length: int, level_length: int, tile_length: int) -> Iterator[tuple[int, slice, slice]]:
    """Along one axis, yields each tile that a region touches, and their overlap within the tile and the region."""
    first, end = max(start, 0), min(start + length, level_length)
    while first < end:
        tile, offset = divmod(first, tile_length)
        count = min(tile_length - offset, end - first)
        yield tile, slice(offset, offset + count), slice(first - start, first - start + count)
        first += count
