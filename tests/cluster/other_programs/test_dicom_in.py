"""Sends slides with DCMTK, pynetdicom, dicomweb-client and Orthanc. FUZZ_SECONDS lengthens the last test."""

import contextlib
import itertools
import os
import queue
import random
import signal
import socket
import ssl
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import pydicom
import pytest
import requests
from dicomweb_client import DICOMwebClient
from pydicom.uid import CTImageStorage, ExplicitVRLittleEndian, JPEGBaseline8Bit, VLWholeSlideMicroscopyImageStorage, generate_uid
from pynetdicom import AE, evt
from pynetdicom.sop_class import StorageCommitmentPushModel, StorageCommitmentPushModelInstance, Verification
from servers import Cluster, eventually, free_port, orthanc
from slide_writing import instance, item, jpeg, picture, save

pytestmark = pytest.mark.needs("storescu", "/usr/sbin/Orthanc")

TISSUE = picture(128, 128)
REPORT_PORT = free_port()
SENDER = '[[dicom.senders]]\nae_title = "{}"\nfrom = ["{}"]\nspace = "scans"\n{}\n'.format
SETTINGS = '[dicom]\nsettled = "1s"\n' + SENDER("SCANNER", "127.0.0.1", "") + SENDER("SECURE", "127.0.0.0/8", "tls = true")
SETTINGS += SENDER("ELSEWHERE", "127.0.0.9", "") + SENDER("ORTHANC", "127.0.0.1", f'report_to = "127.0.0.1:{REPORT_PORT}"')


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    archive = f'[archives.cold]\nlocation = "{tmp_path_factory.mktemp("cold")}"\n'
    with Cluster(tmp_path_factory.mktemp("cluster"), SETTINGS + archive, nodes=2) as started:
        yield started


@pytest.fixture
def series():
    """Three levels and a label."""
    common = dict(StudyInstanceUID=generate_uid(), SeriesInstanceUID=generate_uid(), PatientID="1", ContainerIdentifier="S26-1/A")
    levels = [instance(TISSUE[::by, ::by], by / 2, syntax=".4.50", encode=jpeg, PhotometricInterpretation="YBR_FULL_422", **common) for by in (1, 2, 4)]
    for level in levels:
        level["PixelData"].is_undefined_length = True
    return [*levels, instance(picture(8, 8), tile=8, kind="LABEL", **common)]


@contextlib.contextmanager
def association(cluster, title="SCANNER", node=0, called="MICROTOME", **more):
    entity = AE(title)
    entity.dimse_timeout = entity.network_timeout = 120
    for sop_class in (Verification, StorageCommitmentPushModel, CTImageStorage):
        entity.add_requested_context(sop_class)
    for syntax in (JPEGBaseline8Bit, ExplicitVRLittleEndian):
        entity.add_requested_context(VLWholeSlideMicroscopyImageStorage, syntax)
    opened = entity.associate("127.0.0.1", cluster.ports[node][1], ae_title=called, **more)
    try:
        yield opened
    finally:
        opened.release()


def send(cluster, *instances, **more):
    with association(cluster, **more) as opened:
        return [opened.send_c_store(one).Status for one in instances]


def wait_for_slides(cluster, series, *shapes):
    """Takes the numbers of levels and associated images of each slide. Returns their ids."""
    def poll():
        ids = [file["material"] for file in cluster.files("scans", series[0].StudyInstanceUID)]
        slides = [cluster.request(f"/v1/materials/{material}/slide").json() for material in ids]
        return sorted((len(slide.get("levels", ())), len(slide.get("associated", ()))) for slide in slides) == list(shapes) and ids

    return eventually(poll)


def ask_commitment(opened, uids):
    listed = [item(ReferencedSOPClassUID=VLWholeSlideMicroscopyImageStorage, ReferencedSOPInstanceUID=uid) for uid in uids]
    request = item(TransactionUID=generate_uid(), ReferencedSOPSequence=listed)
    assert opened.send_n_action(request, 1, StorageCommitmentPushModel, StorageCommitmentPushModelInstance)[0].Status == 0


