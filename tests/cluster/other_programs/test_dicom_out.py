"""DICOMweb and `get --as dicom`, read by dciodvfy, wsidicom, highdicom, OpenSlide and Orthanc."""

import subprocess

import highdicom
import imagecodecs
import numpy as np
import openslide
import pydicom
import pytest
import requests
import tifffile
from dicomweb_client import DICOMwebClient
from servers import Cluster, eventually, orthanc
from slide_writing import instance, item, picture, save, tiles
from wsidicom import WsiDicom, WsiDicomWebClient

pytestmark = pytest.mark.needs("dciodvfy", "/usr/sbin/Orthanc")

TISSUE = picture(192, 192)
ANY_SYNTAX = (("application/dicom", "*"),)
STORED = [imagecodecs.jpeg8_encode(tile, level=95, outcolorspace="RGB") for tile in tiles(TISSUE, 64)]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), f'[archives.cold]\nlocation = "{tmp_path_factory.mktemp("cold")}"\n') as started:
        yield started


@pytest.fixture
def svs(tmp_path):
    """Has JPEG tiles in RGB, of which the middle one is missing. Its name fits no attribute."""
    path = tmp_path / f"Färbung\\{'ü' * 70}.svs"
    with tifffile.TiffWriter(path) as tiff:
        stored = iter([*STORED[:4], b"", *STORED[5:]])
        tiff.write(stored, shape=TISSUE.shape, dtype="uint8", tile=(64, 64), compression="jpeg", compressionargs={"outcolorspace": "rgb"},
                   subsampling=(1, 1), description="Aperio Image Library|AppMag = 20|MPP = 0.2527", metadata=None)
        tiff.write(TISSUE[::2, ::2], tile=(64, 64), metadata=None)
        for name in ("label", "macro"):
            tiff.write(picture(41, 30), description=f"Aperio\n{name} 41x30", metadata=None)
    return path


def assert_valid(folder):
    for path in folder.iterdir():
        report = subprocess.run(["dciodvfy", path], capture_output=True, text=True, errors="replace").stderr
        assert "VLWholeSlideMicroscopyImage" in report and "Error" not in report, report
        image = highdicom.imread(path)
        assert image.get_frame(1, apply_icc_profile=True).shape[2] == 3
        assert highdicom.SpecimenDescription.from_dataset(image.SpecimenDescriptionSequence[0])
    with WsiDicom.open(folder) as slide:
        assert slide.metadata.equipment.manufacturer == "Microtome"


def found(datasets):
    return [pydicom.Dataset.from_json(dataset) for dataset in datasets]


def test_get_saves_valid_files_with_the_scanners_tiles(cluster, svs, tmp_path):
    cluster.run("get", cluster.put(svs), "--as", "dicom", "-o", tmp_path / "out")
    assert_valid(tmp_path / "out")
    assert next(pydicom.encaps.generate_frames(pydicom.dcmread(tmp_path / "out/0.dcm").PixelData, number_of_frames=9)).startswith(STORED[0])
    slide, expected = openslide.OpenSlide(tmp_path / "out/0.dcm"), TISSUE.astype(int)
    expected[64:128, 64:128] = 255
    assert np.abs(np.asarray(slide.read_region((0, 0), 0, (192, 192)))[..., :3] - expected).max() < 8
    assert (slide.level_count, sorted(slide.associated_images)) == (2, ["label", "macro"])


def test_an_instance_needs_the_right_to_download_and_is_audited(cluster, svs):
    material = cluster.put(svs, "--space", "guarded")
    path = f"/v1/materials/{material}/dicom"
    url = f"http://127.0.0.1:{cluster.ports[0][0]}{path}/{cluster.request(path).json()['instances'][0]}"
    uploader = cluster.run("cluster", "token", "--space", "guarded")
    assert requests.get(url).status_code == 401
    assert requests.get(url, headers={"Authorization": f"Bearer {uploader}"}).status_code in (403, 404)
    assert requests.get(url, headers={"Authorization": f"Bearer {cluster.token}"}).content[128:132] == b"DICM"
    eventually(lambda: any(material in line and "download" in line for line in cluster.run("cluster", "audit").splitlines()))


def test_a_de_identified_study_is_valid_and_has_no_label(cluster, svs, tmp_path):
    client = DICOMwebClient(cluster.dicomweb(cluster.put(svs), "--hide", "identifiers"))
    instances = client.retrieve_study(found(client.search_for_studies())[0].StudyInstanceUID)
    assert [one.ImageType[2] for one in instances] == ["VOLUME", "VOLUME", "THUMBNAIL"] and "rbung" not in str(instances[0])
    assert_valid(save(tmp_path / "out", *instances))


