"""Loads a model of timm, with all of its weights."""

import inspect
from pathlib import Path
from typing import Any

import timm
import torch
from layouts import LAYOUTS, Layout, Traits
from loaded_model import LoadedModel, Output, require_fit
from safetensors.torch import load_file

Weights = dict[str, torch.Tensor]

LAYER_SCALE = "blocks.0.ls1.gamma"


def load(folder: Path, config: dict[str, Any], device: str) -> LoadedModel:
    weights = read_weights(folder)
    traits = traits_of(config["architecture"], weights)
    layout = LAYOUTS.get(traits) if LAYER_SCALE in weights else None
    arguments = config.get("model_args") or {}
    warnings = []
    if timm.models.is_model_in_modules(traits.architecture, ["vision_transformer"]):
        arguments = transformer_arguments(config, weights, traits, layout) | arguments
        # timm's giant DINOv2 is gated already.
        if traits.is_gated and not ("giant" in traits.architecture and "dinov2" in traits.architecture):
            if not layout and "act_layer" not in arguments:
                warnings.append("The model has gated layers, and config.json names no 'act_layer'. SiLU is assumed.")
            arguments = {"act_layer": "silu"} | arguments | {"mlp_layer": timm.layers.SwiGLUPacked}
    network = timm.create_model(config["architecture"], **arguments | {"num_classes": 0, "pretrained": False})
    fill(network, weights)
    network.to(device, torch.float32).eval()

    def forward(pixels: torch.Tensor) -> Output:
        last_layer = network.forward_features(pixels)
        pooled = network.forward_head(last_layer)
        return Output(last_layer, pooled if pooled.ndim == 2 else None)

    leading_tokens = 0
    if getattr(network, "cls_token", None) is not None:
        leading_tokens = getattr(network, "num_prefix_tokens", 0)
    model = LoadedModel(forward, traits.architecture, side_of(network, config), leading_tokens, warnings=warnings)
    if layout:
        model.layout = layout.name
        model.normalisation = layout.normalisation
        model.resizing = layout.resizing
        # A model that was trained further may have a pooling of its own.
        if not network.global_pool:
            model.pooling = layout.pooling
    return model


def read_weights(folder: Path) -> Weights:
    weights: Weights = {}
    for path in sorted(folder.glob("*.safetensors")):
        weights |= load_file(path)
    if not weights:
        weights = torch.load(folder / "pytorch_model.bin", map_location="cpu", weights_only=True)
    # As transformers saves a model of timm.
    return {key.removeprefix("timm_model."): value for key, value in weights.items()}


def traits_of(architecture: str, weights: Weights) -> Traits:
    def length(key: str, axis: int) -> int:
        return int(weights[key].shape[axis]) if key in weights else 0

    # A gate takes half of the first layer's outputs.
    is_gated = length("blocks.0.mlp.fc1.weight", 0) == 2 * length("blocks.0.mlp.fc2.weight", 1) > 0
    return Traits(architecture.partition(".")[0], length("pos_embed", 1), length("reg_token", 1), is_gated)


def transformer_arguments(
    config: dict[str, Any], weights: Weights, traits: Traits, layout: Layout | None
) -> dict[str, Any]:
    """What a vision transformer needs besides 'model_args'."""
    arguments: dict[str, Any] = {"weight_init": "skip"}
    if size := config.get("pretrained_cfg", {}).get("input_size"):
        arguments["img_size"] = size[-1]
    if LAYER_SCALE in weights:
        # Any value makes a place for the scales.
        arguments["init_values"] = 1.0
    if traits.registers:
        arguments["reg_tokens"] = traits.registers
    if layout:
        arguments |= {"img_size": 224} | layout.arguments
    # UNI has its arguments at the top of config.json, where timm does not look.
    names = inspect.signature(timm.models.VisionTransformer).parameters.keys() - {"device", "dtype"}
    return arguments | {name: config[name] for name in names if config.get(name) is not None}


def fill(network: torch.nn.Module, weights: Weights) -> None:
    places = network.state_dict()
    heads = network.pretrained_cfg.get("classifier") or []
    if isinstance(heads, str):
        heads = [heads]
    for_training = ("mask_token", *(f"{head}." for head in heads))
    require_fit(
        missing=[key for key in places if key not in weights and not key.endswith("num_batches_tracked")],
        unused=[key for key in weights if key not in places and not key.startswith(for_training)],
        misshapen=[key for key in places if key in weights and weights[key].shape != places[key].shape],
    )
    network.load_state_dict({key: weights.get(key, place) for key, place in places.items()})


def side_of(network: torch.nn.Module, config: dict[str, Any]) -> int:
    built_for = getattr(getattr(network, "patch_embed", None), "img_size", None)
    stated = config.get("pretrained_cfg", {})
    if "input_size" not in stated:
        stated = network.pretrained_cfg
    # Some networks are trained on smaller pictures than they are used on. Patches have 224 pixels by default.
    if not built_for and 224 in (stated.get("test_input_size") or []):
        return 224
    return int((built_for or stated["input_size"])[-1])
