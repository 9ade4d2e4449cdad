"""Regions and calibration in `embed` and the template `onnx`, and ONNX models as people export them."""

import csv
import json
import runpy
from pathlib import Path

import h5py
import numpy as np
import onnx
import pytest
import tifffile
from borrowed_python import cluster_with_this_python, install, write_script
from PIL import Image

pytestmark = pytest.mark.needs("bwrap")

HELPERS = Path(__file__).parents[3] / "node/pipeline/src/templates/microtome.py"
MEAN_COLOUR = """
class Encoder:
    batch_pixels = 3 * 224**2
    description = {"pooling": "colour", "warnings": ["This is no model."]}
    def __init__(self, *_): pass
    def __call__(self, patches): return patches.mean(axis=(1, 2)).astype("float32")
"""
TISSUE = [[column, row] for row in (1, 2, 3) for column in (1, 2, 3)]


def picture():
    """Tissue in nine patches: six pink ones, and three purple ones below."""
    pixels = np.full((1120, 1568, 3), 243, np.uint8)
    pixels[224:672, 224:896] = (200, 110, 160)
    pixels[672:896, 224:896] = (110, 60, 150)
    pixels[224:896, 224:896] += (
        np.random.default_rng(0).integers(0, 40, (84, 84, 1), np.uint8).repeat(8, 0).repeat(8, 1)
    )
    return pixels


def put(lab, name, pixels, mpp=0.5):
    tifffile.imwrite(lab.folder / name, pixels, tile=(256, 256), description=f"Aperio |MPP = {mpp}", metadata=None)
    return lab.put(name, "--wait")


def put_ome(lab, name, pixels, axes, **options):
    metadata = {"axes": axes, "PhysicalSizeX": 0.5, "PhysicalSizeY": 0.5}
    tifffile.imwrite(lab.folder / name, pixels, tile=(256, 256), metadata=metadata, **options)
    return lab.put(name, "--wait")


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with cluster_with_this_python(tmp_path_factory.mktemp("lab"), nodes=2) as cluster:
        for name in ("embed", "onnx", "python"):
            cluster.run("pipelines", "new", name, "--template", name)
            if name == "embed":
                (cluster.folder / "embed/encoder.py").write_text(MEAN_COLOUR)
            cluster.run("pipelines", "install", name)
        yield cluster


@pytest.fixture(scope="module")
def slide(lab):
    return put(lab, "plain.svs", picture())


def ring(left, top, right, bottom):
    return (224 * np.array([[left, top], [right, top], [right, bottom], [left, bottom], [left, top]])).tolist()


def region(kind, coordinates, **more):
    return "--param=region=" + json.dumps({"type": kind, "coordinates": coordinates, **more})


