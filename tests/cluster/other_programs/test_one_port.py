"""A workstation reaches one port of three installed servers. TEST_SLIDE names a slide of full size to use."""

import json
import os
import subprocess
from pathlib import Path

import pytest
import stained_slides
from hosts import DOMAIN, network
from manual_pages import DOCS
from servers import eventually

BROWSER = DOCS.parent / "web/test/page/view_and_upload.mjs"


def slide_in(folder):
    if "TEST_SLIDE" in os.environ:
        return Path(os.environ["TEST_SLIDE"])
    stained_slides.write(folder / "slide.tif")
    os.truncate(folder / "slide.tif", 30_000_000)
    return folder / "slide.tif"


@pytest.mark.needs("/usr/sbin/nft", "node")
@pytest.mark.skipif(os.geteuid() != 0, reason="root")
def test_a_workstation_does_everything_through_one_port(tmp_path):
    slide = slide_in(tmp_path)
    with network(tmp_path, "s1", "s2", "s3", "desk") as (*servers, desk):
        first = servers[0].install("--first")
        for server in servers[1:]:
            server.install(f"--join {first['join']}")
        password = Path(first["password_file"]).read_text().strip()
        for host in desk, servers[0]:
            (host.home / "password").write_text(password)
        for host in desk, *servers:
            host.run("nft 'add table ip wall; add chain ip wall out { type filter hook postrouting priority 0; }'")
            host.run("nft 'add chain ip wall in { type filter hook input priority 0; }'")
        desk.run("nft add rule ip wall out oifname eth0 tcp dport != 7400 drop")

        # The first commands on a server. A request in clear would begin with "GET ", "HEAD" or "PATC".
        servers[1].run(
            "nft 'add rule ip wall in tcp dport 7500 @ih,0,32 { 0x47455420, 0x48454144, 0x50415443 } counter'"
        )
        servers[0].run("microtome login admin --password-file password; microtome put hosts --node 's2!'")
        assert "packets 0 " in servers[1].run("nft list ruleset")

        # Its proxy is meant for the internet.
        desk.environment.update(MICROTOME_SERVER=f"s1.{DOMAIN}:7400", HTTPS_PROXY="http://127.0.0.1:3128")
        desk.environment["NO_PROXY"] = f"{DOMAIN},s1,s2,s3"
        assert "--ca" in desk.run("microtome ls 2>&1 || true")
        desk.run(f"microtome login admin --password-file password --ca {first['ca_file']}")

        # The node takes a third of the slide, and then nothing until it is killed.
        third = slide.stat().st_size // 3
        servers[1].run(
            f"nft 'flush chain ip wall in; add rule ip wall in tcp dport 7500 quota over {third} bytes counter drop'"
        )
        upload = desk.start(f"exec microtome put {slide} --node s2", stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        eventually(lambda: "packets 0 " not in servers[1].run("nft list ruleset"))
        servers[1].launcher.kill("nodes")
        servers[1].run("nft flush ruleset")
        output, notes = upload.communicate()
        assert upload.returncode == 0 and "begins again on another" in notes, notes
        material, page = output.split()
        assert page.startswith(f"https://s1.{DOMAIN}:7400/")

        desk.run(f"env -u HTTPS_PROXY TMPDIR=$HOME node {BROWSER} {page} password")
        eventually(
            lambda: any("from-the-page" in line and " 2/2 " in line for line in desk.run("microtome ls").splitlines())
        )
        assert json.loads(desk.run(f"microtome run tissue {material} --follow --json"))["result"]["fraction"] > 0

        servers[0].launcher.kill("coordinators")
        desk.run(f"microtome get {material} -o copy; cmp copy {slide}")
        assert desk.run(f"microtome --server s3.{DOMAIN}:7400 ls").count(slide.name) == 1
