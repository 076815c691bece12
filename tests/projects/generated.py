#!/usr/bin/env python3
"""Rebuilds one half of the releases with generated code that `generated.json` lists, and counts how many are verified or flagged.

Work on the planners only with the half `tuning`, so that the half `held-out` shows how they do on other releases.
Options that this script does not know, such as `--git-mirror`, are passed to `quorate-node rebuild`.
A second run with the same directory goes on where the first has stopped. The exit code is 1 if a goal is missed.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

Json = dict[str, Any]


def is_verified(result: Json) -> bool:
    return result["result"] in ("identical", "equivalent")


def is_flagged(result: Json) -> bool:
    return result.get("exitCode") == 1 or result.get("departure") == "downgraded"


def report(subject: str, results: list[Json], goal_percent: int | None) -> bool:
    verified = sum(map(is_verified, results))
    is_met = goal_percent is None or 100 * verified >= goal_percent * len(results)
    goal = "" if goal_percent is None else f"; goal: {goal_percent} %, {'met' if is_met else 'MISSED'}"
    print(f"{subject}: {verified} of {len(results)} verified ({100 * verified / len(results):.0f} %){goal}")
    return is_met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("node", type=Path, help="the program quorate-node")
    parser.add_argument("work", type=Path, help="a directory for the list and its results")
    parser.add_argument("--half", choices=["held-out", "tuning"], default="held-out")
    arguments, options = parser.parse_known_args()
    releases = [release for release in json.loads(Path(__file__).with_suffix(".json").read_text()) if release["project"] == arguments.half]
    listed, out = (arguments.work / f"{arguments.half}{suffix}.json" for suffix in ("", "-results"))
    listed.write_text(json.dumps(releases))
    subprocess.run([arguments.node, "rebuild", "--list", listed, "--out", out, *options], check=False)

    results = {(result["name"], result["artifact"]): result for result in json.loads(out.read_text())}
    # A release without a result counts as a miss.
    pairs = [(release, results.get((release["name"], release["artifact"]), {"result": "error"})) for release in releases]
    packages = [(release, result) for release, result in pairs if release["ecosystem"] != "maven"]
    met = [
        report("npm and PyPI without native code", [result for release, result in packages if not release.get("native")], 80),
        report("npm and PyPI with native code included", [result for _, result in packages], None),
        report("jars", [result for release, result in pairs if release["ecosystem"] == "maven"], 33),
    ]
    flagged = [release["artifact"] for release, result in pairs if is_flagged(result)]
    print(f"flagged: {', '.join(flagged) or 'none'}; goal: none, {'MISSED' if flagged else 'met'}")
    return int(bool(flagged) or not all(met))


if __name__ == "__main__":
    sys.exit(main())
