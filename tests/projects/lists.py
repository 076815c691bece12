#!/usr/bin/env python3
"""Times `quorate audit --against` and `osv-scanner` on the same lock files and the same list, and compares what they find.

    tests/projects/lists.py QUORATE OSV_SCANNER [FILES [RELEASES]]

The default is 1,000 lock files of npm with 400 packages each, and an OSV database with 200,000 records of one release each.
The scanner is stopped after ten times as long as Quorate took. The findings are compared on a few files, which it can finish.
"""

import base64
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
import zipfile
from pathlib import Path

PACKAGES_PER_FILE = 400
NAMES = 20_000
MEBIBYTES_MAX = 500
FILES_COMPARED = 3

Finding = tuple[str, str, str]


def write_list(path: Path, releases: int) -> None:
    """Lists one release of every hundredth name that the lock files use. The other names are in none of them."""
    path.parent.mkdir(parents=True)
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for number in range(releases):
            name = f"package-{number}" if number < NAMES and number % 100 == 0 else f"squatter-{number}"
            record = {
                "schema_version": "1.7.0",
                "id": f"MAL-2026-{number}",
                "modified": "2026-01-01T00:00:00Z",
                "summary": f"Malicious code in {name} (npm)",
                "details": "Remove the package, and change the secrets that it could read. " * 5,
                "affected": [{"package": {"ecosystem": "npm", "name": name}, "versions": ["1.0.3"]}],
            }
            archive.writestr(f"MAL-2026-{number}.json", json.dumps(record, indent=2))


def write_lock(path: Path, dice: random.Random) -> None:
    packages: dict[str, object] = {"": {"name": "app", "version": "1.0.0"}}
    for number in sorted(dice.sample(range(NAMES), PACKAGES_PER_FILE)):
        name, version = f"package-{number}", f"1.0.{dice.randrange(10)}"
        packages[f"node_modules/{name}"] = {
            "version": version,
            "resolved": f"https://registry.example/{name}/-/{name}-{version}.tgz",
            "integrity": "sha512-" + base64.b64encode(dice.randbytes(64)).decode(),
            "license": "MIT",
            "engines": {"node": ">=18"},
        }
    path.parent.mkdir(parents=True)
    path.write_text(json.dumps({"name": "app", "lockfileVersion": 3, "packages": packages}, indent=2))


def measure(command: list[str], folder: Path, seconds_max: float = 3600) -> tuple[float, float, str]:
    """Returns seconds, the most mebibytes, and the output, which is empty after the limit. Exit code 1 means findings."""
    environment = {**os.environ, "OSV_SCANNER_LOCAL_DB_CACHE_DIRECTORY": str(folder / "db")}
    with (folder / "output").open("w") as output, (folder / "errors").open("w") as errors:
        began = time.monotonic()
        child = subprocess.Popen(command, cwd=folder, env=environment, stdout=output, stderr=errors)
        limit = threading.Timer(seconds_max, os.kill, (child.pid, signal.SIGKILL))
        limit.start()
        _, status, usage = os.wait4(child.pid, 0)
        seconds = time.monotonic() - began
        limit.cancel()
    if seconds >= seconds_max:
        return seconds, usage.ru_maxrss / 1024, ""
    if os.waitstatus_to_exitcode(status) != 1:
        sys.exit(f"{command[0]} failed: {(folder / 'errors').read_text()[-2000:]}")
    return seconds, usage.ru_maxrss / 1024, (folder / "output").read_text()


def ours(output: str) -> set[Finding]:
    rows = ((Path(row["file"]).parent.name, *row["package"].removeprefix("pkg:npm/").split("@")) for row in json.loads(output)["packages"])
    return {(project, name, version) for project, name, version in rows}


def theirs(output: str) -> set[Finding]:
    return {
        (Path(result["source"]["path"]).parent.name, found["package"]["name"], found["package"]["version"])
        for result in json.loads(output)["results"]
        for found in result["packages"]
    }


def main(quorate: str, scanner: str, files: str = "1000", releases: str = "200000") -> int:
    with tempfile.TemporaryDirectory() as name:
        folder, dice = Path(name), random.Random(1)
        database = folder / "db/osv-scanner/npm/all.zip"
        # In a process of its own, because a child's peak of memory begins at that of its parent.
        if (child := os.fork()) == 0:
            write_list(database, int(releases))
            os._exit(0)
        for number in range(int(files)):
            write_lock(folder / f"projects/p{number}/package-lock.json", dice)
        os.waitpid(child, 0)
        # Newer releases of osv-scanner look there.
        (folder / "db/osv-scalibr").symlink_to("osv-scanner")
        own = measure([os.path.abspath(quorate), "audit", "projects", "--against", str(database), "--format", "json"], folder)
        print(f"quorate      {own[0]:7.1f} s {own[1]:6.0f} MiB  {len(ours(own[2]))} findings", flush=True)
        scan = [os.path.abspath(scanner), "scan", "source", "--offline", "--recursive", "--format", "json"]
        peer = measure([*scan, "projects"], folder, 10 * own[0])
        print(f"osv-scanner  {peer[0]:7.1f} s {peer[1]:6.0f} MiB  {'finished' if peer[2] else 'stopped'}", flush=True)
        few = sorted({project for project, _, _ in ours(own[2])})[:FILES_COMPARED]
        sample = measure([*scan, *(f"projects/{project}" for project in few)], folder)
    are_same = {finding for finding in ours(own[2]) if finding[0] in few} == theirs(sample[2])
    print(f"osv-scanner  {sample[0]:7.1f} s {sample[1]:6.0f} MiB  {len(few)} files; findings {'are the same' if are_same else 'DIFFER'}")
    return 0 if are_same and own[0] < peer[0] and own[1] < MEBIBYTES_MAX else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if 3 <= len(sys.argv) <= 5 else __doc__)
