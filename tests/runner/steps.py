"""Writes the shell of each step in the files for CI services to a file of its own, for ShellCheck.

usage: steps.py FOLDER FILE...
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path

from ruamel.yaml import YAML

# The services fill these in before the shell starts.
EXPRESSION = re.compile(r"\$\{\{.*?\}\}|\$\[\[.*?\]\]")


def scripts(node: object) -> Iterator[str]:
    if isinstance(node, list):
        for item in node:
            yield from scripts(item)
    elif isinstance(node, dict):
        if isinstance(node.get("run"), str):
            yield f"#!/bin/bash\nset -e\n{node['run']}"
        # GitLab runs all lines of a job in one shell, and takes `sh` if the image has no bash.
        if "script" in node:
            yield "\n".join(["#!/bin/sh", "set -e", *node.get("before_script", []), *node["script"]])
        yield from scripts(list(node.values()))


def main(folder: str, *files: str) -> None:
    for file in files:
        documents = list(YAML(typ="safe").load_all(Path(file)))
        for number, script in enumerate(scripts(documents), start=1):
            (Path(folder) / f"{file.replace('/', '_')}.{number}").write_text(EXPRESSION.sub("${EXPRESSION}", script) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
