"""The cluster below a path of another application's host, behind nginx with the manual's example."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import boto3
import pytest
import requests
import stained_slides
from botocore.exceptions import ClientError
from manual_pages import DOCS
from servers import Cluster, eventually, free_port

pytestmark = pytest.mark.needs("nginx")


class Site(Cluster):
    """The first node has a path of its own, which nginx removes. No client reaches the second."""

    def __init__(self, folder: Path) -> None:
        self.host = f"127.0.0.1:{free_port()}"
        self.base = f"http://{self.host}/slides"
        self.node_urls = [f"http://{self.host}/storage/0", f"http://127.0.0.1:{free_port()}/storage/1"]
        super().__init__(
            folder,
            nodes=2,
            MICROTOME_COORDINATOR_PUBLIC_URL=self.base,
            MICROTOME_CLUSTER_RELAY="true",
            MICROTOME_CLUSTER_TRUSTED_PROXIES="127.0.0.1",
        )

    def start_node(self, node: int, **environment: str) -> None:
        super().start_node(node, MICROTOME_NODE_PUBLIC_URL=self.node_urls[node], **environment)

    def call(self, method: str, url: str, headers: dict[str, str] | None = None, **more: object) -> requests.Response:
        headers = {"Authorization": f"Bearer {self.token}"} | (headers or {})
        response = requests.request(method, url, headers=headers, allow_redirects=False, **more)
        assert response.ok, response.text
        return response

    def requests_seen(self) -> list[str]:
        return (self.folder / "access.log").read_text().splitlines()


@contextlib.contextmanager
def nginx(site: Site) -> Iterator[None]:
    blocks = (DOCS / "reference/proxies.md").read_text().split("```nginx\n")
    whole = blocks[1].partition("```")[0]
    location = blocks[2].partition("```")[0].replace("http://10.0.0.11:7400", site.url)
    common = [line for line in whole.splitlines() if line.lstrip().startswith(("proxy_", "client_"))]
    folders = [f"{kind}_temp_path {kind};" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]]
    settings = "\n".join(common + folders)
    (site.folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; events {{}}
        http {{
            {settings}
            log_format short '$request_method $uri';
            access_log access.log short;
            server {{
                listen {site.host};
                {location}
                location /storage/0/ {{ proxy_pass http://127.0.0.1:{site.ports[0][0]}/; }}
                location / {{ return 404; }}
            }}
        }}""")
    with subprocess.Popen(["nginx", "-e", "stderr", "-p", site.folder, "-c", "nginx.conf"]) as process:
        try:
            eventually(lambda: requests.get(f"{site.base}/healthz").ok)
            yield
        finally:
            process.kill()


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with Site(tmp_path_factory.mktemp("site")) as site, nginx(site):
        stained_slides.write(site.folder / "slide.tif")
        site.slide = site.put("slide.tif", "--wait", "--space", "lab", "--server", site.base)
        yield site
        assert [line for line in site.requests_seen() if " /slides/" not in line and " /storage/0/" not in line] == []


def test_every_address_that_other_programs_get_has_the_path(site: Site) -> None:
    tus = {"Tus-Resumable": "1.0.0"}
    upload = site.call("POST", f"{site.base}/v1/uploads", tus | {"Upload-Length": "4"}).headers["Location"]
    assert upload.startswith(f"{site.base}/v1/uploads/")
    site.call(
        "PATCH", upload, tus | {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}, data="1234"
    )
    created = site.call("POST", f"{site.base}/v1/materials", json={"name": "a.txt", "size": 1})
    assert created.headers["Location"] == f"/slides/v1/materials/{created.json()['id']}"
    assert created.json()["upload_url"].startswith(f"{site.base}/v1/uploads/")

    assert site.call("GET", f"{site.base}/openapi.json").json()["servers"][0]["url"] == "/slides"
    assert site.call("GET", f"{site.base}/v1/cluster").json()["coordinators"][0]["url"] == site.base
    for server in site.base, site.node_urls[0]:
        service = site.call("GET", f"{server}/iiif/3/{site.slide}/info.json").json()["id"]
        assert service == f"{server}/iiif/3/{site.slide}"
        assert site.call("GET", f"{service}/0,0,64,64/max/0/default.jpg").headers["Content-Type"] == "image/jpeg"
    assert requests.get(f"{site.base}/internal/v1/health").status_code == 404


