#!/usr/bin/env python3
"""Replays the last lock file changes of real projects, and counts how many `quorate scan` passes on the day they were merged.

Each change is scanned without and with `--rebuild`. Without it, unchecked code has no cooldown, because nothing but time could end that
hold. The exit code is 1 unless at least 40 changes were run in each mode, and 95 % of those passed. A change is not run if a mirror or the
time limit kept a package from being inspected, and no other package stopped it.
"""

import argparse
import json
import math
import os
import re
import resource
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import islice
from pathlib import Path
from typing import Any

CHANGES_PER_PROJECT = 20
CHANGES_RUN_MIN = 40
GOAL_PERCENT = 95
DEFAULT_COOLDOWN_HOURS = {"unchecked": 48, "weak_signal": 48, "strong_signal": 14 * 24}
MODES = {False: "without --rebuild", True: "with --rebuild"}
# The reasons for an error that are limits of the benchmark. Any other error counts against the scan.
BENCHMARK_LIMIT = re.compile(r"\b(?:no-mirror|mirror-ends)[:\]]|\bstopped after \d+ second")
RECORDED_MEMBERS = ("package", "status", "evidence", "signals", "holdEnds", "state", "reason")
# The user's git settings, such as hooks and commit signing, must not apply to the scratch repositories.
GIT_ENVIRONMENT = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}

Json = dict[str, Any]
Release = tuple[str, str]


@dataclass(frozen=True)
class Project:
    name: str
    mirror: Path
    last_commit: str
    lock: str
    manifest: str

    def read(self, revision: str, file: str) -> bytes:
        """Returns the content of a file, which is empty if the revision does not have it."""
        exists = git(self.mirror, "ls-tree", revision, "--", file)
        return git(self.mirror, "cat-file", "blob", f"{revision}:{file}") if exists else b""


@dataclass(frozen=True)
class Change:
    project: Project
    commit: str
    parent: str
    merged: datetime
    subject: str
    releases: frozenset[Release]

    def __str__(self) -> str:
        return f"{self.project.name} {self.commit[:8]} {self.merged:%Y-%m-%d} {self.subject}"


Results = dict[tuple[str, bool], Json]


def git(directory: Path, *arguments: str) -> bytes:
    return subprocess.check_output(["git", "-C", str(directory), *arguments], env=GIT_ENVIRONMENT)


def read_projects(mirror_rule: str) -> list[Project]:
    """Returns the projects of `history.json`, which lists the cheapest first."""
    prefix, _, template = mirror_rule.partition("=")
    projects = []
    for entry in json.loads(Path(__file__).with_suffix(".json").read_text()):
        if not entry["repository"].startswith(prefix):
            sys.exit(f"the mirror rule does not cover {entry['repository']}")
        owner, name = entry["repository"].split("/")[-2:]
        mirror = Path(template.format(owner=owner, name=name))
        projects.append(Project(name, mirror, entry["commit"], entry["lock"], entry["manifest"]))
    return projects


def nested_npm_releases(parent: Json) -> Iterator[Release]:
    """Reads version 1 of `package-lock.json`."""
    for name, package in parent.get("dependencies", {}).items():
        yield name, package["version"]
        yield from nested_npm_releases(package)


def pinned_releases(project: Project, revision: str) -> set[Release]:
    """Returns the releases that the lock file pins. The scan is not asked, because the choice of changes must not depend on it."""
    text = project.read(revision, project.lock).decode()
    if not text:
        return set()
    if project.lock == "go.sum":
        lines = (line.split() for line in text.splitlines() if line)
        return {(module, version) for module, version, _ in lines if not version.endswith("/go.mod")}
    if project.lock == "package-lock.json":
        lock = json.loads(text)
        if "packages" not in lock:
            return set(nested_npm_releases(lock))
        return {(path.rpartition("node_modules/")[2], package["version"]) for path, package in lock["packages"].items() if path}
    # `Cargo.lock` also lists the project's own crates, which have no source.
    packages = tomllib.loads(text)["package"]
    return {(package["name"], package["version"]) for package in packages if project.lock != "Cargo.lock" or "source" in package}


