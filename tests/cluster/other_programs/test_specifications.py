"""Rules of S3, TES, SMTP, JWT and the replaced systems that their usual clients seldom reach."""

import base64
import hashlib
import json
import os
import re
import socket
import subprocess
import time
import zlib
from pathlib import Path

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from servers import Cluster, eventually
from test_other_writers import TISSUE, write_zarr

pytestmark = pytest.mark.needs("bwrap", "curl", "openssl")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster")) as started:
        yield started


@pytest.fixture(scope="module")
def s3(cluster):
    cluster.run("spaces", "set", "lab", "--visibility", "private")
    pair = cluster.json("shares", "add-key", "lab", "--write")
    config = Config(retries={"total_max_attempts": 1}, request_checksum_calculation="when_required")
    return boto3.client("s3", "us-east-1", endpoint_url=cluster.url, aws_access_key_id=pair["id"], aws_secret_access_key=pair["secret_key"], config=config)


def error_of(request, **arguments):
    with pytest.raises(ClientError) as raised:
        request(Bucket="lab", **arguments)
    return raised.value.response["Error"]["Code"]


def encoded(data):
    return base64.b64encode(data).decode()


def crc32(data):
    return zlib.crc32(data).to_bytes(4, "big")


def test_s3_keeps_the_unicode_form_of_a_key(s3):
    folders = decomposed, composed = "forms/u\u0308/", "forms/\u00fc/"
    for folder in folders:
        s3.put_object(Bucket="lab", Key=f"{folder}a", Body=b"a")
    assert tuple(one["Prefix"] for one in s3.list_objects_v2(Bucket="lab", Prefix="forms/", Delimiter="/")["CommonPrefixes"]) == folders
    for _ in range(2):
        s3.delete_object(Bucket="lab", Key=f"{composed}a")
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="lab", Prefix="forms/")["Contents"]] == [f"{decomposed}a"]


def test_s3_obeys_or_refuses_conditions_and_options(s3):
    _, etag = (s3.put_object(Bucket="lab", Key=key, Body=key)["ETag"] for key in ("draft", "final"))
    for condition in (dict(IfNoneMatch="*"), dict(IfMatch='"0"')):
        assert error_of(s3.copy_object, Key="final", CopySource="lab/draft", **condition) == "PreconditionFailed"
    objects = [{"Key": "final", **more} for more in (dict(ETag='"0"'), dict(Size=1), dict(VersionId="7"))]
    assert len(s3.delete_objects(Bucket="lab", Delete={"Objects": objects})["Errors"]) == 3
    assert error_of(s3.delete_object, Key="final", IfMatchSize=1) == "NotImplemented"
    for option in (dict(ACL="public-read"), dict(Tagging="a=b"), dict(StorageClass="GLACIER"), dict(ChecksumXXHASH64=encoded(bytes(8)))):
        assert error_of(s3.put_object, Key="final", **option) == "NotImplemented"
    s3.copy_object(Bucket="lab", Key="final", CopySource="lab/draft", IfMatch=etag, ACL="private")


@pytest.mark.parametrize("name", ["SHA512", "MD5"])
def test_s3_verifies_checksums(s3, name):
    checksum = {f"Checksum{name}": encoded(hashlib.new(name, b"right").digest())}
    assert error_of(s3.put_object, Key=name, Body=b"wrong", **checksum) == "BadDigest"
    s3.put_object(Bucket="lab", Key=name, Body=b"right", **checksum)


@pytest.mark.parametrize("whole", [encoded(crc32(b"onetwo")), encoded(crc32(crc32(b"one") + crc32(b"two"))) + "-2"])
def test_s3_verifies_a_multipart_object(s3, whole):
    upload = dict(Key="parts", UploadId=s3.create_multipart_upload(Bucket="lab", Key="parts", ChecksumAlgorithm="CRC32")["UploadId"])
    parts, complete = [], s3.complete_multipart_upload
    for number, body in enumerate([b"one", b"two"], 1):
        part = dict(PartNumber=number, ChecksumCRC32=encoded(crc32(body)))
        parts.append(part | {"ETag": s3.upload_part(Bucket="lab", Body=body, **upload, **part)["ETag"]})
    wrong = dict(ChecksumCRC32="AAAAAA==")
    assert error_of(complete, MultipartUpload={"Parts": [parts[0] | wrong]}, **upload) == "InvalidPart"
    upload["MultipartUpload"] = {"Parts": parts}
    assert [error_of(complete, **upload, **more) for more in (wrong, dict(MpuObjectSize=7))] == ["BadDigest", "InvalidRequest"]
    complete(Bucket="lab", ChecksumCRC32=whole, MpuObjectSize=6, **upload)


