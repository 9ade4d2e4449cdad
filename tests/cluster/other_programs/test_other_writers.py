"""Reads slides that other programs have written, and compares them with the pixels that those were given."""

import io
import json
import os
import subprocess
from functools import partial

import imagecodecs
import numcodecs
import numpy as np
import pytest
import tifffile
import zarr
from PIL import Image
from pydicom import encaps
from slide_writing import instance, item, jpeg, padded, picture, save, tiles

pytestmark = pytest.mark.needs("OrthancWSIDicomizer", "vips")

TISSUE = picture(160, 96)
HALF, QUARTER = TISSUE[::2, ::2], TISSUE[::4, ::4]
GREY = TISSUE[..., 0].astype(np.uint16) * 13
jpeg_2000 = partial(imagecodecs.jpeg2k_encode, codecformat="j2k")


def slides(*words):
    return subprocess.run([os.environ["MICROTOME"], "slides", *map(str, words)], capture_output=True)


def show(path, *flags):
    done = slides("show", path, "--json", *flags)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def refusal(path):
    done = slides("show", path)
    assert done.returncode != 0
    return done.stderr.decode()


def assert_region(path, expected, *flags, at=(0, 0), level=0, tolerance=0):
    bits = ["--bits", 16] if expected.ndim == 2 else []
    done = slides("region", path, *at, level, expected.shape[1], len(expected), "--format", "png", "-o", "-", *bits, *flags)
    assert done.returncode == 0, done.stderr
    assert np.abs(np.asarray(Image.open(io.BytesIO(done.stdout)), float) - expected).mean() <= tolerance


def assert_levels(path, levels, *flags, tolerance=0):
    shown = show(path, *flags)
    assert [(level["height"], level["width"]) for level in shown["levels"]] == [level.shape[:2] for level in levels]
    for number, level in enumerate(levels):
        assert_region(path, level, *flags, level=number, tolerance=tolerance)
    return shown


def names(listed):
    return [entry["name"] for entry in listed]


def in_ycbcr(pixels):
    return jpeg_2000(np.asarray(Image.fromarray(pixels).convert("YCbCr")), mct=False)


def test_padded_levels_are_placed_by_their_spacing(tmp_path):
    save(tmp_path, instance(TISSUE), instance(padded(HALF), 1), instance(padded(QUARTER), 1.998))
    assert [level["downsample"] for level in assert_levels(tmp_path, [TISSUE, HALF, QUARTER])["levels"]] == [1, 2, 4]


def test_a_level_is_placed_by_its_origin(tmp_path):
    save(tmp_path, instance(TISSUE), instance(np.pad(HALF, [(4, 0), (10, 0), (0, 0)]), 1, (20.004, 40.01)))
    assert_levels(tmp_path, [TISSUE, HALF])


@pytest.mark.parametrize("mpp", [0.5, None])
def test_levels_with_a_copied_or_no_spacing_are_placed_by_size(tmp_path, mpp):
    shown = assert_levels(save(tmp_path, instance(TISSUE, mpp), instance(HALF, mpp)), [TISSUE, HALF])
    assert ("contradicts" in str(shown["warnings"])) == bool(mpp)


@pytest.mark.parametrize("width", [160, 128])
def test_two_regions_are_two_images(tmp_path, width):
    other = picture(width, 96, 2)
    save(tmp_path, instance(TISSUE), instance(HALF, 1), instance(other, 0.5, (22, 41)), instance(other[::2, ::2], 1, (22, 41)))
    assert_levels(tmp_path, [TISSUE, HALF])
    assert_levels(tmp_path, [other, other[::2, ::2]], "--image", 1)


@pytest.mark.parametrize("syntax, photometric, encode, tolerance", [
    (".4.90", "YBR_FULL_422", partial(jpeg_2000, mct=False), 0),
    (".4.90", "YBR_FULL", partial(jpeg_2000, mct=True), 0),
    (".4.91", "YBR_ICT", in_ycbcr, 2),
    (".4.91", "YBR_ICT", lambda tile: in_ycbcr(tile) if tile[0, 0, 0] % 2 else jpeg_2000(tile, mct=True), 2),
    (".4.91", "YBR_ICT", partial(jpeg_2000, level=50, reversible=False), 2),
    (".4.50", "RGB", jpeg, 3),
    (".4.50", "YBR_FULL_422", partial(imagecodecs.jpeg8_encode, level=95, outcolorspace="RGB"), 2),
    (".4.80", "RGB", imagecodecs.jpegls_encode, 0),
    (".4.110", "RGB", partial(imagecodecs.jpegxl_encode, lossless=True), 0),
    (".4.111", "YBR_FULL_422", lambda tile: imagecodecs.jpegxl_encode_jpeg(jpeg(tile)), 3),
    (".4.112", "XYB", partial(imagecodecs.jpegxl_encode, distance=0.5, lossless=False), 2),
    (".4.201", "YBR_RCT", partial(imagecodecs.htj2k_encode, reversible=True), 0),
    (".4.203", "YBR_ICT", partial(imagecodecs.htj2k_encode, reversible=False), 2),
])
def test_colours_follow_from_the_frames_which_may_be_cut_at_the_edge(tmp_path, syntax, photometric, encode, tolerance):
    save(tmp_path, instance(HALF, syntax=syntax, encode=encode, frames=tiles(HALF), PhotometricInterpretation=photometric))
    assert_levels(tmp_path, [HALF], tolerance=tolerance)