def changes_of(project: Project) -> Iterator[Change]:
    """Yields the first-parent commits that pin a new release, newest first."""
    log = git(project.mirror, "log", "--first-parent", "--min-parents=1", "--format=%H %ct %s", project.last_commit, "--", project.lock)
    for line in log.decode().splitlines():
        commit, seconds, subject = line.split(" ", 2)
        parent = f"{commit}^"
        if releases := pinned_releases(project, commit) - pinned_releases(project, parent):
            yield Change(project, commit, parent, datetime.fromtimestamp(int(seconds), UTC), subject, frozenset(releases))


def settings_for(merged: datetime, rebuild: bool) -> str:
    """Lengthens each cooldown by the time since the merge, so that it holds now exactly what the default would have held then."""
    minutes_since = math.ceil((time.time() - merged.timestamp()) / 60)
    minutes = {key: hours * 60 + minutes_since for key, hours in DEFAULT_COOLDOWN_HOURS.items()}
    if not rebuild:
        minutes["unchecked"] = 0
    return "[cooldown]\n" + "".join(f'{key} = "{value}m"\n' for key, value in minutes.items())


def write_dependency_files(directory: Path, project: Project, revision: str) -> None:
    for file in (project.lock, project.manifest):
        if content := project.read(revision, file):
            (directory / file).write_bytes(content)


def check_out(directory: Path, change: Change, rebuild: bool) -> None:
    """Makes a repository whose `HEAD` has the dependency files before the change, and whose working tree has those after it."""
    git(directory, "init", "--quiet", "--initial-branch=main")
    write_dependency_files(directory, change.project, change.parent)
    (directory / "quorate.toml").write_text(settings_for(change.merged, rebuild))
    git(directory, "add", ".")
    git(directory, "-c", "user.name=Benchmark", "-c", "user.email=benchmark@example.org", "commit", "--quiet", "--message=base")
    write_dependency_files(directory, change.project, change.commit)


def scan_command(options: argparse.Namespace, rebuild: bool) -> list[str]:
    command = [str(options.quorate.absolute()), "scan", "--since", "HEAD", "--format", "json", "--no-git-direct", "--no-debian"]
    command += ["--git-mirror", options.mirror_rule, "--git-mirror-ends-file", str(options.ends_file.absolute())]
    command += ["--cache-dir", str(options.dir.absolute() / "cache"), "--time-limit", str(options.time_limit)]
    if rebuild:
        command += ["--rebuild", "--dir", str(options.dir.absolute() / "node")]
    return command


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def replay(change: Change, rebuild: bool, options: argparse.Namespace) -> Json:
    """Scans a change. The result has an `error` if the scan wrote no report."""
    cpu_before = children_cpu_seconds()
    with tempfile.TemporaryDirectory() as directory:
        check_out(Path(directory), change, rebuild)
        environment = {**os.environ, "GOSUMDB": "off", "QUORATE_OSV": "off"}
        ended = subprocess.run(scan_command(options, rebuild), cwd=directory, env=environment, capture_output=True, text=True, check=False)
    result = {
        "project": change.project.name,
        "commit": change.commit,
        "merged": change.merged.isoformat(),
        "rebuild": rebuild,
        "exitCode": ended.returncode,
        "cpuSeconds": round(children_cpu_seconds() - cpu_before, 1),
    }
    if ended.returncode not in (0, 1, 3) or not ended.stdout:
        return {**result, "packages": [], "error": ended.stderr.strip()[-2000:]}
    packages = json.loads(ended.stdout)["packages"]
    return {**result, "packages": [{name: package[name] for name in RECORDED_MEMBERS if name in package} for package in packages]}


def stopped_packages(result: Json) -> list[Json]:
    return [package for package in result["packages"] if package.get("status") not in ("pass", "skipped")]


def is_benchmark_limit(package: Json) -> bool:
    return package.get("status") == "error" and BENCHMARK_LIMIT.search(package["reason"]) is not None


def outcome(result: Json) -> str:
    """Returns `passed`, `stopped` or `not run`. Every change pins a new release, so an empty report does not count as a pass."""
    if result["exitCode"] == 0 and result["packages"]:
        return "passed"
    stopped = stopped_packages(result)
    return "not run" if stopped and all(is_benchmark_limit(package) for package in stopped) else "stopped"


def causes(result: Json) -> Iterator[str]:
    if not result["packages"]:
        yield f"exit code {result['exitCode']}: {result.get('error', 'the report has no package')}"
    for package in stopped_packages(result):
        signals = [f"{signal['strength']} {signal['kind']}" for signal in package.get("signals", [])]
        facts = ", ".join(fact for fact in (package["state"], package.get("evidence"), *signals) if fact)
        yield f"{package.get('status')} {package['package']} ({facts}): {package['reason']}"


