"""`install`, and the package beside other modules. Each case changes its process, so it gets its own."""

import json
import subprocess
import sys
from importlib.metadata import version


def run_python(*arguments):
    done = subprocess.run([sys.executable, *map(str, arguments)], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


def test_openslide_opens_remote_and_local_slides(cluster, stored, tmp_path, monkeypatch):
    path, material = stored("rgb.svs")
    [pointer] = cluster.client.write_pointers([material], tmp_path)
    monkeypatch.setenv("MICROTOME_TOKEN", cluster.token)
    script = """
import sys
from openslide import OpenSlide, open_slide
import microtome
microtome.install()
microtome.install()
for name in sys.argv[1:]:
    for slide in (OpenSlide(name), OpenSlide(filename=name), open_slide(filename=name)):
        assert isinstance(slide, OpenSlide) and slide.dimensions == (1920, 1440)
    assert OpenSlide.detect_format(name) == "aperio"
    print(type(slide).__name__)

class Halved(OpenSlide):
    def __init__(self, factor, path):
        self.factor = factor
        super().__init__(path)

    def read_region(self, *where):
        return super().read_region(*where).reduce(self.factor)

regions = [Halved(2, name).read_region((0, 0), 0, (8, 8)) for name in sys.argv[1:]]
assert regions[0].size == (4, 4) and len({region.tobytes() for region in regions}) == 1
"""
    kinds = run_python("-c", script, material.id, f"{cluster.url}/view/{material.id}", pointer, path)
    assert kinds == ["Slide", "Slide", "Slide", "OpenSlide"]


def test_only_install_needs_openslide(cluster, stored, monkeypatch):
    monkeypatch.setenv("MICROTOME_TOKEN", cluster.token)
    script = """
import sys
sys.modules["openslide"] = None
import microtome
print(microtome.Slide(sys.argv[1]).read_region((0, 0), 0, (5, 5)).mode)
try:
    microtome.install()
except microtome.MicrotomeError as error:
    print(error)
"""
    output = run_python("-c", script, stored("rgb.svs")[1].id)
    assert output[0] == "RGBA" and "openslide-python" in output


def test_a_pipeline_imports_its_own_module(cluster, tmp_path, monkeypatch):
    cluster.command("pipelines", "new", "count-cells")
    inputs, outputs = tmp_path / "inputs", tmp_path / "outputs"
    inputs.mkdir()
    outputs.mkdir()
    (inputs / "rows.json").write_text(json.dumps([{"row": 0, "pixels": 8, "tissue": 2}]))
    (inputs / "run.json").write_text(json.dumps({"parts": [[{"name": "rows.json", "path": "/inputs/rows.json"}]]}))
    monkeypatch.setenv("MICROTOME_ROOT", str(tmp_path))
    run_python(cluster.folder / "count-cells/main.py", "merge")
    assert json.loads((outputs / "result.json").read_text()) == {"tissue_fraction": 0.25, "rows": 1}


def test_the_wheel_has_the_version_of_the_program(cluster):
    assert version("microtome") in cluster.command("--version").split()
