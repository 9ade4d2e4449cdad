"""Colours the patches by k-means of their features."""

import math
from pathlib import Path
from typing import Any

import h5py
import numpy as np
from patches import Array, PatchGrid
from PIL import Image

COLOURS = ["0078d8", "ffb000", "00a37a", "e60000", "00d5e6", "303030"]
SAMPLE = 5000
ROUNDS = 25


def write_overlay(coords: Array, features: h5py.Dataset, grid: PatchGrid, path: Path) -> dict[str, Any]:
    """Returns what result.json says about the image."""
    sample = features[:: math.ceil(len(features) / SAMPLE)]
    centres = np.random.default_rng(0).permutation(sample)[: len(COLOURS)]
    for _ in range(ROUNDS):
        labels = nearest(sample, centres)
        centres = np.stack([sample[labels == label].mean(axis=0) for label in np.unique(labels)])
    labels = np.concatenate([nearest(features[first : first + SAMPLE], centres) for first in range(0, len(features), SAMPLE)])

    width, height = (math.ceil(grid.slide[side] / grid.step) for side in ("width", "height"))
    image, (columns, rows) = np.zeros((height, width, 4), np.uint8), coords.T // grid.step
    image[rows, columns] = np.array([[*bytes.fromhex(colour), 170] for colour in COLOURS])[labels]
    Image.fromarray(image).save(path)
    legend = [{"colour": f"#{colour}", "label": f"{count} similar patches"} for colour, count in zip(COLOURS, np.bincount(labels))]
    return {"legend": legend, "overlay": {"width": width, "height": height, "downsample": grid.step}}


def nearest(features: Array, centres: Array) -> Array:
    return np.asarray(((centres**2).sum(axis=1) - 2 * features @ centres.T).argmin(axis=1))
