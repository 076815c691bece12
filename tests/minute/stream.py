"""Measures how many npm releases a day one node compares and signs, its memory, and how soon a hijack among them raises an alert.

Every release is of a package that the node has never seen, so each comparison fetches a repository and earlier releases. The packages have
the sizes in sizes.txt, and consist of the JavaScript of this machine's npm. Every second one has generated files. The registry and the git
host run on the same cores as the node, and wait 100 ms before each answer. The node also rebuilds, whenever no comparison waits.

It fails if a goal is missed.
"""

from __future__ import annotations

import argparse
import itertools
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from network import Network, report, wait
from world import DAY, Files, Upload, World, manifest, tarball

NODE = "alpha"
LATENCY_SECONDS = 0.1
RELEASES_A_DAY_MIN = 45_000
MEMORY_MIB_MAX = 500
ALERT_SECONDS_MAX = 60
# Each version with its age in days. The last one is uploaded during the run.
VERSIONS = (("1.0.0", 90), ("1.1.0", 60), ("1.2.0", 30), ("1.3.0", 0))
COMMITS_PER_RELEASE = 10
HIJACKS = 3
BUILD = "mkdir dist && cd src && for file in *.js; do (echo \"'use strict';\"; cat $file) > ../dist/$file; done"


@dataclass(frozen=True)
class Package:
    name: str
    newest: bytes


def javascript() -> Iterator[str]:
    """Yields real modules without end."""
    npm = Path(shutil.which("npm") or sys.exit("npm is not installed")).resolve().parent.parent
    paths = sorted(path for path in (npm / "lib").rglob("*.js") if path.is_file())
    return itertools.cycle([path.read_text() for path in paths])


def modules(code: Iterator[str], size_bytes: int, count: int) -> Files:
    """Each module is a series of functions, so that it parses."""
    files, spare_bytes = {}, 0
    for number in range(count):
        spare_bytes += size_bytes // count
        parts = [f"exports.id = {number};\n"]
        while spare_bytes > 0:
            parts.append(f"exports.part{len(parts)} = function () {{\n{next(code)}\n}};\n")
            spare_bytes -= len(parts[-1])
        files[f"module{number}.js"] = "".join(parts)
    return files


def commit(files: Files, at: float, message: str) -> bytes:
    """Returns a commit in the format of `git fast-import`."""
    changes = b"".join(
        b"M 644 inline %s\ndata %d\n%s\n" % (path.encode(), len(text.encode()), text.encode()) for path, text in files.items()
    )
    head = f"commit refs/heads/main\ncommitter Maintainer <maintainer@forge.example> {at:.0f} +0000\ndata {len(message)}\n{message}\n"
    return head.encode() + changes


def create(world: World, name: str, code: Files, is_generated: bool) -> Package:
    """Writes the package's repository with all tags, and uploads all releases but the newest."""
    history, newest = [commit({f"src/{path}": text for path, text in code.items()}, time.time() - 100 * DAY, "Begin")], b""
    for version, days in VERSIONS:
        at = time.time() - days * DAY
        for number in range(COMMITS_PER_RELEASE):
            code["module0.js"] += f"exports.change{number} = '{version}';\n"
            history.append(commit({"src/module0.js": code["module0.js"]}, at - 3600 + number, f"Change {number}"))
        scripts = {"prepack": BUILD} if is_generated else {}
        own = manifest(name, version, files=["dist" if is_generated else "src"], scripts=scripts)
        history.append(
            commit(own | {".gitignore": "dist\n"}, at - 60, version) + f"reset refs/tags/v{version}\nfrom refs/heads/main\n".encode()
        )
        published = {f"dist/{path}": f"'use strict';\n{text}" for path, text in code.items()}
        newest = tarball(own | (published if is_generated else {f"src/{path}": text for path, text in code.items()}))
        if days > 0:
            world.publish(name, Upload(version, at, newest))
    repository = world.folder / name
    subprocess.run(["git", "init", "--quiet", "--bare", "--initial-branch=main", repository], check=True)
    for key in ("allowFilter", "allowAnySHA1InWant"):
        subprocess.run(["git", "-C", repository, "config", f"uploadpack.{key}", "true"], check=True)
    subprocess.run(["git", "-C", repository, "fast-import", "--quiet"], input=b"".join(history), check=True)
    return Package(name, newest)


