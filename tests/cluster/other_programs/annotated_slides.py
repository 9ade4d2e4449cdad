"""Small slides with their annotations and analyses."""

import json
import uuid

import numpy as np
import pytest
import shapely
import tifffile
from servers import Cluster, eventually

SIDE = 256
EOSIN = (200, 90, 160)


def feature(geometry, id=None, **properties):
    geometry = json.loads(shapely.to_geojson(geometry)) if isinstance(geometry, shapely.Geometry) else geometry
    return {"type": "Feature", "geometry": geometry, "properties": properties} | ({} if id is None else {"id": str(uuid.UUID(int=id))})


def shape(feature):
    return shapely.geometry.shape(feature["geometry"])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture
def slide(cluster):
    return Slide(cluster)


class Slide:
    def __init__(self, cluster, path=None, mpp=0.5):
        if not path:
            path = cluster.folder / f"{uuid.uuid4()}.svs"
            tifffile.imwrite(path, np.full((SIDE, SIDE, 3), EOSIN, np.uint8), tile=(128, 128), description=f"Aperio {path.name}|MPP = {mpp}", metadata=None)
        self.cluster, self.id = cluster, cluster.put(path)
        self.path = f"/v1/materials/{self.id}/annotations"

    def load(self, content, status=200, **params):
        content = content if isinstance(content, str | bytes) else json.dumps(content)
        response = self.cluster.request(f"{self.path}/import", "POST", data=content.encode() if isinstance(content, str) else content, params=params)
        assert response.status_code == status, response.text
        return response.json()

    def counts(self, content, **params):
        return {name: count for name, count in self.load(content, **params).items() if isinstance(count, int) and count}

    def store(self, features):
        """Without an import, so exactly as they are."""
        changes = [{"id": id, "feature": feature} for id, feature in features.items()]
        assert self.cluster.request(self.path, "POST", json={"changes": changes}).ok

    def export(self, **params):
        return self.cluster.request(f"{self.path}/export", params=params).json()["features"]

    def by_name(self):
        return {feature["properties"].get("name"): feature for feature in self.export()}

    def analyse(self, region):
        started = self.cluster.request("/v1/runs", "POST", json={"pipeline": "tissue", "inputs": [self.id], "parameters": {"region": region}})
        assert started.ok, started.text
        return eventually(lambda: (run := self.cluster.request("/v1/runs/" + started.json()["id"]).json())["state"] in ("done", "error") and run)
