"""DICOMweb and OME-Zarr clients for share_clients.rs. The first argument names a function, and the others are passed to it."""

import sys
import urllib.error
import urllib.request

import numpy
import openslide
import tifffile
import zarr
from dicomweb_client import DICOMwebClient
from ome_zarr_models import open_ome_zarr
from wsidicom import WsiDicom, WsiDicomWebClient

FOLDER = "M%C3%A4rz%202026"
STACK = numpy.random.default_rng(1).integers(0, 65536, (2, 3, 2, 40, 600), dtype="uint16")
PROFILE = b"a colour profileRGB " * 50  # The colour space is at byte 16.


def write_images():
    tifffile.imwrite("strips.tif", tifffile.imread("slide.svs")[:550, :600], rowsperstrip=16, iccprofile=PROFILE)
    tifffile.imwrite("stack.ome.tif", STACK, photometric="minisblack", metadata={"axes": "TCZYX"})


def status(url, **headers):
    try:
        return urllib.request.urlopen(urllib.request.Request(url, headers=headers)).status
    except urllib.error.HTTPError as error:
        return error.code


def whole(slide, level):
    return numpy.asarray(slide.read_region((0, 0), level, slide.level_dimensions[level]))[..., :3]


def read(link, de_identified):
    read_zarr(link)
    read_dicomweb(link.replace("/files/", "/dicomweb"))
    read_de_identified(de_identified)


def read_zarr(link):
    slide = openslide.OpenSlide("slide.svs")
    for tree, version in [("zarr", "0.4"), ("zarr3", "0.5")]:
        base = link.replace("/files/", f"/{tree}/{FOLDER}/")
        group = zarr.open_group(f"{base}slide.svs.zarr", mode="r")
        assert open_ome_zarr(group).ome_zarr_version == version
        (multiscale,) = group.attrs.get("ome", group.attrs)["multiscales"]
        assert multiscale["datasets"][0]["coordinateTransformations"][0]["scale"][2] == float(slide.properties["openslide.mpp-x"])
        for level in range(slide.level_count):
            assert (numpy.moveaxis(group[str(level)][:], 0, 2) == whole(slide, level)).all()

        stack = zarr.open_group(f"{base}stack.ome.tif.zarr", mode="r")
        open_ome_zarr(stack)
        assert stack["0"].dtype == "uint16" and (stack["0"][:] == STACK).all()
        assert zarr.open_group(f"{base}a.mrxs.zip.zarr", mode="r")["0"][:].any()
        for key in ["labels/.zattrs", ".zmetadata", "9/.zarray", "0/0/9/0", "0/c/0/9/0", "0/1/0/0", "0/0/0/0/0"]:
            assert status(f"{base}slide.svs.zarr/{key}") == 404, key


def open_series(url, series):
    uids = [series[tag]["Value"][0] for tag in ("0020000D", "0020000E")]
    return WsiDicom.open_web(WsiDicomWebClient.create_client(url), *uids), uids


def read_dicomweb(url):
    client = DICOMwebClient(url)
    studies = client.search_for_studies(search_filters={"ModalitiesInStudy": "SM"}, limit=3, get_remaining=True)
    assert sorted(study["00081030"]["Value"][0] for study in studies) == ["a.mrxs.zip", "slide.svs", "stack.ome.tif", "strips.tif"]
    named = lambda name: client.search_for_series(search_filters={"SeriesDescription": name})[0]

    remote, (study, series) = open_series(url, named("slide.*"))
    slide = openslide.OpenSlide("slide.svs")
    assert abs(remote.mpp.width - float(slide.properties["openslide.mpp-x"])) < 1e-6
    for index, level in enumerate(remote.levels):
        found = remote.read_region((0, 0), level.level, slide.level_dimensions[index])
        assert (numpy.asarray(found) == whole(slide, index)).all(), index
    assert remote.read_label().size == slide.associated_images["label"].size
    assert client.search_for_instances(study, search_filters={"Modality": "SR"}) == []

    instance = client.retrieve_study_metadata(study)[0]["00080018"]["Value"][0]
    first, second = client.retrieve_instance_frames(study, series, instance, [1, 2], media_types=("image/jpeg",))
    for _ in range(3):  # Repeats take the fast path.
        assert client.retrieve_instance_frames(study, series, instance, [2], media_types=("image/jpeg",)) == [second]
    with tifffile.TiffFile("slide.svs") as file:
        assert first.endswith(next(file.filehandle.read_segments(file.pages[0].dataoffsets, file.pages[0].databytecounts))[0][2:])
    frames = f"{url}/studies/{study}/series/{series}/instances/{instance}/frames"
    assert status(f"{frames}/2", Accept='multipart/related; type="image/jp2"; transfer-syntax=1.2.840.10008.1.2.4.90') == 406
    assert [status(f"{frames}/{frame}") for frame in ("0", "9999", "x")] == [404] * 3

    # These are encoded as JPEG on request.
    for name, file in [("strips.tif", "strips.tif"), ("a.mrxs.zip", "a.mrxs")]:
        remote, uids = open_series(url, named(name))
        expected = tifffile.imread(file) if name == file else whole(openslide.OpenSlide(file), 0)
        found = numpy.asarray(remote.read_region((0, 0), 0, expected.shape[1::-1]))
        # JPEG keeps the brightness of each pixel, but not its colour.
        assert numpy.abs((found.astype(int) - expected) @ [0.299, 0.587, 0.114]).mean() < 6, name
    _, uids = open_series(url, named("strips.tif"))
    profile = client.retrieve_series_metadata(*uids)[0]["00480105"]["Value"][0]["00282000"]
    assert client.retrieve_bulkdata(profile["BulkDataURI"]) == [PROFILE]


def read_de_identified(link):
    url = link.replace("/files/", "/dicomweb")
    (series,) = DICOMwebClient(url).search_for_series(search_filters={"SeriesDescription": "slide-*.svs"})
    remote, _ = open_series(url, series)
    assert not remote.labels and not remote.overviews
    urllib.request.urlretrieve(link + series["0008103E"]["Value"][0], "redacted.svs")
    original, redacted = openslide.OpenSlide("slide.svs"), openslide.OpenSlide("redacted.svs")
    assert set(redacted.associated_images) <= {"thumbnail"} and redacted.properties["openslide.vendor"] == "aperio"
    assert (whole(original, 0) == whole(redacted, 0)).all() and (whole(original, 0) == tifffile.imread("redacted.svs")).all()


globals()[sys.argv[1]](*sys.argv[2:])
