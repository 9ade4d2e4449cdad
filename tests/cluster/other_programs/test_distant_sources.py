"""Sources in Garage's bucket, and on a share that rclone mounts from a WebDAV server."""

import contextlib
import os
import signal
import subprocess

import boto3
import botocore.config
import pytest
import tifffile
from launcher import Launcher
from scanner_room import levels
from servers import eventually, free_port
from slide_writing import picture, save
from source_lab import Lab, Source, slide

pytestmark = [
    pytest.mark.needs("garage", "rclone", "fusermount3"),
    pytest.mark.skipif(not os.access("/dev/fuse", os.R_OK), reason="FUSE"),
]
KEY = "GK" + "0" * 24
SECRET = "0" * 64


@contextlib.contextmanager
def garage(folder):
    """Yields a client for the bucket "lab"."""
    api = f"127.0.0.1:{free_port()}"
    rpc = f"127.0.0.1:{free_port()}"
    (folder / "garage.toml").write_text(
        f"metadata_dir = 'meta'\ndata_dir = 'data'\nreplication_factor = 1\ncompression_level = 'none'\n"
        f"metadata_fsync = false\ndata_fsync = false\nrpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\n"
        f"rpc_secret = '{SECRET}'\n[s3_api]\ns3_region = 'garage'\napi_bind_addr = '{api}'\n"
    )
    program = ["garage", "--config", "garage.toml"]

    def manage(line):
        def attempt():
            return subprocess.run([*program, *line.split()], cwd=folder, capture_output=True, text=True, check=True)

        # It fails while the server starts.
        return eventually(attempt, tolerated=subprocess.CalledProcessError).stdout

    with Launcher(folder) as launcher:
        launcher.spawn("garage", [*program, "server"])
        manage(f"layout assign -z here -c 10G {manage('node id --quiet')[:16]}")
        manage("layout apply --version 1")
        manage("bucket create lab")
        manage(f"key import --yes {KEY} {SECRET}")
        manage(f"bucket allow --read --write lab --key {KEY}")
        config = botocore.config.Config(signature_version="s3v4", request_checksum_calculation="when_required")
        secrets = {"aws_access_key_id": KEY, "aws_secret_access_key": SECRET}
        yield boto3.client("s3", endpoint_url=f"http://{api}", region_name="garage", config=config, **secrets)


def test_a_bucket(tmp_path, monkeypatch):
    monkeypatch.setattr(Lab, "short_timers", "sources")
    credentials = f"[lab]\naws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n"
    (tmp_path / "credentials").write_text(credentials)
    with garage(tmp_path) as s3:
        for file in save(tmp_path / "HE", *levels("HE")).iterdir():
            s3.upload_file(str(file), "lab", f"scans/HE/{file.name}")
        large = os.urandom(9 << 20)
        objects = {"a #1+ü%.svs": slide(1), "b.svs": slide(2), "large.bin": large, "folder/": b"", ".hidden/a": b"a"}
        objects |= {"x//odd.svs": slide(5), "Icon\r": b""}
        for key, content in objects.items():
            s3.put_object(Bucket="lab", Key=f"scans/{key}", Body=content)
        s3.put_object(Bucket="lab", Key="scans-private/c.svs", Body=slide(3))
        settings = f"""[node]
            source_cache = "3 MiB"
            [sources.bucket]
            location = "s3://lab"
            endpoint = "{s3.meta.endpoint_url}"
            region = "garage"
            credentials_file = "{tmp_path}/credentials"
        """
        with Lab(tmp_path, settings, nodes=1) as lab:
            source = Source(lab, "bucket")
            before = s3.list_objects_v2(Bucket="lab")["Contents"]
            with lab.without_hashing():
                series, a, b, download, odd = source.attach(location="s3://lab/scans")
                assert lab.shows_pixels(odd, 5)
                assert lab.shows_pixels(a, 1) and lab.get(f"materials/{series}/slide")["width"] == 128
            source.verified()
            assert lab.content(download) == large
            eventually(lambda: 0 < len(list(tmp_path.glob("0/sources/cache/*"))) <= 3)
            assert s3.list_objects_v2(Bucket="lab")["Contents"] == before
            s3.copy_object(Bucket="lab", Key="scans/moved.svs", CopySource="lab/scans/a #1+ü%.svs")
            s3.delete_object(Bucket="lab", Key="scans/a #1+ü%.svs")
            s3.put_object(Bucket="lab", Key="scans/b.svs", Body=slide(4))
            # The node may still have the old pixels in a cache. The call fails if it shows the new ones.
            lab.shows_pixels(b, 2)
            source.scan()
            keys = source.keys()
            assert keys["moved.svs"] == a and lab.shows_pixels(keys["b.svs"], 4)
            lab.run("materials", "hold", series, "--legal", "Claim 17")
            assert lab.material(series)["population_live"] == 1


