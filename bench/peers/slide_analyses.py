"""Typical Python versions of `tissue` and `nuclei`: OpenSlide, numpy and scikit-image, tile by tile on all cores.

Usage: slide_analyses.py tissue|nuclei FILE SAMPLE. Prints the result and its cost as JSON. Nuclei are counted in one
of every SAMPLE tiles and extrapolated.

Each analysis reads the same pixels as the node's. `tissue` uses the largest level of at most 4096 pixels a side, or
box-filters the smallest level if all are larger. `nuclei` works at about 1 µm per pixel, on tissue only. Processes
have the same priority as the node's analyses. Times exclude Python's startup and imports.
"""

import json
import math
import multiprocessing
import os
import resource
import signal
import sys
import time

import numpy as np
import openslide
from scipy import ndimage
from skimage.color import hed_from_rgb
from skimage.filters import threshold_otsu

NICENESS = 10
MASK_SIDE_MAX = 4096
# Side of a work tile, and the margin read around it.
TILE, MARGIN = 1024, 16
# A nucleus exceeds the mean of a SURROUNDINGS-wide square by CONTRAST and is the maximum of an APART-wide square.
SURROUNDINGS, CONTRAST, APART = 25, 0.15, 7

# Optical density of each sample value, and the haematoxylin weights of red, green and blue.
DENSITY = -np.log10(np.maximum(np.arange(256), 1) / 255).astype(np.float32)
HAEMATOXYLIN = hed_from_rgb[:, 0].astype(np.float32)

slide = None


def open_slide(path):
    global slide
    slide = openslide.OpenSlide(path)


def read(level, x, y, width, height, reduced):
    """Reads a region in level coordinates and downsamples it by `reduced`."""
    downsample = slide.level_downsamples[level]
    region = slide.read_region((round(x * downsample), round(y * downsample)), level, (width, height)).convert("RGB")
    return np.asarray(region.reduce(reduced) if reduced > 1 else region)


def saturation(strip):
    level, y, height, factor = strip
    width = slide.level_dimensions[level][0]
    red, green, blue = np.moveaxis(read(level, 0, y, width, height, factor), 2, 0)
    most = np.maximum(np.maximum(red, green), blue)
    least = np.minimum(np.minimum(red, green), blue)
    return ((most - least).astype(np.uint16) * 255 // np.maximum(most, 1)).astype(np.uint8)


def find_tissue(each=map):
    """Returns the tissue mask and its downsample factor relative to level 0."""
    fitting = [level for level, size in enumerate(slide.level_dimensions) if max(size) <= MASK_SIDE_MAX]
    level = fitting[0] if fitting else slide.level_count - 1
    factor = math.ceil(max(slide.level_dimensions[level]) / MASK_SIDE_MAX)
    height, step = slide.level_dimensions[level][1], 256 * factor
    strips = [(level, y, min(step, height - y), factor) for y in range(0, height, step)]
    found = np.concatenate(list(each(saturation, strips)))
    # A median filter on the mask: removes specks and closes single-pixel holes.
    mask = ndimage.uniform_filter((found > threshold_otsu(found)).astype(np.float32), 3) > 0.5
    return mask, slide.level_downsamples[level] * factor


def count_nuclei(tile):
    level, reduced, x, y = tile
    width, height = (side // reduced for side in slide.level_dimensions[level])
    left, top = max(x - MARGIN, 0), max(y - MARGIN, 0)
    right, bottom = min(x + TILE + MARGIN, width), min(y + TILE + MARGIN, height)
    pixels = read(level, left * reduced, top * reduced, (right - left) * reduced, (bottom - top) * reduced, reduced)
    haematoxylin = np.maximum(DENSITY[pixels] @ HAEMATOXYLIN, 0)
    contrast = ndimage.gaussian_filter(haematoxylin, 1) - ndimage.uniform_filter(haematoxylin, SURROUNDINGS)
    peaks = (contrast > CONTRAST) & (contrast == ndimage.maximum_filter(contrast, APART))
    return int(np.count_nonzero(peaks[y - top : y - top + TILE, x - left : x - left + TILE]))


def tiles_with_tissue(mask, downsample):
    pixel = float(slide.properties.get(openslide.PROPERTY_NAME_MPP_X, 0.5))
    scale = 2 ** max(round(math.log2(1 / pixel)), 0)
    # JPEG chroma has half the resolution of luma, so the next finer level resolves nuclei better.
    level = slide.get_best_level_for_downsample(scale / 2)
    reduced = round(scale / slide.level_downsamples[level])
    width, height = (side // reduced for side in slide.level_dimensions[level])
    for y in range(0, height, TILE):
        for x in range(0, width, TILE):
            start, end = (np.array([[y, x], [y + TILE, x + TILE]]) * scale / downsample).astype(int)
            if mask[start[0] : end[0] + 1, start[1] : end[1] + 1].any():
                yield level, reduced, x, y


def memory():
    """Resident bytes of all processes, with shared pages counted once."""
    total = 0
    for process in [os.getpid(), *(child.pid for child in multiprocessing.active_children())]:
        with open(f"/proc/{process}/smaps_rollup") as lines:
            total += sum(int(line.split()[1]) * 1024 for line in lines if line.startswith("Pss:"))
    return total


def cpu_seconds():
    used = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    return sum(one.ru_utime + one.ru_stime for one in used)


def on_all_cores(path, work):
    """Calls `work` with a parallel `map`. Returns its result, seconds, CPU seconds and peak memory."""
    started, before, peak = time.perf_counter(), cpu_seconds(), 0

    def each(function, items):
        nonlocal peak
        for result in pool.imap(function, items):
            peak = max(peak, memory())
            yield result

    with multiprocessing.get_context("fork").Pool(initializer=open_slide, initargs=(path,)) as pool:
        found = work(each)
        pool.close()
        pool.join()
    return found, time.perf_counter() - started, cpu_seconds() - before, peak


def main(analysis, path, sample):
    # Exit cleanly on SIGTERM, so that the worker processes stop too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    os.nice(NICENESS)
    open_slide(path)
    (mask, downsample), seconds, cpu_s, peak = on_all_cores(path, find_tissue)
    found = float(mask.mean())
    if analysis == "nuclei":
        sample = int(sample)
        tiles = list(tiles_with_tissue(mask, downsample))[::sample]
        count, *cost = on_all_cores(path, lambda each: sum(each(count_nuclei, tiles)))
        found, seconds, cpu_s = count * sample, seconds + cost[0] * sample, cpu_s + cost[1] * sample
        peak = max(peak, cost[2])
    print(json.dumps({"found": found, "seconds": seconds, "cpu_s": cpu_s, "peak_bytes": peak}))


if __name__ == "__main__":
    main(*sys.argv[1:])
