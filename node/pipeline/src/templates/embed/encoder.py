"""Runs a model of transformers or timm on patches."""

import json
import os
import sys
from pathlib import Path
from typing import Any

import numpy as np
import torch
from loaded_model import IMAGENET, LoadedModel, Normalisation, Output
from patches import Array
from PIL import Image

NORMALISATIONS = {"imagenet": IMAGENET, "half": ([0.5] * 3, [0.5] * 3)}


class UnknownNormalisation(SystemExit):
    pass


class Encoder:
    def __init__(self, folder: Path, normalisation: str, pooling: str = "model") -> None:
        self.device = "cuda" if os.environ.get("MICROTOME_GPUS") else "cpu"
        # On a processor, a small batch stays in the cache.
        self.batch_pixels = (64 if self.device == "cuda" else 8) * 224**2
        config = json.loads((folder / "config.json").read_bytes())
        preprocessor = config.get("pretrained_cfg", {})
        if (path := folder / "preprocessor_config.json").exists():
            preprocessor = preprocessor | {key.removeprefix("image_"): value for key, value in json.loads(path.read_bytes()).items()}
        self.model = load(folder, config, preprocessor, self.device)
        self.warnings = set(self.model.warnings)
        self.pooling = self.model.pooling
        if pooling != "model":
            if not self.model.leading_tokens:
                sys.exit(f"No class token is known in {self.model.layout}. Leave 'pooling' at 'model'.")
            self.pooling = pooling
        mean, deviation = NORMALISATIONS.get(normalisation) or self.own_normalisation(preprocessor)
        self.mean = 255 * torch.tensor(mean, device=self.device).view(3, 1, 1)
        self.deviation = 255 * torch.tensor(deviation, device=self.device).view(3, 1, 1)

    @property
    def description(self) -> dict[str, Any]:
        """For result.json. It is complete after the first batch."""
        return {"layout": self.model.layout, "pooling": self.pooling, "warnings": sorted(self.warnings)}

    def __call__(self, patches: Array) -> Array:
        """Takes RGB bytes, and gives a row of features for each patch."""
        with torch.inference_mode():
            pixels = torch.tensor(self.resized(patches), device=self.device).permute(0, 3, 1, 2)
            try:
                output = self.model.forward((pixels - self.mean) / self.deviation)
            except (AssertionError, ValueError) as error:
                if pixels.shape[-1] == self.model.side:
                    raise
                sys.exit(f"{error} Set 'patch_size' to {self.model.side}.")
            features: Array = self.pooled(output).cpu().numpy()
        if not np.isfinite(features).all():
            sys.exit("The model gives features that are not finite. Its weights or its normalisation are damaged.")
        return features

    def own_normalisation(self, stated: dict[str, Any]) -> Normalisation:
        usual = self.model.normalisation
        if not stated.get("do_normalize", True):
            return [0.0] * 3, [1.0] * 3
        if "mean" in stated and "std" in stated:
            if usual and not np.allclose(usual, [stated["mean"], stated["std"]], atol=1e-3):
                self.warnings.add(f"The normalisation in the model's files is used, but that of {self.model.layout} is {usual}.")
            return stated["mean"], stated["std"]
        if not usual:
            raise UnknownNormalisation("The model's files do not state how pixels are normalised. Set 'normalisation' as its description says.")
        self.warnings.add(f"The model's files state no normalisation. That of {self.model.layout} is assumed.")
        return usual

    def resized(self, patches: Array) -> Array:
        side = self.model.side
        if patches.shape[1] == side:
            return patches
        if not self.model.resizing:
            self.warnings.add(f"The model's files state patches of {side} pixels, but it got {patches.shape[1]}.")
            return patches
        method, margin = self.model.resizing
        outer = side + 2 * margin
        scaled = np.stack([np.asarray(Image.fromarray(patch).resize((outer, outer), method)) for patch in patches])
        return scaled[:, margin : margin + side, margin : margin + side]

    def pooled(self, output: Output) -> torch.Tensor:
        if not self.pooling:
            self.pooling = self.own_pooling(output)
        if self.pooling == "model" and output.pooled is not None:
            return output.pooled
        if self.pooling == "class":
            return output.last_layer[:, 0]
        mean = output.last_layer[:, self.model.leading_tokens :].mean(dim=1)
        if self.pooling == "mean":
            return mean
        return torch.cat([output.last_layer[:, 0], mean], dim=1)

    def own_pooling(self, output: Output) -> str:
        if output.pooled is not None:
            return "class" if torch.equal(output.pooled, output.last_layer[:, 0]) else "model"
        if output.last_layer.ndim != 3:
            sys.exit("The model gives a map for each patch, and does not pool it. Install one that does.")
        self.warnings.add("The model's files state no pooling, so its first token is taken. See its description, and the parameter 'pooling'.")
        return "class"


def load(folder: Path, config: dict[str, Any], preprocessor: dict[str, Any], device: str) -> LoadedModel:
    # Each library takes seconds to import.
    if "architecture" in config and config.get("model_type", "timm_wrapper") == "timm_wrapper":
        import timm_loader

        return timm_loader.load(folder, config, device)
    import transformers_loader

    return transformers_loader.load(folder, preprocessor, device)
