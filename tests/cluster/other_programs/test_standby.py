"""A standby while it waits, when it loses a disk, and when the first site returns or is restored."""

import shutil

import pytest
from scanner_room import levels, slide
from servers import eventually
from test_arrivals import points
from test_dicom_in import send
from test_identities import restore
from test_lost_cases import recover
from test_worklist import PASSWORD
from two_sites import sites


@pytest.fixture
def pair(tmp_path_factory):
    with sites(tmp_path_factory) as (first, second):
        yield first.found(), second


def test_it_refuses_changes_and_its_expiry_and_schedules_wait(pair):
    first, second = pair
    kept = first.scan("kept.svs", "--space", "study")
    first.run("nodes", "cordon", "n-1")
    first.run("run", "tissue", kept)
    # The slide's inspection may still start a batch. That must not be another reason to refuse 'schedules run'.
    first.run("schedules", "add", "arrival", "stain", "--space", "study", "--overlap", "replace")
    first.replicate(second)
    # The run keeps the file from expiring at the first site.
    first.request(f"/v1/materials/{kept}", "PATCH", json={"expires_in_s": 1}).raise_for_status()
    first.replicate(second)
    for line in [
        f"rm {kept}",
        "put cluster.toml",
        "cases add lab S26-1",
        "cases notes S26-12 --add x",
        "users rm outsider",
        "spaces set other",
        "schedules run schedule-1",
        "runs cancel r-1",
    ]:
        status, printed = second.says(*line.split())
        assert (status, "is a standby" in printed) == (4, True), printed
    assert second.get("runs/r-1")["state"] == "waiting"
    assert second.content(kept) == slide("kept.svs")
    assert "is itself a standby" in second.replicate(first, status=4)
    second.run("cluster", "take-over")
    eventually(lambda: second.get("runs/r-1")["state"] == "done")
    eventually(lambda: not second.named("kept"))


def test_revocations_and_deletions_follow(pair):
    first, second = pair
    material = first.scan("a.svs", "--case", "S26-12")
    first.draw("senior", material, 7)
    with first.following(second):
        eventually(lambda: second.content(material) == slide("a.svs"))
        second.log_in()
        assert second.by("senior", "GET standby/records").status_code == 403
        first.run("teams", "rm-member", "lab", "senior")
        eventually(lambda: not second.by("senior", f"GET materials/{material}").ok)
        first.restart()
        first.request("/v1/users/u-4", "PATCH", json={"disabled": True}).raise_for_status()
        first.run("rm", material)
        eventually(lambda: second.get(f"materials/{material}").get("trashed_until"))
        assert not second.by("outsider", "GET me").ok
        assert not second.by("reader", f"GET materials/{material}").ok
    second.run("cluster", "take-over")
    second.run("materials", "untrash", material)
    assert second.by("reader", f"GET materials/{material}/file").content == slide("a.svs")
    assert points(second, material) == [[7, 0]]


def test_a_lost_disk_at_either_site_is_reported_and_refilled(pair):
    first, second = pair
    material = first.scan("a.svs")
    archived = first.scan("b.svs")
    first.run("materials", "archive", archived)
    with first.following(second):
        eventually(lambda: second.content(archived) == slide("b.svs"))
        eventually(lambda: not first.findings())
        second.kill(0)
        shutil.rmtree(second.folder / "0")
        eventually(lambda: "cannot be read there: 2" in str(first.findings()))
        second.give_key(0)
        second.start_node(0)
        eventually(lambda: not first.findings())
    assert second.content(material) == slide("a.svs")
    first.lose_replicas()
    assert "1 file copied back" in first.replicate(second)
    assert first.content(material) == slide("a.svs")

    (second.folder / "0/materials" / material / "file").write_bytes(bytes(len(slide("a.svs"))))
    second.restart()

    def status_after_a_read():
        second.run_impatiently("retries", "get", material, "-o", "damaged")
        return first.replicate(second, "--all --status")

    eventually(lambda: "1 file missing" in status_after_a_read())
    first.replicate(second)
    assert second.content(material) == slide("a.svs")


