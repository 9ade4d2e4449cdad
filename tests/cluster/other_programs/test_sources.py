"""A folder as a source, on two nodes that lack the cluster's secret."""

import functools
import importlib
import io
import os
import re
import shutil
import struct

import pytest
import requests
import tifffile
from blake3 import blake3
from manual_pages import DOCS
from scanner_room import levels
from servers import eventually
from slide_writing import picture, save
from source_lab import Lab, Source, slide, snapshot
from test_identities import restore
from two_sites import sites

pytestmark = pytest.mark.needs("bwrap")


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Lab(tmp_path_factory.mktemp("lab")) as lab:
        yield lab.found()


@pytest.fixture
def source(lab, tmp_path):
    source = Source(lab, tmp_path.name)
    yield source
    # Tests use the same slides, and work would follow them from one source to the next.
    lab.says("spaces", "detach", source.space)
    lab.says("rm", "--space", source.space, "--filter", "path is not empty or file.offline is not empty")


def test_slides_are_shown_before_their_hash_and_verified_after(lab, source):
    with lab.without_hashing():
        [material] = source.attach(a=1)
        before = snapshot(source.folder)
        listed = lab.material(material)
        assert (listed["state"], listed.get("blake3"), listed["source"]["is_verified"]) == ("ready", None, False)
        assert lab.shows_pixels(material, 1) and lab.content(material) == slide(1)
        assert "not yet verified" in lab.run("materials", "show", material)
        assert "not yet verified" in lab.says("spaces", "export", source.space, "out")[1]
        eventually(lambda: "cannot store its hashes" in str(source.evidence("unknown")))
    lab.run("get", material, "-o", "got.svs")
    assert (lab.folder / "got.svs").read_bytes() == slide(1)
    hashed = lab.material(material)
    assert (hashed["blake3"], hashed["replicas"]) == (blake3(slide(1)).hexdigest(), [])
    eventually(lambda: lab.get(f"materials/{material}/intake").get("scan", {}).get("verdict"))
    assert all(eventually(lambda node=node: lab.shows_pixels(material, 1, node)) for node in (0, 1))
    assert "alone: 1" in source.evidence("not_set_up")[0]
    assert snapshot(source.folder) == before


def test_python_waits_for_the_hash(lab, source, monkeypatch):
    monkeypatch.syspath_prepend(DOCS.parent / "client/python/src")
    client = importlib.import_module("microtome").Client(lab.url, token=lab.token)
    with lab.without_hashing():
        [material] = source.attach(a=1)
    assert client.read(material) == slide(1)


def test_links_s3_redaction_search_and_runs(lab, source):
    lab.add_space(source.space, outsider="writer")
    source.write("2026/findable.svs", slide(2))
    [material] = source.attach()
    assert lab.json("run", "tissue", material, "--follow")["bytes_moved"] == 0
    assert material in lab.run("find", "findable")
    assert lab.by("reader", f"GET materials/{material}/file").status_code == 403
    assert lab.by("outsider", f"POST sources/{source.space}/scans").status_code == 403
    lab.s3(source.space).download_file(source.space, "2026/findable.svs", str(lab.folder / "by-s3"))
    assert (lab.folder / "by-s3").read_bytes() == slide(2)
    assert requests.get(lab.json("shares", "add", material, "--hide=nothing")["url"] + "findable.svs").content == slide(
        2
    )
    lab.run("materials", "set", material, "--pixel-size", "5")
    eventually(lambda: lab.get(f"materials/{material}/slide")["mpp_x"] == 5)
    link = lab.json("shares", "add", material, "--hide=identifiers")["url"]
    hidden = requests.get(link + re.search(r'href="([^"]+svs)"', requests.get(link).text)[1]).content
    assert len(hidden) == len(slide(2)) and b"secret" not in hidden
    manifest = "name = 'size'\nversion = '1.0.0'\ndescription = 'A test'\nkind = 'process'\n"
    lab.write("size/pipeline.toml", f"{manifest}command = ['sh', '-c', 'cat /inputs/*.svs > /outputs/a']".encode())
    lab.write("size/form.json", b'{"type": "object"}')
    lab.run("pipelines", "install", "./size")
    [output] = lab.json("run", "size", material, "--follow")["outputs"]
    assert lab.content(output["material"]) == slide(2)


