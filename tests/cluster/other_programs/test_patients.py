"""Who has seen a patient's data, and is it gone? Each field that can say something of a patient gets its own marker."""

import contextlib
import itertools
import json
import os
import re
from pathlib import Path

import pytest
import requests
from ports import free_port
from pydicom.uid import generate_uid
from scanner_room import slide
from servers import Cluster, eventually
from slide_writing import instance, picture, save
from test_slips import Desk
from test_worklist import PASSWORD

NUMBER = "S26-12"
FIELDS = {
    "MARKFILE",
    "MARKLABEL",
    "MARKMETADATA",
    "MARKATTRIBUTE",
    "MARKDESCRIPTION",
    "MARKANNOUNCED",
    "MARKDICOM",
    "MARKPROPERTY",
    "MARKREGION",
    "MARKCOMMENT",
    "MARKHISTORY",
    "MARKNOTE",
    "MARKSLIDENOTE",
    "MARKQUESTION",
    "MARKOPINION",
}
# The only markers that an answer may have without an entry: lists are made of names, and the log itself has them.
NAMES = {"MARKFILE", "MARKLABEL"}
NOT_CALLED = {"/v1/events": "it never ends, and gives the same records as the lists"}


def markers_in(data):
    return {found.decode() for found in re.findall(rb"MARK[A-Z]+", data)} & FIELDS


def markers_in_folders(root, names):
    found = {}
    for name in names:
        # Unlike a glob, this goes on if a server removes a folder meanwhile.
        for folder, _, files in os.walk(root / name):
            for file in (Path(folder, file) for file in files):
                with contextlib.suppress(FileNotFoundError):
                    if markers := markers_in(file.read_bytes()) - NAMES:
                        found[str(file.relative_to(root))] = markers
    return found


class Ward(Desk):
    def admit(self):
        self.found()
        self.case = self.cases()[NUMBER]["id"]
        self.run("cases", "set", NUMBER, "--description", "MARKDESCRIPTION")
        announced = {"accession": NUMBER, "patient_id": "00-MARKANNOUNCED", "slides": [{"barcode": "70012345"}]}
        self.by("senior", "POST teams/t-1/intake/announcements", **announced).raise_for_status()
        self.write("MARKFILE.svs", slide("MARKPROPERTY"))
        self.slide = self.put("MARKFILE.svs", "--case", NUMBER, "--attribute", "ward=MARKMETADATA")
        self.run("materials", "set", self.slide, "--attribute", "diagnosis=MARKATTRIBUTE")
        uids = {"StudyInstanceUID": generate_uid(), "SeriesInstanceUID": generate_uid()}
        save(self.folder / "series", instance(picture(128, 128), PatientID="MARKDICOM", **uids))
        self.dicom = self.put(next((self.folder / "series").iterdir()), "--case", NUMBER)
        self.annotate("MARKCOMMENT", self.annotate("MARKHISTORY"))
        self.run("run", "tissue", self.slide, "--class", "Tumour", "--each-annotation", "--follow")
        self.run("cases", "notes", NUMBER, "--add", "MARKNOTE", "--to", "senior")
        self.by("senior", f"POST materials/{self.slide}/notes", text="MARKSLIDENOTE").raise_for_status()
        self.key = self.consult()
        self.guest("opinions", text="MARKOPINION")
        return self

    def annotate(self, comment, replaces=None):
        properties = {
            "name": "MARKREGION",
            "classification": {"name": "Tumour"},
            "metadata": {"ANNOTATION_DESCRIPTION": comment},
        }
        geometry = {"type": "Polygon", "coordinates": [[[10, 10], [200, 10], [200, 200], [10, 10]]]}
        feature = {"type": "Feature", "properties": properties, "geometry": geometry}
        change = {"id": "region", "feature": feature, "replaces": replaces}
        return self.by("senior", f"POST materials/{self.slide}/annotations", changes=[change]).json()["versions"][0]

    def consult(self, *flags):
        words = ["--label", "MARKLABEL", "--question", "MARKQUESTION", "--annotate", *flags]
        link = self.run("cases", "consult", NUMBER, *words, "--token", self.tokens["senior"]).split("#")[1]
        return requests.post(f"{self.url}/v1/consultation/unlock", json={"link": link}).json()["key"]

    def guest(self, route, **body):
        response = requests.post(f"{self.url}/v1/consultation/{route}", json={"key": self.key, **body})
        response.raise_for_status()
        return response

    def guest_annotations(self):
        slides = self.guest("case").json()["slides"]
        return "".join(self.guest("annotations", slide=it["name"]).text for it in slides)

    def log(self, *filters):
        return self.json("cluster", "audit", "--limit", "1000", *filters)

    def calls(self):
        """Every GET of the API's description with the ids that fit, and the changes that change nothing."""
        ids = {
            "materials": [self.slide, self.dicom],
            "uploads": [self.slide],
            "cases": [self.case],
            "teams": ["t-1"],
            "users": ["u-2"],
            "nodes": ["n-1"],
            "runs": ["r-1"],
            "batches": ["batch-1"],
        }
        others = {"space": "study", "name": "thumbnail", "stream": "stdout", "format": "csv", "version": "3"}
        queries = {"annotations": ["", "?history=true"], "lookup": [f"?accession={NUMBER}"]}
        for template, methods in self.request("/openapi.json").json()["paths"].items():
            if template in NOT_CALLED:
                continue
            kind = template.partition("/{id}")[0].rsplit("/", 1)[1]
            fitting = ids.get(kind, [self.slide]) if "{id}" in template else [""]
            for id, query in itertools.product(fitting, queries.get(template.rsplit("/", 1)[1], [""])):
                known = others | {"id": id}
                path = re.sub(r"\{(\w+)\}", lambda found, known=known: known.get(found[1], "0"), template) + query
                for method in {"get", "patch"} & methods.keys():
                    yield template, methods[method], method, path

    def answer(self, method, path, token=None):
        return self.request(path, method, token, json={} if method == "patch" else None).content

    def markers_on_disks(self):
        return markers_in_folders(self.folder, ["coordinator", "0", "cold"])


