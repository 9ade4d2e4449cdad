"""Columns keep their meaning: in filters, in pandas, and on their way through a spreadsheet."""

import datetime
import importlib
import random
import subprocess

import pandas
import pytest
import requests
from manual_pages import DOCS
from study_files import attach, attributes, rows_of, select, store, table
from two_sites import Site

SLIDES = [f"s{number:02}" for number in range(16)]
MARKS = ["NA", "'--", "#N/A", "[Not Available]", ""]
DAY = datetime.date(2026, 1, 1)
# For each kind of column, a random value and the text that a sheet has for it.
KINDS = {
    "count": lambda rng: (value := rng.randrange(-3, 6), str(value)),
    "size": lambda rng: (value := rng.randrange(1, 12) / 4, f"{value:.2f}"),
    "share": lambda rng: (value := rng.randrange(0, 21) * 5, f"{value}%"),
    "flag": lambda rng: (value := rng.random() < 0.5, rng.choice([str(value), str(value).upper()])),
    "day": lambda rng: (pandas.Timestamp(value := DAY + datetime.timedelta(rng.randrange(9))), str(value)),
    "word": lambda rng: (value := rng.choice(["ILC", "IDC", "+", "-", "+/-", "1/12", "Größe", "=A1"]), value),
    "id": lambda rng: (value := rng.choice(["0098", "0099", "007", "1001"]), value),
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site")) as site:
        site.found()
        store(site, "drawn", *(f"{name}.svs" for name in SLIDES))
        yield site


@pytest.fixture
def client(site, monkeypatch):
    monkeypatch.syspath_prepend(DOCS.parent / "client/python/src")
    return importlib.import_module("microtome").Client(site.url, token=site.token)


def attach_random_sheet(site, rng, suffix):
    """Returns the values that the sheet means."""
    meant = {}
    written = {"slide": SLIDES}
    for kind in rng.sample(sorted(KINDS), len(KINDS)):
        # Among words NA is a word, and beside + two dashes are a score.
        marks = {"word": MARKS[2:], "id": MARKS[1:]}.get(kind, MARKS)
        cells = [(None, rng.choice(marks)) if rng.random() < 0.2 else KINDS[kind](rng) for _ in SLIDES]
        cells[0] = ("007", "007") if kind == "id" else KINDS[kind](rng)
        meant[f"{kind}{suffix}"], written[f"{kind}{suffix}"] = zip(*cells, strict=True)
    attach(site, "drawn", pandas.DataFrame(written).to_csv(index=False, sep=rng.choice(",;\t")))
    return pandas.DataFrame(meant)


def random_filter(rng, frame, depth):
    """Returns its text, and what pandas makes of it."""
    if depth and rng.random() < 0.7:
        (one, first), (other, second) = (random_filter(rng, frame, depth - 1) for _ in range(2))
        both = [(f"({one} and {other})", first & second), (f"({one} or {other})", first | second)]
        return rng.choice([*both, (f"not ({one})", ~first)])
    name = rng.choice(list(frame))
    column = frame[name]
    values = sorted(rng.choices(list(column.dropna()), k=2))
    low, high = (literal(value) for value in values)
    choices = [
        (f"{name} = {low}", column == values[0]),
        (f"{name} != {low}", column != values[0]),
        (f"{name} in ({low}, {high})", column.isin(values)),
    ]
    if not name.startswith(("word", "id", "flag")):
        choices += [
            (f"{name} < {high}", column < values[1]),
            (f"{name} between {low} and {high}", column.between(*values)),
        ]
    # A comparison with a missing value is neither true nor false.
    choices = [(text, met.astype("boolean").mask(column.isna())) for text, met in choices]
    return rng.choice([(f"{name} is empty", column.isna().astype("boolean")), *choices])


def literal(value):
    if isinstance(value, pandas.Timestamp):
        return str(value.date())
    return f'"{value}"' if isinstance(value, str) else str(value)


def values_of(frame):
    return {name: [None if pandas.isna(value) else value for value in frame[name]] for name in frame}


@pytest.mark.parametrize("seed", range(4))
def test_selections_and_tables_equal_those_of_pandas(site, client, seed):
    rng = random.Random(seed)
    meant = attach_random_sheet(site, rng, seed)
    for _ in range(60):
        text, expected = random_filter(rng, meant, 2)
        found = [row["cells"]["name"] for row in select(site, space="drawn", filter=text)["items"]]
        assert found == [f"{name}.svs" for name in pandas.Series(SLIDES)[expected.fillna(False)]], text
    for name in (f"size{seed}", f"day{seed}"):
        found = [row["cells"]["name"] for row in select(site, space="drawn", sort=name)["items"]]
        assert found == [f"{SLIDES[row]}.svs" for row in meant.sort_values(name, kind="stable").index]
    site.run("materials", "table", "--space", "drawn", "--filter", "name > s07.svs", "-o", "part.parquet")
    part = pandas.read_parquet(site.folder / "part.parquet")
    assert [name for name in part if name in meant] == list(meant)
    assert values_of(part[list(meant)]) == values_of(meant[8:])
    study = client.select(space="drawn")
    whole = study.table()
    assert values_of(whole[list(meant)]) == values_of(meant)
    with pytest.warns(UserWarning, match="own columns"):
        assert study.attach(whole)["changes"]["changed"] == 0


@pytest.mark.needs("soffice")
def test_a_table_that_libreoffice_has_saved_changes_nothing(site):
    for seed in (10, 11):
        attach_random_sheet(site, random.Random(seed), seed)
    site.run("run", "tissue", "--space", "drawn", "--follow")
    before = attributes(site, "drawn"), site.json("materials", "columns", "--space", "drawn")
    for name, note in ("table.xlsx", "keeps 12% as 0.12"), ("table.csv", "an apostrophe in front"):
        assert note in site.says("materials", "table", "--space", "drawn", "-o", name)[1]
    profile = f"-env:UserInstallation={(site.folder / 'profile').as_uri()}"
    command = ["soffice", profile, "--headless", "--convert-to", "xlsx", "--outdir", "saved", "table.xlsx"]
    subprocess.run(command, cwd=site.folder, check=True, capture_output=True)
    for name in ("saved/table.xlsx", "table.csv"):
        assert "0 with new values" in site.run("materials", "attach", name, "--space", "drawn")
        assert (attributes(site, "drawn"), site.json("materials", "columns", "--space", "drawn")) == before


def test_a_column_is_corrected_and_a_sheet_undone_by_those_who_may(site, client):
    site.add_space("owned", reader="writer")
    store(site, "owned", "a.svs", "b.svs", "c.svs")
    printed = attach(site, "owned", "name,age,region\na,61,EU\nb,>89,NA\nc,50,EU\n")
    assert "'>89' is no number" in printed
    assert "NA counts as a word in region" in printed
    writer = ["--space", "owned", "--token", site.tokens["reader"]]
    for words in (["columns", "age", "--type", "number"], ["unattach"]):
        assert "may not change" in site.says("materials", *words, *writer)[1]
    study = client.select(space="owned")
    with pytest.warns(UserWarning, match="no number"):
        study.correct_columns("age", type="number")
    with pytest.warns(UserWarning, match="no number"):
        frame = study.table()
    assert frame["age"].sum() == 111
    with pytest.warns(UserWarning, match="values that stay|own columns|no number|as a word"):
        assert study.attach(frame)["changes"]["changed"] == 0
    assert [row["age"] for row in table(site, "owned")] == ["61", ">89", "50"]

    before = attributes(site, "owned")
    with pytest.warns(UserWarning, match="slides without a row|earlier values") as warned:
        study.attach(pandas.Series({"a": "US", "b": None}, name="region"))
    assert any("'EU' becomes 'US'" in str(warning.message) for warning in warned)
    with pytest.raises(Exception, match="cannot compare two columns"):
        client.select("region != age", space="owned").set_attributes({"region": None})
    assert "'US' becomes 'EU'" in site.run("materials", "unattach", "--space", "owned")
    assert attributes(site, "owned") == before
    assert "nothing to undo" in site.says("materials", "unattach", "--space", "owned")[1]


def test_results_are_filtered_only_by_those_who_may_read_them(site):
    store(site, "open", "a.svs", "b.svs")
    site.run("run", "tissue", "--space", "open", "--filter", "name = a.svs", "--follow")
    site.run("spaces", "set", "open", "--visibility=anonymous")
    page = select(site, space="open", filter="tissue.fraction >= 0", described="true")
    assert [row["cells"]["tissue.state"] for row in page["items"]] == ["done"]
    assert page["notes"] == ["slides that have no 'tissue.fraction': 1"]
    query = {"space": "open", "filter": "tissue.fraction >= 0"}
    assert not requests.get(f"{site.url}/v1/selection", params=query).ok
    status, printed = site.says("schedules", "add", "arrival", "stain", "--space=open", "--filter", query["filter"])
    assert (status, "a file arrives without it" in printed) == (4, True)


def test_a_sheet_that_mentions_the_folder_does_not_win_over_that_of_the_patients(site):
    store(site, "lihc", "P1_HE.svs")
    with pandas.ExcelWriter(site.folder / "outcomes.xlsx") as book:
        pandas.DataFrame({"patient": ["P1"], "days": [40]}).to_excel(book, sheet_name="Outcomes", index=False)
        pandas.DataFrame({"Type": ["LIHC"], "n": [377]}).to_excel(book, sheet_name="Tests", index=False)
    assert "both name slides" in site.says("materials", "attach", "outcomes.xlsx", "--space", "lihc")[1]


def test_a_table_says_which_rows_are_no_slides(site):
    site.scan("scan.svs", "--space", "portal")
    site.write("download.log", b"done")
    site.run("put", "download.log", "--space", "portal")
    assert "no slides have rows too: 1" in site.says("materials", "table", "--space", "portal")[1]
    assert "no slides" not in site.says("materials", "table", "--space", "portal", "--filter", "kind = slide")[1]


def test_marks_are_rows_with_their_size(site, client):
    material = site.scan("marked.svs", "--space", "marks")
    site.scan("blank.svs", "--space", "marks")
    attach(site, "marks", "name,group\nmarked,treated\n")
    site.run("materials", "set", material, "--pixel-size", "0.25")
    shapes = {
        "area": ("Polygon", [[[0, 0], [40, 0], [40, 20], [0, 20], [0, 0]]], {"classification": {"name": "Tumour"}}),
        "cell": ("Point", [1, 1], {"objectType": "cell"}),
        "line": ("LineString", [[0, 0], [12, 16]], {"name": "Depth", "metadata": {"ANNOTATION_DESCRIPTION": "deep"}}),
    }
    changes = [
        {
            "id": id,
            "feature": {"type": "Feature", "geometry": {"type": kind, "coordinates": points}, "properties": more},
        }
        for id, (kind, points, more) in shapes.items()
    ]
    site.request(f"/v1/materials/{material}/annotations", "POST", json={"changes": changes}).raise_for_status()
    names = ["group", "mark.class", "mark.name", "mark.comment", "mark.area_um2", "mark.length_um"]
    rows = rows_of(site.run("materials", "table", "--space", "marks", "--marks"))
    assert [[row[name] for name in names] for row in rows] == [
        ["treated", "Tumour", "", "", "50.0", ""],
        ["treated", "", "Depth", "deep", "", "5.0"],
    ]
    with pytest.warns(UserWarning, match="no row: 1"):
        assert client.select(space="marks").marks()["mark.author"].notna().all()
