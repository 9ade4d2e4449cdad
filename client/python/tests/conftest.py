import functools
import os
from pathlib import Path

import pytest
from generated_slides import KINDS, write_slide
from local_cluster import Cluster

REAL_SLIDES = Path(os.environ.get("MICROTOME_TEST_DATA") or Path(__file__).parents[4] / "shared/data")


@pytest.fixture(scope="session", autouse=True)
def isolated_session(tmp_path_factory):
    """Keeps the tests from the user's settings and files."""
    with pytest.MonkeyPatch.context() as patch:
        for name in ("MICROTOME_TOKEN", "MICROTOME_CA", "XDG_CONFIG_HOME", "XDG_STATE_HOME"):
            patch.delenv(name, raising=False)
        patch.setenv("HOME", str(tmp_path_factory.mktemp("home")))
        yield patch


@pytest.fixture(autouse=True)
def home(tmp_path_factory, monkeypatch):
    folder = tmp_path_factory.mktemp("home")
    monkeypatch.setenv("HOME", str(folder))
    return folder


@pytest.fixture(scope="session", autouse=True)
def cluster(isolated_session, tmp_path_factory):
    """One coordinator and two nodes, which check tokens. It is the default cluster."""
    with Cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        isolated_session.setenv("MICROTOME_SERVER", cluster.url)
        yield cluster


@pytest.fixture
def client(cluster):
    return cluster.client


@pytest.fixture(scope="session")
def stored(cluster, tmp_path_factory):
    """Returns the local path and the material of a generated or real slide."""
    folder = tmp_path_factory.mktemp("slides")

    @functools.cache
    def store(name):
        path = folder / name if name in KINDS else REAL_SLIDES / name
        if name in KINDS:
            write_slide(path, **KINDS[name])
        elif not path.exists():
            pytest.skip("real slides in MICROTOME_TEST_DATA")
        return path, cluster.store(path)

    return store
