"""Values of numpy and pandas, and annotations from them."""

import json

import numpy as np
import pytest

import microtome

pd = pytest.importorskip("pandas")
REGION = {"type": "Polygon", "coordinates": np.array([[[0, 0], [900, 0], [900, 900], [0, 0]]], np.int32)}


@pytest.mark.parametrize("index", [[2, 0, 1], [7, 7, 9], ["a", "b", "c"]])
def test_tiles_and_labels_go_by_position(client, stored, index):
    slide = client.slide(stored("rgb.svs")[1])
    table = pd.DataFrame({"slide": [slide] * 3, "x": [0, 300, 600], "y": 200.0, "label": [5, 6, 7]}, index)
    expected = slide.read_regions([(0, 200), (300, 200), (600, 200)], 16)
    assert (slide.read_regions(table[["x", "y"]], np.array(16), level=np.float64(0)) == expected).all()
    rows = table[["slide", "x", "y"]]
    for tiles in rows, rows.apply(tuple, axis=1), rows.itertuples(index=False):
        dataset = microtome.TileDataset(tiles, np.uint8(16), labels=table.label.astype("category"))
        pixels, labels = zip(*dataset.__getitems__(pd.Series(range(3), index)), strict=True)
        assert labels == (5, 6, 7) and (np.array(pixels) == expected).all()


@pytest.fixture
def material(stored):
    return stored("rgb.svs")[1]


def test_a_run_takes_numpy(client, material):
    run = client.wait(client.start_run("tissue", material, parameters={"region": REGION}))
    assert run.json["parameters"]["region"]["coordinates"] == REGION["coordinates"].tolist()


def test_annotations_come_from_objects_texts_and_files(client, material, tmp_path):
    feature = {"type": "Feature", "geometry": REGION, "properties": {"score": np.float32(0.5)}}
    assert client.import_annotations(material, [feature]).added == 1
    exported, path, steps = client.export_annotations(material), tmp_path / "a.geojson", []
    path.write_text(json.dumps(exported))
    for source in path, str(path), path.read_text(), path.read_bytes():
        assert client.import_annotations(material, source, progress=steps.append).unchanged == 1
    assert steps[-1] == 1 and exported["features"][0]["properties"] == {"score": 0.5}
    exported["features"][0]["properties"]["score"] = 1
    with pytest.raises(microtome.ApiError, match="1 of 1 annotations differ"):
        client.import_annotations(material, exported)
    assert client.import_annotations(material, exported, replace=True).replaced == 1
    with pytest.warns(UserWarning, match="1 outside the slide"):
        client.import_annotations(material, {"type": "Point", "coordinates": [-5, 0]})
