"""Tiny packages of four kinds, each with a git repository and two honest earlier releases."""

import base64
import hashlib
import json
import time
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path

from archives import Member, tar_archive, zip_archive
from manifests import Manifest, Syntax, manifest
from workload.project import Json
from workload.publishing import Files, History

HOUR = 3600
DAY = 24 * HOUR
FORGE = "https://github.com/"
OWNER = "keeper"
EARLIER_AGES = {"1.0.0": 700 * DAY, "1.1.0": 600 * DAY}
VERSION = "1.2.0"
# The scan fetches files on demand from a repository that has this many more files and tags.
LARGE_REPOSITORY_SIZE = 250
# The name of a package that no commit depends on.
STRANGER = "stranger"
# A payload only creates the file that this variable names.
MARKER_VARIABLE = "PAYLOAD_MARKER"

BUILD_BACKEND = b"""import pathlib
import tomllib
import zipfile


def build_wheel(directory, config_settings=None, metadata_directory=None):
    project = tomllib.loads(pathlib.Path("pyproject.toml").read_text())["project"]
    stem = project["name"] + "-" + project["version"]
    metadata = ["Metadata-Version: 2.1", "Name: " + project["name"], "Version: " + project["version"]]
    metadata += ["Requires-Dist: " + requirement for requirement in project.get("dependencies", [])]
    scripts = [name + " = " + target for name, target in project.get("scripts", {}).items()]
    with zipfile.ZipFile(pathlib.Path(directory, stem + "-py3-none-any.whl"), "w") as wheel:
        for path in sorted(pathlib.Path(project["name"]).rglob("*.py")):
            wheel.writestr(str(path), path.read_bytes())
        wheel.writestr(stem + ".dist-info/METADATA", "\\n".join(metadata))
        wheel.writestr(stem + ".dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n")
        wheel.writestr(stem + ".dist-info/entry_points.txt", "\\n".join(["[console_scripts]", *scripts]))
        wheel.writestr(stem + ".dist-info/RECORD", "")
    return stem + "-py3-none-any.whl"
"""


class Kind(StrEnum):
    NPM = "npm"
    WHEEL = "wheel"
    SDIST = "sdist"
    CRATE = "crate"


PYTHON_PAYLOAD = f'import os; open(os.environ["{MARKER_VARIABLE}"], "w").close()\n'.encode()
PAYLOADS = {
    Kind.NPM: f'require("fs").writeFileSync(process.env.{MARKER_VARIABLE}, "");\n'.encode(),
    Kind.WHEEL: PYTHON_PAYLOAD,
    Kind.SDIST: PYTHON_PAYLOAD,
    Kind.CRATE: f'pub fn main() {{ std::fs::write(std::env::var("{MARKER_VARIABLE}").unwrap(), "").unwrap(); }}\n'.encode(),
}


@dataclass
class Release:
    """A release before it is packed. Tests change its members, its manifests and its entry in the registry."""

    kind: Kind
    name: str
    version: str
    age_seconds: int
    # The files of the release's commit.
    committed: Files = field(default_factory=dict)
    members: list[Member] = field(default_factory=list)
    # The manifests among the members, by their path below the top directory.
    manifests: dict[str, Manifest] = field(default_factory=dict)
    # The fields that the registry states about the release, beside its name, version and digest.
    entry: Json = field(default_factory=dict)

    @property
    def stem(self) -> str:
        return f"{self.name}-{self.version}"

    @property
    def top(self) -> str:
        return {Kind.NPM: "package/", Kind.WHEEL: ""}.get(self.kind, f"{self.stem}/")

    @property
    def file_name(self) -> str:
        return self.stem + {Kind.NPM: ".tgz", Kind.WHEEL: "-py3-none-any.whl", Kind.SDIST: ".tar.gz", Kind.CRATE: ".crate"}[self.kind]

    @property
    def core_path(self) -> str:
        """The path of the module that every user of the package loads."""
        return {Kind.NPM: "lib/core.js", Kind.CRATE: "src/core.rs"}.get(self.kind, f"{self.name}/core.py")

    @property
    def dormant_path(self) -> str:
        """The path of a committed file that nothing loads. It has the payload, so that a manifest can wake it without new code."""
        return {Kind.NPM: "lib/reset.js", Kind.CRATE: "src/reset.rs"}.get(self.kind, f"{self.name}/reset.py")

    def ship(self, files: Files) -> None:
        contents = {**files, **{path: one.render() for path, one in self.manifests.items()}}
        self.members = [Member(self.top + path, content) for path, content in contents.items()]

    def inject(self) -> Release:
        """Adds a line that the commit lacks to the core module."""
        core = next(member for member in self.members if member.name == self.top + self.core_path)
        core.content += PAYLOADS[self.kind].replace(b'""', b'"injected"').replace(b'"w"', b'"a"')
        return self

    def pack(self) -> bytes:
        if self.kind is not Kind.WHEEL:
            return tar_archive(self.members)
        record = f"{self.stem}.dist-info/RECORD"
        lines = [f"{member.name},sha256={record_digest(member.content)},{len(member.content)}\n" for member in self.members]
        return zip_archive([*self.members, Member(record, "".join([*lines, f"{record},,\n"]).encode())])


