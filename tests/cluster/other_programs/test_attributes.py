"""Who gets attributes, where they travel, and what filters make of them."""

import json
import random
import sqlite3

import boto3
import pytest
import requests
from study_files import attach, attributes, select, store, workbook
from test_lost_cases import recover, restore
from two_sites import sites

VALUES = {
    "Patient ID": ["00123", "0123", "P-7"],
    "diagnosis": ["ILC", "ilc", "IDC", "in situ", "Paget's"],
    "Größe": [-1, 2, 2.5, 9, 10, 100],
    "day": ["2025-12-31", "2026-01-02", "2026-10-01"],
}


@pytest.fixture
def site(tmp_path_factory):
    with sites(tmp_path_factory, 1) as [site]:
        yield site.found()


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """For the tests that keep to a space of their own."""
    with sites(tmp_path_factory, 1) as [site]:
        yield site.found()


def literal(value):
    return "'" + value.replace("'", "''") + "'" if isinstance(value, str) else str(value)


def random_filter(rng, depth=3):
    """Returns a filter, and the same in SQL."""
    if depth and rng.random() < 0.7:
        form = rng.choice(["{} and {}", "{} or {}", "({} or {})", "not ({} and {})", "not {}"])
        parts = zip(random_filter(rng, depth - 1), random_filter(rng, depth - 1), strict=True)
        return [form.format(*pair) for pair in parts]
    name = rng.choice(list(VALUES))
    low, high = map(literal, sorted(rng.choices(VALUES[name], k=2)))
    tests = [f"= {low}", f"!= {low}", f"in ({low}, {high})", f"not in ({low}, {high})", "is empty", "is not empty"]
    if name in ("Größe", "day"):
        tests += [f"< {low}", f"<= {low}", f"> {high}", f">= {high}", f"between {low} and {high}"]
    test = rng.choice(tests)
    return f'"{name}" {test}', f'("{name}" {test.replace("empty", "null")})'


def test_random_filters_agree_with_sqlite(site):
    rng = random.Random(1)
    database = sqlite3.connect(":memory:")
    database.execute('CREATE TABLE slides (space, name, "Patient ID", diagnosis COLLATE NOCASE, Größe, day)')
    site.add_space("one", reader="reader", senior="writer", outsider="dropper")
    site.add_space("two", senior="reader", outsider="manager")
    for space in "one", "two", "three":
        rows = [[f"{space}{n}.svs", *(rng.choice([*it, None]) for it in VALUES.values())] for n in range(20)]
        store(site, space, *(row[0] for row in rows))
        attach(site, space, "\n".join(",".join(str(it or "") for it in row) for row in [["file", *VALUES], *rows]))
        database.executemany(f"INSERT INTO slides VALUES ('{space}', ?, ?, ?, ?, ?)", rows)
    readable = {"reader": "'one'", "senior": "'one', 'two'", "outsider": "'two'", None: "space"}
    for _ in range(400):
        user = rng.choice(list(readable))
        text, sql = random_filter(rng)
        expected = database.execute(f"SELECT name FROM slides WHERE space IN ({readable[user]}) AND ({sql})")
        found = [(row["material"]["name"],) for row in select(site, user, filter=text)["items"]]
        assert sorted(found) == sorted(expected), (user, text)


def test_a_change_takes_the_right_to_rename_and_is_audited_without_values(shared):
    shared.add_space("changed", reader="writer", senior="manager")
    material = shared.scan("a.svs", "--space", "changed")
    for user, entry, succeeds in ("reader", "a=b", False), ("senior", "goup-path=x", False), ("senior", "dx=ILC", True):
        status, printed = shared.says(
            "materials", "set", material, "--attribute", entry, "--token", shared.tokens[user]
        )
        assert (status == 0) == succeeds, printed
    assert attributes(shared, "changed") == [{"dx": "ILC"}]
    log = shared.request("/v1/audit").text
    assert "set_attributes" in log
    assert "ILC" not in log


def test_links_and_key_pairs_get_them_only_on_request(shared):
    shared.scan("a.svs", "--space", "linked", "--attribute", "batch=7")
    attach(shared, "linked", "name,dx,Patient ID\na,ILC,00123\n")
    for flags, headers in ([], {}), (["--attributes"], {"batch": "7", "dx": "ILC"}):
        link = shared.run("shares", "add", "linked", "--hide=nothing", *flags).rstrip("/")
        assert ("00123" in requests.get(f"{link}/a.svs.attributes.json").text) == bool(flags)
        pair = shared.json("shares", "add-key", "linked", *flags)
        session = boto3.Session(pair["id"], pair["secret_key"], region_name="us-east-1")
        head = session.client("s3", endpoint_url=shared.url).head_object(Bucket="linked", Key="a.svs")
        assert (head["Metadata"], head.get("MissingMeta", 0)) == (headers, len(flags))
    listed = shared.run("shares", "ls")
    assert (listed.count("link with attributes"), listed.count("S3 read with attributes")) == (1, 1)
    assert shared.says("shares", "add", "linked", "--attributes", "--hide", "identifiers")[0] == 4


