"""A link hides identifiers unless it is told otherwise, and both sides learn what it leaves out."""

import io
import re

import pytest
import requests
from PIL import Image
from scanner_room import ScannerRoom, slide
from servers import eventually
from test_intake import svs

SECRET = "Lovelace"


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("room")) as cluster:
        yield cluster.found()


def photo(seed):
    """A JPEG file with a name in its Exif data and in a comment."""
    exif = Image.Exif()
    exif[0x010E] = SECRET
    content = io.BytesIO()
    Image.new("RGB", (200 + seed, 100), "pink").save(content, "JPEG", exif=exif, comment=SECRET)
    return content.getvalue()


def store(room, name, content, *place):
    room.write(name, content)
    return room.put(name, *place)


def fill(room, space, seed):
    """Returns the ids of a slide, a picture and a report."""
    files = {f"{SECRET}.svs": slide(space), "photo.jpg": photo(seed), "report.txt": space.encode()}
    return [store(room, name, content, "--space", space, "--path", name) for name, content in files.items()]


def ask(room, route, link, **body):
    key = link.split("/t/")[1].split("/")[0]
    return requests.post(f"{room.url}/v1/link/{route}", json={"key": key, **body})


def test_by_default_a_link_has_only_de_identified_slides_and_says_so(room):
    fill(room, "class", 0)
    status, said = room.says("shares", "add", "class")
    assert status == 0
    assert "photo.jpg is a plain picture" in said
    assert "report.txt is not a readable slide" in said
    assert "leaves out 2 of 3 files" in said

    by_api = room.request("/v1/shares", "POST", json={"target": {"space": "class"}, "expires_in_s": 600}).json()
    assert [it["name"] for it in by_api["contents"]["left_out_files"]] == ["photo.jpg", "report.txt"]
    for link in re.search(r"http\S+/files/", said)[0], room.url + by_api["path"]:
        index = requests.get(link).text
        assert "leaves out 2 files" in index
        assert SECRET not in index
        gallery = ask(room, "slides", link).json()
        assert (len(gallery["items"]), gallery["left_out"]) == (1, 2)

    originals = room.json("shares", "add", "class", "--hide", "nothing")["url"]
    assert requests.get(f"{originals}{SECRET}.svs").content == slide("class")
    assert "leaves out" not in requests.get(originals).text


def test_an_included_picture_gives_only_its_pixels_and_only_while_it_is_the_same(room):
    _, picture, report = fill(room, "gross", 1)
    store(room, "label.jpg", photo(2), "--space", "gross", "--path", "label.jpg")
    link = room.json("shares", "add", "gross", "--include-picture", picture)["url"]
    gallery = ask(room, "slides", link).json()
    [name] = [it["path"] for it in gallery["items"] if it["path"].endswith(".jpg")]
    assert gallery["left_out"] == 2
    for part in "slide", "tiles/0/0_0.jpg", "dzi/8/0_0.jpg":
        given = requests.get(link.replace("/files/", f"/slides/{name}/-/{part}"))
        assert given.ok
        assert SECRET.encode() not in given.content
    assert "only as tiles" in requests.get(link + name).text

    assert "cannot be included" in room.says("shares", "add", "gross", "--include-picture", report)[1]
    store(room, "photo.jpg", photo(3), "--space", "gross", "--path", "photo.jpg")
    assert len(ask(room, "slides", link).json()["items"]) == 1


def test_under_a_policy_only_a_manager_includes_a_picture_and_a_reader_learns_no_names(room):
    room.add_space("exam", reader="reader", senior="manager", outsider="writer")
    _, picture, _ = fill(room, "exam", 4)
    own = store(room, "own.jpg", photo(5), "--space", "exam", "--token", room.tokens["outsider"])
    room.run("spaces", "set", "exam", "--hide", "identifiers")
    terms = {"target": {"space": "exam"}, "expires_in_s": 600}
    contents = room.by("reader", "POST shares", **terms).json()["contents"]
    assert (contents["left_out"], contents["left_out_files"]) == (3, [])
    assert room.by("reader", "POST shares", pictures=[picture], **terms).status_code == 400
    assert room.by("reader", "POST shares", annotations=True, **terms).status_code == 403
    of_writer = room.by("outsider", "POST shares", target={"material": own}, pictures=[own], expires_in_s=600)
    assert "cannot be included" in of_writer.text
    assert room.by("senior", "POST shares", pictures=[picture], **terms).json()["contents"]["files"] == 2