def test_a_scan_reports_what_has_happened(lab, source):
    a, b, c, d = source.attach(a=1, b=2, c=3, d=4)
    source.verified()
    lab.annotate(b)
    source.move("a.svs", "done/first.svs")
    source.write("b.svs", slide(5), keeps_time=True)
    (source.folder / "c.svs").unlink()
    os.utime(source.folder / "d.svs")
    source.write("e.svs", slide(6))
    assert source.scan() == {"new": 1, "moved": 1, "changed": 1, "missing": 1}
    assert source.scan() == {}
    keys = source.keys()
    assert (keys["done/first.svs"], keys["c.svs"], keys["d.svs"]) == (a, c, d)
    assert lab.material(a)["name"] == "first.svs"
    assert (lab.annotations(b), lab.annotations(keys["b.svs"])) == ({"a"}, set())
    assert lab.material(keys["b.svs"])["source"]["earlier"] == b
    assert source.state()["totals"]["offline"] == 2
    assert "missing in the source" in lab.region(c).text
    assert "offline" in lab.says("run", "tissue", c, "--follow")[1]
    assert "1 new, 1 moved" in str(lab.get("audit"))
    source.write("b.svs", slide(2))
    source.write("c.svs", slide(3))
    assert source.scan() == {"returned": 2}
    assert source.keys()["b.svs"] == b and lab.shows_pixels(c, 3)


def test_moves_and_changes_before_the_first_hash(lab, source):
    with lab.without_hashing():
        a, b, c = source.attach(a=1, b=2, c=3)
        lab.annotate(a)
        lab.annotate(b)
        source.move("a.svs", "x.svs")
        source.write("b.svs", slide(4), keeps_time=True)
        (source.folder / "c.svs").chmod(0o400)
        assert not lab.shows_pixels(b, 2)
        source.scan()
        keys = source.keys()
        assert (keys["x.svs"], keys["c.svs"], lab.annotations(keys["b.svs"])) == (a, c, set())


def test_a_reader_finds_a_changed_byte_without_a_scan(lab, source):
    [material] = source.attach(a=11)
    source.verified()
    source.write("a.svs", slide(11)[:-9] + bytes(9), keeps_time=True)
    assert not lab.shows_pixels(material, 11)
    eventually(lambda: source.keys().get("a.svs", material) != material)


def test_a_move_by_copying_can_span_two_scans(lab, source):
    [material] = source.attach(a=1)
    source.verified()
    source.write("b.svs", slide(1))
    assert source.scan() == {"new": 1}
    # Until the copy has its hash, a scan can only report the original as missing.
    source.verified()
    copy = source.keys()["b.svs"]
    (source.folder / "a.svs").unlink()
    assert source.scan() == {"moved": 1}
    assert source.keys() == {"b.svs": material} and lab.material(copy)["id"] == material


def test_duplicates_that_disagree_wait_for_an_answer(lab, source):
    a, _, b, b_copy = source.attach(a=21, a_copy=21, b=22, b_copy=22)
    source.verified()
    for material, size in (a, 5), (b, 5), (b_copy, 6):
        lab.run("materials", "set", material, "--pixel-size", size)
    for name in "a.svs", "b.svs":
        (source.folder / name).unlink()
    assert source.scan() == {"moved": 1, "missing": 1}
    assert source.keys() == {"a_copy.svs": a, "b.svs": b, "b_copy.svs": b_copy}
    status, text = lab.says("spaces", "export", source.space, "partly")
    assert status == 6 and "offline: b.svs" in text
    assert (lab.folder / "partly/b_copy.svs").read_bytes() == slide(22)
    assert b in lab.run(
        "ls", "--space", source.space, "--filter", "file.offline = missing and file.modified > 2020-01-01"
    )
    assert f"'{source.space}' wait for an answer: b_copy.svs" in str(source.evidence("unknown"))
    status, text = lab.says("spaces", "answer", source.space, "same", "--all")
    assert status != 0 and "differ in the attribute" in text
    lab.run("materials", "set", b_copy, "--pixel-size", 5)
    lab.run("spaces", "answer", source.space, "Same", "b_copy.svs")
    assert (source.keys(), source.findings()) == ({"a_copy.svs": a, "b_copy.svs": b}, {})
    assert "join_slides" in str(lab.get(f"audit?object={b}"))


