"""What fails while nobody waits reaches `status`, and holds up nothing else."""

import json
import struct
import subprocess
from pathlib import Path

import pytest
from node_rack import Rack
from other_services import RETRY_AFTER_S, Hook, Mailbox
from scanner_room import slide
from servers import eventually
from test_worklist import Department

pytestmark = pytest.mark.needs("cc")

OPS = "ops@lab.example"
OWNER = "o'reader@lab.example"


class Office(Department, Rack):
    def __init__(self, folder):
        self.mail = Mailbox()
        self.slack = Hook()
        self.hook = Hook()
        alerts = f'[alerts]\ndelay = "1s"\nto = ["{OPS}"]\nslack = "{self.slack.url}/secret"\n'
        super().__init__(folder, f'{self.mail.settings}webhooks = ["{self.hook.url}/"]\n{alerts}')

    def scan(self, name, *flags):
        (self.folder / name).write_bytes(slide(name))
        return self.put(name, *flags)


@pytest.fixture
def office(tmp_path):
    with Office(tmp_path) as office:
        office.found()
        yield office


def test_a_failed_recipient_is_named_with_its_reason_until_a_test_reaches_it(office):
    assert "has not been tried" in office.evidence("recipient")
    office.slack.refusal = 404, "no_service at /secret"
    results = json.loads(office.run("cluster", "test", "--json", check=False))
    assert [result["state"] for result in results] == ["good", "failed", "good"]
    eventually(lambda: "no_service" in str(office.mail.texts(OPS)))
    office.restart_coordinator()
    eventually(lambda: "no_service at …" in office.run("status", check=False))
    assert 'job_last_failure_seconds{topic="recipient"' in office.request("/metrics").text
    office.slack.refusal = 200, {"ok": False, "error": "not_authed"}
    assert "not_authed" in office.run("cluster", "test", check=False)
    office.slack.refusal = None
    assert "It last failed at" in office.run("cluster", "test")
    eventually(lambda: "All is well" in office.run("status", check=False))


def test_an_alert_and_its_end_keep_their_order_and_the_pause(office):
    office.mail.refusal = "451 greylisted"
    office.slack.refusal = 429, "slower"
    office.kill(0)
    eventually(lambda: office.evidence("recipient").count("is delayed") == 2)
    office.mail.refusal = office.slack.refusal = None
    office.start_node(0)
    for received in [lambda: office.mail.texts(OPS), lambda: map(str, office.slack.received)]:
        eventually(lambda: ["Resolved" in text for text in received() if "Node node-0" in text] == [False, True])  # noqa: B023
    assert office.slack.times[1] - office.slack.times[0] >= RETRY_AFTER_S


def test_the_message_of_a_run_names_its_slide_and_teams_gets_a_card(office):
    material = office.scan("S26-12_A1.svs")
    workflow = f"{office.hook.url}/workflows/1/triggers/manual/paths/invoke"
    office.run("run", "tissue", material, "--notify", f"mailto:{OWNER}", "--notify", workflow)
    link = f"{office.url}/view/{material}"
    assert {"S26-12_A1.svs", link} <= set(eventually(lambda: office.mail.texts(OWNER))[0].split())
    (body,) = eventually(lambda: office.hook.received)
    assert (body["event"], body["attachments"][0]["content"]["actions"][0]["url"]) == ("run", link)


def test_a_stopped_schedule_tells_its_owner_and_catches_up(office):
    office.request("/v1/users/u-2", "PATCH", json={"email": OWNER}).raise_for_status()
    office.run("spaces", "set", "study", "--member", "user:reader=writer")
    office.run("schedules", "add", "arrival", "tissue", "--space", "study", "--token", office.tokens["reader"])
    eventually(lambda: office.evidence("schedule").startswith("good"))
    office.run("spaces", "set", "study", "--no-member", "user:reader")
    eventually(lambda: "may no longer" in str(office.mail.texts(OWNER)))
    assert "stopped" in office.run("schedules", "ls")
    material = office.scan("a.svs", "--space", "study")
    eventually(lambda: "may no longer" in office.json("schedules", "show", "tissue").get("reason", ""))
    office.run("spaces", "set", "study", "--member", "user:reader=writer")
    eventually(lambda: material in office.request("/v1/runs").text)
    eventually(lambda: "Resolved" in office.mail.texts(OWNER)[-1])
    office.request("/v1/teams/t-1/members/u-3", "PUT", json={"role": "administrator"}).raise_for_status()
    office.run("users", "rm", "reader")
    eventually(lambda: "account is deleted" in office.evidence("schedule"))
    office.run("schedules", "rm", "tissue")
    assert not office.evidence("schedule")


