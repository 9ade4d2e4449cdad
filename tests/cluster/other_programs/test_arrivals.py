"""Files that are sent again, completed or lost, and what their senders learn."""

import os

import pytest
import requests
from botocore.exceptions import ClientError
from scanner_room import ScannerRoom, levels, listed, slide
from servers import eventually
from test_dicom_in import commit, send

POINT = {"type": "Feature", "geometry": {"type": "Point", "coordinates": [10, 20]}, "properties": {}}


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("room")) as started:
        yield started.found()


def annotate(room, material):
    room.request(
        f"/v1/materials/{material}/annotations", "POST", json={"changes": [{"id": "a", "feature": POINT}]}
    ).raise_for_status()


def points(room, material):
    return [it["feature"]["geometry"]["coordinates"] for it in room.get(f"materials/{material}/annotations")["items"]]


def test_only_its_sender_sees_a_key_that_a_slide_has_left_and_it_leads_nowhere(room):
    s3 = room.s3("scans")
    at = {"Bucket": "scans", "Key": "left/S26-00001_A1.svs"}
    etag = s3.put_object(**at, Body=slide(1))["ETag"]
    filed = room.filed("S26-00001")
    assert filed["arrival"] == {"space": "scans", "path": at["Key"]}
    assert listed(s3, "scans", Prefix="left/") == [at["Key"]]
    assert listed(s3, "scans", Prefix="le", Delimiter="/") == ["left/"]
    assert s3.head_object(**at)["ETag"] == etag
    assert listed(room.s3("scans", "senior"), "scans", Prefix="left/") == []
    assert room.by("senior", "GET spaces/scans/arrivals?prefix=left/").json()["items"] == []

    again = {"space": "scans", "key": at["Key"]} | {name: filed[name] for name in ["name", "size", "blake3"]}
    answer = room.by("outsider", "POST materials", **again)
    assert (answer.status_code, answer.json()["id"]) == (200, filed["id"])
    assert filed["case"] not in answer.text + room.by("outsider", "GET spaces/scans/arrivals").text
    rename = {"from": at["Key"], "to": "mine.svs", "blake3": filed["blake3"]}
    assert room.by("senior", "POST spaces/scans/renames", **rename).status_code == 404

    with pytest.raises(ClientError, match="AccessDenied"):
        s3.get_object(**at)
    assert s3.copy_object(**at, CopySource=at, MetadataDirective="REPLACE")["CopyObjectResult"]["ETag"] == etag
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.copy_object(Bucket="scans", Key="copy.svs", CopySource=at)
    s3.put_object(**at, Body=b"other bytes")
    s3.delete_object(**at)
    assert listed(s3, "scans", Prefix="left/") == []
    assert room.content(filed["id"]) == slide(1)

    room.run("rm", filed["id"])
    assert room.by("outsider", "GET spaces/scans/arrivals?prefix=left/").json()["items"] == []


def test_no_rule_and_no_other_sender_undoes_what_a_person_has_done(room):
    room.write("S26-00002_A1.svs", slide(2))
    room.scanner("put", "S26-00002_A1.svs", "--space", "scans")
    filed = room.filed("S26-00002")
    room.move(filed["id"], None)
    second = room.put("S26-00002_A1.svs", "--space", "scans")
    assert not room.get(f"materials/{second}/intake")["pending"]
    room.run("cases", "intake", "lab", "--file")
    assert room.get(f"cases/{filed['case']}/materials")["items"] == []


@pytest.mark.parametrize("is_held", [False, True])
def test_a_completed_slide_keeps_its_identity_notes_links_and_tissue(room, is_held):
    name = f"S26-0001{is_held:d}_A1"
    series = levels(name)
    send(room, series[2])
    first = room.filed(name)
    room.move(first["id"], "case-1")
    annotate(room, first["id"])
    room.by("reader", f"POST materials/{first['id']}/notes", text=name, to="senior").raise_for_status()
    link = room.json("shares", "add", first["id"], "--hide=nothing")["url"]
    token = room.by("reader", f"POST materials/{first['id']}/tokens").json()["token"]
    if is_held:
        room.run("materials", "hold", "--legal", "Claim", first["id"])

    send(room, *series[:2])
    assert commit(room, *(one.SOPInstanceUID for one in series)) == [0, 0, 0]
    whole, *others = room.named(name)
    assert (whole["identity"], whole["case"]) == (first["identity"], "case-1")
    assert [(it["id"], points(room, it["id"])) for it in others] == [(first["id"], [[10, 20]])] * is_held
    assert points(room, whole["id"]) == [[40, 80]]
    assert [note["text"] for note in room.get(f"materials/{whole['id']}/notes")] == [name]
    assert room.notices("senior").count(name) == 1
    assert len(requests.get(f"{link.split('/files/')[0]}/slides/{name}.zip/-/slide").json()["levels"]) == 3
    page = requests.get(f"{room.url}/view/{first['id']}?token={token}").url
    assert requests.get(page.replace("/view/", "/v1/materials/")).json()["id"] == (first if is_held else whole)["id"]
    if not is_held:
        assert room.request(f"/v1/materials/{first['id']}", "DELETE").status_code == 409
        with pytest.raises(requests.HTTPError, match="409"):
            annotate(room, first["id"])
        room.run("materials", "hold", "--legal", "Claim", first["id"])
    assert "Claim" in room.request(f"/v1/materials/{whole['id']}", "DELETE").text