@pytest.mark.parametrize("syntax, encode", [
    (".4.110", partial(imagecodecs.jpegxl_encode, lossless=True)),
    (".4.201", partial(imagecodecs.htj2k_encode, reversible=True)),
    (".4.80", imagecodecs.jpegls_encode),
])
def test_grey_keeps_its_16_bits(tmp_path, syntax, encode):
    save(tmp_path, *(instance(padded(GREY[::by, ::by]), by / 2, syntax=syntax, encode=encode) for by in (1, 2)))
    assert_levels(tmp_path, [GREY, GREY[::2, ::2]])


@pytest.mark.parametrize("odd", [
    dict(syntax=""),
    dict(ImageType=None, TotalPixelMatrixOriginSequence=None, ImageOrientationSlide=None),
    dict(PlanarConfiguration=1, encode=lambda tile: tile.transpose(2, 0, 1).tobytes()),
    dict(syntax=".4.90", PixelData=encaps.encapsulate([jpeg_2000(tile) for tile in tiles(padded(QUARTER))], 3, has_bot=False)),
])
def test_odd_dicom_is_read(tmp_path, odd):
    assert assert_levels(save(tmp_path, instance(QUARTER, **odd)), [QUARTER])["mpp_x"] == 0.5


def test_sparse_frames_keep_their_focal_plane_across_files(tmp_path):
    def frame(column, z):
        place = item(ColumnPositionInTotalImagePixelMatrix=32 * column + 1, RowPositionInTotalImagePixelMatrix=1, ZOffsetInSlideCoordinateSystem=z)
        groups = [item(PlanePositionSlideSequence=[place])]
        return instance(TISSUE[:32, :64], frames=[tiles(TISSUE)[column] // (2 - z)], PerFrameFunctionalGroupsSequence=groups)

    assert_levels(save(tmp_path, frame(0, 0), frame(0, 1), frame(1, 1)), [TISSUE[:32, :64]], "--z", 1)


def test_a_series_may_have_stray_files_and_one_file_tells_of_the_others(tmp_path):
    folder = save(tmp_path / "IMAGES", instance(TISSUE), instance(HALF, 1))
    (folder / "LICENSE").write_text("CC0")
    assert_levels(folder, [TISSUE, HALF])
    assert b"only one file of its DICOM series" in slides("show", folder / "1.dcm").stderr
    assert "may be missing" in str(show(folder / "1.dcm")["warnings"])
    assert "is a folder" in refusal(tmp_path)
    (tmp_path / "DICOMDIR").write_bytes(bytes(128) + b"DICM")
    assert_levels(tmp_path, [TISSUE, HALF])


def test_a_refusal_gives_its_reason_once(tmp_path):
    assert refusal(save(tmp_path / "dicom", instance(HALF, syntax=".4.70"))).count("lossless JPEG") == 1
    for start, converter in [(b"SQ1.1.9", "sdpc2svs"), (b"\xf1\x01\xee\xeeKFB", "KFbioConverter"), (b'<DataObject ObjectType="DPUfsImport">', "isyntax2raw")]:
        (tmp_path / "scan").write_bytes(start + bytes(600))
        assert converter in refusal(tmp_path / "scan")


@pytest.mark.parametrize("codec", ["jpeg2000", "webp", "jpegls"])
def test_large_blank_tiles_are_read(tmp_path, codec):
    blank, path = np.zeros((2048, 2048, 3), np.uint8), tmp_path / "blank"
    if codec == "jpegls":
        save(path, instance(blank, syntax=".4.80", encode=imagecodecs.jpegls_encode, tile=2048))
    else:
        tifffile.imwrite(path, blank, tile=(2048, 2048), compression=codec)
    assert_region(path, blank[:64, :64])


def write_tiff(path, *pages, description=None):
    with tifffile.TiffWriter(path, ome=False) as tiff:
        for pixels, options in pages:
            tiff.write(pixels, **{"tile": (32, 32), "metadata": None, "description": description} | options)
            description = None
    return path


def assert_can_be_redacted(path):
    assert json.loads(slides("identifiers", path, "--json").stdout)["tiles_only"] is None


def test_a_volume_shows_its_first_plane_with_a_warning(tmp_path):
    path, planes = tmp_path / "a.tif", np.stack([TISSUE, 255 - TISSUE])
    write = partial(tifffile.imwrite, path, volumetric=True, tile=(1, 32, 32), photometric="rgb")
    write(planes)
    assert "focal planes" in assert_levels(path, [TISSUE])["warnings"][0]
    write(np.moveaxis(planes, 3, 0), planarconfig="separate")
    assert "a volume" in refusal(path)


@pytest.mark.parametrize("compression", ["jp2k", "jpeg", "zstd"])
def test_libvips(tmp_path, compression):
    tifffile.imwrite(tmp_path / "in.tif", TISSUE)
    subprocess.run(["vips", "tiffsave", "in.tif", "out.tif", "--tile", "--pyramid", "--compression", compression], cwd=tmp_path, check=True)
    if compression == "jp2k":
        # libvips itself reads wrong colours from the smaller levels.
        assert_region(tmp_path / "out.tif", TISSUE, tolerance=4)
        assert "wrong colours" in show(tmp_path / "out.tif")["warnings"][0]
    else:
        assert_levels(tmp_path / "out.tif", [TISSUE, HALF], tolerance=4)


def test_a_palette_may_have_16_bits(tmp_path):
    colors = np.outer([0, 1, 0], np.arange(65536)[::-1]).astype(np.uint16)
    path = write_tiff(tmp_path / "a.tif", (GREY, dict(colormap=colors)))
    assert_region(path, GREY)
    assert_region(path, colors.T[GREY] >> 8)


@pytest.mark.parametrize("description", [
    "ImageJ=1.54f\nunit=micron\n", "ImageJ=1.54f\nunit=\\u00B5m\n", "160x96 JPEG|3dh_PixelSizeX = 0,25|3dh_PixelSizeY = 0,25",
    "Motic V1.0.0\n160x96|MPP = 0.25", "Mikroscan Image Structure\n160x96|MPP = 0.25",
])
def test_pixel_sizes_come_from_descriptions(tmp_path, description):
    label = (picture(20, 30), dict(tile=None, subfiletype=1))
    path = write_tiff(tmp_path / "a.tif", (TISSUE, dict(resolution=(4, 4), resolutionunit=1)), label, description=description)
    assert (show(path)["mpp_y"], names(show(path)["associated"])) == (0.25, ["label"] * description.startswith("M"))
    assert_can_be_redacted(path)


@pytest.mark.parametrize("name, subifds", [("a.tif", 0), ("a.ome.tif", 2)])
def test_levels_may_be_in_strips(tmp_path, name, subifds):
    with tifffile.TiffWriter(tmp_path / name) as tiff:
        tiff.write(TISSUE, subifds=subifds)
        for level in (HALF, QUARTER):
            tiff.write(level, subfiletype=1)
    assert_levels(tmp_path / name, [TISSUE, HALF, QUARTER])


def test_qptiff_channels_are_named_after_their_biomarkers(tmp_path):
    root = "PerkinElmer-QPI-ImageDescription"
    xml = f"<{root}><ImageType>FullResolution</ImageType><Name>%s</Name><Biomarker>%s</Biomarker></{root}>"
    path = write_tiff(tmp_path / "a.qptiff", *((GREY, dict(description=xml % pair)) for pair in [("DAPI", "DAPI"), ("Cy5", "CD8")]))
    assert names(show(path)["channels"]) == ["DAPI", "CD8 (Cy5)"]
    assert_can_be_redacted(path)


def test_a_versa_has_a_partial_macro_a_label_and_a_fluorescent_scan(tmp_path):
    def image(nanometres, light, directories, channels=""):
        planes = "".join(f'<dimension sizeX="160" sizeY="96" c="{c}" ifd="{ifd}"/>' for c, ifd in enumerate(directories))
        view = f'<view sizeX="{160 * nanometres}" sizeY="{96 * nanometres}" offsetX="250000" offsetY="5000"/>'
        light = f"<illuminationSettings><illuminationSource>{light}</illuminationSource></illuminationSettings>"
        return f"<image><pixels>{planes}</pixels>{view}<scanSettings>{light}<channelSettings>{channels}</channelSettings></scanSettings></image>"

    images = image(8000, "brightfield", [0]) + image(500, "brightfield", [1])
    images += image(500, "fluorescence", [2, 3], '<channel index="1" name="L5" rgb="#00ff00"/><channel index="0" name="405"/>')
    collection = f'<collection sizeX="2000000" sizeY="900000">{images}<supplementalImage type="label" ifd="4"/></collection>'
    pages = [(pixels, {}) for pixels in (picture(160, 96, 1), TISSUE, GREY // 2, GREY, QUARTER)]
    path = write_tiff(tmp_path / "a.scn", *pages, description=f'<scn xmlns="http://www.leica-microsystems.com/scn/2010/10/01">{collection}</scn>')
    assert (sorted(names(show(path)["associated"])), show(path)["mpp_x"]) == (["label", "macro"], 0.5)
    assert_region(path, TISSUE, at=(500, 10))
    assert names(show(path, "--image", 1)["channels"]) == ["405", "L5"]
    assert_region(path, np.pad(GREY, 5), "--image", 1, "--channels", 1, at=(495, 5))


def test_one_file_of_an_ome_set_shows_its_whole_images(tmp_path):
    def file(*images):
        plane = '<TiffData FirstC="{0}" IFD="0"><UUID FileName="{1}.ome.tif">urn:uuid:{1}</UUID></TiffData>'.format
        pixels = '<Image><Pixels SizeX="160" SizeY="96" SizeC="{}">{}</Pixels></Image>'.format
        xml = "".join(pixels(len(files), "".join(plane(*pair) for pair in enumerate(files))) for files in images)
        xml = f'<OME xmlns="http://www.openmicroscopy.org/Schemas/OME/2016-06" UUID="urn:uuid:own">{xml}</OME>'
        return write_tiff(tmp_path / "own.ome.tif", (GREY, {}), description=xml)

    assert "missing" in str(assert_levels(file(["other"], ["own"]), [GREY])["warnings"])
    assert refusal(file(["own", "other"])).count("other.ome.tif") == 1


@pytest.mark.parametrize("options", [
    *(dict(zarr_format=2, compressors=numcodecs.Blosc(name, 9, shuffle)) for name in ("lz4", "zstd", "zlib", "blosclz") for shuffle in (1, 2)),
    dict(zarr_format=2, compressors=numcodecs.Zlib(), order="F", chunks=(3, 32, 48)),
    dict(zarr_format=2, compressors=None, chunk_key_encoding={"name": "v2", "separator": "/"}),
    dict(zarr_format=3),
    dict(zarr_format=3, shards=(3, 64, 128), compressors=zarr.codecs.GzipCodec(), serializer=zarr.codecs.BytesCodec(endian="big")),
    dict(zarr_format=3, filters=[zarr.codecs.TransposeCodec(order=(1, 2, 0))], chunks=(3, 32, 48), compressors=[zarr.codecs.BloscCodec(), zarr.codecs.Crc32cCodec()]),
])
def test_ome_zarr(tmp_path, options):
    pixels = np.pad(TISSUE[:32, :64] & 0xF0, [(32, 2), (0, 10), (0, 0)], constant_values=7)
    shown = assert_levels(write_zarr(tmp_path / "rgb.zarr", pixels, **options), [pixels, pixels[::2, ::2]])
    assert (shown["mpp_x"], shown["channels"]) == (0.25, [])
    pixels = pixels.astype(np.uint16) * 13
    path = write_zarr(tmp_path / "stains.zarr", pixels, ["DAPI", "CD3", "CD8"], **options)
    assert names(show(path)["channels"]) == ["DAPI", "CD3", "CD8"]
    assert_region(path, pixels[..., 1], "--channels", 1)


def write_zarr(path, pixels, stains=(), **options):
    axes = [{"name": "c", "type": "channel"}] + [{"name": name, "type": "space", "unit": "nanometer"} for name in "yx"]
    levels = [{"path": f"s{by}", "coordinateTransformations": [{"type": "scale", "scale": [1, 250 * by, 250 * by]}]} for by in (1, 2)]
    ome = {"multiscales": [{"axes": axes, "datasets": levels}], "omero": {"channels": [{"label": name} for name in stains]}}
    zarr.create_group(path, zarr_format=options["zarr_format"], attributes={"ome": ome} if options["zarr_format"] == 3 else ome)
    for by in (1, 2):
        zarr.create_array(path, name=f"s{by}", data=pixels[::by, ::by].transpose(2, 0, 1), fill_value=7, **{"chunks": (1, 32, 64)} | options)
    return path


@pytest.mark.parametrize("compression", ["none", "jpeg", "jpeg2000"])
def test_orthancs_converter(tmp_path, compression):
    path, pixels = tmp_path / "a.tif", picture(256, 128)
    tifffile.imwrite(path, pixels, tile=(64, 64), compression="jpeg")
    (tmp_path / "out").mkdir()
    subprocess.run(["OrthancWSIDicomizer", path, "--folder", tmp_path / "out", "--compression", compression, "--pyramid=1", "--levels=2"], check=True)
    assert_levels(tmp_path / "out", [pixels, pixels[::2, ::2]], tolerance=4)
