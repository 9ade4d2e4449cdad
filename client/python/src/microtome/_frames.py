"""Converts between the cluster's tables and those of pandas."""

import math
from collections.abc import Callable
from datetime import datetime
from typing import Any

from ._transport import Json


def frame_of(pandas: Any, columns: list[Json], rows: list[Json]) -> Any:
    """Gives each column its type. A value that does not have it is missing, and the cluster's notes count those."""
    values_by_title = {}
    for column in columns:
        values: Any = [row.get(column["key"], column["otherwise"]) for row in rows]
        if convert := _CONVERSIONS.get(column["kind"]):
            values = [_converted(value, convert) for value in values]
        if column["kind"] == "date":
            values = pandas.to_datetime(values, errors="coerce")
        elif column["kind"] in ("integer", "number") and all(value is None for value in values):
            values = pandas.Series(values, dtype="float64")
        values_by_title[column["title"]] = values
    return pandas.DataFrame(values_by_title)


def columns_of_digits(table: Any) -> list[str]:
    """Returns the columns whose texts all look like numbers. Somebody has made those text on purpose."""
    names = []
    for name, column in table.select_dtypes(exclude="number").items():
        values = list(column.dropna())
        if values and all(isinstance(value, str) and _converted(value, _number) is not None for value in values):
            names.append(str(name))
    return names


def _converted(value: Any, convert: Callable[[Any], object]) -> object:
    try:
        return None if value is None else convert(value)
    except ValueError:
        return None


def _number(value: Any) -> float | None:
    number = float(value)
    return number if math.isfinite(number) else None


def _truth(value: Any) -> bool | None:
    return {"true": True, "false": False}.get(str(value).lower())


_CONVERSIONS: dict[str, Callable[[Any], object]] = {
    "integer": int,
    "number": _number,
    "boolean": _truth,
    "date": datetime.fromisoformat,
}
