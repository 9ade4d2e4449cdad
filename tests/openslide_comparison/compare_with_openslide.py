#!/usr/bin/env python3
"""Compares Microtome's slide reader with OpenSlide on generated slides of every kind.

    cargo xtask agree            all kinds, hundreds of regions each
    cargo xtask agree --short    what `cargo xtask test` runs

Files in the --vendors folder, which the reader's tests generate, are compared by whole levels.

Files in --also folders are compared too. Their differences are reported but do not fail the run, because OpenSlide
may be wrong: it cannot read all real files, renders synthesised NDPI levels with half the chroma available in 4:2:2,
and blurs slide areas at subpixel offsets, as in Leica and Ventana files.

Lossless slides must match exactly. For JPEG and JPEG 2000 a sample may differ by 1, and one in 100,000 by 2. Vendor,
levels, properties, associated images and Deep Zoom geometry must match.
"""

import argparse
import dataclasses
import glob
import json
import os
import random
import subprocess
import sys
import tempfile
import time
import zipfile
import zlib

import numpy as np
import openslide
from openslide.deepzoom import DeepZoomGenerator

import slides

#: Fraction of samples that may differ by 2 through rounding in lossy codecs. Any sample may differ by 1.
BY_TWO_MAX = 0.00001
#: A hash of the file that only OpenSlide has.
OPENSLIDE_ONLY = {"openslide.quickhash-1"}
#: Vendors whose slides are retiled by one or both readers, so tile sizes are not comparable.
RETILED = {"hamamatsu", "leica", "mirax", "trestle", "ventana"}
#: For --short. Writing JPEG 2000 is slow, and so is the lossless decoder in a build without optimisation.
SHORT_FORMS = {
    "j2k-rgb": {"size": (1100, 740)},
    "j2k-ycbcr": {"size": (1100, 740)},
    "j2k-rgb-lossless": {"size": (384, 320), "tile": (128, 128)},
}
#: Generated files of other vendors, with the largest difference that is allowed in any sample of any level.
VENDOR_FILES = {
    "argos.avs": 1, "huron.tif": 1, "dicom.zip": 1, "sakura.svslide": 1, "vms.zip": 2, "vmu.zip": 0, "zeiss-plain.czi": 0,
    "zeiss-zstd.czi": 0, "mirax-png.zip": 1, "mirax-bmp.zip": 1, "mirax-jpeg.zip": 2, "mirax-grid.zip": 2,
}