def test_a_node_that_passes_a_request_on_answers_with_its_own_path(site: Site) -> None:
    created = site.call("POST", f"{site.node_urls[0]}/v1/materials", json={"name": "b.txt", "size": 1})
    assert created.headers["Location"] == f"/storage/0/v1/materials/{created.json()['id']}"
    assert created.json()["upload_url"].startswith((site.node_urls[0], site.base))


def test_a_share_link_and_its_dicomweb_have_the_path(site: Site) -> None:
    link = site.json("shares", "add", "lab", "--hide", "nothing", "--server", site.base)["url"]
    assert link.startswith(f"{site.base}/t/")
    assert requests.get(link.removesuffix("/")).url == link
    assert requests.get(f"{link}slide.tif").content == (site.folder / "slide.tif").read_bytes()
    dicomweb = link.replace("/files/", "/dicomweb")
    study = requests.get(f"{dicomweb}/studies").json()[0]["0020000D"]["Value"][0]
    metadata = requests.get(f"{dicomweb}/studies/{study}/metadata")
    assert metadata.ok
    assert metadata.text.count("http://") == metadata.text.count(f"{site.base}/t/")


@pytest.mark.parametrize("node", ["node-0", "node-1"])
def test_both_clients_reach_a_node_at_its_path_or_through_the_relay(site: Site, node: str) -> None:
    content = os.urandom(100_000)
    (site.folder / node).write_bytes(content)
    earlier = len(site.requests_seen())
    page = f"{site.base}/view/{site.slide}"
    material = site.json("put", node, "--population", "1", "--node", f"{node}!", "--server", page)["id"]
    site.run("get", material, "-o", f"{node}.command", "--server", site.base)
    script = f"import microtome; microtome.Client('{site.base}').download('{material}', '{node}.python')"
    environment = site.environment | {"PYTHONPATH": str(DOCS.parent / "client/python/src")}
    subprocess.run([sys.executable, "-c", script], env=environment, cwd=site.folder, check=True)
    for client in "command", "python":
        assert (site.folder / f"{node}.{client}").read_bytes() == content
    way = "/storage/0" if node == "node-0" else "/slides/relay"
    assert site.requests_seen()[earlier:].count(f"GET {way}/v1/materials/{material}/file") >= 2


def test_the_servers_own_address_goes_on_working(site: Site) -> None:
    (site.folder / "direct.txt").write_text("direct")
    material = site.json("put", "direct.txt")["id"]
    for server in site.url, f"{site.url}/slides":
        assert site.call("GET", f"{server}/v1/materials/{material}/file").text == "direct"


def test_an_upload_for_a_user_gets_the_public_address_although_the_backend_skips_the_proxy(site: Site) -> None:
    for server in site.url, site.node_urls[0]:
        created = site.call("POST", f"{server}/v1/materials", json={"name": "c.txt", "size": 1, "user": "ada"})
        assert created.json()["upload_url"].startswith(f"{site.base}/v1/uploads/")


def test_s3_is_refused_below_the_path_and_works_at_the_servers_own_address(site: Site) -> None:
    site.call("PUT", f"{site.base}/v1/spaces/slides/files/a.txt", data="of a bucket with the path's name")
    pair = site.json("shares", "add-key", "slides", "--server", site.base)
    assert pair["endpoint"] is None
    keys = {"aws_access_key_id": pair["id"], "aws_secret_access_key": pair["secret_key"], "region_name": "us-east-1"}
    with pytest.raises(ClientError, match="S3 does not work below the path /slides"):
        boto3.client("s3", endpoint_url=site.base, **keys).get_object(Bucket="slides", Key="a.txt")
    found = boto3.client("s3", endpoint_url=site.url, **keys).get_object(Bucket="slides", Key="a.txt")
    assert found["Body"].read() == b"of a bucket with the path's name"
