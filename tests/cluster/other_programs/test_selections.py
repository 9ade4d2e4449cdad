"""A selection takes what it seems to take, on the command line and in Python. The core tests the rules' cases."""

import importlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from manual_pages import DOCS
from servers import eventually
from study_files import attributes, store
from two_sites import Site


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with Site(tmp_path_factory.mktemp("site")) as site:
        yield site.found()


@pytest.fixture
def client(site: Site, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.syspath_prepend(DOCS.parent / "client/python/src")
    return importlib.import_module("microtome").Client(site.url, token=site.token)


def keys(site: Site, space: str) -> list[str]:
    return [file["key"] for file in site.files(space)]


def refusal(site: Site, *words: str | Path) -> str:
    status, printed = site.says(*words)
    assert status != 0, printed
    return printed


def test_a_prefix_takes_no_other_patient(site: Site, client: Any) -> None:
    store(site, "p", "P1/a.svs", "P1-b/a.svs", "P10/a.svs", "P2_HE.svs", "P20_HE.svs")
    site.scan("beside.svs", "--space", "p", "--path", "p/P1")
    first = ["--space", "p", "--prefix", "p/P1"]
    meant = ["p/P1", "p/P1/a.svs"]
    assert [file["key"] for file in site.json("ls", *first)] == meant
    assert [file.key for file in client.files("p", "p/P1")] == meant
    assert "P10" not in site.run("materials", "table", *first)
    assert site.json("run", "tissue", *first)["runs"]["total"] == 2
    assert client.select(space="p", prefix="p/P1").analyse("tissue")["runs"]["total"] == 2
    # Programs that use HTTP or S3 compare letter by letter.
    assert len(site.files("p", "p/P1")) == 4

    advice = 'path starts with "p/P2"'
    commands = ["ls", "find", "materials table", "run tissue", "schedules add arrival tissue", "materials erase --yes"]
    for command in commands:
        assert advice in refusal(site, *command.split(), "--space", "p", "--prefix", "p/P2"), command
    with pytest.raises(Exception, match=advice):
        client.select(space="p", prefix="p/P2")
    with pytest.raises(Exception, match=advice):
        list(client.files("p", "p/P2"))

    site.run("rm", *first)
    assert "only within a name" in refusal(site, "rm", *first)
    assert len(site.json("materials", "erase", *first, "--yes")["materials"]) == 2
    assert "only within a name" in refusal(site, "materials", "erase", *first, "--yes")
    assert keys(site, "p") == ["p/P1-b/a.svs", "p/P10/a.svs", "p/P20_HE.svs", "p/P2_HE.svs"]


def test_a_schedule_takes_its_folder_and_no_missing_value(site: Site) -> None:
    site.add_space("s")
    options = ["--space", "s", "--prefix", "P1", "--filter", "not stain = HE"]
    site.scan("he.svs", "--space", "s", "--path", "P1/he.svs", "--attribute", "stain=HE")
    site.scan("unknown.svs", "--space", "s", "--path", "P1/unknown.svs")
    site.scan("other.svs", "--space", "s", "--path", "P10/other.svs", "--attribute", "stain=ER")
    wanted = site.scan("er.svs", "--space", "s", "--path", "P1/er.svs", "--attribute", "stain=ER")
    schedule = site.json("schedules", "add", "0 0 1 1 *", "tissue", *options)["id"]
    site.run("schedules", "run", schedule)
    batch = eventually(lambda: site.get(f"schedules/{schedule}").get("last_batch"))
    runs = eventually(lambda: site.get(f"batches/{batch}/runs")["items"])
    assert [run["inputs"] for run in runs] == [[wanted]]


def test_a_change_stays_in_the_places_that_are_named(site: Site, client: Any) -> None:
    lung = site.scan("l17.svs", "--space", "lung", "--attribute", "pid=17")
    site.scan("b17.svs", "--space", "breast", "--attribute", "pid=17")
    patient = ["--filter", "pid = 17"]
    site.write("both.csv", b"file,age\nl17.svs,61\nb17.svs,48\n")
    commands = ["rm", "materials erase --yes", "materials set --attribute a=1", "materials hold --legal Claim"]
    for command in [*commands, "materials population 1", "materials attach both.csv"]:
        assert "1 in the space 'breast', 1 in the space 'lung'" in refusal(site, *command.split(), *patient), command
    with pytest.raises(Exception, match="everywhere=True"):
        client.select("pid = 17").set_attributes({"a": 1})
    assert attributes(site, "lung") == attributes(site, "breast") == [{"pid": "17"}]
    assert len(site.json("ls", *patient)) == 2

    assert client.select("pid = 17").set_attributes({"a": 1}, everywhere=True) == 2
    assert site.json("materials", "set", *patient, "--everywhere", "--attribute", "a=2")["changed"] == 2
    named = ["--filter", "pid = 17 and space in (lung, breast)"]
    assert site.json("materials", "set", *named, "--attribute", "a=3")["changed"] == 2
    site.write("one.csv", b"file,age\nl17.svs,61\n")
    assert "attached to 1 file" in site.run("materials", "attach", "one.csv", *patient)

    site.run("rm", lung)
    assert "in 2 places" in refusal(site, "materials", "erase", *patient, "--yes")


def test_without_a_terminal_only_what_is_final_needs_yes(site: Site) -> None:
    store(site, "kept", "a/1.svs", "b/1.svs")
    store(site, "scratch", "a/1.svs")
    site.run("spaces", "set", "scratch", "--skip-trash", "true")
    site.run("cases", "add", "lab", "S26-77")
    final = [
        "rm --for-good --space kept --prefix kept/a",
        "rm --space scratch --prefix scratch/a",
        "cases rm --for-good S26-77",
    ]
    for command in [*final, "materials erase --space kept --prefix kept/a", "materials erase --case S26-77"]:
        assert "add --yes" in refusal(site, *command.split()), command
    assert "would delete" in site.run("rm", "--for-good", "--dry-run", "--space", "kept", "--prefix", "kept/a")
    assert keys(site, "kept") + keys(site, "scratch") == ["kept/a/1.svs", "kept/b/1.svs", "scratch/a/1.svs"]

    for command in final:
        site.run(*command.split(), "--yes")
    [last] = site.files("kept")
    site.run("rm", "--space", "kept", "--prefix", "kept/b")
    site.run("materials", "erase", last["material"])
    assert keys(site, "kept") + keys(site, "scratch") == []


def test_a_period_in_m_is_refused(site: Site) -> None:
    for command in ["spaces set scans --expires-in 6m", "cluster token --expires-in 6m", "find --unused-since 6m"]:
        assert "write 6min for minutes, or 6mo for months" in refusal(site, *command.split()), command


def test_versions_of_one_path_return_as_they_were(site: Site, client: Any, tmp_path: Path) -> None:
    def put(text: str) -> None:
        (tmp_path / "a.txt").write_text(text)
        site.run("put", tmp_path / "a.txt", "--space", "v", "--path", "q/a.txt")

    def read() -> str:
        return site.run("get", "--space", "v", "q/a.txt", "-o", "-")

    folder = ["--space", "v", "--prefix", "q"]
    put("draft")
    put("final")
    overwrite = site.json("materials", "deletions")[0]["id"]
    site.run("rm", *folder)
    assert "earlier versions that stay in the trash: 1" in site.says("materials", "undo", *folder)[1]
    assert (keys(site, "v"), read()) == (["q/a.txt"], "final")

    site.run("materials", "undo", overwrite, "--replace")
    assert (keys(site, "v"), read()) == (["q/a.txt"], "draft")
    assert "--yes" in refusal(site, "materials", "purge", *folder)
    assert "deleted m-" in site.run("materials", "purge", *folder, "--yes")
    assert "no file matches" in site.says("materials", "undo", *folder)[1]
    assert read() == "draft"
    for slip in ["created > 30d", "not created > 2026", "created != today", "created < 2027-02-30"]:
        assert "has dates" in refusal(site, "rm", "--space", "v", "--filter", slip)
    with pytest.raises(Exception, match="prefix is empty"):
        client.select(space="v", prefix="").set_attributes({"a": "1"})


def test_a_wrong_overwrite_is_undone_without_the_right_one_before_it(site: Site, tmp_path: Path) -> None:
    def put(folder: str, text: str) -> str:
        (tmp_path / folder).mkdir(exist_ok=True)
        (tmp_path / folder / "a.txt").write_text(text)
        return site.says("put", tmp_path / folder, "--space", "w")[1]

    put("report", "draft")
    put("slides", "good")
    assert "earlier uploads" not in put("report", "final")
    assert "also has what earlier uploads overwrote" in put("slides", "bad")
    site.run("materials", "undo", "--space", "w", "--prefix", "slides", "--replace")
    texts = [site.run("get", "--space", "w", path, "-o", "-") for path in keys(site, "w")]
    assert texts == ["final", "good"]
