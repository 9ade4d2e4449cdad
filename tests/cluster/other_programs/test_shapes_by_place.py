"""A node gives out the shapes of a stored GeoJSON file to those who may read the file, while it exists."""

import json

from annotated_slides import cluster, feature  # noqa: F401
from servers import eventually

WINDOW = "shapes/window?x=0&y=0&width=100&height=100&downsample=1"
PLACE = "shapes/at?x=5&y=5&tolerance=1"


def store(cluster, name, text):  # noqa: F811
    path = cluster.folder / name
    path.write_text(text)
    return f"/v1/materials/{cluster.put(path)}"


def test_shapes_follow_the_right_to_the_file(cluster):  # noqa: F811
    cell = feature({"type": "Point", "coordinates": [5, 5]}, classification="Tumor", measurements={"Area": 4})
    cells = store(cluster, "cells.geojson", json.dumps(cell))
    letter = store(cluster, "letter.geojson", "Dear colleague")
    for material in cells, letter:
        eventually(lambda path=material: cluster.request(f"{path}/shapes").status_code != 202)
    assert "it is not GeoJSON" in cluster.request(f"{letter}/shapes").json()["detail"]
    assert cluster.request(f"{cells}/shapes").json()["classes"] == [{"name": "Tumor", "shapes": 1}]
    assert cluster.request(f"{cells}/{PLACE}").json()["shape"]["measurements"] == [["Area", "4"]]
    assert cluster.request(f"{cells}/shapes/window?x=0&y=0&width=-1&height=1&downsample=1").status_code == 400

    def statuses(material):
        token = tokens[material]
        return {cluster.request(f"{cells}/{part}", token=token).status_code for part in ["shapes", WINDOW, PLACE]}

    tokens = {path: cluster.request(f"{path}/tokens", "POST", json={}).json()["token"] for path in (cells, letter)}
    assert statuses(cells) == {200}
    assert statuses(letter) == {403}
    assert cluster.request(cells, "DELETE").ok
    eventually(lambda: statuses(cells) <= {401, 403, 404, 410})
