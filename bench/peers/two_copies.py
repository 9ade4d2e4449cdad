"""Times uploads until two nodes have them durably, in Microtome, Garage and SeaweedFS.

Needs garage, weed, aws, curl, chattr and boto3. The part `links` also needs root and iproute2. It fails if Microtome
has answered a sender before it had two verified copies.
"""

import argparse
import contextlib
import os
import secrets
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from limited_links import LOOPBACK, Network, limited_links
from local_servers import run
from two_copy_stores import Garage, Microtome, SeaweedFS, Store

PARTS = ("put", "aws", "links", "small")
SMALL_FILE_BYTES = 100_000
# The slow links would take most of a run otherwise.
LINKS_MIB_MAX = 512
PATIENCE_S = 120


@dataclass
class Sender:
    """One way into one store, with its measurements."""

    name: str
    store: Store
    command: Callable[[Path], list[str]]
    wants_two_copies: bool = True
    seconds: list[float] = field(default_factory=list)
    cpu_seconds: list[float] = field(default_factory=list)
    early_answers: int = 0

    def measure(self, path: Path) -> None:
        command = self.store.network.hub.command(*self.command(path))
        os.sync()
        cpu_before = self.store.cpu_seconds()
        start = time.perf_counter()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        end = time.perf_counter()
        if done.returncode != 0:
            sys.exit(f"{self.name} did not take {path}: {done.stderr}")
        if self.wants_two_copies and not self.store.has_two_copies(path):
            self.early_answers += 1
            end = await_two_copies(self.store, path)
        self.seconds.append(end - start)
        await_rest(self.store)
        self.cpu_seconds.append(self.store.cpu_seconds() - cpu_before)


def await_two_copies(store: Store, path: Path) -> float:
    """Returns when the store had them."""
    deadline = time.perf_counter() + PATIENCE_S
    while (asked_at := time.perf_counter()) < deadline:
        if store.has_two_copies(path):
            return asked_at
        time.sleep(0.02)
    sys.exit(f"{store.name} has no two copies of {path} after {PATIENCE_S} s")


def await_rest(store: Store) -> None:
    """What a store does after its answer counts as its CPU time, and must not slow the next sender."""
    for _ in range(30):
        before = store.cpu_seconds()
        time.sleep(0.3)
        if store.cpu_seconds() - before < 0.025:
            return


def large_file(path: Path, mib: int) -> None:
    with path.open("wb") as file:
        for _ in range(mib):
            file.write(os.urandom(1 << 20))


def small_files(folder: Path, count: int) -> None:
    folder.mkdir()
    for number in range(count):
        (folder / f"{number}.bin").write_bytes(os.urandom(SMALL_FILE_BYTES))


def measure_rounds(senders: list[Sender], write: Callable[[Path], None], rounds: int) -> None:
    """Each upload has new bytes and a new name, because a store may recognise what it has."""
    for number in range(rounds):
        first = number % len(senders)
        for sender in senders[first:] + senders[:first]:
            path = Path(secrets.token_hex(8))
            write(path)
            sender.measure(path)
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()


@contextlib.contextmanager
def stores(options: argparse.Namespace, network: Network) -> Iterator[tuple[Microtome, Garage, SeaweedFS]]:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder))
        stack.enter_context(contextlib.chdir(folder))
        os.environ["XDG_STATE_HOME"] = folder
        started = (
            Microtome(stack, network, options.microtome),
            Garage(stack, network),
            SeaweedFS(stack, network, syncs_both=not options.seaweed_own_fsync),
        )
        # A store's first files wait for its servers to find each other.
        small_files(Path("first"), 32)
        for store in started:
            run(*network.hub.command(*store.by_own_way(Path("first"))))
            run(*network.hub.command(*store.by_s3(Path("first"))))
        yield started


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f})"


def ratios(first: Sender, second: Sender) -> list[float]:
    return [one / other for one, other in zip(first.seconds, second.seconds, strict=True)]


def report(title: str, ours: Sender, *others: Sender) -> None:
    print(f"\n{title}\n\n| | seconds | the servers' CPU seconds |\n|---|---|---|")
    for sender in (ours, *others):
        print(f"| {sender.name} | {spread(sender.seconds)} | {spread(sender.cpu_seconds)} |")
    peers = [sender for sender in others if sender.store is not ours.store]
    faster = min(peers, key=lambda peer: statistics.median(peer.seconds))
    print(f"\nMicrotome has {spread(ratios(faster, ours))} times the rate of the faster peer, {faster.name}.")
    in_time = len(ours.seconds) - ours.early_answers
    print(f"It had two verified copies at {in_time} of {len(ours.seconds)} answers.", flush=True)


