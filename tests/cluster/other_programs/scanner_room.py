"""A department with one node, whose space "scans" has an intake rule and takes files by every protocol."""

import os
import shutil
import subprocess

import boto3
from botocore.config import Config
from pydicom.uid import generate_uid
from servers import eventually
from slide_writing import instance, picture
from test_dicom_in import SENDER
from test_intake import RULE, svs
from test_worklist import Department


def slide(mark):
    return svs(properties=f"|MPP = 0.5|Mark = {mark}")


def levels(container):
    """The finest first: 128, 64 and 32 pixels wide."""
    common = {
        "StudyInstanceUID": generate_uid(),
        "SeriesInstanceUID": generate_uid(),
        "PatientID": "1",
        "ContainerIdentifier": container,
    }
    return [instance(picture(128, 128)[::by, ::by], by / 2, **common) for by in (1, 2, 4)]


class ScannerRoom(Department):
    """The user "outsider" is the scanner: a writer of the space, who sees no case."""

    def __init__(self, folder):
        (folder / "cold").mkdir()
        settings = f'[archives.cold]\nlocation = "{folder}/cold"\n[dicom]\nsettled = "1s"\n'
        super().__init__(
            folder,
            settings + SENDER("SCANNER", "127.0.0.1", ""),
            XDG_STATE_HOME=str(folder / "state"),
        )

    def found(self):
        super().found()
        self.add_space("scans", outsider="writer", senior="writer")
        self.run("cases", "intake", "lab", *RULE, "--space", "scans")
        return self

    def add_space(self, name, **roles):
        ids = {user["name"]: user["id"] for user in self.get("users")["items"]}
        members = {f"user:{ids[user]}": role for user, role in roles.items()}
        self.request(f"/v1/spaces/{name}", "PUT", json={"members": members}).raise_for_status()

    def get(self, path):
        response = self.request(f"/v1/{path}")
        response.raise_for_status()
        return response.json()

    def write(self, path, content):
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / path).write_bytes(content)

    def scanner(self, *words):
        """Returns all that the command prints."""
        command = [os.environ["MICROTOME"], *words, "--token", self.tokens["outsider"]]
        done = subprocess.run(
            command, env=self.environment, cwd=self.folder, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stderr + done.stdout

    def watch(self, folder, space):
        return self.scanner("watch", folder, "--space", space, "--once", "--settled", "1s")

    def s3(self, space, user="outsider"):
        pair = self.by(user, "POST shares", target={"space": space}, s3="write", expires_in_s=3600).json()
        once = Config(retries={"max_attempts": 0})
        return boto3.client(
            "s3",
            "us-east-1",
            endpoint_url=self.url,
            aws_access_key_id=pair["id"],
            aws_secret_access_key=pair["secret_key"],
            config=once,
        )

    def named(self, start):
        listed = self.get("materials?limit=1000")["items"]
        return [
            it for it in listed if it["name"].startswith(start) and "origin" not in it and it["state"] != "deleting"
        ]

    def filed(self, start):
        return eventually(lambda: [it for it in self.named(start) if "case" in it])[0]

    def keys(self, space):
        return {file["key"]: file["material"] for file in self.files(space)}

    def move(self, material, case):
        self.request(f"/v1/materials/{material}/case", "PUT", json={"case": case}).raise_for_status()

    def content(self, material):
        return self.request(f"/v1/materials/{material}/file").content

    def lose_replicas(self):
        self.kill(0)
        shutil.rmtree(self.folder / "0")
        for node in self.get("nodes")["items"]:
            self.run("nodes", "rm", node["id"], "--force")
        self.give_key(0)
        self.start_node(0)
        # The new node takes uploads once it has reported its inventory.
        self.run("put", "cluster.toml")


def listed(s3, bucket, **query):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, PaginationConfig={"PageSize": 2}, **query)
    return [
        it.get("Key") or it["Prefix"]
        for page in pages
        for it in page.get("Contents", []) + page.get("CommonPrefixes", [])
    ]
