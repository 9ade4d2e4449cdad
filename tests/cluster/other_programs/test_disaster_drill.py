"""A department with every kind of record is replicated, lost, taken over, and taken back to empty machines."""

import contextlib
import re
import shutil
import time
from pathlib import Path

import boto3
import requests
from scanner_room import levels, slide
from servers import eventually, quick_session
from test_dicom_in import commit, send
from two_sites import PEOPLE, sites

MANUAL = (Path(__file__).parents[3] / "docs/reference/standby.md").read_text()
DIFFERENCES = set(re.findall(r"`([^`]+)`", MANUAL.split("## What differs")[1].split("\n## ")[0]))
OWN_ROUTES = {name for name in DIFFERENCES if name.startswith("/")}
OWN_FIELDS = DIFFERENCES - OWN_ROUTES
# A slide waits for intake only for a moment. The random histories of the core have such records.
PENDING_INTAKE = b"."


def add_people_and_rules(site):
    site.found().add_space("study", reader="reader", senior="writer")
    site.request("/v1/spaces/study", "PATCH", json={"hide": "identifiers", "quota_bytes": 10**9}).raise_for_status()
    site.run("spaces", "set", "stays-empty", "--webhook", f"{site.url}/hook")
    site.run("users", "add", "robot", "--service")
    site.run("users", "token", "robot", "--label", "scanner")
    site.run("teams", "invite", "lab")
    site.run("cluster", "token", "revoke", site.run("cluster", "token", "--name", "lost"))
    site.run("schedules", "add", "0 3 29 2 *", "tissue", "--space", "scans", "--name", "leap")
    for name in ["count", "removed"]:
        site.run(
            "pipelines", "install", site.json("pipelines", "pack", site.json("pipelines", "new", name)["path"])["path"]
        )
    site.run("pipelines", "rm", "removed")


def add_files(site):
    site.s3("scans").put_object(Bucket="scans", Key="folder/", Body=b"")
    site.write("empty", b"")
    site.put("empty")
    site.write("report.txt", b"final")
    site.put("report.txt", "--space", "study", "--expires-in", "30d")
    site.run("materials", "hold", site.scan("held.svs", "--space", "study"), "--legal", "Claim 17")
    site.run("cases", "add", "lab", "S26-13")
    site.scan("claimed.svs", "--case", "S26-13")
    site.run("materials", "hold", "--case", "S26-13", "--legal", "Claim 18")
    site.run("materials", "trash", site.scan("trashed.svs", "--case", "S26-12"))
    deleted = site.scan("deleted.svs", "--case", "S26-12")
    site.run("run", "tissue", deleted, "--each", "--follow")
    site.run("materials", "set", "--space", "study", "--attribute", "grade=2")
    site.run("materials", "columns", "grade", "--space", "study", "--missing", "9")
    site.run("run", "tissue", "--space", "study", "--filter", "grade = 2", "--follow")
    site.run("rm", deleted)
    site.replicate(site, "study --to-space mirror")
    for space in ["study", "mirror"]:
        site.run("materials", "rename", site.keys(space)["report.txt"], f"report of {space}")
    site.replicate(site, "study --to-space mirror --overwrite")
    for level in reversed(levels("S26-00009_A1")[:2]):
        send(site, level)
        assert commit(site, level.SOPInstanceUID) == [0]


def read_a_case(site, number):
    slides = [{"barcode": f"{number}_A1"}, {"barcode": f"{number}_A2"}]
    site.by("senior", "POST teams/t-1/intake/announcements", accession=number, slides=slides).raise_for_status()
    site.scan(f"{number}_A1.svs", "--space", "scans", "--token", site.tokens["outsider"])
    material = site.filed(number)["id"]
    site.does("senior", f"cases assign {number} reader --priority urgent")
    site.does("senior", f"cases notes {number} --add Recut --to reader")
    site.does("senior", f"cases consult {number} --label Outside")
    site.does("senior", f"run tissue {material} --follow")
    site.does("reader", f"cases mark {number} --read --state in-progress")
    site.draw("reader", material, 1)
    site.draw("senior", material, 2)
    site.by(
        "reader", f"POST materials/{material}/notes", text="Invasive?", annotation="a", to="senior"
    ).raise_for_status()
    site.by("reader", f"PUT materials/{material}/seen").raise_for_status()


def everything(site, paths):
    site.log_in()
    users = [*PEOPLE, "administrator"]
    with quick_session() as session:
        return {(user, path): site.shows(user, path, OWN_FIELDS, session) for user in users for path in paths}


def assert_shows(site, expected):
    found = everything(site, {path for _, path in expected})
    differing = [f"{place}\n{answer}\n{found[place]}" for place, answer in expected.items() if found[place] != answer]
    assert not differing, "\n".join(differing)


def test_a_lost_site_costs_no_work(tmp_path_factory):
    @contextlib.contextmanager
    def step(name):
        start = time.monotonic()
        yield
        print(f"drill: {name}, {time.monotonic() - start:.1f} s")

    with sites(tmp_path_factory, 3) as (first, second, rebuilt):
        add_people_and_rules(first)
        add_files(first)
        read_a_case(first, "S26-00001")
        link = first.json("shares", "add", "study", "--hide=nothing")["url"].removeprefix(first.url)
        pair = first.by("senior", "POST shares", target={"space": "study"}, s3="read", expires_in_s=3600).json()
        eventually(lambda: all(file["state"] == "ready" for file in first.get("materials")["items"]))
        first.wait_until_idle()
        with step("replicate --all"):
            assert "up to date" in first.replicate(second)
        before = everything(first, list(first.paths(OWN_ROUTES)))
        assert_shows(second, before)
        assert {tag for tag, count in second.counts_by_kind().items() if not count} <= {PENDING_INTAKE}

        for server in list(first.processes):
            first.kill(server)
        shutil.rmtree(first.folder)
        with step("take-over"):
            second.run("cluster", "take-over")
        assert_shows(second, before)
        assert requests.get(second.url + link).ok
        keys = {"aws_access_key_id": pair["id"], "aws_secret_access_key": pair["secret_key"]}
        assert boto3.client("s3", "us-east-1", endpoint_url=second.url, **keys).list_objects_v2(Bucket="study")[
            "KeyCount"
        ]
        read_a_case(second, "S26-00002")
        second.does("reader", "cases mark S26-00001 --state closed")
        second.wait_until_idle()
        worked = everything(second, list(second.paths(OWN_ROUTES)))

        with step("replicate --all --hand-over"):
            second.replicate(rebuilt, "--all --hand-over")
        assert_shows(rebuilt, worked)
        assert second.by("reader", "POST teams", name="late").status_code == 409
        rebuilt.run("materials", "mv", rebuilt.filed("S26-00001")["id"], "--case", "S26-12")
        new = rebuilt.scan("new.svs", "--case", "S26-00002")
        with step("replicate --all again"):
            assert "; 1 file copied" in rebuilt.replicate(second)
        assert second.content(new) == slide("new.svs")
        assert_shows(second, everything(rebuilt, list(rebuilt.paths(OWN_ROUTES))))
        print(f"drill: {len(before)} and {len(worked)} answers")
