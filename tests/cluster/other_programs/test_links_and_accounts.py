"""Links, teams and the audit log do what their commands say."""

import struct
import subprocess
from pathlib import Path

import boto3
import pytest
import requests
from servers import Cluster, eventually
from test_intake import svs
from test_worklist import Department


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Department(tmp_path_factory.mktemp("lab")) as cluster:
        (cluster.folder / "Doe.svs").write_bytes(svs())
        yield cluster.found()


def add_space(lab, name, **settings):
    lab.request(f"/v1/spaces/{name}", "PUT", json=settings).raise_for_status()


def test_a_link_keeps_the_policy_with_which_it_was_made(lab):
    """It listed real names once the space's policy was lifted."""
    add_space(lab, "study", hide="identifiers")
    lab.put("Doe.svs", "--space", "study")
    link = lab.json("shares", "add", "study", "--hide=nothing")["url"]
    lab.run("spaces", "set", "study", "--hide", "nothing")
    assert "Doe" not in requests.get(link).text
    assert "slide-" in requests.get(link).text
    assert "Doe" in requests.get(lab.json("shares", "add", "study", "--hide=nothing")["url"]).text


def test_a_new_space_does_not_inherit_the_link_of_a_removed_one(lab):
    earlier = {name: lab.put("Doe.svs", "--space", name) for name in ["removed", "kept"]}
    links = {name: lab.json("shares", "add", name, "--hide=nothing")["url"] for name in earlier}
    lab.run("rm", earlier["removed"])
    lab.run("spaces", "rm", "removed", "--yes")
    for name in earlier:
        lab.run("spaces", "set", name)
        lab.put("Doe.svs", "--space", name)
    assert not requests.get(links["removed"]).ok
    assert "Doe" in requests.get(links["kept"]).text


def test_a_stopped_link_is_listed_with_the_policy_of_its_space(lab):
    """It seemed to hide nothing."""
    add_space(lab, "course", members={"team:t-1": "manager"})
    lab.put("Doe.svs", "--space", "course")
    lab.run("shares", "add", "course", "--hide=nothing", "--label", "stopped", "--token", lab.tokens["senior"])
    lab.run("spaces", "set", "course", "--hide", "label", "--no-member", "team:lab")
    assert [it["hide"] for it in lab.json("shares", "ls") if it.get("label") == "stopped"] == ["label"]


def test_a_consultation_serves_no_report(lab):
    """The guest could fetch files that the page left out."""
    (lab.folder / "report.txt").write_text("benign")
    for name in ["report.txt", "Doe.svs"]:
        lab.put(name, "--case", "S26-12")
    link = lab.run("cases", "consult", "S26-12", "--downloads", "--hide", "nothing").split("#")[1]
    key = requests.post(f"{lab.url}/v1/consultation/unlock", json={"link": link}).json()["key"]
    files = f"{lab.url}/t/{key}/files/"
    assert requests.get(files + "Doe.svs").ok
    assert requests.get(files + "report.txt").status_code == 404
    assert "report" not in requests.get(files).text


def test_a_new_administrator_is_audited_as_one(lab):
    """With a display name, the entry lacked the rank."""
    user = {"name": "chief", "password": "a long password", "administrator": True, "display_name": "The chief"}
    lab.request("/v1/users", "POST", json=user).raise_for_status()
    assert lab.json("cluster", "audit", "--action", "create_user")[0]["detail"] == "chief, administrator"
    lab.run("cluster", "audit", "verify")


def test_the_audit_log_knows_every_spelling_of_a_number(lab):
    """Other separators found nothing."""
    lab.run("cases", "add", "lab", "S26.1202")
    lab.run("materials", "mv", lab.put("s.tif"), "--case", "S26.1202")
    entries = lab.json("cluster", "audit", "--case", "S26.1202")
    assert "create_material" in [it["act"] for it in entries]
    assert lab.json("cluster", "audit", "--case", "s26_1202") == entries
    assert "knows no case" in lab.says("cluster", "audit", "--case", "s26_120")[1]


def test_adding_a_member_again_keeps_the_role(lab):
    """It demoted an administrator."""

    def role_after(*flags):
        members = lab.json("teams", "add-member", "lab", "Senior", *flags)["members"]
        return next(it["role"] for it in members if it["name"] == "senior")

    assert role_after("--role", "administrator") == "administrator"
    assert role_after() == "administrator"
    assert role_after("--role", "member") == "member"


def test_a_cleared_rule_is_off_for_administrators(lab):
    """That setting stayed on."""
    example = ["--example", "S26-01234.svs", "--accession", "S26-01234"]
    lab.run("cases", "intake", "lab", *example, "--from-administrators", "true")
    lab.run("cases", "intake", "lab", "--clear")
    assert not lab.json("cases", "intake", "lab")["rule"].get("from_administrators")


def test_a_key_pair_keeps_its_account_in_use(tmp_path):
    """A scanner that used only S3 could be removed with its files."""
    source = Path(__file__).parents[2] / "support/clock.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "clock.so", source], check=True)
    offset = tmp_path / "offset"
    offset.write_bytes(struct.pack("q", -2 * 3600 * 10**9))
    with Cluster(tmp_path, LD_PRELOAD=str(tmp_path / "clock.so"), MICROTOME_CLOCK=str(offset)) as cluster:

        def last_activity():
            return next(it.get("last_active_at") for it in cluster.json("users", "ls") if it["name"] == "scanner")

        cluster.run("users", "add", "scanner", "--service")
        key = cluster.json("shares", "add-key", "--token", cluster.run("users", "token", "scanner", "--label", "S3"))
        before = eventually(last_activity)
        with offset.open("r+b") as file:
            file.write(bytes(8))
        pair = {"aws_access_key_id": key["id"], "aws_secret_access_key": key["secret_key"]}
        boto3.client("s3", endpoint_url=cluster.url, region_name="us-east-1", **pair).list_buckets()
        eventually(lambda: last_activity() > before)


@pytest.mark.parametrize(("manager", "named"), [("senior", "Reader"), ("reader", "outsider")])
def test_a_manager_names_a_user(lab, manager, named):
    """Only administrators of the cluster could."""
    space = f"of-{manager}"
    add_space(lab, space, members={"team:t-1": "manager"})
    lab.run("spaces", "set", space, "--member", f"user:{named}=writer", "--token", lab.tokens[manager])
    assert named.lower() in lab.run("spaces", "show", space)
