"""Batches of regions, resolutions, and use from threads and other processes."""

import multiprocessing
import pickle
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import openslide
import pytest
from local_cluster import TIMEOUT
from PIL import Image

import microtome

CORNERS = [(x, y) for x in range(0, 1200, 152) for y in range(0, 800, 204)]


def local_regions(path, corners, level, size):
    with openslide.OpenSlide(path) as slide:
        return [np.asarray(slide.read_region(corner, level, size).convert("RGB")) for corner in corners]


@pytest.fixture
def no_cache():
    microtome.set_cache_size(0)
    yield
    microtome.set_cache_size(32 << 20)


@pytest.mark.parametrize("decode", ["client", "node"])
def test_a_batch_is_in_the_order_of_its_locations(decode, stored, client, cluster):
    path, material = stored("rgb.svs")
    before = cluster.tiles_served()
    regions = client.slide(material, decode=decode).read_regions(CORNERS, (100, 60))
    assert (regions.shape, regions.dtype) == ((len(CORNERS), 60, 100, 3), np.uint8)
    assert np.array_equal(regions, local_regions(path, CORNERS, 0, (100, 60)))
    assert (cluster.tiles_served() == before) == (decode == "node")


def test_each_tile_is_fetched_once_and_all_nodes_take_part(stored, client, cluster):
    slide = client.slide(stored("rgb.svs")[1])
    before = cluster.tiles_served()
    slide.read_regions([(0, 0), (0, 0)], slide.dimensions)
    slide.read_array((100, 100), 500)
    served = np.subtract(cluster.tiles_served(), before)
    assert served.sum() == 8 * 6 and served.min() > 0


def test_more_tiles_than_the_connections_take_at_once(stored, client):
    path, material = stored("rgb.svs")
    corners = [(3 * number, 700) for number in range(300)]
    regions = client.slide(material, decode="node").read_regions(corners, 2)
    assert np.array_equal(regions, local_regions(path, corners, 0, (2, 2)))


@pytest.mark.parametrize(
    ("options", "level", "side"),
    [
        ({"mpp": 0.5}, 0, 64),
        ({"mpp": 0.98}, 1, 64),
        ({"mpp": 2.04}, 2, 64),
        ({"mpp": 4}, 2, 128),
        ({"mpp": 0.75}, 0, 96),
        ({"mpp": 0.98, "tolerance": 0}, 0, 125),
        ({"mpp": 0.25}, 0, 32),
    ],
)
def test_a_resolution_is_read_from_the_next_finer_level(options, level, side, stored, client):
    path, material = stored("rgb.svs")
    scaling = Image.Resampling.BOX if side % 64 == 0 else Image.Resampling.BILINEAR
    unscaled = local_regions(path, CORNERS, level, (side, side))
    expected = [np.asarray(Image.fromarray(pixels).resize((64, 64), scaling)) for pixels in unscaled]
    regions = client.slide(material).read_regions(CORNERS, 64, **options)
    # Pillow's box filter rounds after each axis.
    assert np.abs(regions - np.array(expected, int)).max() <= (side == 128)


def test_areas_outside_are_white(stored, client):
    path, material = stored("rgb.svs")
    partly, wholly = client.slide(material).read_regions([(-10, 0), (5000, 0)], 20)
    assert (partly[:, :10] == 255).all() and (wholly == 255).all()
    assert np.array_equal(partly[:, 10:], local_regions(path, [(0, 0)], 0, (10, 20))[0])


def test_impossible_resolutions_are_explained(stored, client):
    slide = client.slide(stored("rgb.svs")[1])
    assert slide.read_regions([], 8, mpp=0.7).shape == (0, 8, 8, 3)
    for options in [{"level": 3}, {"level": -1}, {"level": 0, "mpp": 1}, {"mpp": 0}]:
        with pytest.raises(ValueError, match="level"):
            slide.read_array((0, 0), 8, **options)
    with pytest.raises(microtome.MicrotomeError, match="microns per pixel"):
        client.slide(stored("wide.tiff")[1]).read_array((0, 0), 8, mpp=1)


def test_a_dataset_mixes_slides_and_keeps_labels(stored, client):
    paths, materials = zip(stored("rgb.svs"), stored("deflate.svs"), strict=True)
    slides = [client.slide(material) for material in materials]
    tiles = [(slides[number % 2], 90 * number, 300) for number in range(6)]
    dataset = microtome.TileDataset(tiles, 32, mpp=0.5, labels="abcdef", transform=np.flipud)
    assert len(dataset) == 6
    for number, (pixels, label) in zip([5, 0, 3, 2], [*dataset.__getitems__([5, 0, 3]), dataset[2]], strict=True):
        assert label == "abcdef"[number]
        assert np.array_equal(pixels[::-1], local_regions(paths[number % 2], [(90 * number, 300)], 0, (32, 32))[0])


def test_threads_share_a_slide(stored, client, no_cache):
    path, material = stored("rgb.svs")
    slide = client.slide(material)
    with ThreadPoolExecutor(4) as threads:
        regions = list(threads.map(lambda corner: slide.read_array(corner, 200), CORNERS))
    assert np.array_equal(regions, local_regions(path, CORNERS, 0, (200, 200)))


def read_into(queue, slide):
    queue.put([slide.read_array(corner, 50) for corner in CORNERS])


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_processes_read_while_their_parent_does(method, stored, client, no_cache):
    path, material = stored("rgb.svs")
    slide, expected = client.slide(material), local_regions(path, CORNERS, 0, (50, 50))
    # Fills the pool with connections that a forked child must not use.
    slide.read_regions(CORNERS, 50)
    context = multiprocessing.get_context(method)
    queue = context.Queue()
    children = [context.Process(target=read_into, args=(queue, slide), daemon=True) for _ in range(2)]
    for child in children:
        child.start()
    assert np.array_equal([slide.read_array(corner, 50) for corner in CORNERS], expected)
    for _ in children:
        assert np.array_equal(queue.get(timeout=TIMEOUT), expected)
    for child in children:
        child.join()
    assert np.array_equal(slide.read_regions(CORNERS, 50), expected)


def test_a_pickle_has_no_pixels(stored, client):
    slide = client.slide(stored("rgb.svs")[1])
    slide.get_thumbnail((100, 100))
    assert len(pickle.dumps(slide)) < 5000
