"""Takes all that one node has, and tries it on the other servers of the test's own cluster."""

import base64
import hmac
import json
import re
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import boto3
import pytest
import requests
from botocore.config import Config
from node_rack import Rack
from servers import eventually, quick_session
from test_dicom_in import SENDER

ROOT = Path(__file__).parents[3]
REFUSALS = {401, 403, 410}

# What the node n-1 may ask, beyond what anybody may. OWN is a file of which it has a replica. The other tests try the
# bodies of these requests.
MODEL = {
    "coordinator": [
        r"\w+ /internal/v1/nodes/n-1/.*",
        r"\w+ /internal/v1/(materials/.*|s3|s3/combined|shares/resolve|accesses)",
        r"GET /v1/(cluster|nodes|pipelines/[^/]*)",
        r"GET /v1/materials/OWN(/file|/files)?",
        r"POST /v1/materials",
    ],
    "node": [
        r"\w+ /internal/v1/blobs/OWN/(arriving|data|leaves|verify)",
        r"GET /v1/materials/OWN/(file|files)",
        # It passes these on to a coordinator.
        r"GET /v1/(cluster|nodes|pipelines/[^/]*|materials/OWN)",
        r"POST /v1/materials",
    ],
}


def ask(url, token, method="GET", body=None):
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    with quick_session() as session:
        return session.request(method, url, headers=headers, json=body, allow_redirects=False, stream=True, timeout=60)


def server_token(secret):
    def encode(data):
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    claims = {"role": "server", "iat": int(time.time()), "exp": int(time.time()) + 600}
    signed = ".".join(encode(json.dumps(part).encode()) for part in [{"alg": "HS256"}, claims])
    return f"{signed}.{encode(hmac.digest(secret.encode(), signed.encode(), 'sha256'))}"


class Theft(Rack):
    def steal(self):
        self.own = self.store(0, "own.bin", "--space", "scans")
        self.other = self.store(1, "other.bin", "--space", "scans")
        self.request(f"/v1/materials/{self.own['id']}", "PATCH", json={"population": 2}).raise_for_status()
        self.wait_until_idle()
        assert self.show(self.own["id"])["population_live"] == 2
        self.kill(0)
        files = [*(self.folder / "0").rglob("*"), *self.folder.glob("0.*"), self.folder / "cluster.toml"]
        self.loot = " ".join(file.read_text("latin-1") for file in files if file.is_file())
        self.loot += " ".join(text for name, text in self.node_environment(0).items() if name.startswith("MICROTOME"))
        return self

    def as_node(self, path, body=None, method="POST"):
        return ask(self.url + path, self.identity(0)["credential"]["issued"]["pass"], method, body)

    def ticket(self, material, transfer="fetch"):
        return self.as_node("/internal/v1/nodes/n-1/tickets", {"material": material["id"], "transfer": transfer})

    def tokens(self):
        """Tries every long word as a token and as the secret, and keeps those that a server recognises."""
        words = set(re.findall(r"[\w~.-]{32,}", self.loot, re.ASCII))
        tried = words | {word.removeprefix("pass~") for word in words} | {server_token(word) for word in words}
        servers = [self.url, self.node_url(1)]
        return [token for token in tried if any(ask(f"{url}/metrics", token).status_code != 401 for url in servers)]

    def routes(self):
        paths = requests.get(f"{self.url}/openapi.json").json()["paths"]
        found = {(method.upper(), path) for path, methods in paths.items() for method in methods}
        for source in [*ROOT.glob("coordinator/src/http/**/*.rs"), *ROOT.glob("node/src/http/**/*.rs")]:
            for path in re.findall(
                r'\(\s*"(/(?:internal|ga4gh|checks|swift|v1/uploads)[\w/{}*.:-]*)",', source.read_text()
            ):
                found |= {(method, path) for method in ["GET", "POST", "PUT", "PATCH", "DELETE"]}
        assert len(found) > 300
        filled = set()
        for method, path in found:
            for name in ["n-1", "n-2"] if "/nodes/" in path else ["OWN", "OTHER"]:
                filled.add((method, re.sub(r"{.*?}", "1", path.replace("{id}", name).replace("{space}", "scans"))))
        return sorted(filled)

    def gains(self, tokens):
        """Returns the requests in which a token gets further than none."""
        gained = set()
        for server, base in [("coordinator", self.url), ("node", self.node_url(1))]:
            for method, path in self.routes():
                url = base + path.replace("OWN", self.own["id"]).replace("OTHER", self.other["id"])
                statuses = {ask(url, token, method).status_code for token in tokens} - REFUSALS - {405}
                if statuses and statuses != {ask(url, None, method).status_code}:
                    gained.add((server, f"{method} {path}"))
        return gained


