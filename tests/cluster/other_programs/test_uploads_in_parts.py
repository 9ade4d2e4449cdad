"""Parts have one copy. If their node died, a sender waited without end, or sent all the rest in vain. Its file then
appeared when the node returned, and parts that were under way outlived an abort."""

import hashlib
import http.client
import os
import time
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import boto3
import pytest
import requests
from botocore.config import Config
from botocore.exceptions import ClientError
from servers import Cluster, eventually

NODES = range(3)
# More than a small upload, and no whole number of a hash tree's groups.
PART = os.urandom(3_000_001)
# The check holds up a concatenation just before its end, for as long as the file "hold" exists.
CHECK = "if [ -e {0}/hold ]; then touch {0}/held; fi; while [ -e {0}/hold ]; do sleep 0.1; done"


class Lab(Cluster):
    def __init__(self, folder):
        super().__init__(
            folder,
            f'[checks]\nprogram = ["/bin/sh", "-c", "{CHECK.format(folder)}", "{{file}}"]\n',
            nodes=len(NODES),
            MICROTOME_CLUSTER_POPULATION="2",
            MICROTOME_CLUSTER_UNREACHABLE_AFTER_MS="2000",
            MICROTOME_CLUSTER_DOWN_AFTER_MS="4000",
        )

    def s3(self, node):
        return boto3.client(
            "s3",
            "us-east-1",
            endpoint_url=f"http://127.0.0.1:{self.ports[node][0]}",
            aws_access_key_id=self.pair["id"],
            aws_secret_access_key=self.pair["secret_key"],
            config=Config(signature_version="s3v4", retries={"total_max_attempts": 1}),
        )

    def on_disk(self, node):
        folders = [self.folder / str(node) / name for name in ("materials", "incoming")]
        return {entry.name for folder in folders for entry in folder.glob("m-*")}

    def node_with_new_files(self):
        (node,) = (node for node in NODES if self.on_disk(node) - self.earlier)
        return node

    def assert_nothing_is_left(self, key):
        eventually(lambda: not any(self.on_disk(node) - self.earlier for node in NODES))
        assert self.files("lab", key) == []

    def tus(self, method, url, headers, **more):
        login = {"Authorization": f"Bearer {self.token}", "Tus-Resumable": "1.0.0"}
        return requests.request(method, url, headers=login | headers, timeout=120, **more)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Lab(tmp_path_factory.mktemp("cluster")) as started:
        started.run("spaces", "set", "lab", "--visibility", "private")
        started.pair = started.json("shares", "add-key", "lab", "--write")
        yield started


@pytest.fixture
def lab(cluster):
    cluster.earlier = set().union(*map(cluster.on_disk, NODES))
    yield cluster
    (cluster.folder / "hold").unlink(missing_ok=True)


def begin(s3, key):
    return {"Bucket": "lab", "Key": key, "UploadId": s3.create_multipart_upload(Bucket="lab", Key=key)["UploadId"]}


def send_parts(s3, upload, count):
    numbers = range(1, count + 1)
    return {
        "Parts": [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=PART)["ETag"]} for n in numbers]
    }


def another(node):
    return (node + 1) % len(NODES)


def copies(response):
    return response["ResponseMetadata"]["HTTPHeaders"]["microtome-copies"]


def answer_after_death_in_concatenation(lab, node, request):
    """Returns the finished future of `request`. The node is back by then."""
    (lab.folder / "held").unlink(missing_ok=True)
    (lab.folder / "hold").touch()
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(request)
        eventually((lab.folder / "held").exists)
        lab.kill(node)
        (lab.folder / "hold").unlink()
        try:
            eventually(answer.done)
        finally:
            lab.start_node(node)
    return answer


def test_s3_says_that_an_object_has_two_copies(lab):
    s3 = lab.s3(0)
    upload = begin(s3, "whole")
    assert copies(s3.complete_multipart_upload(**upload, MultipartUpload=send_parts(s3, upload, 3))) == "2"
    assert s3.get_object(Bucket="lab", Key="whole")["Body"].read() == PART * 3
    assert copies(s3.copy_object(Bucket="lab", Key="copy", CopySource="lab/whole")) == "2"
    for body in (b"", b"small", PART):
        assert copies(s3.put_object(Bucket="lab", Key=f"single-{len(body)}", Body=body)) == "2"


def test_parts_of_any_size_give_the_file(lab):
    s3 = lab.s3(0)
    upload = begin(s3, "uneven")
    bodies = [os.urandom(size) for size in (4 << 20, 1 << 20, 2 << 20, 0, 5, len(PART), 70_000)]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in enumerate(bodies, 1)
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert s3.get_object(Bucket="lab", Key="uneven")["Body"].read() == b"".join(bodies)


