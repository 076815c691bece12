#!/usr/bin/env python3
"""Scans the lock files of `first-day.json` after `quorate init`, and counts the packages that fail or are held until accepted.

The projects on which the rules were tuned are left out. Options that this script does not know are passed to `quorate scan`.
A package is left out if a mirror or the time limit kept it from being inspected. Any other error counts against the scan.
The exit code is 1 if more than 2 in 1,000 block. Warnings are counted separately, because they are no passes.
"""

import argparse
import json
import os
import subprocess
import sys
from pathlib import Path

from history import Json, git, is_benchmark_limit

BLOCKED_PER_1000_MAX = 2


def scan(project: Json, options: argparse.Namespace, scan_options: list[str]) -> list[Json]:
    """Returns the results of a project's packages, and keeps the report beside its lock file."""
    owner, name = project["repository"].split("/")[-2:]
    mirror = Path(options.mirrors.format(owner=owner, name=name))
    if not mirror.is_dir():
        sys.exit(f"{project['repository']} has no mirror at {mirror}")
    lock_file = options.work / name / project["lockFile"]
    lock_file.parent.mkdir(parents=True, exist_ok=True)
    lock_file.write_bytes(git(mirror, "cat-file", "blob", f"{project['commit']}:{project['lockFile']}"))
    checkout = options.work / name
    git(checkout, "init", "--quiet")
    git(checkout, "add", project["lockFile"])
    git(checkout, "-c", "user.name=Benchmark", "-c", "user.email=benchmark@example.com", "commit", "--allow-empty", "--message=Pin")
    quorate, cache = options.quorate.absolute(), options.work.absolute() / "cache"
    subprocess.run([quorate, "init", "--ci", "none"], cwd=checkout, stdout=subprocess.DEVNULL, check=True)
    command = [quorate, "scan", "--format=json", f"--cache-dir={cache}", *scan_options]
    ended = subprocess.run(command, cwd=checkout, env={**os.environ, "GOSUMDB": "off"}, capture_output=True, text=True, check=False)
    if not ended.stdout:
        sys.exit(ended.stderr)
    lock_file.with_name("report.json").write_text(ended.stdout)
    return [package for package in json.loads(ended.stdout)["packages"] if package["status"] != "skipped"]


def is_blocked(package: Json) -> bool:
    return package["status"] in ("fail", "error") or (package["status"] == "hold" and not package.get("holdEnds"))


def counts(packages: list[Json]) -> str:
    warnings = sum(package["status"] == "warn" for package in packages)
    waiting = sum(bool(package.get("holdEnds")) for package in packages)
    return f"{sum(map(is_blocked, packages))} of {len(packages)} block, {warnings} have a warning, and {waiting} wait for a cooldown"


def print_project(name: str, packages: list[Json], left_out: int) -> None:
    for package in packages:
        if package["status"] != "pass":
            print(f"    {package['status']} {package['package']}: {package['reason']!r}")
    print(f"{name}: {counts(packages)}; {left_out} are left out", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("quorate", type=Path, help="the `quorate` program")
    parser.add_argument("mirrors", help="path of each repository's git directory, with {owner} and {name}")
    parser.add_argument("work", type=Path, help="directory for the cache and the reports")
    options, scan_options = parser.parse_known_args()
    counted: list[Json] = []
    for project in json.loads(Path(__file__).with_name("first-day.json").read_text()):
        if not project["usedForTuning"]:
            packages = scan(project, options, scan_options)
            inspected = [package for package in packages if not is_benchmark_limit(package)]
            print_project(project["repository"], inspected, len(packages) - len(inspected))
            counted += inspected
    is_met = bool(counted) and 1000 * sum(map(is_blocked, counted)) <= BLOCKED_PER_1000_MAX * len(counted)
    print(f"{counts(counted)}. The goal, {BLOCKED_PER_1000_MAX} in 1,000, is {'met' if is_met else 'MISSED'}.")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