class Ours:
    """The reader under test: libs/slide/examples/stdin_region_server.rs, one process per slide."""

    def __init__(self, program, path):
        self.process = subprocess.Popen([program, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def request(self, command):
        """Sends a command and returns the width, height and bytes of the response."""
        self.process.stdin.write(command.encode() + b"\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline().decode().strip()
        if not line.startswith("ok "):
            raise Disagreement(f"{command}: {line or 'the reader has ended'}")
        width, height, length = (int(word) for word in line.split()[1:])
        return width, height, self.process.stdout.read(length)

    def json(self, command):
        return json.loads(self.request(command)[2])

    def pixels(self, command):
        width, height, data = self.request(command)
        return np.frombuffer(data, np.uint8).reshape(height, width, 3)

    def close(self):
        self.process.stdin.close()
        self.process.wait()


class Disagreement(Exception):
    pass


class Differences:
    """Histogram of sample differences over all images of one slide."""

    def __init__(self):
        self.counts = np.zeros(256, np.int64)
        self.regions = 0
        self.worst = ""

    def add(self, what, have, want):
        off = np.maximum(have, want) - np.minimum(have, want)
        if off.size and off.max() > self.most:
            self.worst = what
        differing = off[off > 0]
        self.counts += np.bincount(differing, minlength=256)
        self.counts[0] += off.size - differing.size
        self.regions += 1

    @property
    def most(self):
        return int(np.flatnonzero(self.counts).max(initial=0))

    def share(self, least):
        return self.counts[least:].sum() / max(1, self.counts.sum())

    def check(self, lossless):
        # Always allow one outlier, which would exceed the fraction in a small image.
        far = self.most > 2 or self.counts[2:].sum() > max(1, BY_TWO_MAX * self.counts.sum())
        if (self.most > 0) if lossless else far:
            raise Disagreement(f"samples {self.most} apart: {self.worst}; by 1 {self.share(1):.4%}, by 2 {self.share(2):.4%}, "
                               f"by more {self.share(3):.4%}")

    def __str__(self):
        return (f"{self.regions:5} images, {self.counts.sum() / 1e6:7.1f} M samples: most {self.most}, "
                f"by 1 {self.share(1):8.4%}, by 2 {self.share(2):8.4%}")


def on_white(image, see_through=False):
    """Composites OpenSlide's image on white. It is transparent beyond the slide's edge and partly so on the edge.

    OpenSlide premultiplies by alpha, and its Python binding divides again and rounds down; rounding up reverses
    that. For a slide with translucent pixels, returns their colours unblended.
    """
    if image.getchannel("A").getextrema() == (255, 255):
        return np.asarray(image.convert("RGB"))
    rgba = np.asarray(image).astype(np.int32)
    colors, alpha = rgba[..., :3], rgba[..., 3:]
    if see_through:
        return np.where(alpha == 0, 255, colors).astype(np.uint8)
    return (255 - alpha - -colors * alpha // 255).astype(np.uint8)


# ------------------------------------------------------------------ what is compared
def regions(level, size, downsample, count, rng):
    """Random rectangles of a level: inside, over edges, beyond, thin and small. Corners in pixels of level 0."""
    for index in range(count):
        width, height = rng.randint(1, min(700, size[0] + 60)), rng.randint(1, min(500, size[1] + 60))
        x, y = rng.randint(-40, size[0]), rng.randint(-40, size[1])
        match index % 8:
            case 0:
                x, y = size[0] - width // 2, size[1] - height // 2
            case 1:
                x, y = -rng.randint(1, width), -rng.randint(1, height)
            case 2:
                width, height = (1, 300) if index % 16 == 2 else (300, 1)
            case 3:
                x, y = size[0] + rng.randint(0, 50), y
            case 4:
                x, y = max(0, size[0] - width), max(0, size[1] - height)
        # Three of four corners fall between pixels of the level.
        beyond = lambda: rng.randrange(max(1, int(downsample))) if index % 4 else 0
        yield round(x * downsample) + beyond(), round(y * downsample) + beyond(), width, height


def is_between(start, downsample):
    """Whether a position falls between pixels of its level. OpenSlide truncates negative positions."""
    return start >= 0 and start / downsample != int(start / downsample)


def compare_pixels(ours, theirs, count, rng):
    """The differences of pixels in random regions of all levels."""
    differences = Differences()
    smallest = theirs.read_region((0, 0), theirs.level_count - 1, theirs.level_dimensions[-1])
    see_through = (np.asarray(smallest)[..., 3] % 255 > 0).any()
    for level, (size, downsample) in enumerate(zip(theirs.level_dimensions, theirs.level_downsamples)):
        for x, y, width, height in regions(level, size, downsample, count, rng):
            # Interpolating translucent pixels needs alpha weights, and our reader has no alpha.
            if see_through and (is_between(x, downsample) or is_between(y, downsample)):
                continue
            what = f"region {x} {y} {level} {width} {height}"
            differences.add(what, ours.pixels(what), on_white(theirs.read_region((x, y), level, (width, height)), see_through))
    return differences


def compare_images(ours, theirs, lossless):
    lossy, exact = Differences(), Differences()
    for name, image in theirs.associated_images.items():
        (exact if name == "label" else lossy).add(f"image {name}", ours.pixels(f"image {name}"), on_white(image))
    exact.check(True)
    lossy.check(lossless)


def compare_facts(ours, theirs):
    info = ours.json("info")
    same("level dimensions", [tuple(level["size"]) for level in info["levels"]], list(theirs.level_dimensions))
    for have, want in zip((level["downsample"] for level in info["levels"]), theirs.level_downsamples):
        same("downsample", abs(have - want) < 1e-9, True)
    same("associated images", {name: tuple(size) for name, size in info["associated"].items()},
         {name: image.size for name, image in theirs.associated_images.items()})
    is_tile = lambda key: ".tile-" in key and info["vendor"] in RETILED
    for key, want in theirs.properties.items():
        if key in OPENSLIDE_ONLY or is_tile(key):
            continue
        have = info["properties"].get(key)
        if have is None or not (have == want or same_number(have, want)):
            raise Disagreement(f"property {key} is {have!r}, not {want!r}")
    more = {key for key in info["properties"] if key.startswith("openslide.")} - set(theirs.properties)
    same("openslide.* properties that OpenSlide lacks", {key for key in more if not is_tile(key)}, set())
    number = lambda key: None if key not in theirs.properties else float(theirs.properties[key])
    for have, key in zip([*(info["mpp"] or (None, None)), info["objective_power"]],
                         ("openslide.mpp-x", "openslide.mpp-y", "openslide.objective-power")):
        want = number(key)
        if not (have == want or (have and want and abs(have - want) <= 1e-6 * want)):
            raise Disagreement(f"{key} is {have}, not {want}")


def same(what, have, want):
    if have != want:
        raise Disagreement(f"{what}: {have}, not {want}")


def same_number(have, want):
    """Whether two strings are the same number at 32-bit float precision."""
    try:
        return abs(float(have) - float(want)) <= 1e-6 * abs(float(want))
    except ValueError:
        return False


def compare_zoom(ours, theirs, rng):
    own = ours.json("zoom 0 0")["tile_size"]
    for side, overlap in ((254, 1), (own, 0)):
        want = DeepZoomGenerator(theirs, side, overlap)
        have = ours.json(f"zoom {side} {overlap}")["levels"]
        same(f"Deep Zoom {side}, {overlap}: levels", [tuple(level["size"]) for level in have], list(want.level_dimensions))
        same(f"Deep Zoom {side}, {overlap}: tiles", [tuple(level["tiles"]) for level in have], list(want.level_tiles))
        for level, (columns, rows) in enumerate(want.level_tiles):
            for column, row in {(0, 0), (columns - 1, rows - 1), (rng.randrange(columns), rng.randrange(rows))}:
                width, height, _ = ours.request(f"zoom {side} {overlap} {level} {column} {row}")
                same(f"Deep Zoom {side}, {overlap}: tile {level} {column} {row}", (width, height),
                     want.get_tile_dimensions(level, (column, row)))


# ------------------------------------------------------------------ running
def for_openslide(path: str) -> str:
    """Returns the file that OpenSlide opens. The ZIP archive of a slide of several files is unpacked beside itself."""
    if not path.endswith(".zip"):
        return path
    folder = path.removesuffix(".zip")
    with zipfile.ZipFile(path) as archive:
        archive.extractall(folder)
    return max(glob.glob(f"{folder}/*.mrxs") or glob.glob(f"{folder}/*.vm[su]") or glob.glob(f"{folder}/*/*.dcm") or [path])


def compare_levels(path: str, program: str, allowed: int) -> list[str]:
    """Compares whole levels, the scale and the associated images. Returns the failures."""
    ours, theirs = Ours(program, path), openslide.OpenSlide(for_openslide(path))
    try:
        info = ours.json("info")
        same("vendor", info["vendor"], theirs.properties["openslide.vendor"])
        same("level dimensions", [tuple(level["size"]) for level in info["levels"]], list(theirs.level_dimensions))
        for key in ("openslide.mpp-x", "openslide.mpp-y", "openslide.objective-power"):
            same(key, key not in theirs.properties or same_number(info["properties"].get(key, ""), theirs.properties[key]), True)
        compare_images(ours, theirs, False)
        differences = Differences()
        for level, (width, height) in enumerate(theirs.level_dimensions):
            what = f"region 0 0 {level} {width} {height}"
            differences.add(what, ours.pixels(what), on_white(theirs.read_region((0, 0), level, (width, height))))
        print(f"{os.path.basename(path):42} by levels {differences}", flush=True)
        return [f"samples {differences.most} apart: {differences.worst}"] if differences.most > allowed else []
    except Disagreement as disagreement:
        return [str(disagreement)]
    finally:
        ours.close()
        theirs.close()


def compare(name, path, program, lossless, count, seed):
    """Compares one slide. Returns the summary line and the failures."""
    ours, theirs = Ours(program, path), openslide.OpenSlide(for_openslide(path))
    rng = random.Random(zlib.crc32(name.encode()) + seed)
    failures, figures = [], ""
    pixels = []

    def compare_regions():
        pixels.append(compare_pixels(ours, theirs, count, rng))
        pixels[0].check(lossless)

    try:
        for step in (lambda: compare_facts(ours, theirs), compare_regions,
                     lambda: compare_images(ours, theirs, False), lambda: compare_zoom(ours, theirs, rng)):
            try:
                step()
            except Disagreement as disagreement:
                failures.append(str(disagreement))
            except openslide.OpenSlideError as error:
                failures.append(f"OpenSlide failed: {error}")
        figures = str(pixels[0]) if pixels else ""
    finally:
        ours.close()
        theirs.close()
    return figures, failures


def mosaics(tool, folder, wanted):
    """Generates scanner-like slides from a real one with the collection's tool."""
    kinds = {
        "jpeg-rgb": [], "jpeg-rgb-app14": ["--app14"], "jpeg-tile-256": ["--tile", "256"],
        "ycbcr-444": ["--ycbcr", "--subsampling", "444"], "ycbcr-422": ["--ycbcr", "--subsampling", "422"],
        "ycbcr-420-classic": ["--ycbcr", "--subsampling", "420", "--classic"],
        "none": ["--compression", "none"], "deflate": ["--compression", "deflate"],
        "jp2k-33003": ["--compression", "jp2k", "--ycbcr"], "jp2k-33005": ["--compression", "jp2k"],
    }
    for name, options in kinds.items():
        if not wanted(f"mosaic-{name}"):
            continue
        path = os.path.join(folder, f"mosaic-{name}.svs")
        size = ["--width", "4337", "--height", "3219", "--types", "4"]
        subprocess.run([sys.executable, tool, path, *size, *options], check=True, stdout=subprocess.DEVNULL)
        yield f"mosaic-{name}", path, name in ("none", "deflate")


def others(folder):
    """The files of a folder that OpenSlide opens."""
    for name in sorted(os.listdir(folder)):
        path = os.path.join(folder, name)
        try:
            openslide.OpenSlide(for_openslide(path)).close()
        except openslide.OpenSlideError:
            continue
        yield name, path, False


def generated(folder, wanted, is_short):
    for kind in slides.kinds():
        if is_short:
            kind = dataclasses.replace(kind, **SHORT_FORMS.get(kind.name, {}))
        if wanted(kind.name):
            path = os.path.join(folder, kind.name + (".svs" if kind.aperio else ".tif"))
            slides.write(kind, path, zlib.crc32(kind.name.encode()))
            yield kind.name, path, kind.lossless


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("program", help="the built example 'stdin_region_server' of the slide reader")
    parser.add_argument("--tool", help="make_big_svs.py of the collection of real slides")
    parser.add_argument("--vendors", help="the folder of other vendors' files that the reader's tests generate")
    parser.add_argument("--also", action="append", default=[], help="a folder of other files: their differences are reported")
    parser.add_argument("--short", action="store_true", help="few regions, and no slides by the tool")
    parser.add_argument("--regions", type=int, help="regions of each level")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", default="", help="kinds with this in their name")
    options = parser.parse_args()
    count = options.regions or (24 if options.short else 160)
    wanted = lambda name: options.only in name
    disagreeing, total = [], 0
    with tempfile.TemporaryDirectory() as folder:
        sources = [generated(folder, wanted, options.short)]
        if options.tool and not options.short:
            sources.append(mosaics(options.tool, folder, wanted))
        sources += [(item for item in others(also) if wanted(item[0])) for also in options.also]
        for name, path, lossless in (item for source in sources for item in source):
            is_generated = os.path.dirname(path) == folder
            start = time.monotonic()
            figures, failures = compare(name, path, options.program, lossless, count, options.seed)
            if is_generated:
                os.remove(path)
            total += is_generated
            print(f"{name:42} {'disagrees' if failures else 'agrees':9} {figures} ({time.monotonic() - start:.1f} s)", flush=True)
            for failure in failures:
                print(f"    {failure}", flush=True)
            disagreeing += [name] if failures and is_generated else []
    for name in filter(wanted, VENDOR_FILES if options.vendors else []):
        total += 1
        for failure in compare_levels(os.path.join(options.vendors, name), options.program, VENDOR_FILES[name]):
            print(f"{name:42} disagrees: {failure}", flush=True)
            disagreeing.append(name)
    print(f"{total - len(disagreeing)} of {total} slides agree with OpenSlide {openslide.__library_version__}")
    return 1 if disagreeing or not (total or options.also) else 0


if __name__ == "__main__":
    sys.exit(main())
