"""Lists, transfers, runs and errors."""

import os
import pickle
import random
from datetime import timedelta

import pytest
from blake3 import blake3

import microtome
from microtome import _transport, _upload
from microtome._files import distinct_names, safe_name


class Interrupted(Exception):
    pass


def interrupt_after(length):
    def progress(done, total):
        if done >= length:
            raise Interrupted

    return progress


@pytest.fixture
def file(tmp_path, request):
    path = tmp_path / "file.bin"
    path.write_bytes(random.Random(request.node.name).randbytes(5_000_000))
    return path


@pytest.fixture
def note(tmp_path):
    path = tmp_path / "note.txt"
    path.write_text("text")
    return path


def test_a_file_is_uploaded_downloaded_and_deleted(client, file, tmp_path):
    sent, received = [], []
    material = client.upload(file, name="a b ä.bin", progress=lambda *counts: sent.append(counts))
    assert (material.name, material.blake3) == ("a b ä.bin", blake3(file.read_bytes()).hexdigest())
    path = client.download(material, tmp_path, progress=lambda *counts: received.append(counts))
    assert (path, path.read_bytes()) == (tmp_path / "a b ä.bin", file.read_bytes())
    for counts in (sent, received):
        assert len(counts) > 2 and counts == sorted(counts) and counts[-1] == (5_000_000, 5_000_000)
    client.delete(material)
    assert material.id not in [other.id for other in client.materials() if other.state != "deleting"]


def test_an_empty_file(client, tmp_path):
    (tmp_path / "empty").touch()
    material = client.upload(tmp_path / "empty")
    assert client.download(material, tmp_path / "copy").read_bytes() == b""


def test_the_same_call_resumes_an_upload(client, file, monkeypatch, home):
    monkeypatch.setattr(_upload, "REQUEST_LEN", 2 << 20)
    with pytest.raises(Interrupted):
        client.upload(file, name="resumed", progress=interrupt_after(3 << 20))
    sent = []
    material = client.upload(file, name="resumed", progress=lambda done, total: sent.append(done))
    assert sent[0] >= 2 << 20
    assert client.read(material) == file.read_bytes()
    assert [other.id for other in client.materials() if other.name == "resumed"] == [material.id]
    assert not [path for path in home.rglob("*") if path.is_file()]


def test_a_file_that_changes_is_not_stored(client, file):
    with pytest.raises(microtome.MicrotomeError, match="changed during its upload"):
        client.upload(file, name="changing", progress=lambda done, total: os.truncate(file, 4_000_000))
    assert not [other for other in client.materials() if other.name == "changing" and other.state != "deleting"]


def test_the_same_call_resumes_a_download(client, file, tmp_path):
    material, copy, received = client.upload(file), tmp_path / "copy", []
    with pytest.raises(Interrupted):
        client.download(material, copy, progress=interrupt_after(2 << 20))
    assert not copy.exists()
    client.download(material, copy, progress=lambda done, total: received.append(done))
    assert received[0] > 2 << 20 and copy.read_bytes() == file.read_bytes()


def test_a_damaged_download_is_discarded(client, note, tmp_path):
    material, copy = client.upload(note), tmp_path / "copy"
    (tmp_path / f".{material.id}.part").write_text("xx")
    with pytest.raises(microtome.MicrotomeError, match="wrong hash"):
        client.download(material, copy)
    assert not copy.exists()
    assert client.download(material, copy).read_text() == "text"


def test_a_download_replaces_another_file_only_on_request(client, note):
    material = client.upload(note)
    assert client.download(material, note.parent) == note
    note.write_text("mine")
    with pytest.raises(FileExistsError):
        client.download(material, note.parent)
    assert note.read_text() == "mine"
    assert client.download(material, note.parent, overwrite=True).read_text() == "text"


@pytest.mark.parametrize("name", ["../up", "/etc/x", "..", ".profile", "a\\..\\b", "C:x", "ä" * 125 + ".svs"])
def test_names_stay_inside_the_folder(name, client, note, tmp_path):
    folder = tmp_path / "in"
    folder.mkdir()
    path = client.download(client.upload(note, name=name), folder)
    assert list(folder.iterdir()) == [path] and path.read_text() == "text"
    assert not path.name.startswith(".") and sorted(tmp_path.iterdir()) == [folder, note]


def test_equal_names_get_the_id():
    assert distinct_names([("a.svs", "m-1"), ("A.svs", "m-2"), ("b", "m-3")]) == ["a.svs", "A.m-2.svs", "b"]
    assert safe_name("") == "_"


