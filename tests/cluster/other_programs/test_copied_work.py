"""The replication of one team or space carries the work on it, in both directions."""

import pytest
from scanner_room import slide
from servers import eventually
from test_arrivals import points
from test_identities import restore
from test_lost_cases import recover
from two_sites import sites

TEAM = "--team lab --to-team lab"


@pytest.fixture
def pair(tmp_path_factory):
    with sites(tmp_path_factory) as (first, second):
        second.found().run("cases", "rm", "S26-12")
        yield first.found(), second


def copy_of(site, name):
    (copy,) = site.named(name)
    return copy["id"]


def test_assignments_notes_authors_and_results_follow(pair):
    first, second = pair
    material = first.scan("a.svs", "--case", "S26-12")
    first.does("senior", "cases assign S26-12 reader --priority urgent --expect 3")
    first.draw("reader", material, 1)
    first.by("reader", f"POST materials/{material}/notes", text="Invasive?", annotation="a", to="senior")
    first.does("senior", f"run tissue {material} --follow")
    first.replicate(second, TEAM)
    copy = copy_of(second, "a.svs")
    eventually(lambda: second.cases()["S26-12"]["slide_count"] == 1)
    case = second.cases()["S26-12"]
    assert (case["assignee"]["name"], case["priority"], case["expected_slides"]) == ("reader", "urgent", 3)
    assert "description" not in case
    assert second.get(f"materials/{copy}/annotations") == first.get(f"materials/{material}/annotations")
    assert second.get(f"materials/{copy}/notes") == first.get(f"materials/{material}/notes")
    assert second.notices("senior") == ["Invasive?"]
    assert second.get("runs/r-1")["result"] == first.get("runs/r-1")["result"]

    first.run("cases", "notes", "S26-12", "--add", "Wrong patient")
    assert "not up to date" in first.replicate(second, f"{TEAM} --status")
    with first.following(second, TEAM):
        eventually(lambda: second.notes("S26-12"))
        first.request("/v1/cases/case-1/notes/2", "DELETE").raise_for_status()
        first.by("senior", "DELETE me/notices/1").raise_for_status()
        first.run("cases", "add", "lab", "S26-13")
        first.run("materials", "mv", material, "--case", "S26-13")
        eventually(lambda: not second.notes("S26-12") and not second.notices("senior"))
        eventually(lambda: not second.get(f"cases/{case['id']}/materials")["items"])
        second.kill(0)
        eventually(first.findings)
    second.start_node(0)
    second.lose_replicas()
    assert ": up to date" in first.replicate(second, TEAM)
    in_case = [file for file in second.get("materials")["items"] if "case" in file]
    assert [file["state"] for file in in_case] == ["ready"] * len(first.get("materials")["items"])


def test_only_an_administrator_writes_in_other_names(pair):
    first, second = pair
    first.does("senior", "cases notes S26-12 --add Recut")
    first.run("teams", "add-member", "lab", "outsider")
    first.run("cases", "assign", "S26-12", "outsider")
    second.token = second.tokens["reader"]
    assert "its assignee outsider is not in the target's team" in first.replicate(second, TEAM)
    second.replicate(first, f"{TEAM} --overwrite")
    assert first.cases()["S26-12"]["assignee"]["name"] == "outsider"
    (note,) = second.get("cases/case-2/notes")
    assert (note["by"], note["signature"]) == ("u-2", "The senior (copied by reader)")
    assert not second.by("outsider", "GET copies/changes?team=t-1").ok
    item = {"note": {"on": "case-2", "note": {"at": note["at"], "text": "x", "signature": "", "is_waiting": False}}}
    assert second.by("outsider", "POST copies/work", scope={"space": "scans"}, items=[item]).status_code == 404
    assert "case-2" not in second.by("outsider", "GET copies/changes?space=scans").text


