"""The places of a sender and two storage servers: loopback, or network namespaces behind links of limited rate."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

SUBNET = "10.213.78"


@dataclass(frozen=True)
class Host:
    address: str
    namespace: str | None = None

    def command(self, *words: str) -> list[str]:
        """Returns a command line that runs on this host."""
        if self.namespace is None:
            return list(words)
        return ["nsenter", f"--net=/run/netns/{self.namespace}", *words]


@dataclass(frozen=True)
class Network:
    # It has the sender, and the servers that store no file.
    hub: Host
    nodes: tuple[Host, Host]


LOOPBACK = Network(Host("127.0.0.1"), (Host("127.0.0.1"), Host("127.0.0.1")))


def execute(line: str) -> None:
    subprocess.run(line.split(), check=True)


def add_host(stack: contextlib.ExitStack, number: int) -> Host:
    namespace = f"copies-{os.getpid()}-{number}"
    execute(f"ip netns add {namespace}")
    stack.callback(execute, f"ip netns del {namespace}")
    execute(f"ip -n {namespace} link set lo up")
    return Host(f"{SUBNET}.{number}", namespace)


def connect(node: Host, hub: Host, port: str, mbit: int) -> None:
    execute(f"ip -n {hub.namespace} link add {port} master switch up type veth peer name eth0 netns {node.namespace}")
    execute(f"ip -n {node.namespace} addr add {node.address}/24 dev eth0")
    execute(f"ip -n {node.namespace} link set eth0 up")
    # A queue limits only what leaves a device, so each end needs one.
    limit = f"root tbf rate {mbit}mbit burst 512kb latency 20ms"
    execute(f"tc -n {hub.namespace} qdisc add dev {port} {limit}")
    execute(f"tc -n {node.namespace} qdisc add dev eth0 {limit}")


@contextlib.contextmanager
def limited_links(mbit: int) -> Iterator[Network]:
    """Each node can send and receive `mbit` Mbit/s at once. Needs root and iproute2."""
    with contextlib.ExitStack() as stack:
        hub = add_host(stack, 254)
        execute(f"ip -n {hub.namespace} link add switch up type bridge")
        execute(f"ip -n {hub.namespace} addr add {hub.address}/24 dev switch")
        nodes = (add_host(stack, 1), add_host(stack, 2))
        for number, node in enumerate(nodes):
            connect(node, hub, f"port{number}", mbit)
        yield Network(hub, nodes)
