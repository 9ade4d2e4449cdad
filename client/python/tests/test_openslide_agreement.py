"""`Slide` on the cluster against OpenSlide on the same file."""

import random

import numpy as np
import openslide
import pytest
from generated_slides import PROFILE
from openslide.deepzoom import DeepZoomGenerator

import microtome

NAMES = ["rgb.svs", "ycbcr.svs", "deflate.svs", "wide.tiff", "CMU-1-Small-Region.svs", "boxes.tiff"]


@pytest.fixture(params=NAMES)
def pair(request, stored, client):
    path, material = stored(request.param)
    with client.slide(material) as remote, openslide.OpenSlide(path) as local:
        yield remote, local


def assert_same(remote, local, context=None):
    assert (remote.mode, remote.size) == (local.mode, local.size)
    assert remote.info.get("icc_profile") == local.info.get("icc_profile")
    assert np.array_equal(remote, local), context


def test_it_has_every_public_member_of_openslide():
    assert {name for name in dir(openslide.OpenSlide) if not name.startswith("_")} <= set(dir(microtome.Slide))


def test_levels_and_properties(pair):
    remote, local = pair
    assert (remote.level_count, remote.dimensions) == (local.level_count, local.dimensions)
    assert (remote.level_dimensions, remote.level_downsamples) == (local.level_dimensions, local.level_downsamples)
    for downsample in (0.5, 1, 1.99, 2, 3.99, 4, 4.1, 1000, *local.level_downsamples):
        assert remote.get_best_level_for_downsample(downsample) == local.get_best_level_for_downsample(downsample)
    expected = {key: value for key, value in local.properties.items() if not key.endswith(("quickhash-1", ".icc-size"))}
    for key, value in expected.items():
        # OpenSlide prints numbers with more digits.
        assert remote.properties[key] == value or float(remote.properties[key]) == pytest.approx(float(value)), key
    with pytest.raises(TypeError):
        remote.properties["openslide.vendor"] = "other"


def test_regions_inside_the_slide(pair):
    remote, local = pair
    generator = random.Random(1)
    for level, (width, height) in enumerate(local.level_dimensions):
        for _ in range(6):
            size = generator.randint(1, min(width - 2, 400)), generator.randint(1, min(height - 2, 400))
            room = (width - size[0] - 1, height - size[1] - 1)
            location = tuple(generator.randrange(int(side * local.level_downsamples[level])) for side in room)
            arguments = {"location": location, "level": level, "size": size}
            assert_same(remote.read_region(**arguments), local.read_region(**arguments), arguments)


@pytest.mark.parametrize("name", ["rgb.svs", "ycbcr.svs", "deflate.svs"])
def test_regions_over_the_edges_are_transparent_there(name, stored, client):
    path, material = stored(name)
    remote, local = client.slide(material), openslide.OpenSlide(path)
    width, height = local.dimensions
    for level in range(local.level_count):
        for location in [(-37, -21), (width - 51, height - 30), (-9, height - 7), (width, 0), (-9000, 5), (2**33, 0)]:
            ours, theirs = (np.asarray(slide.read_region(location, level, (90, 70)), int) for slide in (remote, local))
            is_partial = (theirs[..., 3] > 0) & (theirs[..., 3] < 255)
            assert np.array_equal(ours[~is_partial], theirs[~is_partial]), (level, location)
            assert np.abs(ours - theirs)[..., 3].max() <= 1
            on_white = [(255 - image[..., :3]) * image[..., 3:] / 255 for image in (ours, theirs)]
            assert np.abs(on_white[0] - on_white[1]).max() <= 2


def test_regions_wider_than_openslide_reads_at_once(stored, client):
    path, material = stored("wide.tiff")
    for arguments in [((3, 2), 0, (8600, 100)), ((3, 2), 1, (4300, 50))]:
        assert_same(client.slide(material).read_region(*arguments), openslide.OpenSlide(path).read_region(*arguments))


def test_a_region_with_a_missing_tile_is_lossless(stored, client):
    path, material = stored("gaps.svs")
    arguments = ((200, 200), 0, (400, 400))
    slides = client.slide(material), openslide.OpenSlide(path)
    ours, theirs = (np.asarray(slide.read_region(*arguments)) for slide in slides)
    is_missing = theirs[..., 3] == 0
    assert is_missing.sum() == 256 * 256 and (ours[is_missing] == 255).all()
    assert np.array_equal(ours[~is_missing], theirs[~is_missing])
    # The node renders the tile above the missing one. Its JPEG form would differ from the raw pixels.
    by_client, by_node = (client.slide(material, decode=where) for where in ("client", "node"))
    assert np.array_equal(by_client.read_array((0, 0), 190, level=1), by_node.read_array((0, 0), 190, level=1))


def test_thumbnails_and_associated_images(pair):
    remote, local = pair
    assert_same(remote.get_thumbnail((150, 100)), local.get_thumbnail((150, 100)))
    assert set(remote.associated_images) == set(local.associated_images)
    for name, image in local.associated_images.items():
        assert np.array_equal(remote.associated_images[name], image), name
    with pytest.raises(KeyError):
        remote.associated_images["other"]


def test_the_colour_profile(stored, client):
    with_profile, without = (client.slide(stored(name)[1]) for name in ("ycbcr.svs", "rgb.svs"))
    assert with_profile.color_profile.tobytes() == openslide.OpenSlide(stored("ycbcr.svs")[0]).color_profile.tobytes()
    assert with_profile.read_region((0, 0), 0, (1, 1)).info["icc_profile"] == PROFILE
    assert without.color_profile is None


def test_unusual_arguments(stored, client):
    path, material = stored("rgb.svs")
    remote, local = client.slide(material), openslide.OpenSlide(path)
    for arguments in [((0, 0), 9, (5, 4)), ((0, 0), -1, (5, 4)), ((0, 0), 0, (0, 4)), (np.int64([5, 6]), 0, [3, 3])]:
        assert_same(remote.read_region(*arguments), local.read_region(*arguments), arguments)
    with pytest.raises(openslide.OpenSlideError, match="negative"):
        remote.read_region((0, 0), 0, (-1, 4))
    remote.close()
    with pytest.raises(ValueError, match="closed"):
        remote.read_region((0, 0), 0, (1, 1))


def test_the_deep_zoom_generator_of_openslide(stored, client):
    path, material = stored("rgb.svs")
    remote, local = DeepZoomGenerator(client.slide(material)), DeepZoomGenerator(openslide.OpenSlide(path))
    assert remote.get_dzi("png") == local.get_dzi("png")
    for level in range(6, local.level_count):
        last = tuple(count - 1 for count in local.level_tiles[level])
        assert_same(remote.get_tile(level, last), local.get_tile(level, last), level)
