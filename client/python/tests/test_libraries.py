"""Unmodified libraries give the same results for a slide in the cluster as for the local file.

'cargo xtask release-check libraries' installs them. CLAM is not a package: put its checkout on PYTHONPATH.
"""

from importlib import import_module
from importlib.util import find_spec

import numpy as np
import openslide
import pytest

import microtome


def needs(module, need="PyTorch and the pathology libraries"):
    return pytest.mark.skipif(not find_spec(module), reason=need)


@pytest.fixture(params=["rgb.svs", "CMU-1-Small-Region.svs"])
def names(request, cluster, stored, tmp_path, monkeypatch):
    """The local path, a pointer file and the URL of a slide."""
    path, material = stored(request.param)
    monkeypatch.setenv("MICROTOME_TOKEN", cluster.token)
    microtome.install()
    [pointer] = cluster.client.write_pointers([material], tmp_path / "pointers")
    return str(path), str(pointer), f"{cluster.url}/view/{material.id}"


def assert_same_results(results_for, local, *remote):
    expected = results_for(local)
    assert expected and all(np.size(result) for result in expected)
    for name in remote:
        for ours, theirs in zip(results_for(name), expected, strict=True):
            assert np.array_equal(ours, theirs), name


@pytest.mark.parametrize("method", ["fork", "spawn"])
@needs("torch")
def test_pytorch(method, names):
    data = import_module("torch.utils.data")
    slide, local = microtome.Slide(names[1]), openslide.OpenSlide(names[0])
    corners = [(x, y) for x in range(0, 1600, 200) for y in range(0, 1100, 150)]
    dataset = microtome.TileDataset([(slide, *corner) for corner in corners], mpp=0.5, labels=range(len(corners)))
    seen = []
    for tiles, labels in data.DataLoader(dataset, 8, shuffle=True, num_workers=2, multiprocessing_context=method):
        for tile, label in zip(tiles, labels.tolist(), strict=True):
            assert np.array_equal(tile.numpy(), local.read_region(corners[label], 0, (256, 256)).convert("RGB"))
            seen.append(label)
    assert sorted(seen) == list(range(len(corners)))


@needs("tiatoolbox")
def test_tiatoolbox(names):
    wsireader = import_module("tiatoolbox.wsicore.wsireader")
    from tiatoolbox.tools.patchextraction import SlidingWindowPatchExtractor

    def results_for(name):
        reader = wsireader.WSIReader.open(name)
        patches = SlidingWindowPatchExtractor(name, (224, 224), input_mask="otsu", resolution=1.0, units="mpp")
        region = reader.read_rect((300, 400), (256, 256), resolution=0.8, units="mpp")
        return [reader.info.mpp, region, reader.slide_thumbnail(), list(patches)]

    assert_same_results(results_for, *names[:2])


@needs("monai")
def test_monai(names):
    data = import_module("monai.data")

    def results_for(name):
        reader = data.WSIReader(backend="openslide")
        region, _ = reader.get_data(reader.read(name), location=(300, 400), size=(256, 256), mpp=0.5)
        samples = [{"image": name, "location": (200 * n, 500), "label": n} for n in range(4)]
        dataset = data.PatchWSIDataset(samples, patch_size=64, patch_level=0, reader="openslide")
        return [region, *(batch["image"].numpy() for batch in data.DataLoader(dataset, batch_size=2, num_workers=2))]

    assert_same_results(results_for, *names)


@needs("histolab")
def test_histolab(names, tmp_path):
    histolab_slide = import_module("histolab.slide")
    from histolab.tiler import GridTiler

    def results_for(name):
        slide = histolab_slide.Slide(name, tmp_path)
        tiles = [np.asarray(tile.image) for tile, _ in GridTiler((256, 256))._tiles_generator(slide)]
        return [slide.base_mpp, np.asarray(slide.thumbnail), np.asarray(slide.scaled_image(8)), tiles]

    assert_same_results(results_for, *names)


@needs("pathml")
def test_pathml(names):
    core = import_module("pathml.core")

    def results_for(name):
        slide = core.HESlide(name, backend="openslide")
        tiles = [tile.image for tile in slide.generate_tiles(shape=500)]
        return [slide.shape, slide.extract_region((300, 400), (256, 256)), tiles]

    assert_same_results(results_for, *names)


@needs("lazyslide")
def test_lazyslide(names):
    lazyslide = import_module("lazyslide")

    def results_for(name):
        slide = lazyslide.open_wsi(name, store=None)
        lazyslide.pp.find_tissues(slide)
        lazyslide.pp.tile_tissues(slide, 256, mpp=1.0)
        return [slide.properties.mpp, [tile.image for tile in slide.iter.tile_images("tiles")]]

    assert_same_results(results_for, *names[:2])


@needs("wsi_core", "a checkout of CLAM on PYTHONPATH")
def test_clam(names, tmp_path_factory):
    clam = import_module("wsi_core.WholeSlideImage")
    import h5py
    from dataset_modules.dataset_h5 import Whole_Slide_Bag_FP

    def results_for(name):
        slide, folder = clam.WholeSlideImage(name), tmp_path_factory.mktemp("clam")
        slide.segmentTissue(seg_level=0, sthresh=20, filter_params={"a_t": 1, "a_h": 1, "max_n_holes": 8})
        slide.process_contours(str(folder), patch_level=0, patch_size=256, step_size=256)
        [patches] = folder.glob("*.h5")
        bag = Whole_Slide_Bag_FP(str(patches), openslide.open_slide(name), img_transforms=np.asarray)
        with h5py.File(patches) as file:
            return [file["coords"][:], [bag[index]["img"] for index in range(len(bag))]]

    assert_same_results(results_for, *names)
