#!/usr/bin/env python3
"""Times the first `quorate scan` of whole projects against shallow clones of the same tags, and checks the goals for a first scan.

A git host on the loopback interface adds 50 ms to each request. Three projects are real: their packages come from this machine's
registries, and their repositories from local mirrors. The fourth is generated, and has a loopback registry with the same delay.
A real package is left out of the scan and of the clones if its mirror is missing, ends before the release, or lacks files of its tag.
The exit code is 1 if a goal is missed. The benchmark needs Linux.
"""

import argparse
import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from workload.generated import FULL_SIZE, PACKAGES_MIN, generated_project
from workload.project import GIT_ENVIRONMENT, REGISTRY_PLACEHOLDER, Json, Project, Source
from workload.real import FORGE, LOCKS, Mirrors, real_project
from workload.servers import Request, Server, git_host, npm_registry

TIME_RATIO_MAX = 1.5
REQUESTS_PER_REPOSITORY_MAX = 4
SECOND_SCAN_SECONDS_MAX = 1
MEBIBYTES_MAX = 400
REFUSE_EVERY = 20
EXAMPLES_MAX = 5
OPTIONAL_STEPS = ("clones", "second", "rate-limit", "all-history")
# The scan believes a "not found" only while the host serves a repository that is known to be public. It knows one on each public host.
PUBLIC_REPOSITORY = "well-known/public"


@dataclass(frozen=True)
class Row:
    """A line of the table. `is_met` is `None` for a figure that has no goal."""

    label: str
    value: str
    goal: str = ""
    is_met: bool | None = None
    details: tuple[str, ...] = ()

    def __str__(self) -> str:
        verdict = {None: "", True: "met", False: "MISSED"}[self.is_met]
        lines = [f"  {self.label:<42}{self.value:<34}{self.goal:<16}{verdict}".rstrip()]
        lines += [f"      {detail[:200]}" for detail in self.details[:EXAMPLES_MAX]]
        if len(self.details) > EXAMPLES_MAX:
            lines.append(f"      and {len(self.details) - EXAMPLES_MAX} more")
        return "\n".join(lines)


@dataclass(frozen=True)
class Scan:
    seconds: float
    # Includes the git processes that the scan starts.
    cpu_seconds: float
    server_cpu_seconds: float
    mebibytes: float
    git_requests: list[Request]
    registry_requests: list[Request]
    # The entries of the JSON report.
    packages: list[Json]


def cpu_seconds_so_far() -> float:
    """Returns the processor time of the benchmark and of all its finished child processes."""
    return sum(usage.ru_utime + usage.ru_stime for usage in map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)))


