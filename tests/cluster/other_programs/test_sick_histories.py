"""Makes parts sick in a seeded order. Every file stays readable, and `status` names the part within a minute.

MICROTOME_CHAOS_SEEDS chooses other orders. It gives nodes the secret, so that it also runs with version 0.7.0.
"""

import os
import random

import pytest
from other_services import Hook, Provider
from servers import eventually
from sick_disks import FOREVER_MS, SickDisks

pytestmark = pytest.mark.needs("cc", "openssl")


class Ward(SickDisks):
    def __init__(self, folder):
        self.hook = Hook()
        self.provider = Provider(folder)
        settings = f'[messages]\nwebhooks = ["{self.hook.url}/"]\n{self.provider.settings}everybody_may_enter = true\n'
        super().__init__(folder, "ab", nodes=2, settings=settings)

    def node_environment(self, name):
        return self.environment | self.sick_disk_variables()

    def status(self):
        """Reads every file first."""
        for material, content in self.stored.items():
            assert self.at_node(f"/v1/materials/{material}/file").content == content
            assert self.request(f"/dzi/{material}_files/9/1_1.jpg", timeout=60).ok
        return self.run("status", check=False)

    def make_sick(self, part, choices):
        """Returns the name by which `status` must tell of it."""
        if part == "disk":
            disk = choices.choice(["a", "b", "1"])
            self.sicken(disk, choices.choice([2_500, FOREVER_MS]))
            return str((self.folder / disk).resolve())
        if part == "recipient":
            self.hook.refusal = choices.choice([404, 429, 500]), "sick"
            self.run("run", "tissue", self.scan(), "--notify", self.hook.url)
            return self.hook.address
        if choices.random() < 0.5:
            self.provider.refusal = 503, "sick"
        else:
            self.provider.secret = "new"
        return self.provider.address

    def heal(self):
        (self.folder / "sick").unlink(missing_ok=True)
        self.hook.refusal = self.provider.refusal = None
        self.provider.secret = "secret"


def is_named(name, status):
    return name in status and "All is well" not in status


@pytest.mark.parametrize("seed", os.environ.get("MICROTOME_CHAOS_SEEDS", "1").split(","))
def test_a_sick_part_neither_hides_nor_takes_the_rest_down(tmp_path, seed):
    choices = random.Random(seed)
    with Ward(tmp_path) as ward:
        ward.scan_until("ab", 1)
        for part in choices.sample(["disk", "recipient", "provider"], 3):
            eventually(lambda: "All is well" in ward.status())
            name = ward.make_sick(part, choices)
            eventually(lambda name=name: is_named(name, ward.status()), timeout=60)
            (tmp_path / "new").write_text(part)
            ward.run("put", "new")
            assert is_named(name, ward.status()), f"a sick {part} hides again"
            ward.heal()
        eventually(lambda: "All is well" in ward.status())
