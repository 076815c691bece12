"""Measures how soon a network of three nodes warns of a hijacked npm release, and what it asks of registry and forge.

usage: measure.py FOLDER_OF_THE_PROGRAMS

The nodes come from `setup --join`, and have default settings but for the machine's own npm. It fails if a goal is missed.
"""

from __future__ import annotations

import os
import signal
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from network import Network, report, wait
from world import DAY, World, manifest

NODES = ("alpha", "bravo", "charlie")
BUILDS_WAITING = 100
HIJACKS = ("first", "second", "third")
LISTED = 5_000
# Stale pages are fetched again within this time, so it covers all requests for one change.
RECHECK_SECONDS = 90
QUIET_SECONDS = 180
# npm's terms call five million requests a month unreasonable.
MONTHLY_REQUESTS_MAX = 5_000_000 // 10
CODE = {"index.js": "module.exports = 1;\n"}


def release(world: World, name: str, version: str, days: int) -> None:
    world.tag(name, version, manifest(name, version) | CODE, days)
    world.upload(name, version, manifest(name, version) | CODE, days)


def next_release(network: Network, world: World) -> bool:
    since = len(world.requests)
    release(world, "steady", "1.3.0", 0)
    wait("the verdict on the next release", lambda: network.is_confirmed("steady@1.3.0"))
    time.sleep(RECHECK_SECONDS)
    pages = report("page requests for a change", world.most_by_one_node(since, {"page"}, "steady"), 2)
    return report("forge requests for the next release", world.most_by_one_node(since, {"forge"}), 4) and pages


def early_warning(network: Network, world: World) -> bool:
    """Each of the waiting builds takes an hour."""
    slow = []
    for number in range(BUILDS_WAITING + (os.cpu_count() or 1)):
        files = manifest("slow", f"1.0.{number}", scripts={"prepack": "node build.js"}) | {"build.js": "setTimeout(() => {}, 3600e3);\n"}
        world.tag("slow", f"1.0.{number}", files, 30)
        world.upload("slow", f"1.0.{number}", files | CODE, 30)
        slow.append(f"pkg:npm/slow@1.0.{number}")
    network.owner("watch", "add", *slow)
    wait("the builds", lambda: all(network.jobs(node, "building") and network.jobs(node, "ready") >= BUILDS_WAITING for node in NODES))
    seconds = [hijack(world, name) for name in HIJACKS]
    if any(network.jobs(node, "ready") < BUILDS_WAITING for node in NODES):
        sys.exit("the builds did not keep waiting")
    network.owner("watch", "remove", *slow)
    return report(f"seconds from upload to early warning, the slowest of {', '.join(f'{one:.0f}' for one in seconds)}", max(seconds), 60)


def hijack(world: World, name: str) -> float:
    def warnings() -> list[float]:
        return [at for at, sent in world.messages if sent["type"] == "warning.published" and f"/{name}@" in sent["data"]["package"]]

    # Right after the polls, the wait for the next one is longest.
    since = len(world.requests)
    wait("the polls of the feed", lambda: {one.node for one in world.requests[since:] if one.kind == "feed"} == set(NODES))
    began = time.time()
    world.upload(name, "1.2.1", manifest(name, "1.2.1") | {"index.js": "console.log('this line was never reviewed');\n"}, 0)
    wait("the early warning", warnings)
    return warnings()[0] - began


def long_list(network: Network, world: World) -> bool:
    """The packages have no releases, so that the nodes only watch."""
    names = [f"quiet-{number}" for number in range(LISTED - len(HIJACKS) - 1)]
    world.uploads.update({name: [] for name in names})
    since = len(world.requests)
    network.owner("watch", "add", *(f"pkg:npm/{name}" for name in names))
    wait(
        "the first look",
        lambda: len({one for one in world.requests[since:] if one.package.startswith("quiet-")}) == len(NODES) * len(names),
    )
    since = len(world.requests)
    time.sleep(QUIET_SECONDS)
    monthly = world.most_by_one_node(since, {"feed", "sweep", "page", "tarball"}) * 30 * DAY / QUIET_SECONDS
    return report(f"requests a month for {LISTED:,} listed packages", monthly, MONTHLY_REQUESTS_MAX)


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    with ExitStack() as running:
        folder = Path(running.enter_context(tempfile.TemporaryDirectory()))
        # Builds run as another user.
        folder.chmod(0o755)
        world, names = World(folder / "forge"), ("steady", *HIJACKS)
        for name in names:
            for version, days in (("1.0.0", 90), ("1.1.0", 60), ("1.2.0", 30)):
                release(world, name, version, days)
        network = Network(Path(sys.argv[1]).resolve(), folder, world, running)
        for node in NODES:
            network.join(node)
        network.owner("watch", "add", *(f"pkg:npm/{name}" for name in names))
        wait("the first verdicts", lambda: all(network.is_confirmed(f"{name}@1.2.0") for name in names))
        wait("idle nodes", lambda: not any(network.jobs(node, state) for node in NODES for state in ("ready", "building")))
        return int(not all([measure(network, world) for measure in (next_release, early_warning, long_list)]))


if __name__ == "__main__":
    sys.exit(main())
