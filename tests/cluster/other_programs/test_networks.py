"""The relay, the clients' ways to the nodes, uploads on bad lines, and the names in certificates."""

import contextlib
import http.client
import json
import os
import signal
import socket
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
import requests
import stained_slides
from lines import Line, Proxy, SocksProxy
from manual_pages import DOCS
from servers import Cluster, eventually, free_port

TUS = {"Tus-Resumable": "1.0.0"}
CLIENTS = ["command", "python"]
NAMES = '[tls]\nnames = ["Slides.Lab.invalid"]\nnode_names = { "127.0.0.1" = ["node.lab.invalid"] }\n'


class Lab(Cluster):
    """Clients reach each node through a line, and servers reach it directly."""

    short_timers = "uploads"

    def start_node(self, node, **environment):
        super().start_node(node, **{"MICROTOME_NODE_PUBLIC_URL": self.lines[node].url} | environment)

    def attempt(self, *words, program=None, **variables):
        environment = self.environment | {"PYTHONPATH": str(DOCS.parent / "client/python/src")} | variables
        return subprocess.run(
            [program or os.environ["MICROTOME"], *words],
            env=environment,
            cwd=self.folder,
            capture_output=True,
            text=True,
        )

    def python(self, script, **variables):
        return self.attempt(
            "-c", f"import microtome; client = microtome.Client(); {script}", program=sys.executable, **variables
        )

    def round_trip(self, client, size=100_000, **variables):
        """Stores a new file and fetches it. Returns what the client has said."""
        content = os.urandom(size)
        name = content[:8].hex()
        (self.folder / name).write_bytes(content)
        if client == "python":
            done = self.python(f"client.download(client.upload('{name}', population=1), '{name}.copy')", **variables)
        else:
            script = f'"$MICROTOME" get $("$MICROTOME" put {name} --population 1 | cut -d" " -f1) -o {name}.copy'
            done = self.attempt("-c", script, program="sh", **variables)
        assert done.returncode == 0, done.stderr
        assert (self.folder / f"{name}.copy").read_bytes() == content
        assert [item["name"] for item in self.request("/v1/materials").json()["items"]].count(name) == 1
        return done.stderr

    def restart_with_usual_patience(self):
        """That leaves a node time to come back."""
        self.kill("coordinator")
        self.start("coordinator", "coordinators", "serve", "--id", "1", TEST_SHORT_TIMERS="")
        self.wait_until_ready("coordinator", self.url)

    def at_first_break(self, action):
        """Calls `action` with the node that has got the first 3 MB of an upload."""

        def on_break(node):
            for line in self.lines:
                line.breaks_after = float("inf")
            action(node)

        for node, line in enumerate(self.lines):
            line.breaks_after = 3 << 20
            line.on_break = lambda node=node: on_break(node)


@pytest.fixture
def lab(tmp_path):
    cluster = Lab(tmp_path, NAMES, nodes=2, MICROTOME_CLUSTER_RELAY="true")
    with contextlib.ExitStack() as stack:
        cluster.lines = [stack.enter_context(Line(port)) for port, _ in cluster.ports]
        stack.enter_context(cluster)
        (tmp_path / "ca.pem").write_text(cluster.run("cluster", "ca"))
        for line in cluster.lines:
            line.sent.clear()
        yield cluster


def store_slide(lab):
    stained_slides.write(lab.folder / "slide.tif")
    return lab.put("slide.tif", "--wait", "--space", "lab")


def raw_status(url, path, headers):
    """Sends the path as it is, from an address that no server has."""
    with contextlib.closing(
        http.client.HTTPConnection(urlsplit(url).netloc, source_address=("127.0.0.7", 0))
    ) as connection:
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        response.read()
        return response.status


