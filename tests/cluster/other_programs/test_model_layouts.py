"""`embed` against the ways in which authors and TRIDENT load pathology models, with tiny random weights.

It once dropped the layer scales of UNI in silence. Only width and depth are reduced here.
"""

import importlib
import json
from dataclasses import dataclass, field
from pathlib import Path

import h5py
import numpy as np
import pytest
import tifffile
import timm
import torch
import transformers
from borrowed_python import cluster_with_this_python, install
from manual_pages import blocks
from PIL import Image
from safetensors.torch import load_file, save_file
from torchvision import transforms

pytestmark = pytest.mark.needs("bwrap")

TEMPLATES = Path(__file__).parents[3] / "node/pipeline/src/templates"
IMAGENET = ([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])
BICUBIC = transforms.InterpolationMode.BICUBIC
COMMON = {"img_size": 224, "init_values": 1e-5, "num_classes": 0, "dynamic_img_size": True}
GATED = {"mlp_layer": timm.layers.SwiGLUPacked, "act_layer": torch.nn.SiLU}
VIRCHOW = COMMON | {"mlp_ratio": 5.3375, "global_pool": ""}
GIANT = {"embed_dim": 1536, "num_heads": 24, "mlp_ratio": 5.33334}


@dataclass
class Recipe:
    architecture: str
    # What config.json has, and what only the instructions say.
    model_args: dict = field(default_factory=dict)
    top_level: dict = field(default_factory=dict)
    instructed: dict = field(default_factory=dict)
    width: int = 96
    resize: object = field(default_factory=lambda: transforms.Resize(224))
    normalisation: tuple = IMAGENET
    first_patch_token: int = 0

    def create(self, **size):
        return timm.create_model(self.architecture, **COMMON | self.model_args | self.instructed | size)

    def config(self, **size):
        stated = {"input_size": [3, 224, 224], "mean": self.normalisation[0], "std": self.normalisation[1]}
        return {
            "architecture": self.architecture,
            "model_args": self.model_args | size,
            "pretrained_cfg": stated,
        } | self.top_level


def virchow(**more):
    return Recipe(
        "vit_huge_patch14_224",
        VIRCHOW | more,
        instructed=GATED,
        width=160,
        resize=transforms.Resize(224, BICUBIC),
        first_patch_token=1 + more.get("reg_tokens", 0),
    )


RECIPES = {
    "UNI": Recipe("vit_large_patch16_224", top_level=COMMON | {"init_values": 1.0, "global_pool": "token"}),
    "UNI2": Recipe(
        "vit_giant_patch14_224", instructed=GIANT | GATED | {"depth": 24, "reg_tokens": 8, "no_embed_class": True}
    ),
    "Virchow": virchow(),
    "Virchow2": virchow(reg_tokens=4),
    "Prov-GigaPath": Recipe(
        "vit_giant_patch14_dinov2",
        GIANT | {"depth": 40, "patch_size": 16, "img_size": 224},
        resize=transforms.Compose([transforms.Resize(256, BICUBIC), transforms.CenterCrop(224)]),
    ),
    "H-optimus": Recipe(
        "vit_giant_patch14_reg4_dinov2", normalisation=([0.707223, 0.578729, 0.703617], [0.211883, 0.230117, 0.177517])
    ),
}


@pytest.fixture(autouse=True)
def template(monkeypatch):
    monkeypatch.setattr("sys.dont_write_bytecode", True)
    monkeypatch.syspath_prepend(TEMPLATES)
    monkeypatch.syspath_prepend(TEMPLATES / "embed")


def encoder_of(folder, pooling="model"):
    return importlib.import_module("encoder").Encoder(folder, "model", pooling)


def check(folder):
    return " ".join(importlib.import_module("check").check(folder))


def randomised(model):
    """Fresh layer scales are so small that the blocks would not matter."""
    torch.manual_seed(0)
    for weights in model.requires_grad_(False).parameters():
        weights += torch.randn_like(weights) * (0.3 if weights.ndim == 1 else 0.1)
    return model.eval()