def test_a_part_has_its_md5_as_etag_unless_it_comes_with_only_another_checksum(lab):
    s3 = lab.s3(0)
    upload = begin(s3, "sums")
    md5 = hashlib.md5(PART)
    etag = s3.upload_part(**upload, PartNumber=1, Body=PART, ChecksumAlgorithm="CRC32")["ETag"]
    assert etag.endswith('-1"')
    both = {"ChecksumAlgorithm": "CRC32", "ContentMD5": b64encode(md5.digest()).decode()}
    assert s3.upload_part(**upload, PartNumber=2, Body=PART, **both)["ETag"] == f'"{md5.hexdigest()}"'
    url = s3.generate_presigned_url("upload_part", upload | {"PartNumber": 3})
    assert requests.put(url, data=PART, timeout=120).headers["ETag"] == f'"{md5.hexdigest()}"'
    with pytest.raises(ClientError, match="BadDigest"):
        s3.upload_part(**upload, PartNumber=4, Body=PART, ChecksumCRC32="AAAAAA==")
    s3.abort_multipart_upload(**upload)
    lab.assert_nothing_is_left("sums")


def test_an_abort_removes_a_part_that_is_under_way_and_a_drain_does_not_wait(lab):
    s3 = lab.s3(0)
    upload = begin(s3, "aborted")
    send_parts(s3, upload, 1)
    node = lab.node_with_new_files()
    url = urlsplit(s3.generate_presigned_url("upload_part", upload | {"PartNumber": 2}))
    sender = http.client.HTTPConnection(url.netloc, timeout=120)
    sender.request("PUT", f"{url.path}?{url.query}", PART[:-1], {"Content-Length": str(len(PART))})
    eventually(lambda: len(lab.on_disk(node) - lab.earlier) == 2)
    s3.abort_multipart_upload(**upload)
    aborted_at = time.monotonic()
    lab.assert_nothing_is_left("aborted")
    assert time.monotonic() - aborted_at < 50, "the part has stayed until its idle request was ended"
    lab.run("nodes", "drain", f"node-{node}", "--wait")
    lab.run("nodes", "uncordon", f"node-{node}")
    sender.send(PART[-1:])
    assert sender.getresponse().status >= 400
    sender.close()


def test_the_next_s3_request_fails_once_the_node_with_the_parts_has_died(lab):
    upload = begin(lab.s3(0), "cut")
    parts = send_parts(lab.s3(0), upload, 2)
    node = lab.node_with_new_files()
    s3 = lab.s3(another(node))
    lab.kill(node)
    try:
        cause = f"part 1 was stored on the node node-{node} .* send the file again"
        with pytest.raises(ClientError, match=cause):
            s3.upload_part(**upload, PartNumber=3, Body=PART)
        with pytest.raises(ClientError, match=cause):
            s3.complete_multipart_upload(**upload, MultipartUpload=parts)
        s3.abort_multipart_upload(**upload)
    finally:
        lab.start_node(node)
    lab.assert_nothing_is_left("cut")


def test_an_s3_object_whose_node_dies_in_the_concatenation_fails_for_good(lab):
    upload = begin(lab.s3(0), "joined")
    parts = send_parts(lab.s3(0), upload, 2)
    node = lab.node_with_new_files()
    s3 = lab.s3(another(node))
    answer = answer_after_death_in_concatenation(
        lab, node, lambda: s3.complete_multipart_upload(**upload, MultipartUpload=parts)
    )
    with pytest.raises(ClientError, match="send the file again"):
        answer.result()
    lab.assert_nothing_is_left("joined")


def test_a_tus_upload_whose_node_dies_in_the_concatenation_fails_for_good(lab):
    uploads = f"{lab.url}/v1/uploads"
    parts = []
    for _ in range(2):
        url = lab.tus("POST", uploads, {"Upload-Concat": "partial", "Upload-Length": str(len(PART))}).headers[
            "Location"
        ]
        patch = {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
        assert lab.tus("PATCH", url, patch, data=PART).status_code == 204
        parts.append(url)
    metadata = f"space {b64encode(b'lab').decode()},key {b64encode(b'by-tus').decode()}"
    final = {"Upload-Concat": "final;" + " ".join(parts), "Upload-Metadata": metadata}
    answer = answer_after_death_in_concatenation(
        lab, lab.node_with_new_files(), lambda: lab.tus("POST", uploads, final)
    )
    assert answer.result().json()["code"] in ("gone", "unavailable")
    lab.assert_nothing_is_left("by-tus")
