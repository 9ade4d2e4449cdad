"""Writes the test files that need encoders which the Rust tests lack. Needs numpy and imagecodecs."""

import sqlite3
import struct
from pathlib import Path

import imagecodecs
import numpy as np

HERE = Path(__file__).parent


def pattern(width, height, count, bits):
    """Flat areas, ramps and noise. `pattern` in it/common/pixels.rs gives the same values."""
    y, x, sample = np.mgrid[:height, :width, :count]
    values = np.where((x // 8 + y // 4) % 3 == 0, 40 * sample, x * 3 + y * y + sample * 50 + (x * y * 7919) % 23 * (y % 3) ** 5)
    values = (values * (1 if bits == 8 else 13) % (1 << bits)).astype(np.uint8 if bits == 8 else np.uint16)
    return values if count > 1 else values[..., 0]


def sakura():
    path = HERE / "sakura.svslide"
    path.unlink(missing_ok=True)
    database = sqlite3.connect(path)
    database.executescript("""
        pragma page_size = 512;
        create table [DataManagerSQLiteConfigXPO] ([OID] integer primary key, [TableName] nvarchar(100));
        insert into DataManagerSQLiteConfigXPO values (1, 'a-1');
        create table "a-1" (id text primary key, size numeric(10, 0), data blob);
        create table SVSlideDataXPO (OID integer primary key, m_labelScan int, m_overviewScan int, SlideId text, Date text,
            Description text, Creator text, DiagnosisCode text, Keywords text);
        insert into SVSlideDataXPO values (1, 7, null, 's-1', '2020-01-02', 'Niere, Färbung', '', '0', '');
        create table SVHRScanDataXPO (OID integer primary key, ParentSlide int, ScanId text, Date text, Name text, Description text,
            ResolutionMmPerPix real, NominalLensMagnification real, ThumbnailImage blob, FocussingMethod int);
        create table SVScannedImageDataXPO (OID integer primary key, Image blob);
    """)
    jpeg = lambda pixels: imagecodecs.jpeg8_encode(np.ascontiguousarray(pixels), level=92, optimize=True)
    database.execute("insert into SVHRScanDataXPO values (1, 1, 'scan-1', '', '', '', 0.0005, 20, ?, 1)", [jpeg(pattern(16, 8, 3, 8))])
    database.execute("insert into SVScannedImageDataXPO values (7, ?)", [jpeg(pattern(40, 24, 3, 8))])
    items = {"++MagicBytes": b"SVGigaPixelImage", "++VersionBytes": b"1.0.0", "Header": struct.pack("<6I", 32, 80, 60, 8, 2, 3)}
    for downsample, plane, corners in [(1, 0, [(0, 0), (64, 0), (0, 32), (32, 32), (64, 32)]), (2, 0, [(0, 0), (64, 0)]), (1, 1, [(32, 0)])]:
        level = pattern(128, 64, 3, 8)[::downsample, ::downsample]
        for x, y in corners:
            for color in range(3):
                key = f"T;{x}|{y};{downsample};{color};{plane}"
                items |= {key: jpeg(level[y // downsample:, x // downsample:][:32, :32, color]), f"{key}#": b"hash"}
    database.executemany('insert into "a-1" values (?, ?, ?)', [(key, len(data), data) for key, data in items.items()])
    database.commit()


sakura()
for name, count, bits in [("rgb", 3, 8), ("grey", 1, 16)]:
    (HERE / f"{name}.jxr").write_bytes(imagecodecs.jpegxr_encode(pattern(40, 24, count, bits)))
    (HERE / f"{name}.jls").write_bytes(imagecodecs.jpegls_encode(pattern(40, 24, count, bits)))
(HERE / "rgb-near-2.jls").write_bytes(imagecodecs.jpegls_encode(pattern(40, 24, 3, 8), level=2))
