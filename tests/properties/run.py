#!/usr/bin/env python3
"""Tests properties of `quorate scan` from the outside, so that any release of the programs can be tested.

  faults    No fault of git, a host or the cache lets a hijacked release pass.
  oracle    If a mutated package passes as checked, the real installer installs the code of its commit.
  changes   If a change to a project passes with --since, the real installer still installs the pinned code.
  evidence  A cache, another directory, a coordinator or a pack never turns a failure into a pass.
  rebuilds  A payload in a young input of a build, or in a new step of its workflow, gets no better result through a rebuild.

The exit code is 1 if a property is violated, and 2 if a control has failed or an installer is missing. The tests need Linux.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

# The benchmarks already have code that writes repositories and speaks git's protocol.
sys.path.append(str(Path(__file__).resolve().parents[1] / "projects"))

import changes
import evidence
import faults
import oracle
import rebuilds
from bench import Run, SetupError

# With seed 2, each of these fails for the programs of commit 8d6e99f4. Check that again after a change of the mutations.
PROPERTIES = {"faults": faults.check, "oracle": oracle.check, "changes": changes.check, "evidence": evidence.check}
# With any seed, this one fails for the programs of commit 73611e24.
PROPERTIES["rebuilds"] = rebuilds.check


def seed_of_commit() -> int:
    """Derives a seed from the checkout's commit, so that each commit tries new cases and anybody can repeat them."""
    head = subprocess.run(["git", "rev-parse", "--verify", "HEAD"], cwd=Path(__file__).parent, capture_output=True, text=True, check=False)
    if head.returncode != 0:
        print("the default seed comes from the commit, but these files are not in a git checkout: pass --seed N", file=sys.stderr)
        sys.exit(2)
    return int(head.stdout[:7], 16)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("programs", type=Path, metavar="BIN_DIR", help="the directory with quorate, quorate-node and quorate-coordinator")
    add("properties", nargs="*", metavar="PROPERTY", help="the properties to test (default: all)")
    add("--seed", type=int, metavar="N", help="chooses the faults and the mutants (default: derived from the commit)")
    add(
        "--long",
        action="store_true",
        help=f"try every fault, {oracle.LONG_MUTANTS} mutants, {changes.LONG_CHANGES} changes and all evidence",
    )
    add("--only", action="append", default=[], metavar="CASE", help="try only this case, as a violation names it; can be repeated")
    options = parser.parse_intermixed_args()
    if unknown := set(options.properties) - set(PROPERTIES):
        parser.error(f"{min(unknown)} is not a property; choose from {', '.join(PROPERTIES)}")
    if options.only and len(options.properties) != 1:
        parser.error("--only needs exactly one property")
    if not (options.programs / "quorate").is_file():
        parser.error(f"{options.programs} has no program named quorate")
    if options.seed is None:
        options.seed = seed_of_commit()
    return options


def check_property(name: str, options: argparse.Namespace) -> int:
    print(f"{name}: seed {options.seed}", flush=True)
    with tempfile.TemporaryDirectory(prefix="quorate-properties-") as temporary:
        work = Path(temporary).resolve()
        (work / "home").mkdir()
        try:
            outcomes = PROPERTIES[name](Run(options.programs.resolve(), name, options.seed, options.long, options.only, work))
        except SetupError as error:
            print(f"ERROR {name}: {error}", flush=True)
            return 2
    counts = ", ".join(f"{count} {outcome}" for outcome, count in sorted(outcomes.items()))
    print(
        f"{name}: {'FAILED' if outcomes['violated'] else 'passed'} with seed {options.seed}; {outcomes.total()} cases: {counts}", flush=True
    )
    return 1 if outcomes["violated"] else 0


def main() -> int:
    options = parse_options()
    return max(check_property(name, options) for name in options.properties or PROPERTIES)


if __name__ == "__main__":
    sys.exit(main())
