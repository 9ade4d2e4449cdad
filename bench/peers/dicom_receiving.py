"""Sends one large DICOM instance with DCMTK's storescu to a node, and to storescp followed by a sync.

    dicom_receiving.py MICROTOME [ROUNDS [GB]]

Needs DCMTK, pydicom and boto3, and room for three copies.
"""

import contextlib
import os
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from local_servers import compare, free_port, run, server
from pydicom import Dataset, uid

SIDE, COLUMNS = 256, 100
ROW_BYTES = SIDE * SIDE * 3 * COLUMNS
# The largest packets that DCMTK takes.
PACKETS = ["--max-pdu", "131072"]


def write_instance(path: Path, rows: int) -> None:
    data = Dataset()
    data.SOPClassUID = uid.VLWholeSlideMicroscopyImageStorage
    data.SOPInstanceUID, data.SeriesInstanceUID, data.StudyInstanceUID = (uid.generate_uid() for _ in range(3))
    data.Rows = data.Columns = SIDE
    data.TotalPixelMatrixColumns, data.TotalPixelMatrixRows, data.NumberOfFrames = SIDE * COLUMNS, SIDE * rows, COLUMNS * rows
    data.SamplesPerPixel, data.BitsAllocated, data.BitsStored, data.PhotometricInterpretation = 3, 8, 8, "RGB"
    data.ensure_file_meta()
    data.file_meta.TransferSyntaxUID = uid.ExplicitVRLittleEndian
    data.save_as(path, enforce_file_format=True)
    with path.open("ab") as file:
        file.write(struct.pack("<HH4sI", 0x7FE0, 0x10, b"OB", rows * ROW_BYTES))
        file.writelines([os.urandom(ROW_BYTES)] * rows)


def megabytes_per_s(path: Path, port: int) -> float:
    peer = ["-aec", "MICROTOME", "-aet", "SCANNER", "127.0.0.1", str(port)]
    run("/usr/bin/echoscu", *peer)
    os.sync()
    start = time.perf_counter()
    subprocess.run(["/usr/bin/storescu", "--required", *PACKETS, *peer, str(path)], check=True)
    os.sync()
    return path.stat().st_size / 1e6 / (time.perf_counter() - start)


def peak_megabytes(process: int) -> int:
    return int(Path(f"/proc/{process}/status").read_text().split("VmHWM:")[1].split()[0]) // 1000


def to_node(program: str, path: Path) -> float:
    port, url = free_port(), f"http://127.0.0.1:{free_port()}"
    start = lambda role, *flags: server(program, role, "serve", "--config", "cluster.toml", "--data-dir", role, *flags)
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        Path("cluster.toml").write_text(
            f"[[coordinators]]\nid = 1\nurl = '{url}'\n[dicom]\nlisten = '127.0.0.1:{port}'\nsettled = '1s'\n"
            "[[dicom.senders]]\nae_title = 'SCANNER'\nfrom = ['127.0.0.1']\nspace = 'scans'\n"
        )
        with start("coordinators", "--id", "1"), start("nodes", "--listen", f"127.0.0.1:{free_port()}") as node:
            rate, received, at = megabytes_per_s(path, port), peak_megabytes(node), time.perf_counter()
            while any(Path("nodes/dicom/series").iterdir()):
                time.sleep(0.1)
            print(f"peak memory {received} MB; a slide {time.perf_counter() - at:.0f} s later, with {peak_megabytes(node)} MB")
            return rate


def to_storescp(path: Path) -> float:
    port = free_port()
    with tempfile.TemporaryDirectory() as folder, server("/usr/bin/storescp", "--bit-preserving", *PACKETS, "-od", folder, str(port)):
        return megabytes_per_s(path, port)


def main(program: str, rounds: str = "3", gigabytes: str = "4") -> None:
    program, os.environ["TCP_NODELAY"] = os.path.abspath(program), "1"
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "level.dcm")
        write_instance(path, round(float(gigabytes) * 1e9 / ROW_BYTES))
        compare("MB/s : storescp", lambda _: to_node(program, path), lambda _: to_storescp(path), int(rounds))


if __name__ == "__main__":
    main(*sys.argv[1:])