def test_after_going_back_changes_follow_and_conflicts_are_listed(pair):
    first, second = pair
    old = first.scan("old.svs", "--case", "S26-12")
    first.replicate(second, TEAM)
    for name in ["born.svs", "doomed.svs"]:
        second.scan(name, "--case", "S26-12")
    first.run("cases", "assign", "S26-12", "reader")
    for site, name in zip(pair, ["old first", "old second"], strict=True):
        site.run("cases", "add", "lab", "S26-3")
        site.run("materials", "rename", copy_of(site, "old"), name)

    second.replicate(first, f"{TEAM} --overwrite")
    assert first.get(f"materials/{old}")["name"] == "old second"
    assert first.cases()["S26-12"]["assignee"]["name"] == "reader"
    number, name = first.conflicts()
    assert "both sites opened that number" in number
    assert "old first" in name

    first.run("materials", "mv", copy_of(first, "born"), "--case", "S26-3")
    first.run("materials", "rename", copy_of(first, "born"), "born again")
    first.run("rm", copy_of(first, "doomed"))
    first.replicate(second, f"{TEAM} --delete")
    (born,) = second.named("born again")
    assert second.content(born["id"]) == slide("born.svs")
    assert second.get(f"cases/{born['case']}")["identity"] == first.get("cases/case-2")["identity"]
    assert not second.named("doomed")
    assert second.cases()["S26-12"]["assignee"]["name"] == "reader"

    second.run("cases", "mark", "S26-12", "--state", "closed")
    assert "--overwrite" in first.replicate(second, TEAM, status=4)
    assert second.cases()["S26-12"]["state"] == "closed"


@pytest.mark.parametrize("copies_back", [True, False])
def test_notes_that_a_restore_has_lost_come_back_or_are_listed(pair, copies_back):
    first, second = pair
    first.run("cluster", "backup", "nightly")
    first.scan("a.svs", "--case", "S26-12")
    first.replicate(second, TEAM)
    second.scan("b.svs", "--case", "S26-12")
    second.run("cases", "notes", "S26-12", "--add", "Recut")
    second.draw("reader", copy_of(second, "a.svs"), 1)
    second.replicate(first, f"{TEAM} --overwrite")
    first.replicate(second, TEAM)
    files = [file["id"] for file in first.get("materials")["items"]]
    restore(first, "nightly")
    recover(first, files)
    eventually(lambda: first.says("cluster", "review", "--end")[0] == 0)
    printed = first.replicate(second, TEAM, status=4)
    assert "lacks one of its notes" in printed
    assert "lacks some of its annotations" in printed
    if copies_back:
        second.replicate(first, f"{TEAM} --overwrite")
        first.replicate(second, TEAM)
        assert first.notes("S26-12") == second.notes("S26-12") == ["Recut"]
    else:
        first.replicate(second, f"{TEAM} --accept-restore")
        assert not second.notes("S26-12")
        assert "Recut" in str(second.conflicts())


@pytest.mark.parametrize("history", ["plain", "earlier version", "restored source"])
def test_a_copy_leaves_the_trash_with_its_original(pair, history):
    first, second = pair
    first.replicate(second, TEAM)
    material = first.scan("a.svs", "--case", "S26-12")
    if history == "earlier version":
        marker = f"replicated_from={first.get('cluster')['id']}/team:{first.cases()['S26-12']['team']}/{material}"
        second.scan("a.svs", "--case", "S26-12", "--attribute", marker)
    first.replicate(second, TEAM)
    copy = copy_of(second, "a.svs")
    second.draw("reader", copy, 1)
    for action in ["trash", "untrash"]:
        first.run("materials", action, material)
        is_restored = (history, action) == ("restored source", "untrash")
        if is_restored:
            first.run("cluster", "backup", "nightly")
            restore(first, "nightly")
            eventually(lambda: first.content(material) == slide("a.svs"))
        # A restored source is told that it lacks the annotation.
        first.replicate(second, f"{TEAM} --delete --force", status=4 if is_restored else 0)
        assert second.request(f"/v1/materials/{copy}").ok == (action == "untrash")
    assert points(second, copy_of(second, "a.svs")) == [[1, 0]]


def test_copying_back_twice_keeps_what_only_the_first_site_has_changed(pair):
    first, second = pair
    first.replicate(second, TEAM)
    first.run("cases", "assign", "S26-12", "reader", "--priority", "urgent")
    first.run("cluster", "backup", "nightly")
    restore(first, "nightly")
    eventually(lambda: first.says("cluster", "review", "--end")[0] == 0)
    for _ in range(2):
        second.replicate(first, f"{TEAM} --overwrite")
        assert first.cases()["S26-12"]["priority"] == "urgent"
