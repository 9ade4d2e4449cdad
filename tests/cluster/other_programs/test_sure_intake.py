"""A slide is filed only if all that it says agrees, and an information system can say what will come."""

import io
import itertools
import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import requests
import tifffile
from scanner_room import ScannerRoom, levels
from servers import eventually
from slide_writing import instance, picture
from test_dicom_in import send
from test_identities import recovered, restore
from test_intake import RULE, Laboratory, label, svs

WAITING = "Needs a case"
MARKS = itertools.count()


class Room(ScannerRoom, Laboratory):
    def scan(self, name, barcode="", *flags, user="senior"):
        return self.send(
            name, svs(properties=f"|MPP = 0.5|Mark = {next(MARKS)}|Barcode = {barcode}"), *flags, user=user
        )

    def receive(self, container, **attributes):
        series = levels(container)
        series[0].update(attributes)
        send(self, series[0])
        return self.intake(self.filed(container)["id"]) | {"level": series[0]}

    def announce(self, accession, *slides, user="senior", **more):
        listed = [dict(zip(["barcode", "part", "block", "stain"], slide.split(), strict=False)) for slide in slides]
        return self.by(user, "POST teams/t-1/intake/announcements", accession=accession, slides=listed, **more)

    def missing(self, number):
        return [slide["barcode"] for slide in self.json("cases", "show", number).get("missing_slides", [])]


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    with Room(tmp_path_factory.mktemp("room")) as started:
        yield started.found()


@pytest.mark.parametrize("announced, number", [("S-26-00080", "S26-00080"), ("S2600081", "s26_00081")])
def test_spellings_are_one_number_everywhere(room, announced, number):
    room.run("cases", "add", "lab", announced)
    assert room.by("senior", "POST cases", team="t-1", name=number).status_code == 409
    slide = room.scan(f"{number}_A1_HE.svs")
    assert (slide["case"], slide["mismatch"]) == (announced, False)
    assert room.json("cases", "show", number)["name"] == announced
    assert room.get(f"lookup?accession={number}")[0]["slides"] == [slide["id"]]
    assert [room.get(f"search/cases?q={it}")["total"] for it in (announced, number)] == [1, 1]


def test_the_folder_and_every_barcode_are_heard(room):
    for name in ["1.svs", "S26-00011_A1.svs"]:
        room.write(f"day/S26-00010/{name}", svs())
    room.scanner("put", "day", "--space", "scans")
    assert room.intake(room.filed("1.svs")["id"])["case"] == "S26-00010"
    assert (
        room.intake(room.filed("S26-00011")["id"])["doubt"]
        == "its name gives S26-00011, but its folder gives S26-00010"
    )
    ventana = io.BytesIO()
    scan = b'<iScan Magnification="20" ScanRes="0.5" Barcode1D="S26-00012" Barcode2D="S26-00014"/>'
    with tifffile.TiffWriter(ventana) as tiff:
        tiff.write(picture(8, 8), description="Label_Image", metadata=None, extratags=[(700, 1, len(scan), scan)])
        tiff.write(picture(64, 64), tile=(64, 64), description="level=0 mag=20", metadata=None)
    assert "S26-00014" in room.send("S26-00012_A2.bif", ventana.getvalue())["doubt"]


def test_a_case_has_one_patient_and_a_late_label_is_compared(room):
    first = room.receive("S26-00020_A1")
    other = room.receive("S26-00020_A2", PatientID="2")
    assert (first["case"], other["case"]) == ("S26-00020", WAITING)
    room.by("senior", "POST teams/t-1/intake/filings", material=other["id"], accession="S26-00020").raise_for_status()
    assert [room.intake(it["id"])["mismatch"] for it in (first, other)] == [False, True]
    same = {
        name: first["level"].get(name)
        for name in ["StudyInstanceUID", "SeriesInstanceUID", "PatientID", "ContainerIdentifier"]
    }
    send(room, instance(np.array(label("S26-00021").crop((0, 0, 512, 512))), tile=512, kind="LABEL", **same))
    eventually(lambda: room.get(f"materials/{first['id']}/intake").get("doubt") == "its label gives S26-00021")


def test_an_earlier_id_can_be_read_at_the_moment_of_a_completion(room):
    series = levels("S26-00029_A1")
    send(room, series[0])
    first = room.filed("S26-00029_A1")["id"]

    def read_until_completed():
        deadline = time.monotonic() + 120
        while room.get(f"materials/{first}")["id"] == first:
            assert time.monotonic() < deadline
            for _ in range(10):
                room.get(f"materials/{first}/intake")

    with ThreadPoolExecutor(8) as pool:
        readers = [pool.submit(read_until_completed) for _ in range(8)]
        send(room, series[1])
        for reader in readers:
            reader.result()


