"""Gives a region the alpha channel that it has in OpenSlide. Nodes send RGB on white."""

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from ._geometry import Level, pieces, position
from ._tile_cache import Pixels


def to_rgba(pixels: Pixels, x: int, y: int, level: Level) -> Image.Image:
    """Makes the areas outside the level transparent. Changes `pixels`."""
    height, width, _ = pixels.shape
    alpha = None
    for piece in pieces(x, y, width, height, level.downsample):
        part = pixels[piece.rows, piece.columns]
        left, top = position(piece.x, piece.y, level.downsample)
        if left >= 0 and top >= 0 and left + part.shape[1] <= level.width and top + part.shape[0] <= level.height:
            continue
        if alpha is None:
            alpha = np.full((height, width), 255, np.uint8)
        coverage = np.outer(_coverage(top, part.shape[0], level.height), _coverage(left, part.shape[1], level.width))
        opacity = np.minimum(coverage * 256, 255).astype(np.uint8)
        alpha[piece.rows, piece.columns] = opacity
        part[opacity == 0] = 0
        # A region between the level's pixels covers the last row and column in part.
        edge = (opacity > 0) & (opacity < 255)
        edge_opacity = opacity[edge].astype(np.int32)[:, None]
        part[edge] = np.maximum(part[edge] - (255 - edge_opacity), 0) * 255 // edge_opacity
    image = Image.fromarray(pixels)
    image.putalpha(255 if alpha is None else Image.fromarray(alpha))
    return image


def _coverage(start: float, length: int, level_length: int) -> NDArray[np.float32]:
    """Along one axis, returns how much of each pixel is inside the level."""
    starts = start + np.arange(length, dtype=np.float64)
    coverage: NDArray[np.float32] = np.clip(np.minimum(starts + 1, level_length - starts), 0, 1).astype(np.float32)
    return coverage
