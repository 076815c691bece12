#!/usr/bin/env python3
"""Times `quorate scan --since` on the ten real upgrades of each ecosystem in upgrades.txt.

Each ecosystem begins with an empty cache, and the scan writes the report for reviewers. It fails if a scan does not pass in time.
"""

import argparse
import itertools
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

CHANGED_SECONDS_MAX = 10
UNCHANGED_SECONDS_MAX = 0.3
IDENTITY = ["-c", "user.name=bench", "-c", "user.email=bench@registry.example"]


def lock(project: Path, releases: list[tuple[str, str]]) -> None:
    components = [{"type": "library", "name": package, "purl": f"{package}@{version}"} for package, version in releases]
    (project / "bom.json").write_text(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5", "components": components}))


def seconds_of_scan(project: Path, quorate: Path, options: list[str]) -> float:
    with tempfile.TemporaryDirectory() as cache:
        command = [str(quorate), "scan", "--since=HEAD", "--format=markdown", "--cache-dir", cache, *options]
        began = time.monotonic()
        ended = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
        seconds = time.monotonic() - began
    if ended.returncode != 0:
        sys.exit(f"the scan has not passed:\n{ended.stdout}{ended.stderr}")
    return seconds


def measure(ecosystem: str, upgrades: list[list[str]], quorate: Path, options: list[str]) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        project = Path(folder)
        lock(project, [(package, old) for package, old, _ in upgrades])
        for arguments in (["init", "--quiet"], ["add", "."], [*IDENTITY, "commit", "--quiet", "--message=lock"]):
            subprocess.run(["git", *arguments], cwd=project, check=True)
        unchanged = seconds_of_scan(project, quorate, options)
        lock(project, [(package, new) for package, _, new in upgrades])
        changed = seconds_of_scan(project, quorate, options)
    print(f"{ecosystem}: {len(upgrades)} upgrades take {changed:.2f} s; goal: {CHANGED_SECONDS_MAX} s")
    print(f"{ecosystem}: no change takes {unchanged:.3f} s; goal: {UNCHANGED_SECONDS_MAX} s")
    return changed < CHANGED_SECONDS_MAX and unchanged < UNCHANGED_SECONDS_MAX


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Further options, such as --git-mirror, are passed to the scan.")
    parser.add_argument("quorate", type=Path, help="the program")
    arguments, options = parser.parse_known_args()
    lines = Path(__file__).with_name("upgrades.txt").read_text().splitlines()
    upgrades = [line.split() for line in lines if not line.startswith("#")]
    ecosystems = itertools.groupby(upgrades, lambda upgrade: upgrade[0].split("/")[0])
    goals = [measure(ecosystem, list(own), arguments.quorate.resolve(), options) for ecosystem, own in ecosystems]
    return int(not all(goals))


if __name__ == "__main__":
    sys.exit(main())