def test_a_patient_is_told_by_sign_and_issuer_also_in_the_trash(room):
    first = room.receive("S26-00025_A1", PatientID="010101-123A", IssuerOfPatientID="North")
    room.run("materials", "trash", first["id"])
    assert room.receive("S26-00025_A2", PatientID="010101+123A")["case"] == WAITING
    assert room.receive("S26-00025_A3", PatientID="010101-123A", IssuerOfPatientID="South")["case"] == WAITING


def test_a_rule_is_told_which_sources_and_characters_count(room):
    ordered = room.receive("S26-00030_A1", AccessionNumber="ORDER-4711")
    packed = room.scan("packed.svs", "S26000310102")
    assert ordered["case"] == packed["case"] == WAITING
    changes = ["--ignore", "accession", "--barcode", "S26012340101", "--accession", "S26-01234"]
    rule = room.json("cases", "intake", "lab", *changes, "--file")["rule"]
    assert [room.intake(it["id"])["case"] for it in (ordered, packed)] == ["S26-00030", "S26-00031"]
    released = {field: rule[field] for field in ["examples", "from_members", "spaces", "notify"]}
    room.request("/v1/teams/t-1/intake", "PUT", json=released).raise_for_status()
    assert room.get("teams/t-1/intake") == rule


def test_a_slide_in_doubt_is_left_out_of_a_consultation_and_a_link(room):
    room.scan("S26-00050_A1.svs")
    room.scan("S26-00050_A2.svs", "S26-00051", "--case", "S26-00050")
    link = room.run("cases", "consult", "S26-00050").split("#")[1]
    key = requests.post(f"{room.url}/v1/consultation/unlock", json={"link": link}).json()
    shown = requests.post(f"{room.url}/v1/consultation/case", json=key)
    assert (len(shown.json()["slides"]), shown.json()["left_out"]) == (1, 1)
    assert "S26" not in shown.text
    url = room.json("shares", "add", room.json("cases", "show", "S26-00050")["id"], "--hide=nothing")["url"]
    assert "_A2" not in requests.get(url).text
    assert [requests.get(f"{url}S26-00050_A{block}.svs").status_code for block in (1, 2)] == [200, 404]


def test_announced_barcodes_file_their_slides_and_complete_the_case(room):
    early = room.scan("early.svs", "7001")
    assert early["case"] == WAITING
    room.run("materials", "hold", "--legal", "Claim", early["id"])
    slides = ["7001 A 1 HE", "7002 A 1 PAS", "7003 B 1 H&E"]
    assert room.announce("S26-00060", *slides, user="outsider").status_code == 404
    case = room.announce("S26-00060", *slides).json()["case"]
    room.run("cases", "assign", case, "reader")
    assert room.intake(early["id"])["case"] == "S26-00060"
    assert room.announce("s2600060", *slides).json()["arrived"] == [early["id"]]
    assert room.announce("S26-00061", "7009", "7002").status_code == 409
    assert room.get("lookup?accession=S26-00061") == []
    assert room.scan("7002.svs")["case"] == room.scan("S26-00062_A1.svs", "7002")["case"] == WAITING
    assert room.scan("again.svs", "7001")["rescan_of"] == early["id"]
    room.scan("S26-00060_C1_HE.svs")
    room.scan("S26-00060_A1_PAS-D.svs")
    room.scan("S26-00060_B1_HE.svs")
    assert (room.missing(case), room.notices("reader")) == (["7002"], [])
    last = room.scan("last.svs", "7002")
    assert room.notices("reader") == ["The case is complete: 3 of 3 slides have arrived."]
    room.run("materials", "trash", last["id"])
    assert room.missing(case) == ["7002"]
    room.announce("S26-00060", *slides[1:]).raise_for_status()
    room.announce("S26-00061", "7001").raise_for_status()
    assert room.intake(early["id"])["mismatch"]
    assert "announce_slides" in room.run("cluster", "audit", "--case", case, "--json")


def test_the_rule_of_a_members_other_team_can_contradict(room):
    room.run("teams", "add", "cytology", "--administrator", "reader")
    room.run("cases", "intake", "cytology", "--example", "26001234_A1.svs", "--accession", "26001234")
    assert room.scan("26000007_A1.svs", user="reader")["case"] == "26000007"
    assert "several teams" in room.scan("26000008_A1.svs", "S26-0008", user="reader")["doubt"]