def compare(title: str, senders: list[Sender], write: Callable[[Path], None], rounds: int) -> int:
    """Microtome is the first sender. Returns how often it has answered early."""
    measure_rounds(senders, write, rounds)
    report(title, *senders)
    return senders[0].early_answers


def by_put(options: argparse.Namespace) -> int:
    with stores(options, LOOPBACK) as started:
        senders = [Sender(store.name, store, store.by_own_way) for store in started]
        title = f"{options.mib} MiB by `put`"
        return compare(title, senders, lambda path: large_file(path, options.mib), options.rounds)


def by_aws(options: argparse.Namespace) -> int:
    with stores(options, LOOPBACK) as started:
        senders = [Sender(store.name, store, store.by_aws) for store in started]
        title = f"{options.mib} MiB by `aws s3 cp`"
        return compare(title, senders, lambda path: large_file(path, options.mib), options.rounds)


def over_links(options: argparse.Namespace) -> int:
    mib = min(options.mib, LINKS_MIB_MAX)
    with limited_links(options.mbit) as network, stores(options, network) as started:
        senders = [Sender(store.name, store, store.by_own_way) for store in started]
        one_copy = Sender("Microtome, one copy", started[0], started[0].with_one_copy, wants_two_copies=False)
        title = f"{mib} MiB by `put`, with each node behind {options.mbit} Mbit/s"
        early_answers = compare(title, [*senders, one_copy], lambda path: large_file(path, mib), options.rounds)
        print(f"Two copies take {spread(ratios(senders[0], one_copy))} times as long as one.", flush=True)
        return early_answers


def of_small_files(options: argparse.Namespace) -> int:
    def write(folder: Path) -> None:
        small_files(folder, options.files)

    title = f"{options.files} files of {SMALL_FILE_BYTES // 1000} KB"
    with stores(options, LOOPBACK) as started:
        own_ways = [Sender(store.name, store, store.by_own_way) for store in started]
        early_answers = compare(f"{title} by `put`", own_ways, write, options.rounds)
        s3 = [Sender(store.name, store, store.by_s3) for store in started]
        return early_answers + compare(f"{title} by S3", s3, write, options.rounds)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("microtome", type=os.path.abspath, help="the program")
    parser.add_argument("--only", default=",".join(PARTS), help="the parts to run")
    parser.add_argument("--mib", type=int, default=1024, help=f"the large file; at most {LINKS_MIB_MAX} over links")
    parser.add_argument("--files", type=int, default=1000, help="the number of small files")
    parser.add_argument("--mbit", type=int, default=1000, help="the rate of a link, in each direction")
    parser.add_argument("--rounds", type=int, default=3, help="measurements of each sender")
    parser.add_argument("--folder", type=os.path.abspath, default=tempfile.gettempdir(), help="chooses the disk")
    parser.add_argument("--seaweed-own-fsync", action="store_true", help="SeaweedFS syncs one copy at most")
    options = parser.parse_args()
    options.only = options.only.split(",")
    for part in options.only:
        if part not in PARTS:
            parser.error(f"there is no part '{part}': choose from {', '.join(PARTS)}")
    for program in ("garage", "weed", "aws", "curl", "chattr"):
        if not shutil.which(program):
            parser.error(f"{program} is not on the PATH")
    if "links" in options.only and os.geteuid() != 0:
        parser.error("the part 'links' needs root: leave it out with --only")
    return options


def isolate_clients() -> None:
    """The user's own settings, logins and proxies must reach neither the servers nor the senders."""
    for variable in list(os.environ):
        if variable.startswith(("AWS_", "MICROTOME_")) or variable.lower().endswith("_proxy"):
            del os.environ[variable]
    os.environ["AWS_CONFIG_FILE"] = os.devnull
    os.environ["AWS_SHARED_CREDENTIALS_FILE"] = os.devnull
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def main() -> None:
    options = parse_options()
    isolate_clients()
    parts = {"put": by_put, "aws": by_aws, "links": over_links, "small": of_small_files}
    early_answers = sum(parts[part](options) for part in options.only)
    if early_answers:
        sys.exit(f"Microtome has answered {early_answers} times before it had two verified copies")


if __name__ == "__main__":
    main()
