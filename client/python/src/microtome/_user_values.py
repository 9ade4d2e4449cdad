"""Takes the values of numpy, pandas and shapely without importing them."""

import json
import os
from collections.abc import Iterable, Mapping
from typing import Any


def by_position(values: Any) -> Any:
    """Returns something whose `[n]` is the nth value, or a table's nth row. In pandas, it would look in the index."""
    if hasattr(values, "iloc"):
        return values.to_numpy().copy()
    return values if hasattr(values, "__getitem__") else list(values)


def to_json(value: object) -> str:
    return json.dumps(value, default=_plain, separators=(",", ":"))


def _plain(value: Any) -> object:
    if hasattr(type(value), "__geo_interface__"):
        return value.__geo_interface__
    if hasattr(value, "isoformat"):
        return value.isoformat()
    if hasattr(value, "tolist"):
        return value.tolist()
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Iterable) and not isinstance(value, bytes):
        return list(by_position(value))
    raise TypeError(f"A {type(value).__name__} cannot be sent as JSON. Give numbers, texts, lists or dictionaries.")
