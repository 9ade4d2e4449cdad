"""`microtome serve`, from the first start to a cluster."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest
import requests
from launcher import Launcher, wait_until_idle
from servers import eventually, free_port
from source_lab import slide, snapshot

MICROTOME = os.environ["MICROTOME"]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("MICROTOME_NODE_RESERVE", "16 MiB")
    monkeypatch.delenv("XDG_DATA_HOME", raising=False)
    (tmp_path / "my slides").mkdir()
    (tmp_path / "my slides/a.svs").write_bytes(slide(1))


@contextlib.contextmanager
def serving(*words):
    with Launcher(Path.cwd()) as launcher:
        yield launcher.spawn_until_announced(words[0], [MICROTOME, *words])["server"]
        launcher.stop(words[0])


def run(*words):
    return subprocess.run([MICROTOME, *words], capture_output=True, text=True, check=False, timeout=100)


def listen():
    return f"--listen=127.0.0.1:{free_port()}"


def only_slide(url):
    [material] = eventually(lambda: requests.get(f"{url}/v1/materials").json().get("items"))
    eventually(lambda: requests.get(f"{url}/v1/materials/{material['id']}/file").content == slide(1))
    return material["id"]


def test_it_goes_on_where_it_was(tmp_path, monkeypatch):
    before = snapshot(tmp_path / "my slides")
    with serving("serve", "my slides", listen()) as url:
        material = only_slide(url)
        assert "another 'microtome serve'" in run("serve").stderr
    with serving("serve") as again:
        assert (again, only_slide(again)) == (url, material)
    assert snapshot(tmp_path / "my slides") == before
    (tmp_path / "my slides").rename("renamed")
    (tmp_path / ".local/share/microtome/server").rename("data")
    # A node may move to another address once it counts as down at the former one.
    monkeypatch.setenv("MICROTOME_CLUSTER_DOWN_AFTER_MS", "4000")
    with serving("serve", "renamed", "--data=data", listen()) as url:
        assert only_slide(url) == material


def test_a_detached_folder_returns_when_it_is_named():
    with serving("serve", "my slides", listen()) as url:
        material = only_slide(url)
        assert run("spaces", "detach", "my slides", "--server", url).returncode == 0
    with serving("serve", "my slides"):
        assert not requests.get(f"{url}/v1/sources/my slides").json().get("is_detached")
        assert only_slide(url) == material


def test_without_a_folder_it_takes_uploads():
    with serving("serve", listen()) as url:
        assert run("put", "my slides/a.svs", "--wait", "--server", url).returncode == 0
        assert only_slide(url)


def test_it_fails_without_the_coordinators_state(tmp_path):
    with serving("serve", "my slides", "--data=data", listen()) as url:
        only_slide(url)
    (tmp_path / "data/coordinator").rename("aside")
    failed = run("serve", "--data=data")
    assert failed.returncode != 0
    assert "is ready" not in failed.stdout
    assert "data/cluster.toml' --cluster " in failed.stderr


def test_mistakes_are_refused(tmp_path):
    assert "cannot read the folder" in run("serve", "mistyped", listen()).stderr
    assert 'location = "s3://slides/scans"' in run("serve", "s3://slides/scans").stderr
    assert "overlap" in run("serve", "my slides", "--data=my slides/data").stderr
    assert "secret" in run("serve", "--listen=0.0.0.0:0").stderr
    assert "would be served" in run("serve", "my slides", listen(), "--backups=my slides/backups").stderr
    assert "would be lost with it" in run("serve", "--data=data", listen(), "--backups=data/backups").stderr
    assert os.listdir(tmp_path / "my slides") == ["a.svs"]


def test_accounts_and_a_node_can_be_added(tmp_path):
    with serving("serve", "my slides", "--data=data", listen()) as url:
        material = only_slide(url)
    (tmp_path / "secret").write_text(os.urandom(32).hex())
    with open("data/cluster.toml", "a") as file:
        file.write(f'[auth]\nsecret_file = "{tmp_path}/secret"\n')
    config = "--config=data/cluster.toml"
    address = f"127.0.0.1:{free_port()}"
    node = [config, "--data-dir=second", "--name=second", f"--listen={address}", f"--url=http://{address}"]
    with serving("serve", "--data=data"), serving("nodes", "serve", *node):
        assert requests.get(f"{url}/v1/materials/{material}").status_code == 401
        access = ["--server", url, "--token", run("cluster", "token", config).stdout.strip()]
        assert run("users", "add", "scanner", "--service", *access).returncode == 0
        eventually(lambda: run("materials", "population", "2", material, *access).returncode == 0)
        eventually(lambda: "2 of 2" in run("materials", "show", material, *access).stdout)


def test_another_folder_is_not_taken_for_a_moved_one(tmp_path):
    with serving("serve", "my slides", listen()) as url:
        material = only_slide(url)
        wait_until_idle([url])
        assert "blake3" in requests.get(f"{url}/v1/materials/{material}").json()
    shutil.copytree("my slides", "disk/my slides")
    shutil.rmtree("my slides")
    (tmp_path / "private").mkdir()
    with serving("serve", "private"):
        eventually(lambda: requests.get(f"{url}/v1/sources/private").ok)
    assert "spaces attach 'my slides'" in run("serve", "private", "--moved-from=my slides").stderr
    assert "--moved-from" in run("serve", "disk/my slides").stderr
    with serving("serve", "disk/my slides", "--moved-from=my slides"):
        assert only_slide(url) == material


def test_a_share_moves_with_the_folders_that_are_served(tmp_path):
    (tmp_path / "nas/empty").mkdir(parents=True)
    (tmp_path / "nas/ended").mkdir()
    shutil.move("my slides", "nas")
    with serving("serve", "nas/my slides", listen()) as url:
        material = only_slide(url)
        for folder in "nas/empty", "nas/ended":
            assert run("serve", folder, "--no-browser").returncode == 0
        assert run("spaces", "detach", "ended", "--server", url).returncode == 0
    shutil.copytree("nas", "new nas")
    shutil.rmtree("nas")
    for _ in range(2):
        with serving("serve", "new nas", "--moved-from=nas"):
            assert only_slide(url) == material
            assert requests.get(f"{url}/v1/sources/empty").json()["location"].endswith("new nas/empty")
            assert "ended" not in [
                it["space"] for it in requests.get(f"{url}/v1/sources").json() if not it.get("is_detached")
            ]


def test_each_backup_that_is_asked_for_is_taken(tmp_path):
    with serving("serve", "my slides", "--backups=backups", listen()) as url:
        only_slide(url)
        [backup] = (tmp_path / "backups").iterdir()
        first = backup.read_bytes()
        assert run("serve", "--backups=backups").returncode == 0
        [second] = set((tmp_path / "backups").iterdir()) - {backup}
        assert backup.read_bytes() == first != second.read_bytes()
        assert "[sources" in run("spaces", "rm", "my slides", "--yes", "--server", url).stderr
    with serving("serve", "--restore=backups", "--data=rehearsal", listen()) as url:
        assert only_slide(url) and "backups =" not in (tmp_path / "rehearsal/cluster.toml").read_text()


def test_turning_logins_on_leaves_an_administrator(tmp_path):
    (tmp_path / "password").write_text("a long password")
    with serving("serve", "my slides", "--data=data", listen()) as url:
        assert run("users", "add", "Admin", "--password-file=password", "--server", url).returncode == 0
    (tmp_path / "data/secret").write_text(os.urandom(32).hex())
    with open("data/cluster.toml", "a") as file:
        file.write('[auth]\nsecret_file = "secret"\n')
    with serving("serve", "--data=data"):
        login = run("login", "admin-2", "--password-file=data/coordinator/first-password", "--server", url)
        assert login.returncode == 0 and run("spaces", "sources", "--server", url).returncode == 0


def test_the_steps_of_a_clusters_restore_work_too(tmp_path):
    with serving("serve", "my slides", "--data=data", listen()) as url:
        material = only_slide(url)
        assert run("cluster", "backup", "nightly", "--server", url).returncode == 0
    shutil.rmtree("data")
    assert run("cluster", "restore", "nightly", "--write-config=data/cluster.toml").returncode == 0
    with serving("serve", "my slides", "--data=data"):
        assert only_slide(url) == material
        assert not requests.get(f"{url}/v1/recovery/review").json()["awaits_review"]