def test_the_second_site_has_the_announcements_and_their_marks(room, tmp_path):
    with Room(tmp_path) as annex:
        annex.found()
        for own, other in [("8001", "8002"), ("8002", "8001")]:
            room.announce("S26-00071")
            room.announce("S26-00070", own).raise_for_status()
            room.announce("S26-00071", other).raise_for_status()
            room.scan(f"copied{own}.svs", own)
            room.run(
                "cluster",
                "replicate",
                "--team",
                "lab",
                "--to-team",
                "lab",
                "--to",
                annex.url,
                "--to-token",
                annex.token,
            )
        assert [annex.intake(annex.filed(f"copied{it}")["id"])["mismatch"] for it in (8001, 8002)] == [True, False]
        assert annex.missing("S26-00071") == ["8001"]


def test_file_takes_what_the_rule_would_also_after_a_restore(tmp_path):
    with Room(tmp_path) as room:
        room.found().run("cluster", "backup", "early.backup")
        room.run("cases", "intake", "lab", "--clear")
        private = room.scan("S26-00001_own.svs", user="outsider")
        sent = [room.scan(name, "", "--space", "scans") for name in ["S26-00001.svs", "S26-00002.svs", "x.svs"]]
        room.by("senior", "POST teams/t-1/intake/filings", material=sent[1]["id"], accession=WAITING).raise_for_status()
        assert "_own" not in room.run("cases", "intake", "lab", *RULE, "--space", "scans", "--file")
        assert [room.intake(it["id"])["case"] for it in [private, *sent]] == [None, "S26-00001", WAITING, WAITING]

        restore(room, "early.backup")
        eventually(lambda: len(recovered(room) or []) == 4)
        assert [room.intake(it["id"])["case"] for it in sent] == ["S26-00001", WAITING, WAITING]
        room.run("cases", "intake", "lab", "--file")
        assert [room.intake(it["id"])["case"] for it in sent] == ["S26-00001", WAITING, WAITING]


def test_file_says_that_it_leaves_out_the_own_files_of_other_members(tmp_path):
    """It only said "done"."""
    with Room(tmp_path) as room:
        room.found().run("cases", "intake", "lab", "--clear")
        room.request("/v1/teams/t-1/members/outsider", "PUT", json={"role": "member"}).raise_for_status()
        private = room.scan("S26-00001_private.svs")["id"]
        eventually(lambda: "_private" in room.run("cases", "intake", "lab", *RULE))
        printed = room.scanner("cases", "intake", "lab", "--file")
        assert room.intake(private)["case"] is None
        room.run("cases", "intake", "lab", "--file", "--token", room.tokens["senior"])
        assert room.intake(private)["case"] == "S26-00001"
        assert "_private" not in printed and "were left out" in printed


def test_a_restore_does_not_spread_an_outdated_announcement(tmp_path_factory):
    with Room(tmp_path_factory.mktemp("main")) as main, Room(tmp_path_factory.mktemp("annex")) as annex:
        replicate = ["cluster", "replicate", "--team", "lab", "--to-team", "lab", "--to", annex.found().url]
        main.found().announce("S26-00090", "7001", "7002")
        main.run("cluster", "backup", "early.backup")
        main.announce("S26-00090", "7001")
        main.announce("S26-00091", "7002")
        main.run(*replicate, "--to-token", annex.token)
        slide = main.scan("x.svs", "7002", "--space", "scans")["id"]
        restore(main, "early.backup")
        eventually(lambda: recovered(main))
        main.run("cluster", "review", "--end")
        main.run("cases", "intake", "lab", "--file")
        assert main.intake(slide)["case"] == "S26-00091"
        for _ in range(2):
            assert "2 changes withheld" in main.run(*replicate, "--to-token", annex.token, check=False)
        assert annex.missing("S26-00090") == ["7001"]


def test_a_guest_reads_the_question_and_sends_a_limited_number_of_opinions(room):
    def guest(step, **body):
        return requests.post(f"{room.url}/v1/consultation/{step}", json=body)

    room.scan("S26-00950_A1_HE.svs")
    link = room.json("cases", "consult", "S26-00950", "--question", "Invasive?")["path"].split("#")[1]
    key = guest("unlock", link=link).json()["key"]
    opinions = [f"Opinion {number}" for number in range(20)]
    texts = [" ", "x" * 4097, *opinions, opinions[-1], "One more"]
    assert [guest("opinions", key=key, text=text).status_code for text in texts] == [400, 400, *[204] * 21, 409]
    shown = guest("case", key=key).json()
    assert (shown["question"], shown["opinions"]) == ("Invasive?", opinions)