class Bench:
    """Runs the scans and the clones of one project against the same servers, and saves their reports and request logs."""

    def __init__(self, project: Project, options: argparse.Namespace, git: Server, registry: Server) -> None:
        self.project = project
        self.options = options
        self.git = git
        self.registry = registry
        self.directory: Path = options.work / "runs" / project.name
        self.cache = self.directory / "cache"
        shutil.rmtree(self.directory, ignore_errors=True)
        (self.directory / "project").mkdir(parents=True)
        (self.directory / "project" / project.lock_name).write_text(project.lock_text.replace(REGISTRY_PLACEHOLDER, registry.url))

    def save_requests(self, step: str) -> None:
        header = "start\tseconds\tstatus\tbytes\tsubject\tkind\tdetails\n"
        for name, server in (("git", self.git), ("registry", self.registry)):
            if server.requests:
                (self.directory / f"{step}.{name}.tsv").write_text(header + "".join(f"{request}\n" for request in server.requests))

    def scan_command(self, report: Path) -> list[str]:
        # The scan runs two comparisons for each job.
        command = [str(self.options.quorate), "scan", "--jobs", str(self.options.concurrency // 2), "--cache-dir", str(self.cache)]
        command += ["--report", f"json={report}", "--git-mirror", f"{FORGE}={self.git.url}/{{owner}}/{{name}}"]
        command += ["--git-public-repository", f"{self.git.url}/{PUBLIC_REPOSITORY}"]
        if self.project.registry:
            # Without `--all-files`, the scan would skip the platform packages that this machine does not install.
            command += ["--registry", f"npm={self.registry.url}/", "--all-files"]
        elif self.options.mirror_ends_file:
            command += ["--git-mirror-ends-file", str(self.options.mirror_ends_file)]
        return [*command, *self.options.scan_option]

    def scan(self, step: str, *flags: str, keep_cache: bool = False, refuse_every: int = 0) -> Scan:
        if not keep_cache:
            shutil.rmtree(self.cache, ignore_errors=True)
        report = self.directory / f"{step}.json"
        output = self.directory / f"{step}.txt"
        command = [*self.scan_command(report), *flags]
        environment = {**os.environ, "QUORATE_GIT_DIRECT": "never", "QUORATE_OSV": "off"}
        self.git.reset(refuse_every)
        self.registry.reset(refuse_every)
        cpu_before = cpu_seconds_so_far()
        began = time.monotonic()
        with output.open("w") as text:
            child = subprocess.Popen(command, cwd=self.directory / "project", env=environment, stdout=text, stderr=text)
            _, status, usage = os.wait4(child.pid, 0)
        seconds = time.monotonic() - began
        child.returncode = os.waitstatus_to_exitcode(status)
        self.save_requests(step)
        if child.returncode not in (0, 1, 3) or not report.exists():
            sys.exit(f"the scan `{step}` of {self.project.name} ended with code {child.returncode}:\n{output.read_text()[-2000:]}")
        cpu_seconds = usage.ru_utime + usage.ru_stime
        server_cpu_seconds = cpu_seconds_so_far() - cpu_before - cpu_seconds
        packages = json.loads(report.read_text())["packages"]
        return Scan(seconds, cpu_seconds, server_cpu_seconds, usage.ru_maxrss / 1024, self.git.requests, self.registry.requests, packages)

    def clone(self, source: Source, directory: Path) -> str | None:
        """Returns the error if the clone fails."""
        branch = ["--branch", source.tag] if source.tag else []
        command = ["git", "clone", "--quiet", "--depth", "1", *branch, f"{self.git.url}/{source.repository}", str(directory)]
        ended = subprocess.run(command, env=GIT_ENVIRONMENT, capture_output=True, text=True, check=False)
        return f"{source.repository} {source.tag}: {' '.join(ended.stderr.split())}" if ended.returncode else None

    def clone_rows(self, first: Scan) -> Iterator[Row]:
        sources = sorted(set(self.project.sources.values()))
        self.git.reset()
        self.registry.reset()
        with tempfile.TemporaryDirectory(dir=self.directory) as clones, ThreadPoolExecutor(self.options.concurrency) as pool:
            cpu_before = cpu_seconds_so_far()
            began = time.monotonic()
            errors = tuple(filter(None, pool.map(self.clone, sources, (Path(clones, str(number)) for number in range(len(sources))))))
            seconds = time.monotonic() - began
            cpu_seconds = cpu_seconds_so_far() - cpu_before
        self.save_requests("clones")
        untagged = sum(not source.tag for source in sources)
        yield Row(f"{len(sources)} shallow clones, {untagged} without a tag", f"{seconds:.1f} s, {cpu_seconds:.1f} CPU s with the server")
        if errors:
            yield Row("clones that failed", str(len(errors)), "0", False, errors)
        ratio = first.seconds / seconds
        yield Row("first scan against the clones", f"{ratio:.2f} times", f"at most {TIME_RATIO_MAX}", ratio <= TIME_RATIO_MAX)


def counted(values: Iterator[str]) -> str:
    return ", ".join(f"{count} {value}" for value, count in Counter(values).most_common()) or "none"


def traffic(requests: list[Request]) -> tuple[str, ...]:
    megabytes = sum(request.size for request in requests) / 1e6
    return (f"{counted(request.kind for request in requests)}; {megabytes:.1f} MB",) if requests else ()


def first_scan_rows(project: Project, first: Scan) -> Iterator[Row]:
    yield Row("first scan", f"{first.seconds:.1f} s, {first.cpu_seconds:.1f} CPU s")
    yield Row("the servers during that scan", f"{first.server_cpu_seconds:.1f} CPU s")
    # A scan that skips packages or gives up on them is fast for the wrong reason.
    answered = {release_of(package) for package in first.packages if package["status"] not in ("error", "skipped")}
    errors = tuple(f"{package['package']}: {package['reason']}" for package in first.packages if package["status"] == "error")
    is_complete = len(answered) == len(project.sources) and not errors
    yield Row("packages with a result", f"{len(answered)} of {len(project.sources)}", "all", is_complete, errors)
    results = counted(f"{package['status']} ({package.get('evidence', 'no evidence')})" for package in first.packages)
    stopped = [f"{package['package']}: {package['reason']}" for package in first.packages if package["status"] != "pass"]
    passed = f"{len(first.packages) - len(stopped)} of {len(first.packages)}"
    if project.registry:
        yield Row("files that pass", passed, "all", not stopped, (results, *stopped))
    else:
        yield Row("files that pass", passed, details=(results, *stopped))
    average = len(first.git_requests) / len(project.repositories)
    busiest = Counter(request.subject for request in first.git_requests).most_common(3)
    details = (*traffic(first.git_requests), "most: " + ", ".join(f"{count} for {repository}" for repository, count in busiest))
    goal = f"at most {REQUESTS_PER_REPOSITORY_MAX}"
    yield Row("git requests for each repository", f"{average:.2f}", goal, average <= REQUESTS_PER_REPOSITORY_MAX, details)
    if failed := [request for request in first.git_requests if request.has_failed]:
        yield Row("fetches that a mirror could not serve", str(len(failed)), details=(counted(request.subject for request in failed),))
    if project.registry:
        yield Row("registry requests", str(len(first.registry_requests)), details=traffic(first.registry_requests))
    yield memory_row(first)


def memory_row(scan: Scan) -> Row:
    is_met = scan.mebibytes <= MEBIBYTES_MAX
    return Row("peak memory of the largest process", f"{scan.mebibytes:.0f} MiB", f"at most {MEBIBYTES_MAX}", is_met)


def release_of(package: Json) -> str:
    """Returns `NAME@VERSION` from the package URL of a report's entry."""
    return unquote(package["package"].partition("/")[2].partition("?")[0])


def second_scan_rows(project: Project, first: Scan, second: Scan) -> Iterator[Row]:
    value = f"{second.seconds:.2f} s, {second.cpu_seconds:.2f} CPU s"
    yield Row("second scan", value, f"at most {SECOND_SCAN_SECONDS_MAX} s", second.seconds <= SECOND_SCAN_SECONDS_MAX)
    # The scan may ask again about a package that did not pass, because its tag or commit can still appear.
    unsettled = {project.sources[release_of(package)].repository for package in first.packages if package["status"] != "pass"}
    settled = project.repositories - unsettled
    needless = [request for request in second.git_requests if request.subject in settled]
    value = f"{len(needless)} of {len(second.git_requests)}"
    details = (counted(request.subject for request in needless),) if needless else ()
    yield Row("its git requests for passing packages", value, "0", not needless, details)
    if project.registry:
        yield Row("its registry requests", str(len(second.registry_requests)), details=traffic(second.registry_requests))
    yield difference_row("results that differ in the second scan", first, second, ("status", "evidence"))


def difference_row(label: str, first: Scan, other: Scan, members: tuple[str, ...]) -> Row:
    def answers(scan: Scan) -> dict[str, list[str]]:
        by_package: dict[str, list[str]] = {}
        for package in scan.packages:
            by_package.setdefault(package["package"], []).append(" ".join(package.get(member, "-") for member in members))
        return by_package

    before = answers(first)
    after = answers(other)
    differing = sorted(name for name in before.keys() | after.keys() if before.get(name) != after.get(name))
    details = tuple(
        f"{name}: {', '.join(before.get(name, ['absent']))}, then {', '.join(after.get(name, ['absent']))}" for name in differing
    )
    return Row(label, str(len(differing)), "0", not differing, details)


def measure(bench: Bench, skipped: list[str]) -> Iterator[Row]:
    project = bench.project
    if project.left_out:
        (bench.directory / "left-out.json").write_text(json.dumps(project.left_out, indent=2))
        yield Row(
            "packages left out on both sides",
            str(len(project.left_out)),
            details=tuple(f"{count}: {reason}" for reason, count in Counter(project.left_out.values()).items()),
        )
    first = bench.scan("first")
    yield from first_scan_rows(project, first)
    if "second" not in skipped:
        yield from second_scan_rows(project, first, bench.scan("second", keep_cache=True))
    if "clones" not in skipped:
        yield from bench.clone_rows(first)
    if "rate-limit" not in skipped:
        limited = bench.scan("rate-limit", refuse_every=REFUSE_EVERY)
        refused = sum(request.status == 429 for request in limited.git_requests + limited.registry_requests)
        yield Row(f"scan with a 429 on every {REFUSE_EVERY}th request", f"{limited.seconds:.1f} s, {refused} refused")
        yield difference_row("statuses that differ", first, limited, ("status",))
    if "all-history" not in skipped:
        full = bench.scan("all-history", "--all-history")
        yield Row("scan with --all-history", f"{full.seconds:.1f} s, {len(full.git_requests)} git requests")
        yield difference_row("results that differ", first, full, ("status", "evidence"))


def run_project(name: str, options: argparse.Namespace) -> int:
    """Prints the table of one project, and returns the number of missed goals."""
    if name in LOCKS:
        project = real_project(name, Mirrors(options.mirrors, options.mirror_ends_file))
    else:
        project = generated_project(options.work, options.packages)
    if not project.sources:
        sys.exit(f"no package of {name} has a usable mirror at {options.mirrors}")
    print(f"{name}: {len(project.sources)} packages from {len(project.repositories)} repositories", flush=True)
    missed = 0
    aliases = {PUBLIC_REPOSITORY: min(project.repositories)}
    with (
        git_host(lambda repository: project.locate(aliases.get(repository, repository))) as git,
        npm_registry(project.registry) as registry,
    ):
        for row in measure(Bench(project, options, git, registry), options.skip):
            print(row, flush=True)
            missed += row.is_met is False
    return missed


def run_lock_file(options: argparse.Namespace) -> int:
    """Prints the memory that a first scan of `--lock-file` takes, and returns the number of missed goals."""
    mirrors = Mirrors(options.mirrors, options.mirror_ends_file)
    project = Project("lock-file", options.lock_file.name, options.lock_file.read_text(), {}, mirrors.locate)
    public = min(mirrors.directories.values())
    with git_host(lambda name: public if name == PUBLIC_REPOSITORY else mirrors.locate(name)) as git, npm_registry(None) as registry:
        first = Bench(project, options, git, registry).scan("first")
    results = counted(f"{package['status']} ({package.get('evidence', 'no evidence')})" for package in first.packages)
    print(f"{options.lock_file}: {len(first.packages)} packages")
    print(Row("first scan", f"{first.seconds:.1f} s, {first.cpu_seconds:.1f} CPU s", details=(results,)))
    print(memory := memory_row(first))
    return int(not memory.is_met)


def absolute(text: str) -> Path:
    return Path(text).absolute()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--quorate", type=absolute, required=True, metavar="BINARY", help="the program to measure; `tests/bench` builds an optimised one")
    add("--project", action="append", choices=[*LOCKS, "generated"], help="can be repeated (default: all; the real ones need --mirrors)")
    add("--lock-file", type=absolute, metavar="FILE", help="measure the memory for this real lock file instead; needs --mirrors")
    add("--packages", type=int, default=FULL_SIZE, metavar="N", help="size of the generated project (default: %(default)s)")
    add("--mirrors", metavar="TEMPLATE", help="path of each real repository's git directory, with {owner} and {name}")
    add("--mirror-ends-file", type=absolute, metavar="FILE", help="the file for the scan's `--git-mirror-ends-file`")
    add("--work", type=absolute, metavar="DIR", help="keeps the generated project, and the reports and request logs in `runs/PROJECT`")
    add("--concurrency", type=int, default=16, metavar="N", help="clones at once; the scan gets `--jobs N/2` (default: %(default)s)")
    add("--skip", action="append", default=[], choices=OPTIONAL_STEPS, help="leave out a step and its goals; can be repeated")
    add("--scan-option", action="append", default=[], metavar="OPTION", help="for every scan, such as `--scan-option=--time-limit=60`")
    options = parser.parse_args()
    options.project = options.project or [*LOCKS, "generated"]
    if not options.mirrors and (options.lock_file or set(options.project) & set(LOCKS)):
        parser.error("the real projects need --mirrors; to measure only the generated project, use `--project generated`")
    if options.packages < PACKAGES_MIN:
        parser.error(f"--packages must be at least {PACKAGES_MIN}")
    if options.concurrency < 2 or options.concurrency % 2:
        parser.error("--concurrency must be even and at least 2, because the scan runs two comparisons for each job")
    if not options.quorate.is_file():
        parser.error(f"{options.quorate} is not a file")
    return options


def main() -> int:
    options = parse_options()
    with tempfile.TemporaryDirectory() as temporary:
        options.work = options.work or Path(temporary)
        missed = run_lock_file(options) if options.lock_file else sum(run_project(name, options) for name in options.project)
    skipped = f" Skipped: {', '.join(options.skip)}." if options.skip else ""
    print(f"Goals missed: {missed}.{skipped}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
