"""Finds out how a model wants its tiles: from the run's parameters, WSInfer's config.json, or the model's metadata."""

import json
import sys
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

ASSUMED: dict[str, Any] = {"mpp": 0.5, "size": 224, "mean": [0.485, 0.456, 0.406], "std": [0.229, 0.224, 0.225]}


class Preparation:
    def __init__(self, parameters: dict[str, Any], config: Path, metadata: dict[str, str], input_size: object) -> None:
        if config.exists() and metadata.get("placeholder"):
            sys.exit("There is a config.json, but model.onnx is still the placeholder. Replace it: see README.md.")
        described = read_config(config) if config.exists() else {}
        stated = read_metadata(metadata) | described | parameters
        if isinstance(input_size, int):
            if stated.get("size", input_size) != input_size:
                sys.exit(f"config.json makes tiles of {stated['size']} pixels, but the model takes {input_size}.")
            stated["size"] = input_size
        if ("mean" in stated) != ("std" in stated):
            sys.exit("Only one of 'mean' and 'std' is given. Give both.")
        self.warnings = assumptions(stated)
        values = ASSUMED | stated
        # The side of the model's input.
        self.size: int = values["size"]
        # A tile has `patch` pixels a side at `mpp`. If a config.json says so, it is then resized to `size`.
        self.patch: int = values.get("patch", self.size)
        self.mpp: float = values["mpp"]
        self.is_described = bool(described)
        self.classes: list[str] = values.get("classes", [])
        self.mean = channels("mean", values["mean"])
        self.std = channels("std", values["std"])
        if not self.std.all():
            sys.exit("The normalisation's 'std' has a 0, by which nothing can be divided.")

    def normalised(self, pixels: NDArray[np.uint8]) -> NDArray[np.float32]:
        """Takes RGB tiles of the shape (count, height, width, 3), and puts their channels first."""
        tiles = pixels.transpose(0, 3, 1, 2).astype(np.float32, order="C")
        tiles -= 255 * self.mean
        tiles /= 255 * self.std
        return tiles


def assumptions(stated: dict[str, Any]) -> list[str]:
    warnings = []
    if "mean" not in stated:
        warnings.append("The model states no normalisation, so ImageNet's was used. Set 'mean' and 'std'.")
    if "mpp" not in stated:
        warnings.append("The model states no resolution, so 0.5 µm per pixel was used. Set 'mpp'.")
    if "size" not in stated:
        warnings.append("The model states no size of its tiles, so 224 pixels were used. Describe it in config.json.")
    return warnings


def channels(name: str, values: Any) -> NDArray[np.float32]:
    is_valid = isinstance(values, list) and len(values) in (1, 3)
    if not is_valid or not all(isinstance(value, int | float) and 0 <= value <= 1 for value in values):
        sys.exit(f"The normalisation's '{name}' is {values}. Give three numbers for pixels that go from 0 to 1.")
    return np.array(values, np.float32).reshape(-1, 1, 1)


def read_metadata(metadata: dict[str, str]) -> dict[str, Any]:
    stated: dict[str, Any] = {}
    if metadata.get("classes"):
        stated["classes"] = [name.strip() for name in metadata["classes"].split(",")]
    try:
        for name in metadata.keys() & {"mean", "std"}:
            stated[name] = [float(number) for number in metadata[name].strip("[]() ").split(",")]
        if "mpp" in metadata:
            stated["mpp"] = float(metadata["mpp"])
    except ValueError as error:
        sys.exit(f"The model's metadata 'mean', 'std' and 'mpp' must be numbers, separated by commas: {error}.")
    return stated


def read_config(path: Path) -> dict[str, Any]:
    try:
        return described_by(json.loads(path.read_bytes()))
    except KeyError as error:
        sys.exit(f"config.json lacks {error}. It must describe the model as WSInfer does: see README.md.")
    except (ValueError, TypeError, AttributeError) as error:
        sys.exit(f"config.json cannot be used: {error}. It must describe the model as WSInfer does: see README.md.")


def described_by(config: dict[str, Any]) -> dict[str, Any]:
    patch = int(config["patch_size_pixels"])
    mpp = float(config["spacing_um_px"])
    if not (0 < patch <= 4096 and 0.1 <= mpp <= 32):
        raise ValueError("a patch must have 1 to 4096 pixels of 0.1 to 32 µm")
    if not isinstance(config["class_names"], list):
        raise ValueError("'class_names' is no list")
    classes = [str(name) for name in config["class_names"]]
    # Without a step Normalize, the model takes pixels from 0 to 1.
    stated = {"patch": patch, "size": patch, "mpp": mpp, "classes": classes, "mean": [0], "std": [1]}
    for step in config["transform"]:
        if step["name"] == "Resize":
            stated["size"] = side_of(step["arguments"])
        elif step["name"] == "Normalize":
            stated["mean"] = step["arguments"]["mean"]
            stated["std"] = step["arguments"]["std"]
        elif step["name"] != "ToTensor":
            raise ValueError(f"the transform '{step['name']}' is none of Resize, ToTensor and Normalize")
    return stated


def side_of(resize: dict[str, Any]) -> int:
    sides = set(resize["size"]) if isinstance(resize["size"], list) else {resize["size"]}
    if len(sides) != 1 or len(resize) != 1:
        raise ValueError("Resize must have only the argument 'size', of a square")
    return int(sides.pop())
