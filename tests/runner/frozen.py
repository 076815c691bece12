"""Runs the checks against earlier releases. Exits with 1 unless exactly the listed corrections fail.

usage: frozen.py LIST COMMAND...
"""

import re
import subprocess
import sys
from pathlib import Path

from skips import expected

# The data of each release has its own line with counts.
SUMMARIES_MIN = 5


def main() -> int:
    corrections = expected(Path(sys.argv[1]))
    ended = subprocess.run(sys.argv[2:], stdout=subprocess.PIPE, text=True, check=False)
    print(re.sub(r"^skipped", "SKIPPED", ended.stdout, flags=re.MULTILINE), end="")
    failures = re.findall(r"^FAILED +(.*)", ended.stdout, flags=re.MULTILINE)
    counts = [int(number) for number in re.findall(r"\d+ passed, (\d+) failed", ended.stdout)]

    problems = [
        f"not listed in {sys.argv[1]}: {line}" for line in failures if not line.startswith(tuple(f"{name}:" for name in corrections))
    ]
    for name, reason in corrections.items():
        if any(line.startswith(f"{name}:") for line in failures):
            print(f"corrected: {name}\n  {reason}")
        else:
            problems.append(f"listed in {sys.argv[1]}, but it passes: {name}")
    # A listed failure must not hide a set of checks that has crashed.
    if len(counts) < SUMMARIES_MIN or sum(counts) != len(failures) or (ended.returncode != 0) != bool(failures):
        problems.append("some checks did not finish, or failed without a name")
    if " 0 gone or changed" not in ended.stdout:
        problems.append("a command, a flag or a key of an earlier release is gone")
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
