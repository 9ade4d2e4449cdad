"""A site that can be replicated, lost and compared with another."""

import contextlib
import itertools
import json
import os
import re
import subprocess

import requests
from scanner_room import ScannerRoom, slide
from servers import eventually
from test_worklist import PASSWORD

PEOPLE = ["reader", "senior", "outsider"]


class Site(ScannerRoom):
    def __init__(self, folder):
        super().__init__(folder)
        self.environment["MICROTOME_MESSAGES_WEBHOOKS"] = f"{self.url}/hook"

    def replicate(self, target, words="--all", status=0):
        found, printed = self.says(
            "cluster", "replicate", *words.split(), "--to", target.url, "--to-token", target.token
        )
        assert found == status, printed
        return printed

    @contextlib.contextmanager
    def following(self, target, words="--all"):
        command = [os.environ["MICROTOME"], "cluster", "replicate", *words.split(), "--follow"]
        with subprocess.Popen([*command, "--to", target.url, "--to-token", target.token], env=self.environment) as job:
            try:
                yield job
            finally:
                job.kill()

    def log_in(self, *names):
        self.tokens = {
            name: requests.post(f"{self.url}/v1/login", json={"name": name, "password": PASSWORD}).json()[
                "access_token"
            ]
            for name in names or PEOPLE
        }

    def does(self, user, line):
        return json.loads(self.run(*line.split(), "--token", self.tokens[user], "--json") or "null")

    def scan(self, name, *flags):
        self.write(name, slide(name))
        return self.put(name, *flags)

    def draw(self, user, material, x):
        present = [it["version"] for it in self.get(f"materials/{material}/annotations")["items"] if it["id"] == "a"]
        feature = {"type": "Feature", "geometry": {"type": "Point", "coordinates": [x, 0]}}
        change = {"id": "a", "feature": feature, "replaces": max(present, default=None)}
        self.by(user, f"POST materials/{material}/annotations", changes=[change]).raise_for_status()

    def cases(self):
        return {it["case"]["name"]: it | it["case"] for it in self.get("search/cases")["items"]}

    def notes(self, number):
        return [note["text"] for note in self.get(f"cases/{self.cases()[number]['id']}/notes")]

    def conflicts(self):
        return [conflict["text"] for conflict in self.json("cluster", "conflicts")]

    def findings(self):
        evidence = self.get("alerts")["evidence"]
        return [it["summary"] for it in evidence if it["topic"] == "second_site" and it["state"] == "failed"]

    def restart(self):
        for name in list(self.processes):
            self.kill(name)
        self.__enter__()

    def counts_by_kind(self):
        """The number of records for the tag of each table that declares to travel."""
        counts = {}
        position = {}
        while position.get("pass", True):
            page = self.request("/v1/standby/records", params={"position": json.dumps(position)}).json()
            position = page["to"]
            tag = bytes.fromhex(page["all_after"])[:1]
            counts[tag] = counts.get(tag, 0) + sum(entry["record"] is not None for entry in page["entries"])
        return counts

    def paths(self, left_out):
        """Every GET of the API's description, with every id that fits."""
        for template, methods in self.request("/openapi.json").json()["paths"].items():
            if "get" not in methods or not template.startswith("/v1/") or template.startswith(tuple(left_out)):
                continue
            choices = [self.choices(template, name) for name in re.findall(r"\{(\w+)\}", template)]
            for values in itertools.product(*choices):
                yield re.sub(r"\{\w+\}", "{}", template).format(*values)

    def choices(self, template, name):
        if name not in ("id", "space"):
            return {"name": ["label"], "stream": ["stdout"], "key": ["report.txt"]}.get(name, [])
        listed = self.get(template.split("/")[2])
        return [it.get("id") or it["name"] for it in (listed["items"] if isinstance(listed, dict) else listed)]

    def shows(self, user, path, left_out, session):
        def answer():
            # On a busy machine a server may ask for patience, which says nothing about what the site has.
            response = self.request(path, token=self.tokens.get(user), session=session)
            return [] if response.status_code in (429, 503) else [response]

        [response] = eventually(answer)
        if not response.ok:
            return response.status_code
        if not response.headers.get("content-type", "").startswith("application/json"):
            return response.content
        if path == "/v1/me":
            left_out = left_out | {"expires_at"}
        return response.json(object_hook=lambda fields: {name: fields[name] for name in fields if name not in left_out})


@contextlib.contextmanager
def sites(folders, count=2):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(Site(folders.mktemp("site"))) for _ in range(count)]