@contextlib.contextmanager
def rclone(*words):
    with subprocess.Popen(["rclone", "--config=", *words]) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def mounted(port, folder):
    with rclone("mount", "--read-only", f":webdav,url='http://127.0.0.1:{port}':", folder):
        try:
            eventually(folder.is_mount)
            yield
        finally:
            subprocess.run(["fusermount3", "-uz", folder], check=False)


def test_a_share_that_hangs_and_is_unmounted(tmp_path, monkeypatch):
    monkeypatch.setattr(Lab, "short_timers", "disks")
    port = free_port()
    with Lab(tmp_path, nodes=1) as lab:
        for seed in range(3):
            lab.write(f"server/{seed}.svs", slide(seed))
            os.utime(tmp_path / f"server/{seed}.svs", (1e9 + seed, 1e9 + seed))
        source = Source(lab, "share")
        with rclone("serve", "webdav", f"--addr=127.0.0.1:{port}", tmp_path / "server") as server:
            with mounted(port, source.folder), lab.without_hashing():
                materials = source.attach()
                assert lab.shows_pixels(materials[0], 0)
                server.send_signal(signal.SIGSTOP)
                assert not lab.shows_pixels(materials[1], 1)
                assert len(eventually(lambda: source.evidence("failed"))) == 1
                [other] = Source(lab, "other").attach(a=7)
                assert lab.shows_pixels(other, 7)
                assert lab.json("run", "tissue", lab.scan("upload.svs"), "--follow")["state"] == "done"
                server.send_signal(signal.SIGCONT)
                eventually(lambda: lab.shows_pixels(materials[1], 1))
            eventually(lambda: "not mounted" in str(source.evidence("failed")))
            with mounted(port, source.folder):
                eventually(lambda: source.state()["readers"])
                assert source.scan() == {} and list(source.keys().values()) == materials
                assert lab.shows_pixels(materials[2], 2)


def test_a_thumbnail_is_in_the_cache_before_anybody_asks(tmp_path):
    port = free_port()
    with Lab(tmp_path, nodes=1) as lab:
        (tmp_path / "server").mkdir()
        with tifffile.TiffWriter(tmp_path / "server/a.svs") as file:
            file.write(picture(256, 256, 1), tile=(256, 256), description="Aperio |MPP = 0.5", metadata=None)
            # It has whole blocks of the cache to itself, which the verdict does not read.
            file.write(picture(1024, 1024, 2), description="Aperio thumbnail", metadata=None)
        os.utime(tmp_path / "server/a.svs", (1e9, 1e9))
        source = Source(lab, "share")
        with rclone("serve", "webdav", f"--addr=127.0.0.1:{port}", tmp_path / "server"), mounted(port, source.folder):
            [material] = source.attach()
            eventually(lambda: lab.get(f"materials/{material}/intake").get("scan"))
            cached = set(tmp_path.glob("0/sources/cache/*"))
            assert lab.request(f"/v1/materials/{material}/associated/thumbnail").ok
            assert len(cached) == 4 and set(tmp_path.glob("0/sources/cache/*")) == cached
