"""A corrected pixel size, and what results say about themselves."""

import importlib
import io

import numpy as np
import pytest
import requests
import tifffile
from manual_pages import DOCS, blocks, run
from servers import eventually
from study_files import attach, table
from test_cells import COUNT, field
from transcripts import steps
from two_sites import sites

pytestmark = pytest.mark.needs("bwrap")

TISSUE = np.pad(field(eosin=0.2), ((320, 320), (320, 320), (0, 0)), constant_values=250)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with sites(tmp_path_factory, 1) as [site]:
        yield site.found()


def svs(mpp, pixels=TISSUE):
    file = io.BytesIO()
    tifffile.imwrite(
        file, pixels, tile=(256, 256), compression="zlib", description=f"Aperio |MPP = {mpp}", metadata=None
    )
    return file.getvalue()


def store(site, space, content):
    site.write("a.svs", content)
    return site.put("a.svs", "--space", space)


def result(site, *words):
    return site.json("run", *words, "--follow")["result"]


def test_the_manual_corrects_an_impossible_size(site):
    material = store(site, "converted", svs(0.025))
    assert "mpp_x" not in site.get(f"materials/{material}/slide")
    first = site.json("run", "nuclei", "--space", "converted", "--follow")
    assert "impossible pixel size" in table(site, "converted")[0]["nuclei.warnings"]
    for command, _ in steps(blocks("reference/calibration.md", "console")[0]):
        run(command, site.folder, site.environment)
    [row] = table(site, "converted")
    assert (row["nuclei.method.pixel_um"], row["nuclei.warnings"]) == ("0.25", "")
    assert float(row["nuclei.nuclei_per_mm2"]) == pytest.approx(1 / 0.009**2, rel=0.03)
    assert blocks("reference/calibration.md", "text")[0].strip() in site.run("batches", "table", first["id"])
    assert site.json("run", "nuclei", "--space", "converted", "--follow")["runs"]["earlier"] == 1
    assert "from the file's own to 0.25 µm" in str(site.get("audit")).replace("\\", "")
    assert result(site, "nuclei", material, "--param=mpp=0.5")["method"]["pixel_um"] == 0.5
    site.run("materials", "set", material, "--pixel-size", "file")
    assert site.json("run", "nuclei", "--space", "converted", "--follow")["runs"]["earlier"] == 0


def test_descriptions_regions_and_links_follow_and_the_file_stays(site, monkeypatch):
    material = store(site, "followed", svs(0.5))
    link = site.json("shares", "add", material, "--hide=nothing")["url"]
    region = f"/regions/{material}?x=400&y=400&w=64&h=64&format=raw&mpp="
    before = [site.request(region + mpp) for mpp in "12"]
    monkeypatch.syspath_prepend(DOCS.parent / "client/python/src")
    client = importlib.import_module("microtome").Client(site.url, token=site.token)
    client.set_pixel_size(material, 0.25)
    eventually(lambda: site.get(f"materials/{material}/slide")["mpp_x"] == 0.25)
    after = site.request(region + "1")
    assert after.content == before[1].content != before[0].content
    assert after.headers["etag"] != before[0].headers["etag"]
    assert requests.get(link.split("/files/")[0] + "/slides/a.svs/-/slide").json()["mpp_x"] == 0.25
    assert site.content(material) == svs(0.5)
    attach(site, "followed", "name;Corrected Pixel Size\na;0,345\n")
    assert result(site, "tissue", material)["method"]["pixel_um"] == 0.345
    assert "no pixel size" in attach(site, "followed", "name,corrected pixel size\na,250 nm\n", status=1)
    assert site.says("materials", "set", material, "--pixel-size", "1", "--token", site.tokens["outsider"])[0] != 0


def test_a_correction_reaches_the_second_site(site, tmp_path_factory):
    material = store(site, "copied", svs(0.5))
    with sites(tmp_path_factory, 1) as [second]:
        site.replicate(second, "copied")
        site.run("materials", "set", material, "--pixel-size", "0,25 µm")
        site.replicate(second, "copied")
        assert result(second, "tissue", second.keys("copied")["a.svs"])["method"]["pixel_um"] == 0.25


