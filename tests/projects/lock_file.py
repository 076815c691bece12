#!/usr/bin/env python3
"""Prints the lock file of a real project of `files.json`, without the packages that have no usable mirror."""

import argparse
import sys
from pathlib import Path

from workload.real import LOCKS, Mirrors, real_project


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("project", choices=LOCKS)
    parser.add_argument("mirrors", metavar="TEMPLATE", help="path of each repository's git directory, with {owner} and {name}")
    parser.add_argument("--mirror-ends-file", type=Path, metavar="FILE", help="the file for the scan's `--git-mirror-ends-file`")
    options = parser.parse_args()
    project = real_project(options.project, Mirrors(options.mirrors, options.mirror_ends_file))
    for package, reason in project.left_out.items():
        print(f"left out {package}: {reason}", file=sys.stderr)
    if not project.sources:
        sys.exit(f"no package of {options.project} has a usable mirror at {options.mirrors}")
    print(project.lock_text, end="")


if __name__ == "__main__":
    main()