def test_what_both_sites_changed_is_merged_or_listed(pair):
    first, second = pair
    shared = first.scan("shared.svs", "--case", "S26-12")
    first.draw("reader", shared, 0)
    claimed = first.scan("claimed.svs")
    first.run("cases", "add", "lab", "S26-2")
    kept = first.scan("kept.svs", "--case", "S26-2")
    first.run("cases", "notes", "S26-2", "--add", "kept")
    first.replicate(second)
    second.run("cluster", "take-over")
    second.log_in()
    files = {"claimed.svs": claimed}
    first.run("materials", "hold", claimed, "--legal", "Claim 18")
    second.run("rm", claimed)
    first.run("cases", "rm", "S26-2")
    for number, site in enumerate(pair, 1):
        site.run("cases", "add", "lab", "S26-3")
        files[f"{number}.svs"] = site.scan(f"{number}.svs", "--case", "S26-3")
        files[f"k{number}.svs"] = site.scan(f"k{number}.svs", "--space", "study", "--path", "taken")
        site.run("cases", "notes", "S26-12", "--add", f"from {number}")
        site.run("materials", "rename", shared, f"name {number}")
        site.request("/v1/users/u-4", "PATCH", json={"password": PASSWORD * (number + 1)}).raise_for_status()
        site.draw("reader", shared, number)
    first.run("cases", "assign", "S26-12", "reader")
    first.run("teams", "rm-member", "lab", "senior")
    first.run("materials", "hold", shared, "--legal", "Claim 17")
    second.run("cases", "mark", "S26-12", "--state", "closed")

    assert "has taken over" in first.replicate(second, status=4)
    assert "has taken over" in str(first.findings())
    second.replicate(first, "--all --hand-over")
    for site in pair:
        cases = site.cases()
        assert set(cases) == {"S26-12", "S26-3", "S26-3 (case-3)", "S26-2"}
        assert (site.notes("S26-2"), site.get(f"materials/{kept}")["case"]) == (["kept"], "case-2")
        assert (cases["S26-12"]["state"], cases["S26-12"]["assignee"]["name"]) == ("closed", "reader")
        assert site.notes("S26-12") == ["from 1", "from 2"]
        assert sorted(points(site, shared)) == [[1, 0], [2, 0]]
        assert site.get(f"materials/{shared}")["legal_hold"] == "Claim 17"
        assert all(site.content(material) == slide(name) for name, material in files.items())
        assert len(site.keys("study")) == 2
        assert not site.by("senior", f"GET materials/{shared}").ok
    listed = first.conflicts()
    assert len(listed) == 7
    assert "'name 1'" in str(listed)
    assert "argon2" not in str(listed)
    first.run("cluster", "conflicts", "--dismiss")
    eventually(lambda: not first.findings())


@pytest.mark.parametrize("takes_over", [True, False])
def test_a_restored_first_site_takes_nothing_from_the_standby(pair, takes_over):
    first, second = pair
    first.run("cluster", "backup", "nightly")
    material = first.scan("a.svs", "--case", "S26-12")
    first.run("cases", "notes", "S26-12", "--add", "after the backup")
    first.draw("reader", material, 1)
    first.replicate(second)
    restore(first, "nightly")
    assert "was restored" in first.replicate(second, "--all --accept-restore", status=4)
    recover(first, [material])
    eventually(lambda: first.says("cluster", "review", "--end")[0] == 0)
    first.run("cases", "notes", "S26-12", "--add", "after the restore")
    first.log_in()
    first.draw("reader", material, 2)
    first.run("materials", "hold", material, "--legal", "Claim 19")
    assert "gone back in time" in first.replicate(second, status=4)
    assert second.notes("S26-12") == ["after the backup"]
    if takes_over:
        second.run("cluster", "take-over")
        second.replicate(first, "--all --hand-over")
    else:
        first.replicate(second, "--all --accept-restore")
    assert " copied" not in first.replicate(second)
    for site in pair:
        assert site.notes("S26-12") == ["after the backup"] * takes_over + ["after the restore"]
        assert sorted(points(site, material)) == [[1, 0]] * takes_over + [[2, 0]]
        assert site.get(f"materials/{material}")["legal_hold"] == "Claim 19"
        assert site.content(material) == slide("a.svs")


