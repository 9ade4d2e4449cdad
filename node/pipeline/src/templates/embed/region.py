"""Reads the parameter "region": a GeoJSON Polygon or MultiPolygon, in pixels of level 0."""

import sys
from typing import Any

import numpy as np
from numpy.typing import NDArray


def plane_of(region: dict[str, Any] | None) -> dict[str, int]:
    """Empty for the slide's default plane."""
    if not region or not isinstance(region.get("plane"), dict):
        return {}
    return {axis: int(region["plane"].get(axis) or 0) for axis in ("z", "t")}


def contains(region: dict[str, Any], xs: NDArray[Any], ys: NDArray[Any]) -> NDArray[np.bool_]:
    """Which points of a grid are inside, with a row for each of ys."""
    inside = np.zeros((len(ys), len(xs)), bool)
    for outline, *holes in polygons_of(region):
        for row in np.flatnonzero((ys >= outline[:, 1].min()) & (ys <= outline[:, 1].max())):
            covered = encloses(outline, xs, ys[row])
            for hole in holes:
                covered &= ~encloses(hole, xs, ys[row])
            inside[row] |= covered
    return inside


def polygons_of(region: dict[str, Any]) -> list[list[NDArray[Any]]]:
    polygons = [region["coordinates"]] if region["type"] == "Polygon" else region["coordinates"]
    try:
        return [[closed(ring) for ring in rings] for rings in polygons if rings]
    except (TypeError, ValueError, LookupError):
        sys.exit(f"The region is no {region['type']}: each ring must be a list of points [x, y].")


def closed(ring: list[list[float]]) -> NDArray[Any]:
    return np.array([(float(point[0]), float(point[1])) for point in [*ring, ring[0]]])


def encloses(ring: NDArray[Any], xs: NDArray[Any], y: float) -> NDArray[np.bool_]:
    """A point is inside if an odd number of edges cross its row to the left of it."""
    edges = np.flatnonzero(np.diff(ring[:, 1] > y))
    starts = ring[edges]
    spans = ring[edges + 1] - starts
    crossings = starts[:, 0] + (y - starts[:, 1]) / spans[:, 1] * spans[:, 0]
    return np.asarray(np.searchsorted(np.sort(crossings), xs, side="right") % 2 == 1)
