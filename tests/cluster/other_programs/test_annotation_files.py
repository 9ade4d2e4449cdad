"""The formats of annotation files, their limits, and importing them again."""

import gzip
import io
import json
import math
import random
import zipfile
from concurrent.futures import ThreadPoolExecutor

import geopandas
import numpy as np
import pytest
import shapely
import tifffile
from annotated_slides import Slide, cluster, feature, shape, slide  # noqa: F401
from shapely import box

SQUARE = box(10, 10, 50, 50)


def zipped(**files):
    with zipfile.ZipFile(buffer := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def test_every_packing_and_encoding_gives_the_same_annotation(slide):
    given = feature(SQUARE, name='Größe "NaN" ]}\\', features=[1], measurements={"a": math.nan, "b": -math.inf})
    assert slide.counts(given) == {"added": 1}
    assert slide.export()[0]["properties"] == given["properties"] | {"measurements": {"a": "NaN", "b": "-Infinity"}}
    text = json.dumps({"features": [given], "type": "FeatureCollection", "crs": {}}, indent=2, ensure_ascii=False)
    files = [text.encode(encoding) for encoding in ("utf-8-sig", "utf-16", "cp1252")] + [f"\ufeff{text}".encode("utf-16-be")]
    for file in *files, gzip.compress(files[1]), zipped(**{"a/B.GeoJSON": text, "__MACOSX/._B.json": "", "read.me": ""}), f"\x1e{json.dumps(given)}\n":
        assert slide.counts(file) == {"unchanged": 1}


def test_old_types_twins_children_and_rows_without_shapes(slide):
    ring = {"type": "Polygon", "coordinates": [[[0, 0], [9, 0], [9, 9]]]}
    file = [
        feature(ring, name="0.2", classification={"name": "Tumor", "colorRGB": -3670016}) | {"id": "PathTileObject"},
        feature(None, objectType="root", childObjects=[feature(SQUARE, name="0.3", object_type="cell")]),
        feature(SQUARE, 1, name="twin"), feature(box(1, 1, 2, 2), 1, name="other twin"), feature(shapely.Point(900, 5))["geometry"],
        feature(None), feature(shapely.Polygon()), feature(shapely.Point()), feature({"type": "Polygon", "coordinates": [[[1, 1], [5, 5]]]}),
    ]
    for outcome in "added", "unchanged":
        assert slide.counts(file) == {outcome: 5, "repaired": 1, "skipped": 4, "outside": 1}
    found = slide.by_name()
    assert found["0.2"]["properties"] == {"name": "0.2", "objectType": "tile", "classification": {"name": "Tumor", "color": [200, 0, 0]}}
    assert found["0.2"]["geometry"]["coordinates"] == [[[0, 0], [9, 0], [9, 9], [0, 0]]]
    assert found["0.3"]["properties"]["objectType"] == "cell" and len(found) == 5


def test_a_refused_file_changes_nothing(slide):
    slide.load(feature(SQUARE, 1))
    before, good = slide.export(), [feature(shapely.Point(x, 1)) for x in range(1500)]
    text, scribble = json.dumps(good).encode(), np.random.default_rng(1).random((5000, 2)) * 200
    for file, status, reason in [
        (text[:-1], 400, "cut short"),
        (gzip.compress(text)[:-8] + bytes(8), 400, "damaged"),
        (good + [{"type": "Point", "coordinates": [1e30, 0]}], 400, "at object 1501"),
        (good + [feature(SQUARE, 1, name="new")], 409, "1 of 1501"),
        (good + [feature(shapely.Polygon(scribble))], 413, "tangled"),
        (feature(SQUARE, note="x" * 2**20), 413, "1 MiB"),
        (gzip.compress(b" " * 2**20) * 513, 413, "512 MiB when unpacked"),
        ("[" * 100, 400, "nested"),
        ({"nuc": {}}, 400, "not GeoJSON"),
        ("", 400, "empty"),
        ("<annotations><image/></annotations>", 400, "neither"),
        ("<ASAP_Annotations><Annotations>", 400, "cut short"),
        (zipped(**{"a.xml": "", "b.xml": ""}), 400, "several files"),
        (zipped(**{f"{n:0200}": "" for n in range(9000)}), 400, "list of files"),
    ]:
        assert reason in slide.load(file, status)["detail"]
    assert slide.counts(good[:3], dry_run="true") == {"added": 3}
    assert slide.export() == before


def test_imports_at_the_same_time_double_nothing(slide):
    with ThreadPoolExecutor(6) as pool:
        reports = pool.map(slide.load, [feature(SQUARE, id) for id in range(6)])
    assert sum(report["added"] for report in reports) == len(slide.export()) == 1


def test_what_is_known_at_once_is_refused_at_once(cluster, slide):
    assert cluster.request(f"/v1/materials/{slide.id}/annotations/import?progress=true", "POST").status_code == 400
    upload = cluster.request("/v1/materials", "POST", json={"name": "a.svs", "size": 9}).json()["id"]
    refusal = cluster.request(f"/v1/materials/{upload}/annotations/export?origin=bounds")
    assert refusal.status_code == 409 and "still being uploaded" in refusal.text


def test_only_readers_hear_of_a_change(cluster, slide):
    login = {"name": "outsider", "password": "of some length"}
    cluster.request("/v1/users", "POST", json=login).raise_for_status()
    token = cluster.request("/v1/login", "POST", json=login).json()["access_token"]
    own, others = (cluster.request("/v1/events", token=each, stream=True).iter_lines() for each in (None, token))
    slide.load(feature(SQUARE))
    assert b"event: annotations" in own and slide.id.encode() in next(own)
    cluster.run("rm", slide.id)
    assert next(line for line in others if line in (b"event: annotations", b"event: material_deleted")) == b"event: material_deleted"


def random_feature(rng, id):
    point = lambda: shapely.Point(rng.uniform(30, 220), rng.uniform(30, 220))
    disc = (centre := point()).buffer(rng.uniform(5, 25), 3)
    geometry = rng.choice([centre, disc, disc - centre.buffer(2, 1), disc | point().buffer(4, 2), shapely.LineString([centre, point()]), centre | point()])
    properties = dict(
        name=rng.choice(["Rand", "腫瘍", "it's \"so\"", "12"]), color=[id, 2, 3], isLocked=True, objectType="detection", grade=id, checked=False,
        classification=rng.choice([{"name": "Crohn's"}, {"names": ["Tumor", "Positive"], "color": [1, 2, 3]}]),
        measurements={"Area µm²": rng.random(), "Mean": "NaN"}, metadata={"ANNOTATION_DESCRIPTION": "two\nlines"},
    )
    made = feature(geometry, id, **{key: value for key, value in properties.items() if rng.random() < 0.6})
    if geometry is disc:
        made["nucleusGeometry"], made["geometry"]["plane"] = feature(centre.buffer(3, 2))["geometry"], {"c": -1, "z": 1, "t": 0}
    return made


def as_from_qupath(given):
    """Rounds, turns the rings, drops unknown properties, and gives a new id."""
    geometry = shapely.transform(shape(given), lambda points: points.round(2))
    properties = {"objectType": "annotation"} | {key: value for key, value in given["properties"].items() if key not in ("grade", "checked")}
    if "classification" in properties:
        properties["classification"] = {"color": [9, 9, 9]} | properties["classification"]
    made = feature(geometry.normalize().reverse() if geometry.area else geometry, int(given["id"][-4:], 16) + 1000, **properties)
    return made | {"geometry": given["geometry"] | made["geometry"]}


@pytest.mark.parametrize("seed", range(3))
def test_random_annotations_survive_export_and_import(cluster, slide, tmp_path, seed):
    rng, path, other = random.Random(seed), tmp_path / "a.geojson", Slide(cluster)
    given = [random_feature(rng, id) for id in range(150)]
    slide.store({each["id"]: each for each in given})
    path.write_text(cluster.run("slides", "export-annotations", slide.id))
    assert cluster.json("slides", "import-annotations", other.id, path)["added"] == 150
    assert other.export() == given
    assert slide.counts([as_from_qupath(each) for each in given]) == {"unchanged": 150}

    table = geopandas.read_file(path).sample(frac=1, random_state=seed)
    table.to_file(path)
    for file in path.read_bytes(), table.to_json(default=np.ndarray.tolist), geopandas.GeoDataFrame.from_features(given).to_json():
        assert slide.counts(file) == {"unchanged": 150}
    table.assign(name="edited").to_file(path)
    assert slide.counts(path.read_bytes(), replace="true") == {"replaced": 150}
    assert slide.export() == [each | {"properties": each["properties"] | {"name": "edited"}} for each in given]


def test_a_stored_parent_with_any_id_keeps_its_children(slide):
    slide.store({"margin": feature(SQUARE, name="parent", childObjects=[feature(box(20, 20, 30, 30), name="child")])})
    [exported] = slide.export()
    assert slide.counts(exported) == {"unchanged": 2}
    exported["properties"]["name"] = "renamed"
    assert slide.counts(exported, replace="true") == {"replaced": 1, "unchanged": 1}
    assert sorted(slide.by_name()) == ["child", "renamed"]


@pytest.mark.parametrize("count, radius", [(5000, 1), (30, 1.5)])
def test_the_cells_of_a_class_stay_apart(slide, count, radius):
    cells = shapely.MultiPolygon([shapely.Point(n % 100 * 2.5, n // 100 * 2.5).buffer(radius, 2) for n in range(count)])
    for outcome in "added", "unchanged":
        assert slide.counts(feature(cells, 1, classification="Neoplastic")) == {outcome: count, "repaired": 1}
    assert [each["properties"] for each in slide.export()] == [{"classification": {"name": "Neoplastic"}}] * count


def test_an_outline_too_large_for_one_annotation_keeps_its_area(slide):
    disc = shapely.Point(128, 128).buffer(100, 9000)
    assert slide.counts(feature(disc)) == {"added": 2, "repaired": 1}
    assert sum(shape(each).area for each in slide.export()) == pytest.approx(disc.area)


def corners(tag, points):
    points = points.exterior.coords[:-1] if isinstance(points, shapely.Polygon) else points
    return "".join(f'<{tag} Order="{n}" X="{x}" Y="{y}"/>'.replace(".", ",") for n, (x, y) in enumerate(points))


def test_imagescope(slide):
    def region(text, points, kind=0, negative=0):
        return f'<Region Type="{kind}" Text="{text}" NegativeROA="{negative}"><Vertices>{corners("Vertex", points)}</Vertices></Region>'

    file = f"""<Annotations MicronsPerPixel="0,25">
      <Annotation Name="H&amp;E" LineColor="33023"><Regions>{region("", box(20, 20, 40, 40), negative=1)}{region("holed", SQUARE)}
        {region("island", box(25, 25, 30, 30))}{region("", box(90, 90, 99, 99), negative=1)}</Regions></Annotation>
      <Annotation Name="" LineColor="65280"><Attributes><Attribute Name="Description" Value="Stroma"/></Attributes><Regions>
        {region("whole", SQUARE, 1)}{region("ellipse", [(0, 0), (20, 10)], 2)}{region("ruler", [(0, 0), (1.5, 2)], 4)}</Regions></Annotation>
    </Annotations>"""
    assert any("0.2500 µm" in note for note in slide.load(file)["notes"])
    assert slide.counts(file) == {"unchanged": 5, "skipped": 1}
    found = slide.by_name()
    sizes = {name: shape(each).area or shape(each).length for name, each in found.items()}
    assert sizes == pytest.approx({"holed": 1200, "island": 25, "whole": 1600, "ellipse": 50 * math.pi, "ruler": 2.5}, rel=1e-3)
    assert found["holed"]["properties"]["classification"] == {"name": "H&E", "color": [255, 128, 0]}
    assert found["whole"]["properties"]["classification"] == {"name": "Stroma", "color": [0, 255, 0]}


def test_asap(slide):
    rows = [("tumour", "Spline", "_0", SQUARE), ("normal", "Polygon", "_2", box(20, 20, 40, 40)), ("точки", "PointSet", "None", SQUARE)]
    body = "".join(
        f'<Annotation Name="{name}" Type="{kind}" PartOfGroup="{group}" Color="#F4FA58"><Coordinates>{corners("Coordinate", points)}</Coordinates></Annotation>'
        for name, kind, group, points in rows
    )
    groups = '<AnnotationGroups><Group Name="_0" Color="#ff0000"/></AnnotationGroups>'
    slide.load(f'<?xml version="1.0" encoding="windows-1251"?><ASAP_Annotations><Annotations>{body}</Annotations>{groups}</ASAP_Annotations>'.encode("cp1251"))
    found = slide.by_name()
    assert {name: shape(each).area for name, each in found.items()} == {"tumour": 1200, "normal": 400, "точки": 0}
    assert found["tumour"]["properties"] == {"objectType": "annotation", "name": "tumour", "classification": {"name": "_0", "color": [255, 0, 0]}}
    assert found["точки"]["properties"] == {"objectType": "annotation", "name": "точки", "color": [244, 250, 88]}


def test_ndp_view(cluster, slide, tmp_path):
    tags = [(65420, "I", 1, 1), (65421, "f", 1, 20.0), (65422, "i", 1, 100_000), (65423, "i", 1, -50_000), (65424, "i", 1, 0)]
    tifffile.imwrite(tmp_path / "a.tif", np.zeros((128, 256, 3), np.uint8), compression="jpeg", rowsperstrip=128, resolution=(20000, 40000), resolutionunit=3, extratags=tags)
    point = lambda x, y: f"<x>{100_000 + (x - 128) * 500}</x><y>{-50_000 + (y - 64) * 250}</y>"
    points = "<pointlist>" + "".join(f"<point>{point(*at)}</point>" for at in [(0, 0), (9, 0), (9, 9)]) + "</pointlist>"
    bodies = {"pin": point(5, 7), "circle": point(50, 50) + "<radius>5000</radius>", "open": f"<closed>0</closed>{points}", "closed": f"<closed>1</closed>{points}"}
    views = [f'<ndpviewstate><title>{name}</title><details>a &lt; b</details>{point(1, 1)}<annotation color="#00ff00">{body}</annotation></ndpviewstate>' for name, body in bodies.items()]
    file, ndpi = f"<annotations>{''.join(views)}</annotations>", Slide(cluster, tmp_path / "a.tif")
    assert "Hamamatsu" in slide.load(file, 400)["detail"]
    ndpi.load(file)
    found = ndpi.by_name()
    assert {name: (shape(each).geom_type, *shape(each).bounds) for name, each in found.items()} == {
        "pin": ("Point", 5, 7, 5, 7), "circle": ("Polygon", 40, 30, 60, 70), "open": ("LineString", 0, 0, 9, 9), "closed": ("Polygon", 0, 0, 9, 9),
    }
    assert found["pin"]["properties"].items() >= {"color": [0, 255, 0], "metadata": {"ANNOTATION_DESCRIPTION": "a < b"}}.items()