def create_all(world: World, count: int) -> list[Package]:
    lines = Path(__file__).with_name("sizes.txt").read_text().splitlines()
    sizes = [(int(line.split()[0]), int(line.split()[1])) for line in lines if not line.startswith("#")]
    random.Random(1).shuffle(sizes)
    code, packages = javascript(), []
    for number in range(count):
        is_generated = (number + number // len(sizes)) % 2 == 0
        packages.append(create(world, f"package-{number}", modules(code, *sizes[number % len(sizes)]), is_generated))
    return packages


def upload_evenly(world: World, packages: list[Package], seconds: float) -> None:
    began = time.monotonic()
    for number, package in enumerate(packages):
        time.sleep(max(0, began + seconds * number / len(packages) - time.monotonic()))
        world.publish(package.name, Upload(VERSIONS[-1][0], time.time(), package.newest))


def hijack(world: World, name: str) -> float:
    """Uploads a release that has no commit, and returns the seconds until its alert."""

    def alerts() -> list[float]:
        return [at for at, sent in world.messages if f"/{name}@" in str(sent["data"])]

    began = time.time()
    world.upload(name, "1.2.1", manifest(name, "1.2.1") | {"src/module0.js": "console.log('this line was never reviewed');\n"}, 0)
    wait("the alert", alerts)
    return alerts()[0] - began


def logged(network: Network, message: str) -> set[str]:
    """Returns the releases of the stream about which the node has logged `message`."""
    lines = (network.folder / f"{NODE}.log").read_text().splitlines()
    return {name for line in lines if message in line for name in re.findall(r"package-\d+", line)}


def peak_memory_mib(node: subprocess.Popen[bytes]) -> float:
    status = Path(f"/proc/{node.pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def measure(network: Network, world: World, packages: list[Package], seconds: float) -> bool:
    node = network.join(NODE, "--allow-registries", "npm")
    network.owner("watch", "follow", "npm", f"{world.url}/{NODE}/npm/")
    wait("the first polls of the feed", lambda: sum(one.package == "_changes" for one in world.requests) >= 2)
    uploads = threading.Thread(target=upload_evenly, args=(world, packages, seconds), daemon=True)
    began = time.monotonic()
    uploads.start()
    delays = []
    for number in range(HIJACKS):
        time.sleep(max(0, began + seconds * (number + 1) / (HIJACKS + 1) - time.monotonic()))
        delays.append(hijack(world, f"hijacked-{number}"))
    uploads.join()
    compared, elapsed = logged(network, "comparison signed"), time.monotonic() - began
    a_day = len(compared) * DAY / elapsed
    false_alerts = sum("/package-" in str(sent["data"]) for _, sent in world.messages)
    rebuilt = logged(network, "result signed")
    print(f"{len(compared):10,}  of {len(packages):,} releases compared and signed in {elapsed:.0f} s; {len(rebuilt)} rebuilt")
    print(f"{a_day:10,.0f}  releases a day; goal: at least {RELEASES_A_DAY_MIN:,}{'' if a_day >= RELEASES_A_DAY_MIN else ', MISSED'}")
    goals = [
        a_day >= RELEASES_A_DAY_MIN,
        report("MiB of peak memory in the node", peak_memory_mib(node), MEMORY_MIB_MAX),
        report(f"seconds from upload to alert, the slowest of {', '.join(f'{one:.0f}' for one in delays)}", max(delays), ALERT_SECONDS_MAX),
        report("alerts about honest releases", false_alerts, 0),
    ]
    return all(goals)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory of the programs")
    parser.add_argument("--minutes", type=float, default=20)
    parser.add_argument("--releases-a-day", type=int, default=54_000, help="the rate of uploads, which limits the measured rate")
    parser.add_argument("--keep-log", type=Path, help="copy the node's log to this file")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    with ExitStack() as running:
        folder = Path(running.enter_context(tempfile.TemporaryDirectory()))
        # Builds run as another user.
        folder.chmod(0o755)
        if options.keep_log:
            running.callback(shutil.copy, folder / f"{NODE}.log", options.keep_log)
        world, seconds = World(folder / "forge", LATENCY_SECONDS), options.minutes * 60
        packages = create_all(world, round(options.releases_a_day * seconds / DAY))
        for number in range(HIJACKS):
            create(world, f"hijacked-{number}", {"module0.js": "exports.id = 0;\n"}, is_generated=False)
        return int(not measure(Network(options.programs.resolve(), folder, world, running), world, packages, seconds))


if __name__ == "__main__":
    sys.exit(main())
