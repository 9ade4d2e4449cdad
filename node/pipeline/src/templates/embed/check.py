"""Loads the model in the folder "model", and runs one patch. The last line of a failure is its reason."""

import sys
from pathlib import Path

import numpy as np
from encoder import Encoder, UnknownNormalisation


def check(folder: Path) -> list[str]:
    """Returns what the installer is told."""
    notes = []
    try:
        encoder = Encoder(folder, "model")
    except UnknownNormalisation as error:
        # A run can still name one.
        notes.append(str(error))
    if notes:
        encoder = Encoder(folder, "imagenet")
    side = encoder.model.side
    patch = np.random.default_rng(0).integers(0, 256, (1, side, side, 3), np.uint8)
    features = encoder(patch)
    if not np.allclose(features, encoder(patch), rtol=1e-3, atol=1e-4):
        sys.exit("The same patch gives different features each time. If config.json has a 'mask_ratio', set it to 0.")
    stated = encoder.description
    summary = f"layout {stated['layout']}, pooling {stated['pooling']}: {features.shape[1]} features"
    return [f"{summary} for patch_size={side}", *stated["warnings"], *notes]


if __name__ == "__main__":
    try:
        print(*check(Path("model")), sep="\n")
    except Exception as error:
        # The libraries have no common class for a damaged file or an unknown architecture.
        sys.exit(" ".join(f"{type(error).__name__}: {error}".split())[:600])
