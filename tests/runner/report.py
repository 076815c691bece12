"""Prints the skips of the tests in a JUnit report of cargo-nextest. Exits with 1 if a test passed without running to its end.

usage: report.py JUNIT_FILE
"""

import sys
from collections.abc import Iterator
from xml.etree import ElementTree


def output_of(test: ElementTree.Element) -> str:
    return "\n".join(test.findtext(stream, "") for stream in ("system-out", "system-err"))


def skips(test: ElementTree.Element) -> Iterator[str]:
    for line in output_of(test).splitlines():
        if "SKIPPED" in line:
            yield f"SKIPPED {test.get('name')}: {line.partition('SKIPPED')[2].lstrip(': ')}"


def has_failed(test: ElementTree.Element) -> bool:
    return test.find("failure") is not None or test.find("error") is not None


def has_ended_early(test: ElementTree.Element) -> bool:
    """cargo-nextest looks only at the exit code, so it also passes a test whose process exits with 0 halfway."""
    return "test result: ok. 1 passed" not in output_of(test)


def main() -> int:
    # cargo-nextest has already printed the whole output of the failed tests.
    tests = [test for test in ElementTree.parse(sys.argv[1]).iter("testcase") if not has_failed(test)]
    for skip in dict.fromkeys(skip for test in tests for skip in skips(test)):
        print(skip)
    unfinished = [test.get("name") for test in tests if has_ended_early(test)]
    for name in unfinished:
        print(f"FAILED {name}: the process exited before the test had ended")
    return 1 if unfinished else 0


if __name__ == "__main__":
    sys.exit(main())