def save(folder, recipe):
    size = {"embed_dim": recipe.width, "depth": 2}
    model = randomised(recipe.create(**size))
    folder.mkdir(exist_ok=True)
    if recipe.first_patch_token:
        save_file(model.state_dict(), folder / "model.safetensors")
    else:
        torch.save(model.state_dict(), folder / "pytorch_model.bin")
    (folder / "config.json").write_text(json.dumps(recipe.config(**size)))
    return model


def save_for_transformers(folder, kind, **options):
    config = kind.config_class(
        hidden_size=48, num_hidden_layers=2, num_attention_heads=4, patch_size=16, image_size=224
    )
    randomised(kind(config, **options)).save_pretrained(folder)
    (folder / "preprocessor_config.json").write_text(json.dumps({"image_mean": IMAGENET[0], "image_std": IMAGENET[1]}))


def edit_config(folder, **changes):
    path = folder / "config.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | changes))


def patches(side=224):
    return np.random.default_rng(side).integers(0, 256, (2, side, side, 3), np.uint8)


def normalised(images, normalisation=IMAGENET):
    return transforms.Normalize(*normalisation)(torch.stack([transforms.ToTensor()(image) for image in images]))


def reference(model, recipe, images):
    if images.shape[1] != 224:
        images = [recipe.resize(Image.fromarray(image)) for image in images]
    output = model(normalised(images, recipe.normalisation))
    if recipe.first_patch_token:
        return torch.hstack([output[:, 0], output[:, recipe.first_patch_token :].mean(1)])
    return output


def assert_same(found, expected):
    np.testing.assert_allclose(found, expected.detach().numpy(), atol=2e-4)


@pytest.mark.parametrize("name", RECIPES)
def test_layouts_of_timm(tmp_path, name):
    model = save(tmp_path, RECIPES[name])
    encoder = encoder_of(tmp_path)
    for side in (224, 256, 512):
        assert_same(encoder(patches(side)), reference(model, RECIPES[name], patches(side)))
    assert encoder.description == {
        "layout": name,
        "pooling": "class+mean" if "Virchow" in name else "class",
        "warnings": [],
    }


@pytest.mark.parametrize("name", RECIPES)
def test_shapes_fit_at_full_size(monkeypatch, name):
    loader = importlib.import_module("timm_loader")
    # These tensors have shapes, but no memory.
    with torch.device("meta"):
        monkeypatch.setattr(loader, "read_weights", lambda _: RECIPES[name].create(weight_init="skip").state_dict())
        assert loader.load(Path(), RECIPES[name].config(), "meta").layout == name


@pytest.mark.parametrize(
    ("kind", "options"),
    [("ViTModel", {"add_pooling_layer": False}), ("ViTModel", {}), ("Dinov2Model", {})],
    ids=["Phikon", "Phikon with a pooler", "Phikon-v2"],
)
def test_layouts_of_transformers(tmp_path, kind, options):
    save_for_transformers(tmp_path, getattr(transformers, kind), **options)
    model = getattr(transformers, kind).from_pretrained(tmp_path, **options)
    encoder = encoder_of(tmp_path)
    assert_same(encoder(patches()), model(normalised(patches())).last_hidden_state[:, 0])
    assert (encoder.description["pooling"], encoder.description["warnings"]) == ("class", [])


@pytest.mark.parametrize(
    "architecture", ["test_resnet", "test_convnext", "test_vit3", "deit_tiny_distilled_patch16_224"]
)
def test_other_models_of_timm_give_what_transformers_gives(tmp_path, architecture):
    timm.models._hub.save_for_hf(timm.create_model(architecture), tmp_path, safe_serialization=True)
    # transformers fails on the number of classes that timm writes there.
    edit_config(tmp_path, model_args={})
    model = transformers.AutoModel.from_pretrained(tmp_path)
    stated = model.config.pretrained_cfg
    images = patches(stated["input_size"][-1])
    encoder = encoder_of(tmp_path)
    assert_same(encoder(images), model(normalised(images, (stated["mean"], stated["std"]))).pooler_output)
    assert encoder.description == {"layout": architecture, "pooling": "model", "warnings": []}


