"""`Slide`: a slide in a cluster, with the interface of openslide-python's `OpenSlide`."""

import io
import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Literal, SupportsInt

import numpy as np
from PIL import Image

from ._addresses import segment
from ._errors import ApiError, MicrotomeError
from ._geometry import Level
from ._image_fetcher import ImageFetcher
from ._records import Material, SpaceFile
from ._region_reader import RegionReader
from ._slide_address import find_address
from ._slide_source import paths_of, transport_for
from ._tile_cache import Pixels
from ._transparency import to_rgba
from ._user_values import by_position

if TYPE_CHECKING:
    from PIL.ImageCms import ImageCmsProfile

    from ._client import Client

SlideName = str | os.PathLike[str] | Material | SpaceFile
Pair = Iterable[SupportsInt]

# Limits the memory for regions that are read larger than they are returned.
_UNSCALED_BYTES_MAX = 32 << 20


class Slide:
    """A slide in a cluster. Threads can share it, and it can be pickled and used after a fork.

    `filename` is a material or its id, the URL of its page in the viewer, a file's URL below a share link, or a pointer
    file. Without `client`, the defaults of `Client` apply.

    With `decode="node"`, nodes decode all tiles and send raw pixels. That takes the work off this machine, and needs
    about ten times the network traffic. The pixels are the same.
    """

    def __init__(
        self, filename: SlideName, *, client: "Client | None" = None, decode: Literal["client", "node"] = "client"
    ) -> None:
        name = filename.id if isinstance(filename, Material | SpaceFile) else filename
        address = find_address(name)
        if address is None:
            forms = "an id such as m-…, https://SERVER/view/ID, https://SERVER/t/TOKEN/files/PATH or a pointer file"
            raise MicrotomeError(f"'{name}' is not a slide in a cluster. Give {forms}.")
        if decode not in ("client", "node"):
            raise ValueError(f"decode is {decode!r}. Use 'client' or 'node'.")
        # Libraries read this attribute of OpenSlide, and store it with their results.
        self._filename = str(address) if address.link_path else os.fsdecode(name).partition("?")[0]
        paths = paths_of(address)
        self._fetcher = ImageFetcher(transport_for(address, client._transport if client else None), address)
        self._metadata_path = paths.metadata
        try:
            info = json.loads(self._fetcher.get(f"{paths.metadata}/slide"))
            self._levels = tuple(Level(*(level[field] for field in Level._fields)) for level in info["levels"])
        except (ValueError, KeyError, TypeError):
            raise MicrotomeError(f"The response for {address} describes no slide. Check the address.") from None
        self._fetcher.expected = info.get("id") if address.link_path else None
        self._properties: dict[str, str] = info["properties"]
        self._associated_names = [image["name"] for image in info["associated"]]
        self._mpp = (info["mpp_x"], info["mpp_y"]) if info.get("mpp_x") and info.get("mpp_y") else None
        self._has_profile = bool(info.get("icc"))
        self._loaded_profile: bytes | None = None
        self._reader = RegionReader(self._fetcher, paths, self._levels, decode == "client")
        self._is_closed = False

    def __repr__(self) -> str:
        return f"Slide({self._filename!r})"

    def __enter__(self) -> "Slide":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @classmethod
    def detect_format(cls, filename: SlideName, *, client: "Client | None" = None) -> str | None:
        """Returns the vendor, or None if this is not a readable slide in a cluster."""
        if not isinstance(filename, Material | SpaceFile) and find_address(filename) is None:
            return None
        try:
            return cls(filename, client=client).properties["openslide.vendor"]
        except ApiError as error:
            if error.status in (404, 422):
                return None
            raise

    def close(self) -> None:
        """Makes further reads fail. Connections belong to the process and are reused by other slides."""
        self._is_closed = True

    def set_cache(self, cache: object) -> None:
        """Does nothing, because all slides share one cache. See `set_cache_size`."""

    @property
    def level_count(self) -> int:
        return len(self._levels)

    @property
    def dimensions(self) -> tuple[int, int]:
        """Width and height of level 0."""
        return self._levels[0].width, self._levels[0].height

    @property
    def level_dimensions(self) -> tuple[tuple[int, int], ...]:
        return tuple((level.width, level.height) for level in self._levels)

    @property
    def level_downsamples(self) -> tuple[float, ...]:
        return tuple(level.downsample for level in self._levels)

    @property
    def mpp(self) -> tuple[float, float] | None:
        """Microns per pixel of level 0, across and down, if the file states them."""
        return self._mpp

    @property
    def properties(self) -> Mapping[str, str]:
        """The file's metadata, under OpenSlide's names."""
        return MappingProxyType(self._properties)

    @property
    def associated_images(self) -> Mapping[str, Image.Image]:
        """Label, macro and other images in RGBA. Each is fetched when it is looked up."""
        return _AssociatedImages(self)

    @property
    def color_profile(self) -> "ImageCmsProfile | None":
        """The ICC profile. It is not applied to the pixels."""
        from PIL.ImageCms import ImageCmsProfile  # Pillow can be built without it.

        return ImageCmsProfile(io.BytesIO(self._profile)) if self._profile else None

    @property
    def _profile(self) -> bytes | None:
        """OpenSlide has this attribute too, and its Deep Zoom generator reads it."""
        if self._has_profile and self._loaded_profile is None:
            self._loaded_profile = self._fetcher.get(f"{self._metadata_path}/icc")
        return self._loaded_profile

    def get_best_level_for_downsample(self, downsample: float) -> int:
        """Returns the smallest level that is not reduced by more than `downsample`, or 0."""
        return max((number for number, level in enumerate(self._levels) if level.downsample <= downsample), default=0)

    def read_region(self, location: Pair, level: int, size: Pair) -> Image.Image:
        """Returns a region in RGBA. `location` is in pixels of level 0, and `size` in pixels of `level`.

        Areas outside the slide are transparent, as is every region of a level that does not exist.
        """
        self._check_open()
        (x, y), (width, height) = _pair(location), _size(size)
        if not (0 <= level < len(self._levels) and width and height):
            return self._with_profile(Image.new("RGBA", (width, height)))
        pixels = self.read_array((x, y), (width, height), level=level)
        return self._with_profile(to_rgba(pixels, x, y, self._levels[int(level)]))

    def get_thumbnail(self, size: Pair) -> Image.Image:
        """Returns the whole slide in RGB, at most as large as `size`."""
        width, height = _pair(size)
        level = self.get_best_level_for_downsample(max(self.dimensions[0] / width, self.dimensions[1] / height))
        image = Image.fromarray(self.read_array((0, 0), self.level_dimensions[level], level=level))
        image.thumbnail((width, height), Image.Resampling.LANCZOS)
        return self._with_profile(image)

    def read_array(
        self,
        location: Pair,
        size: int | Pair,
        *,
        level: int | None = None,
        mpp: float | None = None,
        tolerance: float = 0.05,
    ) -> Pixels:
        """Returns one region as an array of the shape (height, width, 3). See `read_regions`."""
        region: Pixels = self.read_regions([location], size, level=level, mpp=mpp, tolerance=tolerance)[0]
        return region

    def read_regions(
        self,
        locations: Iterable[Pair],
        size: int | Pair,
        *,
        level: int | None = None,
        mpp: float | None = None,
        tolerance: float = 0.05,
    ) -> Pixels:
        """Fetches regions in parallel, as RGB in an array of the shape (count, height, width, 3).

        `locations` are top left corners in pixels of level 0, and `size` is in pixels of the result. Areas outside the
        slide are white. Give either `level`, which defaults to 0, or `mpp`, the result's microns per pixel.

        The resolution may differ from `mpp` by the fraction `tolerance`, if a level can then be used as it is, or be
        reduced by a whole factor with a box filter. Other resolutions are scaled bilinearly from the next finer level.
        """
        self._check_open()
        corners, (width, height) = [_pair(location) for location in by_position(locations)], _size(size)
        number, factors = self._choose_level(level, None if mpp is None else float(mpp), float(tolerance))
        regions = np.empty((len(corners), height, width, 3), np.uint8)
        if factors == (1, 1) or not regions.size:
            self._reader.read(corners, number, regions)
        else:
            self._read_scaled(corners, number, factors, regions)
        return regions

    def _choose_level(self, level: int | None, mpp: float | None, tolerance: float) -> tuple[int, tuple[float, float]]:
        """Returns a level, and how many of its pixels make one of the result, across and down."""
        if mpp is None:
            if not 0 <= (level or 0) < len(self._levels):
                raise ValueError(f"{self._filename} has no level {level}. Use 0 to {len(self._levels) - 1}.")
            return int(level or 0), (1, 1)
        if level is not None or not mpp > 0 or not 0 <= tolerance < 1:
            raise ValueError("Give either `level`, or a positive `mpp` with a `tolerance` from 0 to below 1.")
        if self._mpp is None:
            raise MicrotomeError(f"{self._filename} does not state its microns per pixel. Give `level` instead.")
        number = self.get_best_level_for_downsample(mpp * (1 + tolerance) / max(self._mpp))
        across, down = (mpp / (side * self._levels[number].downsample) for side in self._mpp)
        whole = max(round(across), 1)
        if all(abs(whole / factor - 1) <= tolerance + 1e-9 for factor in (across, down)):
            return number, (whole, whole)
        return number, (across, down)

    def _read_scaled(
        self, corners: Sequence[tuple[int, int]], number: int, factors: tuple[float, float], regions: Pixels
    ) -> None:
        _, height, width, _ = regions.shape
        shape = (max(round(height * factors[1]), 1), max(round(width * factors[0]), 1), 3)
        count = max(_UNSCALED_BYTES_MAX // (shape[0] * shape[1] * 3), 1)
        unscaled = np.empty((min(count, len(corners)), *shape), np.uint8)
        for start in range(0, len(corners), count):
            group = corners[start : start + count]
            self._reader.read(group, number, unscaled[: len(group)])
            for offset in range(len(group)):
                image = Image.fromarray(unscaled[offset])
                if factors[0] == factors[1] == int(factors[0]):
                    image = image.reduce(int(factors[0]))
                else:
                    image = image.resize((width, height), Image.Resampling.BILINEAR)
                regions[start + offset] = np.asarray(image)

    def _read_associated(self, name: str) -> Image.Image:
        self._check_open()
        png = self._fetcher.get(f"{self._metadata_path}/associated/{segment(name)}.png")
        image = Image.open(io.BytesIO(png)).convert("RGBA")
        # The other images come from a separate camera.
        return self._with_profile(image) if name == "thumbnail" else image

    def _with_profile(self, image: Image.Image) -> Image.Image:
        if self._profile:
            image.info["icc_profile"] = self._profile
        return image

    def _check_open(self) -> None:
        if self._is_closed:
            raise ValueError(f"{self._filename} is closed. Open it again to read from it.")


class _AssociatedImages(Mapping[str, Image.Image]):
    def __init__(self, slide: Slide) -> None:
        self._slide, self._names = slide, slide._associated_names

    def __getitem__(self, name: str) -> Image.Image:
        if name not in self._names:
            raise KeyError(name)
        return self._slide._read_associated(name)

    def __contains__(self, name: object) -> bool:
        return name in self._names

    def __iter__(self) -> Iterator[str]:
        return iter(self._names)

    def __len__(self) -> int:
        return len(self._names)

    def __repr__(self) -> str:
        return f"<associated images {self._names}>"


def _pair(pair: Pair) -> tuple[int, int]:
    first, second = pair
    return int(first), int(second)


def _size(size: int | Pair) -> tuple[int, int]:
    sides: Any = size
    width, height = _pair(sides if isinstance(size, Iterable) and getattr(size, "ndim", 1) > 0 else (sides, sides))
    if width < 0 or height < 0:
        raise MicrotomeError(f"Cannot read a region of {width} by {height} pixels. Give a size that is not negative.")
    return width, height
