"""What the benchmark needs to know about a project, whether it is real or generated."""

import json
import os
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

# The user's git settings, such as hooks and URL rewrites, must not apply to the benchmark.
GIT_ENVIRONMENT = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1", "GIT_TERMINAL_PROMPT": "0"}
# Stands for the URL of the loopback registry in stored files, because the port differs between runs.
REGISTRY_PLACEHOLDER = "http://registry.example"

Json = dict[str, Any]


@dataclass(frozen=True, order=True)
class Source:
    """The source of a release: a repository as `OWNER/NAME`, and a tag, which is empty if the release has none."""

    repository: str
    tag: str


@dataclass(frozen=True)
class Project:
    name: str
    lock_name: str
    lock_text: str
    # The source of each locked package, by `NAME@VERSION`.
    sources: dict[str, Source]
    # Returns the git directory of a repository, or `None` if there is no such repository.
    locate: Callable[[str], Path | None]
    # The files of the loopback registry. A real project has none, because it uses the machine's registries.
    registry: Path | None = None
    # The packages that neither the scan nor the clones include, each with the reason.
    left_out: dict[str, str] = field(default_factory=dict)

    @property
    def repositories(self) -> set[str]:
        return {source.repository for source in self.sources.values()}


def npm_lock(entries: list[Json]) -> str:
    """Returns a `package-lock.json`. Each entry is that of the lock file, with the package's `name` added."""
    packages: dict[str, Json] = {}
    direct: dict[str, str] = {}
    for entry in entries:
        name = entry["name"]
        # npm installs a second version of a package below the package that needs it.
        parent = f"node_modules/{entries[0]['name']}/" if name in direct else ""
        packages[f"{parent}node_modules/{name}"] = {key: value for key, value in entry.items() if key != "name"}
        direct.setdefault(name, entry["version"])
    root = {"name": "app", "version": "1.0.0"}
    return json.dumps({**root, "lockfileVersion": 3, "packages": {"": {**root, "dependencies": direct}, **packages}}, indent=2) + "\n"
