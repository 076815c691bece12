"""Writes the bytecode of each source in a list after its length, or nothing. No source is run."""

import contextlib
import importlib.util
import json
import marshal
import resource
import sys

SECONDS_MAX = 600
MEMORY_BYTES_MAX = 2 << 30


def body(source: str, magic: int, level: int) -> bytes:
    if magic != int.from_bytes(importlib.util.MAGIC_NUMBER[:2], "little"):
        return b""
    try:
        with open(source, "rb") as file:
            code = compile(file.read(), "source", "exec", dont_inherit=True, optimize=level)
        return marshal.dumps(code)
    except (OSError, SyntaxError, ValueError, MemoryError, RecursionError):
        return b""


for limit, value in ((resource.RLIMIT_CPU, SECONDS_MAX), (resource.RLIMIT_AS, MEMORY_BYTES_MAX)):
    with contextlib.suppress(ValueError, OSError):
        resource.setrlimit(limit, (value, value))
with open(sys.argv[1], encoding="utf-8") as tasks:
    for task in json.load(tasks):
        compiled = body(*task)
        sys.stdout.buffer.write(len(compiled).to_bytes(4, "little") + compiled)
        sys.stdout.buffer.flush()