def read_results(out: Path) -> Results:
    lines = out.read_text().splitlines() if out.exists() else []
    return {(result["commit"], result["rebuild"]): result for result in map(json.loads, lines)}


def replay_missing(changes: list[Change], rebuild: bool, results: Results, options: argparse.Namespace) -> None:
    for change in changes:
        if (change.commit, rebuild) in results:
            continue
        result = replay(change, rebuild, options)
        results[change.commit, rebuild] = result
        print(f"{outcome(result):<8}{result['cpuSeconds']:6.1f} s  {MODES[rebuild]}  {change}", file=sys.stderr, flush=True)
        # A scan that wrote no report is not saved, so that the next run tries it again.
        if "error" not in result:
            with options.out.open("a") as out:
                out.write(json.dumps(result) + "\n")


def print_causes(changes: list[Change], rebuild: bool, results: Results) -> None:
    for change in changes:
        result = results.get((change.commit, rebuild))
        if result and outcome(result) != "passed":
            print(f"{outcome(result)} {MODES[rebuild]}: {change}", *causes(result), sep="\n    ")


def print_share(label: str, changes: list[Change], rebuild: bool, results: Results) -> bool:
    """Returns whether these changes meet the goal."""
    replayed = [results[change.commit, rebuild] for change in changes if (change.commit, rebuild) in results]
    outcomes = [outcome(result) for result in replayed]
    passed = outcomes.count("passed")
    run = passed + outcomes.count("stopped")
    share = f" ({100 * passed / run:.1f} %)" if run else ""
    cpu_seconds = sum(result["cpuSeconds"] for result in replayed)
    print(f"{label}, {MODES[rebuild]}: {passed} of {run} passed{share}, {len(changes) - run} not run, {cpu_seconds:.0f} CPU seconds")
    return run >= CHANGES_RUN_MIN and 100 * passed >= GOAL_PERCENT * run


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate", type=Path, help="the `quorate` program, with `quorate-node` beside it")
    parser.add_argument("mirror_rule", help="PREFIX=TEMPLATE, where TEMPLATE is an absolute path with {owner} and {name}")
    parser.add_argument("ends_file", type=Path, help="the file for `--git-mirror-ends-file`")
    parser.add_argument("--out", type=Path, required=True, help="gets one JSON line for each scan; scans that it has are not repeated")
    parser.add_argument("--dir", type=Path, required=True, help="directory for the cache and the rebuilds, which can be kept between runs")
    parser.add_argument("--project", action="append", help="replay only the project with this repository name; can be repeated")
    parser.add_argument("--limit", type=int, default=CHANGES_PER_PROJECT, help="number of changes of each project (default: %(default)s)")
    parser.add_argument("--no-rebuild", action="store_true", help="start no scan with `--rebuild`")
    parser.add_argument("--time-limit", type=int, default=300, help="seconds for each package (default: %(default)s)")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    projects = read_projects(options.mirror_rule)
    if unknown := set(options.project or []) - {project.name for project in projects}:
        sys.exit(f"no such project: {', '.join(sorted(unknown))}")
    chosen = [project for project in projects if not options.project or project.name in options.project]
    # The oldest change comes first, so that the cache learns about releases in the same order as the project did.
    by_project = {project.name: list(islice(changes_of(project), options.limit))[::-1] for project in chosen}
    changes = [change for own in by_project.values() for change in own]

    results = read_results(options.out)
    options.out.parent.mkdir(parents=True, exist_ok=True)
    modes = [False] if options.no_rebuild else list(MODES)
    for rebuild in modes:
        replay_missing(changes, rebuild, results, options)

    meets_goal = True
    for rebuild in modes:
        print_causes(changes, rebuild, results)
        for name, own in by_project.items():
            print_share(name, own, rebuild, results)
        meets_goal &= print_share("all", changes, rebuild, results)
    print(f"The goal of {GOAL_PERCENT} % of at least {CHANGES_RUN_MIN} changes is {'met' if meets_goal else 'MISSED'}.")
    return 0 if meets_goal else 1


if __name__ == "__main__":
    sys.exit(main())
