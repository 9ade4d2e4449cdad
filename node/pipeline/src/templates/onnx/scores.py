"""Turns a model's scores into a probability for each class."""

import sys
from typing import Any

import numpy as np
from numpy.typing import NDArray

# For the rounding errors of a model with half precision.
TOLERANCE = 2e-3


class Scores:
    def __init__(self, names: list[str], kind: str | None) -> None:
        if kind not in (None, "logit", "probability"):
            sys.exit("The model's metadata 'score' must be 'logit' or 'probability'.")
        if len(set(names)) < len(names):
            sys.exit(f"Two classes have the same name: {', '.join(names)}. Give each its own.")
        self.kind = kind
        self.names = list(names)
        self.warnings: list[str] = []
        self.count = 0
        self.batches: list[NDArray[np.float32]] = []

    def add(self, output: NDArray[Any], batch: int, tiles: int) -> None:
        """Takes the output for a batch, of which the first `tiles` count."""
        output = np.atleast_1d(output)
        if batch == 1 and output.ndim == 1:
            output = output[None]
        if len(output) != batch or any(side > 1 for side in output.shape[2:]):
            sys.exit(f"The model's output has the shape {output.shape} for {batch} tiles. Each needs a row of scores.")
        rows = output.reshape(batch, -1)[:tiles]
        if not np.isfinite(rows).all():
            sys.exit("The model gives scores that are not numbers.")
        is_single = rows.shape[1] == 1
        if is_single and rows.dtype.kind != "f":
            sys.exit("The model's output is a whole number for each tile. Export it with its scores.")
        if is_single and len(self.names) == 1:
            self.names.insert(0, f"not {self.names[0]}")
        classes = max(2, rows.shape[1])
        if not self.names:
            self.names = [f"class {index}" for index in range(classes)]
        if len(self.names) != classes:
            sys.exit(f"The model tells {classes} classes apart, but {len(self.names)} are named. Name each once.")
        self.batches.append(rows.astype(np.float32))
        self.count += tiles

    def probabilities(self) -> NDArray[Any]:
        """Returns a row for each tile, and a column for each name."""
        if not self.batches:
            return np.zeros((0, len(self.names)))
        scores = np.concatenate(self.batches)
        is_single = scores.shape[1] == 1
        is_in_range = bool(scores.min() >= -TOLERANCE and scores.max() <= 1 + TOLERANCE)
        if not self.kind:
            self.kind = self.guess_kind(scores, is_in_range)
        if self.kind == "probability":
            if not is_in_range:
                sys.exit("The model gives scores outside 0 to 1, which are no probabilities. Set 'score' to 'logit'.")
            return np.hstack([1 - scores, scores]) if is_single else scores
        if is_single:
            # A softmax over 0 and a score is the sigmoid of that score.
            scores = np.hstack([np.zeros_like(scores), scores])
        powers = np.exp(scores - scores.max(axis=1, keepdims=True))
        return np.asarray(powers / powers.sum(axis=1, keepdims=True))

    def guess_kind(self, scores: NDArray[Any], is_in_range: bool) -> str:
        kind = "probability" if is_in_range else "logit"
        is_single = scores.shape[1] == 1
        if is_single or (is_in_range and not np.allclose(scores.sum(axis=1), 1, atol=TOLERANCE)):
            self.warnings.append(
                f"Each score of the model was taken as a {kind}, judging by their range on this slide. "
                "Set the parameter 'score' to 'logit' or 'probability'."
            )
        return kind