def test_orthanc_pulls_slides_of_one_name_as_two_patients_and_a_case_as_one(cluster, svs, tmp_path):
    cluster.run("users", "add", "scanner", "--service")
    case = cluster.json("cases", "add", cluster.json("teams", "add", "Skin", "--administrator", "scanner")["id"], "A case with a long name")["id"]
    tifffile.imwrite(tmp_path / "plain.tif", TISSUE)
    for number, path in enumerate([svs, tmp_path / "plain.tif"]):
        cluster.put(svs, "--space", "pulled", "--path", f"{number}/HE.svs")
        cluster.put(path, "--case", case)
    links = {"space": [cluster.dicomweb("pulled")], "case": [cluster.dicomweb(case)]}
    with orthanc(tmp_path, DicomWeb={"Servers": links}) as url:
        for name, [link] in links.items():
            studies = [{"Study": study.StudyInstanceUID} for study in found(DICOMwebClient(link).search_for_studies())]
            assert requests.post(f"{url}/dicom-web/servers/{name}/retrieve", json={"Resources": studies}).ok
        assert [len(requests.get(f"{url}/{level}").json()) for level in ("patients", "series", "instances")] == [3, 4, 14]


@pytest.mark.parametrize("syntax, characters, name", [("", "ISO_IR 100", "Prüfung^Eins"), (".1", ["", "ISO 2022 IR 87"], "Test^Two=試験^二")])
def test_a_dicom_slide_keeps_its_attributes_unless_a_policy_hides_them(cluster, tmp_path, syntax, characters, name):
    sent = instance(TISSUE, syntax=syntax, SpecificCharacterSet=characters, PatientName=name, PatientID="P-77", AccessionNumber="S26-1",
                    SpecimenDescriptionSequence=[item(SpecimenIdentifier="S26-1-A")], OpticalPathSequence=[item(ICCProfile=bytes(range(200)) * 9)])
    material = cluster.put(save(tmp_path / "in", sent))
    client = DICOMwebClient(cluster.dicomweb(material))
    [study] = found(client.search_for_studies(search_filters={"PatientName": f"{name[:3]}*"}))
    assert (study.PatientName, study.PatientID, study.AccessionNumber, study.StudyInstanceUID) == (name, "P-77", "S26-1", "1.2.3")
    metadata = pydicom.Dataset.from_json(client.retrieve_study_metadata("1.2.3")[0], lambda url: bytes(client.retrieve_bulkdata(url)[0]))
    assert [element.keyword for element in sent if element != metadata.get(element.tag)] == ["SpecificCharacterSet", "PixelData"]
    assert client.retrieve_instance_frames("1.2.3", "1.2.3.4", sent.SOPInstanceUID, [2]) == [tiles(TISSUE)[1].tobytes()]
    assert client.retrieve_series("1.2.3", "1.2.3.4", media_types=ANY_SYNTAX)[0].PixelData == sent.PixelData
    cluster.run("get", material, "--as", "dicom", "-o", tmp_path / "out")
    assert (tmp_path / "out/0.dcm").read_bytes() == (tmp_path / "in/0.dcm").read_bytes()

    for policy in ("label", "identifiers"):
        link = cluster.dicomweb(material, "--hide", policy)
        [study] = found(requests.get(f"{link}/studies").json())
        shown = b"".join(requests.get(f"{link}/studies/{study.StudyInstanceUID}{rest}").content for rest in ("", "/metadata", "/instances"))
        assert b"DICM" in shown and not any(text in shown for text in (b"P-77", b"S26-1", b"1.2.3"))
        assert requests.get(f"{link}/studies?PatientID=P-77").json() == []
        assert requests.get(f"{link}/studies/1.2.3/series/1.2.3.4/metadata").status_code == 404


def test_wsidicom_opens_a_slide_that_arrived_as_dicom_twice(cluster, svs, tmp_path):
    cluster.run("get", cluster.put(svs), "--as", "dicom", "-o", tmp_path / "out")
    for key in "ab":
        cluster.put(tmp_path / "out", "--space", "twice", "--path", key)
    link = cluster.dicomweb("twice")
    uids = {(series.StudyInstanceUID, series.SeriesInstanceUID) for series in found(requests.get(f"{link}/series").json())}
    slides = [WsiDicom.open_web(WsiDicomWebClient.create_client(link), *pair) for pair in uids]
    assert [np.abs(np.asarray(slide.read_region((0, 0), 0, (64, 64)), int) - TISSUE[:64, :64]).max() < 8 for slide in slides] == [True] * 2


def test_a_search_restores_nothing(cluster, svs):
    material = cluster.put(svs, "--space", "old")
    cluster.run("materials", "archive", material)
    client = DICOMwebClient(cluster.dicomweb("old"))
    [series] = found(client.search_for_series())
    assert series.InstanceAvailability == "NEARLINE"
    assert client.search_for_instances() == client.search_for_instances(series.StudyInstanceUID, series.SeriesInstanceUID) == []
    assert cluster.request(f"/v1/materials/{material}").json()["archive"]["state"] == "archived"
