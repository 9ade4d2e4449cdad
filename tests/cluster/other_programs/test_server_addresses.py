"""What administrators do and see when installed servers get other addresses, or cannot be called."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from hosts import network
from servers import eventually

pytestmark = [pytest.mark.needs("/usr/sbin/nft"), pytest.mark.skipif(os.geteuid() != 0, reason="root")]

WALL = "add table ip wall; add chain ip wall in { type filter hook input priority 0; }"


def close(host, match):
    host.run(f"nft '{WALL}; add rule ip wall in iifname eth0 {match} drop'")


def log_in(host, first, flags=""):
    (host.home / "password").write_text(Path(first["password_file"]).read_text())
    host.run(f"microtome login admin --password-file password {flags}")


def replace_address(host, old, new):
    file = host.home / "cluster.toml"
    file.write_text(file.read_text().replace(f"//{old}:", f"//{new}:"))


def renumber(host, old, new):
    host.run(f"ip address flush dev eth0; ip address add {new}/24 dev eth0")
    replace_address(host, old, new)


def troubles(host, addresses):
    done = host.attempt("microtome status --json")
    if not done.stdout:
        return [done.stderr]
    status = json.loads(done.stdout)
    found = [it["summary"] for it in status["evidence"] if it["state"] not in ("good", "not_set_up")]
    urls = {one["url"].split("//")[1] for one in status["cluster"]["coordinators"]}
    found.extend(urls ^ {f"{address}:7400" for address in addresses})
    return found or (None if status["all_is_well"] else status["alerts"]["items"] or status)


def test_one_coordinator_and_then_all_get_new_addresses(tmp_path):
    with network(tmp_path, "s1", "s2", "s3") as servers:
        addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3"]
        first = servers[0].install(f"--first --address {addresses[0]}")
        for server, address in zip(servers[1:], addresses[1:], strict=True):
            server.install(f"--join {first['join']} --address {address}")
        log_in(servers[0], first)
        material = servers[0].run("microtome put hosts --wait").split()[0]

        # The others' configurations keep its old address, also over their restart.
        servers[0].stop()
        renumber(servers[0], addresses[0], "192.0.2.11")
        addresses[0] = "192.0.2.11"
        servers[0].serve()
        eventually(lambda: not troubles(servers[0], addresses))
        for server in servers:
            server.stop()
        for server in servers:
            server.serve()
        eventually(lambda: not troubles(servers[0], addresses))

        for server in servers:
            server.stop()
        moved = ["192.0.2.21", "192.0.2.22", "192.0.2.23"]
        for server, old, new in zip(servers, addresses, moved, strict=True):
            renumber(server, old, new)
        servers[0].serve()
        eventually(lambda: "cannot call 192.0.2.2:7400: no answer" in servers[0].attempt("microtome status").stderr)
        for server in servers[1:]:
            for old, new in zip(["192.0.2.1", *addresses[1:]], moved, strict=True):
                replace_address(server, old, new)
            server.serve()
        eventually(lambda: not troubles(servers[0], moved))
        servers[0].run(f"microtome get {material} -o copy; cmp copy hosts; microtome put password --wait")


def test_setup_and_status_name_closed_ports_and_a_node_finds_the_present_coordinator(tmp_path):
    with network(tmp_path, "s1", "s2", "s3") as (s1, s2, s3):
        first = s1.install("--first")
        close(s2, "tcp dport { 7400, 7500 }")
        with pytest.raises(AssertionError, match="coordinator 1 on s1 cannot call s2:7400: no answer"):
            s2.install(f"--join {first['join']}")
        s2.run("nft flush ruleset")
        second = json.loads(s2.run("microtome cluster setup --json --config cluster.toml"))

        close(s3, "tcp dport 7500")
        s3.run(
            f"microtome cluster setup --config cluster.toml --data-dir data --join {first['join']} --coordinator false"
        )
        s3.serve(["nodes"])
        setup = s3.start("exec microtome cluster setup --config cluster.toml", stderr=subprocess.PIPE)
        assert any("cannot call s3:7500: no answer" in line for line in setup.stderr)
        s3.run("nft flush ruleset")
        setup.communicate()
        assert setup.returncode == 0

        # The workstation is s3, whose commands name no server.
        s3.environment["MICROTOME_CONFIG"] = str(s3.home / "cluster.toml")
        log_in(s3, first)
        close(s1, "ip saddr 192.0.2.3 tcp dport 7500")
        assert "s1 (n-1) at s1:7500: no answer" in s3.attempt("microtome status").stdout

        s3.run("microtome coordinators rm 1")
        s1.stop()
        eventually(lambda: json.loads(s3.run("microtome cluster setup --json"))["url"] == second["url"])
        log_in(s3, first)


def test_uploads_go_on_when_the_firewalls_forget_all_open_connections(tmp_path):
    with network(tmp_path, "s1", "s2", "s3") as servers:
        first = servers[0].install("--first")
        for server in servers[1:]:
            server.install(f"--join {first['join']}")
        follower = servers[1]
        log_in(follower, first)
        # Calls at the same time leave many idle connections.
        follower.run("for n in $(seq 12); do echo $n > $n; microtome put $n & done; wait")
        for server in servers:
            lines = server.run("ss -Htn state established '( sport = :7400 or sport = :7500 )'").splitlines()
            callers = ", ".join(line.split()[-1].replace(":", " . ") for line in lines)
            close(server, f"ip saddr . tcp sport {{ {callers} }}")
        follower.run("microtome put hosts --wait")
