"""`put`, `materials import` and `watch` on folders with slides of several files, renames and reused names."""

import shutil
import struct

import pytest
import requests
from scanner_room import ScannerRoom, levels, listed
from slide_writing import save

UNITS = ["2026/HE.zip", "2026/b.vmu.zip", "2026/notes.txt"]


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("room")) as started:
        yield started.found()


@pytest.fixture
def name(room, tmp_path):
    """A space and a folder of this name. The folder has a DICOM series, a VMU with its images, and a text."""
    name = tmp_path.name
    room.add_space(name, outsider="writer")
    save(room.folder / name / "2026/HE", *levels("HE"))
    image = struct.pack("<7I", 0x4E47, 64, 64, 64, 0, 0, 28) + bytes(64 * 64 * 6)
    settings = b"[Uncompressed Virtual Microscope Specimen]\nImageFile=b.ngr\nMapFile=b_map.ngr\n"
    settings += b"BitsPerPixel=36\nPixelOrder=RGB\n"
    for file, content in {"b.ngr": image, "b_map.ngr": image, "b.vmu": settings, "notes.txt": b"notes"}.items():
        room.write(f"{name}/2026/{file}", content)
    return name


def tree(folder):
    files = [path for path in folder.rglob("[!.]*") if path.is_file() and path.suffix != ".info"]
    return {str(path.relative_to(folder)): path.read_bytes() for path in files}


@pytest.mark.parametrize("command", ["put", "materials import", "watch --once --settled 1s"])
def test_each_slide_is_one_material_whose_files_keep_their_paths(room, name, command, tmp_path):
    room.scanner(*command.split(), f"{name}/.", "--space", name)
    assert list(room.keys(name)) == UNITS
    assert "0 stored" in room.scanner("put", f"{name}/.", "--space", name)

    files = tree(room.folder / name)
    s3 = room.s3(name)
    bucket = s3.list_buckets()["Buckets"][0]["Name"]
    link = room.json("shares", "add", name, "--hide=nothing")["url"]
    for path, content in files.items():
        assert room.request(f"/v1/spaces/{name}/files/{path}").content == content
        assert s3.get_object(Bucket=bucket, Key=path, Range="bytes=1-")["Body"].read() == content[1:]
        assert requests.get(link + path).content == content
        with pytest.raises(s3.exceptions.ClientError, match="PreconditionFailed"):
            s3.put_object(Bucket=bucket, Key=path, Body=b"other", IfNoneMatch="*")
    assert listed(s3, bucket, Prefix="2026/HE/") == sorted(path for path in files if "/HE/" in path)

    room.run("spaces", "export", name, tmp_path)
    assert tree(tmp_path) == files
    assert room.json("spaces", "export", name, tmp_path, "--delete")["unchanged"] == len(UNITS)
    room.run("rm", room.keys(name)["2026/HE.zip"])
    room.run("spaces", "export", name, tmp_path, "--delete")
    assert set(tree(tmp_path)) == {path for path in files if "/HE/" not in path}


def test_what_was_stored_in_parts_is_not_stored_again(room, name):
    room.scanner("put", name, "--space", name, "--separate-files")
    assert len(room.keys(name)) == len(tree(room.folder / name))
    for _ in range(2):
        said = room.scanner("put", name, "--space", name)
        assert "0 stored" in said
        assert said.count("separate files") == 2
        [year] = (room.folder / name).iterdir()
        year.rename(f"{year}+")


@pytest.mark.parametrize(
    "old, new, forgets",
    [("/2026", "/done", False), ("/2026", "/done", True), ("/2026/HE", "/2026/PAS", False), ("", "-2", False)],
)
def test_a_renamed_folder_keeps_its_materials(room, name, old, new, forgets):
    room.scanner("put", name, "--space", name)
    before = room.keys(name)
    (room.folder / (name + old)).rename(room.folder / (name + new))
    if forgets:
        shutil.rmtree(room.folder / "state")
    top = (name + new).split("/")[0]
    for _ in range(2):
        assert "0 stored" in room.scanner("put", top, "--space", name)
    assert room.keys(name) == {key.replace(name + old, name + new): material for key, material in before.items()}
    for path, content in tree(room.folder / top).items():
        assert room.request(f"/v1/spaces/{name}/files/{top}/{path}").content == content


def test_equal_bytes_alone_are_no_rename(room, name):
    room.scanner("put", name, "--space", name)
    before = room.keys(name)
    shutil.copytree(room.folder / name / "2026", room.folder / name / "copy")
    assert "3 stored" in room.scanner("put", name, "--space", name)
    shutil.rmtree(room.folder / name)
    room.write(f"{name}/2027/notes.txt", b"notes")
    assert "1 stored" in room.scanner("put", name, "--space", name)
    room.add_space(name, outsider="dropper")
    (room.folder / name / "2027").rename(room.folder / name / "2028")
    assert "1 stored" in room.scanner("put", name, "--space", name)
    assert before.items() <= room.keys(name).items()


def test_a_derived_key_overwrites_nothing(room, name):
    for content in [b"first", b"other", b"other", b"first"]:
        room.write("scan.svs", content)
        room.scanner("put", "scan.svs", "--space", name)
    assert [room.content(material) for material in room.keys(name).values()] == [b"first", b"other"]
    room.write(f"{name}/2026/HE.zip", b"as downloaded")
    assert "4 stored" in room.scanner("put", name, "--space", name)


def test_watch_needs_no_write_and_never_sends_a_deleted_file_again(room, name):
    # Not even root can write through this link.
    (room.folder / name / ".microtome-taken").symlink_to("missing/record")
    assert "cannot be written" in room.watch(name, name)
    room.run("rm", *room.keys(name).values())
    room.write(f"{name}/2026/notes.txt", b"notes")
    room.watch(name, name)
    assert room.keys(name) == {}


def test_a_zip_that_appears_beside_a_slide_does_not_overwrite_it(room, name):
    room.scanner("put", f"{name}/.", "--space", name)
    slide_id = room.keys(name)["2026/HE.zip"]
    room.write(f"{name}/2026/HE.zip", b"one")
    assert "1 stored" in room.scanner("put", f"{name}/.", "--space", name)
    assert room.keys(name)["2026/HE.slide.zip"] == slide_id

    room.write(f"{name}/2026/HE.zip", b"another")
    printed = room.scanner("put", f"{name}/.", "--space", name, "--expires-in", "1d")
    assert "overwritten other bytes under their key: 1" in printed
    assert "keep their expiry" in printed


def test_watch_follows_swapped_names_and_leaves_the_trash_alone(room):
    room.add_space("swap", outsider="writer")
    for file in "ab":
        room.write(f"swap/{file}", file.encode())
    room.watch("swap", "swap")
    before = room.keys("swap")
    for old, new in ["at", "ba", "tb"]:
        (room.folder / "swap" / old).rename(room.folder / "swap" / new)
    room.watch("swap", "swap")
    assert {key[0]: material for key, material in room.keys("swap").items()} == {"a": before["b"], "b": before["a"]}

    room.run("materials", "trash", before["b"])
    room.write("swap/a", b"b, and more")
    assert "replaces" not in room.watch("swap", "swap")
    room.run("materials", "undo", before["b"])
    assert room.content(before["b"]) == b"b"
