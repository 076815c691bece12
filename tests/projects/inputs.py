#!/usr/bin/env python3
"""Rebuilds real releases as if an hour after their upload, and counts how many matches of generated code are delayed by an input.

The list is rebuilt three times with one cache. The first round fills the cache. The second is the peer for the processor time: it judges
the releases as if they were old, so that no input causes a second build. The third round judges them at the age of an hour.
Options that this script does not know, such as `--git-mirror`, are passed to `quorate-node rebuild`.
The exit code is 1 if a goal is missed.
"""

import argparse
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

YOUNG_SECONDS = 3600
OLD_SECONDS = 30 * 24 * 3600
COUNTED_PERCENT_MIN = 80
COST_PERCENT_MAX = 20
# These reasons describe the benchmark's mirrors and not the input.
MIRROR_CODES = ("[no-mirror]", "[mirror-ends]")

Json = dict[str, Any]


@dataclass(frozen=True)
class Round:
    results: list[Json]
    cpu_seconds: float

    def seconds(self, phase: str) -> float:
        return float(sum(result.get("seconds", {}).get(phase, 0) for result in self.results))


def rebuild_all(command: list[str], age_seconds: int, out: Path) -> Round:
    """Rebuilds the files that have no result in `out` yet."""
    child = subprocess.Popen([*command, "--inputs-at-age", str(age_seconds), "--out", str(out)], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    if not out.exists():
        sys.exit(f"quorate-node wrote no results to {out}, and ended with exit code {child.returncode}")
    return Round(json.loads(out.read_text()), usage.ru_utime + usage.ru_stime)


def reasons(result: Json, assist_name: str) -> list[str]:
    return [assist["reason"] for assist in result.get("assists", []) if assist["name"] == assist_name]


def matches_generated_code(result: Json) -> bool:
    """Returns whether a build gave the published file, and that file has members which are not in its commit."""
    members = (result.get("account") or {}).get("members", {})
    has_generated_members = any(members.get(kind) for kind in ("rebuilt", "unchanged", "unexplained"))
    has_match = any(attempt["result"] in ("identical", "equivalent") for attempt in result.get("attempts", []))
    return has_generated_members and has_match


def delays(result: Json) -> list[str]:
    """Returns why a match does not count. A result lists the reasons that last longest, so a missing mirror hides no other."""
    return [reason for reason in reasons(result, "uncounted-build") if not reason.endswith(MIRROR_CODES)]


def is_flagged(result: Json) -> bool:
    return result.get("exitCode") == 1 or result.get("departure") == "downgraded"


def print_figures(first: Round, peer: Round, young: Round) -> bool:
    """Returns whether all goals are met."""
    matches = [result for result in young.results if matches_generated_code(result)]
    if not matches:
        sys.exit("no generated code was reproduced, so there is nothing to measure: check the mirrors")
    for result in matches:
        for reason in delays(result):
            print(f"{result['package']}: {reason}")
    counted = sum(not delays(result) for result in matches)
    lacking = sum(bool(reasons(result, "uncounted-build")) and not delays(result) for result in matches)
    built_twice = sum(bool(reasons(result, "tools-until")) for result in matches)
    flagged = [result["package"] for result in young.results if is_flagged(result)]
    cold = 100 * first.seconds("inputs") / (first.seconds("total") - first.seconds("inputs"))
    warm = 100 * (young.cpu_seconds / (peer.cpu_seconds - peer.seconds("inputs")) - 1)

    print(f"{counted} of {len(matches)} matches of generated code count (goal {COUNTED_PERCENT_MIN} %).")
    print(f"Of those, {lacking} have a young input without a mirror, and {built_twice} needed a second build.")
    print(f"{len(flagged)} of {len(young.results)} files are flagged (goal 0). {' '.join(flagged)}")
    print(f"With an empty cache, checking the inputs adds {cold:.0f} % to the wall time.")
    print(f"Later it adds {warm:.0f} % to the processor time of {peer.cpu_seconds:.0f} s, with second builds (goal {COST_PERCENT_MAX} %).")
    return 100 * counted >= COUNTED_PERCENT_MIN * len(matches) and not flagged and warm <= COST_PERCENT_MAX


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("node", type=Path, help="the `quorate-node` program")
    parser.add_argument("files", type=Path, help="the list of files to rebuild")
    parser.add_argument("work", type=Path, help="directory for the cache and the results")
    options, node_options = parser.parse_known_args()
    options.work.mkdir(parents=True, exist_ok=True)
    command = [str(options.node.absolute()), "rebuild", "--list", str(options.files), "--cache-dir", str(options.work / "cache")]
    command += node_options
    first = rebuild_all(command, OLD_SECONDS, options.work / "first.json")
    # A round that went on from earlier results would seem to need less processor time.
    for name in ("peer.json", "young.json"):
        (options.work / name).unlink(missing_ok=True)
    peer = rebuild_all(command, OLD_SECONDS, options.work / "peer.json")
    young = rebuild_all(command, YOUNG_SECONDS, options.work / "young.json")
    return 0 if print_figures(first, peer, young) else 1


if __name__ == "__main__":
    sys.exit(main())
