#!/usr/bin/env python3
"""Compares the processor time of rebuilds with that of their peers, on real npm releases.

Options that this script does not know, such as `--git-mirror`, are passed to `quorate-node rebuild`.
The exit code is 1 if a goal is missed.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

# Releases whose commits have a lock file of npm.
LOCKED = [("minimatch", "10.2.5"), ("fdir", "6.5.0"), ("cookie", "1.1.1"), ("tinyexec", "0.3.0")]
# One script builds this whole workspace.
BUILT_TOGETHER = [
    ("parse5", "8.0.0"),
    ("parse5-htmlparser2-tree-adapter", "8.0.0"),
    ("parse5-parser-stream", "8.0.0"),
    ("parse5-sax-parser", "8.0.0"),
    ("parse5-html-rewriting-stream", "8.0.0"),
]
# This workspace needs a second registry, so it cannot be installed as a whole.
BUILT_APART = [
    ("@eslint/config-helpers", "0.5.5"),
    ("@eslint/compat", "2.0.5"),
    ("@eslint/core", "1.2.1"),
    ("@eslint/object-schema", "3.0.5"),
    ("@eslint/plugin-kit", "0.7.1"),
]
MISS, MATCH = ("postcss", "8.5.19"), ("postcss", "8.5.6")

Release = tuple[str, str]


def processor_seconds(command: list[str], directory: Path, variables: dict[str, str]) -> tuple[float, int]:
    """Runs a command, and returns its processor time with that of its children, and its exit code."""
    child = subprocess.Popen(command, cwd=directory, env=os.environ | variables, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_utime + usage.ru_stime, child.returncode


@dataclass(frozen=True)
class Node:
    command: list[str]
    work: Path

    def rebuild(self, releases: list[Release], cache: str, is_match: bool, *options: str) -> tuple[float, list[dict[str, Any]]]:
        """Rebuilds the releases in one process, and returns its processor time and their results."""
        directory = Path(tempfile.mkdtemp(dir=self.work))
        files = [{"ecosystem": "npm", "name": name, "version": at, "artifact": f"{Path(name).name}-{at}.tgz"} for name, at in releases]
        (directory / "list.json").write_text(json.dumps(files))
        arguments = ["--list", "list.json", "--out", "results.json", "--cache-dir", str(self.work / cache), *options]
        seconds, _ = processor_seconds([*self.command, *arguments], directory, {})
        results = json.loads((directory / "results.json").read_text())
        for result in results:
            if not result.get("attempts") or (result["result"] in ("identical", "equivalent")) != is_match:
                sys.exit(f"a rebuild has another result than this benchmark needs; see {directory}")
        return seconds, results

    def by_hand(self, release: Release, source: dict[str, str], mirrors: str) -> float:
        """Clones the release's tag, and runs the commands of its recipe with an empty npm cache."""
        printing = [f"pkg:npm/{quote(release[0])}@{release[1]}", "--print-recipe", "--cache-dir", str(self.work / release[0])]
        recipe = tomllib.loads(subprocess.check_output([*self.command, *printing, "--machine-toolchains"], text=True))
        owner, name = source["uri"].split("/")[-2:]
        tag, mirror = source["ref"].removeprefix("refs/tags/"), mirrors.format(owner=owner, name=name)
        steps = [f"git clone --depth 1 --branch {tag} file://{mirror} source", "cd source", "npm ci --ignore-scripts"]
        steps += [*(step["run"] for step in recipe["build"]), "npm pack --ignore-scripts --script-shell=/bin/true"]
        with tempfile.TemporaryDirectory(dir=self.work) as directory:
            variables = {"npm_config_cache": f"{directory}/cache", "npm_config_audit": "false"}
            seconds, code = processor_seconds(["bash", "-ec", "\n".join(steps)], Path(directory), variables)
        if code != 0:
            sys.exit(f"these commands ended with exit code {code}: {steps}")
        return seconds


def report(subject: str, seconds: float, peer_seconds: float, ratio_max: float) -> bool:
    ratio = seconds / peer_seconds
    verdict = "met" if ratio <= ratio_max else "MISSED"
    print(f"{subject}: {seconds:.1f} s against {peer_seconds:.1f} s, or {ratio:.2f} times; goal: {ratio_max}, {verdict}", flush=True)
    return ratio <= ratio_max


def first_rebuilds(node: Node, mirrors: str) -> bool:
    """Both sides use this machine's node and npm, and begin with an empty cache."""
    own, by_hand = 0.0, 0.0
    for release in LOCKED:
        seconds, results = node.rebuild([release], release[0], True, "--machine-toolchains")
        own += seconds
        by_hand += node.by_hand(release, results[0]["source"], mirrors)
    return report("first rebuilds, and the same commands by hand", own, by_hand, 1.3)


def one_commit(node: Node, releases: list[Release]) -> bool:
    """A first run fills the download cache. No stage outlasts its process."""
    node.rebuild(releases[:1], "shared", True)
    one, _ = node.rebuild(releases[:1], "shared", True)
    five, _ = node.rebuild(releases, "shared", True)
    return report(f"five packages of one commit, and {releases[0][0]} alone", five, one, 1.5)


def miss(node: Node) -> bool:
    """A first run of each fills the download cache, and leaves the control."""
    node.rebuild([MATCH], "shared", True)
    node.rebuild([MISS], "shared", False)
    missed, _ = node.rebuild([MISS], "shared", False)
    matched, _ = node.rebuild([MATCH], "shared", True)
    return report("a miss, and a match of that package", missed, matched, 2)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("node", type=Path, help="the program quorate-node")
    parser.add_argument("mirrors", help="the path of each mirror, with {owner} and {name}")
    parser.add_argument("work", type=Path, help="an empty directory")
    arguments, options = parser.parse_known_args()
    node = Node([str(arguments.node.resolve()), "rebuild", *options], arguments.work.resolve())
    met = [first_rebuilds(node, arguments.mirrors), one_commit(node, BUILT_TOGETHER), one_commit(node, BUILT_APART), miss(node)]
    return int(not all(met))


if __name__ == "__main__":
    sys.exit(main())
