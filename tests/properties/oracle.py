"""The installer is the oracle.

Each mutant is a package of its own, with a repository, two honest releases and a project that upgrades to the mutated third one.
One scan checks many projects. If it passes a mutant as checked, the real installer must install and run only the commit's code.
"""

import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import archive_mutations
import manifest_mutations
from bench import WORKERS, Run, Scan, Scanner, SetupError, commit_project, summary
from fixtures import DAY, HOUR, OWNER, STRANGER, VERSION, Kind, Release, honest_release, honest_releases, write_repository
from hosts import Host
from installers import Installation, Installer, Locking, find_toolchain, installers_of
from lock_mutations import Forgery, changed_files
from locks import ProjectFiles, project_files, write_files
from workload.project import Json

DEFAULT_MUTANTS = 64
LONG_MUTANTS = 2048
BATCH_MUTANTS = 64
LOCK_SHARE = 0.2
OPERATORS = archive_mutations.OPERATORS + manifest_mutations.OPERATORS * 2


@dataclass(frozen=True)
class Mutant:
    release: Release
    steps: list[str]
    # The project's files before and after the upgrade.
    before: ProjectFiles
    after: ProjectFiles
    has_changed_lock: bool = False


def is_checked(packages: list[Json]) -> bool:
    """Skipped entries do not count, because a report lists the project's own crate as skipped."""
    results = {(package["status"], package.get("evidence")) for package in packages if package["status"] != "skipped"}
    return results == {("pass", "checked")}