def commit(cluster, *uids, handlers=(), **more):
    """Returns the failure reason of each instance, or 0."""
    reports, answered = queue.Queue(), queue.Queue()
    own = [(evt.EVT_N_EVENT_REPORT, lambda event: (0, reports.put(event.event_information))), (evt.EVT_DATA_SENT, lambda _: reports.empty() or answered.put(1))]
    with association(cluster, evt_handlers=[*own, *handlers], max_pdu=256, **more) as opened:
        ask_commitment(opened, uids)
        answered.get(timeout=120)
    report = reports.get()
    listed = [*report.get("ReferencedSOPSequence", ()), *report.get("FailedSOPSequence", ())]
    return [next(one.get("FailureReason", 0) for one in listed if one.ReferencedSOPInstanceUID == uid) for uid in uids]


def status(cluster):
    return cluster.run("status", "--json", check=False)


def recorder():
    sent = bytearray()
    return sent, [(evt.EVT_DATA_SENT, lambda event: sent.extend(event.data))]


def replay(cluster, sent):
    with socket.create_connection(("127.0.0.1", cluster.ports[0][1]), 120) as connection:
        with contextlib.suppress(OSError):
            connection.sendall(sent)
            connection.shutdown(socket.SHUT_WR)
        with contextlib.suppress(ConnectionError):
            return connection.makefile("rb").read()
    return b""


def test_a_node_is_not_removed_while_a_series_waits_on_it(tmp_path, series):
    with Cluster(tmp_path, SETTINGS) as own:
        with open(tmp_path / "cluster.toml", "a") as settings:
            settings.write(SENDER("NEW", "127.0.0.1", "").replace("scans", "other"))
        own.kill(0)
        own.start_node(0)
        assert send(own, series[0], title="NEW") == [0]
        refusal = own.request("/v1/nodes/n-1/remove", "POST")
        assert refusal.status_code == 409
        assert "DICOM series that are not stored as slides yet: 1" in refusal.text
        eventually(lambda: "coordinators lack its [[dicom.senders]]" in own.request("/v1/alerts").text)
        assert "DICOM series" in own.run("nodes", "rm", "n-1", "--force")


def test_a_commitment_waits_for_the_second_copy(tmp_path, series):
    with Cluster(tmp_path, SETTINGS, nodes=2, MICROTOME_CLUSTER_DOWN_AFTER_MS="300000") as own, ThreadPoolExecutor() as pool:
        own.processes[1].send_signal(signal.SIGSTOP)
        try:
            assert send(own, *series) == [0] * 4
            report = pool.submit(commit, own, series[0].SOPInstanceUID)
            [first] = eventually(lambda: list(tmp_path.glob("0/materials/*/file")))
            with pytest.raises(TimeoutError):
                report.result(timeout=2)
        finally:
            own.processes[1].send_signal(signal.SIGCONT)
        assert report.result() == [0]
        assert (tmp_path / "1/materials" / first.parent.name / "file").read_bytes() == first.read_bytes()


def test_storescu_sends_a_slide_over_tls(cluster, series, tmp_path):
    (tmp_path / "ca.pem").write_text(cluster.run("cluster", "ca"))
    peer = ["+tla", "+cf", tmp_path / "ca.pem", "-aet", "SECURE", "-aec", "MICROTOME", "127.0.0.1", str(cluster.ports[0][1])]
    subprocess.run(["/usr/bin/echoscu", *peer], check=True)
    subprocess.run(["/usr/bin/storescu", "--required", "--propose-jpeg8", *peer, *save(tmp_path / "in", *series).iterdir()], check=True)
    [material] = wait_for_slides(cluster, series, (3, 1))
    assert cluster.run("get", material, "--as", "dicom") == "S26-1_A.zip-dicom"
    assert {pydicom.dcmread(path).PixelData for path in cluster.folder.glob("*-dicom/*")} == {one.PixelData for one in series}
    assert "DICOM SECURE" in cluster.run("cluster", "audit")