def test_other_programs_are_answered_at_the_address_that_they_used(lab):
    slide = store_slide(lab)
    link = urlsplit(lab.dicomweb("lab")).path
    with Line(urlsplit(lab.url).port) as tunnel, requests.Session() as session:
        session.headers["Authorization"] = f"Bearer {lab.token}"
        session.max_redirects = 0
        upload = session.post(f"{tunnel.url}/v1/uploads", headers=TUS | {"Upload-Length": "3"}).headers["Location"]
        assert upload.startswith(f"{tunnel.url}/v1/uploads/")
        assert session.patch(
            upload, b"abc", headers=TUS | {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
        ).ok
        assert session.get(upload).content == b"abc"
        for path in 2 * [
            f"/dzi/{slide}.dzi",
            f"/tiles/{slide}/0/0_0.jpg",
            f"/iiif/3/{slide}/0,0,64,64/max/0/default.png",
        ]:
            relayed = session.get(tunnel.url + path)
            assert relayed.ok and relayed.content == session.get(lab.lines[0].url + path).content
            assert "sandbox" in relayed.headers["Content-Security-Policy"]
        assert (
            session.get(f"{tunnel.url}/v1/spaces/lab/files/slide.tif").content
            == (lab.folder / "slide.tif").read_bytes()
        )
        assert (
            session.get(f"{tunnel.url}/relay/iiif/3/{slide}/info.json").json()["id"]
            == f"{tunnel.url}/relay/iiif/3/{slide}"
        )
        study = session.get(f"{tunnel.url}{link}/studies").json()[0]["0020000D"]["Value"][0]
        first = session.get(f"{tunnel.url}{link}/studies/{study}/metadata").json()[0]
        series, instance = (first[tag]["Value"][0] for tag in ("0020000E", "00080018"))
        assert (
            session.get(f"{tunnel.url}{link}/studies/{study}/series/{series}/instances/{instance}/frames/1").status_code
            == 200
        )


def test_the_relay_lends_no_rights_and_hides_no_reader(lab):
    slide = store_slide(lab)
    tile = f"/tiles/{slide}/0/0_0.jpg"
    forged = {"Authorization": f"Bearer {lab.token}", "Microtome-Peer": "192.0.2.1", "Microtome-Voucher": lab.token}
    assert [raw_status(lab.url, tile, headers) for headers in (forged, {})] == [200, 401]
    assert raw_status(lab.lines[0].url, tile, forged) == 503
    for path in (
        "/mark",
        "/metrics",
        "/internal/v1/identity",
        f"/tiles/{slide}/../../internal/v1/identity",
        f"/checks/{slide}",
    ):
        assert raw_status(lab.url, f"/relay{path}", forged) == 404, path
    with Line() as stranger:
        assert raw_status(lab.url, f"/mark/check?node={stranger.url}&mark=", {}) == 404
        assert not stranger.sent
    eventually(lambda: "127.0.0.7" in lab.request("/v1/audit").text)
    assert "192.0.2.1" not in lab.request("/v1/audit").text


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_a_relayed_download_outlasts_its_node(lab, fault):
    content = os.urandom(64 << 20)
    (lab.folder / "large").write_bytes(content)
    material = lab.put("large", "--wait")
    download = lab.request(f"/v1/materials/{material}/file", stream=True, allow_redirects=False)
    start = download.raw.read(1 << 20)
    metrics = requests.get(f"{lab.lines[0].url}/metrics", headers={"Authorization": f"Bearer {lab.token}"}).text
    lab.processes[0 if '{id}/file"' in metrics else 1].send_signal(fault)
    assert start + download.raw.read() == content


@pytest.mark.parametrize("client", CLIENTS)
def test_a_client_goes_directly_only_to_the_right_node(lab, client):
    lab.round_trip(client)
    assert any(b"PATCH" in line.sent for line in lab.lines)
    # First another node has each node's address, and then a firewall drops all.
    for targets in [port for port, _ in reversed(lab.ports)], [None, None]:
        for line, target in zip(lab.lines, targets, strict=True):
            line.target = target
            line.sent.clear()
        for _ in range(3):
            lab.round_trip(client)
        assert not any(b"Bearer" in line.sent or b"token=" in line.sent for line in lab.lines)
    assert max(line.sent.count(b"GET /mark") for line in lab.lines) == 1


def test_python_reads_slides_through_the_relay(lab):
    slide = store_slide(lab)
    link = lab.json("shares", "add", "lab", "--hide=nothing")["url"]
    names = [slide, link + "slide.tif"]
    script = f"print([microtome.Slide(name).read_region((90, 90), 0, (9, 9)).tobytes() for name in {names}])"
    direct = lab.python(script, MICROTOME_SERVER=f"{lab.url}/view/{slide}#x=1")
    for line in lab.lines:
        line.target = None
    relayed = lab.python(script)
    assert relayed.stdout == direct.stdout != "", relayed.stderr


@pytest.mark.parametrize("client", CLIENTS)
def test_an_upload_outlasts_many_broken_connections(lab, client):
    for line in lab.lines:
        line.breaks_after = 1 << 20
    assert "begins again" not in lab.round_trip(client, 10 << 20)


@pytest.mark.parametrize("client", CLIENTS)
def test_an_upload_leaves_a_dead_node(lab, client):
    lab.at_first_break(lab.kill)
    assert "begins again on another" in lab.round_trip(client, 8 << 20)
    (dead,) = {0, 1} - set(lab.processes)
    material = lab.request("/v1/materials").json()["items"][0]["id"]

    def remains():
        return list((lab.folder / str(dead)).rglob(f"*{material}*"))

    assert remains()
    lab.start_node(dead)
    eventually(lambda: not remains())


def test_an_upload_leaves_a_node_that_sends_heartbeats_but_cannot_be_called(lab):
    """As after its certificate has expired. The upload once waited two minutes, and failed."""
    port = lab.ports[0][0]
    with Line(port, "127.0.0.5") as way_in:
        lab.kill(0)
        lab.start_node(0, MICROTOME_NODE_URL=way_in.url)
        wish = {"name": "a", "size": 9, "node": "node-0!"}
        demanded = eventually(lambda: lab.request("/v1/materials", "POST", json=wish).json().get("id"))

        def shut_out():
            for line in way_in, lab.lines[0]:
                line.on_break = lambda: None
                line.breaks_after = 0

        lab.lines[0].breaks_after = 3 << 20
        lab.lines[0].on_break = shut_out
        (lab.folder / "scan").write_bytes(os.urandom(8 << 20))
        put = lab.attempt("put", "scan", "--node", "node-0", "--population", "1")
        assert put.returncode == 0 and "begins again on another" in put.stderr, put.stderr
        refusal = lab.request(f"/v1/uploads/{demanded}/move", "POST", params={"node": "node-0!"})
        assert refusal.status_code == 409 and way_in.url in refusal.text


def test_put_sends_other_files_first_and_prints_in_order(lab):
    lab.restart_with_usual_patience()
    for name in "ab":
        (lab.folder / name).write_bytes(os.urandom(8 << 20))
    lab.at_first_break(lab.kill)
    with ThreadPoolExecutor() as pool:
        put = pool.submit(lab.run, "put", "a", "b", "--json")
        eventually(
            lambda: (
                [item["name"] for item in lab.request("/v1/materials").json()["items"] if item.get("blake3")] == ["b"]
            )
        )
        (dead,) = {0, 1} - set(lab.processes)
        lab.start_node(dead)
    assert [json.loads(line)["name"] for line in put.result().splitlines()] == ["a", "b"]


def test_watch_sends_other_files_while_a_node_is_away(lab):
    lab.restart_with_usual_patience()
    (lab.folder / "scans").mkdir()
    for name in "ab":
        (lab.folder / f"scans/{name}.bin").write_bytes(os.urandom(8 << 20))
    lab.at_first_break(lab.kill)
    command = [os.environ["MICROTOME"], "watch", "scans", "--once", "--settled", "1s", "--json"]
    with subprocess.Popen(
        command, env=lab.environment, cwd=lab.folder, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as watch:
        first = json.loads(watch.stdout.readline())
        (dead,) = {0, 1} - set(lab.processes)
        lab.start_node(dead)
        second, notes = watch.communicate()
    assert {first["path"], json.loads(second)["path"]} == {"a.bin", "b.bin"}
    assert "other files go first" in notes and "begins again" not in notes, notes
    assert len(lab.request("/v1/materials").json()["items"]) == 2


def test_only_its_sender_moves_an_upload_and_its_demands_count(lab):
    own, other = (lab.run("cluster", "token", "--space", space) for space in ("lab", "other"))
    material = eventually(
        lambda: (
            lab.request("/v1/materials", "POST", own, json={"name": "a", "size": 9, "node": "node-0"}).json().get("id")
        )
    )

    def move(token, **wishes):
        return lab.request(f"/v1/uploads/{material}/move", "POST", token, params=wishes).status_code

    assert move(own) == 204
    lab.kill(0)
    # For its first seconds, a dead node once seemed to be there.
    assert move(own, node="node-0!") in {202, 409}
    eventually(lambda: move(own, node="node-0!") == 409)
    assert [move(other), move(own), move(own)] == [404, 201, 204]


@pytest.mark.parametrize("client", CLIENTS)
def test_an_http_proxy_carries_everything(lab, client):
    for line in lab.lines:
        line.target = None
    with Proxy(urlsplit(lab.url).port) as proxy:
        variables = {"MICROTOME_SERVER": "slides.lab.invalid:7400", "MICROTOME_CA": "ca.pem"}
        lab.round_trip(client, HTTPS_PROXY=proxy.url.replace("//", "//a:b@"), **variables)
        assert len(proxy.sent) > 100_000 and b"Bearer" not in proxy.sent


@pytest.mark.parametrize("client", CLIENTS)
def test_a_failure_behind_a_proxy_names_it_and_the_line_to_set(lab, client):
    def list_files(**variables):
        if client == "python":
            return lab.python("list(microtome.Client(timeout=0).materials())", **variables)
        return lab.attempt("ls", TEST_SHORT_TIMERS="retries", **variables)

    port = urlsplit(lab.url).port
    with Proxy(port) as proxy:
        wrong = proxy.url.replace("//", "//a:sesame@")
        # This leads to the cluster, but does not count as this computer's address.
        variables = {"MICROTOME_SERVER": f"http://0.0.0.0:{port}", "ALL_PROXY": wrong}
        refused = list_files(MICROTOME_SERVER=f"https://0.0.0.0:{port}", ALL_PROXY=wrong, NO_PROXY="other.invalid")
        assert refused.returncode != 0 and "sesame" not in refused.stderr, refused.stderr
        assert f"The request went through the proxy {proxy.url}" in refused.stderr
        assert "If 0.0.0.0 is in your own network, set NO_PROXY=other.invalid,0.0.0.0" in refused.stderr
        for done in list_files(NO_PROXY="other.invalid,0.0.0.0", **variables), list_files(ALL_PROXY=wrong):
            assert done.returncode == 0, done.stderr


def test_variables_work_as_a_windows_script_sets_them(lab):
    token = f"\ufeff{lab.token}\r"
    for client in CLIENTS:
        lab.round_trip(client, MICROTOME_TOKEN=token, MICROTOME_SERVER=f"{lab.url}\r", MICROTOME_CA="")


def log_in(lab, name, address):
    """Adds an administrator. Returns what the login has said."""
    user = {"name": name, "password": os.urandom(12).hex(), "administrator": True}
    lab.request("/v1/users", "POST", json=user).raise_for_status()
    (lab.folder / "password").write_text(user["password"])
    done = lab.attempt("login", name, "--password-file", "password", "--server", address, "--ca", "ca.pem")
    assert done.returncode == 0, done.stderr
    return done.stderr


def test_a_login_counts_for_its_address_in_capitals(lab, monkeypatch):
    address = f"https://localhost:{urlsplit(lab.url).port}"
    log_in(lab, "ada", address)
    monkeypatch.delitem(lab.environment, "MICROTOME_TOKEN")
    for client in CLIENTS:
        lab.round_trip(client, MICROTOME_SERVER=address.upper())


def test_an_empty_token_does_not_borrow_the_saved_login(lab):
    address = f"https://localhost:{urlsplit(lab.url).port}"
    log_in(lab, "ada", address)
    variables = {"MICROTOME_SERVER": address, "MICROTOME_TOKEN": ""}
    for done in [lab.attempt("ls", **variables), lab.python("list(client.materials())", **variables)]:
        assert done.returncode != 0
        assert "MICROTOME_TOKEN is empty" in done.stderr


def test_a_second_login_names_the_one_that_stays_at_other_addresses(lab):
    first = f"https://localhost:{urlsplit(lab.url).port}"
    assert "still logged in" not in log_in(lab, "ada", first)
    warning = log_in(lab, "ben", lab.url.replace("http", "https"))
    assert "ada is still logged in" in warning and f"account logout --server {first}" in warning


def test_a_socks_proxy_is_used_too(lab):
    variables = {"MICROTOME_SERVER": "slides.lab.invalid:7400", "MICROTOME_CA": "ca.pem"}
    for client in CLIENTS:
        with SocksProxy(urlsplit(lab.url).port) as proxy:
            lab.round_trip(client, ALL_PROXY=proxy.url.replace("http", "socks5h"), **variables)
            assert proxy.asked_for == (b"slides.lab.invalid", 7400)


def test_put_warns_of_a_scan_that_is_still_open(lab):
    (lab.folder / "scans").mkdir()
    with open(lab.folder / "scans/a.svs", "wb", buffering=0) as scan:
        scan.write(bytes(2 << 20))
        for path in "scans", "scans/a.svs":
            assert "has it open for writing" in lab.attempt("put", path, "--space", "lab").stderr
    assert "warning" not in lab.attempt("put", "scans/a.svs").stderr


@contextlib.contextmanager
def nginx(lab, settings):
    """Yields its URL."""
    port = free_port()
    own = "".join(
        f"{kind}_temp_path {lab.folder}/{kind};" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    )
    site = f"access_log off; {own} server {{ listen 127.0.0.1:{port}; location / {{ {settings} }} }}"
    (lab.folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid nginx.pid; events {{}} http {{ {site} }}"
    )
    with subprocess.Popen(["nginx", "-e", "stderr", "-p", lab.folder, "-c", "nginx.conf"]) as process:
        try:
            eventually(lambda: requests.get(f"http://127.0.0.1:{port}/healthz", allow_redirects=False))
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


@pytest.mark.needs("nginx")
def test_a_sign_on_page_is_no_success(tmp_path):
    lab = Lab(tmp_path)
    for answer, message in ("200 Welcome", "sign-on page"), ("302 https://login.invalid/?a", "https://login.invalid/."):
        with nginx(lab, f"default_type text/html; return {answer};") as url:
            for done in (
                lab.attempt("spaces", "rm", "lab", "--server", url),
                lab.python("client.delete('m-1')", MICROTOME_SERVER=url),
            ):
                assert done.returncode != 0 and message in done.stderr, done.stderr


@pytest.mark.needs("nginx")
def test_uploads_adapt_to_a_proxys_limit(lab):
    for line in lab.lines:
        line.target = free_port()
    with nginx(lab, f"proxy_pass {lab.url};") as url:
        for client in CLIENTS:
            lab.round_trip(client, 9 << 20, MICROTOME_SERVER=url)


def certified_names(lab, port):
    context = ssl.create_default_context(cafile=lab.folder / "ca.pem")
    with (
        socket.create_connection(("127.0.0.1", port)) as plain,
        context.wrap_socket(plain, server_hostname="localhost") as secure,
    ):
        return {name for _, name in secure.getpeercert()["subjectAltName"]}


def test_a_node_gets_no_name_by_its_own_word(lab):
    assert "slides.lab.invalid" in certified_names(lab, urlsplit(lab.url).port)
    port = lab.ports[0][0]
    for host, target in ("127.0.0.5", port), ("127.0.0.6", lab.ports[1][0]):
        with Line(target, host) as second_network:
            lab.kill(0)
            lab.start_node(0, MICROTOME_NODE_PUBLIC_URL=second_network.url, MICROTOME_TLS_NAMES="own.lab.invalid")
            eventually(lambda target=target: ("127.0.0.5" in certified_names(lab, port)) == (target == port))
    names = certified_names(lab, port)
    assert "node.lab.invalid" in names and not names & {"127.0.0.6", "slides.lab.invalid", "own.lab.invalid"}


@pytest.mark.needs("openssl")
def test_the_check_finds_a_certificate_that_other_servers_would_refuse(tmp_path):
    request = "req -x509 -newkey rsa:2048 -noenc -subj /CN=s1 -keyout key.pem -out own.pem"
    request += " -addext subjectAltName=DNS:s1.lab.invalid"
    subprocess.run(["openssl", *request.split(), "-addext", "basicConstraints=CA:FALSE"], cwd=tmp_path, check=True)
    lab = Lab(tmp_path, '[tls]\ncertificate_file = "own.pem"\nkey_file = "key.pem"\n')

    def check(host, **more):
        return lab.attempt("cluster", "check", MICROTOME_NODE_URL=f"http://{host}:7500", **more)

    assert check("s1.lab.invalid", MICROTOME_TLS_CA_FILE="own.pem").returncode == 0
    assert 'not valid for name "s1"' in check("s1", MICROTOME_TLS_CA_FILE="own.pem").stderr
    assert "'ca_file'" in check("s1.lab.invalid").stderr
