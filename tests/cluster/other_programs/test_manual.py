"""The tutorial and the page on people, word for word."""

import json
import re
from urllib.request import urlopen

import requests
from manual_pages import blocks, run, shell
from servers import Cluster, eventually, free_port


def test_the_tutorial(tmp_path):
    start, *steps = blocks("reference/tutorial.md")
    ports = [free_port() for _ in range(6)]
    (tmp_path / "demo").mkdir()
    (tmp_path / "demo/ports.json").write_text(json.dumps({"version": 1, "coordinators": ports[:3], "nodes": ports[3:6]}))
    environment = {"HOME": str(tmp_path), "MICROTOME_SERVER": f"http://127.0.0.1:{ports[0]}"}
    with shell(f"exec {start}", tmp_path, environment) as demo:
        try:
            assert any("Ctrl-C" in line for line in demo.stdout)
            version = run("microtome --version", tmp_path, environment)
            for port in ports[0], ports[3]:
                assert "{version} ({commit})".format_map(json.load(urlopen(f"http://127.0.0.1:{port}/v1"))) in version
            assert b'href="manual/reference/access.md"' in urlopen(f"http://127.0.0.1:{ports[0]}/docs/SECURITY.md").read()
            printed = run("".join(steps), tmp_path, environment)
            assert int(re.search(r"^ *nuclei +(\d+)", printed, re.M)[1]) > 200 and "the same file" in printed, printed
            assert re.search(r"^ *case +case-", printed, re.M), printed
            eventually(lambda: re.search("node-.*down", run("microtome nodes ls", tmp_path, environment)))
        finally:
            demo.terminate()
            demo.communicate()


def test_people(tmp_path):
    with Cluster(tmp_path) as cluster:
        run("".join(blocks("reference/people.md")), tmp_path, cluster.environment)
        assert re.search("resident.*disabled", cluster.run("users", "ls"))
        space = cluster.run("spaces", "show", "teaching")
        assert re.search(r"user:student \(u-3\) +reader", space) and "team:Histology (t-1)" in space


def test_commands_say_why_a_step_is_not_enough(tmp_path):
    (tmp_path / "report.txt").write_text("kept")
    with Cluster(tmp_path) as cluster:
        def printed(script):
            return run(script, tmp_path, cluster.environment)

        printed("".join(blocks("reference/people.md")))
        for command in "users invite", "teams invite Histology":
            assert "registration is closed" in printed(f"microtome {command}")

        material = re.search(r"m-\w+", cluster.run("put", "report.txt"))[0]
        cluster.run("materials", "hold", material, "--until", "10y", "--legal", "Inquiry")
        assert "add --date" in printed(f"microtome materials release {material}")
        assert "add --date" not in printed(f"microtome materials release {material} --date")
        cluster.run("rm", material)

        refusal = printed("microtome schedules add nightly tissue --space lab || echo exit $?")
        assert "nightly" in refusal and refusal.endswith("exit 3\n"), refusal

        assert "intact" in printed("microtome cluster backup state.backup; microtome cluster backup state.backup --check")
        assert "nothing was changed" in printed("microtome cluster restore state.backup --dry-run")


def test_repeating_an_upload_to_a_case_adds_nothing(tmp_path):
    (tmp_path / "report.txt").write_text("once")
    with Cluster(tmp_path) as cluster:
        cluster.run("teams", "add", "Histology", "--administrator", "admin")
        cluster.run("cases", "add", "Histology", "S26-1")
        ids = {re.search(r"m-\w+", cluster.run("put", "report.txt", "--case", "S26-1", "--wait"))[0] for _ in range(2)}
        assert len(ids) == 1
        (tmp_path / "copy.txt").write_text("once")
        assert re.search(r"m-\w+", cluster.run("put", "copy.txt", "--case", "S26-1"))[0] not in ids


def test_a_new_password_ends_the_block_after_wrong_ones(tmp_path):
    (tmp_path / "password").write_text("a long password")
    with Cluster(tmp_path) as cluster:
        def log_in(password):
            return requests.post(f"{cluster.url}/v1/login", json={"name": "anna", "password": password}).status_code

        cluster.run("users", "add", "anna", "--password-file", "password")
        eventually(lambda: log_in("forgotten") == 429)
        cluster.run("users", "set", "anna", "--password-file", "password")
        assert log_in("a long password") == 200
