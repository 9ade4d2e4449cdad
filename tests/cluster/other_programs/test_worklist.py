"""Assignments, notes and case numbers, through the API and the command line."""

import numpy as np
import pytest
import requests
import tifffile
from servers import Cluster

PASSWORD = "a long password"


class Department(Cluster):
    """The users "reader" and "senior" are in its team, and "outsider" is not."""

    def found(self):
        self.tokens = {}
        for name in ["reader", "senior", "outsider"]:
            self.request("/v1/users", "POST", json={"name": name, "password": PASSWORD, "display_name": f"The {name}"}).raise_for_status()
            self.tokens[name] = requests.post(f"{self.url}/v1/login", json={"name": name, "password": PASSWORD}).json()["access_token"]
        self.by("reader", "POST teams", name="lab").raise_for_status()
        self.request("/v1/teams/t-1/members/senior", "PUT", json={"role": "member"}).raise_for_status()
        tifffile.imwrite(self.folder / "s.tif", np.zeros((256, 256, 3), np.uint8), tile=(128, 128))
        self.run("cases", "add", "lab", "S26-12")
        return self

    def by(self, user, request, **body):
        method, path = request.split()
        return self.request(f"/v1/{path}", method, self.tokens[user], json=body or None)

    def numbers(self, *flags):
        return [it["case"]["name"] for it in self.json("cases", "find", *flags)["items"]]

    def notices(self, user):
        return [it["note"]["text"] for it in self.by(user, "GET me/notices").json()]


@pytest.fixture
def lab(tmp_path):
    with Department(tmp_path) as cluster:
        yield cluster.found()


def test_only_those_who_write_in_a_space_learn_of_each_other(lab):
    ids = {user["name"]: user["id"] for user in lab.request("/v1/users").json()["items"]}

    def people(role, user):
        members = {"team:t-1": "writer", f"user:{ids['outsider']}": role}
        lab.request("/v1/spaces/study", "PUT", json={"members": members}).raise_for_status()
        return {it["name"] for it in lab.by(user, "GET me/colleagues?space=study").json()}

    for role in "reader", "dropper":
        assert (people(role, "senior"), people(role, "outsider")) == ({"reader", "senior"}, set())
    assert people("manager", "senior") == {"reader", "senior", "outsider"}
    assert set(lab.by("outsider", "GET spaces/study").json()["member_names"].values()) == {"lab", "The outsider"}
    assert "member_names" not in lab.by("senior", "GET spaces/study").json()


def test_cases_are_assigned_ordered_closed_and_reopened(lab):
    for name in ["S26-120", "S26-2"]:
        lab.run("cases", "add", "lab", name)
    lab.run("cases", "assign", "S26-2", "Senior", "--priority", "URGENT")
    assert lab.numbers("--sort", "priority") == ["S26-2", "S26-12", "S26-120"]
    assert lab.numbers("--assignee", "senior") == lab.numbers("--priority", "urgent") == ["S26-2"]
    shown = " ".join(lab.run("cases", "show", "S26-2").split())
    assert "team lab (t-1)" in shown and "state open assignee senior priority urgent" in shown
    assert "add them to its team" in lab.by("reader", "PATCH cases/case-1/assignment", assignee="outsider").text
    lab.run("cases", "assign", "S26-2", "--nobody")
    assert lab.numbers("--assignee", "senior") == []

    lab.run("cases", "mark", "S26-12", "--state", "closed")
    assert "S26-12" not in lab.numbers("--unread")
    (lab.folder / "report.txt").write_text("benign")
    lab.put("report.txt", "--case", "case-1")
    assert lab.numbers("--state", "closed") == ["S26-12"]
    lab.put("s.tif", "--case", "case-1")
    assert "S26-12" in lab.numbers("--state", "open", "--unread")
    assert sum(hour["uploads"] for hour in lab.request("/v1/cluster/trends").json()["activity"]) == 2


def test_the_cases_of_a_removed_user_are_unassigned(lab):
    """They showed no assignee, but the filter for unassigned cases missed them."""

    def totals():
        return [lab.request(f"/v1/search/cases?assigned={it}").json()["total"] for it in ["true", "false"]]

    lab.run("cases", "assign", "S26-12", "senior")
    assert totals() == [1, 0]
    lab.run("users", "rm", "senior")
    assert totals() == [0, 1]


def test_a_number_is_used_once_in_a_team_and_copies_stay_apart(lab, tmp_path_factory):
    for name in ["S26-12", "s26_12", "S26\u201312"]:
        assert "has a case S26-12 already" in lab.by("reader", "POST cases", team="t-1", name=name).text
    lab.run("cases", "add", "lab", "S26-13")
    assert lab.by("reader", "PATCH cases/case-2", name="S26 12").status_code == 409
    lab.run("cases", "rm", "case-1")
    lab.run("cases", "set", "case-2", "--name", "S26-12")
    lab.put("s.tif", "--case", "case-2")
    lab.run("cases", "mark", "case-2", "--state", "closed")
    with Department(tmp_path_factory.mktemp("annex")) as annex:
        annex.found()
        lab.run("cluster", "replicate", "--team", "t-1", "--to-team", "t-1", "--to", annex.url, "--to-token", annex.token)
        annex.wait_until_idle()
        assert annex.numbers("--state", "closed") == ["S26-12 (case-2)"]


def test_notes_are_signed_and_stay_within_the_team(lab):
    assert lab.json("cases", "notes", "S26-12", "--add", "Recut ordered", "--to", "reader")[0]["to"]["name"] == "reader"
    slide = lab.put("s.tif", "--case", "case-1")
    notes = f"materials/{slide}/notes"
    assert lab.by("reader", f"POST {notes}", text="Invasive?", to="senior").ok
    assert lab.notices("senior") == ["Invasive?"]
    lab.run("materials", "trash", slide)
    assert lab.notices("senior") == []
    assert slide in lab.run("find", "--trashed")
    assert "restored 1 file" in lab.run("materials", "untrash", slide)
    for _ in range(2):
        requests.post(f"{lab.url}/v1/{notes}", json={"text": "No"}, headers={"Authorization": f"Bearer {lab.tokens['senior']}", "Idempotency-Key": "once"})
    question, answer = lab.by("reader", f"GET {notes}").json()
    assert (question["signature"], answer["signature"], lab.notices("senior")) == ("The reader", "The senior", [])
    assert lab.by("senior", f"DELETE {notes}/{question['number']}").status_code == 403
    assert lab.by("reader", f"DELETE {notes}/{question['number']}").ok
    for text in [" ", "x" * 5000]:
        assert lab.by("reader", f"POST {notes}", text=text).status_code == 400

    lab.tokens["link"] = lab.by("reader", f"POST materials/{slide}/tokens", expires_in_s=60).json()["token"]
    for user in ["outsider", "link"]:
        assert {lab.by(user, f"GET {path}").status_code for path in [notes, "cases/case-1/notes", "materials/case-1/notes"]} <= {403, 404}
    assert lab.by("outsider", "GET me/colleagues").json() == []
    lab.by("reader", f"POST {notes}", text="Sure?", to="senior").raise_for_status()
    lab.by("reader", "DELETE teams/t-1/members/senior").raise_for_status()
    assert lab.notices("senior") == []
    audit = lab.run("cluster", "audit")
    assert "add_note" in audit and "Invasive" not in audit