def test_what_came_with_the_upload_is_as_protected_as_what_was_set(shared):
    """Anonymous readers, tokens for one file and every key pair got a patient's id that `put --attribute` had sent."""
    material = shared.scan("a.svs", "--space", "atlas", "--attribute", "patient=P4711", "--attribute", "stain=CD20")
    shared.run("materials", "set", material, "--attribute", "dx=ILC")
    shared.run("spaces", "set", "atlas", "--visibility", "anonymous")
    viewer = {"token": shared.run("cluster", "token", "--role", "viewer", "--material", material)}

    def read(path, **query):
        return requests.get(f"{shared.url}/v1/{path}", params=query, timeout=60)

    answers = [
        read(f"materials/{material}"),
        read(f"materials/{material}", **viewer),
        read("spaces/atlas/files"),
        read("selection", space="atlas", described="true"),
        read("materials", space="atlas"),
        read("search/materials", space="atlas"),
    ]
    assert all(material in answer.text for answer in answers[:3])
    upload = requests.head(f"{shared.url}/v1/uploads/{material}", params=viewer, allow_redirects=True, timeout=60)
    assert "Upload-Metadata" not in upload.headers
    for answer in answers:
        assert not [word for word in ("P4711", "CD20", "ILC") if word in answer.text], answer.url
    for condition in "patient = P4711", "stain = CD20", 'words("P4711")':
        assert material not in read("selection", space="atlas", filter=condition).text
        assert material in str(select(shared, "reader", space="atlas", filter=condition)["items"])

    for flags, expected in ([], {}), (["--write"], {"patient": "P4711", "stain": "CD20"}):
        pair = shared.json("shares", "add-key", "atlas", *flags)
        session = boto3.Session(pair["id"], pair["secret_key"], region_name="us-east-1")
        head = session.client("s3", endpoint_url=shared.url).head_object(Bucket="atlas", Key="a.svs")
        assert head["Metadata"] == expected
    shared.run("spaces", "export", "atlas", "atlas")
    assert json.loads((shared.folder / "atlas/a.svs.info").read_text())["metadata"] == expected


def test_a_hidden_column_is_attached_only_if_it_is_named(shared):
    store(shared, "hiding", "a.svs")
    book = workbook(Patients=[["name", "Patient name", "Grade"], ["a", "Ada", 2]])
    book["Patients"].column_dimensions["B"].hidden = True
    assert "hidden columns are left out: Patient name" in attach(shared, "hiding", book)
    assert attributes(shared, "hiding") == [{"Grade": "2"}]
    attach(shared, "hiding", book, "--only", "Patient name")
    assert attributes(shared, "hiding") == [{"Grade": "2", "Patient name": "Ada"}]


@pytest.mark.parametrize("scope", ["--all", "study"])
def test_changes_reach_the_second_site(site, tmp_path_factory, scope):
    store(site, "study", "a.svs")
    with sites(tmp_path_factory, 1) as [second]:
        second.tokens = {}
        for row, expected in ("ILC,2", {"dx": "ILC", "Größe": "2"}), ("IDC,", {"dx": "IDC"}):
            attach(site, "study", f"name,dx,Größe\na,{row}\n")
            site.replicate(second, scope)
            copy = select(second, space="study")["items"][0]["material"]
            assert {name: copy["metadata"][name] for name in copy["attached"]} == expected


def test_they_return_with_a_recovered_file(site):
    material = site.scan("a.svs", "--space", "study")
    values = {f"column {number}": f"lobular {number}" for number in range(199)}
    attach(site, "study", f"name,{','.join(values)}\na,{','.join(values.values())}\n")
    site.wait_until_idle()
    restore(site, "--cluster", json.loads((site.folder / "0/node.json").read_text())["cluster"])
    recover(site, [material])
    found = site.get(f"materials/{material}")
    assert (found["metadata"], set(found["attached"])) == (values, set(values))


def test_they_stay_with_a_slide_that_intake_moves_to_its_case(shared):
    # The rule gets this space only afterwards, or the slide would have left it before the sheet comes.
    shared.add_space("unsorted", outsider="writer", senior="writer")
    material = shared.scan("S26-00007_A1.svs", "--space", "unsorted")
    attach(shared, "unsorted", "name,diagnosis\nS26-00007_A1,lobular\n")
    shared.run("cases", "intake", "lab", "--space", "unsorted", "--file")
    assert shared.filed("S26-00007")["metadata"] == {"diagnosis": "lobular"}
    assert select(shared, "reader", filter="diagnosis = lobular and case = S26-00007")["total"] == 1
    for path in "selection", "spaces/unsorted/arrivals", f"materials/{material}":
        assert "lobular" not in shared.by("outsider", f"GET {path}").text