def test_work_follows_a_file_to_another_source_unless_others_read_there(lab, source):
    near, wide = Source(lab, f"{source.space}-near"), Source(lab, f"{source.space}-wide")
    a, b, _ = source.attach(a=31, b=32, c=33)
    lab.add_space(wide.space, outsider="reader")
    for material, name, other in (a, "a.svs", near), (b, "b.svs", wide):
        lab.annotate(material)
        run = lab.json("run", "tissue", material, "--follow")["id"]
        shutil.copy(source.folder / name, other.folder)
        (source.folder / name).unlink()
        other.attach()
        source.scan()
    eventually(lambda: near.keys() == {"a.svs": a} and lab.shows_pixels(a, 31))
    eventually(lambda: wide.findings() == {"b.svs": "question"})
    assert lab.by("outsider", f"GET materials/{wide.keys()['b.svs']}/annotations").json()["items"] == []
    assert lab.by("outsider", f"GET runs/{run}").status_code == 404
    lab.run("spaces", "answer", wide.space, "same", "b.svs")
    assert wide.keys() == {"b.svs": b} and lab.by("outsider", f"GET runs/{run}").ok


def test_patterns_links_and_a_lasting_population(lab, source):
    lab.write(lab.root / f"{source.space}-archive/far.svs", slide(41))
    lab.write("private/secret.svs", slide(42))
    (source.folder / "far.svs").symlink_to(lab.root / f"{source.space}-archive/far.svs")
    (source.folder / "secret.svs").symlink_to(lab.folder / "private/secret.svs")
    for path in "old/a.svs", "~snapshot/daily/a.svs":
        source.write(path, slide(43))
    source.attach()
    assert list(source.keys()) == ["old/a.svs"] and "may be slides: far.svs" in str(source.evidence("not_set_up"))
    lab.run("spaces", "attach", source.space, "--exclude", source.folder / "old", "--follow-links")
    lab.run("spaces", "attach", source.space, "--population=2")
    assert source.findings() == {"old": "left_out", "~snapshot": "left_out", "secret.svs": "overlooked"}
    assert list(source.keys()) == ["far.svs"]
    far = source.keys()["far.svs"]
    eventually(lambda: lab.shows_pixels(far, 41) and lab.material(far)["population_live"] == 2)
    (source.folder / "far.svs").unlink()
    source.write("later.svs", slide(44))
    source.scan()
    eventually(lambda: lab.material(source.keys()["later.svs"])["population_live"] == 2)


def test_an_overlap_is_named_and_a_parent_leaves_the_folder_to_its_space(lab, source):
    inner = Source(lab, f"{source.space}-inner")
    inner.folder = source.folder / "pilot"
    [material] = inner.attach(a=51)
    lab.annotate(material)
    source.write("b.svs", slide(52))
    assert f"stays in the space '{inner.space}'" in lab.says("spaces", "attach", source.space, source.folder)[1]
    eventually(lambda: (list(source.keys()), source.findings()) == (["b.svs"], {"pilot": "left_out"}))
    lab.run("spaces", "detach", inner.space)
    eventually(lambda: source.keys().get("pilot/a.svs") == material)
    assert "second record" in lab.says("spaces", "attach", inner.space + "2", inner.folder)[1]


def test_parts_wait_and_annotation_files_are_offered(lab, source):
    source.write("one/A/Data0000.dat", slide(61))
    source.write("b.vmu", b"[Uncompressed Virtual Microscope Specimen]\nImageFile=b.ngr\nMapFile=b_map.ngr\n")
    source.write("c.svs", slide(62))
    source.write("c.geojson", b'{"type": "Feature", "id": "x", "geometry": {"type": "Point", "coordinates": [1, 2]}}')
    lab.run("spaces", "attach", source.space, source.folder)
    eventually(lambda: list(source.keys()) == ["c.geojson", "c.svs"])
    eventually(lambda: source.findings() == {"b.vmu": "waiting", "one/A/Data0000.dat": "waiting"})
    assert "import-annotations --space" in lab.says("spaces", "scan", source.space)[1]
    lab.run("slides", "import-annotations", "--space", source.space)
    assert len(lab.annotations(source.keys()["c.svs"])) == 1
    lab.run("spaces", "answer", source.space, "ignore", "b.vmu", "one/A/Data0000.dat")
    assert source.scan() == {}


@pytest.mark.parametrize("seed", [1, 2])
def test_an_upload_to_its_key_is_stored_and_destroys_nothing(lab, source, seed):
    [material] = source.attach(a=1)
    source.verified()
    lab.write("upload.svs", slide(seed))
    upload = lab.put("upload.svs", "--space", source.space, "--path", "a.svs")
    eventually(lambda: lab.material(upload)["population_live"] == 2)
    assert set(source.keys().values()) == {material, upload} and "expires_at" not in lab.material(material)


