"""Runs a model of transformers or timm on patches."""

import json
import os
import sys
from pathlib import Path

import torch
from patches import Array
from transformers import AutoModel

NORMALISATIONS = {"imagenet": ([0.485, 0.456, 0.406], [0.229, 0.224, 0.225]), "half": ([0.5] * 3, [0.5] * 3)}


class Encoder:
    def __init__(self, folder: Path, normalisation: str) -> None:
        self.device = "cuda" if os.environ.get("MICROTOME_GPUS") else "cpu"
        # On a processor, a small batch stays in the cache.
        self.batch_pixels = (64 if self.device == "cuda" else 8) * 224**2
        model, loading = AutoModel.from_pretrained(folder, dtype=torch.float32, trust_remote_code=False, output_loading_info=True)
        if missing := sorted(key for key in loading["missing_keys"] if "pooler" not in key):
            sys.exit(f"The weights do not fit config.json: {missing[0]} is missing. Install another model.")
        self.model = getattr(model, "vision_model", model).to(self.device).eval()
        stated = NORMALISATIONS.get(normalisation) or normalisation_in(folder)
        self.mean, self.deviation = (255 * torch.tensor(values, device=self.device).view(3, 1, 1) for values in stated)

    def __call__(self, patches: Array) -> Array:
        """Takes RGB bytes. Gives the class token of a vision transformer, and otherwise the pooled last layer."""
        with torch.inference_mode():
            pixels = torch.tensor(patches, device=self.device).permute(0, 3, 1, 2)
            output = self.model(pixel_values=(pixels - self.mean) / self.deviation)
            # The pooler of these is a layer that checkpoints seldom have.
            has_token = self.model.config.model_type in ("vit", "deit") or output.get("pooler_output") is None
            features: Array = (output.last_hidden_state[:, 0] if has_token else output.pooler_output.flatten(1)).cpu().numpy()
            return features


def normalisation_in(folder: Path) -> tuple[list[float], list[float]]:
    stated = json.loads((folder / "config.json").read_bytes()).get("pretrained_cfg", {})
    if (path := folder / "preprocessor_config.json").exists():
        stated = {key.removeprefix("image_"): value for key, value in json.loads(path.read_bytes()).items()}
    if not stated.get("do_normalize", True):
        return [0.0] * 3, [1.0] * 3
    if "mean" not in stated:
        sys.exit("The model's files do not state how pixels are normalised. Set 'normalisation' as its description says.")
    return stated["mean"], stated["std"]
