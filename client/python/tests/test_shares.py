"""Share links, and slides behind them."""

import pickle
import re
from datetime import timedelta

import numpy as np
import openslide
import pytest
from generated_slides import PROFILE
from local_cluster import eventually
from PIL import Image

import microtome
from microtome._transport import Request

DAY = timedelta(days=1)


def test_a_share_is_listed_and_revoked(client, stored):
    material = stored("rgb.svs")[1]
    share = client.share(material, expires_in=DAY, label="QuPath")
    [listed] = [other for other in client.shares() if other.id == share.id]
    assert (listed.target, listed.label, listed.url) == ({"material": material.id}, "QuPath", None)
    assert share.url.endswith("/files/") and share.url.split("/")[-3] not in repr([share, share.json])
    client.unshare(share)
    assert share.id not in [other.id for other in client.shares()]
    with pytest.raises(ValueError, match="one target"):
        client.share(material, space="lab", expires_in=DAY)


def test_a_link_hides_identifiers_and_names_what_it_leaves_out(cluster, client, stored, tmp_path):
    cluster.store(stored("rgb.svs")[0], space="mixed", key="a.svs")
    Image.new("RGB", (64, 64), "pink").save(tmp_path / "photo.png")
    cluster.store(tmp_path / "photo.png", space="mixed", key="photo.png")
    [picture] = client.preview_share(space="mixed")["left_out_files"]
    with pytest.warns(UserWarning, match=r"leaves out 1 of 2 files: photo.png \(picture\)"):
        assert client.share(space="mixed", expires_in=DAY).json["hide"] == "identifiers"
    share = client.share(space="mixed", expires_in=DAY, pictures=[picture["material"]], annotations=True)
    assert (share.json["contents"]["files"], share.json["annotations"]) == (2, True)


def test_a_slide_behind_a_link_needs_no_login(cluster, client, stored):
    path, _ = stored("ycbcr.svs")
    cluster.store(path, space="linked", key="2026/a b ä.svs", population=1)
    link = client.share(space="linked", expires_in=DAY, hide="nothing").url
    local = openslide.OpenSlide(path)
    # One of the nodes lacks the slide.
    for server in [cluster.url, *(node.url for node in cluster.nodes)]:
        url = link.replace(cluster.url, server) + "2026/a b ä.svs"
        slide = pickle.loads(pickle.dumps(microtome.Slide(url)))
        assert slide.level_dimensions == local.level_dimensions
        for arguments in [((100, 50), 0, (600, 500)), ((101, 53), 1, (200, 100))]:
            assert np.array_equal(slide.read_region(*arguments), local.read_region(*arguments))
        assert np.array_equal(slide.associated_images["label"], local.associated_images["label"])
        assert slide.get_thumbnail((9, 9)).info["icc_profile"] == PROFILE
    assert microtome.Slide(link + "2026/a%20b%20%C3%A4.svs").dimensions == local.dimensions


@pytest.mark.parametrize("hide", ["nothing", "label", "identifiers"])
def test_a_link_hides_the_label_and_keeps_the_pixels(hide, cluster, client, stored):
    path, material = stored("rgb.svs")
    link = client.share(material, expires_in=DAY, hide=hide).url
    # A link that hides identifiers changes the file's name too.
    index = client._transport.anonymous().send(Request("GET", link.removeprefix(cluster.url))).body.decode()
    slide = microtome.Slide(link + re.search(r'href="(?:\./)?([^"]+\.svs)"', index)[1])
    assert ("label" in slide.associated_images) == (hide == "nothing")
    assert slide.mpp == (0.5, 0.5)
    arguments = ((100, 50), 0, (600, 500))
    assert np.array_equal(slide.read_region(*arguments), openslide.OpenSlide(path).read_region(*arguments))


def test_an_open_slide_never_shows_the_file_that_replaced_it(cluster, client, stored):
    cluster.store(stored("rgb.svs")[0], space="replaced", key="a.svs")
    url = client.share(space="replaced", expires_in=DAY, hide="nothing").url + "a.svs"
    # Regions from the node are not cached.
    slide = pickle.loads(pickle.dumps(microtome.Slide(url, decode="node")))
    before = slide.read_array((0, 0), 600)
    cluster.store(stored("ycbcr.svs")[0], space="replaced", key="a.svs")

    def refusal():
        try:
            assert np.array_equal(slide.read_array((0, 0), 600), before)
        except microtome.ApiError as error:
            return error

    assert "has been replaced" in str(eventually(refusal))


def test_a_revoked_link_fails_without_showing_its_token(client, stored):
    share = client.share(stored("deflate.svs")[1], expires_in=DAY, hide="nothing")
    slide = microtome.Slide(share.url + "deflate.svs")
    with pytest.raises(microtome.ApiError) as missing:
        microtome.Slide(share.url + "other.svs")
    client.unshare(share)

    def rejection():
        try:
            slide.read_array((0, 0), 4)
        except microtome.ApiError as error:
            return error

    error = eventually(rejection)
    assert (missing.value.status, error.status) == (404, 403)
    assert share.url.split("/")[-3] not in repr([slide, slide._filename, error, missing.value])