def test_a_schedule_has_a_time_zone_and_recovers_from_a_wrong_clock(office):
    source = Path(__file__).parents[2] / "support/clock.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", office.folder / "clock.so", source], check=True)
    office.token = office.environment["MICROTOME_TOKEN"] = office.run("cluster", "token", "--expires-in", "2y")
    office.run("spaces", "set", "study")
    due = office.json("schedules", "add", "0 9 1 1 *", "tissue", "--space", "study", "--time-zone", "Asia/Kolkata")[
        "next_at"
    ]
    assert "-01-01T03:30" in due
    office.kill(0)
    office.kill("coordinator")
    (office.folder / "offset").write_bytes(struct.pack("q", 400 * 86_400 * 10**9))
    clock = {"LD_PRELOAD": str(office.folder / "clock.so"), "MICROTOME_CLOCK": str(office.folder / "offset")}
    office.start("coordinator", "coordinators", "serve", **clock)
    office.wait_until_ready("coordinator", office.url)
    eventually(lambda: office.json("schedules", "show", "tissue")["next_at"] > due)
    office.restart_coordinator()
    eventually(lambda: office.json("schedules", "show", "tissue")["next_at"] == due)


def test_a_failed_installation_has_its_reason(office):
    (office.folder / "broken.zip").write_text("no archive")
    pipeline = office.request("/v1/pipelines", "POST", json={"package": office.put("broken.zip")}).json()["id"]
    eventually(lambda: office.evidence("installation").startswith("failed"))
    assert office.request(f"/v1/pipelines/{pipeline}").json()["reason"] in office.evidence("installation")
    office.run("pipelines", "rm", pipeline)
    assert not office.evidence("installation")
    assert "good: Checking and filing new slides works" in office.evidence("intake")


def test_cluster_check_builds_the_mail_client(tmp_path):
    office = Office(tmp_path)
    office.run("cluster", "check")
    office.environment["MICROTOME_MESSAGES_SMTP"] = "smtp://127.0.0.1:99999"
    with pytest.raises(AssertionError, match="smtp: invalid port"):
        office.run("cluster", "check")
    with office:
        assert "invalid port" in office.run("status", check=False)
        eventually(lambda: "invalid port" in str(office.slack.received))


def test_answers_say_what_was_understood(office):
    assert "to the trash 6 minutes after" in office.run("spaces", "set", "study", "--expires-in", "6min")
    assert "to the trash 6 months (186 days) after" in office.run(
        "spaces", "set", "study", "--expires-in", "6mo", "--member", "user:reader=writer"
    )
    office.request("/v1/users/u-2", "PATCH", json={"display_name": "Night Shift"}).raise_for_status()
    material = office.scan("a.svs", "--space", "study", "--path", "cohort/a.svs", "--token", office.tokens["reader"])
    for word in ["cohort", "shift"]:
        assert material in office.run("find", word)
    long_hold = office.run("materials", "hold", office.scan("held.svs"), "--until", "10y")
    assert office.run("materials", "hold", long_hold.split()[1].rstrip(":"), "--until", "2s") == long_hold
    (office.folder / "armoured").write_text("-----BEGIN AGE ENCRYPTED FILE-----\n")
    with pytest.raises(AssertionError, match="armour of"):
        office.run("cluster", "restore", "armoured", "--data-dir", "new")
    office.run("cluster", "backup", "nightly")
    office.kill(0)
    office.restore("nightly")
    office.run("nodes", "rm", "n-1", "--force")
    assert f"{material} 'a.svs': no replica" in office.run_impatiently("commands", "cluster", "review")


def test_a_schedule_whose_runs_no_node_takes_has_stopped(office):
    office.scan("a.svs", "--space", "study")
    office.kill(0)
    office.start_node(0, MICROTOME_NODE_RUNS_MAX="0")
    office.run("schedules", "add", "arrival", "tissue", "--space", "study")
    eventually(lambda: "runs_max above 0" in office.evidence("schedule"))
    eventually(lambda: "Runs that no node can take: 1" in str(office.mail.texts(OPS)))


def test_a_schedule_whose_runs_all_fail_is_a_problem(office):
    (office.folder / "a.svs").write_text("no slide")
    office.put("a.svs", "--space", "study")
    office.run("schedules", "add", "arrival", "tissue", "--space", "study")
    eventually(lambda: "batches show batch-1" in str(office.mail.texts(OPS)))
    assert office.says("status")[0] == 1
    assert "stopped" not in office.run("schedules", "ls")
