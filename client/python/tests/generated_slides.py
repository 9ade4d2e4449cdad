"""Writes small slides that OpenSlide reads."""

import numpy as np
import tifffile
from PIL import Image, ImageCms

PROFILE = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
RGB_JPEG = {"compression": "jpeg", "compressionargs": {"outcolorspace": "rgb"}, "subsampling": (1, 1)}

# The levels of "rgb.svs" are exact halves and quarters. The others' are not, like those of most scanners.
KINDS = {
    "rgb.svs": {"size": (1920, 1440), "factors": (1, 2, 4), "tile": (240, 240), **RGB_JPEG},
    "ycbcr.svs": {"size": (1501, 1103), "tile": (128, 256), "compression": "jpeg", "iccprofile": PROFILE},
    "deflate.svs": {"size": (1001, 803), "tile": (256, 256), "compression": "zlib"},
    "wide.tiff": {"size": (8707, 131), "factors": (1, 2), "tile": (64, 256), "compression": "jpeg"},
    "gaps.svs": {"size": (1024, 768), "tile": (256, 256), "compression": "jpeg", "has_gap": True},
}


def picture(width, height):
    """A stained ellipse on glass, with noise so that any offset or loss changes the pixels."""
    y, x = np.ogrid[-1 : 1 : height * 1j, -1 : 1 : width * 1j]
    colours = np.where((x * x + y * y < 0.6)[..., None], np.uint8([170, 70, 150]), np.uint8([232, 232, 232]))
    return colours + np.random.default_rng(1).integers(0, 12, (height, width, 3), np.uint8)


def write_slide(path, size, tile, factors=(1, 4), has_gap=False, **options):
    image = Image.fromarray(picture(*size))
    is_aperio = path.suffix == ".svs"
    common = {"photometric": "rgb", "metadata": None}
    with tifffile.TiffWriter(path) as tiff:
        for factor in factors:
            level = np.asarray(image.resize((size[0] // factor, size[1] // factor)))
            description = "Aperio Image Library\ngenerated|AppMag = 20|MPP = 0.5" if is_aperio else None
            reduced = int(factor > 1 and not is_aperio)
            tiff.write(level, tile=tile, description=description, subfiletype=reduced, **common, **options)
            if is_aperio and factor == 1:
                tiff.write(np.asarray(image.resize((96, 72))), description="Aperio Image Library\nthumbnail", **common)
        if is_aperio:
            tiff.write(picture(60, 50), description="Aperio Image Library\nlabel 60x50", subfiletype=1, **common)
            tiff.write(picture(120, 40), description="Aperio Image Library\nmacro 120x40", subfiletype=9, **common)
    if has_gap:
        with tifffile.TiffFile(path, mode="r+") as tiff:
            lengths = tiff.pages.first.tags["TileByteCounts"]
            lengths.overwrite([0 if index == 5 else length for index, length in enumerate(lengths.value)])
