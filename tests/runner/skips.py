"""Counts the skips in the output of a run. Exits with 1 if one is not in the list of expected skips.

usage: skips.py LIST < OUTPUT
"""

import sys
from pathlib import Path


def expected(path: Path) -> dict[str, str]:
    """Reads the list: each skip as it is printed, with the reason why it is accepted."""
    reasons = {}
    for number, line in enumerate(path.read_text().splitlines(), start=1):
        if line.strip() and not line.startswith("#"):
            skip, _, reason = (part.strip() for part in line.partition("|"))
            if not reason:
                sys.exit(f"{path}:{number}: no reason; write `SKIP | REASON`")
            reasons[skip] = reason
    return reasons


def main() -> int:
    reasons = expected(Path(sys.argv[1]))
    lines = sys.stdin.buffer.read().decode(errors="replace").splitlines()
    # A colour code of an earlier program can precede the word.
    skips = [" ".join(line.partition("SKIPPED")[2].split()).lstrip(": ") for line in lines if "SKIPPED" in line]
    unlisted = sum(skip not in reasons for skip in skips)
    print(f"{len(skips)} skipped" + (f", {unlisted} of them not listed in {sys.argv[1]}" if unlisted else ""))
    for skip in skips:
        print(f"  {skip}\n    {reasons.get(skip, 'NOT LISTED')}")
    return 1 if unlisted else 0


if __name__ == "__main__":
    sys.exit(main())
