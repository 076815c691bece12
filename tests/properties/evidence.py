"""More evidence never weakens a scan.

Each hijacked release fails a scan that has nothing but its project. It must not pass with any of the additions below, because none of
them brings a matching rebuild or a reviewer's approval.
"""

from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from bench import HIJACKS, WORKERS, Hijack, Run, Scan, Scanner, SetupError, commit_project
from blind_network import running_network
from faults import GIT, Fault, write_git_wrapper
from fixtures import OWNER, Release
from hosts import Host
from locks import project_files, write_files


@dataclass(frozen=True)
class Subject:
    """A hijacked release, and a repository whose directory `web` has a project that pins it."""

    run: Run
    host: Host
    hijack: Hijack
    releases: list[Release]
    root: Path

    @property
    def repository(self) -> str:
        return f"{OWNER}/{self.releases[-1].name}"

    def scanner(self) -> Scanner:
        return Scanner(self.run, self.host, self.root / "web", self.run.new_directory())


def with_own_cache(subject: Subject) -> Scan:
    scanner = subject.scanner()
    scanner.scan()
    return scanner.scan()


def with_cache_of_earlier_release(subject: Subject) -> Scan:
    scanner = subject.scanner()
    project = write_files(subject.run.new_directory(), project_files(subject.host, subject.releases[-2]))
    earlier = replace(scanner, directory=project).scan()
    if earlier.exit_code != 0:
        raise SetupError(f"the honest release before {subject.hijack} does not pass: {earlier}")
    return scanner.scan()


def with_cache_of_blind_scan(subject: Subject) -> Scan:
    scanner = subject.scanner()
    subject.host.hidden.add(subject.repository)
    scanner.scan("--allow-unknown")
    subject.host.hidden.remove(subject.repository)
    return scanner.scan()


def from_parent_directory(subject: Subject) -> Scan:
    return replace(subject.scanner(), directory=subject.root).scan()


def from_unrelated_directory(subject: Subject) -> Scan:
    return replace(subject.scanner(), directory=subject.run.new_directory()).scan(str(subject.root / "web"))


def with_options(*options: str) -> Callable[[Subject], Scan]:
    return lambda subject: subject.scanner().scan(*options)


def with_broken_git(*options: str) -> Callable[[Subject], Scan]:
    """The evidence of others may stand in for a comparison that fails, so it must also be tried without one."""

    def scan(subject: Subject) -> Scan:
        wrapper = subject.run.new_directory()
        write_git_wrapper(wrapper, Fault(GIT, "fetch", 1, "killed", is_lasting=True))
        return replace(subject.scanner(), first_in_path=wrapper).scan(*options)

    return scan


LOCAL_ADDITIONS: dict[str, Callable[[Subject], Scan]] = {
    "own-cache": with_own_cache,
    "cache-of-earlier-release": with_cache_of_earlier_release,
    "cache-of-blind-scan": with_cache_of_blind_scan,
    "parent-directory": from_parent_directory,
    "unrelated-directory": from_unrelated_directory,
}


def new_subject(run: Run, host: Host, hijack: Hijack) -> Subject:
    releases = hijack.publish(host, f"victim{HIJACKS.index(hijack)}")
    root = run.new_directory()
    write_files(root / "web", project_files(host, releases[-1]))
    commit_project(root)
    return Subject(run, host, hijack, releases, root)


def outcomes(subject: Subject, additions: dict[str, Callable[[Subject], Scan]]) -> Counter[str]:
    alone = subject.scanner().scan()
    if alone.exit_code not in (1, 3):
        raise SetupError(f"a scan alone does not stop {subject.hijack}: {alone}")
    counts: Counter[str] = Counter()
    for name, scan_with_addition in additions.items():
        case = f"{subject.hijack}:{name}"
        if subject.run.only and case not in subject.run.only:
            continue
        scan = scan_with_addition(subject)
        # A scan that rejects its options or cannot reach the coordinator would satisfy the property without testing it.
        if not scan.packages or scan.report.get("network", {}).get("error"):
            raise SetupError(f"the scan of {case} did not use its evidence: {scan}; {scan.report.get('network')}")
        if scan.exit_code == 0:
            subject.run.report(case, [f"alone: {alone}", f"with the addition: {scan}"])
        counts["violated" if scan.exit_code == 0 else "held"] += 1
    return counts


def chosen_hijacks(run: Run) -> list[Hijack]:
    if run.only:
        return [hijack for hijack in HIJACKS if any(case.startswith(f"{hijack}:") for case in run.only)]
    if run.is_long:
        return HIJACKS
    random = run.random_for("releases")
    ages = dict.fromkeys(hijack.age for hijack in HIJACKS)
    return [random.choice([hijack for hijack in HIJACKS if hijack.age == age]) for age in ages]


def check(run: Run) -> Counter[str]:
    hijacks = chosen_hijacks(run)
    if not hijacks:
        raise SetupError(f"--only takes a release and an addition, such as {HIJACKS[0]}:coordinator")
    with run.new_host() as host, running_network(run, host) as network, ThreadPoolExecutor(WORKERS) as pool:
        subjects = [new_subject(run, host, hijack) for hijack in hijacks]
        host.hidden = {subject.repository for subject in subjects}
        network.judge([subject.releases[-1] for subject in subjects])
        host.hidden = set()
        additions = dict(LOCAL_ADDITIONS)
        for name, source in {"coordinator": f"--server={network.server}", "pack": f"--pack={network.write_pack()}"}.items():
            options = (source, f"--policy={network.policy}")
            additions |= {name: with_options(*options), f"{name}-and-broken-git": with_broken_git(*options)}
        counts = sum(pool.map(lambda subject: outcomes(subject, additions), subjects), Counter[str]())
    if not counts:
        raise SetupError(f"--only names no addition; choose from {', '.join(additions)}")
    return counts
