"""Filters the rows of sheet.csv with SQLite, in memory. Prints their number and the median milliseconds as JSON."""

import csv
import json
import sqlite3
import statistics
import sys
import timeit


def main(condition: str, sort: str, rounds: int) -> None:
    database = sqlite3.connect(":memory:")
    with open("sheet.csv", newline="") as file, open("fractions.json") as fractions:
        sheet = csv.reader(file)
        names = ["path", *next(sheet)[1:], '"tissue.fraction"']
        rows = ([*row, fraction] for row, fraction in zip(sheet, json.load(fractions), strict=True))
        database.execute(f"CREATE TABLE slides ({', '.join(f'{name} NUMERIC COLLATE NOCASE' for name in names)})")
        database.executemany(f"INSERT INTO slides VALUES ({', '.join('?' * len(names))})", rows)
    database.execute(f'CREATE INDEX by_order ON slides ("{sort}", path)')

    def first_page() -> int:
        database.execute(f'SELECT * FROM slides WHERE {condition} ORDER BY "{sort}", path LIMIT 50').fetchall()
        return int(database.execute(f"SELECT count(*) FROM slides WHERE {condition}").fetchone()[0])

    print(json.dumps([first_page(), statistics.median(timeit.repeat(first_page, number=1, repeat=rounds)) * 1000]))


main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