def test_only_named_senders_get_in(cluster):
    for wrong in (dict(title="OTHER"), dict(title="ELSEWHERE"), dict(title="SECURE"), dict(called="OTHER")):
        with association(cluster, **wrong) as opened:
            assert not opened.is_established, wrong
    with association(cluster, "SECURE", tls_args=(ssl.create_default_context(cadata=cluster.run("cluster", "ca")), "localhost")) as opened:
        assert opened.send_c_echo().Status == 0
        assert [(context.abstract_syntax, context.result) for context in opened.rejected_contexts] == [(CTImageStorage, 3)]


def test_late_levels_are_added_on_any_node_and_repeats_change_nothing(cluster, series):
    assert send(cluster, series[3]) == [0]
    eventually(lambda: "the files of its levels are missing" in status(cluster))
    send(cluster, series[2])
    [first] = wait_for_slides(cluster, series, (1, 1))
    # One of the nodes then has to fetch it.
    cluster.request(f"/v1/materials/{first}", "PATCH", json={"population": 1})
    [holder] = eventually(lambda: len(folders := list(cluster.folder.glob(f"*/materials/{first}"))) == 1 and folders)
    node = int(holder.parts[-3])
    assert send(cluster, series[0], node=1 - node) + send(cluster, series[1], node=node) == [0, 0]
    whole = wait_for_slides(cluster, series, (3, 1))
    assert send(cluster, *series) == [0] * 4
    assert commit(cluster, *(one.SOPInstanceUID for one in series), "1.2.99") == [0, 0, 0, 0, 0x112]
    assert wait_for_slides(cluster, series, (3, 1)) == whole
    assert cluster.request(f"/v1/materials/{whole[0]}").json()["population_live"] == 2
    cluster.request(f"/v1/materials/{whole[0]}", "DELETE")
    assert commit(cluster, series[0].SOPInstanceUID) == [0x112]


def test_an_annotated_slide_is_completed_and_patients_are_not_mixed(cluster, series):
    send(cluster, series[1])
    [first] = wait_for_slides(cluster, series, (1, 0))
    feature = {"type": "Feature", "geometry": {"type": "Point", "coordinates": [1, 2]}, "properties": {}}
    assert cluster.request(f"/v1/materials/{first}/annotations", "POST", json={"changes": [{"id": "a", "feature": feature}]}).ok
    series[2].PatientID = "2"
    send(cluster, series[0], series[2])
    slides = wait_for_slides(cluster, series, (1, 0), (2, 0))
    eventually(lambda: cluster.request(f"/v1/materials/{first}").json()["id"] in slides)


@pytest.mark.parametrize("action, shapes", [("hold --legal Claim", [(1, 0), (2, 0)]), ("archive", [(2, 0)]), ("trash", [(1, 0)])])
def test_a_late_level_of_a_held_archived_or_trashed_slide(cluster, series, action, shapes):
    send(cluster, series[1])
    [first] = wait_for_slides(cluster, series, (1, 0))
    cluster.run("materials", *action.split(), first)
    send(cluster, series[0])
    assert commit(cluster, series[0].SOPInstanceUID, series[1].SOPInstanceUID) == [0, 0x112 if action == "trash" else 0]
    assert (first in wait_for_slides(cluster, series, *shapes)) == action.startswith("hold")


def test_what_was_acknowledged_outlives_a_kill_and_a_full_disk_is_reported(cluster, series):
    cluster.kill(0)
    cluster.start_node(0, MICROTOME_DICOM_SETTLED="1h")
    assert send(cluster, *series[1:]) == [0] * 3
    cluster.kill(0)
    cluster.start_node(0, MICROTOME_DICOM_SETTLED="1h", MICROTOME_NODE_RESERVE="900 TB")
    assert send(cluster, series[0]) == [0xA700]
    eventually(lambda: f"{series[0].SOPInstanceUID}: the disk is full" in status(cluster))
    cluster.kill(0)
    cluster.start_node(0)
    wait_for_slides(cluster, series, (2, 1))


