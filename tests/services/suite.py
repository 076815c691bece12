"""Tests the programs against real servers and CI runners. `tests/run services` installs those, and starts this in namespaces.

usage: suite.py BIN_DIR WHEEL_DIR [SCENARIO...]
"""

import hashlib
import os
import shutil
import sys
import tempfile
import traceback
from pathlib import Path

import jobs
import laptop
import operators
import unusual
from company import Company, write
from releases import PACKAGES, PUBLIC, upload

SCENARIOS = {
    "laptop": laptop.check,
    "unusual": unusual.check,
    "rebuilds": operators.check_rebuilds,
    "node": operators.check_node,
    "github": jobs.check_github,
    "gitlab": jobs.check_gitlab,
}


def remember(build_tools: Path, cache: Path) -> None:
    """Notes that the user has long known the build tools. The index states no upload times, so they would otherwise be young inputs."""
    digests = (hashlib.sha256(wheel.read_bytes()).hexdigest() for wheel in build_tools.iterdir())
    write(cache / "derived", {f"seen-{digest}": "2024-01-02T03:04:05Z" for digest in digests})


def main() -> None:
    programs, build_tools, *names = sys.argv[1:]
    if unknown := set(names) - set(SCENARIOS):
        sys.exit(f"{min(unknown)} is not a scenario; choose from {', '.join(SCENARIOS)}")
    if os.getpid() != 1:
        sys.exit("run `tests/run services`, because the servers need namespaces of their own")
    root = Path(tempfile.mkdtemp(prefix="quorate-services-"))
    root.chmod(0o755)
    company = Company(root, Path(programs).resolve())
    upload(company, PUBLIC[-1].registry, f"{build_tools}/*")
    remember(Path(build_tools), root / "home/.cache/quorate")
    for package in PACKAGES:
        package.publish(company)
    project = laptop.set_up(company)
    failed = []
    for name in names or SCENARIOS:
        try:
            SCENARIOS[name](company, project)
            print(f"ok {name}", flush=True)
        except AssertionError:
            traceback.print_exc()
            failed.append(name)
    if failed:
        sys.exit(f"FAILED {', '.join(failed)}; the logs are in {root}")
    shutil.rmtree(root, ignore_errors=True)


if __name__ == "__main__":
    main()