@pytest.mark.parametrize("library", ["timm", "transformers"])
def test_weights_that_do_not_fit_are_refused(tmp_path, library):
    if library == "timm":
        save(tmp_path, RECIPES["Virchow"])
    else:
        save_for_transformers(tmp_path, transformers.ViTForImageClassification)
    assert "features for patch_size=224" in check(tmp_path)
    weights = {key: value.clone() for key, value in load_file(tmp_path / "model.safetensors").items()}
    token = next(key for key in weights if key.endswith("cls_token"))
    for reason, spoilt in {
        "1 missing.*cls_token": {key: value for key, value in weights.items() if key != token},
        "1 without a place.*adapter": weights | {"adapter.weight": torch.ones(3)},
        "1 of another shape.*cls_token": weights | {token: torch.ones(1, 1, 5)},
        "not finite": weights | {token: weights[token] * torch.nan},
    }.items():
        save_file(spoilt, tmp_path / "model.safetensors")
        with pytest.raises(SystemExit, match=reason):
            check(tmp_path)


def test_random_features_are_refused(tmp_path):
    save_for_transformers(tmp_path, transformers.ViTMAEModel)
    with pytest.raises(SystemExit, match="different features"):
        check(tmp_path)


def test_an_unknown_layout_is_warned_of_until_all_is_stated(tmp_path):
    recipe = virchow(reg_tokens=2)
    model = save(tmp_path, recipe)
    notes = check(tmp_path)
    assert "SiLU is assumed" in notes and "no pooling" in notes
    edit_config(tmp_path, act_layer="silu")
    encoder = encoder_of(tmp_path, "class+mean")
    assert_same(encoder(patches()), reference(model, recipe, patches()))
    assert encoder.description["warnings"] == []
    assert_same(encoder_of(tmp_path, "mean")(patches()), reference(model, recipe, patches())[:, recipe.width :])
    encoder(patches(112))
    assert "it got 112" in encoder.description["warnings"][0]
    edit_config(tmp_path, pretrained_cfg={})
    assert "Set 'normalisation'" in check(tmp_path)


def test_a_doubtful_normalisation_is_warned_of(tmp_path):
    model = save(tmp_path, RECIPES["H-optimus"])
    edit_config(tmp_path, pretrained_cfg={})
    assert "That of H-optimus is assumed" in check(tmp_path)
    assert_same(encoder_of(tmp_path)(patches()), reference(model, RECIPES["H-optimus"], patches()))
    edit_config(tmp_path, pretrained_cfg={"mean": IMAGENET[0], "std": IMAGENET[1]})
    assert "but that of H-optimus" in check(tmp_path)


def test_a_model_of_one_size_names_it(tmp_path):
    save_for_transformers(tmp_path, transformers.ViTModel)
    with pytest.raises(SystemExit, match="Set 'patch_size' to 224"):
        encoder_of(tmp_path)(patches(256))


def test_from_installation_to_the_files_of_clam(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    model = save(tmp_path / "weights", RECIPES["Virchow2"])
    Path("slides/site").mkdir(parents=True)
    tifffile.imwrite(
        "slides/site/S.1.svs", np.hstack(patches()), tile=(256, 256), description="Aperio |MPP = 0.5", metadata=None
    )
    with cluster_with_this_python(tmp_path) as cluster:
        assert "layout Virchow2, pooling class+mean: 320 features" in install(cluster, "fit", "--model=weights").stderr
        edit_config(tmp_path / "weights", qkv_bias=False)
        refused = install(cluster, "unfit", "--model=weights")
        assert refused.returncode and "such as blocks.0.attn.qkv.bias" in refused.stderr
        cluster.run("put", "slides", "--space=study", "--wait")
        slide = next(
            item["id"] for item in cluster.request("/v1/materials").json()["items"] if item["name"] == "S.1.svs"
        )
        run = cluster.json("run", "fit", slide, "--param=tissue=0", "--follow")
        assert (run["result"]["layout"], run["result"]["pooling"]) == ("Virchow2", "class+mean")
        cluster.run("runs", "get", run["id"], "features")
    with h5py.File(next(Path("features").rglob("*.h5"))) as file:
        assert file["features"].attrs["pooling"] == "class+mean"
    exec(*blocks("reference/features.md", "python"), {})
    assert_same(torch.load("clam/pt_files/slides/site/S.1.pt"), reference(model, RECIPES["Virchow2"], patches()))
