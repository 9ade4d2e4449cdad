"""Commands once reported success on a file, and kept quiet about its coming deletion."""

import pytest
from scanner_room import ScannerRoom, slide
from servers import eventually


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("room")) as room:
        yield room.found()


def test_an_overwritten_file_returns_beside_the_newer_one(room):
    room.write("first.txt", b"first")
    room.write("second.txt", b"second")
    first = room.put("first.txt", "--space", "notes", "--path", "a.txt")
    assert room.request(f"/v1/materials/{first}/restore", "POST").ok
    second = room.put("second.txt", "--space", "notes", "--path", "a.txt")
    assert "another file has the path" in room.says("materials", "undo", first)[1]
    assert (room.content(first), room.keys("notes")["a.txt"]) == (b"first", second)


def test_a_second_deletion_changes_nothing_and_undo_names_what_it_cannot_bring_back(room):
    for name in "abc":
        room.write(f"twice-{name}", name.encode())
    files = [room.put(f"twice-{name}") for name in "abc"]
    room.run("materials", "trash", *files)
    room.says("rm", files[0])
    room.run("rm", files[2], "--for-good")
    status, printed = room.says("materials", "untrash", *files)
    assert (status, "restored 2 files" in printed, files[2] in printed) == (4, True, True), printed
    assert room.content(files[0]) == b"a"


def test_undo_names_an_empty_case(room):
    room.run("cases", "add", "lab", "S26-3")
    room.run("cases", "rm", "S26-3")
    [deletion] = [it["id"] for it in room.json("materials", "deletions") if "case" in it]
    assert "restored the case S26-3" in room.run("materials", "undo", deletion)


def test_a_move_tells_the_deletion_date_that_the_file_keeps(room):
    room.write("brief.txt", b"brief")
    room.run("cases", "add", "lab", "S26-1")
    file = room.put("brief.txt", "--expires-in", "30d")
    day = room.get(f"materials/{file}")["expires_at"][:10]
    assert f"it expires at {day}" in room.run("materials", "mv", file, "--case", "S26-1")


def result_of(room, file):
    run = room.json("run", "tissue", file)["id"]
    outputs = eventually(lambda: room.get(f"runs/{run}")["outputs"])
    return room.get(f"materials/{outputs[0]['material']}")


def test_a_result_expires_only_with_its_slide(room):
    room.write("brief.svs", slide("brief"))
    file = room.put("brief.svs", "--expires-in", "1d", "--idle", "1d")
    result = result_of(room, file)
    assert not result.keys() & {"expires_at", "idle_s"}
    room.request(f"/v1/materials/{file}", "PATCH", json={"expires_in_s": 1}).raise_for_status()
    eventually(lambda: room.request(f"/v1/materials/{result['id']}").status_code in (404, 410))


def test_put_gives_a_stored_file_the_expiry_that_it_announces(room):
    room.write("again.txt", b"again")
    file = room.put("again.txt", "--space", "notes")
    assert room.put("again.txt", "--space", "notes", "--expires-in", "1d") == file
    assert "expires_at" in room.get(f"materials/{file}")


def test_a_folder_is_stored_once_in_a_case_with_an_expiry(room):
    room.write("letters/letter.txt", b"letter")
    room.run("cases", "add", "lab", "S26-2", "--expires-in", "30d")
    for _ in range(2):
        room.run("put", "letters", "--case", "S26-2")
    assert [file["name"] for file in room.get("materials")["items"]].count("letter.txt") == 1


def test_a_result_has_the_name_that_its_slide_has_just_got(room):
    room.write("before.svs", slide("renamed"))
    file = room.put("before.svs")
    room.run("materials", "rename", file, "after.svs")
    assert result_of(room, file)["name"].startswith("after")


def test_a_dry_run_does_not_promise_to_delete_a_held_file(room):
    room.write("evidence.txt", b"evidence")
    file = room.put("evidence.txt")
    assert "would delete" in room.run("rm", file, "--dry-run")
    room.run("materials", "hold", file, "--legal", "dispute")
    with pytest.raises(AssertionError, match="on hold"):
        room.run("rm", file, "--dry-run")