def test_a_second_site_with_copies_becomes_a_standby_without_sending_them_again(pair):
    first, second = pair
    own = second.found().scan("own.svs", "--case", "S26-12")
    material = first.scan("a.svs", "--space", "study")
    first.replicate(second, "study")
    assert "cluster stand-by" in first.replicate(second, status=4)
    second.run("cluster", "stand-by", first.get("cluster")["id"])
    assert " copied" not in first.replicate(second)
    assert second.keys("study") == {"a.svs": material}
    assert not second.by("reader", "GET me").ok
    second.log_in()
    assert not second.by("reader", f"GET materials/{own}").ok
    assert second.content(own) == slide("own.svs")
    for trashed in second.json("find", "--trashed")["items"]:
        second.run("rm", trashed["material"]["id"], "--for-good")
    assert second.content(material) == slide("a.svs")


def test_records_do_not_travel_unencrypted(tmp_path_factory):
    with sites(tmp_path_factory, 1) as [site]:
        target = ["--to", "http://annex.invalid", "--to-token", site.token]
        status, printed = site.says("cluster", "replicate", "--all", *target)
    assert (status, "only over TLS" in printed) == (4, True)


def test_a_standby_refuses_dicom_and_a_series_that_both_sites_continue_is_listed(pair):
    first, second = pair
    fine, middle, coarse = levels("S26-00001")

    def level_counts(site):
        slides = [site.request(f"/v1/materials/{file['id']}/slide").json() for file in site.named("S26-00001")]
        return [len(slide.get("levels", [])) for slide in slides]

    assert send(first, fine) == [0]
    eventually(lambda: level_counts(first) == [1])
    first.replicate(second)
    eventually(lambda: send(second, fine) == [0xA700])
    second.run("cluster", "take-over")
    eventually(lambda: send(second, middle) == [0])
    assert send(first, coarse) == [0]
    eventually(lambda: level_counts(first) == level_counts(second) == [2])
    # A file's series is known once the leader has inspected it.
    for site in pair:
        site.wait_until_idle()
    second.replicate(first, "--all --hand-over")
    assert level_counts(first) == [2, 2]
    assert "instances of this DICOM series" in str(first.conflicts())


def test_a_hand_over_waits_for_an_acknowledged_dicom_series(pair):
    first, second = pair
    settings = (first.folder / "cluster.toml").read_text()
    first.write("cluster.toml", settings.replace('"1s"', '"1h"').encode())
    first.restart()
    eventually(lambda: send(first, levels("S26-00001")[0]) == [0])
    assert "not stored as slides yet: 1" in first.replicate(second, "--all --hand-over", status=4)
    first.write("cluster.toml", settings.encode())
    first.restart()
    eventually(lambda: "still arriving on node n-1: 0" in str(first.get("alerts")))
    first.replicate(second, "--all --hand-over")
    assert len(second.named("S26-00001")) == 1


def test_a_policy_and_a_revocation_arrive_before_the_file(pair):
    first, second = pair
    first.add_space("study", reader="reader", outsider="reader")
    first.replicate(second)
    second.log_in()
    first.add_space("study", reader="reader")
    first.request("/v1/spaces/study", "PATCH", json={"hide": "identifiers"}).raise_for_status()
    material = first.scan("Patient.svs", "--space", "study")
    second.kill(0)
    with first.following(second):
        # The bytes cannot have come, because there is no node.
        eventually(lambda: second.request(f"/v1/materials/{material}").ok)
        assert second.get("spaces/study")["hide"] == "identifiers"
        assert not second.by("outsider", f"GET materials/{material}").ok
        second.start_node(0)
        eventually(lambda: second.content(material) == slide("Patient.svs"))
        assert b"Patient" not in second.by("reader", f"GET materials/{material}/file").content
