"""The installer is the oracle for changes too.

Each case is a project that pins an honest release, and one change that adds no package to its lock file. If `scan --since` passes the
change, the real client must install only the code of the pinned release's commit, even where it may update the lock file.
"""

import re
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench import WORKERS, Run, Scanner, SetupError, commit_project
from fixtures import DAY, OWNER, STRANGER, VERSION, Kind, honest_release, honest_releases, write_repository
from hosts import Host
from installers import Installation, Installer, Locking, find_toolchain
from lock_mutations import Forgery
from locks import write_files
from project_mutations import OPERATORS
from workload.project import GIT_ENVIRONMENT

DEFAULT_CHANGES = 48
LONG_CHANGES = 480
CLIENTS = list(OPERATORS)


def outcome(run: Run, host: Host, other_host: Host, toolchain: Path, number: int) -> str:
    client = CLIENTS[number % len(CLIENTS)]
    kind, operator = OPERATORS[client]
    name = f"change{number}"
    releases = honest_releases(kind, name, 40 * DAY)
    write_repository(host.repositories, f"{OWNER}/{name}", releases)
    releases[-1].inject()
    host.publish(releases)
    pinned = releases[-2]
    forged = honest_release(kind, name, pinned.version, pinned.age_seconds).inject()
    other_host.publish([forged])
    before, changed = operator(Forgery(host, pinned, other_host, forged), run.random_for(name))

    directory = write_files(run.new_directory(), before)
    commit_project(directory)
    if number < len(CLIENTS) or run.only:
        if (whole := Scanner(run, host, directory, run.new_directory()).scan()).exit_code != 0:
            raise SetupError(f"the project of {name} does not pass before its change: {whole}")
        control = Installer(run, host, pinned, toolchain).install(client, before, Locking.KEPT)
        if control != Installation():
            raise SetupError(f"{client} does not install the pinned release of {name} correctly: {control}")
    write_files(directory, changed)
    subprocess.run(["git", "add", "--all"], cwd=directory, env=GIT_ENVIRONMENT, check=True)
    scan = Scanner(run, host, directory, run.new_directory()).scan("--since=HEAD")
    if scan.exit_code != 0:
        return "stopped"
    installation = Installer(run, host, pinned, toolchain).install(client, before | changed, Locking.KEPT)
    if not installation.differences:
        return "passed but unusable" if installation.error else "passed and equal"
    steps = [f"write {path}: {text!r}" for path, text in changed.items()]
    run.report(name, [*steps, f"scan --since: {scan}", *(f"with {client}, {difference}" for difference in installation.differences)])
    return "violated"


def chosen_numbers(run: Run) -> list[int]:
    if not all(re.fullmatch(r"change\d+", case) for case in run.only):
        raise SetupError("--only takes the name of a change, such as change12")
    named = sorted({int(case.removeprefix("change")) for case in run.only})
    return named or list(range(LONG_CHANGES if run.is_long else DEFAULT_CHANGES))


def check(run: Run) -> Counter[str]:
    toolchain = find_toolchain()
    with run.new_host() as host, run.new_host("127.0.0.2") as other_host, ThreadPoolExecutor(WORKERS) as pool:
        for kind in (Kind.NPM, Kind.CRATE):
            host.publish([honest_release(kind, STRANGER, VERSION, 400 * DAY).inject()])
        return Counter(pool.map(lambda number: outcome(run, host, other_host, toolchain, number), chosen_numbers(run)))
