"""Commands once reported success on a file, and kept quiet about its coming deletion."""

import pytest
from scanner_room import ScannerRoom, slide
from servers import eventually


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("room")) as room:
        yield room.found()


def test_an_overwritten_file_is_not_called_restored(room):
    room.write("first.txt", b"first")
    room.write("second.txt", b"second")
    first = room.put("first.txt", "--space", "notes", "--path", "a.txt")
    assert room.request(f"/v1/materials/{first}/restore", "POST").ok
    room.put("second.txt", "--space", "notes", "--path", "a.txt")
    refusal = room.request(f"/v1/materials/{first}/restore", "POST")
    assert refusal.status_code == 409
    assert "was overwritten" in refusal.text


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
