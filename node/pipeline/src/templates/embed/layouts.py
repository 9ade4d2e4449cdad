"""What the authors of pathology models for timm say in their instructions, since config.json does not say it all."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from loaded_model import IMAGENET, Normalisation, Resizing
from PIL.Image import Resampling


class Traits(NamedTuple):
    """Tells a model from others of its architecture. Names do not, because a folder can have any."""

    architecture: str
    positions: int
    registers: int
    is_gated: bool


@dataclass(frozen=True)
class Layout:
    name: str
    arguments: dict[str, Any] = field(default_factory=dict)
    pooling: str = "class"
    normalisation: Normalisation = IMAGENET
    resizing: Resizing = field(default_factory=Resizing)


UNI2 = {"embed_dim": 1536, "depth": 24, "num_heads": 24, "mlp_ratio": 5.33334, "no_embed_class": True}
VIRCHOW = {"mlp_ratio": 5.3375, "global_pool": ""}
BICUBIC = Resizing(Resampling.BICUBIC)
H_OPTIMUS = ([0.707223, 0.578729, 0.703617], [0.211883, 0.230117, 0.177517])

# All have layer scales, and take 224 pixels.
LAYOUTS = {
    Traits("vit_large_patch16_224", 197, 0, False): Layout("UNI"),
    Traits("vit_giant_patch14_224", 256, 8, True): Layout("UNI2", UNI2),
    Traits("vit_huge_patch14_224", 257, 0, True): Layout("Virchow", VIRCHOW, "class+mean", resizing=BICUBIC),
    Traits("vit_huge_patch14_224", 261, 4, True): Layout("Virchow2", VIRCHOW, "class+mean", resizing=BICUBIC),
    Traits("vit_giant_patch14_dinov2", 197, 0, True): Layout(
        "Prov-GigaPath", {"patch_size": 16}, resizing=Resizing(Resampling.BICUBIC, margin=16)
    ),
    Traits("vit_giant_patch14_reg4_dinov2", 256, 4, True): Layout("H-optimus", normalisation=H_OPTIMUS),
}
