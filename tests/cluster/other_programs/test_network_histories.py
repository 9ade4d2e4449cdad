"""Seeded faults of the network, while people upload, view and analyse.

NETWORK_SEEDS has other seeds, separated by commas. Those also get the limits in seconds, which need an idle machine.
"""

import contextlib
import json
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import stained_slides
from faulty_site import BOTH_PORTS, FaultySite
from hosts import network
from network_checker import COORDINATOR_PORT, COORDINATORS, NODE_PORT, SERVERS, Links
from servers import eventually

IS_TIMED = "NETWORK_SEEDS" in os.environ
# The usual one closes the leader's ports, and then cuts a pair while name servers are off.
SEEDS = [int(seed) for seed in os.environ.get("NETWORK_SEEDS", "8761").split(",")]
EPISODES = 2
WRITES_WITHIN = 10
STATUS_WITHIN = 60
# A node that has been down before is awaited for up to 80 s.
REPAIR_WITHIN = 150
CURL = "curl --silent --fail --cacert $MICROTOME_CA --oauth2-bearer $MICROTOME_TOKEN"


class History:
    def __init__(self, site, seed):
        self.site = site
        self.desk = site.desk
        self.random = random.Random(seed)
        self.acknowledged = {}
        self.is_over = threading.Event()
        stained_slides.write(self.desk.home / "slide.tif")
        self.slide = self.desk.run(f"{self.program(COORDINATORS)} put slide.tif --wait").split()[0]
        self.acknowledged[self.slide] = "slide.tif"
        for name in SERVERS:
            self.upload(f"on-{name}", COORDINATORS, f"--node {name} --wait")
        self.names_of_nodes = {node["id"]: node["name"] for node in self.ask("nodes ls")}

    def program(self, servers):
        return f"microtome --server {','.join(f'https://{name}:{COORDINATOR_PORT}' for name in servers)}"

    def ask(self, command):
        servers = self.site.links.working_coordinators()
        return json.loads(self.desk.run(f"{self.program(servers)} {command} --json"))

    def upload(self, file, servers, flags):
        (self.desk.home / file).write_bytes(os.urandom(50_000))
        material = self.desk.run(f"exec timeout 100 {self.program(servers)} put {file} {flags}").split()[0]
        self.acknowledged[material] = file

    def work(self):
        """What people do meanwhile. Any of it may fail."""
        rounds = 0
        while not self.is_over.wait(3):
            rounds += 1
            servers = COORDINATORS[rounds % 3 :] + COORDINATORS[: rounds % 3]
            with contextlib.suppress(AssertionError):
                self.upload(f"file-{rounds}", servers, f"--node {SERVERS[rounds % 5]}")
            tile = f"https://{servers[0]}:{COORDINATOR_PORT}/tiles/{self.slide}/0/0_0.jpg"
            self.desk.attempt(f"{CURL} --max-time 3 --location-trusted --output /dev/null {tile}")
            if rounds % 4 == 0:
                self.desk.attempt(f"exec timeout 10 {self.program(servers)} run tissue {self.slide}")

    def choose_faults(self, leader):
        choose = self.random.choice
        one = choose([leader, choose(SERVERS)])
        other = choose([name for name in SERVERS if name != one])
        action = choose(["drop", "drop", "reject"])
        firewall = (choose([BOTH_PORTS, [COORDINATOR_PORT], [NODE_PORT]]), action, choose([False, True]))
        links = [
            ("close_incoming", one, *firewall),
            ("close_outgoing", one, *firewall),
            ("cut_one_way", *self.random.sample([one, other], 2), action),
            ("cut_pair", one, other),
            ("lose_large_packets", one),
            ("isolate", one, firewall[-1]),
        ]
        names = [("stop_name_servers", 1), ("stop_name_servers", 2), ("slow_name_servers",)]
        pair = ("cut_pair", *self.random.sample(SERVERS, 2))
        link = choose(links)
        return choose([[link], [link], [link], [link, pair], [link, choose(names)], [choose(names)], [("move", one)]])

    def episode(self):
        before = self.ask("cluster show")
        leader = next(one["url"] for one in before["coordinators"] if one["leader"]).split("//")[1].split(":")[0]
        faults = self.choose_faults(leader)
        print(f"{leader} leads: {faults}")
        for name, *arguments in faults:
            getattr(self.site, name)(*arguments)
        began = time.monotonic()
        working = self.site.links.working_coordinators()
        with ThreadPoolExecutor() as pool:
            seconds = list(pool.map(lambda name: self.seconds_until_writes_succeed(name, began), working))
        print(f"writes succeed after {max(seconds, default=0):.1f} s")
        assert not IS_TIMED or max(seconds, default=0) <= WRITES_WITHIN, dict(zip(working, seconds, strict=True))
        eventually(self.status_is_right)
        print(f"status is right after {time.monotonic() - began:.0f} s")
        assert not IS_TIMED or time.monotonic() - began <= STATUS_WITHIN
        if working:
            self.check_files(working)
            elections = self.ask("cluster show")["term"] - before["term"]
            print(f"terms: {elections}")
            assert not IS_TIMED or len(faults) > 1 or elections <= 2
        self.site.heal()
        eventually(lambda: self.status(COORDINATORS) == "")
        self.site.links = Links()

    def seconds_until_writes_succeed(self, name, began):
        """Goes on until the limit has passed, because open connections may hide a fault for a while."""
        write = f"""{CURL} --max-time 2 -X PUT --json {{}} https://{name}:{COORDINATOR_PORT}/v1/cluster/bandwidth"""
        succeeding_since = None

        def has_recovered():
            nonlocal succeeding_since
            started = time.monotonic() - began
            if self.desk.attempt(write).returncode != 0:
                succeeding_since = None
            elif succeeding_since is None:
                succeeding_since = started
            return succeeding_since is not None and started > WRITES_WITHIN

        eventually(has_recovered)
        return succeeding_since

    def status(self, servers):
        """Returns the problems. Without a leader, that is the error."""
        done = self.desk.attempt(f"{self.program(servers)} status --json")
        if not done.stdout:
            return done.stderr
        alerts = [alert for alert in json.loads(done.stdout)["alerts"]["items"] if alert["state"] != "ending"]
        return "\n".join(f"{alert['summary']}. {alert['remedy']}" for alert in alerts)

    def status_is_right(self):
        links = self.site.links
        callable_ones = [name for name in COORDINATORS if links.can_call("desk", name, COORDINATOR_PORT)]
        status = self.status(links.working_coordinators() or callable_ones)
        true, false = links.judge(status)
        assert not false, status
        return (true or not links.hinders()) and not links.wrong_advice(status)

    def holders(self):
        """Of the acknowledged files."""
        acknowledged = set(self.acknowledged)
        holders = {}
        for material in self.ask("ls"):
            verified = [replica["node"] for replica in material["replicas"] if replica["state"] == "verified"]
            if material["id"] in acknowledged:
                holders[material["id"]] = [self.names_of_nodes[node] for node in verified]
        assert set(holders) == acknowledged
        return holders

    def lacking_replicas(self, materials):
        holders = self.holders()
        return {id: holders[id] for id in materials if self.site.links.lacks_a_replica(holders[id])}

    def check_files(self, working):
        links = self.site.links
        for name in filter(links.is_reachable, SERVERS):
            self.upload(f"{name}-{len(self.acknowledged)}", working, f"--node {name}")
        holders = self.holders()
        for material, nodes in holders.items():
            if links.must_be_readable(nodes):
                self.read(material, working)
        eventually(lambda: not self.lacking_replicas(holders), REPAIR_WITHIN)
        eventually(self.status_is_right)

    def read(self, material, servers):
        self.desk.run(
            f"rm -f copy; {self.program(servers)} get {material} -o copy; cmp copy {self.acknowledged[material]}"
        )


@pytest.mark.needs("/usr/sbin/nft", "curl")
@pytest.mark.skipif(os.geteuid() != 0, reason="root")
@pytest.mark.parametrize("seed", SEEDS)
def test_the_cluster_outlasts_faults_of_its_network(tmp_path, seed):
    with network(tmp_path, *SERVERS, "desk") as hosts, ThreadPoolExecutor() as pool:
        history = History(FaultySite(hosts), seed)
        people = pool.submit(history.work)
        try:
            for _ in range(EPISODES):
                history.episode()
        finally:
            history.is_over.set()
            people.result()
        eventually(lambda: not history.lacking_replicas(history.acknowledged))
        for material in history.acknowledged:
            history.read(material, COORDINATORS)
        eventually(lambda: all(run["state"] == "done" for run in history.ask("runs ls")))