def test_a_link_that_would_show_nothing_is_refused(room):
    picture = store(room, "alone.jpg", photo(6), "--space", "pictures")
    room.add_space("empty")
    before = room.json("shares", "ls")
    for target, reason in (picture, "alone.jpg is a plain picture"), ("empty", "has no complete file"):
        status, said = room.says("shares", "add", target)
        assert status != 0
        assert "would show nothing" in said
        assert reason in said
    assert room.json("shares", "ls") == before
    assert room.json("shares", "add", picture, "--include-picture", picture)["contents"]["files"] == 1


def test_a_short_link_shows_annotations_only_on_request_and_their_texts_only_with_names(room):
    material = store(room, "marked.svs", slide("marked"), "--space", "marked", "--path", "marked.svs")
    geometry = {"type": "Point", "coordinates": [5, 5]}
    feature = {"type": "Feature", "geometry": geometry, "properties": {"name": SECRET}}
    changes = [{"id": "mark", "feature": feature}]
    room.request(f"/v1/materials/{material}/annotations", "POST", json={"changes": changes}).raise_for_status()

    def annotations(*flags):
        link = room.json("shares", "add", material, "--for", "15min", *flags)["url"]
        return ask(room, "annotations", link, slide=ask(room, "slides", link).json()["items"][0]["path"])

    assert annotations().status_code == 403
    hidden = annotations("--annotations")
    assert hidden.json()["items"][0]["feature"]["geometry"] == geometry
    assert not hidden.json()["may_change"]
    assert SECRET not in hidden.text
    assert SECRET in annotations("--annotations", "--hide", "label").text
    eventually(lambda: room.json("cluster", "audit", "--action", "read_annotations"))
    assert room.request(f"/v1/materials/{material}/guest-links", "POST", json={}).status_code == 404


def test_a_consultation_leaves_out_another_patient_and_is_made_once(room):
    case = room.json("cases", "add", "lab", "S26-00070")["id"]
    store(room, "gross.jpg", photo(7), "--case", case)
    assert "would show nothing" in room.says("cases", "consult", case)[1]
    for name, barcode in ("S26-00070_A1.svs", "S26-00070"), ("S26-00070_A2.svs", "S26-00071"):
        store(room, name, svs(properties=f"|MPP = 0.5|Barcode = {barcode}"), "--case", case)
    said = room.says("cases", "consult", case)[1]
    assert "S26-00070_A2.svs names another case or patient" in said
    assert "gross.jpg is a plain picture" in said

    def create(**changes):
        headers = {"Authorization": f"Bearer {room.token}", "Idempotency-Key": "one"}
        terms = {"expires_in_s": 600, "hide": "label", "passcode": "open sesame", **changes}
        return requests.post(f"{room.url}/v1/cases/{case}/consultations", headers=headers, json=terms).json()

    created = create()
    assert create() == created
    assert create(passcode="another one")["code"] == "conflict"
    assert len(room.get(f"cases/{case}/consultations")) == 2
    unlock = {"link": created["path"].split("#")[1], "passcode": "open sesame"}
    key = requests.post(f"{room.url}/v1/consultation/unlock", json=unlock).json()
    shown = requests.post(f"{room.url}/v1/consultation/case", json=key).json()
    assert ([it["name"] for it in shown["slides"]], shown["left_out"]) == (["S26-00070_A1.svs"], 2)
    assert requests.get(f"{room.url}/t/{key['key']}/slides/S26-00070_A2.svs/-/slide").status_code == 404
