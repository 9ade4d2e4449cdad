"""Areas and masks beside shapely's, and origins beside OpenSlide's."""

import json
import os
import subprocess
import zlib

import imagecodecs
import numpy as np
import openslide
import pytest
import shapely
import tifffile
from annotated_slides import EOSIN, SIDE, Slide, cluster, feature, shape, slide  # noqa: F401


def enclosed(ring):
    """The faces that a ring goes around."""
    def turns(face):
        rays = (np.array(ring) - face.point_on_surface().coords[0]) @ [1, 1j]
        return round(np.angle(rays[1:] / rays[:-1]).sum() / (2 * np.pi))

    faces = shapely.polygonize([shapely.union_all(shapely.LineString(ring), grid_size=1e-8)]).geoms
    return shapely.union_all([face for face in faces if face.area > 1e-4 and turns(face)] or [shapely.Polygon()])


def random_shape(rng):
    """Returns parts and holes that cross in any way, and the area that they mean. Half have corners on a coarse grid."""
    digits = rng.choice([-1, 3])

    def ring(size):
        points = (rng.uniform(60, 200, 2) + rng.uniform(-size, size, (rng.integers(3, 10), 2))).round(digits).tolist()
        return points + points[:1]

    def area(outer, *holes):
        holes = shapely.union_all(holes)
        return shapely.union_all([outer - holes, *(hole for hole in shapely.get_parts(holes) if (hole & outer).area < 1e-5)])

    polygons = [[ring(90), *(ring(40) for _ in range(rng.integers(3)))] for _ in range(rng.integers(1, 4))]
    return {"type": "MultiPolygon", "coordinates": polygons}, shapely.union_all([area(*map(enclosed, rings)) for rings in polygons])


def test_random_areas_equal_those_of_shapely(cluster, slide):
    rng, imported = np.random.default_rng(int(os.environ.get("SEED", 1))), Slide(cluster)
    cases = [case for _ in range(400) if (case := random_shape(rng))[1].area]
    features = [feature(geometry, id) for id, (geometry, _) in enumerate(cases)]
    slide.store({each["id"]: each for each in features})
    imported.load(features)
    shown = [item["feature"] for item in cluster.request(slide.path, params={"repaired": "true"}).json()["items"]]
    assert shown == slide.export() == imported.export()
    for found, (given, expected) in zip(map(shape, shown), cases, strict=True):
        assert found.is_valid, (shapely.is_valid_reason(found), given)
        assert shapely.symmetric_difference(found, expected, grid_size=1e-7).area < 0.01, given
    assert imported.counts(shown) == {"unchanged": len(cases)}


@pytest.fixture
def coarse_slide(cluster):
    """Tissue is found in squares of 4 µm, so its mask has the slide's own pixels."""
    return Slide(cluster, mpp=4)


def mask_of(cluster, run):
    files = [cluster.request(f"/v1/materials/{output['material']}/file").content for output in run["outputs"]]
    return next(imagecodecs.png_decode(file) for file in files if file.startswith(b"\x89PNG")) > 0


def test_random_masks_equal_those_of_shapely(cluster, coarse_slide):
    slide = coarse_slide
    rng, (y, x) = np.random.default_rng(2), np.mgrid[:SIDE, :SIDE] + 0.5
    for _ in range(20):
        given, expected = random_shape(rng)
        differs = mask_of(cluster, slide.analyse(given)) != shapely.contains_xy(expected, x, y)
        assert shapely.dwithin(expected.boundary, shapely.points(x[differs], y[differs]), 1e-4).all(), given


def test_a_traced_outline_is_analysed_by_value_and_by_id(cluster, coarse_slide):
    slide = coarse_slide
    traced = feature(shapely.Point(128, 128).buffer(100, 6000), 1)
    slide.load(traced)
    for region in traced["geometry"], traced["id"]:
        run = slide.analyse(region)
        assert mask_of(cluster, run).sum() == pytest.approx(np.pi * 1e4, rel=1e-3)
        assert {key: value for key, value in run["parameters"]["region"].items() if key not in ("name", "annotation", "outlines")} == traced["geometry"]
    assert len(cluster.request("/v1/runs").content) < 200_000
    cluster.run("run", "tissue", slide.id, "--param", f"region={traced['id']}")


def test_a_region_outside_the_slide_fails(slide):
    run = slide.analyse(feature(shapely.box(900, 0, 950, 50))["geometry"])
    assert run["state"] == "error" and "outside the slide" in json.dumps(run)


def test_a_region_is_analysed_in_its_plane(cluster, tmp_path):
    planes = np.full((3, SIDE, SIDE, 3), 255, np.uint8)
    planes[2] = EOSIN
    tifffile.imwrite(tmp_path / "a.ome.tif", planes, tile=(128, 128), photometric="rgb", metadata={"axes": "ZYXS"})
    slide, region = Slide(cluster, tmp_path / "a.ome.tif"), feature(shapely.box(0, 0, 99, 99))["geometry"]
    assert [slide.analyse(region | {"plane": {"c": -1, "z": z}})["result"]["fraction"] for z in (1, 2)] == [0, 1]
    assert "focal plane 3" in json.dumps(slide.analyse(region | {"plane": {"z": 3}}))


def test_bounds_are_those_of_openslide_and_can_be_the_origin(cluster, tmp_path):
    path, file = tmp_path / "a.tif", tmp_path / "a.geojson"
    tiles = (zlib.compress(bytes(64 * 64 * 3)) if y in (2, 3) and x > 0 else b"" for y in range(5) for x in range(4))
    tifffile.imwrite(path, tiles, shape=(320, 250, 3), dtype=np.uint8, tile=(64, 64), compression="zlib")
    slide, bounds = Slide(cluster, path), lambda properties: {key: value for key, value in properties.items() if "bounds" in key}
    assert bounds(cluster.request(f"/v1/materials/{slide.id}/slide").json()["properties"]) == bounds(openslide.OpenSlide(path).properties)

    def warning(*words):
        return subprocess.run([os.environ["MICROTOME"], "slides", *words], env=cluster.environment, capture_output=True, text=True, check=True).stderr

    cell = feature(shapely.box(0.1, 0, 9, 9)) | {"nucleusGeometry": feature(shapely.box(2, 2, 4, 4))["geometry"]}
    file.write_text(json.dumps(cell))
    for said in warning("import-annotations", slide.id, file), warning("export-annotations", slide.id):
        assert "64, 128" in said and "--origin bounds" in said
    assert shape(slide.export()[0]).bounds == (0.1, 0, 9, 9)
    assert "offset" not in warning("import-annotations", slide.id, file, "--origin", "bounds", "--replace")
    [moved] = slide.export()
    assert shape(moved).bounds == (64.1, 128, 73, 137) and [66, 130] in moved["nucleusGeometry"]["coordinates"][0]
    assert slide.export(origin="bounds") == [cell | {"id": moved["id"]}]
