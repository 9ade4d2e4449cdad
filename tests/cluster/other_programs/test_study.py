"""From slides and a sheet to one table."""

import datetime
import importlib
import re

import openpyxl
import pandas
import pytest
import xlsxwriter
from manual_pages import DOCS, blocks, run
from scanner_room import slide
from servers import eventually
from study_files import attach, attributes, rows_of, select, store, table, workbook
from transcripts import steps
from two_sites import Site


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site")) as site:
        yield site.found()


def test_the_manual_needs_four_commands(site, monkeypatch):
    page = "guide/study.md"
    introduction = (DOCS / page).read_text().split("\n## ")[0]
    rows = [line.split(" | ") for line in re.findall(r"^\| (.*) \|$", introduction, re.M)]
    workbook(Patients=rows).save(site.folder / "clinical.xlsx")
    for row in rows[1:]:
        site.write(f"slides/{row[0]}.svs", slide(row[0]))
    script = "".join(command for block in blocks(page, "console") for command, _ in steps(block))
    assert len(script.splitlines()) == 4
    expected = rows_of(*blocks(page, "csv"))
    for _ in range(2):
        run(script, site.folder, site.environment)
        found = rows_of((site.folder / "results.csv").read_text())
        assert [{name: row[name] for name in expected[0]} for row in found] == expected
    assert [row["tissue.state"] for row in table(site, "study")] == ["done", "missing", "done", "missing"]

    monkeypatch.syspath_prepend(DOCS.parent / "client/python/src")
    monkeypatch.chdir(site.folder)
    names = {"client": importlib.import_module("microtome").Client(site.url, token=site.token)}
    exec(*blocks("reference/python.md", "py"), names)
    assert names["table"][["Patient ID", "Age"]].values.tolist() == [["00123", 61], ["00125", 55]]
    assert names["lobular"].set_attributes({"Age": None}) == 2
    assert list(names["lobular"]) == []


def test_a_workbook_is_read_as_it_is_shown(site):
    store(site, "book", "a.svs", "b.svs")
    rows = [
        ["Study of March"],
        [],
        ["Name", "Patient ID", "Größe", "Day", "Site"],
        ["A.SVS", 123, 1.234, datetime.date(2026, 4, 3), "north"],
        [],
        ["b", "00124", 2, None, None],
    ]
    book = workbook(Notes=[["Read me"]], Data=rows)
    book["Data"]["B4"].number_format = "00000"
    book["Data"].merge_cells("E4:E6")
    attach(site, "book", book)
    assert attributes(site, "book") == [
        {"Patient ID": "00123", "Größe": "1.234", "Day": "2026-04-03", "Site": "north"},
        {"Patient ID": "00124", "Größe": "2", "Site": "north"},
    ]
    assert "--sheet" in attach(site, "book", workbook(Old=rows, New=rows), status=4)


def test_doubts_store_nothing_and_attaching_again_updates(site):
    store(site, "twins", "a/1x.svs", "b/1x.svs", "c.svs")
    sheet = "name,grade,note\n1x,1,\nc,2,old\nd,3,\n"
    assert "a/1x.svs" in attach(site, "twins", sheet, status=1)
    assert "cell B2" in attach(site, "twins", "name,day\nc,03/04/2026\n", status=4)
    assert "second header" in attach(site, "twins", "slide,ER,PR\nc,1,2\n\nFile,PR %,ER %\na/1x,3,4\n", status=4)
    attach(site, "twins", "name,grade\nc,9\n", "--dry-run")
    assert attributes(site, "twins") == [{}, {}, {}]
    attach(site, "twins", sheet, "--partial")
    attach(site, "twins", "name;note\nb/1x;new\nc;\n")
    assert attributes(site, "twins") == [{}, {"note": "new"}, {"grade": "2"}]


def test_text_stays_text(site):
    store(site, "texts", "a.svs")
    attach(site, "texts", "name,id,note,change\na,00123,=1+1,-2.5\n")
    [row] = table(site, "texts")
    assert [row["id"], row["note"], row["change"]] == ["00123", "'=1+1", "-2.5"]
    site.run("materials", "table", "--space", "texts", "-o", "texts.parquet")
    frame = pandas.read_parquet(site.folder / "texts.parquet")
    assert frame[["id", "note", "change"]].values.tolist() == [["00123", "=1+1", -2.5]]


def test_a_table_can_be_attached_again(site):
    store(site, "again", "a.svs", "b.svs")
    attach(site, "again", "name,ER,code,tissue.fraction\na,+,1.10,99\nb,-,1.1,99\n")
    site.run("run", "tissue", "--space", "again", "--follow")
    site.run("materials", "table", "--space", "again", "-o", "again.parquet")
    frame = pandas.read_parquet(site.folder / "again.parquet")
    assert frame["code"].tolist() == ["1.10", "1.1"]
    assert frame["tissue.fraction"].max() <= 1 < frame["attribute.tissue.fraction"].min()
    before = attributes(site, "again")
    attach(site, "again", site.run("materials", "table", "--space", "again"))
    assert attributes(site, "again") == before