def test_a_broken_transfer_is_shown_until_it_is_repeated(cluster, series):
    sent, handlers = recorder()
    send(cluster, series[0], evt_handlers=handlers)
    replay(cluster, sent[:-2000])
    eventually(lambda: f"{series[0].SOPInstanceUID}: the transfer broke off" in status(cluster))
    send(cluster, series[0])
    eventually(lambda: series[0].SOPInstanceUID not in status(cluster))
    series[1].NumberOfFrames, series[2].SeriesInstanceUID = 99, ""
    assert send(cluster, *series[1:]) == [0xC000, 0xA900, 0]
    eventually(lambda: not list(cluster.folder.glob("0/dicom/partial/*")))


def test_packets_as_odd_senders_write_them(cluster, series):
    sent, handlers = recorder()
    send(cluster, series[3], evt_handlers=handlers)
    packets = []
    while sent:
        packets.append(bytes(sent[: 6 + int.from_bytes(sent[2:6], "big")]))
        del sent[: len(packets[-1])]
    request, command, data, release = packets
    context, command, data = command[10], command[12:], data[12:]

    def is_stored(*fragments):
        body = b"".join(struct.pack(">IBB", len(part) + 2, context, flags) + part for flags, part in fragments)
        return struct.pack("<HHIH", 0, 0x900, 2, 0) in replay(cluster, request + struct.pack(">BxI", 4, len(body)) + body + release)

    assert not is_stored((3, command), (0, data[:100]), (3, command), (2, data)), "a command within a data set"
    assert not is_stored((3, command), (2, data[:-10])), "pixels are missing"
    assert is_stored((1, command[:7]), (3, command[7:]), (0, data[:101]), (0, data[101:]), (2, b"")), "odd and empty fragments"
    syntax = ExplicitVRLittleEndian.encode() + b"\0"
    assert is_stored((3, command + struct.pack("<HHI", 2, 16, 20) + syntax), (2, data)), "a file header in the command"
    assert is_stored((3, command), (2, struct.pack("<HH2sH", 2, 16, b"UI", 20) + syntax + data)), "a file header in the data set"
    send(cluster, series[0])
    wait_for_slides(cluster, series, (1, 1))


@pytest.mark.parametrize("is_relayed", [False, True])
def test_stow(cluster, series, tmp_path, is_relayed):
    server = cluster.url if is_relayed else f"http://127.0.0.1:{cluster.ports[0][0]}"
    url = f"{server}/dicomweb/SCANNER"
    own, other = ({"Authorization": f"Bearer {cluster.run('cluster', 'token', '--space', space)}"} for space in ("scans", "other"))
    series[3].SOPClassUID = CTImageStorage
    save(tmp_path, *series)
    report = DICOMwebClient(url, headers=own).store_instances(series)
    assert (len(report.ReferencedSOPSequence), report.FailedSOPSequence[0].FailureReason) == (3, 0x122)
    wait_for_slides(cluster, series, (3, 0))

    def post(headers, url=f"{url}/studies", end=b"\r\n--b--"):
        body = b"--b\r\nContent-Type: application/dicom\r\n\r\n" + (tmp_path / "0.dcm").read_bytes() + end
        return requests.post(url, body, headers=headers | {"Content-Type": "multipart/related; type=application/dicom; boundary=b"}).status_code

    assert [post({}), post(other), post(own, url.replace("SCANNER", "ELSEWHERE/studies"))] == [401, 403, 403]
    assert [post(own, f"{url}/studies/1.9"), post(own, end=b""), post(own)] == [409, 400, 200]
    assert [post(own | {"Accept": "text/html"}), post(own | {"Content-Encoding": "gzip"}), post(own, end=b"\r\n--b\r\nbroken")] == [406, 415, 202]
    as_xml = own | {"Accept": "*/*, application/dicom+xml", "Content-Type": "multipart/related; boundary=b"}
    unknown_syntax = (tmp_path / "0.dcm").read_bytes().replace(b"1.2.4.50", b"1.2.4.59")
    answer = requests.post(f"{url}/studies", b"--b\r\nContent-Type: application/dicom\r\n\r\n" + unknown_syntax + b"\r\n--b--", headers=as_xml)
    assert ElementTree.fromstring(answer.content).findtext(".//*[@keyword='FailureReason']/{*}Value") == str(0xC122)


