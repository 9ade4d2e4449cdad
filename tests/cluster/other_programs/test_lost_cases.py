"""Cases return from the nodes and from archives, with or without an older backup."""

import json

import pytest
from scanner_room import ScannerRoom, slide
from servers import eventually
from test_identities import restore


def add_case(room, number):
    case = room.json("cases", "add", "lab", number)["id"]
    room.write(f"{case}.svs", slide(number))
    return room.put(f"{case}.svs", "--case", case)


def worklist(room):
    found = {}
    for case in room.get("search/cases")["items"]:
        case |= case.pop("case", {})
        files = {file["id"] for file in room.get(f"cases/{case['id']}/materials")["items"]}
        if files:
            team = room.get(f"teams/{case['team']}")
            found[case["name"]] = [case["id"], team["name"], team["identity"], case["state"], case["priority"], files]
    return found


def description_in_archive(room, material):
    return "".join(path.read_text() for path in room.folder.glob(f"cold/**/{material}/*.json"))


def recover(room, files, *flags):
    def is_done():
        room.run("cluster", "recover", *flags, check=False)
        return all(room.request(f"/v1/materials/{file}").ok for file in files)

    eventually(is_done)


@pytest.mark.parametrize("has_backup", [True, False])
def test_cases_return_with_number_team_state_and_files(tmp_path, has_backup):
    with ScannerRoom(tmp_path) as room:
        old = add_case(room.found(), "S26-1")
        moved = add_case(room, "S26-2")
        room.run("cluster", "backup", "nightly")
        new = add_case(room, "S26-3")
        archived = add_case(room, "S26-4")
        room.run("materials", "archive", archived)
        eventually(lambda: not room.get(f"materials/{archived}")["replicas"])
        room.run("materials", "mv", moved, "--case", "S26-3")
        room.request("/v1/cases/case-2", "PATCH", json={"name": "S26-100"}).raise_for_status()
        for number in ["S26-100", "S26-3", "S26-4"]:
            room.run("cases", "assign", number, "senior", "--priority", "urgent")
            room.run("cases", "mark", number, "--state", "closed")
        room.wait_until_idle()
        eventually(lambda: all(text in description_in_archive(room, archived) for text in ["closed", "urgent"]))
        before = worklist(room)

        cluster = json.loads((tmp_path / "0/node.json").read_text())["cluster"]
        restore(room, *(["nightly"] if has_backup else ["--cluster", cluster]))
        recover(room, [old, moved, new])
        recover(room, [archived], "--archive", "cold")
        room.wait_until_idle()
        assert all(it.get("content") for it in room.named("case") if it["id"] != archived)
        eventually(lambda: worklist(room) == before)
        assert "microtome" not in str([file.get("metadata") for file in room.named("case")])


def test_a_number_that_was_opened_again_after_the_restore_is_one_case(tmp_path):
    with ScannerRoom(tmp_path) as room:
        room.found().run("cluster", "backup", "nightly")
        lost = add_case(room, "S26-1")
        restore(room, "nightly")
        again = add_case(room, "s26-1")
        recover(room, [lost])
        assert [case[-1] for case in worklist(room).values()] == [{lost, again}]


def test_a_result_without_its_run_is_only_for_administrators(tmp_path):
    """It once became an ordinary file of its case, whoever could read its other inputs."""
    with ScannerRoom(tmp_path) as room:
        material = add_case(room.found(), "S26-1")
        room.run("cluster", "backup", "nightly")
        result = room.json("run", "tissue", material, "--follow")["outputs"][0]["material"]
        restore(room, "nightly")
        recover(room, [result])
        room.run("users", "add", "script", "--service")
        room.run("teams", "add-member", "lab", "script")
        token = room.run("users", "token", "script", "--label", "test")
        assert room.request(f"/v1/materials/{material}", token=token).ok
        assert room.request(f"/v1/materials/{result}/file", token=token).status_code in (403, 404)