def test_other_bytes_do_not_complete_a_slide(room):
    room.write("reused/S26-00003_A1.svs", slide(3))
    room.scanner("put", "reused", "--space", "scans")
    first = room.filed("S26-00003")
    room.write("reused/S26-00003_A1.svs", slide("another and longer one" * 9))
    room.scanner("put", "reused", "--space", "scans")
    room.wait_until_idle()
    assert len({it["identity"] for it in room.named("S26-00003") if "case" in it}) == 2
    assert room.content(first["id"]) == slide(3)


def test_a_schedule_counts_what_its_owner_may_not_read(room):
    room.scanner("schedules", "add", "0 3 1 7 *", "tissue", "--space", "scans", "--prefix", "night/")
    room.write("night/S26-00004_A1.svs", slide(4))
    room.scanner("put", "night", "--space", "scans")
    room.filed("S26-00004")
    for _ in range(2):
        room.run("schedules", "run", "schedule-1", check=False)
        assert "1 skipped" in room.get("schedules/schedule-1")["reason"]
    assert room.get("runs")["items"] == []


def test_the_id_of_a_repeat_leads_to_its_original(room):
    ids = [
        room.request("/v1/spaces/twice/files/a.svs", "PUT", data=slide(5)).headers["microtome-material"]
        for _ in range(2)
    ]
    assert room.keys("twice") == {"a.svs": ids[0]}
    assert room.get("spaces/twice")["materials"] == 1
    assert room.content(ids[1]) == slide(5)
    room.run("rm", ids[1])
    assert room.keys("twice") == {}


def test_a_link_keeps_its_policy_when_its_slide_leaves_the_space(room):
    room.write("Smith.svs", slide("Smith"))
    material = room.put("Smith.svs", "--space", "hidden")
    link = room.json("shares", "add", material, "--hide=nothing")["url"]
    room.run("spaces", "set", "hidden", "--hide", "identifiers")
    room.move(material, "case-1")
    listing = requests.get(link).text
    assert "slide-" in listing
    assert "Smith" not in listing


def test_a_folder_marker_obeys_its_preconditions(room):
    s3 = room.s3("scans")
    etag = s3.put_object(Bucket="scans", Key="marked/", IfNoneMatch="*")["ETag"]
    s3.put_object(Bucket="scans", Key="marked/", IfMatch=etag)
    for condition in [{"IfNoneMatch": "*"}, {"IfMatch": '"0"'}]:
        with pytest.raises(ClientError, match="PreconditionFailed"):
            s3.put_object(Bucket="scans", Key="marked/", **condition)


def test_a_repeat_mends_damage_that_nobody_has_found(room):
    content = os.urandom(2_000_000)
    material = room.request("/v1/spaces/mend/files/a", "PUT", data=content).headers["microtome-material"]
    replica = room.folder / "0/materials" / material / "file"
    with replica.open("r+b") as file:
        file.write(b"damage")
    room.request("/v1/spaces/mend/files/a", "PUT", data=content).raise_for_status()
    eventually(lambda: room.content(material) == content)


@pytest.mark.parametrize("was_read", [False, True])
def test_a_repeat_mends_a_file_whose_archived_copy_is_gone(room, was_read):
    room.add_space("old", outsider="writer")
    key = f"old/{was_read}.txt"
    room.write(key, key.encode())
    room.scanner("put", "old", "--space", "old")
    material = room.keys("old")[key]
    room.run("materials", "archive", material)
    eventually(lambda: not room.get(f"materials/{material}")["replicas"])
    (room.folder / "cold" / material / "file").unlink()
    if was_read:
        room.content(material)
        eventually(lambda: "1 stored" in room.scanner("put", "old", "--space", "old"))
    else:
        room.scanner("put", key, "--space", "old", "--path", key)
    eventually(lambda: room.content(material) == key.encode())


def test_lost_bytes_return_into_their_material_by_every_way(room):
    room.add_space("box", outsider="dropper")
    room.add_space("bucket", outsider="writer", senior="writer")
    s3 = room.s3("bucket")
    ways = {
        "dropped": lambda: room.scanner("put", "dropped", "--space", "box"),
        "watched": lambda: room.watch("watched", "box"),
        "single": lambda: room.scanner("put", "single/single.svs", "--space", "box"),
        "cased": lambda: room.run("put", "cased", "--case", "case-1"),
        "mirrored": lambda: s3.put_object(Bucket="bucket", Key="mirrored.svs", Body=slide("mirrored"), IfNoneMatch="*"),
    }
    before = {}
    for name, way in ways.items():
        room.write(f"{name}/{name}.svs", slide(name))
        way()
        before[name] = room.named(name)[0]["id"]
        annotate(room, before[name])
        room.run("materials", "hold", "--legal", "Claim", before[name])
    room.lose_replicas()
    assert listed(s3, "bucket") == []
    (lost,) = room.s3("bucket", "senior").list_objects_v2(Bucket="bucket")["Contents"]
    assert (lost["Key"], lost["LastModified"].year) == ("mirrored.svs", 1970)
    for name, way in ways.items():
        way()
        assert [(it["id"], it["legal_hold"]) for it in room.named(name)] == [(before[name], "Claim")]
        assert room.content(before[name]) == slide(name)
        assert points(room, before[name]) == [[10, 20]]
