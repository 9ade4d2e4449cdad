"""Protections that need no option: TLS between machines, the upload check on every node, and few join tokens."""

import json
import os
import shutil
import sys

import pytest
import requests
from hosts import network
from manual_pages import DOCS
from servers import Cluster, eventually

TUS = {"Tus-Resumable": "1.0.0"}


@pytest.mark.needs("curl")
@pytest.mark.skipif(os.geteuid() != 0, reason="root")
def test_a_new_workstation_sends_nothing_in_clear(tmp_path):
    with network(tmp_path, "s1", "desk") as (server, desk):
        first = server.install("--first")
        shutil.copy(first["password_file"], desk.home / "password")
        desk.environment.update(MICROTOME_SERVER="s1:7400", PYTHONPATH=str(DOCS.parent / "client/python/src"))
        login = "microtome login admin --password-file password"
        script = f"{sys.executable} -c 'import microtome; list(microtome.Client().materials())'"

        # Only TLS can fail for lack of the authority.
        assert "--ca" in desk.attempt(login).stderr
        assert "The certificate of https://s1:7400 is invalid" in desk.attempt(script).stderr
        desk.run(f"{login} --ca {first['ca_file']}")
        assert "https://s1:7400/view/" in desk.run("microtome put hosts")
        desk.run(script)

        page = "curl -q -s -o /dev/null -w '%{http_code} %{redirect_url}' 'http://s1:7400/login?a=b'"
        assert desk.run(page) == "307 https://s1:7400/login?a=b"
        assert desk.run(f"{page} -H 'X-Forwarded-Proto: https'") == server.run(page) == "200 "

        # Whoever writes http:// gets it, without a warning.
        assert desk.attempt(f"{login} --server http://s1:7400").stderr == ""
        desk.run("microtome teams add lab")
        assert "https://s1:7400/#" in desk.run("microtome teams invite lab")

        # Only the call that has finished the first server has made a join token.
        setup = "microtome cluster setup --json --config cluster.toml"
        assert first["join"] and json.loads(server.run(setup))["join"] is None
        assert desk.run("microtome nodes keys ls --json").count('"servers"') == 1


def test_no_upload_gets_past_the_check(tmp_path):
    down = tmp_path / "scanner-is-down"
    scanner = tmp_path / "scan"
    scanner.write_text(f'#!/bin/sh\ntest -e {down} && exit 2\n! grep -q virus "$MICROTOME_FILE"\n')
    scanner.chmod(0o755)
    (tmp_path / "bad").write_text("virus")
    with Cluster(tmp_path, nodes=2) as lab:
        lab.kill(0)
        lab.start_node(0, MICROTOME_CHECKS_PROGRAM=str(scanner))
        eventually(lambda: "takes no uploads" in lab.says("status")[1])
        assert lab.says("status")[0] != 0
        assert "refused_by_check" in lab.says("put", "bad", "--node", "node-1")[1]
        assert lab.says("put", "bad", "--node", "node-1!")[0] != 0
        unchecked = f"http://127.0.0.1:{lab.ports[1][0]}"
        headers = TUS | {"Authorization": f"Bearer {lab.token}"}
        with requests.Session() as session:
            # Keeps the token when a node sends the request on.
            session.should_strip_auth = lambda *_: False
            begun = session.post(f"{unchecked}/v1/uploads", headers=headers | {"Upload-Length": "4"})
        upload = begun.headers["Location"]
        assert upload.startswith(f"http://127.0.0.1:{lab.ports[0][0]}/")

        down.touch()
        headers |= {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
        assert requests.patch(upload, b"fine", headers=headers).json()["code"] == "not_checked"
        eventually(lambda: "gives no result" in lab.says("status")[1])
        down.unlink()
        material = upload.partition("?")[0].rsplit("/", 1)[1]
        eventually(lambda: lab.request(f"/v1/materials/{material}").json()["state"] == "ready")

        lab.kill(1)
        lab.start_node(1, MICROTOME_CHECKS_PROGRAM=str(scanner))
        eventually(lambda: "takes no uploads" not in lab.says("status")[1])
        assert "refused_by_check" in lab.says("put", "bad", "--node", "node-1!")[1]
