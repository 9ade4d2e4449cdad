"""Seeded slips by every protocol, with a restore and a standby. The rules' cases are tested in the core."""

import os
import random

import pytest
import requests
from scanner_room import slide
from servers import eventually
from test_arrivals import points
from test_identities import restore
from two_sites import Site

SEEDS = [int(seed) for seed in os.environ.get("SLIP_SEEDS", "1").split(",")]
KEYS = ["scans/1.svs", "scans/2.svs"]


class Desk(Site):
    """The user "senior" has two annotated slides in the space "study", and one in a case."""

    def found(self):
        super().found()
        self.add_space("study", senior="writer", reader="writer")
        self.slides = [self.annotated(key, "--space", "study", "--path", key) for key in KEYS]
        self.slides.append(self.annotated("S26-12_A1.svs", "--case", "S26-12"))
        self.run("cases", "notes", "S26-12", "--add", "The margin is free.")
        return self

    def annotated(self, name, *flags):
        self.write(name, slide(name))
        material = self.put(name, *flags, "--attribute", "pid=00123", "--token", self.tokens["senior"])
        self.draw("senior", material, 7)
        return material

    def work(self):
        slides = [
            (self.content(id), points(self, id), self.get(f"materials/{id}")["metadata"]["pid"]) for id in self.slides
        ]
        return slides, self.notes("S26-12")

    def readers(self):
        return {(user, id) for user in self.tokens for id in self.slides if self.by(user, f"GET materials/{id}").ok}

    def undo_all(self):
        for deletion in self.json("materials", "deletions"):
            self.run("materials", "undo", deletion["id"])

    def key_of(self, material):
        return self.get(f"materials/{material}")["key"]


def wrong_id(desk):
    assert "materials undo" in desk.says("rm", *desk.slides)[1]
    assert desk.files("study") == []
    assert desk.request(f"/v1/materials/{desk.slides[0]}").status_code == 404
    desk.request(f"/v1/materials/{desk.slides[0]}", "DELETE")
    assert not desk.by("senior", f"GET materials/{desk.slides[0]}/file").ok


def wrong_filter(desk):
    assert "materials undo" in desk.says("rm", "--filter", "pid = 00123", "--everywhere")[1]
    assert [deletion["files"] for deletion in desk.json("materials", "deletions")] == [3]


def wrong_case(desk):
    desk.run("cases", "rm", "S26-12")
    eventually(lambda: desk.json("materials", "deletions")[0]["files"] == 1)


def wrong_key(desk):
    desk.request(f"/v1/spaces/study/files/{desk.key_of(desk.slides[0])}", "DELETE").raise_for_status()


def wrong_mirror(desk):
    keys = [{"Key": desk.key_of(id)} for id in desk.slides[:2]]
    assert len(desk.s3("study", "senior").delete_objects(Bucket="study", Delete={"Objects": keys})["Deleted"]) == 2


def reused_name(desk):
    desk.write(f"other/{desk.key_of(desk.slides[1])}", slide("another patient"))
    printed = desk.says("put", "other/scans", "--space", "study", "--token", desk.tokens["reader"])[1]
    assert "materials undo" in printed, printed
    desk.undo_all()
    desk.run("rm", desk.keys("study")[KEYS[1]], "--for-good")


def empty_value(desk):
    status, printed = desk.says("rm", "--filter", 'stain = "" or pid = " "')
    assert (status != 0, "a value is empty" in printed) == (True, True), printed


def other_letter_case(desk):
    token = desk.run("cluster", "token", "--role", "uploader", "--space", "study")
    assert desk.says("put", KEYS[0], "--space", "Study", "--token", token)[0] != 0
    assert [space["name"] for space in desk.get("spaces")["items"]] == ["scans", "study"]


def stale_form(desk):
    desk.run("spaces", "set", "study", "--visibility", "public")
    seen = desk.request("/v1/spaces/study").headers["ETag"]
    desk.run("spaces", "set", "study", "--visibility", "private")
    form = {"visibility": "public", "quota_bytes": 10**9}
    headers = {"Authorization": f"Bearer {desk.token}", "If-Match": seen}
    assert requests.patch(f"{desk.url}/v1/spaces/study", json=form, headers=headers).status_code == 412


SLIPS = [wrong_id, wrong_filter, wrong_case, wrong_key, wrong_mirror]
SLIPS += [reused_name, empty_value, other_letter_case, stale_form]


