"""Prints the SHA-256 of the bytecode of each source in a list, or an empty line. No source is run."""

import contextlib
import hashlib
import importlib.util
import json
import marshal
import resource
import sys

SECONDS_MAX = 600
MEMORY_BYTES_MAX = 2 << 30


def body(source: str, compiled_as: str, magic: int, level: int) -> str:
    if magic != int.from_bytes(importlib.util.MAGIC_NUMBER[:2], "little"):
        return ""
    try:
        with open(source, "rb") as file:
            code = compile(file.read(), compiled_as, "exec", dont_inherit=True, optimize=level)
        return hashlib.sha256(marshal.dumps(code)).hexdigest()
    except (OSError, SyntaxError, ValueError, MemoryError, RecursionError):
        return ""


for limit, value in ((resource.RLIMIT_CPU, SECONDS_MAX), (resource.RLIMIT_AS, MEMORY_BYTES_MAX)):
    with contextlib.suppress(ValueError, OSError):
        resource.setrlimit(limit, (value, value))
with open(sys.argv[1], encoding="utf-8") as tasks:
    for task in json.load(tasks):
        print(body(*task), flush=True)