@pytest.mark.parametrize("has_new_uids, other, pauses", [(False, {"AccessionNumber": "S26-2"}, True), (False, {}, True), (False, {}, False), (True, {}, False)])
def test_two_scans_under_the_same_uids_are_two_slides(cluster, has_new_uids, other, pauses):
    common = dict(StudyInstanceUID=generate_uid(), SeriesInstanceUID=generate_uid(), PatientID="", ContainerIdentifier="")
    first = [instance(TISSUE[::by, ::by], by / 2, **common) for by in (1, 2)]
    second = [instance((TISSUE if other else 255 - TISSUE)[::by, ::by], by / 2, **common | other) for by in (1, 2)]
    for level in second:
        level.TotalPixelMatrixOriginSequence = [item(XOffsetInSlideCoordinateSystem=3, YOffsetInSlideCoordinateSystem=4)]
    if not has_new_uids:
        for old, new in zip(first, second):
            new.SOPInstanceUID = old.SOPInstanceUID
    send(cluster, *first)
    if pauses:
        wait_for_slides(cluster, first, (2, 0))
    for scan in second, first:
        assert send(cluster, *scan) + commit(cluster, *(one.SOPInstanceUID for one in scan)) == [0] * 4
        files = [cluster.request(f"/v1/materials/{it}/file").content for it in wait_for_slides(cluster, first, (2, 0), (2, 0))]
        assert any(all(one.PixelData in file for one in scan) for file in files)


def test_orthanc_sends_both_ways_and_gets_its_commitment(cluster, series, tmp_path):
    http, dicom = cluster.ports[1]
    web = {"Url": f"http://127.0.0.1:{http}/dicomweb/ORTHANC/", "HttpHeaders": {"Authorization": f"Bearer {cluster.run('cluster', 'token', '--space', 'scans')}"}}
    with orthanc(tmp_path, DicomPort=REPORT_PORT, DicomModalities={"node": ["MICROTOME", "127.0.0.1", dicom]}, DicomWeb={"Servers": {"node": web}}) as url:
        ids = [requests.post(f"{url}/instances", path.read_bytes()).json()["ID"] for path in sorted(save(tmp_path / "in", *series).iterdir())]
        assert requests.post(f"{url}/dicom-web/servers/node/stow", json={"Resources": ids[:2]}).ok
        stored = requests.post(f"{url}/modalities/node/store", json={"Resources": ids[2:], "StorageCommitment": True}).json()
        eventually(lambda: requests.get(f"{url}/storage-commitment/{stored['StorageCommitmentTransactionUID']}").json()["Status"] == "Success")
    wait_for_slides(cluster, series, (3, 1))


def test_mutated_associations_cause_no_panic(cluster, series):
    (stored, first), (committed, second) = recorder(), recorder()
    send(cluster, *series[2:], evt_handlers=first)
    commit(cluster, series[2].SOPInstanceUID, handlers=second)
    chance, deadline = random.Random(1), time.monotonic() + int(os.environ.get("FUZZ_SECONDS", 0))
    for count in itertools.takewhile(lambda count: count < 300 or time.monotonic() < deadline, itertools.count()):
        sent = bytearray(chance.choice([stored, committed]))
        for _ in range(chance.randint(1, 4)):
            at, other = chance.randrange(len(sent)), chance.randrange(len(sent))
            new = chance.choice([chance.randbytes(1), bytes([chance.randrange(8)]), bytes(2), b"\xff" * 4, sent[other : other + chance.randrange(40)]])
            sent[at : at + (len(new) if chance.random() < 0.9 else chance.randrange(40))] = new
        replay(cluster, sent)
    print(count + 1, "associations")
    assert [line for line in open(cluster.folder / "0.log") if "panicked" in line] == []
    assert send(cluster, series[0]) == [0]
