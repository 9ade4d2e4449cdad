"""Intake rules, labels whose codes zxing-cpp wrote, verdicts on spoilt scans, and consultations."""

import http.server
import io
import threading

import boto3
import numpy as np
import pytest
import requests
import tifffile
import zxingcpp
from PIL import Image, ImageDraw, ImageFilter, ImageOps
from servers import eventually, free_port
from standardwebhooks import Webhook
from test_worklist import Department

RULE = ["--example", "S26-01234_A1_HE.svs", "--accession", "S26-01234", "--part", "A", "--block", "1", "--stain", "HE"]
HOOK_PORT = free_port()


def scan(box=(300, 300, 1700, 1200), size=(2048, 1536)):
    cells = np.random.default_rng(1).random((size[1] // 4, size[0] // 4, 1)) < 0.3
    tissue = Image.fromarray(np.where(cells, (90, 40, 140), (225, 140, 190)).astype(np.uint8)).resize(size, Image.NEAREST)
    glass = Image.new("RGB", size, (240, 240, 240))
    glass.paste(tissue.crop(box), box)
    return glass


def label(text, kind="DataMatrix", degrees=0, faint=False, covered=False, change=lambda paper: paper):
    code = Image.fromarray(np.array(zxingcpp.write_barcode(getattr(zxingcpp.BarcodeFormat, kind), text, quiet_zone=0, ec_level=4 if kind == "QRCode" else -1)))
    code = code.resize((code.width * 3, 90) if kind == "Code128" else (code.width * 7, code.height * 7), Image.NEAREST)
    paper = Image.new("L", (620, 520), 255)
    paper.paste(code, (50, 280))
    pen = ImageDraw.Draw(paper)
    pen.text((50, 60), f"{text}\nHistology", fill=0, font_size=48)
    if covered:
        pen.line((120, 275 + code.height // 2, 145, 285 + code.height // 2), fill=0, width=9)
    paper = change(paper).rotate(degrees, Image.BILINEAR, expand=True, fillcolor=255).filter(ImageFilter.GaussianBlur(0.7))
    dark = 170 if faint else 30
    noise = np.random.default_rng(1).normal(0, 3, (paper.height, paper.width))
    return Image.fromarray((dark + np.array(paper) / 255 * (215 - dark) + noise).clip(0, 255).astype(np.uint8)).convert("RGB")


def svs(picture=None, properties="|MPP = 0.5", **pictures):
    file, picture = io.BytesIO(), picture or scan((64, 64, 448, 448), (512, 512))
    with tifffile.TiffWriter(file) as tiff:
        tiff.write(np.array(picture), tile=(256, 256), compression="zlib", description=f"Aperio Image Library\n{properties}", metadata=None)
        tiff.write(np.array(picture.resize((64, 64))), description="Aperio Image Library\n", metadata=None)
        for name, image in pictures.items():
            tiff.write(np.array(image), description=f"Aperio Image Library\n{name} 1x1", subfiletype=1 if name == "label" else 9, metadata=None)
    return file.getvalue()


class Laboratory(Department):
    def send(self, name, content, *flags, user="senior"):
        """Returns the slide's intake, with its id and case, once that is settled."""
        (self.folder / name).write_bytes(content)
        material = self.json("put", name, *flags, "--token", self.tokens[user])["id"]
        return self.intake(material)

    def intake(self, material):
        self.wait_until_idle()
        found = self.request(f"/v1/materials/{material}/intake").json()
        assert not found["pending"]
        case = self.request(f"/v1/materials/{material}").json().get("case")
        return found | {"id": material, "case": case and self.request(f"/v1/cases/{case}").json()["name"]}


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    archive = f'[archives.cold]\nlocation = "{tmp_path_factory.mktemp("cold")}"\n'
    with Laboratory(tmp_path_factory.mktemp("lab"), f'{archive}[messages]\nwebhooks = ["http://127.0.0.1:{HOOK_PORT}/"]\n') as cluster:
        cluster.found().request("/v1/spaces/drop", "PUT", json={"members": {"user:u-4": "dropper"}, "expires_in_s": 3600}).raise_for_status()
        cluster.run("cases", "intake", "lab", *RULE, "--space", "drop", "--notify", f"http://127.0.0.1:{HOOK_PORT}/")
        yield cluster


@pytest.mark.parametrize("kind", ["DataMatrix", "QRCode", "Code128"])
@pytest.mark.parametrize("wear", [{"degrees": 90}, {"degrees": 217}, {"degrees": 8, "faint": True}, {"covered": True}, {"change": ImageOps.invert}, {"change": ImageOps.mirror}])
def test_a_label_is_read(lab, kind, wear):
    found = lab.send("scan.svs", svs(label=label("S26-00001-B2", kind, **wear)))
    assert (found["case"], found["readings"]) == ("S26-00001", [{"source": "label", "accession": "S26-00001", "part": "B", "block": "2"}])


def test_in_doubt_a_person_decides(lab):
    two = Image.fromarray(np.vstack([label("S26-00002"), label("S26-00003", "QRCode")]))
    doubtful = {
        "S26-00002_A1.svs": svs(macro=label("S26-00003")),
        "S26-00002_A2.svs": svs(properties="|MPP = 0.5|Barcode = C26-00002"),
        "relabelled.svs": svs(label=two),
    }
    found = [lab.send(name, content) for name, content in doubtful.items()]
    assert [it["case"] for it in found] == ["Needs a case"] * 3
    assert lab.send("s26_12 a1.svs", svs())["case"] == "Needs a case"
    filing = {"material": found[0]["id"], "accession": "S26-00003"}
    assert lab.by("outsider", "POST teams/t-1/intake/filings", **filing).status_code == 404
    lab.by("senior", "POST teams/t-1/intake/filings", **filing).raise_for_status()
    assert lab.intake(found[0]["id"])["mismatch"]
    for query, cases in {"accession=s26_12&slide=": ["S26-12"], "accession=S26-1": [], "barcode=C26-00002": ["Needs a case"], "barcode=C26-0000": [], "slide=A1": []}.items():
        assert [it["accession"] for it in lab.by("senior", f"GET lookup?{query}").json()] == cases
        assert lab.by("outsider", f"GET lookup?{query}").json() == []


def test_a_sender_learns_nothing_and_a_mirror_doubles_nothing(lab):
    assert lab.send("S26-00004_A9.svs", svs(), user="outsider")["case"] is None
    sent = lab.send("S26-00004_A1.svs", svs(), "--space", "drop", user="outsider")
    assert sent["case"] == "S26-00004" and "expires_at" not in lab.request(f"/v1/materials/{sent['id']}").json()
    assert [lab.by("outsider", f"GET materials/{sent['id']}{part}").status_code for part in ["", "/intake"]] == [403, 403]
    assert lab.by("reader", "PUT teams/t-1/intake", examples=[], spaces=["other"], notify=[], from_members=False).status_code == 403
    key = lab.request("/v1/shares", "POST", json={"target": {"space": "drop"}, "s3": "write", "expires_in_s": 600}).json()
    s3 = boto3.client("s3", endpoint_url=lab.url, aws_access_key_id=key["id"], aws_secret_access_key=key["secret_key"], region_name="us-east-1")
    s3.put_object(Bucket="drop", Key="monday/S26-00004_A2.svs", Body=svs())
    lab.wait_until_idle()
    assert not lab.files("drop")
    s3.put_object(Bucket="drop", Key="monday/S26-00004_A2.svs", Body=svs())
    assert not lab.files("drop")
    s3.put_object(Bucket="drop", Key="tuesday/S26-00004_A2.svs", Body=svs())
    assert lab.intake(lab.files("drop")[0]["material"])["case"] is None
    assert len(lab.request("/v1/lookup?accession=S26-00004").json()[0]["slides"]) == 2
    assert "file_material" in lab.run("cluster", "audit", "--case", "S26-00004", "--json")


def test_a_complete_case_is_announced_once(lab):
    told = []
    verifier = Webhook(lab.run("cluster", "webhook-secret", f"http://127.0.0.1:{HOOK_PORT}/"))

    class Hook(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            told.append(verifier.verify(self.rfile.read(int(self.headers["Content-Length"])), dict(self.headers)))
            self.send_response(204)
            self.end_headers()

    threading.Thread(target=http.server.HTTPServer(("127.0.0.1", HOOK_PORT), Hook).serve_forever, daemon=True).start()
    first = lab.send("S26-00005_A1_HE.svs", svs())
    lab.run("cases", "assign", "S26-00005", "reader", "--expect", "2")
    assert lab.send("S26-00005_A1_HE (1).svs", svs(scan()))["rescan_of"] == first["id"]
    assert lab.send("S26-00006_A1_HE.svs", svs(), "--case", "S26-00005")["mismatch"]
    assert lab.send("S26-00005_A2_HE.svs", svs()[:2000])["case"] == "S26-00005"
    assert lab.notices("reader") == []
    for name in ["S26-00005_A2_HE.svs", "S26-00005_A3_HE.svs"]:
        assert "rescan_of" not in lab.send(name, svs())
    assert lab.notices("reader") == ["The case is complete: 2 of 2 slides have arrived."]
    assert [(it["about"], it["id"]["accession"]) for it in eventually(lambda: told)] == [("case_complete", "S26-00005")]


def test_each_defect_is_named_and_a_good_scan_has_none(lab):
    blurred, broken = scan(), bytearray(svs(scan()))
    blurred.paste(blurred.filter(ImageFilter.GaussianBlur(4)).crop((1024, 0, 2048, 1536)), (1024, 0))
    at = tifffile.TiffFile(io.BytesIO(broken)).pages[0].dataoffsets[18]
    broken[at : at + 200] = bytes(200)
    striped = np.array(scan()) * np.where(np.arange(2048) // 300 % 2, 0.93, 1)[None, :, None]
    spoilt = {
        "blurred": svs(blurred),
        "no_tissue": svs(scan((0, 0, 1, 1))),
        "cut_off": svs(scan((0, 300, 1700, 1200))),
        "stripes": svs(Image.fromarray(striped.astype(np.uint8))),
        "unreadable_tiles": broken,
        "no_pixel_size": svs(scan(), properties=""),
    }
    found = {kind: lab.send(f"verdict {kind}.svs", content)["scan"] for kind, content in spoilt.items()}
    assert {kind: [it["kind"] for it in report["defects"]] for kind, report in found.items()} == {kind: [kind] for kind in spoilt}
    assert min(x for x, *_ in found["blurred"]["defects"][0]["areas"]) == 1024
    assert lab.send("verdict good.svs", svs(scan()))["scan"]["verdict"] == "good"
    assert [lab.json("find", "verdict", "--verdict", verdict)["total"] for verdict in ["good", "look"]] == [1, 6]


@pytest.mark.parametrize("number, action", [("S26-00011", "hold --legal Claim"), ("S26-00012", "archive"), ("S26-00013", "trash")])
def test_a_held_archived_or_trashed_slide_is_filed_and_consulted_only_while_it_exists(lab, number, action):
    slide, exists = lab.send(f"{number}_A1.svs", svs())["id"], action != "trash"
    case = lab.request(f"/v1/lookup?accession={number}").json()[0]["case"]
    link = lab.by("reader", f"POST cases/{case}/consultations", expires_in_s=600).json()["path"].split("#")[1]
    key = requests.post(f"{lab.url}/v1/consultation/unlock", json={"link": link}).json()
    consulted = lambda: requests.post(f"{lab.url}/v1/consultation/case", json=key).json()["slides"]
    tile = f"{lab.url}/t/{key['key']}/slides/{consulted()[0]['name']}/-/dzi/8/0_0.jpg"
    assert requests.get(tile).ok
    lab.run("materials", *action.split(), slide)
    assert len(consulted()) == len(lab.request(f"/v1/lookup?accession={number}").json()[0]["slides"]) == exists
    assert lab.by("reader", "POST teams/t-1/intake/filings", material=slide, accession="S26-00019").ok == exists
    assert consulted() == [] and not requests.get(tile).ok
    assert lab.request(f"/v1/materials/{slide}?for_good=true", "DELETE").ok != action.startswith("hold")


def test_a_consultation_gives_no_more_than_it_says(lab):
    slide = lab.send("S26-00007_A1.svs", svs(label=label("S26-00007-A1")))["id"]
    case = lab.request("/v1/lookup?accession=S26-00007").json()[0]["case"]
    guest = lambda step, **body: requests.post(f"{lab.url}/v1/consultation/{step}", json=body)
    create = lambda **terms: lab.by("senior", f"POST cases/{case}/consultations", expires_in_s=86_400, **terms).json()["path"].split("#")[1]
    link = create(passcode="open sesame")
    assert [guest("unlock", link=link, **code).status_code for code in [{}, {"passcode": "wrong one"}]] == [401, 401]
    key = guest("unlock", link=link, passcode="open sesame").json()["key"]
    shown = guest("case", key=key)
    name = shown.json()["slides"][0]["name"]
    for server in [lab.url, f"http://127.0.0.1:{lab.ports[0][0]}"]:
        get = lambda path, token=key: requests.get(f"{server}/t/{token}/{path}")
        assert get(f"slides/{name}/-/dzi/8/0_0.jpg").ok
        assert not any(secret in shown.text + get(f"slides/{name}/-/slide").text for secret in ["S26", slide])
        assert not any(get(path).ok for path in [f"files/{name}", f"refs/{name}.json", f"zarr/{name}.zarr/.zattrs", "dicomweb/studies", f"slides/{name}/-/associated/label"])
        assert not any(get(f"slides/{name}/-/slide", token).ok for token in [link, key.removesuffix(".view")])
    assert guest("annotations", key=key, slide=name).status_code == 403

    key = guest("unlock", link=create(annotates=True, downloads=True, hide="label")).json()["key"]
    assert requests.get(f"{lab.url}/t/{key}/files/S26-00007_A1.svs").ok
    point = {"type": "Feature", "properties": {}, "geometry": {"type": "Point", "coordinates": [1, 2]}}
    [version] = lab.by("reader", f"POST materials/{slide}/annotations", changes=[{"id": "ours", "feature": point}]).json()["versions"]
    changes = [{"id": "ours", "replaces": version}, {"id": "theirs", "feature": point}]
    assert guest("changes", key=key, slide="S26-00007_A1.svs", changes=changes).json()["versions"] == [None, version + 1]
    lab.run("teams", "rm-member", "lab", "senior")
    assert guest("case", key=key).status_code == 403
