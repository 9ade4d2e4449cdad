"""`nuclei` and `ihc` on slides whose every nucleus is known."""

import io
import uuid
from pathlib import Path

import geopandas
import numpy as np
import pandas
import pytest
import requests
import shapely
import tifffile
from annotated_slides import Slide, feature
from servers import Cluster

HAEMATOXYLIN, EOSIN, DAB = np.array([[0.65, 0.704, 0.286], [0.072, 0.99, 0.105], [0.268, 0.57, 0.776]])
# One nucleus of 8 µm in each square. Many lie across the borders of tiles and shards.
STEP, RADIUS, COUNT = 36, 8, 32


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), nodes=2) as cluster:
        yield cluster


def field(dab=0.0, eosin=0.0, haematoxylin=0.4, glass=(250, 250, 250), step=STEP, radius=RADIUS):
    """`dab` is one density, or one for each nucleus."""
    disc = np.hypot(*(np.indices((step, step)) + 0.5 - step / 2)) < radius
    nuclei = haematoxylin * HAEMATOXYLIN + np.broadcast_to(dab, (COUNT, COUNT))[..., None] * DAB
    return (np.array(glass) * 10 ** -(np.kron(nuclei, disc[..., None]) + eosin * EOSIN)).round().astype(np.uint8)


def upload(cluster, pixels, mpp=0.5):
    path = cluster.folder / f"{uuid.uuid4()}.svs"
    tifffile.imwrite(path, pixels, tile=(128, 128), compression="zlib", description=f"Aperio {path.name}" + f"|MPP = {mpp}" * bool(mpp), metadata=None)
    return Slide(cluster, path)


def analyse(slide, pipeline, *flags):
    return slide.cluster.json("run", pipeline, slide.id, "--follow", *flags)


def output(cluster, run, name):
    [material] = [it["material"] for it in run["outputs"] if it["name"] == name]
    cluster.run("get", material, "-o", material)
    return io.BytesIO((cluster.folder / material).read_bytes())


def squares(left, top, right, bottom):
    return shapely.box(left * STEP, top * STEP, right * STEP, bottom * STEP)