def test_s3_names_an_unchanged_object_and_copies_no_shortened_range(s3):
    etag = s3.put_object(Bucket="lab", Key="short", Body=b"12345")["ETag"]
    with pytest.raises(ClientError, match="304") as raised:
        s3.get_object(Bucket="lab", Key="short", IfNoneMatch=etag)
    assert raised.value.response["ResponseMetadata"]["HTTPHeaders"]["etag"] == etag
    part = dict(Key="copy", PartNumber=1, UploadId=s3.create_multipart_upload(Bucket="lab", Key="copy")["UploadId"])
    assert error_of(s3.upload_part_copy, CopySource="lab/short", CopySourceRange="bytes=0-5", **part) == "InvalidRange"


def test_put_keeps_the_hidden_files_of_a_zarr(cluster, tmp_path):
    path = write_zarr(tmp_path / "a.zarr", TISSUE, zarr_format=2, chunks=(1, 4, 8))
    assert cluster.request(f"/v1/materials/{cluster.put(path)}/slide").json()["vendor"] == "ome-zarr"
    write_zarr(tmp_path / "several/b.zarr", TISSUE[:8, :8], zarr_format=2)
    cluster.run("put", tmp_path / "several", "--space", "zarr", "--separate-files")
    assert {".zattrs", ".zarray", ".zgroup"} < {file["key"].split("/")[-1] for file in cluster.files("zarr")}


def install(cluster, folder, name, settings):
    (folder / "pipeline.toml").write_text(f'name = "{name}"\nversion = "1.0.0"\ndescription = "Test"\nkind = "process"\n{settings}')
    (folder / "form.json").write_text('{"type": "object", "properties": {"depth": {"type": "integer"}}}')
    cluster.run("pipelines", "install", folder)


def test_tes_reports_each_executor_and_returns_all_fields(cluster, tmp_path):
    install(cluster, tmp_path, "shell", 'command = ["true"]\ntes_images = ["shell"]')
    tasks, given = "/ga4gh/tes/v1/tasks", {"path": "/data/a", "content": "a", "description": "reads"}
    for codes, state in [([3, 0], "COMPLETE"), ([3, 0, 5], "EXECUTOR_ERROR")]:
        executors = [{"image": "shell", "command": ["sh", "-c", f"exit {code}"], "ignore_error": code == 3} for code in codes]
        task = {"executors": executors, "inputs": [given], "resources": {"backend_parameters": {"VmSize": "large"}, "zones": ["a"]}}
        path = f"{tasks}/{cluster.request(tasks, 'POST', json=task).json()['id']}?view=FULL"
        shown = eventually(lambda: (shown := cluster.request(path).json())["state"] == state and shown)
        assert [log["exit_code"] for log in shown["logs"][0]["logs"]] == codes and "VmSize" in shown["logs"][0]["system_logs"][-1]
        assert (shown["inputs"], shown["resources"]) == ([given | {"type": "FILE"}], {"zones": ["a"]})
    assert "path_prefix" in cluster.request(tasks, "POST", json=task | {"outputs": [{"url": "s3://lab/a", "path": "/data/*"}]}).json()["detail"]


def test_a_pirus_package_gets_its_parameters_and_a_combined_result_the_name_of_its_key(cluster, tmp_path):
    install(cluster, tmp_path, "old", 'command = ["cp", "/inputs/config.json", "/outputs"]\napi = "1.0.0"\n[inputs]\nmin = 1\nmax = 2')
    cluster.run("put", tmp_path, "--space", "orders")
    cluster.run("run", "old", "--space", "orders", "--together", "--param", "depth=20", "--to", "results", "--path", "all.json", "--follow")
    response = cluster.request("/v1/spaces/results/files/all.json")
    assert response.json()["job"] == {"depth": 20} and response.json()["pirus"]["job_name"]
    assert '"all.json"' in response.headers["Content-Disposition"]


def test_the_manual_names_a_schedule_by_a_real_id(cluster):
    manual = (Path(__file__).parents[3] / "docs/reference/pipelines.md").read_text()
    assert re.findall(r"schedules add (\S+) refine", manual) == [cluster.json("schedules", "add", "arrival", "tissue", "--space", "drops")["id"]]