def test_a_table_survives_a_spreadsheet(site):
    store(site, "saved", "1_HE.svs", "2_HE.svs")
    texts = ["+", "00123", "1E3", "1/12", "=1+1", "False", "1,234", "_x0041_", "two\nlines"]
    header = ["name", "size", *(f"text {number}" for number in range(len(texts)))]
    rows = [header, ["1_HE", "2.50", *texts], ["2_HE", "0.30000000000000004", *texts]]
    sheet = "\n".join("\t".join(f'"{cell}"' for cell in row) for row in rows)
    attach(site, "saved", sheet, *(f"--text={name}" for name in header[2:]))
    before = attributes(site, "saved")
    site.run("materials", "table", "--space", "saved", "-o", "saved.xlsx")
    book = openpyxl.load_workbook(site.folder / "saved.xlsx")
    cells = {title.value: cell for title, cell in zip(book.active[1], book.active[2], strict=True)}
    assert [cells[name].value for name in header[1:]] == [2.5, *texts]
    assert {cells[name].data_type for name in header[2:]} == {"s"}
    site.run("materials", "attach", "saved.xlsx", "--space", "saved")
    assert attributes(site, "saved") == before
    cells["size"].value = 3
    assert "saved/1_HE.svs: '2.50' becomes '3'" in attach(site, "saved", book, "--only=size")


def test_formulas_that_nobody_has_computed_are_refused(site):
    store(site, "formulas", "a.svs")
    with xlsxwriter.Workbook(site.folder / "formulas.xlsx") as book:
        sheet = book.add_worksheet()
        sheet.write_row(0, 0, ["name", "index"])
        sheet.write_row(1, 0, ["a", "=45/90"])
    status, printed = site.says("materials", "attach", "formulas.xlsx", "--space", "formulas")
    assert (status, "cell B2 has a formula without a value" in printed) == (4, True)


def test_rows_of_patients_reach_their_slides(site):
    store(site, "patients", "P1_a.svs", "P1_b.svs", "P10_a.svs")
    assert "the start of names" in attach(site, "patients", "patient,donor id\nP1,D-7\nP10,D-8\n")
    assert "drug for 'D-7'" in attach(site, "patients", "Donor ID,age,drug\nD-7,61,a\nD-7,61,b\n")
    assert [found.get("age") for found in attributes(site, "patients")] == ["61", "61", None]


def test_a_filter_with_two_meanings_is_refused(site):
    store(site, "clash", "a.svs", "b.svs")
    book = workbook(Data=[[None, None, "ER"], ["Name", "Case", "percent", "score"], ["a", "S1", 90, "#REF!"]])
    book["Data"].merge_cells("C1:D1")
    assert "#REF! in D3" in attach(site, "clash", book)
    for text in "case != S1", '"ER percent" != null':
        assert site.says("rm", "--space", "clash", "--filter", text)[0] == 4
    for text, total in ("attribute.case = S1", 1), ("file.case is empty", 2), ('"ER percent" = 90', 1):
        assert select(site, space="clash", filter=text)["total"] == total


def test_the_row_of_a_class_follows_its_annotations(site):
    material = site.scan("drawn.svs", "--space", "drawn")
    areas = []
    for side in 20, 40, 20:
        geometry = {"type": "Polygon", "coordinates": [[[0, 0], [side, 0], [side, side], [0, side], [0, 0]]]}
        feature = {
            "type": "Feature",
            "id": "a",
            "geometry": geometry,
            "properties": {"classification": {"name": "Tumour"}},
        }
        change = {"id": "a", "feature": feature, "replaces": len(areas) or None}
        site.request(f"/v1/materials/{material}/annotations", "POST", json={"changes": [change]}).raise_for_status()
        assert ("have changed" in str(table(site, "drawn"))) == (side == 40)
        site.run("run", "ihc", "--space", "drawn", "--class", "Tumour", "--follow")
        [row] = table(site, "drawn")
        assert "have changed" not in row["ihc.warnings"]
        areas.append(float(row["ihc.region_mm2"]))
    assert areas == pytest.approx([0.0001, 0.0004, 0.0001])


def test_commands_share_the_selection(site):
    store(site, "same", "a.svs", "b.svs")
    attach(site, "same", "name,consent\na,yes\nb,no\n")
    for command in "ls", "find", "run tissue", "materials table", "materials trash", "rm":
        status, printed = site.says(*command.split(), "--space", "same", "--filter", "consnet = no")
        assert status != 0
        assert "'consent'" in printed
    site.run("schedules", "add", "arrival", "tissue", "--space", "same", "--filter", "consent = yes")
    eventually(lambda: [row.get("tissue.state") for row in table(site, "same")] == ["done", "missing"])
    site.run("materials", "set", "--space", "same", "--filter", "consent = no", "--attribute", "consent=yes")
    eventually(lambda: [row.get("tissue.state") for row in table(site, "same")] == ["done", "done"])
    site.run("materials", "trash", "--space", "same", "--filter", "name = b.svs")
    assert [row["path"] for row in table(site, "same")] == ["same/a.svs"]


def test_a_batch_outlives_a_restart(site):
    for number in range(20):
        site.write(f"many/{number}.svs", slide(number))
    site.write("many/notes.xml", b"<notes/>")
    site.run("put", "many", "--space", "many")
    assert select(site, space="many")["total"] == 21
    site.kill(0)
    batch = site.run("run", "tissue", "--space", "many")
    site.restart()
    repeated = site.json("run", "tissue", "--space", "many", "--follow")
    assert (repeated["runs"]["done"], repeated["runs"]["failed"], sum(repeated["skipped"].values())) == (20, 0, 1)
    eventually(lambda: site.get(f"batches/{batch}")["runs"]["done"] == 20)
    assert [row["tissue.state"] for row in table(site, "many", "--filter", "kind = slide")] == ["done"] * 20
