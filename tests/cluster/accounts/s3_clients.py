"""The boto3 side of s3_clients.rs. The arguments are a function's name, and JSON with the servers and key pairs."""

import base64
import hashlib
import json
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import boto3
import botocore.config
import botocore.exceptions
import botocore.handlers

GIVEN = json.loads(sys.argv[2])


def connect(key, server=GIVEN["servers"][0], ca=None, **changed):
    config = botocore.config.Config(signature_version="s3v4", read_timeout=240)
    secrets = {"aws_access_key_id": key["id"], "aws_secret_access_key": key["secret_key"], **changed}
    return boto3.client("s3", endpoint_url=server, region_name="eu-central-1", config=config, verify=ca, **secrets)


def refusal(operation, **arguments):
    try:
        operation(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    raise AssertionError(f"{arguments} was accepted")


def names(s3, bucket, operation="list_objects_v2", **arguments):
    found = []
    for page in s3.get_paginator(operation).paginate(Bucket=bucket, PaginationConfig={"PageSize": 2}, **arguments):
        found += sorted([item["Key"] for item in page.get("Contents", [])] + [item["Prefix"] for item in page.get("CommonPrefixes", [])])
    return found


def objects(key):
    clients = [connect(key, server) for server in GIVEN["servers"]]
    s3, at = clients[0], {"Bucket": "lab-1", "Key": "März/a+b %.txt"}
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["lab-1"]
    for number, writer in enumerate(clients):
        data = bytes([number]) * 70_000 + b"end"
        etag = writer.put_object(**at, Body=data, Metadata={"stain": "HE"})["ETag"]
        assert etag == f'"{hashlib.md5(data).hexdigest()}"'
        for reader in clients:
            found = reader.get_object(**at, IfMatch=etag)
            assert (found["Body"].read(), found["Metadata"], found["ContentType"]) == (data, {"stain": "HE"}, "text/plain")
            part = reader.get_object(**at, Range="bytes=-3")
            assert (part["Body"].read(), part["ContentRange"]) == (b"end", "bytes 70000-70002/70003")
    assert urllib.request.urlopen(s3.generate_presigned_url("get_object", at)).read() == data

    wrong_md5 = base64.b64encode(bytes(16)).decode()
    for code, operation, arguments in [
        ("BadDigest", s3.put_object, {"Body": b"other", "ContentMD5": wrong_md5}),
        ("BadDigest", s3.put_object, {"Body": b"", "ContentMD5": wrong_md5}),
        ("BadDigest", s3.put_object, {"Body": bytes(2 << 20), "ContentMD5": wrong_md5}),
        ("BadDigest", s3.put_object, {"Body": b"other", "ChecksumCRC32": "AAAAAA=="}),
        ("PreconditionFailed", s3.put_object, {"Body": b"other", "IfNoneMatch": "*"}),
        ("PreconditionFailed", s3.put_object, {"Body": b"other", "IfMatch": '"other"'}),
        ("NotImplemented", s3.put_object, {"Body": b"other", "ServerSideEncryption": "AES256"}),
        ("InvalidRequest", s3.put_object, {"Key": "a//b"}),
        ("InvalidRange", s3.get_object, {"Range": "bytes=70003-"}),
        ("304", s3.get_object, {"IfNoneMatch": etag}),
        ("NoSuchKey", s3.get_object, {"Key": "missing"}),
        ("SignatureDoesNotMatch", connect(key, aws_secret_access_key="wrong").get_object, {}),
    ]:
        assert refusal(operation, **{**at, **arguments}) in (code, code.replace("304", "NotModified")), arguments
    assert s3.get_object(**at)["Body"].read() == data
    s3.put_object(**at, Body=b"first second", IfMatch=etag)

    multipart(clients, at)
    s3.copy_object(Bucket="lab-1", Key="copy", CopySource=at)
    assert s3.get_object(Bucket="lab-1", Key="copy")["Body"].read() == b"first second"
    for name in ["a", "a/1", "a/2/3", "a-b"]:
        s3.put_object(Bucket="lab-1", Key=name)
    for operation in ["list_objects", "list_objects_v2"]:
        assert names(s3, "lab-1", operation) == [at["Key"], "a", "a-b", "a/1", "a/2/3", "copy", "parts.bin"]
        assert names(s3, "lab-1", operation, Delimiter="/") == ["März/", "a", "a-b", "a/", "copy", "parts.bin"]
        assert names(s3, "lab-1", operation, Delimiter="/", Prefix="a/") == ["a/1", "a/2/"]
    s3.delete_object(Bucket="lab-1", Key="missing")
    deleted = s3.delete_objects(Bucket="lab-1", Delete={"Objects": [{"Key": name} for name in ["a", "a/1", "a/2/3"]]})
    assert len(deleted["Deleted"]) == 3 and names(s3, "lab-1", Prefix="a") == ["a-b"]

    keys = ["f/", "f/a/", "f/a/1", "f/a/b/", "f/b", "f/c/d/", "f/e/"]
    for name in keys:
        s3.put_object(Bucket="lab-1", Key=name)
    assert names(s3, "lab-1", Prefix="f") == keys and names(s3, "lab-1", Prefix="f", Delimiter="/") == ["f/"]
    assert names(s3, "lab-1", Prefix="f/", Delimiter="/") == ["f/", "f/a/", "f/b", "f/c/", "f/e/"]
    assert s3.get_object(Bucket="lab-1", Key="f/e/")["Body"].read() == b""
    s3.delete_objects(Bucket="lab-1", Delete={"Objects": [{"Key": name} for name in keys]})
    assert names(s3, "lab-1", Prefix="f") == []


def multipart(clients, source):
    s3, at = clients[0], {"Bucket": "lab-1", "Key": "parts.bin"}
    upload = {**at, "UploadId": s3.create_multipart_upload(**at, Metadata={"run": "7"})["UploadId"]}
    replaced = clients[1].upload_part(**upload, PartNumber=1, Body=b"replaced")["ETag"]
    second = clients[3].upload_part_copy(**upload, PartNumber=9000, CopySource=source, CopySourceRange="bytes=6-11")
    clients[4].upload_part(**upload, PartNumber=5, Body=b"unused")
    first = clients[5].upload_part(**upload, PartNumber=1, Body=b"first ")["ETag"]
    assert [part["PartNumber"] for part in s3.list_parts(**upload)["Parts"]] == [1, 5, 9000]
    assert [found["Key"] for found in s3.list_multipart_uploads(Bucket="lab-1")["Uploads"]] == ["parts.bin"]
    parts = [{"PartNumber": 1, "ETag": first}, {"PartNumber": 9000, "ETag": second["CopyPartResult"]["ETag"]}]
    for code, listed in [("InvalidPartOrder", parts[::-1]), ("InvalidPart", [{"PartNumber": 1, "ETag": replaced}])]:
        assert refusal(s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": listed}) == code
    etag = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["ETag"]
    found = s3.get_object(**at)
    assert (found["Body"].read(), found["ETag"], found["Metadata"]) == (b"first second", etag, {"run": "7"})

    upload["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    s3.abort_multipart_upload(**upload)
    assert refusal(s3.upload_part, **upload, PartNumber=1, Body=b"late") == "NoSuchUpload"
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="lab-1")


def rights(*keys):
    administrator, read_only, reader, writer, de_identified = map(connect, keys)
    slide, new = {"Bucket": "lab", "Key": "Doe.svs"}, {"Bucket": "lab", "Key": "new"}
    original = open("Doe.svs", "rb").read()
    assert [bucket["Name"] for bucket in reader.list_buckets()["Buckets"]] == ["lab"]
    for s3 in (read_only, reader, writer):
        assert s3.get_object(**slide)["Body"].read() == original
        assert refusal(s3.get_object, Bucket="other", Key="secret") == "NoSuchBucket"
        assert refusal(s3.delete_object, **slide) == refusal(s3.create_bucket, Bucket="more") == "AccessDenied"
    assert refusal(read_only.put_object, **new) == refusal(reader.create_multipart_upload, **new) == "AccessDenied"
    assert refusal(writer.copy_object, **new, CopySource="other/secret") == "NoSuchBucket"
    writer.put_object(**new)
    _, loose, _ = names(reader, "lab")
    assert reader.get_object(Bucket="lab", Key=loose)["Body"].read() == b"loose"
    writer.delete_object(**new)

    administrator.create_bucket(Bucket="more")
    administrator.copy_object(Bucket="more", Key="copy", CopySource="other/secret")
    assert refusal(administrator.delete_bucket, Bucket="more") == "BucketNotEmpty"
    administrator.delete_object(Bucket="more", Key="copy")
    administrator.delete_bucket(Bucket="more")

    (alias,) = names(de_identified, "lab")
    assert alias.startswith("slide-") and refusal(de_identified.get_object, **slide) == "NoSuchKey"
    # Only one of the nodes has the slide.
    for server in GIVEN["servers"]:
        found = connect(keys[-1], server).get_object(Bucket="lab", Key=alias)
        redacted = found["Body"].read()
        assert len(redacted) == len(original) and b"label" in original and b"label" not in redacted
        assert found["LastModified"].year == 2000 and found["ETag"] != reader.head_object(**slide)["ETag"]


def concurrent(writing, reading):
    """Calls that share a request get their own results."""
    writer, reader = (connect(key, GIVEN["servers"][-1]) for key in (writing, reading))

    def put(number):
        at, data = {"Bucket": "lab", "Key": str(number)}, bytes([number]) * (1 + number * 100)
        if number % 3 == 0:
            assert refusal(reader.put_object, **at, Body=data) == "AccessDenied"
            assert refusal(reader.get_object, **at) == "NoSuchKey"
        else:
            writer.put_object(**at, Body=data)
            assert reader.get_object(**at)["Body"].read() == data

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(put, range(64)))


def revoked(*keys):
    for key in keys:
        for server in GIVEN["servers"]:
            assert refusal(connect(key, server).list_objects_v2, Bucket="lab") == "InvalidAccessKeyId"


def chunked_over_https(key):
    """Over HTTPS, boto3 sends no Content-Length, and the checksum as a trailer."""
    at, data = {"Bucket": "lab-1", "Key": "chunked"}, bytes(range(256)) * 9000
    for server in GIVEN["servers"][0], GIVEN["servers"][-1]:
        s3 = connect(key, server.replace("http:", "https:"), ca=key["ca"])
        assert s3.put_object(**at, Body=data)["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
        upload = s3.create_multipart_upload(**at)["UploadId"]
        part = s3.upload_part(**at, UploadId=upload, PartNumber=1, Body=data[1:])
        s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
        assert s3.get_object(**at)["Body"].read() == data[1:]


def xml(key):
    s3, at, document = connect(key), {"Bucket": "lab", "Key": "b\uffff"}, "<a>\uffff</a>".encode()
    assert "odd\ufffd" in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    assert s3.get_object(Bucket="lab", Key="a")["MissingMeta"] == 1
    upload = s3.create_multipart_upload(**at, ContentType="application/xml")["UploadId"]
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**at, UploadId=upload, PartNumber=1, Body=document)["ETag"]}]
    assert s3.list_multipart_uploads(Bucket="lab", EncodingType="url")["Uploads"][0]["Key"] == "b%EF%BF%BF"
    assert s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": parts})["Key"] == "b\ufffd"
    assert s3.get_object(**at)["Body"].read() == document
    assert refusal(s3.create_multipart_upload, Bucket="lab", Key="bell\x07") == "InvalidRequest"
    s3.put_object(Bucket="lab", Key="c", Body=b"c")
    for operation, event in [("list_objects", "ListObjects"), ("list_objects_v2", "ListObjectsV2")]:
        assert names(s3, "lab", operation) == ["a", "b\uffff", "c"]
        s3.meta.events.unregister(f"before-parameter-build.s3.{event}", botocore.handlers.set_list_objects_encoding_type_url)
        assert names(s3, "lab", operation) == ["a", "b\ufffd", "c"]
        assert names(s3, "lab", operation, Prefix="\ufffe") == []

    for server in GIVEN["servers"]:
        many = {"Objects": [{"Key": "k" * 1000}] * 4500}
        assert refusal(connect(key, server).delete_objects, Bucket="lab", Delete=many) == "MaxMessageLengthExceeded"
    s3.meta.events.register_first("before-call.s3.DeleteObjects", lambda params, **_: params.update(body=b"<Delete><Obj"))
    assert refusal(s3.delete_objects, Bucket="lab", Delete={"Objects": []}) == "MalformedXML"


globals()[sys.argv[1]](*GIVEN["keys"])
