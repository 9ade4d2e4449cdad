"""A slide has one result for each analysis and region, and nobody waits for it without need."""

import json
import uuid

import pytest
from servers import eventually
from study_files import table
from test_calibration import store, svs
from two_sites import sites

pytestmark = pytest.mark.needs("bwrap")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with sites(tmp_path_factory, 1) as [site]:
        yield site.found()


def square(left, top, side, kind="annotation", **more):
    ring = [[left, top], [left + side, top], [left + side, top + side], [left, top + side], [left, top]]
    properties = {"classification": {"name": "Tumour"}, "objectType": kind}
    return {"type": "Feature", "geometry": {"type": "Polygon", "coordinates": [ring]}, "properties": properties, **more}


def annotate(site, slide, *features):
    site.write("drawn.geojson", json.dumps({"type": "FeatureCollection", "features": features}).encode())
    site.run("slides", "import-annotations", slide, "drawn.geojson", "--replace")


def install(site, name, program, more=""):
    manifest = f"name = '{name}'\nversion = '1.0.0'\ndescription = 'A test'\nkind = 'process'\n"
    site.write(f"{name}/pipeline.toml", f"{manifest}command = ['python3', 'main.py']\n{more}".encode())
    site.write(f"{name}/main.py", program.encode())
    site.run("pipelines", "install", f"./{name}")


@pytest.mark.parametrize("how", [[], ["--each-annotation"]])
def test_an_outline_that_is_put_back_has_its_first_result_again(site, how):
    space = f"redrawn{len(how)}"
    slide = store(site, space, svs(0.5))
    annotation = str(uuid.uuid4())
    rows = []
    for side in 360, 720, 360:
        annotate(site, slide, square(320, 320, side, id=annotation))
        if side == 720:
            assert table(site, space)[0]["nuclei.outdated"] == "true"
            assert site.get(f"materials/{slide}/analyses")["items"][0]["outdated"]
        batch = site.json("run", "nuclei", "--space", space, "--class", "Tumour", *how, "--follow")
        rows += table(site, space)
    assert [(row["nuclei.nuclei"], row["nuclei.warnings"]) for row in rows] == [("100", ""), ("400", ""), ("100", "")]
    assert (rows[2]["nuclei.run"], rows[2]["region_class"]) == (rows[0]["nuclei.run"], "Tumour")
    assert batch["runs"]["earlier"] == 1
    [result] = site.get(f"materials/{slide}/analyses")["items"]
    assert (result["run"]["id"], result["outdated"]) == (rows[0]["nuclei.run"], [])


def test_swapped_names_do_not_keep_each_others_figures(site):
    slide = store(site, "swapped", svs(0.5))
    cores = [square(320, 320, 360, id=str(uuid.uuid4())), square(680, 680, 180, id=str(uuid.uuid4()))]

    def named(*names):
        for core, name in zip(cores, names, strict=True):
            core["properties"]["name"] = name
        annotate(site, slide, *cores)

    def analysed():
        site.run("run", "nuclei", "--space", "swapped", "--class", "Tumour", "--each-annotation", "--follow")
        return {row["region"]: (row["nuclei.nuclei"], row["nuclei.warnings"]) for row in table(site, "swapped")}

    named("A1", "A2")
    assert analysed() == {"A1": ("100", ""), "A2": ("25", "")}
    named("A2", "A1")
    assert ["no longer has this name" in row["nuclei.warnings"] for row in table(site, "swapped")] == [True, True]
    assert analysed() == {"A2": ("100", ""), "A1": ("25", "")}


def test_a_table_takes_an_analysis_as_its_columns_name_it(site):
    store(site, "tried", svs(0.5))
    for flags in [], ["--param=mpp=1"]:
        site.run("run", "tissue", "--space", "tried", *flags, "--follow")
    header = site.run("materials", "table", "--space", "tried", "--pipeline", "tissue(mpp=1)").splitlines()[0]
    assert "tissue(mpp=1).fraction" in header and "tissue.fraction" not in header


def test_tiles_are_a_region_unless_the_class_is_drawn(site):
    slide = store(site, "tiled", svs(0.5))
    tiles = [square(x, y, 180, "tile") for x in (320, 500) for y in (320, 500)]
    for features, count in (tiles, 100), ([*tiles, square(680, 680, 180)], 25):
        annotate(site, slide, *features)
        assert site.json("run", "nuclei", slide, "--class", "tumour", "--follow")["result"]["nuclei"] == count


def test_a_slide_that_ran_out_of_memory_is_retried_with_more(site):
    store(site, "hungry", svs(0.5))
    program = "import time\nheld = b'x' * (150 << 20)\ntime.sleep(3)\n"
    program += "open('/outputs/result.json', 'w').write('{\"n\": 1}')"
    install(site, "hungry", program, "[resources]\nmemory_mb = 64")
    batch = site.json("run", "hungry", "--space", "hungry")["id"]
    eventually(lambda: "--memory" in table(site, "hungry")[0].get("hungry@1.0.0.reason", ""))
    assert "fits on no node" in site.says("batches", "retry", batch, "--memory", "900 TB")[1]
    assert "unit" in site.says("batches", "retry", batch, "--memory", "400")[1]
    site.run("batches", "retry", batch, "--memory", "0,4 GB", "--follow")
    assert table(site, "hungry")[0]["hungry@1.0.0.n"] == "1"
    assert site.json("run", "hungry", "--space", "hungry")["runs"]["earlier"] == 1


def test_a_preview_and_an_installation_do_not_wait_for_a_batch(site):
    slide = store(site, "previewed", svs(0.5))
    install(site, "slow", "import time\ntime.sleep(600)", "[resources]\nmemory_mb = 64")
    for nth in range(12):
        site.write(f"cohort/{nth}.txt", str(nth).encode())
    site.run("put", "cohort", "--space", "cohort", "--wait")
    batch = site.json("run", "slow", "--space", "cohort")["id"]
    eventually(lambda: "free slot" in str(site.get(f"batches/{batch}/runs")))
    region = json.dumps(square(320, 320, 360)["geometry"])
    assert site.json("run", "nuclei", slide, f"--param=region={region}", "--follow")["result"]["nuclei"] == 100
    install(site, "meanwhile", "pass")
    assert site.get(f"batches/{batch}")["runs"]["done"] == 0
    site.run("batches", "cancel", batch)
