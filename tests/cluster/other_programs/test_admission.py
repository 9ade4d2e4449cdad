"""Nodes without the secret, as their operator meets them."""

import os
import time

import pytest
import requests
from node_rack import Rack
from servers import eventually

SECRET = "MICROTOME_AUTH_SECRET"
PREVIOUS = "MICROTOME_AUTH_PREVIOUS_SECRET"


@pytest.fixture
def rack(tmp_path):
    (tmp_path / "cold").mkdir()
    with Rack(tmp_path, f'[archives.cold]\nlocation = "{tmp_path}/cold"\n') as cluster:
        yield cluster


def download(rack, node, material, token):
    url = f"{rack.node_url(node)}/v1/materials/{material['id']}/file".replace("http:", "https:")
    (rack.folder / "ca.pem").write_text(rack.run("cluster", "ca"))
    return requests.get(url, headers={"Authorization": f"Bearer {token}"}, verify=rack.folder / "ca.pem")


def test_keys_are_listed_audited_and_ended(rack):
    created = rack.json("nodes", "keys", "add", "--reusable", "--label", "autoscaler")
    assert rack.request("/v1/nodes", token=created["key"]).status_code == 401
    (rack.folder / "ca.pem").write_text(rack.run("cluster", "ca"))

    def join(token):
        url = rack.url.replace("http:", "https:") + "/internal/v1/join"
        return requests.post(url, json={"token": token, "wants": "secret"}, verify=rack.folder / "ca.pem")

    assert join(created["key"]).status_code == 401
    assert rack.request("/v1/admission-keys", "POST", json={"admits": "servers"}).status_code == 403
    for text in [created["key"], f"\ufeff{created['key']}\r\n", rack.run("cluster", "token", "--admits-nodes")]:
        rack.wait_for(rack.add_node(text))
    join_token = rack.json("cluster", "setup", "--invite")["join"].split("/")[1]
    assert join(join_token).ok
    listed = rack.json("nodes", "keys", "ls")
    assert sorted(key.get("label", "") for key in listed) == ["", "autoscaler", "cluster setup"]
    assert f"nodes keys rm {created['id']}" in rack.run("nodes", "rm", "n-2")
    for key in listed:
        rack.run("nodes", "keys", "rm", key["id"])
    assert join(join_token).status_code == 401
    late = rack.add_node(created["key"])
    rack.wait_for_log(late, "an administrator has ended")
    rack.give_key(late, created["key"][:-3])
    rack.wait_for_log(late, "incomplete or mistyped")
    entries = rack.request("/v1/audit").json()["items"]
    admitted = {entry["object"]: entry["detail"] for entry in entries if entry["act"] == "admit_node"}
    assert sorted(admitted) == ["n-1", "n-2", "n-3", "n-4"]
    assert admitted["n-3"] == f"with {created['id']}"
    assert "give_secret" in [entry["act"] for entry in entries]


def test_viewing_goes_on_without_a_coordinator(rack):
    material = rack.store(0, "a.bin")
    empty = rack.add_node()
    rack.wait_for(empty)
    revoked = rack.run("cluster", "token", "--name", "revoked")
    assert download(rack, 0, material, revoked).ok
    rack.run("cluster", "token", "revoke", revoked)
    eventually(lambda: download(rack, 0, material, revoked).status_code == 403)
    assert download(rack, empty, material, rack.token).content == (rack.folder / "a.bin").read_bytes()
    viewer = rack.request(f"/v1/materials/{material['id']}/tokens", "POST", json={}).json()["token"]
    rack.kill("coordinator")
    assert download(rack, 0, material, rack.token).ok
    rack.kill(0)
    rack.start_node(0)
    assert [download(rack, 0, material, token).status_code for token in [viewer, rack.token, ""]] == [200, 503, 401]


def test_the_secret_is_taken_from_a_node_and_changed(rack):
    old = rack.environment[SECRET]
    old_token = rack.token
    material = rack.store(0, "a.bin")
    absent = rack.add_node()
    holder = rack.add_node("none", **{SECRET: old})
    for node in [absent, holder]:
        rack.wait_for(node)
        rack.kill(node)
    assert rack.evidence("node_secrets").startswith("not_set_up: Nodes that still hold the cluster's secret: node-2")
    rack.launch(holder)
    rack.wait_for(holder)
    assert "have had" in rack.evidence("node_secrets")
    assert "the secret must be changed" in rack.run("nodes", "rm", "node-2", "--dry-run")

    rack.run("nodes", "keys", "add", "--reusable")
    new = os.urandom(20).hex()
    for step in [{SECRET: old, PREVIOUS: new}, {SECRET: new, PREVIOUS: old}, {SECRET: new}]:
        digest = rack.identity(0)["credential"]["issued"]["keys_digest"]
        rack.environment.pop(PREVIOUS, None)
        rack.environment |= step
        rack.restart_coordinator()
        rack.renew_token()
        eventually(lambda digest=digest: digest not in str([rack.identity(0), rack.identity(holder)]))
        assert download(rack, 0, material, rack.token).ok
        assert download(rack, 0, material, old_token).ok == (PREVIOUS in step)
    assert rack.evidence("node_secrets").startswith("good")
    assert rack.json("nodes", "keys", "ls") == []
    assert "secret" not in rack.run("nodes", "rm", "node-2", "--dry-run")
    rack.launch(absent)
    rack.wait_for(absent, "refused")
    rack.give_key(absent)
    rack.wait_for(absent)
    assert rack.json("nodes", "keys", "ls") == []


