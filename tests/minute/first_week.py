"""Measures how soon a new network with a full watch list raises its alerts, with the settings that `setup` writes.

The list has 20,000 npm entries. Some are pinned releases that need a build, which are the backlog. The others name no repository, so
their comparison decides. A payload in generated code is uploaded for a listed package while the backlog waits. After the backlog,
another one is uploaded for an unlisted package, before the voters follow the whole registry, so that only the volunteer sees it.

It fails if an alert does not come, if the first one comes after the backlog, or if an honest release raises one.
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
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from network import Network, report, wait
from stream import VERSIONS, Package, create
from world import DAY, Upload, World, tarball

VOTERS = ("alpha", "bravo", "charlie")
LIST_LENGTH = 20_000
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


def upload_hijack(world: World, package: Package) -> float:
    """Uploads the newest release, which has its tag, with one more line in a generated file."""
    files = {}
    with tarfile.open(fileobj=io.BytesIO(package.newest)) as archive:
        for member in archive:
            if content := archive.extractfile(member):
                files[member.name.removeprefix("package/")] = content.read().decode()
    files["dist/module0.js"] += "exports.change0 = exports.name + exports.change1;\n"
    world.publish(package.name, Upload(VERSIONS[-1][0], time.time(), tarball(files)))
    return time.time()


def await_alert(world: World, name: str) -> float:
    def alerts() -> list[float]:
        return [at for at, sent in world.messages if sent["type"] == "verdict.published" and f"/{name}@" in sent["data"]["package"]]

    wait(f"the alert about {name}", alerts, ALERT_SECONDS_MAX)
    return alerts()[0]


def write_list(network: Network, world: World, backlog: list[str]) -> Path:
    plain = [f"plain-{number}" for number in range(LIST_LENGTH - len(backlog) - 1)]
    for name in plain:
        files = {"package.json": json.dumps({"name": name, "version": "1.0.0"})}
        world.uploads[name] = [Upload("1.0.0", time.time() - 90 * DAY, tarball(files))]
    path = network.folder / "list.txt"
    path.write_text("".join(f"pkg:npm/{entry}\n" for entry in ["listed", *backlog, *plain]))
    return path


def measure(network: Network, world: World, backlog_length: int) -> bool:
    listed, unlisted = generated(world, "listed"), generated(world, "unlisted")
    backlog = [f"{generated(world, f'old-{number}').name}@{VERSIONS[-2][0]}" for number in range(backlog_length)]
    for node in VOTERS:
        network.join(node, "--allow-registries", "npm")
    network.owner("watch", "feed", "npm", f"{world.url}/feed/npm/")
    network.owner("watch", "add", str(write_list(network, world, backlog)))
    wait("the first verdict of the backlog", lambda: any(map(network.is_confirmed, backlog)))

    began = upload_hijack(world, listed)
    goals = [report("seconds from the upload of a listed hijack to its alert", await_alert(world, "listed") - began, ALERT_SECONDS_MAX)]
    goals.append(report(f"of {len(backlog)} old releases were verified by then", sum(map(network.is_confirmed, backlog)), len(backlog) - 1))
    wait("the end of the backlog", lambda: all(map(network.is_confirmed, backlog)), ALERT_SECONDS_MAX)

    goals.append(by_volunteer(network, world, unlisted))
    goals.append(report("alerts about honest releases", sum("listed@" not in str(sent["data"]) for _, sent in world.messages), 0))
    return all(goals)


def by_volunteer(network: Network, world: World, package: Package) -> bool:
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


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory of the programs")
    parser.add_argument("--backlog", type=int, default=40, help="the number of old releases that need a build")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    with ExitStack() as running:
        folder = Path(running.enter_context(tempfile.TemporaryDirectory()))
        # Builds run as another user.
        folder.chmod(0o755)
        world = ListedWorld(folder / "forge")
        return int(not measure(Network(options.programs.resolve(), folder, world, running), world, options.backlog))


if __name__ == "__main__":
    sys.exit(main())