@pytest.fixture(scope="module")
def ward(tmp_path_factory):
    with Ward(tmp_path_factory.mktemp("ward")) as ward:
        yield ward.admit()


def test_every_answer_with_a_marker_has_its_entry(ward):
    seen = set()
    telling = []
    for number, (_, operation, method, path) in enumerate(ward.calls()):
        # One reader gets one entry for a file in half an hour, so each call needs its own.
        member = markers_in(ward.answer(method, path, ward.tokens["senior"]))
        assert not markers_in(ward.answer(method, path, ward.tokens["outsider"])), path
        if not (member or markers_in(ward.answer(method, path))):
            continue
        reader = f"reader-{number}"
        markers = markers_in(ward.answer(method, path, ward.run("cluster", "token", "--name", reader)))
        seen |= markers
        if not member <= markers:
            # Only a person has notices.
            assert (path, bool(ward.log("--user", "senior", "--action", "read_notes"))) == ("/v1/me/notices", True)
        assert operation["x-gives"] != "nothing", path
        if markers - NAMES:
            assert operation["x-gives"] == "clinical data", (path, markers)
            telling.append((reader, method, path))
    assert seen == FIELDS

    def without_entry():
        readers = {entry["by"] for entry in ward.log()}
        return [call for call in telling if call[0] not in readers]

    eventually(lambda: not without_entry())
    assert markers_in(json.dumps(ward.log()).encode()) == NAMES


def test_a_patient_is_found_by_the_whole_id_for_those_who_may_see_it(ward):
    for id in ["00-MARKANNOUNCED", "markannounced", "00 mark announced", "markdicom"]:
        assert ward.numbers(id, "--token", ward.tokens["senior"]) == [NUMBER], id
        assert ward.dicom in ward.run("find", id)
        assert ward.numbers(id, "--token", ward.tokens["outsider"]) == []
    assert ward.numbers("MARKDICO") == []
    assert "00-MARKANNOUNCED" in ward.run("cases", "show", NUMBER)


