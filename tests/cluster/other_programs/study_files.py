"""Slides, workbooks and tables for the tests of studies."""

import csv
import io

import openpyxl
from scanner_room import slide


def store(site, space, *paths):
    """Uploads slides below the key `space`, and waits until nothing is pending."""
    for path in paths:
        site.write(f"{space}/{path}", slide(space + path))
    site.run("put", space, "--space", space)
    site.wait_until_idle()


def select(site, user=None, **query):
    response = site.request("/v1/selection", token=site.tokens.get(user), params={"limit": 1000} | query)
    assert response.ok, response.text
    return response.json()


def attributes(site, space):
    return [row["material"].get("metadata", {}) for row in select(site, space=space)["items"]]


def workbook(**sheets):
    book = openpyxl.Workbook()
    book.remove(book.active)
    for name, rows in sheets.items():
        sheet = book.create_sheet(name)
        for row in rows:
            sheet.append(row)
    return book


def attach(site, space, sheet, *flags, status=0):
    """Takes the text of a CSV file, or a workbook. Returns what the command prints."""
    if isinstance(sheet, str):
        site.write("sheet", sheet.encode())
    else:
        sheet.save(site.folder / "sheet")
    found, printed = site.says("materials", "attach", "sheet", "--space", space, *flags)
    assert found == status, printed
    return printed


def rows_of(text):
    return list(csv.DictReader(io.StringIO(text.removeprefix("\ufeff"))))


def table(site, space, *flags):
    return rows_of(site.run("materials", "table", "--space", space, *flags))
