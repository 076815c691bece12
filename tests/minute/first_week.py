"""Measures how soon a new network with a full watch list raises its alerts, with the settings that `setup` writes.

Each measurement has a network of its own, whose list has 20,000 npm entries.

- `listed`: some entries are pinned releases that need a build. The others name no repository, so their comparison decides. A payload in
  generated code is uploaded for a listed package while this backlog waits.
- `untagged`: the same, but the release has no tag and no commit. Its alert waits for the grace period.
- `volunteer`: the registry lacks the listed packages, so there is no backlog, behind which a volunteer's call would wait. The payload is
  uploaded for an unlisted package before the voters follow the whole registry, so that only the volunteer sees it.

It fails if an alert does not come, if that about a tagged release comes after the backlog, or if an honest release raises one.
"""

from __future__ import annotations

import argparse
import io
import json
import signal
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

from network import Network, report, wait
from stream import VERSIONS, Package, create
from world import DAY, Upload, World, tarball

VOTERS = ("alpha", "bravo", "charlie")
LIST_LENGTH = 20_000
BACKLOG_BUILDS = 40
TAGGED, UNTAGGED = VERSIONS[-1][0], "1.3.1"
# An alert may wait for the commitments of other operators and for the grace period.
ALERT_SECONDS_MAX = 3600


class ListedWorld(World):
    def packument(self, node: str, name: str) -> dict[str, Any]:
        document = super().packument(node, name)
        for version in document["versions"].values() if name.startswith("plain-") else []:
            del version["repository"]
        return document


def generated(world: World, name: str) -> Package:
    return create(world, name, {"module0.js": f"exports.name = '{name}';\n"}, is_generated=True)


def upload_hijack(world: World, package: Package, version: str = TAGGED) -> float:
    """Uploads the newest release under a version, with one more line in a generated file."""
    files = {}
    with tarfile.open(fileobj=io.BytesIO(package.newest)) as archive:
        for member in archive:
            if content := archive.extractfile(member):
                files[member.name.removeprefix("package/")] = content.read().decode()
    files["dist/module0.js"] += "exports.change0 = exports.name + exports.change1;\n"
    files["package.json"] = files["package.json"].replace(TAGGED, version)
    world.publish(package.name, Upload(version, time.time(), tarball(files)))
    return time.time()


def await_alert(world: World, name: str) -> float:
    def alerts() -> list[float]:
        return [at for at, sent in world.messages if sent["type"] == "verdict.published" and f"/{name}@" in sent["data"]["package"]]

    wait(f"the alert about {name}", alerts, ALERT_SECONDS_MAX)
    return alerts()[0]


def start_voters(network: Network, world: World, entries: list[str]) -> list[str]:
    """Starts the voters with a full list that begins with `entries`. Returns the names that fill it."""
    for node in VOTERS:
        network.join(node, "--allow-registries", "npm")
    others = [f"plain-{number}" for number in range(LIST_LENGTH - len(entries))]
    (network.folder / "list.txt").write_text("".join(f"pkg:npm/{entry}\n" for entry in [*entries, *others]))
    network.owner("watch", "feed", "npm", f"{world.url}/feed/npm/")
    return others


def of_listed(network: Network, world: World, version: str = TAGGED) -> bool:
    listed = generated(world, "listed")
    backlog = [f"{generated(world, f'old-{number}').name}@{VERSIONS[-2][0]}" for number in range(BACKLOG_BUILDS)]
    for name in start_voters(network, world, ["listed", *backlog]):
        files = {"package.json": json.dumps({"name": name, "version": "1.0.0"})}
        world.uploads[name] = [Upload("1.0.0", time.time() - 90 * DAY, tarball(files))]
    network.owner("watch", "add", str(network.folder / "list.txt"))
    wait("the first verdict of the backlog", lambda: any(map(network.is_confirmed, backlog)))

    began = upload_hijack(world, listed, version)
    goals = [report("seconds from the upload of a listed hijack to its alert", await_alert(world, "listed") - began, ALERT_SECONDS_MAX)]
    if version == TAGGED:
        goals.append(
            report(f"of {len(backlog)} old releases were verified by then", sum(map(network.is_confirmed, backlog)), len(backlog) - 1)
        )
    goals.append(report("alerts about honest releases", sum("listed@" not in str(sent["data"]) for _, sent in world.messages), 0))
    return all(goals)


def by_volunteer(network: Network, world: World) -> bool:
    package = generated(world, "unlisted")
    start_voters(network, world, [])
    network.owner("watch", "add", str(network.folder / "list.txt"))
    network.owner("volunteer", "allow")
    network.set_up("helper", "--volunteer", network.url, "--name", "helper")
    # Until the network follows npm, only a setting of its own makes the volunteer read the whole feed.
    config, log = network.folder / "helper/node.toml", network.folder / "helper.log"
    config.write_text(config.read_text().replace("[watch]\n", '[watch]\nfeeds = ["npm"]\n'))
    polls = len(world.requests)
    network.run_node("helper")
    wait("the volunteer's watch", lambda: sum((one.node, one.package) == ("feed", "_changes") for one in world.requests[polls:]) > 8)
    began = upload_hijack(world, package)
    # The voters take only releases from after this command.
    time.sleep(2)
    network.owner("watch", "follow", "npm")
    seconds = await_alert(world, package.name) - began
    if f"build ended artifact={package.name}-" not in log.read_text():
        sys.exit("the volunteer has not built the hijack")
    wait("the volunteer's credit", lambda: json.loads(network.get("api/v1/volunteers"))["volunteers"][0]["confirmed"] == 1)
    return report("seconds from the upload of a hijack that only the volunteer sees to its alert", seconds, ALERT_SECONDS_MAX)


MEASUREMENTS: dict[str, Callable[[Network, World], bool]] = {
    "listed": of_listed,
    "untagged": partial(of_listed, version=UNTAGGED),
    "volunteer": by_volunteer,
}


def measure(name: str, programs: Path) -> bool:
    with ExitStack() as running:
        folder = Path(running.enter_context(tempfile.TemporaryDirectory()))
        # Builds run as another user.
        folder.chmod(0o755)
        world = ListedWorld(folder / "forge")
        return MEASUREMENTS[name](Network(programs, folder, world, running), world)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory of the programs")
    parser.add_argument("--only", choices=MEASUREMENTS, help="make only this measurement")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    goals = [measure(name, options.programs.resolve()) for name in MEASUREMENTS if options.only in (None, name)]
    return int(not all(goals))


if __name__ == "__main__":
    sys.exit(main())
