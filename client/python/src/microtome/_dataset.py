"""`TileDataset`: tiles for PyTorch's `DataLoader`. It does not import PyTorch."""

import operator
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ._slide import Pair, Slide
from ._tile_cache import Pixels
from ._user_values import by_position


class TileDataset:
    """A map-style dataset of `tiles`, each given as a slide and the x and y of its corner in level 0.

    An item is an RGB array of the shape (height, width, 3), or what `transform` makes of it. With `labels`, it is a
    pair of that and the tile's label. Tiles and labels go by position, also from a pandas table with any index.
    The other arguments are those of `Slide.read_regions`.
    """

    def __init__(
        self,
        tiles: Iterable[tuple[Slide, int, int]],
        size: int | Pair = 256,
        *,
        level: int | None = None,
        mpp: float | None = None,
        tolerance: float = 0.05,
        labels: Iterable[Any] | None = None,
        transform: Callable[[Pixels], Any] | None = None,
    ) -> None:
        self._tiles, self._labels = by_position(tiles), None if labels is None else by_position(labels)
        if self._labels is not None and len(self._labels) != len(self):
            raise ValueError(
                f"There are {len(self)} tiles and {len(self._labels)} labels. Give one label for each tile."
            )
        self._size, self._transform = size, transform
        self._level, self._mpp, self._tolerance = level, mpp, tolerance

    def __len__(self) -> int:
        return len(self._tiles)

    def __getitem__(self, index: int) -> Any:
        return self.__getitems__([index])[0]

    def __getitems__(self, indices: Sequence[int]) -> list[Any]:
        """A `DataLoader` calls this with a whole batch, so that the tiles of each slide are fetched in parallel."""
        indices = [operator.index(index) for index in indices]
        by_slide: dict[Slide, dict[int, tuple[int, int]]] = {}
        for place, index in enumerate(indices):
            slide, x, y = self._tiles[index]
            by_slide.setdefault(slide, {})[place] = (x, y)
        items: list[Any] = [None] * len(indices)
        for slide, corners in by_slide.items():
            regions = slide.read_regions(
                corners.values(), self._size, level=self._level, mpp=self._mpp, tolerance=self._tolerance
            )
            for place, region in zip(corners, regions, strict=True):
                item = self._transform(region) if self._transform else region
                items[place] = item if self._labels is None else (item, self._labels[indices[place]])
        return items
