"""Uploads a burst of npm releases with five hijacks among them, which three nodes learn of from the registry's change feed.

It measures how soon each hijack raises an alert after a quorum has compared it, and how many bytes the log takes. The packages are small,
and no node has seen them before. The registry, the git host and all four programs share this machine.

It fails if a goal is missed.
"""

from __future__ import annotations

import argparse
import gzip
import json
import re
import signal
import sys
import tempfile
import time
from contextlib import ExitStack
from datetime import datetime
from pathlib import Path

from network import Network, report, wait
from stream import ALERT_SECONDS_MAX, VERSIONS, Package, create, hijack
from world import Upload, World, manifest

NODES = ("alpha", "bravo", "charlie")
QUORUM = 2
HIJACKS = 5


def upload(world: World, packages: list[Package]) -> None:
    share = len(packages) // HIJACKS
    for number, package in enumerate(packages):
        world.publish(package.name, Upload(VERSIONS[-1][0], time.time(), package.newest))
        if number % share == 0 and number // share < HIJACKS:
            name = f"hijacked-{number // share}"
            world.upload(name, "1.2.1", manifest(name, "1.2.1") | {"src/module0.js": "console.log('this line was never reviewed');\n"}, 0)


def compared_count(network: Network) -> int:
    return sum(int(registry["compared"]["releases"]) for registry in json.loads(network.get("api/v1/coverage"))["registries"])


def await_comparisons(network: Network, count: int) -> None:
    """Waits for as long as the number grows."""
    while (before := compared_count(network)) < count:
        print(f"{before:10,}  releases have a quorum of comparisons", flush=True)

        def has_grown(goal: int = min(count, before + 100)) -> bool:
            return compared_count(network) >= goal

        wait("further comparisons", has_grown)


def alert_delay(network: Network, world: World, name: str) -> float:
    """Returns the seconds from the comparison that completes the quorum to the first alert, which an early warning makes negative."""

    def alerts() -> list[float]:
        return [at for at, sent in world.messages if f"/{name}@" in str(sent["data"])]

    wait(f"the alert about {name}", alerts)
    lines = (re.search(rf"(?m)^(\S+) .*comparison signed.*/{name}@", (network.folder / f"{node}.log").read_text()) for node in NODES)
    return alerts()[0] - sorted(datetime.fromisoformat(line[1]).timestamp() for line in lines if line)[QUORUM - 1]


def print_sizes(network: Network) -> None:
    bundles = [path.read_bytes() for path in (network.folder / "data/log/tile/entries").rglob("*.gz")]
    entries = max(1, 256 * len(bundles))
    plain = sum(len(gzip.decompress(bundle)) for bundle in bundles)
    print(f"{sum(map(len, bundles)) // entries:10,}  bytes of disk for each entry of a full bundle, and {plain // entries:,} uncompressed")


def measure(network: Network, world: World, packages: list[Package]) -> bool:
    for node in NODES:
        network.join(node, "--allow-registries", "npm")
    network.owner("watch", "follow", "npm", f"{world.url}/feed/npm/")
    wait("the first polls of the feed", lambda: sum(one.package == "_changes" for one in world.requests) >= 3 * len(NODES))
    goals = [report("seconds from upload to alert on the idle network", hijack(world, f"hijacked-{HIJACKS}"), ALERT_SECONDS_MAX)]
    began = time.monotonic()
    upload(world, packages)
    await_comparisons(network, len(packages) + HIJACKS + 1)
    print(f"{time.monotonic() - began:10,.0f}  seconds until all {len(packages) + HIJACKS:,} releases had a quorum of comparisons")
    for number in range(HIJACKS):
        goals.append(report("seconds from comparison to alert", alert_delay(network, world, f"hijacked-{number}"), ALERT_SECONDS_MAX))
    goals.append(report("alerts about honest releases", sum("/package-" in str(sent["data"]) for _, sent in world.messages), 0))
    print_sizes(network)
    return all(goals)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory of the programs")
    parser.add_argument("--releases", type=int, default=2000)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    with ExitStack() as running:
        folder = Path(running.enter_context(tempfile.TemporaryDirectory()))
        # Builds run as another user.
        folder.chmod(0o755)
        world = World(folder / "forge")
        names = [f"hijacked-{number}" for number in range(HIJACKS + 1)] + [f"package-{n}" for n in range(options.releases - HIJACKS)]
        packages = [create(world, name, {"module0.js": f"exports.name = '{name}';\n"}, is_generated=False) for name in names]
        return int(not measure(Network(options.programs.resolve(), folder, world, running), world, packages[HIJACKS + 1 :]))


if __name__ == "__main__":
    sys.exit(main())