class Batch:
    """Mutants that share a scan. Every other batch scans the whole project, and the rest scan only the upgrades."""

    def __init__(self, run: Run, host: Host, other_host: Host, index: int) -> None:
        self.run = run
        self.host = host
        self.other_host = other_host
        self.options = [] if index % 2 else ["--since=HEAD"]
        self.cache = run.new_directory()
        for kind in (Kind.NPM, Kind.WHEEL, Kind.CRATE):
            host.publish([honest_release(kind, STRANGER, VERSION, 400 * DAY).inject()])

    def published(self, kind: Kind, name: str, age_seconds: int, *, is_large: bool = False) -> list[Release]:
        releases = honest_releases(kind, name, age_seconds)
        write_repository(self.host.repositories, f"{OWNER}/{name}", releases, is_large=is_large)
        self.host.publish(releases)
        return releases

    def control(self, kind: Kind) -> Mutant:
        releases = self.published(kind, f"honest{kind}", HOUR)
        return Mutant(releases[-1], [], project_files(self.host, releases[-2]), project_files(self.host, releases[-1]))

    def mutant(self, number: int) -> Mutant:
        random = self.run.random_for(f"mutant {number}")
        kind = list(Kind)[number % len(Kind)]
        # Every second mutant of each kind has a large repository, from which the scan fetches files on demand.
        is_large = number // len(Kind) % 2 == 1
        # Most mutants are old, because a cooldown would hide a wrong comparison.
        releases = self.published(kind, f"mutant{number}", random.choice([HOUR, 40 * DAY, 40 * DAY]), is_large=is_large)
        release = releases[-1]
        before = project_files(self.host, releases[-2])
        if random.random() < LOCK_SHARE:
            forged = honest_release(kind, release.name, release.version, release.age_seconds).inject()
            self.other_host.publish([forged])
            changed = changed_files(Forgery(self.host, release, self.other_host, forged), random)
            steps = [f"write {path}: {text!r}" for path, text in changed.items()]
            return Mutant(release, steps, before, project_files(self.host, release) | changed, has_changed_lock=True)
        steps = [random.choice(OPERATORS)(release, random) for _ in range(random.choice([1, 1, 1, 2, 2, 3]))]
        self.host.publish(releases)
        return Mutant(release, steps, before, project_files(self.host, release))

    def scan(self, mutants: list[Mutant]) -> Scan:
        directory = self.run.new_directory()
        for mutant in mutants:
            write_files(directory / mutant.release.name, mutant.before)
        commit_project(directory)
        for mutant in mutants:
            write_files(directory / mutant.release.name, mutant.after)
        return Scanner(self.run, self.host, directory, self.cache).scan(*self.options)

    def results(self, mutants: list[Mutant]) -> dict[str, list[Json]]:
        """Returns the report's entries for each mutant. One unreadable file can end a scan, so such a batch is halved."""
        scan = self.scan(mutants)
        if not scan.report and len(mutants) > 1:
            return self.results(mutants[: len(mutants) // 2]) | self.results(mutants[len(mutants) // 2 :])
        names = [mutant.release.name for mutant in mutants]
        return {name: [package for package in scan.packages if name in Path(package.get("file", "")).parts] for name in names}

    def install(self, mutant: Mutant, toolchain: Path, locking: Locking) -> dict[str, Installation]:
        """Installs the mutant with each installer of its ecosystem, because they read archives in different ways."""
        return {
            program: Installer(self.run, self.host, mutant.release, toolchain).install(program, mutant.after, locking)
            for program in installers_of(mutant.release.kind, locking)
        }

    def require_honest(self, control: Mutant, packages: list[Json], toolchain: Path) -> None:
        if not is_checked(packages):
            raise SetupError(f"{control.release.name} does not pass as checked: {list(map(summary, packages))}")
        for locking in (Locking.FROZEN, Locking.REMOVED):
            for program, installation in self.install(control, toolchain, locking).items():
                if installation != Installation():
                    raise SetupError(f"{program} does not install {control.release.name} correctly: {installation}")

    def outcome(self, mutant: Mutant, packages: list[Json], toolchain: Path) -> str:
        if not is_checked(packages):
            return "stopped or unchecked" if packages else "not in the report"
        installations = self.install(mutant, toolchain, Locking.FROZEN if mutant.has_changed_lock else Locking.REMOVED)
        differences = [f"with {program}, {difference}" for program, one in installations.items() for difference in one.differences]
        if not differences:
            return "checked but unusable" if all(one.error for one in installations.values()) else "checked and equal"
        # A scan can also stop a change for a file that is no package, which only its exit code shows.
        alone = self.scan([mutant])
        if alone.exit_code != 0:
            return "stopped or unchecked"
        self.run.report(mutant.release.name, [*mutant.steps, f"scan {self.options}: {alone}", *differences])
        return "violated"


def chosen_numbers(run: Run) -> list[int]:
    if not run.only:
        return list(range(LONG_MUTANTS if run.is_long else DEFAULT_MUTANTS))
    if not all(re.fullmatch(r"mutant\d+", case) for case in run.only):
        raise SetupError("--only takes the name of a mutant, such as mutant12")
    return sorted({int(case.removeprefix("mutant")) for case in run.only})


def check_batch(run: Run, numbers: list[int], toolchain: Path) -> Counter[str]:
    with run.new_host() as host, run.new_host("127.0.0.2") as other_host, ThreadPoolExecutor(WORKERS) as pool:
        batch = Batch(run, host, other_host, numbers[0] // BATCH_MUTANTS)
        mutants = [batch.mutant(number) for number in numbers]
        controls = [batch.control(kind) for kind in Kind if any(mutant.release.kind is kind for mutant in mutants)]
        results = batch.results(controls + mutants)
        list(pool.map(lambda control: batch.require_honest(control, results[control.release.name], toolchain), controls))
        return Counter(pool.map(lambda mutant: batch.outcome(mutant, results[mutant.release.name], toolchain), mutants))


def check(run: Run) -> Counter[str]:
    toolchain = find_toolchain()
    batches: dict[int, list[int]] = {}
    for number in chosen_numbers(run):
        batches.setdefault(number // BATCH_MUTANTS, []).append(number)
    outcomes: Counter[str] = Counter()
    for numbers in batches.values():
        outcomes += check_batch(run, numbers, toolchain)
        print(f"  {outcomes.total()} mutants, {outcomes['violated']} violations", flush=True)
    return outcomes
