#!/usr/bin/env python3
"""Prints the list for the benchmark of false positives: `files.json`, with the time at which each package's mirror ends.

Without that time, a later release would seem to have no commit.
"""

import argparse
import json
from datetime import UTC
from pathlib import Path

from workload.real import Mirrors

# These packages would count the same few releases once for each platform.
PLATFORM_PACKAGES = ("@rolldown/binding-", "lightningcss-")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mirrors", help="path of each repository's git directory, with {owner} and {name}")
    parser.add_argument("ends_file", type=Path, help="the file for `--git-mirror-ends-file`")
    options = parser.parse_args()
    mirrors = Mirrors(options.mirrors, options.ends_file)
    files = json.loads(Path(__file__).with_name("files.json").read_text())
    files = [file for file in files if not file["name"].startswith(PLATFORM_PACKAGES)]
    for file in files:
        if end := mirrors.end_of(file["repository"]):
            file["mirrorEnds"] = f"{end.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
    print(json.dumps(files))


if __name__ == "__main__":
    main()