def test_lost_or_damaged_hashes_are_made_again(lab, source):
    [material] = source.attach(a=12)
    source.verified()
    [leaves] = lab.folder.glob(f"*/sources/hashes/*/{lab.material(material)['blake3']}/leaves")
    leaves.write_bytes(bytes(leaves.stat().st_size))
    for node in 0, 1:
        eventually(lambda node=node: lab.shows_pixels(material, 12, node))
    assert source.keys() == {"a.svs": material}


def test_deleting_frees_nothing_and_lasts(lab, source):
    [material] = source.attach(a=1)
    assert "nothing is freed" in lab.says("rm", material)[1]
    assert (source.scan(), source.state()["last_scan"]["left_out"]["count"]) == ({}, 1)
    source.move("a.svs", "b.svs")
    assert (source.scan(), source.keys()) == ({}, {})
    source.write("b.svs", slide(2))
    assert (source.scan(), source.keys()) == ({"changed": 1}, {})
    assert (source.state()["last_scan"]["left_out"]["count"], source.findings()) == (1, {"b.svs": "question"})
    assert source.scan("--restore-deleted") == {"new": 1}


def test_the_outputs_of_namesakes_do_not_replace_each_other(lab, source):
    slides = source.attach(**{"x/a": 1, "y/a": 2})
    source.verified()
    to = ["--to", source.space, "--path={name}/{output}"]
    assert "overwrite each other" in lab.says("run", "ihc", slides[0], "--class=a", "--each-annotation", *to)[1]
    assert "would replace each other" in lab.says("run", "tissue", "--each", *slides, *to)[1]


def test_a_preview_is_not_in_the_table(lab, source):
    [material] = source.attach(a=1)
    source.verified()
    lab.run("run", "tissue", material, "--name=Preview of thresholds", "--follow")
    assert "tissue." not in lab.run("materials", "table", "--space", source.space)


def test_a_batch_does_not_take_over_trashed_outputs(lab, source):
    source.attach(a=1)
    source.verified()
    words = ["run", "tissue", "--space", source.space, "--follow"]
    [run] = lab.get(f"batches/{lab.json(*words)['id']}/runs")["items"]
    lab.run("materials", "trash", run["outputs"][0]["material"])
    assert not lab.json(*words)["runs"].get("earlier")


def test_nothing_outside_the_root_is_read(lab, source):
    lab.write("private/a.svs", slide(9))
    (source.folder / "link.svs").symlink_to(lab.folder / "private/a.svs")
    (source.folder / "linked").symlink_to(lab.folder / "private")
    os.mkfifo(source.folder / "pipe.svs")
    source.write("sub/a.svs", slide(1))
    with lab.without_hashing():
        [material] = source.attach()
        assert source.state()["last_scan"]["left_out"]["count"] == 3
        (source.folder / "sub").rename(lab.folder / "taken-out")
        (source.folder / "sub").symlink_to(lab.folder / "taken-out")
        assert not lab.shows_pixels(material, 1)
    for outside in lab.folder / "private", lab.root / "../private", f"{lab.root}-other":
        assert "not within a root" in lab.says("spaces", "attach", "outside", outside)[1]
    assert "symbolic link" in lab.says("spaces", "attach", "outside", source.folder / "linked")[1]
    lab.run("spaces", "rm", "outside", "--yes")


def test_names_as_people_have_them(lab, source):
    names = ["100%25 #1?.svs", "Cafe\u0301.svs", "Caf\u00e9.svs", os.fsdecode(b"M\xfcller.svs"), "a\nb.svs"]
    for seed, name in enumerate(names):
        source.write(name, slide(seed))
    assert {lab.content(material) for material in source.attach()} == {slide(seed) for seed in range(5)}
    assert {"100%25 #1?.svs", "Müller.svs"} < source.keys().keys() and source.scan() == {}


def test_a_file_that_is_being_written_waits(source):
    source.attach()
    source.write("cut.svs", slide(1)[:9000])
    with open(source.folder / "open.svs", "wb", buffering=0) as file:
        file.write(slide(2))
        assert source.scan() == {"waiting": 2}
    source.write("cut.svs", slide(1))
    eventually(lambda: len(source.keys()) == 2)