def test_lists_have_all_pages(client, cluster, note, monkeypatch):
    monkeypatch.setattr(_transport, "_PAGE_LEN", 2)
    keys = ["a/1", "a/2", "a/3", "b/1", "b/2"]
    ids = [cluster.store(note, space="paged", key=key, population=1).id for key in keys]
    assert [material.id for material in client.materials(space="paged")] == ids[::-1]
    assert [(file.key, file.id) for file in client.files("paged", "a/")] == list(zip(keys[:3], ids, strict=False))


def test_a_filter_is_never_ignored(client, note):
    client.upload(note)
    assert list(client.materials(where={"batch": "none"})) == []


def test_metadata_and_search(client, note):
    material = client.upload(note, name="S26-77 Müller", metadata={"batch": "7&8"}, expires_in=timedelta(hours=1))
    assert [found.id for found in client.materials(where={"batch": "7&8"})] == [material.id]
    assert [found.id for found in client.search("muller s26-77")] == [material.id]
    assert list(client.search("muller", kind="slide")) == []
    assert "expires_at" in material.json


def test_a_run_and_its_results(client, stored, tmp_path):
    states = []
    run = client.wait(client.start_run("tissue", stored("rgb.svs")[1]), progress=states.append)
    assert run == states[-1] and run.id in [other.id for other in client.runs()]
    # The ellipse covers 47 % of the picture.
    assert run.result["fraction"] == pytest.approx(0.47, abs=0.03)
    paths = client.download_results(run, tmp_path / "results")
    assert paths.keys() == run.outputs.keys() and "summary" in paths
    assert paths["summary"].read_bytes() == client.read(run.outputs["summary"])
    assert isinstance(client.log(run), str)


def test_a_failed_run_raises_its_reason(client, note):
    run = client.start_run("tissue", client.upload(note))
    with pytest.raises(microtome.RunFailedError, match=run.id) as raised:
        client.wait(run)
    assert client.run(run).reason in str(raised.value)


def test_a_waiting_run_times_out_and_is_cancelled(client):
    unfinished = client._transport.post("/v1/materials", {"name": "later.svs", "size": 10})
    run = client.start_run("tissue", unfinished["id"])
    with pytest.raises(TimeoutError, match="waiting"):
        client.wait(run, timeout=0)
    client.cancel(run)
    with pytest.raises(microtome.RunFailedError, match="cancelled"):
        client.wait(run)
    with pytest.raises(microtome.MicrotomeError, match="still being uploaded"):
        client.read(unfinished["id"])


def test_errors_have_the_code_cause_and_remedy(client, note):
    # This also runs against the oldest release, whose advice has other words.
    with pytest.raises(microtome.ApiError, match=r"m-0000000000.*Check the (name|address)") as raised:
        client.material("m-0000000000")
    # Workers send their errors to the parent as pickles.
    error = pickle.loads(pickle.dumps(raised.value))
    assert (error.status, error.code, str(error)) == (404, "not_found", str(raised.value))
    material = client.upload(note)
    with pytest.raises(microtome.ApiError) as raised:
        client.slide(material)
    assert raised.value.code == "not_a_slide"
    assert microtome.Slide.detect_format(material, client=client) is None
    with pytest.raises(microtome.MicrotomeError, match="not a slide in a cluster"):
        microtome.Slide(note)


@pytest.mark.parametrize(
    ("address", "scheme"),
    [("lab:7400", "https"), ("10.0.0.1", "https"), ("localhost.a", "https"), ("localhost", "http"), ("[::1]", "http")],
)
def test_an_address_without_a_scheme_means_tls_except_on_loopback(address, scheme):
    assert microtome._addresses.server_list(address) == [f"{scheme}://{address}"]


@pytest.mark.parametrize("page", ["", "/", "/view/m-1#x=1", "/?state=open", "/slides?q=a", "/v1"])
def test_an_address_keeps_the_path_of_its_server_and_loses_that_of_a_page(page):
    assert microtome._addresses.server_list(f"app/slides{page}") == ["https://app/slides"]


@pytest.mark.parametrize(("given", "scheme"), [("localhost:1", "https"), ("http://lab:1", "http")])
def test_another_machine_is_called_in_clear_only_if_such_an_address_was_given(given, scheme):
    assert microtome.Client(given)._transport.way_to("http://node:2") == f"{scheme}://node:2"


@pytest.mark.parametrize("address", ["", "ftp://lab", "lab:port", "lab:99999", "http://ada:secret@lab", "a b"])
def test_invalid_addresses(address):
    with pytest.raises(ValueError, match="not a server address") as raised:
        microtome.Client(address)
    assert "secret" not in str(raised.value)