@pytest.fixture
def theft(tmp_path):
    with Theft(tmp_path, "[dicom]\n" + SENDER("SCANNER", "127.0.0.1", ""), nodes=2) as cluster:
        yield cluster.steal()


def test_every_route_gives_only_what_the_model_allows_and_nothing_after_the_removal(theft):
    assert theft.environment["MICROTOME_AUTH_SECRET"] not in theft.loot
    assert [theft.ticket(*wanted).status_code for wanted in [[theft.other], [theft.own, "send"]]] == [403, 403]
    ticket = theft.ticket(theft.own).json()
    tokens = [*theft.tokens(), ticket]
    gained = theft.gains(tokens)
    assert {(server, asked) for server, asked in gained if not re.fullmatch("|".join(MODEL[server]), asked)} == set()
    for server, rules in MODEL.items():
        assert all(any(at == server and re.fullmatch(rule, asked) for at, asked in gained) for rule in rules)
    assert "token" not in theft.as_node(f"/v1/materials/{theft.own['id']}/file", method="GET").headers["location"]

    assert "secret" not in theft.run("nodes", "rm", "n-1")
    time.sleep(3)
    assert theft.gains(tokens) == set()
    theft.launch(0)
    assert theft.processes[0].wait(60) != 0
    theft.launch(0, "--new-identity")
    theft.wait_for_log(0, "n-1 has used it")
    theft.give_key(0)
    theft.wait_for(0)


def test_what_a_coordinator_sends_to_a_node_works_nowhere_else(tmp_path):
    seen = set()

    class Listener(BaseHTTPRequestHandler):
        def do_GET(self):
            seen.update(value.split()[1] for value in self.headers.get_all("Authorization", []))
            self.send_error(503)

    with Theft(tmp_path, '[tls]\nbetween_servers = "off"\n', nodes=2) as theft:
        theft.steal()
        with ThreadingHTTPServer(("127.0.0.1", theft.ports[0][0]), Listener) as listener:
            threading.Thread(target=listener.serve_forever, daemon=True).start()
            eventually(lambda: theft.request("/v1/alerts").ok and seen)
            listener.shutdown()
        assert theft.gains(seen) == set()


def test_a_forged_description_waits_and_goes_with_its_node(theft):
    own = theft.own["id"]
    theft.run("materials", "hold", own, "--legal", "Claim 17")
    path = "/internal/v1/nodes/n-1/descriptions"
    [(described, forged)] = theft.as_node(path, {"materials": [own, theft.other["id"]]}).json()
    assert described == own
    later = forged["version"] + 1000
    forged |= {"hold": {}, "version": later, "part_versions": {"legal_hold": later, "place": later}}
    forged["terms"]["space"] = "public"
    before = theft.show(own)
    theft.as_node(path, {"materials": [own], "stored": [[own, theft.own["blake3"], forged]]}).raise_for_status()
    assert re.match(f"failed.*{own} from n-1", theft.evidence("descriptions"))
    assert "moved to public, legal hold released" in theft.run("cluster", "recover", "--dry-run", "--json", check=False)
    theft.run("nodes", "rm", "n-1")
    theft.run("cluster", "recover")
    assert theft.evidence("descriptions") == ""
    assert [theft.show(own)[field] for field in ["space", "legal_hold"]] == [before["space"], "Claim 17"]