@pytest.mark.parametrize("stray", [False, True])
def test_a_missing_share_is_one_alert(lab, source, stray):
    materials = source.attach(a=1, b=2, c=3)
    source.folder.rename(lab.folder / "unmounted")
    source.folder.mkdir()
    if stray:
        source.write("stray.svs", slide(4))
    assert "not mounted" in lab.says("spaces", "scan", source.space)[1]
    assert len(eventually(lambda: source.evidence("failed"))) == 1
    eventually(lambda: lab.material(materials[0])["state"] == "unavailable")
    assert source.state()["totals"]["files"] == 3
    assert source.scan("--accept-missing")["missing"] == 3
    for file in (lab.folder / "unmounted").iterdir():
        file.rename(source.folder / file.name)
    assert source.scan() == {"returned": 3}
    eventually(lambda: lab.shows_pixels(materials[0], 1))


def test_slides_of_several_files_are_what_put_stores(lab, source):
    save(source.folder / "HE", *levels("HE"))
    image = struct.pack("<7I", 0x4E47, 64, 64, 64, 0, 0, 28) + bytes(64 * 64 * 6)
    settings = b"[Uncompressed Virtual Microscope Specimen]\nImageFile=b.ngr\nMapFile=b_map.ngr\n"
    source.write("b.vmu", settings + b"BitsPerPixel=36\nPixelOrder=RGB\n")
    source.write("b.ngr", image)
    source.write("b_map.ngr", image)
    with lab.without_hashing():
        series, _ = source.attach()
        assert lab.get(f"materials/{series}/slide")["width"] == 128
        assert lab.request(f"/v1/materials/{series}/file").status_code == 429
    source.verified()
    lab.run("put", source.folder, "--space", "uploaded")
    uploaded = {key.split("/")[-1]: lab.content(material) for key, material in lab.keys("uploaded").items()}
    eventually(lambda: {key: lab.content(material) for key, material in source.keys().items()} == uploaded)
    source.move("HE", "2026/renamed")
    assert source.scan() == {"moved": 1}
    eventually(lambda: lab.content(series) == uploaded["HE.zip"])


def test_a_hold_and_a_population_give_replicas(lab, source):
    held, raised, alone = source.attach(a=1, b=2, c=3)
    lab.run("materials", "hold", held, "--legal", "Claim 17")
    assert not lab.material(held)["source"]["is_only_copy"]
    lab.run("materials", "population", 2, "--space", source.space, "--filter", "name = b.svs")
    eventually(lambda: lab.material(raised)["population_live"] == 2)
    assert source.state()["totals"]["only_in_source"] == 1
    lab.run("spaces", "detach", source.space)
    assert lab.shows_pixels(held, 1) and lab.shows_pixels(raised, 2) and not lab.shows_pixels(alone, 3)
    assert "needs a replica" in lab.says("materials", "hold", alone, "--legal", "Claim 17")[1]
    moved = shutil.copytree(source.folder, lab.root / "new-share")
    assert source.attach("--node=n-2", location=moved) == [held, raised, alone]
    assert source.state()["readers"] == ["n-2"] and lab.json("run", "tissue", alone, "--follow")["node"] == "n-2"


def test_a_missing_file_is_named_as_the_cause(lab, source):
    gone, rescanned, _ = source.attach(a=1, b=2, c=3)
    source.verified()
    lab.annotate(rescanned)
    source.write("b.svs", slide(4))
    (source.folder / "a.svs").unlink()
    source.scan()
    code, text = lab.says("get", gone)
    assert code == 4 and "missing in the source" in text
    lab.run("materials", "population", 1, gone)
    eventually(lambda: "Put it back" in lab.says("status")[1])
    # The alert does not hide the scan's question.
    eventually(lambda: f"'{source.space}' wait for an answer: b.svs" in lab.says("status")[1])
    source.write("a.svs", slide(1))
    source.scan()
    eventually(lambda: lab.material(gone)["population_live"] == 1)


