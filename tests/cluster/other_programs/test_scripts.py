"""`microtome run score.py`: a user's script on a space, and what is taken from a script's output."""

import csv
import io
import json
import os
import signal
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
import requests
import tifffile
from borrowed_python import cluster_with_this_python
from slide_writing import picture

RUNNER = Path(__file__).parents[3] / "node/pipeline/src/script/run_script.py"
SCORE = """\
# /// script
# requires-python = ">=3.9"
# dependencies = ["tifffile"]
# ///
import json, sys
import tifffile

print("reading", sys.argv[1])
height, width, _ = tifffile.imread(sys.argv[1]).shape
open("rows.csv", "w").write(f"{height}\\n")
print(json.dumps({"width": width, "index": float("nan"), "side": {"long": max(width, height)}}, indent=2))
"""
SIZE = "import json, os, sys\nprint(json.dumps({'length': os.path.getsize(sys.argv[1])}))\n"


class Person:
    def __init__(self, lab, name, role):
        self.folder = lab.folder / name
        self.folder.mkdir()
        user = lab.json("users", "add", name, "--service")["id"]
        token = lab.request(f"/v1/users/{user}/tokens", "POST", json={"label": "test", "expires_in_s": 3600})
        self.environment = lab.environment | {"MICROTOME_TOKEN": token.json()["access_token"]}
        lab.run("spaces", "set", "study", "--member", f"user:{name}={role}")

    def run(self, name, text, *flags):
        """Saves the script, and runs it on the study."""
        (self.folder / name).write_bytes(text.encode())
        return microtome(self, "run", name, *(flags or ["--space=study"]), "--follow")


def microtome(person, *words):
    command = [os.environ["MICROTOME"], *words]
    return subprocess.run(command, env=person.environment, cwd=person.folder, capture_output=True, text=True)


def field(done, name):
    assert done.returncode == 0, done.stderr
    return next(line.split(maxsplit=1)[1].strip() for line in done.stdout.splitlines() if line.split()[0] == name)


def run_count(lab):
    return len(lab.json("runs", "ls"))


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with cluster_with_this_python(tmp_path_factory.mktemp("lab")) as cluster:
        cluster.slides = []
        for name, side in [("Case 1 (2).svs", 256), ("b.svs", 512)]:
            options = {"tile": (256, 256), "description": "Aperio |MPP = 0.5", "metadata": None}
            tifffile.imwrite(cluster.folder / name, picture(side, side), **options)
            cluster.slides.append(cluster.put(name, "--space=study", f"--path={name}", "--wait"))
        (cluster.folder / "notes.txt").write_text("No slide.")
        cluster.put("notes.txt", "--space=study", "--path=notes.txt", "--wait")
        cluster.run("run", "tissue", "--space=study", "--to=study", "--path=masks/{key}/{output}", "--follow")
        yield cluster