def embed(lab, slide, *flags, parts=1):
    run = lab.json("run", "embed", slide, *flags, f"--parts={parts}", "--follow")
    lab.run("get", run["outputs"][0]["material"], "-o", run["id"])
    with h5py.File(lab.folder / run["id"]) as file:
        return run["result"] | {"cells": (file["coords"][:] // 224).tolist(), "features": file["features"][:]}


def failure(lab, *words):
    printed = lab.run("run", *words, "--parts=1", "--follow", "--json", check=False)
    assert json.loads(printed)["state"] != "done"
    return printed


def test_holes_are_left_out_and_overlaps_count_once(lab, slide):
    holed = region("Polygon", [ring(-1, -1, 9, 9), ring(2, 2, 3, 3)])
    assert embed(lab, slide, holed)["cells"] == [cell for cell in TISSUE if cell != [2, 2]]
    triangle = [[224, 224], [700, 224], [224, 700], [224, 224]]
    several = region("MultiPolygon", [[triangle], [ring(1, 1, 2, 2)], [ring(3.4, 3.4, 3.6, 3.6)]])
    assert embed(lab, slide, several)["cells"] == [[1, 1], [2, 1], [1, 2], [3, 3]]


def test_useless_regions_are_explained(lab, slide):
    assert "centre in the region" in failure(lab, "embed", slide, region("Polygon", [ring(20, 20, 30, 30)]))
    assert "list of points" in failure(lab, "embed", slide, region("Polygon", [[1, 2]]))


def test_a_class_with_fewer_patches_than_shards(lab, slide):
    geometry = {"type": "Polygon", "coordinates": [ring(2, 1, 3, 2)]}
    feature = {"type": "Feature", "geometry": geometry, "properties": {"classification": {"name": "Tumour"}}}
    (lab.folder / "drawn.geojson").write_text(json.dumps({"type": "FeatureCollection", "features": [feature]}))
    lab.run("slides", "import-annotations", slide, "drawn.geojson")
    result = embed(lab, slide, "--class=tumour", parts=2)
    assert (result["cells"], result["pooling"], result["warnings"]) == ([[2, 1]], "colour", ["This is no model."])


def test_the_plane_of_a_region_is_read(lab):
    planes = np.stack([picture(), picture()[::-1]])
    stack = put_ome(lab, "stack.ome.tif", planes, "ZYXS", photometric="rgb")
    for z, plane in enumerate(planes):
        result = embed(lab, stack, region("Polygon", [ring(1, 1, 2, 2)], plane={"c": -1, "z": z, "t": 0}))
        assert np.allclose(result["features"], plane[224:448, 224:448].mean(axis=(0, 1)), atol=0.1)


def test_ink_is_not_tissue(lab):
    pixels = picture()
    pixels[:, 1120:1344] = (20, 120, 60)
    marked = put(lab, "marked.svs", pixels)
    assert embed(lab, marked)["cells"] == TISSUE
    assert lab.json("run", "onnx", marked, "--follow")["result"]["tiles"] == 9
    assert lab.json("run", "python", marked, "--follow")["result"]["tissue_fraction"] == pytest.approx(9 / 35, abs=0.02)


def test_warnings_of_the_calibration_are_passed_on(lab):
    glowing = put_ome(lab, "glowing.ome.tif", 243 - picture().transpose(2, 0, 1)[1:], "CYX", photometric="minisblack")
    for name in ("embed", "onnx", "python"):
        assert (
            "fluorescence" in str(lab.json("run", name, glowing, "--parts=1", "--follow")["result"]["warnings"]).lower()
        )


def test_a_corrected_pixel_size_is_followed(lab):
    wrong = put(lab, "wrong.svs", picture(), mpp=0.005)
    for name in ("embed", "onnx"):
        assert "materials set FILE --pixel-size" in failure(lab, name, wrong)
    lab.run("materials", "set", wrong, "--pixel-size", "0.5")
    result = embed(lab, wrong)
    assert result["cells"] == TISSUE
    assert np.allclose(result["features"][0], picture()[224:448, 224:448].mean(axis=(0, 1)), atol=0.1)


def test_a_model_that_cannot_load_is_not_installed(lab):
    (lab.folder / "broken").mkdir()
    (lab.folder / "broken/config.json").write_text("{")
    (lab.folder / "broken/model.safetensors").write_text("no weights")
    before = lab.request("/v1/materials").json()["items"]
    refused = install(lab, "unfit", "--model=broken")
    assert refused.returncode and "the model cannot be used: " in refused.stderr
    assert "unfit" not in lab.run("pipelines", "ls")
    assert {item["id"] for item in lab.request("/v1/materials").json()["items"]} <= {item["id"] for item in before}

    # The cluster has the environment, so an installer who cannot build it is only told.
    write_script(lab.folder / "offline/micromamba", "exit 1")
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(lab.environment, "PATH", str(lab.folder / "offline"))
        unchecked = install(lab, "unchecked", "--model=broken")
    assert unchecked.returncode == 0 and "not checked" in unchecked.stderr


def install_classifier(lab, name, batch, last="Identity", shape=", 1", **metadata):
    """Its last score is above 0 for purple tiles, and below for pink ones."""
    weights = "1, -1, 0, 0, -1, 1" if shape == ", 2" else "-1, 0, 1"
    model = onnx.parser.parse_model(f"""
        <ir_version: 8, opset_import: ["": 17]>
        colour (float[{batch}, 3, 224, 224] tiles) => (float[{batch}{shape}] scores)
        <float[3{shape}] weights = {{{weights}}}>
        {{
            means = ReduceMean <axes = [2, 3], keepdims = 0> (tiles)
            logits = MatMul (means, weights)
            scores = {last} (logits)
        }}
    """)
    stated = {"classes": "pink,purple", "mpp": "0.5", "mean": "0.485,0.456,0.406", "std": "0.229,0.224,0.225"}
    onnx.helper.set_model_props(model, stated | metadata)
    lab.run("pipelines", "new", name, "--template=onnx")
    onnx.save(model, lab.folder / name / "model.onnx")
    lab.run("pipelines", "install", name)


@pytest.mark.parametrize("batch", [1, 4, 32])
def test_a_fixed_batch_size(lab, slide, batch):
    install_classifier(lab, f"fixed-{batch}", batch, shape=", 2")
    result = lab.json("run", f"fixed-{batch}", slide, "--follow")["result"]
    assert result["classes"] == {"pink": 6, "purple": 3} and "warnings" not in result


@pytest.mark.parametrize(("kind", "last"), [("logit", "Identity"), ("probability", "Sigmoid")])
def test_one_score_is_stated_or_warned_of(lab, slide, kind, last):
    """Every tile got the first class, since the largest of one score is the first."""
    install_classifier(lab, kind, "n", last)
    guessed = lab.json("run", kind, slide, "--follow")["result"]
    stated = lab.json("run", kind, slide, f"--param=score={kind}", "--follow")["result"]
    assert guessed["classes"] == stated["classes"] == {"pink": 6, "purple": 3}
    assert f"taken as a {kind}" in guessed["warnings"][0] and "warnings" not in stated


def test_one_score_that_the_model_describes(lab, slide):
    install_classifier(lab, "described", 1, shape="", classes="purple", score="logit")
    result = lab.json("run", "described", slide, "--follow")["result"]
    assert result["classes"] == {"not purple": 6, "purple": 3} and "warnings" not in result
    assert "no probabilities" in failure(lab, "described", slide, "--param=score=probability")


def install_means(lab, name, shape, axes, outputs=""):
    """Its scores are the mean of each channel."""
    model = onnx.parser.parse_model(f"""
        <ir_version: 8, opset_import: ["": 17]>
        colour (float[1, {shape}] tiles) => (float[1, 3] scores{outputs})
        {{
            scores = ReduceMean <axes = {axes}, keepdims = 0> (tiles)
            more = Neg (scores)
        }}
    """)
    lab.run("pipelines", "new", name, "--template=onnx")
    onnx.save(model, lab.folder / name / "model.onnx")
    lab.run("pipelines", "install", name)


def test_a_model_may_take_its_channels_last(lab, slide):
    install_means(lab, "last", "224, 224, 3", [1, 2])
    classes = lab.json("run", "last", slide, "--follow")["result"]["classes"]
    assert [classes.get(f"class {channel}", 0) for channel in range(3)] == [6, 0, 3]


def test_a_model_with_several_outputs_is_refused(lab, slide):
    install_means(lab, "two", "3, 224, 224", [2, 3], ", float[1, 3] more")
    assert "several outputs" in failure(lab, "two", slide)


WSINFER_CONFIG = {
    "class_names": ["Other", "Tumor"],
    "patch_size_pixels": 448,
    "spacing_um_px": 0.25,
    "transform": [
        {"name": "Resize", "arguments": {"size": 100}},
        {"name": "ToTensor"},
        {"name": "Normalize", "arguments": {"mean": [0.72, 0.57, 0.68], "std": [0.11, 0.15, 0.12]}},
    ],
}


def install_described(lab, name, config, last="Identity"):
    """Its scores are a tile's mean red and its largest blue, which depends on how the tile is resized."""
    model = onnx.parser.parse_model(f"""
        <ir_version: 8, opset_import: ["": 17]>
        colour (float[n, 3, 100, 100] tiles) => (float[n, 2] scores)
        <float[3, 2] red = {{1, 0, 0, 0, 0, 0}}, float[3, 2] blue = {{0, 0, 0, 0, 0, -1}}>
        {{
            means = ReduceMean <axes = [2, 3], keepdims = 0> (tiles)
            peaks = ReduceMax <axes = [2, 3], keepdims = 0> (tiles)
            first = MatMul (means, red)
            second = MatMul (peaks, blue)
            logits = Add (first, second)
            scores = {last} (logits)
        }}
    """)
    lab.run("pipelines", "new", name, "--template=onnx")
    onnx.save(model, lab.folder / name / "model.onnx")
    if config:
        (lab.folder / name / "config.json").write_text(json.dumps(config))
    lab.run("pipelines", "install", name)


def output_of(lab, run, name):
    material = next(output["material"] for output in run["outputs"] if output["name"] == name)
    lab.run("get", material, "-o", material)
    return (lab.folder / material).read_text()


@pytest.mark.parametrize("last", ["Identity", "Softmax"])
def test_probabilities_are_those_of_the_models_own_preparation(lab, slide, last):
    name = f"own-{last.lower()}"
    install_described(lab, name, WSINFER_CONFIG, last)
    run = lab.json("run", name, slide, region("Polygon", [ring(1, 2, 3, 4)]), "--follow")
    rows = list(csv.DictReader(output_of(lab, run, "probabilities").splitlines()))
    shapes = json.loads(output_of(lab, run, "tiles"))["features"]
    corners = [(int(row["minx"]), int(row["miny"])) for row in rows]
    assert corners == [(224, 448), (448, 448), (224, 672), (448, 672)]
    for (x, y), row, shape in zip(corners, rows, shapes, strict=True):
        tile = Image.fromarray(picture()[y : y + 224, x : x + 224]).resize((100, 100), Image.Resampling.BILINEAR)
        values = (np.array(tile) / 255 - [0.72, 0.57, 0.68]) / [0.11, 0.15, 0.12]
        tumour = 1 / (1 + np.exp(values[..., 0].mean() + values[..., 2].max()))
        assert float(row["prob_Tumor"]) == pytest.approx(tumour, abs=1e-3)
        assert shape["properties"]["measurements"]["prob_Tumor"] == pytest.approx(tumour, abs=1e-3)
    assert run["result"]["fractions"] == {"Other": 0.5, "Tumor": 0.5} and "warnings" not in run["result"]


def test_an_assumed_preparation_is_stated(lab, slide):
    install_described(lab, "bare", None)
    warnings = lab.json("run", "bare", slide, "--follow")["result"]["warnings"]
    assert "ImageNet" in warnings[0] and "0.5 µm" in warnings[1]
    stated = ["--param=mpp=1", "--param=mean=[0.5,0.5,0.5]", "--param=std=[0.5,0.5,0.5]"]
    assert "warnings" not in lab.json("run", "bare", slide, *stated, "--follow")["result"]


@pytest.mark.parametrize(
    ("name", "change", "reason"),
    [
        ("few", {"class_names": ["Tumor"]}, "2 classes apart, but 1 are named"),
        ("scaled", {"transform": [{"name": "Scale"}]}, "the transform 'Scale'"),
        ("unresized", {"transform": []}, "but the model takes 100"),
    ],
)
def test_a_description_that_does_not_fit_is_refused(lab, slide, name, change, reason):
    install_described(lab, name, WSINFER_CONFIG | change)
    assert reason in failure(lab, name, slide)


def test_a_description_is_not_applied_to_the_placeholder(lab, slide):
    lab.run("pipelines", "new", "forgotten", "--template=onnx")
    (lab.folder / "forgotten/config.json").write_text(json.dumps(WSINFER_CONFIG))
    lab.run("pipelines", "install", "forgotten")
    assert "still the placeholder" in failure(lab, "forgotten", slide)


def test_helper_indents_only_small_files(tmp_path):
    write = runpy.run_path(HELPERS)["write"]
    write.__globals__["OUTPUTS"] = tmp_path
    write("small.json", [1])
    write("large.json", np.ones((5000, 2), int))
    assert (tmp_path / "small.json").read_text() == "[\n 1\n]"
    assert (tmp_path / "large.json").read_text() == "[" + ",".join(["[1,1]"] * 5000) + "]"
