"""Servers that die, and responses that only proxies give."""

import json
import random

import numpy as np
import openslide
import pytest
from local_cluster import Cluster
from mock_server import mock_server, response
from ports import free_port

import microtome
from microtome import _upload

EMPTY_PAGE = json.dumps({"items": []}).encode()


def test_work_continues_while_servers_die(stored, tmp_path):
    path, _ = stored("rgb.svs")
    expected = np.asarray(openslide.OpenSlide(path).read_region((0, 0), 0, (1920, 1440)))[..., :3]
    with Cluster(tmp_path, coordinators=3) as cluster:
        client, material = cluster.client, cluster.store(path)
        slide, unread = client.slide(material), client.slide(material)
        assert np.array_equal(slide.read_array((0, 0), (1920, 480)), expected[:480])

        cluster.nodes[0].kill()
        next(server for server in cluster.coordinators if server.url == client._transport.preferred_server).kill()
        assert np.array_equal(slide.read_array((0, 0), (1920, 1440)), expected)
        assert client.read(material) == path.read_bytes()

        cluster.nodes[1].kill()
        client._transport.timeout = 0
        with pytest.raises(microtome.UnreachableError, match="Cannot reach"):
            unread.read_array((0, 0), 10)


def test_an_upload_continues_after_its_node_restarts(tmp_path, monkeypatch):
    monkeypatch.setattr(_upload, "REQUEST_LEN", 2 << 20)
    file, sent = tmp_path / "file.bin", []
    file.write_bytes(random.Random(1).randbytes(5_000_000))
    with Cluster(tmp_path, nodes=1) as cluster:

        def restart_once(done, total):
            if done == 3 << 20 and done not in sent:
                cluster.nodes[0].kill()
                cluster.nodes[0].start()
            sent.append(done)

        material = cluster.client.upload(file, progress=restart_once)
        assert min(sent[sent.index(3 << 20) :]) >= 2 << 20
        assert cluster.client.read(material) == file.read_bytes()


def test_a_node_without_the_slide_redirects_to_one_with_it(cluster, client, stored):
    material = cluster.store(stored("deflate.svs")[0], population=1)
    slide = client.slide(material)
    [other] = {node.url for node in cluster.nodes} - set(material.nodes)
    access = slide._fetcher._access
    slide._fetcher._access = type(access)((other,), access.token)
    assert np.array_equal(slide.read_array((0, 0), 300), client.slide(material).read_array((0, 0), 300))
    assert slide._fetcher._access.nodes == access.nodes


def test_an_unreachable_server_is_named():
    address = f"127.0.0.1:{free_port()}"
    with pytest.raises(microtome.UnreachableError, match=f"{address}.*refused"):
        list(microtome.Client(address, timeout=0).materials())


def test_temporary_errors_and_cut_responses_are_retried():
    chunked = b'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5;x\r\n{"ite\r\n8\r\nms": []}\r\n0\r\n\r\n'
    responses = [response(502, b"<html>"), response(200, EMPTY_PAGE)[:-3], b"other protocol\n", chunked]
    with mock_server(lambda path: responses.pop(0)) as (url, _):
        assert list(microtome.Client(url).materials()) == []
    assert responses == []


def test_a_cut_download_continues_at_its_offset(cluster, tmp_path):
    (tmp_path / "digits").write_text("0123456789")
    material = {**cluster.client.upload(tmp_path / "digits").json, "replicas": []}
    responses = [response(200, json.dumps(material).encode()), response(206, b"0123456789")[:-6]]
    responses.append(response(206, b"456789"))
    with mock_server(lambda path: responses.pop(0)) as (url, requests):
        assert microtome.Client(url).read(material["id"]) == b"0123456789"
    assert [headers["Range"] for _, headers in requests] == [None, "bytes=0-", "bytes=4-"]


def test_a_connection_that_was_closed_while_idle_is_no_failure():
    with mock_server(lambda path: response(200, EMPTY_PAGE)) as (url, requests):
        client = microtome.Client(url, timeout=0)
        assert [list(client.materials()) for _ in range(3)] == [[], [], []]
    assert len(requests) == 3


def test_a_server_that_closes_after_each_response_delivers_a_whole_batch():
    level = {"width": 99, "height": 1, "downsample": 1, "tile_width": 99, "tile_height": 1, "native": False}
    info = json.dumps({"levels": [level], "properties": {}, "associated": []}).encode()

    def respond(path):
        body = info if path.endswith("/slide") else bytes([int(path.split("&x=")[1].split("&")[0])] * 3)
        return response(200, body, Connection="close")

    with mock_server(respond) as (url, _):
        regions = microtome.Slide(f"{url}/t/token/files/a.svs").read_regions([(x, 0) for x in range(12)], 1)
    assert regions[:, 0, 0, 0].tolist() == list(range(12))


def test_endless_redirects_end():
    with mock_server(lambda path: response(307, Location=path)) as (url, _):
        client = microtome.Client(url, timeout=0)
        for call in (lambda: client.material("m-1"), lambda: microtome.Slide(f"{url}/t/a/files/b", client=client)):
            with pytest.raises(microtome.UnreachableError, match="redirect"):
                call()
