"""Classifies the tiles of a slide's tissue with an ONNX model."""

import os
import sys
from pathlib import Path

import numpy as np
import onnxruntime
import outputs
from preparation import Preparation
from scores import Scores
from tiles import BATCH, CPUS, Tiles

import microtome


def main() -> None:
    run = microtome.run()
    parameters = run["parameters"]
    folder = Path(run["databases"][0]["path"] if run["databases"] else ".")
    model = load_model(folder / "model.onnx")
    metadata = model.get_modelmeta().custom_metadata_map
    preparation = Preparation(parameters, folder / "config.json", metadata, model.get_inputs()[0].shape[2])
    tiles = Tiles(run["inputs"][0]["id"], preparation, parameters)
    scores = Scores(preparation.classes, parameters.get("score") or metadata.get("score"))
    classify(model, tiles, scores)

    probabilities = scores.probabilities()
    classes = [int(row.argmax()) for row in probabilities]
    outputs.write_probabilities(tiles, scores.names, classes, probabilities)
    outputs.write_shapes(tiles, scores.names, classes, probabilities)
    result = {"tiles": len(classes), "tile_mm2": (tiles.side_um / 1000) ** 2, "score": scores.kind}
    result |= outputs.figures(scores.names, classes, probabilities)
    result |= outputs.write_overlay(tiles, scores.names, classes)
    warnings = tiles.slide["calibration"]["warnings"] + preparation.warnings + scores.warnings
    if not classes:
        warnings.append("No tile has enough tissue. For a pale stain or small pieces, lower the parameter 'tissue'.")
    if warnings:
        result["warnings"] = warnings
    microtome.write("result.json", result)


def load_model(path: Path) -> onnxruntime.InferenceSession:
    if not path.is_file():
        sys.exit(f"There is no {path}. Give the model this name. To convert one from PyTorch, see README.md.")
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = CPUS
    # Idle threads would take processors from the node, which decodes the tiles.
    options.add_session_config_entry("session.intra_op.allow_spinning", "0")
    provider = "CUDAExecutionProvider" if os.environ.get("MICROTOME_GPUS") else "CPUExecutionProvider"
    model = onnxruntime.InferenceSession(path, options, providers=[provider])
    shape = model.get_inputs()[0].shape
    if len(shape) != 4:
        sys.exit(f"The model's input has the shape {shape}. Export it with the input (batch, 3, height, width).")
    names = [output.name for output in model.get_outputs()]
    if len(names) > 1:
        sys.exit(f"The model has several outputs: {', '.join(names)}. Export it with its scores alone.")
    return model


def classify(model: onnxruntime.InferenceSession, tiles: Tiles, scores: Scores) -> None:
    model_input = model.get_inputs()[0]
    # PyTorch exports the batch size of its example, unless it is told otherwise.
    fixed_batch = model_input.shape[0] if isinstance(model_input.shape[0], int) else None
    # One request reads several small batches.
    count = fixed_batch * max(1, BATCH // fixed_batch) if fixed_batch else BATCH
    for normalised in tiles.batches(count):
        # Models from Keras take their channels last.
        pixels = normalised.transpose(0, 2, 3, 1) if model_input.shape[3] == 3 else normalised
        batch = fixed_batch or len(pixels)
        for first in range(0, len(pixels), batch):
            part = pixels[first : first + batch]
            # The last batch is filled up with repeats.
            filled = part if len(part) == batch else np.resize(part, (batch, *part.shape[1:]))
            scores.add(model.run(None, {model_input.name: filled})[0], batch, len(part))
        microtome.progress(scores.count / len(tiles.corners), f"tile {scores.count} of {len(tiles.corners)}")


if __name__ == "__main__":
    main()
