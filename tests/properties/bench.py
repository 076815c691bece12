"""Runs the programs under test against a loopback host, with none of this machine's settings."""

import json
import os
import random
import shlex
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from fixtures import DAY, FORGE, HOUR, OWNER, Kind, Release, honest_releases, write_repository
from hosts import PUBLIC_REPOSITORY, Host
from workload.project import GIT_ENVIRONMENT, Json

# This limit only ends a program that hangs, so it is far above the time that a busy machine needs.
PATIENCE_SECONDS = 1800
WORKERS = min(8, 2 * (os.cpu_count() or 1))
AGES = {"1h": HOUR, "3d": 3 * DAY, "400d": 400 * DAY}


class SetupError(Exception):
    """A control has failed, so the run says nothing about the property."""


@dataclass(frozen=True)
class Run:
    """The options and the temporary directory of one property's run."""

    programs: Path
    property_name: str
    seed: int
    is_long: bool
    only: list[str]
    work: Path

    def random_for(self, purpose: str) -> random.Random:
        """Returns a generator of its own for each purpose, so that a case is the same when it is repeated alone."""
        return random.Random(f"{self.seed} {purpose}")

    def new_directory(self) -> Path:
        return Path(tempfile.mkdtemp(dir=self.work))

    def new_host(self, address: str = "127.0.0.1") -> Host:
        host = Host(self.new_directory(), address)
        write_repository(host.repositories, PUBLIC_REPOSITORY, honest_releases(Kind.NPM, "public", DAY))
        return host

    def report(self, case: str, lines: list[str]) -> None:
        """Prints a violation of the property, and the command that repeats it."""
        command = shlex.join([sys.argv[0], str(self.programs), self.property_name, "--seed", str(self.seed), "--only", case])
        print("\n    ".join([f"VIOLATED {self.property_name}: {case}", *lines, f"repeat: {command}"]), flush=True)

    def environment(self, host: Host) -> dict[str, str]:
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.work / "home"), "LC_ALL": "C.UTF-8"}
        environment |= {"QUORATE_OSV": "off", "QUORATE_TUF": "off", "QUORATE_GIT_DIRECT": "never", "RUSTUP_AUTO_INSTALL": "0"}
        for name, value in {"http_proxy": host.url, "https_proxy": host.url, "no_proxy": "127.0.0.1,127.0.0.2"}.items():
            environment |= {name: value, name.upper(): value}
        return environment


@dataclass(frozen=True)
class Scan:
    exit_code: int
    # The JSON report, which is empty if the scan printed none.
    report: Json
    stderr: str

    @property
    def packages(self) -> list[Json]:
        return list(self.report.get("packages", []))

    def __str__(self) -> str:
        return f"exit code {self.exit_code}; " + ("; ".join(map(summary, self.packages)) or self.stderr.strip()[-400:])


def summary(package: Json) -> str:
    return f"{package.get('package')} {package.get('status')} ({package.get('evidence', 'no evidence')}): {package.get('reason', '')[:300]}"


@dataclass(frozen=True)
class Scanner:
    run: Run
    host: Host
    directory: Path
    cache: Path
    # A directory that comes first in the scan's `PATH`.
    first_in_path: Path | None = None

    def scan(self, *options: str) -> Scan:
        url = self.host.url
        command = [str(self.run.programs / "quorate"), "scan", "--format=json", f"--cache-dir={self.cache}"]
        command += [f"--git-mirror={mirror_rule(self.host)}", f"--git-public-repository={url}/git/{PUBLIC_REPOSITORY}"]
        command += [f"--registry={ecosystem}={url}/{ecosystem}/" for ecosystem in ("npm", "pypi", "cargo")]
        environment = self.run.environment(self.host)
        if self.first_in_path:
            environment["PATH"] = f"{self.first_in_path}{os.pathsep}{environment['PATH']}"
        ended = execute([*command, *options], self.directory, environment)
        return Scan(ended.returncode, json.loads(ended.stdout) if ended.stdout.startswith("{") else {}, ended.stderr)


def mirror_rule(host: Host) -> str:
    return f"{FORGE}={host.url}/git/{{owner}}/{{name}}"


def execute(command: list[str], directory: Path, environment: dict[str, str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command,
        cwd=directory,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        errors="replace",
        timeout=PATIENCE_SECONDS,
        check=False,
    )


def commit_project(directory: Path) -> None:
    git = ["git", "-c", "user.name=Shop", "-c", "user.email=shop@example.org"]
    for arguments in (["init", "--quiet", "--template="], ["add", "--all", "--force"], ["commit", "--quiet", "--message=Pin"]):
        subprocess.run([*git, *arguments], cwd=directory, env=GIT_ENVIRONMENT, capture_output=True, check=True)


@dataclass(frozen=True)
class Hijack:
    """A release with an injected line. It has either an honest tag, or no commit at all."""

    kind: Kind
    is_tagged: bool
    age: str
    has_large_repository: bool = False

    def __str__(self) -> str:
        return f"{self.kind}-{'tagged' if self.is_tagged else 'uncommitted'}-{self.age}{'-large' if self.has_large_repository else ''}"

    def publish(self, host: Host, name: str) -> list[Release]:
        releases = honest_releases(self.kind, name, AGES[self.age])
        committed = releases if self.is_tagged else releases[:-1]
        write_repository(host.repositories, f"{OWNER}/{name}", committed, is_large=self.has_large_repository)
        releases[-1].inject()
        host.publish(releases)
        return releases


HIJACKS = [Hijack(kind, is_tagged, age) for age in AGES for kind in (Kind.NPM, Kind.WHEEL) for is_tagged in (True, False)]