@pytest.mark.needs("bwrap")
def test_a_script_from_its_first_run_to_a_colleagues(lab):
    anna = Person(lab, "anna", "writer")
    ben = Person(lab, "ben", "writer")
    (anna.folder / "patients.csv").write_text("Not for the cluster.")
    name = "Ki67 Score.py"
    assert "microtome spaces set study --pipelines default" in anna.run(name, SCORE).stderr
    lab.run("spaces", "set", "study", "--pipelines=default")

    first = anna.run(name, "\ufeff" + SCORE.replace("\n", "\r\n"))
    pipeline = field(first, "pipeline")
    assert pipeline.startswith("study/ki67-score@0.0.1+") and field(first, "done") == "2 of 2"
    assert "installing requirements.txt" in first.stderr
    table = microtome(anna, "materials", "table", "--space=study", "--filter=kind = slide").stdout
    rows = sorted(csv.DictReader(io.StringIO(table)), key=lambda row: row[f"{pipeline}.width"])
    assert [row[f"{pipeline}.side.long"] for row in rows] == ["256", "512"]
    assert rows[0][f"{pipeline}.index"] == "" and "NaN" in rows[0][f"{pipeline}.warnings"]
    run = rows[0][f"{pipeline}.run"]
    assert "reading /inputs/Case 1 (2).svs" in lab.run("runs", "logs", run)
    assert [output["name"] for output in lab.json("runs", "show", run)["run"]["outputs"]] == ["rows.csv"]
    at_home = subprocess.check_output([sys.executable, name, lab.folder / "b.svs"], cwd=anna.folder, text=True)
    assert '"width": 512' in at_home

    package = lab.json("pipelines", "show", pipeline)["package"]
    lab.run("get", package, "-o", "package.zip")
    packed = {path for path in zipfile.ZipFile(lab.folder / "package.zip").namelist() if not path.endswith("/")}
    own = {"pipeline.toml", "form.json", "run_script.py"}
    assert packed - own == {f"script/{name}", "requirements.txt", ".python-version"}
    link = lab.json("shares", "add", "study", "--hide=nothing")["url"].rstrip("/")
    listing = requests.get(f"{link}/").text
    assert "notes.txt" in listing and "pipeline" not in listing and "environment" not in listing
    assert requests.get(f"{link}/pipeline.{package}.zip").status_code == 404
    assert "belongs to a pipeline" in microtome(anna, "shares", "add", package).stderr
    lab.run("spaces", "set", "study", "--visibility=anonymous")
    assert requests.get(f"{lab.url}/v1/materials/{lab.slides[0]}").ok
    assert requests.get(f"{lab.url}/v1/materials/{package}").status_code == 401
    lab.run("spaces", "set", "study", "--visibility=private")

    edited = anna.run(name, SCORE.replace("open(", "assert width < 300, 'too wide'\nopen("))
    assert edited.returncode and "1 of 2 failed" in edited.stderr and "installing req" not in edited.stderr
    assert "b.svs" in edited.stdout and "AssertionError: too wide" in edited.stdout
    assert "Traceback" in edited.stderr and f'{name}", line 10' in edited.stderr

    newest = microtome(anna, "materials", "table", "--space=study", "--newest", "--filter=ki67-score.width > 0")
    [row] = csv.DictReader(io.StringIO(newest.stdout))
    assert (row["name"], [name for name in row if "@" in name]) == ("Case 1 (2).svs", [])
    assert row["study/ki67-score.width"] == "256"
    assert f"earlier versions are left out: {pipeline}" in newest.stderr

    before = run_count(lab)
    for person in (anna, ben):
        again = person.run(name, SCORE)
        assert field(again, "pipeline") == pipeline and "nothing to do" in again.stderr
        assert "this script is the earlier version" in again.stderr
    assert run_count(lab) == before

    assert field(ben.run(name, SIZE), "pipeline").startswith("study/ki67-score-ben@0.0.1+")
    assert field(ben.run(name, SIZE, lab.slides[1]), "length") == str((lab.folder / "b.svs").stat().st_size)
    reader = Person(lab, "carla", "reader")
    assert "may not install pipelines" in reader.run("own.py", SIZE + "# Mine.").stderr


@pytest.mark.needs("bwrap")
def test_an_administrator_needs_no_setting_and_a_script_asks_for_memory(lab):
    slide = lab.put("b.svs", "--space=other", "--wait")
    needs = "# /// script\n# [tool.microtome]\n# memory_mb = {}\n# ///\nimport time\nheld = b'x' * (200 << 20)\n"
    (lab.folder / "large.py").write_text(needs.format(64) + "time.sleep(3)\n" + SIZE)
    failed = microtome(lab, "run", "large.py", "--space=other", "--follow")
    assert "everybody may run" in failed.stderr and "memory" in failed.stdout.lower()
    retried = microtome(lab, "run", "large.py", "--space=other", "--memory=512M", "--follow")
    assert field(retried, "done") == "1 of 1" and "is installed" not in retried.stderr
    (lab.folder / "large.py").write_text(needs.format(512) + SIZE)
    assert lab.json("run", "large.py", slide, "--follow")["result"]["length"] > 0


