"""Compares decoders of JPEG 2000 and encoders of JPEG on the tiles of a slide, on one thread.

    tile_codecs.py CODEC_BENCHMARK SLIDE

SLIDE is a TIFF file with JPEG 2000 tiles. Needs tifffile, imagecodecs, and Grok's grk_decompress.
"""

import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import imagecodecs
import tifffile

TILES, ROUNDS, REPETITIONS = 24, 7, 10


def cpu_ms(work: Callable[[Any], Any], items: list[Any]) -> float:
    start = time.process_time()
    for item in items * REPETITIONS:
        work(item)
    return (time.process_time() - start) * 1000 / (len(items) * REPETITIONS)


def grok_ms(folder: str, files: int) -> float:
    """Includes reading and writing the files, which are in memory."""
    used = lambda: sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    with tempfile.TemporaryDirectory(dir="/dev/shm") as to:
        start = used()
        subprocess.run(["grk_decompress", "-H", "1", "-y", folder, "-a", to, "-O", "ppm"], check=True, capture_output=True)
        return float((used() - start) * 1000 / files)


def main(program: str, slide: str) -> None:
    with tifffile.TiffFile(slide) as tiff:
        page = tiff.pages.first
        segments = tiff.filehandle.read_segments(page.dataoffsets[:TILES], page.databytecounts[:TILES], sort=False)
        streams = [bytes(stream or b"") for stream, _ in segments]
    decode = lambda stream: imagecodecs.jpeg2k_decode(stream, numthreads=1)
    encode = lambda image: imagecodecs.jpeg8_encode(image, level=85, subsampling="420")
    images, rounds = [decode(stream) for stream in streams], []
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        files = [Path(folder, f"{number}.j2k") for number in range(len(streams) * REPETITIONS)]
        for file, stream in zip(files, streams * REPETITIONS):
            file.write_bytes(stream)
        for _ in range(ROUNDS):
            printed = subprocess.check_output([program, slide, *files[: len(streams)]], text=True)
            times = {name: float(ms) for name, ms in (line.split("=") for line in printed.splitlines())}
            times["decode: OpenJPEG"], times["decode: Grok"] = cpu_ms(decode, streams), grok_ms(folder, len(files))
            rounds.append(times | {"encode: libjpeg-turbo": cpu_ms(encode, images)})
    print("| codec | CPU ms per tile | Microtome : codec |\n|---|---|---|")
    for name in sorted(rounds[0]):
        ratios = [times[f"{name.split(':')[0]}: Microtome"] / times[name] for times in rounds]
        median = statistics.median(times[name] for times in rounds)
        print(f"| {name} | {median:.2f} | {statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f}) |")


if __name__ == "__main__":
    main(*sys.argv[1:])
