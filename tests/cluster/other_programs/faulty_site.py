"""Five installed servers with two name servers, and a workstation. Each fault is also told to the checker."""

import json
import sys
from pathlib import Path

from network_checker import COORDINATOR_PORT, NODE_PORT, SERVERS, Links
from servers import eventually

NAME_SERVERS = ["192.0.2.201", "192.0.2.202"]
BOTH_PORTS = [COORDINATOR_PORT, NODE_PORT]
ACTIONS = {"drop": "drop", "reject": "reject with tcp reset"}


class FaultySite:
    def __init__(self, hosts):
        self.hosts = {host.name: host for host in hosts}
        self.desk = self.hosts["desk"]
        self.addresses = {host.name: f"192.0.2.{number}" for number, host in enumerate(hosts, 1)}
        self.links = Links()
        self.moves = 0
        self.start_name_servers()
        self.heal()
        first = self.hosts["s1"].install("--first --address s1")
        for name in SERVERS[1:]:
            self.hosts[name].install(f"--join {first['join']} --address {name}")
        token = self.hosts["s1"].run("microtome cluster token --config cluster.toml").strip()
        self.desk.environment.update(MICROTOME_CA=first["ca_file"], MICROTOME_TOKEN=token)

    def start_name_servers(self):
        self.publish_addresses()
        script = Path(__file__).with_name("name_server.py")
        for address in NAME_SERVERS:
            self.desk.run(f"ip address add {address}/24 dev eth0")
            self.desk.start(f"exec {sys.executable} {script} {address}")
        eventually(lambda: self.desk.run("ss -Hlun").count(":53") == len(NAME_SERVERS))
        for name in SERVERS:
            host = self.hosts[name]
            (host.home / "resolver").write_text("".join(f"nameserver {address}\n" for address in NAME_SERVERS))
            host.run("mount --bind resolver /etc/resolv.conf")
            host.run("echo 'hosts: files dns' > switch; mount --bind switch /etc/nsswitch.conf")

    def publish_addresses(self):
        """A server's own name is in its hosts file. The workstation needs no name server."""
        (self.desk.home / "next").write_text(json.dumps(self.addresses))
        (self.desk.home / "next").rename(self.desk.home / "names")
        for name, host in self.hosts.items():
            known = self.addresses if host is self.desk else [name]
            lines = [f"{self.addresses[other]} {other}\n" for other in known]
            with open(host.home / "hosts", "r+") as file:
                file.write(f"127.0.0.1 localhost\n{''.join(lines)}")
                file.truncate()

    def set_delay(self, seconds):
        (self.desk.home / "next").write_text(str(seconds))
        (self.desk.home / "next").rename(self.desk.home / "delay")

    def heal(self):
        self.set_delay(0)
        for host in self.hosts.values():
            chains = "add chain ip wall in { type filter hook input priority 0; }"
            host.run(f"nft 'flush ruleset; add table ip wall; {chains}'")

    def block(self, callers, callees, ports, action, spares_open_connections=False):
        """Only the callee's firewall acts, so that a caller notices nothing but the missing answer."""
        for callee in callees:
            sources = ", ".join(self.addresses[caller] for caller in callers if caller != callee)
            match = f"ip saddr {{ {sources} }} tcp dport {{ {', '.join(map(str, ports))} }}"
            if spares_open_connections:
                match += " tcp flags syn"
            if sources:
                self.hosts[callee].run(f"nft 'add rule ip wall in iifname eth0 {match} {ACTIONS[action]}'")
            for caller in callers:
                for port in ports:
                    self.links.block(caller, callee, port, action)

    def close_incoming(self, name, ports, action, spares_open_connections):
        self.block([*SERVERS, "desk"], [name], ports, action, spares_open_connections)

    def close_outgoing(self, name, ports, action, spares_open_connections):
        self.block([name], SERVERS, ports, action, spares_open_connections)

    def cut_one_way(self, caller, callee, action):
        self.block([caller], [callee], BOTH_PORTS, action)

    def cut_pair(self, one, other):
        self.cut_one_way(one, other, "drop")
        self.cut_one_way(other, one, "drop")

    def isolate(self, name, spares_open_connections):
        self.close_incoming(name, BOTH_PORTS, "drop", spares_open_connections)
        self.close_outgoing(name, BOTH_PORTS, "drop", spares_open_connections)

    def lose_large_packets(self, name):
        """As a switch does whose port has a smaller MTU. Small messages still pass."""
        self.hosts[name].run("nft 'add rule ip wall in iifname eth0 meta length > 1400 drop'")
        for other in SERVERS:
            self.hosts[other].run(
                f"nft 'add rule ip wall in iifname eth0 ip saddr {self.addresses[name]} meta length > 1400 drop'"
            )
        for port in BOTH_PORTS:
            for other in [*SERVERS, "desk"]:
                self.links.block(other, name, port, "drop")
                self.links.block(name, other, port, "drop")

    def stop_name_servers(self, count):
        self.desk.run(f"nft 'add rule ip wall in ip daddr {{ {', '.join(NAME_SERVERS[:count])} }} drop'")
        self.links.has_bad_name_servers = True

    def slow_name_servers(self):
        self.set_delay(4)
        self.links.has_bad_name_servers = True

    def move(self, name):
        """Gives a running server another IP address. Its open connections end without a word."""
        self.moves += 1
        self.links.moved.add(name)
        self.addresses[name] = f"192.0.2.{100 + self.moves}"
        self.hosts[name].run(f"ip address flush dev eth0; ip address add {self.addresses[name]}/24 dev eth0")
        self.publish_addresses()