def test_each_nucleus_is_written_once_with_its_place_size_and_stains(cluster):
    slide = upload(cluster, field(eosin=0.2))
    run = analyse(slide, "nuclei")
    shapes, table = geopandas.read_file(output(cluster, run, "cells")), pandas.read_csv(output(cluster, run, "cell-table"))
    assert run["result"]["nuclei"] == len(shapes) == len({(x // STEP, y // STEP) for x, y in zip(table.x, table.y)}) == COUNT**2
    assert "warnings" not in run["result"] and "Not certified" in run["result"]["intended_use"]
    assert np.abs(table[["x", "y"]] % STEP - STEP / 2).to_numpy().max() < 0.5
    assert shapes.is_valid.all() and shapely.contains_xy(shapes.geometry, table.x, table.y).all()
    assert np.allclose(shapely.area(shapes.geometry) / 4, table.area_um2, rtol=0.02) and np.allclose(table.area_um2, np.pi * 16, rtol=0.15)
    assert np.allclose(table[["haematoxylin", "eosin"]], [0.4, 0.2], atol=0.06)
    assert slide.counts(output(cluster, analyse(slide, "nuclei", "--parts=1"), "cells").read()) == {"added": COUNT**2}
    assert len(analyse(slide, "nuclei", "--param=cells=false")["outputs"]) == 3


@pytest.mark.parametrize("glass, counterstain", [((250, 250, 250), 0.4), ((222, 218, 205), 0.12)])
def test_score_and_hot_spot(cluster, glass, counterstain):
    dab = np.zeros((COUNT, COUNT))
    dab[1], dab[4], dab[16:28, 8:20] = 0.33, 0.56, 1
    slide = upload(cluster, field(dab, glass=glass, haematoxylin=counterstain))
    result = analyse(slide, "ihc", "--param=hot_spot_mm2=0.03", "--param=hot_spot_cells=50")["result"]
    assert [result[key] for key in ("negative", "weak", "moderate", "strong", "positive_percent", "h_score")] == [816, 32, 32, 144, 20.31, 51.56]
    spot = result["hot_spot"]
    assert (spot["positive_percent"], spot["side"], result.get("warnings")) == (100, 346, None)
    assert squares(7, 15, 21, 29).contains(shapely.box(spot["x"], spot["y"], spot["x"] + 346, spot["y"] + 346))
    assert analyse(slide, "ihc", "--param=dab_weak=0,4")["result"]["positive"] == 176
    assert "must rise" in cluster.request("/v1/runs", "POST", json={"pipeline": "ihc", "inputs": [slide.id], "parameters": {"dab_weak": 0.5}}).text


def test_other_inputs_are_named(cluster):
    def warnings(slide, *words):
        return " ".join(analyse(slide, *words)["result"].get("warnings", []))

    brown, unscaled, coarse = upload(cluster, field(0.5)), upload(cluster, field(eosin=0.2), None), upload(cluster, field(eosin=0.2), 2)
    assert all("immunostain" in warnings(brown, name) for name in ("stain", "nuclei"))
    assert "like H&E" in warnings(unscaled, "ihc") and "no pixel size" in warnings(unscaled, "nuclei")
    assert warnings(unscaled, "nuclei", "--param=mpp=0.5") == "" and warnings(coarse, "stain").startswith("No bare glass") and "coarse" not in warnings(coarse, "stain")
    assert all("too coarse" in warnings(coarse, name) for name in ("focus", "nuclei"))
    dark = upload(cluster, (250 - field()) * np.array([0, 0, 4], np.uint8))
    assert all("fluorescence" in warnings(dark, name) for name in ("tissue", "stain", "focus", "nuclei", "ihc"))
    assert "faded" in warnings(upload(cluster, field(eosin=0.3, haematoxylin=0.03)), "nuclei")
    assert "use 'ihc'" in cluster.run("run", "stain", brown.id, "--follow")


def test_one_table_has_the_regions_of_a_class(cluster):
    first, second, bare = (upload(cluster, field(np.arange(COUNT) < columns)) for columns in (5, 10, 0))
    tumour = {"classification": {"name": "Tumour"}}
    left, right = feature(squares(0, 0, 10, 20), name="=left/1", **tumour), feature(squares(8, 0, 18, 20) - squares(12, 2, 14, 7), name="right", **tumour)
    first.load([left, right, feature(squares(20, 20, 30, 30), name="stroma"), feature(squares(25, 0, 26, 1), objectType="cell", **tumour)])
    second.load([feature(squares(-5, -5, 20, 10), name="edge", **tumour), feature(shapely.box(0, 0, 4, 4), name="speck", **tumour)])
    user = {"name": "outsider", "password": "a long password"}
    cluster.request("/v1/users", "POST", json=user).raise_for_status()
    cluster.request("/v1/teams", "POST", json={"name": "lab", "administrator": "admin"}).raise_for_status()
    cluster.run("cases", "add", "lab", "S26-7")
    cluster.run("materials", "mv", first.id, "--case", "S26-7")

    for reused in (0, 4):
        batch = cluster.json("run", "ihc", first.id, second.id, bare.id, "--class", "tumour", "--each-annotation", "--follow")
        rows = {row["region"]: row for row in cluster.json("batches", "table", batch["id"])}
        assert {"input": bare.id, "state": "skipped"}.items() <= rows.pop(None).items()
        figures = {name: (row["case"], row["result.cells"], row.get("result.positive_percent")) for name, row in rows.items()}
        assert figures == {"=left/1": ("S26-7", 200, 50), "right": ("S26-7", 190, 0), "edge": (None, 200, 50), "speck": (None, 0, None)}
        assert batch["runs"]["earlier"] == reused and rows["right"]["result.region_mm2"] == pytest.approx(190 * 0.018**2)
    assert "'=left/1" in cluster.run("batches", "table", batch["id"]) and "._left_1.ihc.cells.csv" in cluster.run("ls", "--json")
    assert analyse(first, "ihc", "--class", "Tumour")["result"]["cells"] == 350

    request = {"pipeline": "ihc", "inputs": [first.id], "parameters": {"region": {"class": "Tumor"}}}
    token = requests.post(f"{cluster.url}/v1/login", json=user).json()["access_token"]
    for path in ("/v1/runs", "/v1/batches"):
        assert "check its spelling" in cluster.request(path, "POST", json=request).text
        assert cluster.request(path, "POST", token, json=request).status_code == cluster.request(path, "POST", token, json=request | {"parameters": {}}).status_code > 400


def test_memory_does_not_grow_with_the_nuclei(tmp_path):
    def peak_kib(nuclei_tiles):
        (folder := tmp_path / str(nuclei_tiles)).mkdir()
        full, empty = (field(eosin=0.2, haematoxylin=amount, step=8, radius=2.5) for amount in (0.8, 0))
        tiles = (full if nth < nuclei_tiles else empty for nth in range(1024))
        tifffile.imwrite(folder / "s.svs", tiles, shape=(8192, 8192, 3), dtype=np.uint8, tile=(256, 256), compression="zlib", description="Aperio |MPP = 1", metadata=None)
        with Cluster(folder) as cluster:
            assert analyse(Slide(cluster, folder / "s.svs"), "nuclei")["result"]["nuclei"] == nuclei_tiles * COUNT**2
            return int(Path(f"/proc/{cluster.processes[0].pid}/status").read_text().split("VmHWM:")[1].split()[0])

    # The files of a million nuclei have 520 MB. The peaks of equal runs differ by up to 50 MB.
    assert peak_kib(1024) < peak_kib(1) + 90_000
