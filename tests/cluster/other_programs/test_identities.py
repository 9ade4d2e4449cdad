"""Identities outlast renames, a second site and the loss of the cluster state."""

import json
import shutil

import pytest
from scanner_room import ScannerRoom, levels, slide
from servers import eventually
from test_arrivals import annotate, points
from test_dicom_in import commit, send


def identities(room):
    return {kind: {it["identity"] for it in room.get(kind)["items"]} for kind in ["materials", "cases", "teams"]}


def restore(room, *source):
    room.kill("coordinator")
    shutil.rmtree(room.folder / "coordinator")
    room.run("cluster", "restore", *source, "--id", 1, "--data-dir", "coordinator")
    room.start("coordinator", "coordinators", "serve", "--id", "1")
    room.renew_token()
    room.give_key(0)


def recovered(room):
    room.run("cluster", "recover", check=False)
    return room.request("/v1/materials").json().get("items")


def test_an_identity_outlasts_a_rename_a_copy_and_a_recovery(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("main")) as main, ScannerRoom(tmp_path_factory.mktemp("annex")) as annex:
        main.found().write("a.svs", slide(1))
        material = main.put("a.svs")
        first = identities(main)
        own = identities(annex.found())
        assert first["cases"].isdisjoint(own["cases"])
        assert first["teams"].isdisjoint(own["teams"])

        main.move(material, "case-1")
        for thing in [f"materials/{material}", "cases/case-1", "teams/t-1"]:
            main.request(f"/v1/{thing}", "PATCH", json={"name": "renamed"}).raise_for_status()
        assert identities(main) == first

        main.run(
            "cluster", "replicate", "--team", "t-1", "--to", annex.url, "--to-team", "lab", "--to-token", annex.token
        )
        assert identities(annex)["materials"] == first["materials"]
        assert identities(annex)["cases"] == first["cases"] | own["cases"]

        for room in main, annex:
            restore(room, "--cluster", json.loads((room.folder / "0/node.json").read_text())["cluster"])
            files = eventually(lambda room=room: recovered(room))
            assert {it["identity"] for it in files} == first["materials"]


@pytest.mark.parametrize("scope", ["study", "--team lab --to-team lab"])
def test_a_copy_is_renamed_and_completed_like_its_original(tmp_path_factory, scope):
    with ScannerRoom(tmp_path_factory.mktemp("main")) as main, ScannerRoom(tmp_path_factory.mktemp("annex")) as annex:

        def send_and_replicate(case):
            main.watch("in", "study")
            eventually(lambda: len(main.named("a.svs")) == 1)
            if "--team" in scope:
                main.move(main.named("a.svs")[0]["id"], case)
            return main.json("cluster", "replicate", *scope.split(), "--to", annex.url, "--to-token", annex.token)

        annex.found()
        main.found().add_space("study", outsider="writer")
        main.run("cases", "add", "lab", "S26-13")
        main.write("in/old/a.svs", slide(1))
        send_and_replicate("case-1")
        annotate(annex, annex.named("a.svs")[0]["id"])
        (main.folder / "in/old").rename(main.folder / "in/new")
        assert send_and_replicate("case-1")["copied"] == 0
        main.write("in/new/a.svs", slide(1) + b"more")
        assert send_and_replicate("case-2")["gone"] == 0

        (copy,) = annex.named("a.svs")
        assert annex.content(copy["id"]) == slide(1) + b"more"
        assert points(annex, copy["id"]) == [[10, 20]]
        if "--team" not in scope:
            annex.move(copy["id"], "case-1")
        last = send_and_replicate("case-2")
        assert (last["copied"], last["moved"], last["gone"]) == (0, 0, 0)


def test_a_slide_that_was_completed_after_the_backup_gets_its_annotations_again(tmp_path):
    with ScannerRoom(tmp_path) as room:
        coarsest, *finer = reversed(levels("S26-00001_A1"))
        send(room.found(), coarsest)
        annotate(room, room.filed("S26")["id"])
        room.run("cluster", "backup", "early.backup")
        for level in finer:
            send(room, level)
            assert commit(room, level.SOPInstanceUID) == [0]
        whole = room.filed("S26")["id"]
        room.wait_until_idle()

        restore(room, "early.backup")
        eventually(lambda: whole in str(recovered(room)))
        assert points(room, whole) == [[40, 80]]


def test_a_slide_is_at_each_site_once_and_where_the_last_person_put_it(tmp_path_factory):
    with ScannerRoom(tmp_path_factory.mktemp("main")) as main, ScannerRoom(tmp_path_factory.mktemp("annex")) as annex:

        def replicate(source, target, words):
            return source.json("cluster", "replicate", *words.split(), "--to", target.url, "--to-token", target.token)

        def case_of(room, name):
            (only,) = room.named(name)
            assert room.content(only["id"]) == slide(name)
            return room.get(f"cases/{only['case']}")["name"]

        team = "--team lab --to-team lab"
        annex.found()
        main.found().run("cases", "add", "lab", "S26-13")
        main.run("cases", "add", "lab", "S26-14")
        for name in "ab":
            main.write(f"{name}.svs", slide(name))
            main.put(f"{name}.svs", "--space", "study")
        replicate(main, annex, "study")
        original = main.keys("study")["a.svs"]
        copies = annex.keys("study")
        main.move(original, "case-2")
        assert replicate(main, annex, "study --delete")["deleted"] == 1
        assert replicate(main, annex, team)["copied"] == 0
        assert case_of(annex, "a") == "S26-13"

        annex.move(copies["a.svs"], "case-1")
        assert replicate(main, annex, team)["placed_differently"] == 1
        assert case_of(annex, "a") == "S26-12"
        main.move(original, "case-3")
        assert replicate(main, annex, team)["moved"] == 1
        assert case_of(annex, "a") == "S26-14"

        annex.move(copies["b.svs"], annex.named("a")[0]["case"])
        main.lose_replicas()
        assert replicate(annex, main, f"{team} --overwrite")["copied"] == 2
        assert [case_of(main, name) for name in "ab"] == ["S26-14"] * 2