def test_the_log_tells_guests_tables_and_wrong_passwords(ward):
    tile = f"/tiles/{ward.slide}/0/0_0.jpg"
    ward.request(tile, token=ward.tokens["reader"]).raise_for_status()
    link = ward.json("shares", "add", ward.slide, "--hide=label", "--label", "class")["url"]
    name = ward.get(f"materials/{ward.slide}")["name"]
    requests.get(link.replace("/files/", f"/slides/{name}/-/tiles/0/0_0.jpg")).raise_for_status()
    viewers = {"reader", "link 'class' of administrator"}
    eventually(lambda: viewers <= {it.get("by_name") for it in ward.log("--action", "view_material")})

    ward.run("materials", "table", "--filter", "diagnosis is not empty", "--token", ward.tokens["reader"])
    [table] = ward.log("--file", "markfile.svs", "--user", "reader", "--action", "read_table")
    assert (table["object"], table["detail"]) == (ward.case, "filter diagnosis is not empty")
    ward.guest_annotations()
    assert "consultation 'MARKLABEL' of senior" in {it.get("by_name") for it in ward.log("--file", ward.slide)}

    for name in ["Senior", "senior", "my-secret-password"]:
        assert requests.post(f"{ward.url}/v1/login", json={"name": name, "password": "wrong"}).status_code == 401
    refused = {(it.get("object_name"), it["detail"]) for it in ward.log("--action", "refuse_login")}
    assert refused == {("senior", "attempts 2"), (None, "attempts 1")}
    copy = ward.put("MARKFILE.svs", "--space", "study")
    assert f"own histories: {copy}" in ward.says("cluster", "audit", "--case", NUMBER)[1]
    ward.s3("study", "senior").get_object(Bucket="study", Key="MARKFILE.svs")["Body"].read()
    eventually(lambda: ward.log("--user", "senior", "--file", copy, "--action", "download_material"))
    assert "through the user's links" in ward.says("cluster", "audit", "--user", "senior")[1]
    status, printed = ward.says("cluster", "audit", "--user", "senoir", "--export", "csv")
    assert (status != 0, "knows no user" in printed) == (True, True), printed


def test_access_ends_when_it_is_ended(tmp_path_factory):
    with Ward(tmp_path_factory.mktemp("first")) as ward, Ward(tmp_path_factory.mktemp("second")) as annex:
        shown = ward.admit().guest_annotations()
        assert ("Tumour" in shown, "senior" in shown, markers_in(shown.encode())) == (True, False, set())
        ward.key = ward.consult("--show-comments")
        assert markers_in(ward.guest_annotations().encode()) == {"MARKREGION", "MARKCOMMENT"}

        ward.run("spaces", "set", "study", "--hide", "label")
        writer = annex.run("cluster", "token", "--role", "member", "--space", "study")
        status, printed = ward.says("cluster", "replicate", "study", "--to", annex.url, "--to-token", writer)
        assert (status, "spaces set study --hide label" in printed) == (1, True), printed
        assert "now hides the label" in ward.replicate(annex, "study")
        assert annex.get("spaces/study")["hide"] == "label"

        ward.run("cases", "assign", NUMBER, "reader", "--priority", "urgent")
        printed = ward.says("users", "set", "reader", "--disabled", "true")[1]
        assert f"The urgent case {NUMBER} is still assigned" in printed
        assert "The team lab has no other administrator" in printed
        ward.write("password", f"new {PASSWORD}".encode())
        printed = ward.says("users", "set", "senior", "--password-file", "password", "--email", "a@lab.example")[1]
        assert "password go to a@lab.example" in printed
        assert "ended for good" in printed and not re.search("MARKLABEL.* still works", printed), printed


