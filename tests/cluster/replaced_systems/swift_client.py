"""Uses the empty space 'ap' through the unmodified Swift client, and leaves it empty."""

import hashlib
import os
import random
import subprocess
import sys
from pathlib import Path

from swiftclient import ClientException, Connection
from swiftclient.service import SwiftService, SwiftUploadObject

FILES = {
    "P/6/9107.pdf": random.Random(1).randbytes(3_000_000),
    "P/7/arrêté 100%+?.txt": b"text",
    "aps_all.csv": b"a,b\n",
    "empty": b"",
}


def succeeded(results):
    results = list(results)
    assert results and all(result["success"] for result in results), results
    return results


def connect(token):
    return Connection(preauthurl=os.environ["OS_STORAGE_URL"], preauthtoken=token, retries=0)


def error_status(call, *args, **options):
    try:
        call(*args, **options)
    except ClientException as error:
        return error.http_status


def names(**options):
    _, entries = connection.get_container("ap", full_listing=True, **options)
    return [entry.get("name") or entry["subdir"] for entry in entries]


def swift(*args):
    return subprocess.check_output([Path(sys.executable).with_name("swift"), *args], text=True)


service = SwiftService()
connection = connect(os.environ["OS_AUTH_TOKEN"])
assert "ap" in [entry["name"] for entry in succeeded(service.list())[0]["listing"]]
assert not next(service.stat("ap", ["aps_all.csv"]))["success"]
for key, content in [("aps_all.csv", b"overwritten"), *FILES.items()]:
    Path("source").write_bytes(content)
    succeeded(service.upload("ap", [SwiftUploadObject("source", object_name=key)]))
headers = succeeded(service.stat("ap", ["P/6/9107.pdf"]))[0]["headers"]
assert (headers["content-type"], headers["content-length"]) == ("application/pdf", "3000000"), headers

sizes = {entry["name"]: entry["bytes"] for page in succeeded(service.list("ap")) for entry in page["listing"]}
assert sizes == {key: len(content) for key, content in FILES.items()}, sizes
assert names(limit=1) == list(FILES)
assert names(limit=1, delimiter="/") == ["P/", "aps_all.csv", "empty"]
assert names(prefix="P/", delimiter="/", marker="A") == ["P/6/", "P/7/"]
assert names(prefix="P/", marker="Q") == []
assert names(marker="Q", end_marker="empty") == ["aps_all.csv"]
assert "aps_all.csv" in swift("list", "--long", "ap")

# Rejected requests leave the stored file unchanged.
md5 = hashlib.md5(b"right").hexdigest()
for content in [b"wrong", b"", iter([b"chunked and ", b"wrong"])]:
    assert error_status(connection.put_object, "ap", "aps_all.csv", content, etag=md5) == 422
assert error_status(connection.put_object, "ap", "aps_all.csv", b"", headers={"X-Object-Manifest": "ap/P"}) == 400
assert error_status(connection.put_object, "ap", "aps_all.csv", b"[]", query_string="multipart-manifest=put") == 400
assert error_status(connection.get_object, "ap", "aps_all.csv", headers={"If-Match": '""'}) == 412
for token, status in [(os.environ["OUTSIDER_TOKEN"], 403), ("invalid", 401)]:
    assert error_status(connect(token).get_object, "ap", "aps_all.csv") == status
    assert error_status(connect(token).put_object, "ap", "aps_all.csv", b"other") == status
    assert error_status(connect(token).delete_object, "ap", "aps_all.csv") == status
    assert error_status(connect(token).get_container, "ap") in (401, 404)

swift("download", "ap", "--output-dir", "downloaded")
assert all(Path("downloaded", key).read_bytes() == content for key, content in FILES.items())
assert connection.get_object("ap", "aps_all.csv", headers={"Range": "bytes=1-2"})[1] == b",b"
assert connection.put_object("ap", "empty", iter([b"ri", b"ght"]), etag=md5) == md5
assert connection.get_object("ap", "empty")[1] == b"right"

succeeded(service.delete("ap", list(FILES)))
assert names() == []