@pytest.mark.needs("bwrap")
def test_slips_are_refused_before_anything_is_installed(lab):
    (lab.folder / "plain.py").write_text(SIZE)
    (lab.folder / "helped.py").write_text("import plain\n")
    before = lab.json("pipelines", "ls")
    for words, reason in [
        (["missing.py", "--space=study"], "missing.py: No such file"),
        (["helped.py", "--space=study"], "imports plain.py"),
        (["plain.py"], "add --space"),
        (["plain.py", *lab.slides], "add --each"),
        (["plain.py", "--space=study", "--class=Tumour"], "--class does not work"),
        (["plain.py", "--space=study", "--param=a=1"], "--param does not work"),
        (["notes.txt", "--space=study"], "only Python scripts"),
    ]:
        assert reason in microtome(lab, "run", *words).stderr
    assert lab.json("pipelines", "ls") == before


def run_alone(folder, script, **slide):
    """Runs the package's program without a cluster."""
    (folder / "run.json").write_text(json.dumps({"inputs": [{"path": "a.svs", **slide}]}))
    (folder / "score.py").write_text(script)
    environment = {"MICROTOME_INPUTS": str(folder), "MICROTOME_OUTPUTS": str(folder)}
    command = [sys.executable, RUNNER, folder / "score.py"]
    return subprocess.run(command, env=environment, capture_output=True, errors="replace", timeout=60)


@pytest.mark.parametrize(
    "printed",
    [
        '{"a": [{"b": "}"}]}',
        '{"step": 1}\n{"a": [{"b": "}"}]}\n\n',
        '{ is no JSON\r\n{\r\n "a": [\r\n  {"b": "}"}\r\n ]\r\n}\r\n',
        '50 %\r{"a": [{"b": "}"}]}',
    ],
)
def test_the_last_object_is_the_result(tmp_path, printed):
    done = run_alone(
        tmp_path, f"import os\nos.write(1, b'\\xff\\n')\nprint('x' * 3_000_000)\nprint({printed!r}, end='')"
    )
    assert done.returncode == 0, done.stderr
    assert json.loads((tmp_path / "result.json").read_text()) == {"a": [{"b": "}"}]}


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("", "has printed nothing"),
        ("print({'a': {}})", "a Python dict"),
        ("print('{}\\nDone')", "Its last line is 'Done'"),
        ("print('settings: {}')", "begins on a new line"),
        ("print([1])", "does not end with a JSON object"),
        ("import json\nprint(json.dumps({'a': 'x' * 70_000}))", "at most 65536"),
        ("import absent", "to 'dependencies'"),
        ("open('stains.json')", "are not packed"),
        ("import json, numpy\njson.dumps(numpy.float32(1))", "value.tolist()"),
        ("print('{}')\nraise SystemExit('given up')", "given up"),
    ],
)
def test_no_result_is_a_failure_with_a_remedy(tmp_path, script, reason):
    done = run_alone(tmp_path, script)
    assert done.returncode == 1 and reason in done.stderr
    assert not (tmp_path / "result.json").exists()


def test_a_signal_is_passed_on(tmp_path):
    assert run_alone(tmp_path, "import os\nos.kill(os.getpid(), 15)").returncode == -signal.SIGTERM


def test_a_scripts_own_result_file_is_kept(tmp_path):
    run_alone(tmp_path, "open('result.json', 'w').write('[1]')\nprint('{}')")
    assert (tmp_path / "script-result.json").read_text() == "[1]"


def test_a_corrected_pixel_size_is_used_or_warned_of(tmp_path):
    def result(script):
        run_alone(tmp_path, f"import json, os\nprint(json.dumps({script}))", corrected_mpp=0.25)
        return json.loads((tmp_path / "result.json").read_text())

    assert result("{'mpp': os.environ['MICROTOME_CORRECTED_MPP']}") == {"mpp": "0.25"}
    ours, own = result("{'warnings': 'Pale.'}")["warnings"]
    assert "corrected to 0.25 µm" in ours and own == "Pale."
