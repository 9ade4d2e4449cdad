"""Searches the slide names in names.txt with SQLite. Prints the number of results and the milliseconds as JSON."""

import json
import sqlite3
import sys
import time
from pathlib import Path


def open_database() -> sqlite3.Connection:
    exists = Path("slides.db").exists()
    database = sqlite3.connect("slides.db")
    database.execute("PRAGMA mmap_size = 4000000000")
    if not exists:
        names = Path("names.txt").read_text().splitlines()
        database.execute("CREATE TABLE slides (id INTEGER PRIMARY KEY, case_name TEXT, name TEXT)")
        database.executemany("INSERT INTO slides VALUES (NULL, ?, ?)", ((name.split()[0], name) for name in names))
        database.executescript("CREATE INDEX by_name ON slides (name); CREATE INDEX by_case ON slides (case_name, name)")
    return database


def main(kind: str, word: str, order: str) -> None:
    database = open_database()
    where, values = ("WHERE name LIKE ?", [f"%{word}%"]) if word else ("", [])
    started = time.perf_counter()
    if kind == "cases":
        query = f"SELECT count(*) OVER (), case_name FROM slides {where} GROUP BY case_name ORDER BY max(id) DESC LIMIT 30"
        total = database.execute(query, values).fetchall()[0][0]
    else:
        by = "name" if order == "name" else "id DESC"
        database.execute(f"SELECT * FROM slides {where} ORDER BY {by} LIMIT 30", values).fetchall()
        total = database.execute(f"SELECT count(*) FROM slides {where}", values).fetchone()[0]
    print(json.dumps([total, (time.perf_counter() - started) * 1000]))


main(*sys.argv[1:])