def test_the_verdict_and_the_mask_name_a_pen_mark(site):
    pixels = TISSUE.copy()
    pixels[:, :200] = 30, 140, 100
    material = store(site, "marked", svs(0.5, pixels))
    [defect] = site.get(f"materials/{material}/intake")["scan"]["defects"]
    assert (defect["exact_kind"], defect["text"]) == ("pen_marks", "The slide has pen marks")
    found = site.get(f"materials/{material}/slide?calibration=true")["calibration"]
    mask = np.repeat(*np.array(found["mask"]["runs"]).T).reshape(found["mask"]["height"], -1)
    assert (found["glass"], mask[100, [5, 100, -5]].tolist()) == ([250] * 3, [2, 1, 0])


@pytest.mark.parametrize("names", [["Red", "Green", "Blue"], ["b", "g", "r"]])
def test_three_channels_of_a_colour_camera_are_brightfield(site, names):
    planes = np.stack([TISSUE[..., "rgb".index(name[0].lower())] for name in names])
    path = site.folder / "planes.ome.tif"
    metadata = {"axes": "CYX", "Channel": {"Name": names}, "PhysicalSizeX": 0.5, "PhysicalSizeY": 0.5}
    tifffile.imwrite(path, planes, tile=(256, 256), photometric="minisblack", compression="zlib", metadata=metadata)
    found = result(site, "nuclei", site.put(path))
    assert (found["nuclei"], found.get("warnings")) == (COUNT**2, None)


def test_a_damaged_tile_is_named_with_its_place(site):
    content = bytearray(svs(0.5))
    at = tifffile.TiffFile(io.BytesIO(content)).pages[0].dataoffsets[2 * 7 + 4]
    content[at : at + 50] = bytes(50)
    material = store(site, "damaged", content)
    assert "x = 1024, y = 512" in site.says("run", "nuclei", material, "--follow")[1]
    region = '{"type": "Polygon", "coordinates": [[[0, 0], [680, 0], [680, 680], [0, 680], [0, 0]]]}'
    assert result(site, "nuclei", material, f"--param=region={region}")["nuclei"] == 100


def test_nan_keeps_the_outputs_and_a_failure_has_its_last_error(site):
    store(site, "own", svs(0.5))
    programs = {
        "nan": "open('/outputs/kept.txt', 'w').write('x')\n"
        "json.dump({'mean': float('nan')}, open('/outputs/result.json', 'w'))",
        "fails": "raise ValueError('the stain is unknown')",
    }
    for name, program in programs.items():
        manifest = f"name = '{name}'\nversion = '1.0.0'\ndescription = 'A test'\nkind = 'process'\n"
        site.write(f"{name}/pipeline.toml", f"{manifest}command = ['python3', 'main.py']".encode())
        site.write(f"{name}/form.json", b'{"type": "object"}')
        site.write(f"{name}/main.py", f"import json\n{program}".encode())
        site.run("pipelines", "install", f"./{name}")
        site.says("run", name, "--space", "own", "--follow")
    [row] = table(site, "own")
    assert (row["nan@1.0.0.state"], row["nan@1.0.0.mean"]) == ("done", "")
    assert "NaN" in row["nan@1.0.0.warnings"]
    assert len(site.get(f"runs/{row['nan@1.0.0.run']}")["outputs"]) == 1
    assert row["fails@1.0.0.reason"].startswith("ValueError: the stain is unknown")


def test_a_given_size_warns_if_the_pixels_are_oblong(site):
    file = io.BytesIO()
    tifffile.imwrite(file, TISSUE, tile=(256, 256), resolution=(40_000, 20_000), resolutionunit="centimeter")
    material = store(site, "oblong", file.getvalue())
    assert "not square" in str(result(site, "tissue", material, "--param=mpp=0.25")["warnings"])
