"""CPU time for Deep Zoom tiles of MIRAX, DICOM and CZI slides, here and in OpenSlide or pylibCZIrw.

    vendor_tiles.py REGION_SERVER SLIDE [ROUNDS]

REGION_SERVER is the release build of the example `stdin_region_server`. The tissue of SLIDE is written in each format.
Both readers open the file anew in each round, draw 15 × 15 tiles of 254 + 1 pixels row by row, and encode them as JPEG.
Needs openslide-python, openslide-bin, pylibCZIrw, pydicom, imagecodecs and numpy.
"""

import io
import json
import statistics
import struct
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Callable
from pathlib import Path

import imagecodecs
import numpy as np
import openslide
import pydicom
from openslide.deepzoom import DeepZoomGenerator
from PIL import Image
from pylibCZIrw import czi

SIDE, TILE, TILES, QUALITY = 8192, 254, 15, 85
#: Microtome's cache of decoded subblocks, in bytes.
CACHE_LEN = 256 << 20


def words(*values: int) -> bytes:
    return struct.pack(f"<{len(values)}i", *values)


def jpeg(pixels: np.ndarray) -> bytes:
    return imagecodecs.jpeg8_encode(np.ascontiguousarray(pixels), level=80, subsampling="420")


def write_mirax(tissue: np.ndarray, folder: Path) -> Path:
    """Two levels of images of 340 × 256 pixels, from photos of 4 × 4 images that overlap by about 60 pixels."""
    (folder / "a").mkdir()
    photos, (width, height) = (6, 8), (1360, 1024)
    places = [(x * (width - 60) + (x + y) % 5, y * (height - 60) + x * y % 3) for y in range(photos[1]) for x in range(photos[0])]
    cut = [tissue[y:y + height, x:x + width] for x, y in places]
    top = np.vstack([np.hstack(cut[row * photos[0]:][:photos[0]]) for row in range(photos[1])])
    data, lists, levels = b"".join(b"\1" + words(*place) for place in places), [], ""
    record = words(0, 0, 0, len(data), 0)
    for level, pixels in enumerate([top, np.asarray(Image.fromarray(top).reduce(2))]):
        entries = []
        for y, x in np.ndindex(pixels.shape[0] // 256, pixels.shape[1] // 340):
            image = jpeg(pixels[y * 256:, x * 340:][:256, :340])
            entries.append(words((y * photos[0] * 4 + x) << level, len(data), len(image), 0))
            data += image
        lists.append(entries)
        levels += (f"[L{level}]\nIMAGE_CONCAT_FACTOR={level}\nOVERLAP_X={60 >> level}\nOVERLAP_Y={60 >> level}\nIMAGE_FORMAT=JPEG\n"
                   "DIGITIZER_WIDTH=340\nDIGITIZER_HEIGHT=256\nIMAGE_FILL_COLOR_BGR=16777215\n"
                   "MICROMETER_PER_PIXEL_X=1\nMICROMETER_PER_PIXEL_Y=1\n")
    pages, starts = b"", []
    for entries in [*lists, [record]]:
        starts.append(26 + len(pages))
        pages += words(0, starts[-1] + 8, len(entries), 0) + b"".join(entries)
    settings = (f"[GENERAL]\nSLIDE_VERSION=01.03\nSLIDE_ID=a\nIMAGENUMBER_X={photos[0] * 4}\nIMAGENUMBER_Y={photos[1] * 4}\n"
                "CameraImageDivisionsPerSide=4\nOBJECTIVE_MAGNIFICATION=20\n[DATAFILE]\nFILE_COUNT=1\nFILE_0=Data0000.dat\n"
                "[HIERARCHICAL]\nINDEXFILE=Index.dat\nHIER_COUNT=1\nHIER_0_NAME=Slide zoom level\nHIER_0_COUNT=2\n"
                "HIER_0_VAL_0_SECTION=L0\nHIER_0_VAL_1_SECTION=L1\nNONHIER_COUNT=1\nNONHIER_0_NAME=VIMSLIDE_POSITION_BUFFER\n"
                f"NONHIER_0_COUNT=1\nNONHIER_0_VAL_0=default\n{levels}")
    files = {"a.mrxs": b"preview", "a/Slidedat.ini": settings.encode(), "a/Data0000.dat": data,
             "a/Index.dat": b"01.02a" + words(14, 22, *starts) + pages}
    with zipfile.ZipFile(folder / "a.zip", "w") as archive:
        for name, content in files.items():
            (folder / name).write_bytes(content)
            archive.writestr(name, content)
    return folder / "a.mrxs"


def write_dicom(tissue: np.ndarray, path: Path) -> Path:
    """One level of JPEG frames of 256 pixels."""
    file = pydicom.Dataset()
    file.file_meta = pydicom.dataset.FileMetaDataset()
    file.file_meta.TransferSyntaxUID = pydicom.uid.JPEGBaseline8Bit
    frames = [jpeg(tissue[y * 256:, x * 256:][:256, :256]) for y, x in np.ndindex(SIDE // 256, SIDE // 256)]
    file.update({
        "SOPClassUID": pydicom.uid.VLWholeSlideMicroscopyImageStorage, "SOPInstanceUID": "1.2.3.4", "SeriesInstanceUID": "1.2.3",
        "ImageType": ["ORIGINAL", "PRIMARY", "VOLUME", "NONE"], "DimensionOrganizationType": "TILED_FULL",
        "PhotometricInterpretation": "YBR_FULL_422", "SamplesPerPixel": 3, "PlanarConfiguration": 0, "PixelRepresentation": 0,
        "BitsAllocated": 8, "BitsStored": 8, "HighBit": 7, "Rows": 256, "Columns": 256, "NumberOfFrames": len(frames),
        "TotalPixelMatrixColumns": SIDE, "TotalPixelMatrixRows": SIDE, "TotalPixelMatrixFocalPlanes": 1,
        "PixelData": pydicom.encaps.encapsulate(frames),
    })
    file.save_as(path, enforce_file_format=True)
    return path


def write_czi(tissue: np.ndarray, path: Path, compression: int, encode: Callable[[np.ndarray], bytes]) -> Path:
    """One level of 3 × 2 subblocks that overlap by a tenth. OpenSlide's notes give 2056 × 2464 pixels as typical."""
    def segment(name: bytes, head: bytes, head_len: int, body: bytes) -> bytes:
        content = head.ljust(head_len, b"\0") + body
        return name.ljust(16, b"\0") + words(len(content), 0, len(content), 0) + content

    body, entries = b"", []
    for order, (row, column) in enumerate(np.ndindex(2, 3)):
        x, y = column * 1850, row * 2218
        data = encode(np.ascontiguousarray(tissue[y:y + 2464, x:x + 2056, ::-1]))
        dimensions = [("X", x, 2056), ("Y", y, 2464), ("C", 0, 1), ("M", order, 1)]
        entries.append(b"DV" + words(3, 544 + len(body), 0, 0, compression) + bytes(6) + words(len(dimensions))
                       + b"".join(words(ord(name), start, size, 0, size) for name, start, size in dimensions))
        body += segment(b"ZISRAWSUBBLOCK", words(0, 0, len(data), 0) + entries[-1], 256, data)
    xml = b"<ImageDocument><Metadata><Information><Image><SizeX>5756</SizeX><SizeY>4682</SizeY></Image></Information></Metadata></ImageDocument>"
    starts = []
    for part in [(b"ZISRAWDIRECTORY", words(len(entries)), 128, b"".join(entries)), (b"ZISRAWMETADATA", words(len(xml)), 256, xml),
                 (b"ZISRAWATTDIR", b"", 256, b"")]:
        starts.append(544 + len(body))
        body += segment(*part)
    header = words(1).ljust(52, b"\0") + words(starts[0], 0, starts[1], 0, 0, starts[2], 0)
    path.write_bytes(segment(b"ZISRAWFILE", header, 512, b"") + body)
    return path


def jpeg_xr(bgr: np.ndarray) -> bytes:
    """Zeiss's reader wants the container to declare BGR, which differs from RGB in the last byte of the format's id."""
    return imagecodecs.jpegxr_encode(bgr, level=0.85).replace(b"\x76\x8d\xc9\x0d", b"\x76\x8d\xc9\x0c", 1)


def by_openslide(path: Path, below: int, has_large_cache: bool) -> float:
    with openslide.OpenSlide(path) as slide:
        if has_large_cache:
            slide.set_cache(openslide.OpenSlideCache(CACHE_LEN))
        zoom, start = DeepZoomGenerator(slide, TILE, 1), time.process_time()
        for row, column in np.ndindex(TILES, TILES):
            zoom.get_tile(zoom.level_count - 1 - below, (column, row)).save(io.BytesIO(), "JPEG", quality=QUALITY)
        return time.process_time() - start


def by_pylibczirw(path: Path, _below: int, has_large_cache: bool) -> float:
    cache = czi.CacheOptions(type=czi.CacheType.Standard, max_memory_usage=CACHE_LEN) if has_large_cache else None
    with czi.open_czi(str(path), cache_options=cache) as slide:
        # Without a cache each tile decodes its subblocks, so one row tells the time.
        rows, start = TILES if has_large_cache else 1, time.process_time()
        for row, column in np.ndindex(rows, TILES):
            bgr = slide.read(roi=(column * TILE, row * TILE, TILE + 2, TILE + 2))
            Image.fromarray(bgr[..., ::-1]).save(io.BytesIO(), "JPEG", quality=QUALITY)
        return (time.process_time() - start) * TILES / rows


def by_microtome(program: str, path: Path, below: int) -> float:
    def ask(request: str) -> str:
        command = [program, path.with_suffix(".zip") if path.suffix == ".mrxs" else path]
        return subprocess.run(command, input=request, capture_output=True, text=True, check=True).stdout.split("\n")[1]

    level = len(json.loads(ask(f"zoom {TILE} 1"))["levels"]) - 1 - below
    return float(ask(f"time_zoom {TILE} 1 {level} {TILES} {TILES}"))


def main(program: str, source: str, rounds: int = 5) -> None:
    with openslide.OpenSlide(source) as slide:
        pixels = np.asarray(slide.read_region((0, 0), 0, [min(side, SIDE) for side in slide.dimensions]).convert("RGB"))
    tissue = np.pad(pixels, [(0, SIDE - pixels.shape[0]), (0, SIDE - pixels.shape[1]), (0, 0)], mode="symmetric")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        mirax = write_mirax(tissue, folder)
        cases = [
            ("MIRAX, level 0", mirax, 0, by_openslide),
            ("MIRAX, level 1", mirax, 1, by_openslide),
            ("DICOM", write_dicom(tissue, folder / "a.dcm"), 0, by_openslide),
            ("CZI, uncompressed", write_czi(tissue, folder / "a.czi", 0, np.ndarray.tobytes), 0, by_openslide),
            ("CZI, Zstandard", write_czi(tissue, folder / "b.czi", 5, imagecodecs.zstd_encode), 0, by_openslide),
            ("CZI, JPEG XR", write_czi(tissue, folder / "c.czi", 4, jpeg_xr), 0, by_pylibczirw),
        ]
        print("| format | peer | CPU ms per tile | ratio to the peer | ratio to the peer with our cache size |\n|---|---|---|---|---|")
        for label, path, below, peer in cases:
            times = [(by_microtome(program, path, below), peer(path, below, False), peer(path, below, True)) for _ in range(rounds)]
            own = statistics.median(each[0] for each in times) * 1000 / TILES**2
            ratios = [[each[0] / each[column] for each in times] for column in (1, 2)]
            spreads = " | ".join(f"{statistics.median(each):.2f} ({min(each):.2f}–{max(each):.2f})" for each in ratios)
            print(f"| {label} | {peer.__name__.removeprefix('by_')} | {own:.2f} | {spreads} |", flush=True)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], *(int(number) for number in sys.argv[3:4]))