@pytest.mark.parametrize("seed", SEEDS)
def test_one_slip_loses_nothing_and_opens_nothing(tmp_path, seed):
    with Desk(tmp_path) as desk:
        work = desk.found().work()
        readers = desk.readers()
        for slip in random.Random(seed).sample(SLIPS, len(SLIPS)):
            slip(desk)
            assert desk.readers() <= readers, slip
            assert len(desk.json("materials", "deletions")) <= 1, slip
            desk.undo_all()
            assert (desk.work(), desk.readers()) == (work, readers), slip

        again = ["put", KEYS[0], "--space", "study", "--path", KEYS[0], "--once", "--attribute", "pid=00124"]
        assert "nothing was sent" in desk.says(*again)[1]
        assert desk.get(f"materials/{desk.slides[0]}")["metadata"]["pid"] == "00124"


def assert_held(desk, *materials):
    for command in [("rm", id, "--for-good") for id in materials] + [("cases", "rm", "S26-12")]:
        assert "legal hold (Claim 17)" in desk.says(*command)[1], command


def test_holds_and_the_trash_outlast_a_restore_and_a_take_over(tmp_path_factory):
    with Desk(tmp_path_factory.mktemp("first")) as first, Desk(tmp_path_factory.mktemp("second")) as second:
        work = first.found().work()
        first.run("rm", first.slides[0])
        first.run("cluster", "backup", "nightly")
        first.run("materials", "hold", "--case", "S26-12", "--legal", "Claim 17")
        eventually(
            lambda: any(b"Claim 17" in file.read_bytes() for file in (first.folder / "0").rglob("*") if file.is_file())
        )

        restore(first, "nightly")
        eventually(lambda: first.json("materials", "holds")["places"])
        eventually(lambda: first.says("cluster", "review", "--end")[0] == 0)
        first.undo_all()
        assert first.work() == work
        assert_held(first, first.slides[2])

        first.replicate(second)
        first.run("rm", first.slides[1])
        first.replicate(second)
        first.undo_all()
        first.replicate(second)
        second.run("cluster", "take-over")
        second.slides = first.slides
        assert second.work() == work
        assert_held(second, first.slides[2], second.scan("late.svs", "--case", "S26-12"))


def test_erasing_reaches_the_trash_and_no_neighbour(tmp_path):
    with Desk(tmp_path) as desk:
        desk.found()
        for name, key in [("first", "P1/a.svs"), ("second", "P1/a.svs"), ("other", "P10/a.svs")]:
            desk.scan(name, "--space", "study", "--path", key)
        erase = ["rm", "--space", "study", "--for-good", "--yes", "--prefix"]
        desk.run("rm", "--space", "study", "--prefix", "P1")
        assert len(desk.run(*erase, "P1/").splitlines()) == 2
        assert (desk.json("materials", "deletions"), list(desk.keys("study"))) == ([], ["P10/a.svs", *KEYS])
        assert desk.says("rm", "--space", "study")[0] == 2

        for reason in ["Claim 20", "Board"]:
            desk.run("materials", "hold", desk.slides[0], "--legal", reason)
        desk.run("materials", "release", desk.slides[0], "--legal", "Board")
        assert desk.get(f"materials/{desk.slides[0]}")["legal_hold"] == "Claim 20"

        desk.run("cases", "rm", "S26-12")
        for command in ["find --trashed S26-12", "cases find s26-12", "materials hold --case S26-12 --legal Claim"]:
            assert "materials undo deletion-" in desk.says(*command.split())[1], command


def test_many_files_are_one_deletion_and_each_has_its_own_fate(tmp_path):
    def texts():
        files = desk.get("spaces/study/files?limit=1000")["items"]
        return [file["material"] for file in files if file["key"].endswith(".txt")]

    with Desk(tmp_path) as desk:
        desk.found()
        for number in range(300):
            desk.write(f"many/{number:03}.txt", b"%d" % number)
        desk.run("put", "many", "--space", "study")
        ids = texts()
        desk.run("materials", "hold", ids[0], "--legal", "Claim 17")
        refused = desk.by("outsider", "POST deletions", materials=ids[:2]).json()
        assert [fate["problem"]["code"] for fate in refused] == ["forbidden"] * 2
        assert desk.request("/v1/deletions", "POST", json={"materials": ids * 4}).status_code == 400

        status, printed = desk.says("rm", "--space", "study", "--filter", "path contains .txt")
        assert (status, printed.count("deleted m-")) == (6, 299), printed
        assert "legal hold (Claim 17)" in printed and "299 of 300 deleted" in printed
        assert [deletion["files"] for deletion in desk.json("materials", "deletions")] == [299]
        entries = desk.get("audit?limit=1000")["items"]
        assert sorted(entry["object"] for entry in entries if entry["act"] == "delete_material") == sorted(ids[1:])
        desk.undo_all()
        assert texts() == ids
