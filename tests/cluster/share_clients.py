"""The Python side of share_clients.rs. The first argument names a function, and the others are passed to it."""

import json
import sys
import urllib.error
import urllib.request

import fsspec
import imagecodecs.numcodecs
import numpy
import openslide
import tifffile
import zarr
from fsspec.implementations.reference import ReferenceFileSystem

CODECS = ["none", "zlib", "lzw", "zstd", "jpeg", "jpeg2000"]
FOLDER = "M%C3%A4rz%202026"


def write_tiffs():
    image = tifffile.imread("slide.svs")[:300, :400]
    for codec in CODECS:
        predictor = codec in ("zlib", "lzw")
        tifffile.imwrite(f"{codec}.tif", image, tile=(128, 256), photometric="rgb", compression=codec, predictor=predictor)


def open_references(source):
    files = ReferenceFileSystem(fo=source, remote_protocol="http", remote_options={"asynchronous": True}, asynchronous=True)
    return zarr.open_group(zarr.storage.FsspecStore(files, read_only=True), mode="r")


def read_link(link):
    imagecodecs.numcodecs.register_codecs(verbose=False)
    http = fsspec.filesystem("http", encoded=True)
    assert f"{link}{FOLDER}/a.mrxs.zip/a/Index.dat" in http.find(link), http.find(link)
    with http.open(f"{link}{FOLDER}/slide.svs") as file:
        assert (tifffile.imread(file) == tifffile.imread("slide.svs")).all()

    references = link.replace("/files/", f"/refs/{FOLDER}/")
    for codec in CODECS:
        group = open_references(json.load(urllib.request.urlopen(f"{references}{codec}.tif.json")))
        assert (group["0"][:] == tifffile.imread(f"{codec}.tif")).all(), codec

    slide = openslide.OpenSlide("slide.svs")
    for version in (0, 1):
        urllib.request.urlretrieve(f"{references}slide.svs.json?version={version}", "slide.json")
        assert (".zattrs" in json.load(open("slide.json"))) == (version == 0)
        group = open_references("slide.json")
        metadata = group.attrs["multiscales"][0]["metadata"]
        assert metadata["mpp"][0] == float(slide.properties["openslide.mpp-x"]), metadata
        for level, size in enumerate(slide.level_dimensions):
            assert (group[str(level)][:] == numpy.asarray(slide.read_region((0, 0), level, size))[..., :3]).all()

    try:
        urllib.request.urlopen(f"{references}a.mrxs.zip/a.mrxs.json")
        raise AssertionError("MIRAX has a reference file")
    except urllib.error.HTTPError as error:
        assert error.code == 422 and b"mount the link" in error.read()


def read_mount(folder):
    for local, mounted in [("slide.svs", "slide.svs"), ("a.mrxs", "a.mrxs.zip/a.mrxs")]:
        slides = [openslide.OpenSlide(path) for path in (local, f"{folder}/{mounted}")]
        expected, found = [slide.read_region((0, 0), 0, slide.dimensions).tobytes() for slide in slides]
        assert expected == found, local


globals()[sys.argv[1]](*sys.argv[2:])
