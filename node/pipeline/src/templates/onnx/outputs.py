"""Writes the classes and probabilities of the tiles for the viewer and for tables."""

import colorsys
import csv
from typing import Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image
from tiles import Tiles

import microtome

# A model with more classes has figures and measurements only for those that tiles have got. The CSV file has all.
CLASSES_MAX = 100
DIGITS = 5


def write_probabilities(tiles: Tiles, names: list[str], classes: list[int], probabilities: NDArray[Any]) -> None:
    side = round(tiles.step)
    with open(microtome.OUTPUTS / "probabilities.csv", "w", newline="", encoding="utf-8") as file:
        table = csv.writer(file)
        table.writerow(["minx", "miny", "width", "height", "class", *(f"prob_{name}" for name in names)])
        for corner, index, row in zip(tiles.corners, classes, probabilities, strict=True):
            table.writerow([*corner, side, side, names[index], *(f"{value:.{DIGITS}g}" for value in row.tolist())])


def write_shapes(tiles: Tiles, names: list[str], classes: list[int], probabilities: NDArray[Any]) -> None:
    shapes = []
    for (row, column), index, values in zip(tiles.cells, classes, probabilities, strict=True):
        # Rounded like the corners, so that neighbours touch without a gap.
        left = round(column * tiles.step)
        right = round((column + 1) * tiles.step)
        top = round(row * tiles.step)
        bottom = round((row + 1) * tiles.step)
        ring = [[left, top], [right, top], [right, bottom], [left, bottom], [left, top]]
        measured = range(len(names)) if len(names) <= CLASSES_MAX else [index]
        properties = {
            "objectType": "tile",
            "classification": {"name": names[index], "color": colour(index)},
            "measurements": {f"prob_{names[nth]}": round(float(values[nth]), DIGITS) for nth in measured},
        }
        geometry = {"type": "Polygon", "coordinates": [ring]}
        shapes.append({"type": "Feature", "geometry": geometry, "properties": properties})
    microtome.write("tiles.geojson", {"type": "FeatureCollection", "features": shapes})


def write_overlay(tiles: Tiles, names: list[str], classes: list[int]) -> dict[str, Any]:
    """Returns what the result tells the viewer about it."""
    overlay = np.zeros((tiles.rows, tiles.columns, 4), np.uint8)
    for (row, column), index in zip(tiles.cells, classes, strict=True):
        overlay[row, column] = (*colour(index), 255)
    Image.fromarray(overlay).save(microtome.OUTPUTS / "overlay.png")
    shown = sorted(set(classes))[:CLASSES_MAX]
    return {
        "legend": [{"colour": f"#{bytes(colour(index)).hex()}", "label": names[index]} for index in shown],
        "overlay": {"width": tiles.columns, "height": tiles.rows, "downsample": tiles.step},
    }


def figures(names: list[str], classes: list[int], probabilities: NDArray[Any]) -> dict[str, Any]:
    """A class without tiles has 0. Without any tiles, there are no fractions."""
    counts = np.bincount(np.array(classes, int), minlength=len(names)).tolist()
    listed = list(range(len(names)))
    if len(names) > CLASSES_MAX:
        listed = sorted(set(classes), key=lambda index: -counts[index])[:CLASSES_MAX]
    found: dict[str, Any] = {"classes": {names[index]: counts[index] for index in listed}}
    if classes:
        means = probabilities.mean(axis=0, dtype=float)
        found["fractions"] = {names[index]: counts[index] / len(classes) for index in listed}
        found["mean_probabilities"] = {names[index]: round(float(means[index]), DIGITS) for index in listed}
    return found


def colour(index: int) -> list[int]:
    """Returns a class's colour. Steps of the golden ratio keep neighbouring classes apart."""
    return [round(255 * value) for value in colorsys.hsv_to_rgb((0.4 + index * 0.618) % 1, 0.8, 0.8)]