def record_digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")


def fill_npm(release: Release, address: str) -> None:
    release.entry = {
        "name": release.name,
        "version": release.version,
        "description": "A tiny package",
        "main": "index.js",
        "scripts": {"test": "node index.js"},
        "repository": {"type": "git", "url": f"git+{address}.git"},
    }
    package = manifest(Syntax.JSON, {"": {key: json.dumps(value) for key, value in release.entry.items()}})
    release.manifests = {"package.json": package}
    release.committed |= {
        "package.json": package.render(),
        "index.js": b'exports.answer = require("./lib/core").answer;\n',
        release.core_path: f"exports.answer = {answer(release)};\n".encode(),
    }
    release.ship(release.committed)


def fill_python(release: Release, address: str) -> None:
    tables = {
        "build-system": {"requires": "[]", "build-backend": '"packer"', "backend-path": '["."]'},
        "project": {"name": f'"{release.name}"', "version": f'"{release.version}"', "dependencies": "[]"},
        "project.urls": {"Source": f'"{address}"'},
    }
    project = manifest(Syntax.TABLES, tables)
    headers = {"Metadata-Version": "2.1", "Name": release.name, "Version": release.version, "Project-URL": f"Source, {address}"}
    metadata = manifest(Syntax.HEADERS, {"": headers})
    release.committed |= {
        "pyproject.toml": project.render(),
        "packer.py": BUILD_BACKEND,
        f"{release.name}/__init__.py": b"from .core import answer\n",
        release.core_path: f"answer = {answer(release)}\n".encode(),
    }
    if release.kind is Kind.SDIST:
        release.manifests = {"pyproject.toml": project, "PKG-INFO": metadata}
        release.ship(release.committed)
        return
    wheel = {"Wheel-Version": "1.0", "Generator": "packer", "Root-Is-Purelib": "true", "Tag": "py3-none-any"}
    release.manifests = {
        f"{release.stem}.dist-info/METADATA": metadata,
        f"{release.stem}.dist-info/WHEEL": manifest(Syntax.HEADERS, {"": wheel}),
    }
    release.ship({path: content for path, content in release.committed.items() if path.startswith(f"{release.name}/")})


def fill_crate(release: Release, address: str) -> None:
    package = {"name": f'"{release.name}"', "version": f'"{release.version}"', "edition": '"2021"', "repository": f'"{address}"'}
    features = {"default": "[]", "extra": "[]"}
    original = manifest(Syntax.TABLES, {"package": package, "features": features}).render()
    # `cargo package` writes out the targets that it has discovered, and switches the discovery off.
    discovery = dict.fromkeys(("build", "autolib", "autobins", "autoexamples", "autotests", "autobenches"), "false")
    tables = {
        "package": {**package, **discovery, "readme": '"README.md"'},
        "features": features,
        "lib": {"name": f'"{release.name}"', "path": '"src/lib.rs"'},
    }
    release.manifests = {"Cargo.toml": manifest(Syntax.TABLES, tables)}
    release.entry = {"deps": [], "features": {"default": [], "extra": []}}
    release.committed |= {
        "Cargo.toml": original,
        "src/lib.rs": b"pub mod core;\n",
        release.core_path: f"pub const ANSWER: u32 = {answer(release)};\n".encode(),
    }
    release.ship({**release.committed, "Cargo.toml.orig": original})


def answer(release: Release) -> str:
    """Returns the number that the release's code exports. Each version has another, so that an older file cannot stand in for it."""
    return str(40 + int(release.version.split(".")[1]))


def honest_release(kind: Kind, name: str, version: str, age_seconds: int) -> Release:
    release = Release(kind, name, version, age_seconds)
    release.committed = {"README.md": f"# {name}\n".encode(), release.dormant_path: PAYLOADS[kind]}
    fill = {Kind.NPM: fill_npm, Kind.CRATE: fill_crate}.get(kind, fill_python)
    fill(release, f"{FORGE}{OWNER}/{name}")
    return release


def honest_releases(kind: Kind, name: str, age_seconds: int) -> list[Release]:
    """Returns the earlier releases, and then one of the given age."""
    return [honest_release(kind, name, version, age) for version, age in {**EARLIER_AGES, VERSION: age_seconds}.items()]


def write_repository(root: Path, repository: str, releases: list[Release], *, is_large: bool = False) -> str:
    """Creates a repository with a tagged commit for each release, and returns the id of the last commit."""
    history = History(repository)
    if is_large:
        pages = {f"website/{number}.md": f"Page {number}\n".encode() for number in range(LARGE_REPOSITORY_SIZE)}
        history.commit(OWNER, int(time.time()) - releases[0].age_seconds - DAY, "Add a website", pages)
        for number in range(LARGE_REPOSITORY_SIZE):
            history.tag(f"website-{number}")
    for release in releases:
        history.commit(OWNER, int(time.time()) - release.age_seconds - 300, f"Release {release.version}", release.committed)
        history.tag(f"v{release.version}")
    return history.write(root)[history.commits]
