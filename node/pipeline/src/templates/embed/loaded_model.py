"""What the loaders for timm and transformers have in common."""

import sys
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import NamedTuple

import torch
from PIL.Image import Resampling

# Mean and deviation of red, green and blue, for values from 0 to 1.
Normalisation = tuple[list[float], list[float]]
IMAGENET = ([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])


class Resizing(NamedTuple):
    method: Resampling = Resampling.BILINEAR
    # Pixels that are then cut off on each side.
    margin: int = 0


class Output(NamedTuple):
    last_layer: torch.Tensor
    pooled: torch.Tensor | None


@dataclass
class LoadedModel:
    forward: Callable[[torch.Tensor], Output]
    layout: str
    # In pixels.
    side: int
    # The class token and the registers. 0 if no class token is known.
    leading_tokens: int
    # Each of these is None unless the layout prescribes it.
    pooling: str | None = None
    normalisation: Normalisation | None = None
    resizing: Resizing | None = None
    warnings: list[str] = field(default_factory=list)


def require_fit(missing: Collection[str], unused: Collection[str], misshapen: Collection[str]) -> None:
    faults = {"missing": missing, "without a place in the model": unused, "of another shape": misshapen}
    reasons = [f"{len(keys)} {fault}, such as {min(keys)}" for fault, keys in faults.items() if keys]
    if reasons:
        sys.exit(f"The weights do not fit config.json: {'; '.join(reasons)}. Correct it, or install another model.")