def test_goup_path_is_the_tokens_and_no_partner_gets_the_shared_folder(cluster, tmp_path):
    # Root may give files to any group, and others only to their own.
    partner = str(61001 if os.getuid() == 0 else max([os.getgid(), *os.getgroups()]))
    for space in (partner, "public"):
        forged = {"name": "a", "size": 0, "space": space, "metadata": {"goup-path": "other"}}
        created = cluster.request("/v1/materials", "POST", cluster.run("cluster", "token", "--space", partner), json=forged)
        assert created.json()["metadata"] == {"goup-path": partner}
    cluster.run("spaces", "export", partner, tmp_path, "--layout", "tusd", "--group", "{space}")
    assert [(tmp_path / name).stat().st_gid for name in (partner, "tusd")] == [int(partner), os.getgid()]


@pytest.mark.parametrize("login, query, command", [("a:b@", "", b"STARTTLS"), ("", "", b"STARTTLS"), ("a:b@", "?tls=none", b"AUTH")])
def test_mail_uses_starttls(tmp_path, login, query, command):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(120)
        with Cluster(tmp_path, f'[messages]\nsmtp = "smtp://{login}127.0.0.1:{server.getsockname()[1]}{query}"\nsmtp_from = "a@lab.example"') as cluster:
            cluster.run("run", "tissue", cluster.put(write_zarr(tmp_path / "a.zarr", TISSUE, zarr_format=3)), "--notify", "mailto:b@lab.example")
            mail = server.accept()[0].makefile("rwb", 0)
            for reply in (b"220 mail\r\n", b"250-mail\r\n250-STARTTLS\r\n250 AUTH PLAIN\r\n"):
                mail.write(reply)
                line = mail.readline()
            assert line.split()[0] == command


def test_identity_providers_behind_a_proxy_and_ad_fs(tmp_path):
    def openssl(*words, data=None):
        return subprocess.run(["openssl", *words], input=data, capture_output=True, check=True, cwd=tmp_path).stdout

    def part(data):
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    def token(**claims):
        claims |= dict(iss="http://adfs.invalid", aud="a", exp=int(time.time()) + 600, role="member")
        signed = ".".join(part(json.dumps(fields).encode()) for fields in (dict(alg="RS256", x5t="new"), claims))
        return f"{signed}.{part(openssl('dgst', '-sha256', '-sign', 'key', data=signed.encode()))}"

    openssl("genrsa", "-out", "key", "2048")
    modulus = part(bytes.fromhex(openssl("rsa", "-in", "key", "-noout", "-modulus").decode().removeprefix("Modulus=")))
    (tmp_path / "keys").write_text(json.dumps({"keys": [dict(kty="RSA", kid=name, x5t=name, n=modulus, e="AQAB") for name in ("old", "new")]}))
    provider = '[[auth.providers]]\naudience = "a"\nrole_claim = "role"\nmember_role = "member"\nissuer = "{}"\n{} = "{}"\n'.format
    settings = provider("http://adfs.invalid", "jwks_file", tmp_path / "keys") + provider("https://cloud.invalid", "jwks_url", "https://cloud.invalid/keys")
    with socket.create_server(("127.0.0.1", 0)) as proxy, Cluster(tmp_path, settings, HTTPS_PROXY=f"http://127.0.0.1:{proxy.getsockname()[1]}") as cluster:
        proxy.settimeout(120)
        assert proxy.accept()[0].recv(100).startswith(b"CONNECT cloud.invalid:443")
        assert cluster.request("/v1/teams", token=token(sub="one")).ok
        assert "'sub'" in cluster.request("/v1/teams", token=token()).json()["detail"]


def test_curl_uploads_and_downloads_with_http2(cluster, tmp_path):
    content = os.urandom(20 << 20)
    (tmp_path / "file").write_bytes(content)
    cluster.request("/v1/spaces/two", "PUT", json={}).raise_for_status()
    curl = ["curl", "-sfk", "--noproxy", "*", "--location-trusted", "--oauth2-bearer", cluster.token, "-w", "%{http_version}", "-o", "out"]
    for flags in ["-T", "file"], ["--head"], []:
        url = cluster.url.replace("http:", "https:") + "/v1/spaces/two/files/a%20b"
        assert subprocess.check_output([*curl, *flags, url], cwd=tmp_path) == b"2"
    assert (tmp_path / "out").read_bytes() == content
