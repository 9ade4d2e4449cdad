"""Loads a model of transformers, with all of its weights."""

from pathlib import Path
from typing import Any

import torch
from loaded_model import LoadedModel, Output, require_fit
from transformers import AutoModel

# Parts that come after the features, or serve only in training.
UNUSED = {
    "classifier",
    "cls_classifier",
    "distillation_classifier",
    "decoder",
    "lm_head",
    "mask_token",
    "visual_projection",
}
# Before the registers.
LEADING_TOKENS = {
    "vit": 1,
    "deit": 2,
    "beit": 1,
    "dinov2": 1,
    "dinov2_with_registers": 1,
    "dinov3_vit": 1,
    "clip_vision_model": 1,
}


def load(folder: Path, preprocessor: dict[str, Any], device: str) -> LoadedModel:
    # Other shapes are refused below, with their names.
    whole, loading = AutoModel.from_pretrained(
        folder, dtype=torch.float32, trust_remote_code=False, output_loading_info=True, ignore_mismatched_sizes=True
    )
    network = getattr(whole, "vision_model", whole).to(device).eval()
    kind = network.config.model_type
    # The pooler of these is a layer that checkpoints seldom have.
    pooling = "class" if kind in ("vit", "deit") else None
    lacks_pooler = any("pooler" in key for key in loading["missing_keys"])
    require_fit(
        missing=[key for key in loading["missing_keys"] if "pooler" not in key],
        unused=[key for key in loading["unexpected_keys"] if UNUSED.isdisjoint(key.split("."))],
        misshapen=[key for key, *_ in loading["mismatched_keys"]],
    )

    def forward(pixels: torch.Tensor) -> Output:
        output = network(pixel_values=pixels)
        if lacks_pooler or output.get("pooler_output") is None:
            return Output(output.last_hidden_state, None)
        return Output(output.last_hidden_state, output.pooler_output.flatten(1))

    leading_tokens = 0
    if kind in LEADING_TOKENS:
        leading_tokens = LEADING_TOKENS[kind] + getattr(network.config, "num_register_tokens", 0)
    return LoadedModel(forward, kind, side_of(network.config, preprocessor), leading_tokens, pooling)


def side_of(config: Any, preprocessor: dict[str, Any]) -> int:
    size = preprocessor.get("size") or getattr(config, "image_size", 224)
    if preprocessor.get("do_center_crop", True):
        size = preprocessor.get("crop_size") or size
    if isinstance(size, dict):
        return int(size.get("height") or size.get("shortest_edge") or 224)
    return int(size if isinstance(size, int) else size[0])