def test_after_an_erasure_markers_are_only_where_the_receipt_says(tmp_path_factory):
    with Ward(tmp_path_factory.mktemp("first")) as ward, Ward(tmp_path_factory.mktemp("second")) as standby:
        calls = list(ward.admit().calls())
        ward.replicate(standby)
        ward.run("materials", "hold", ward.slide, "--legal", "Claim 17")
        assert "nothing was erased, because of a hold" in ward.says("materials", "erase", "--yes", "--case", NUMBER)[1]
        ward.run("materials", "release", ward.slide)
        ward.run("cases", "rm", NUMBER)
        assert f"the case {NUMBER} with" in ward.says("cases", "find", "markannounced")[1]
        second = {"accession": "S26-13", "patient_id": "MARKANNOUNCED", "slides": []}
        other = ward.by("senior", "POST teams/t-1/intake/announcements", **second).json()["case"]
        in_study = ward.scan("copy.svs", "--space", "study", "--attribute", "pid=MARKANNOUNCED")
        copy = ward.put("copy.svs", "--space", "study", "--path", "again.svs")
        ward.run("rm", copy)
        printed = ward.run("materials", "erase", "--yes", "--case", other)
        assert f"same patient: {ward.case}." in printed
        assert f"in an attribute: {in_study}." in printed
        assert f"same bytes: {copy}." in ward.run("materials", "erase", in_study)
        assert "Would erase" in ward.run("materials", "erase", "--case", NUMBER, "--dry-run")
        assert ward.markers_on_disks()

        ward.kill(0)
        eventually(lambda: ward.get("nodes/n-1")["availability"] != "up")
        receipt = ward.json("materials", "erase", "--yes", "--case", NUMBER)
        places = [remainder["place"] for remainder in receipt["remains"]]
        assert {"the node node-0", "the audit log"} <= set(places)
        assert any(place.startswith("the second site") for place in places), places
        assert markers_in(ward.answer("get", "/v1/cluster/backup")) == NAMES
        ward.start_node(0)
        eventually(lambda: ward.replicate(standby), tolerated=AssertionError)
        standby.run("materials", "erase", *receipt["materials"])

        for site in (ward, standby):
            for template, _, method, path in calls:
                allowed = NAMES if template.startswith(("/v1/audit", "/v1/cluster/backup")) else set()
                assert markers_in(site.answer(method, path)) <= allowed, path
            eventually(lambda site=site: not site.markers_on_disks())
        ward.restart()
        assert ward.says("cluster", "audit", "verify")[0] == 0
        assert sorted(ward.keys("study")) == ["scans/1.svs", "scans/2.svs"]


class Trio(Cluster):
    """Three coordinators, named "c1" to "c3", and no node."""

    def __init__(self, folder):
        super().__init__(folder, nodes=0)
        self.urls = {"c1": self.url} | {name: f"http://127.0.0.1:{free_port()}" for name in ("c2", "c3")}
        with (folder / "cluster.toml").open("a") as file:
            file.writelines(f'[[coordinators]]\nid = {name[1]}\nurl = "{self.urls[name]}"\n' for name in ("c2", "c3"))
        self.environment["MICROTOME_SERVER"] = ",".join(self.urls.values())

    def __enter__(self):
        for name in self.urls:
            self.start_coordinator(name)
        return self

    def start_coordinator(self, name):
        self.start(name, "coordinators", "serve", "--id", name[1])

    def folders_with_markers(self):
        return {path.split("/")[0] for path in markers_in_folders(self.folder, self.urls)}


def test_every_coordinator_rewrites_its_folder_also_one_that_was_off(tmp_path):
    with Trio(tmp_path) as trio:
        eventually(lambda: trio.run("teams", "add", "lab", "--administrator", "admin", check=False))
        for number in ["S26-1", "S26-2"]:
            trio.run("cases", "add", "lab", number)
        trio.run("cases", "notes", "S26-1", "--add", "MARKNOTE")
        eventually(lambda: trio.folders_with_markers() == {"c1", "c2", "c3"})
        trio.kill("c3")
        eventually(lambda: trio.run("materials", "erase", "--yes", "--case", "case-1", check=False))
        eventually(lambda: trio.folders_with_markers() == {"c3"})
        trio.start_coordinator("c3")
        eventually(lambda: not trio.folders_with_markers())
        trio.kill("c1")
        eventually(lambda: "S26-2" in trio.run("cases", "ls", check=False))