def test_links_count_what_is_not_yet_verified(lab, source):
    case = lab.json("cases", "add", "lab", "S26-90")["id"]
    lab.write("first.svs", slide(90))
    lab.put("first.svs", "--case", "S26-90")
    link = lab.by("reader", f"POST cases/{case}/consultations", expires_in_s=600).json()["path"].split("#")[1]
    key = requests.post(f"{lab.url}/v1/consultation/unlock", json={"link": link}).json()

    def consulted():
        return requests.post(f"{lab.url}/v1/consultation/case", json=key).json()

    with lab.without_hashing():
        [material] = source.attach(a=1)
        assert "is not yet known to be a slide" in lab.says("shares", "add", source.space, "--hide=label")[1]
        lab.move(material, case)
        assert (len(consulted()["slides"]), consulted()["missing"]) == (1, 1)
    eventually(lambda: len(consulted()["slides"]) == 2)
    shown = consulted()["slides"][0]
    assert not consulted().get("missing")
    eventually(lambda: requests.get(f"{lab.url}/t/{key['key']}/slides/{shown['name']}/-/dzi/8/0_0.jpg").ok)


def test_the_audit_log_has_viewings_and_believes_only_small_previews(lab, source):
    wide = io.BytesIO()
    tifffile.imwrite(wide, picture(4097, 16, 1), tile=(16, 256))
    for name in "bc":
        source.write(f"{name}.tif", wide.getvalue())
    small, native, deep_zoom = source.attach(a=1)

    def entries(material):
        return [it for it in lab.get(f"audit?object={material}")["items"] if it["act"].startswith("view")]

    for material, path, action in [
        (small, f"/tiles/{small}/0", "view_thumbnail"),
        (native, f"/tiles/{native}/0", "view_material"),
        (deep_zoom, f"/dzi/{deep_zoom}_files/13", "view_material"),
    ]:
        lab.request(f"{path}/0_0.jpg?preview=true").raise_for_status()
        [entry] = eventually(functools.partial(entries, material))
        assert (entry["act"], entry["address"]) == (action, "127.0.0.1")


def test_intake_leaves_it_alone_but_a_person_may_move_it(lab):
    source = Source(lab, "scans")
    [material] = source.attach(**{"S26-77": 1})
    source.verified()
    lab.scan("S26-78.svs", "--space", "scans")
    case = lab.filed("S26-78")["case"]
    assert "case" not in lab.material(material)
    lab.move(material, case)
    source.move("S26-77.svs", "other.svs")
    assert (source.scan(), source.keys()) == ({"moved": 1}, {})
    eventually(lambda: lab.shows_pixels(material, 1))
    source.write("other.svs", slide(2))
    assert (source.scan(), source.scan(), source.keys()) == ({"changed": 1}, {}, {})
    lab.run("spaces", "answer", "scans", "same", "other.svs")
    assert source.keys() == {} and lab.material(material)["case"] == case
    eventually(lambda: lab.shows_pixels(lab.material(material)["id"], 2))


@pytest.mark.parametrize("what", ["study", "--all"])
def test_a_second_site_gets_the_bytes(tmp_path, tmp_path_factory, what):
    with Lab(tmp_path, nodes=1) as lab, sites(tmp_path_factory, 1) as [second]:
        source = Source(lab, "study")
        with lab.without_hashing():
            [material] = source.attach(a=1)
            lab.annotate(material)
            assert "1 not yet verified" in lab.replicate(second, what, 6)
        source.verified()
        lab.replicate(second, what)
        source.move("a.svs", "b.svs")
        source.scan()
        lab.replicate(second, what)
        [(key, copy)] = second.keys("study").items()
        assert (key, second.content(copy), Lab.annotations(second, copy)) == ("b.svs", slide(1), {"a"})


def test_a_restored_cluster_catches_up(tmp_path):
    with Lab(tmp_path, nodes=1) as lab:
        source = Source(lab, "study")
        [material] = source.attach(a=1)
        lab.run("cluster", "backup", "mistyped/nightly", check=False)
        lab.run("cluster", "backup", "nightly")
        source.move("a.svs", "b.svs")
        source.write("c.svs", slide(2))
        source.scan()
        held = source.keys()["c.svs"]
        lab.run("materials", "hold", held, "--legal", "Claim 17")
        restore(lab, "nightly")
        eventually(lambda: lab.says("cluster", "recover") and source.keys().get("c.svs"))
        for command in "recover", "review":
            assert "only in a source have lost their changes" in lab.says("cluster", command)[1]
        assert not source.evidence("failed")
        assert "under review" in lab.says("run", "tissue", "--space", "study")[1]
        assert "mistyped" not in str(lab.get("alerts")["evidence"])
        eventually(lambda: lab.says("cluster", "review", "--end")[0] == 0)
        source.scan()
        source.verified()
        assert source.keys() == {"b.svs": material, "c.svs": held} and source.scan() == {}