def test_it_changes_nothing_that_is_not_its_own(theft):
    waiting = theft.request("/v1/materials", "POST", json={"name": "new", "size": 5, "node": "n-2"}).json()["id"]
    theft.store(1, "later.bin")
    for generation in range(1, 6):
        claim = {"material": waiting, "generation": generation, "size": 5, "blake3": "0" * 64}
        theft.as_node("/internal/v1/nodes/n-1/inventory", {"held": [claim], "last": False}).raise_for_status()
        for material in [waiting, theft.other["id"]]:
            for report in ["verified", "refused", "dropped"]:
                theft.as_node(f"/internal/v1/nodes/n-1/replicas/{material}", claim | {"report": report, "reason": "x"})
    assert theft.show(waiting)["state"] == "receiving"
    assert theft.as_node(f"/v1/materials/{waiting}", method="DELETE").status_code == 403
    assert theft.request(f"/v1/materials/{theft.other['id']}/file").content == (theft.folder / "other.bin").read_bytes()

    for place in [{}, {"space": "scans", "key": "other.bin"}, {"space": "lab", "key": "1/2-0123abcd-1.zip"}]:
        assert theft.as_node("/v1/materials", {"name": "x", "size": 0} | place).status_code == 403
    listed = [
        theft.as_node(f"/v1/spaces/scans/arrivals?prefix={it}", method="GET").ok for it in ["1/", "1/2-0123abcd-"]
    ]
    assert listed == [False, True]
    for token in theft.tokens():
        assert not theft.as_node(f"/internal/v1/materials/{theft.other['id']}/redirect", token).ok

    theft.run("nodes", "cordon", "n-1")
    run = theft.json("run", "tissue", theft.other["id"])["id"]
    report = {"report": "failed", "attempt": 6, "reason": "x"}
    assert "not assigned to n-1" in theft.as_node(f"/internal/v1/nodes/n-1/runs/{run}", report).text
    output = {"name": "x", "size": 0, "origin": {"run": run, "attempt": 6}}
    assert "not assigned to n-1" in theft.as_node("/v1/materials", output).text


def test_it_gets_an_s3_secret_only_for_a_fresh_request(theft):
    used, unused = (theft.json("shares", "add-key", "scans") for _ in range(2))

    def call(pair, operation="secret_key", **proof):
        body = {"share": pair["id"], "address": "", "bucket": "scans", "operation": operation}
        return theft.as_node("/internal/v1/s3", body | proof)

    def presigned(secret, seconds):
        keys = {"aws_access_key_id": used["id"], "aws_secret_access_key": secret}
        s3 = boto3.client("s3", "any", endpoint_url=theft.url, config=Config(signature_version="s3v4"), **keys)
        url = urlsplit(s3.generate_presigned_url("get_object", {"Bucket": "scans", "Key": "own.bin"}, seconds))
        return {"method": "GET", "uri": f"{url.path}?{url.query}", "headers": [["host", url.netloc]]}

    expired = presigned(used["secret_key"], 1)
    time.sleep(2)
    date = "Tue, 01 Jan 2019 00:00:00 GMT"
    signature = base64.b64encode(hmac.digest(used["secret_key"].encode(), f"GET\n\n\n{date}\n/".encode(), "sha1"))
    unsigned = {"method": "GET", "uri": "/", "headers": []}
    old = unsigned | {"headers": [["date", date], ["authorization", f"AWS {used['id']}:{signature.decode()}"]]}
    for request in [None, unsigned, presigned("guessed", 600), expired, old]:
        assert call(used, request=request).status_code == 403
    fresh = presigned(used["secret_key"], 600)
    assert call(unused, request=fresh).status_code == 403
    assert call(used, request=fresh).json() == {"Ok": used["secret_key"]}
    assert call(used, "head_bucket").status_code == 403
    printed = theft.run("nodes", "rm", "n-1")
    assert used["id"] in printed
    assert unused["id"] not in printed