def test_a_key_that_a_node_did_not_need_is_spent_or_named(rack):
    holder = rack.add_node(**{SECRET: rack.environment[SECRET]})
    rack.wait_for(holder)
    assert rack.json("nodes", "keys", "ls") == []
    reusable = rack.json("nodes", "keys", "add", "--reusable")
    rack.give_key(0, reusable["key"])
    for _ in range(2):
        rack.kill(0)
        rack.start_node(0)
        rack.wait_for(0)
    assert rack.request("/v1/audit").text.count(f"with {reusable['id']}") == 1
    assert f"nodes keys rm {reusable['id']}" in rack.run("nodes", "rm", "node-0")


@pytest.mark.parametrize("has_backup", [True, False])
def test_nodes_that_a_restored_state_lacks_come_back_with_their_files(rack, has_backup):
    held = rack.store(0, "held.bin")
    rack.run("cluster", "backup", "state.backup")
    late = rack.add_node(**{SECRET: rack.environment[SECRET]})
    rack.wait_for(late)
    rack.kill(late)
    rack.launch(late)
    rack.wait_for(late)
    newer = rack.store(late, "newer.bin")
    rack.run("materials", "hold", held["id"], "--legal", "Claim 17")
    rack.wait_until_idle()
    # The keys in their files must be from an earlier second than the restore.
    time.sleep(1)
    rack.restore(*(["state.backup"] if has_backup else ["--cluster", rack.identity(0)["cluster"]]))
    if has_backup:
        eventually(lambda: rack.show(held["id"]).get("legal_hold"))
    for node in [late] if has_backup else [late, 0]:
        rack.wait_for(node, "refused")
        rack.renew_token()
        rack.give_key(node)
        rack.wait_for(node)

    def is_recovered(material):
        rack.renew_token()
        rack.run("cluster", "recover", check=False)
        return (
            rack.request(f"/v1/materials/{material['id']}/file").content
            == (rack.folder / material["name"]).read_bytes()
        )

    eventually(lambda: is_recovered(held) and is_recovered(newer))
    assert rack.show(held["id"])["legal_hold"] == "Claim 17"
    assert "the secret must be changed" in rack.run("nodes", "rm", "node-1", "--dry-run", "--force")


@pytest.mark.parametrize("place", ["0", "cold"])
def test_a_hold_that_an_earlier_secret_has_signed_waits_for_the_recovery(rack, place):
    held = rack.store(0, "held.bin")["id"]
    if place == "cold":
        rack.run("materials", "archive", held)
        eventually(lambda: not rack.show(held)["replicas"])
    rack.run("cluster", "backup", "state.backup")
    rack.run("materials", "hold", held, "--legal", "Claim 17")
    eventually(lambda: any("Claim 17" in file.read_text() for file in (rack.folder / place).rglob("*.json")))
    rack.environment[SECRET] = os.urandom(20).hex()
    rack.restore("state.backup")
    rack.give_key(0)
    eventually(lambda: held in rack.evidence("descriptions"))
    rack.restart_coordinator()
    eventually(lambda: held in rack.evidence("descriptions"))
    assert rack.request(f"/v1/materials/{held}", "DELETE").json()["code"] == "on_hold"
    rack.run("cluster", "recover")
    assert rack.show(held)["legal_hold"] == "Claim 17"
    assert rack.evidence("descriptions") == ""
    eventually(lambda: not any(section["blocks"] for section in rack.json("cluster", "review")["sections"]))


def test_folders_remember_that_they_were_protected(rack):
    url = f"{rack.node_url(0)}/v1/materials/{rack.store(0, 'a.bin')['id']}/file"
    rack.run("cluster", "backup", "state.backup")
    rack.run("cluster", "restore", "state.backup", "--data-dir", "restored")
    rack.kill(0)
    rack.kill("coordinator")
    del rack.environment[SECRET]
    for name in ["restored", "coordinator"]:
        rack.start(name, "coordinators", "serve")
        assert rack.processes[name].wait(60) != 0
        rack.wait_for_log(name, "--without-authentication")
    rack.node_environment = lambda _: rack.environment
    rack.start_node(0)
    assert requests.get(url).status_code == 401
    rack.kill(0)
    rack.restart_coordinator("--without-authentication")
    rack.launch(0, "--without-authentication")
    rack.wait_for(0)
    assert requests.get(url).ok
    assert rack.evidence("authentication").startswith("failed")


def test_setup_takes_the_secret_from_a_machine_that_is_only_a_node(rack):
    secret = rack.folder / "etc/secrets/cluster"
    secret.parent.mkdir(parents=True)
    secret.write_text(rack.environment.pop(SECRET))
    config = rack.folder / "etc/cluster.toml"
    config.write_text(
        f'[auth]\nsecret_file = "{secret}"\n[node]\ncoordinators = ["{rack.url}"]\ndata_dir = "{rack.folder}/1"\n'
    )
    rack.node_environment = lambda _: rack.environment | {"MICROTOME_CONFIG": str(config)}
    node = rack.add_node()
    rack.wait_for(node)
    rack.kill(node)
    rack.environment["MICROTOME_NODE_LISTEN"] = rack.node_url(node).removeprefix("http://")
    assert rack.json("cluster", "setup", "--take-secret", "--config", config)["changed"]
    assert not secret.exists()
    rack.launch(node)
    rack.wait_for(node)
    assert not rack.json("cluster", "setup", "--take-secret", "--config", config)["changed"]
    assert "have had" in rack.evidence("node_secrets")
