"""Tokens give no more than their holder may pass on, access that was ended stays ended, and a class gets in."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from servers import Cluster, eventually
from test_worklist import PASSWORD, Department

CLASS_SIZE = 200


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Department(tmp_path_factory.mktemp("lab")) as cluster:
        cluster.found()
        (cluster.folder / "password").write_text(PASSWORD)
        cluster.run("spaces", "set", "study")
        cluster.slide = cluster.put("s.tif", "--space", "study")
        yield cluster


def log_in(cluster, name, password=PASSWORD):
    return requests.post(f"{cluster.url}/v1/login", json={"name": name, "password": password})


def join(lab, name, role, *flags):
    lab.run("users", "add", name, *(flags or ["--password-file", "password"]))
    lab.run("spaces", "set", "study", "--member", f"user:{name}={role}")
    if "--service" in flags:
        lab.tokens[name] = lab.run("users", "token", name, "--label", "backend")
    else:
        lab.tokens[name] = log_in(lab, name).json()["access_token"]


def new_token(lab, maker, **body):
    return lab.request(f"/v1/materials/{lab.slide}/tokens", "POST", lab.tokens[maker], json=body or None)


def gives(lab, token):
    """What the coordinator and the node both give with this token in the address."""
    paths = {"tiles": f"/tiles/{lab.slide}/0/0_0.jpg", "file": f"/v1/materials/{lab.slide}/file"}
    answers = [
        {part for part, path in paths.items() if requests.get(server + path, params={"token": token}).ok}
        for server in [lab.url, f"http://127.0.0.1:{lab.ports[0][0]}"]
    ]
    return answers[0] if answers[0] == answers[1] else answers


def test_only_a_service_or_whoever_may_share_gets_a_token_for_somebody_else(lab):
    """A mere reader's token gave a guest the original, also after the logout."""
    join(lab, "student", "reader")
    join(lab, "teacher", "manager")
    join(lab, "backend", "reader", "--service")
    assert new_token(lab, "student", user="guest").status_code == 403
    assert new_token(lab, "outsider", scope=["original"]).status_code == 403
    rows = [
        ("student", {}, ["pixels", "label"], {"tiles"}),
        ("student", {"scope": ["original"]}, ["original"], {"file"}),
        ("teacher", {"scope": ["pixels", "label"]}, ["pixels", "label"], {"tiles"}),
        ("teacher", {"scope": ["original"], "user": "guest"}, ["original"], {"file"}),
        ("teacher", {}, ["pixels", "label", "original"], {"tiles", "file"}),
        ("backend", {}, ["pixels", "label", "original"], {"tiles", "file"}),
    ]
    made = [new_token(lab, user, **body).json() for user, body, _, _ in rows]
    assert [(it["scope"], gives(lab, it["token"])) for it in made] == [row[2:] for row in rows]
    for user in ["student", "teacher"]:
        lab.by(user, "POST logout").raise_for_status()
    after = [set(), set(), set(), {"file"}, {"tiles", "file"}, {"tiles", "file"}]
    eventually(lambda: [gives(lab, it["token"]) for it in made] == after)


@pytest.mark.parametrize("changes", [["--disabled=true", "--disabled=false"], ["--password-file=password"]])
def test_what_a_thief_has_made_does_not_return(lab, changes):
    """Links, key pairs and tokens worked again with the account."""
    name = f"robbed{len(changes)}"
    join(lab, name, "manager")
    link = lab.json("shares", "add", "study", "--hide", "nothing", "--token", lab.tokens[name])["url"]
    key = lab.json("shares", "add-key", "study", "--token", lab.tokens[name])["id"]
    token = new_token(lab, name).json()["token"]
    assert requests.get(link).ok and gives(lab, token)
    for change in changes:
        lab.run("users", "set", name, change)
    lab.tokens[name] = log_in(lab, name).json()["access_token"]
    fresh = new_token(lab, name).json()["token"]
    eventually(lambda: gives(lab, fresh) == {"tiles", "file"})
    eventually(lambda: gives(lab, token) == set())
    assert not requests.get(link).ok
    assert key not in lab.run("account", "grants")


def test_the_command_lists_what_a_disabled_administrator_has_made(lab):
    """It listed only what had stopped."""
    for name in ["deputy", "leaver"]:
        join(lab, name, "reader", "--administrator", "--password-file", "password")
    lab.run("users", "add", "foreign", "--service")
    by = ["--token", lab.tokens["leaver"]]
    lab.run("users", "add", "robot", "--service", "--administrator", *by)
    lab.run("users", "token", "robot", "--label", "nightly, all", *by)
    lab.run("users", "add", "friend", "--password-file", "password", *by)
    key = lab.request("/v1/admission-keys", "POST", lab.tokens["leaver"], json={"admits": "nodes"}).json()["id"]
    lab.run("spaces", "set", "opened", "--visibility", "anonymous", *by)
    lab.run("users", "set", "deputy", "--email", "leaver@home.example", *by)
    printed = lab.says("users", "set", "leaver", "--disabled", "true")[1]
    assert "that stays: account deputy, space opened." in printed
    for made in ["administrator's service account robot", "token 'nightly, all' of robot", f"admission key {key}"]:
        assert f"has made the {made}" in printed
    assert "which still work: friend\n" in printed
    assert "foreign" not in printed and "does not say" not in printed
    for command in re.findall("'microtome (.*)' ends it", printed):
        lab.run(*command.split())
    assert "ends it" not in lab.says("users", "set", "leaver", "--disabled", "true")[1]


def test_a_class_behind_one_address_registers_and_logs_in(tmp_path):
    """50 could register, waiting logins counted as wrong, and `status` did not name the block."""
    with Cluster(tmp_path, '[accounts]\nregistration = "invitation"\n', nodes=0) as cluster:

        def register(name, token):
            return requests.post(
                f"{cluster.url}/v1/register", json={"name": name, "password": PASSWORD, "token": token}
            )

        def at_once(action, *arguments):
            with ThreadPoolExecutor(CLASS_SIZE) as pool:
                return sorted(response.status_code for response in pool.map(action, *arguments))

        names = [f"student{number}" for number in range(CLASS_SIZE)]
        invitations = [cluster.request("/v1/invitations", "POST", json={}).json()["token"] for _ in names]
        assert at_once(register, names, invitations) == [201] * CLASS_SIZE
        assert at_once(lambda name: log_in(cluster, name), names) == [200] * CLASS_SIZE

        # Guesses gain nothing from being sent at once.
        assert at_once(lambda guess: log_in(cluster, names[0], guess), names[:20]) == [401] * 10 + [429] * 10
        assert "127.0.0.1 is blocked" not in cluster.says("status")[1]
        assert at_once(register, names[:90], invitations) == [404] * 90
        assert log_in(cluster, names[1]).status_code == 429
        eventually(lambda: re.search("127.0.0.1 is blocked.*shared_addresses", cluster.says("status")[1], re.DOTALL))

        cluster.kill("coordinator")
        cluster.start("coordinator", "coordinators", "serve", MICROTOME_ACCOUNTS_SHARED_ADDRESSES="127.0.0.0/8")
        cluster.wait_until_ready("coordinator", cluster.url)
        assert at_once(register, names, invitations) == [404] * CLASS_SIZE
        assert log_in(cluster, names[1]).ok


def test_the_first_passwords_file_goes_with_that_password(lab):
    """`serve` went on naming it."""
    file = lab.folder / "coordinator/first-password"
    assert log_in(lab, "admin", file.read_text().strip()).ok
    lab.run("users", "set", "admin", "--password-file", "password")
    eventually(lambda: not file.exists())
