"""Writes generated git repositories and npm packages to disk."""

import base64
import gzip
import hashlib
import io
import json
import subprocess
import tarfile
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from .project import GIT_ENVIRONMENT, REGISTRY_PLACEHOLDER, Json

Files = dict[str, bytes]


def json_file(value: Json, indent: int = 2) -> bytes:
    return json.dumps(value, indent=indent).encode() + b"\n"


def data(content: bytes) -> bytes:
    return b"data %d\n%b\n" % (len(content), content)


class History:
    """The commits and tags of one repository, as input for `git fast-import`."""

    def __init__(self, repository: str) -> None:
        self.repository = repository
        self.stream: list[bytes] = []
        self.commits = 0
        self.signature = ""

    def commit(self, author: str, time: int, message: str, changes: Files) -> None:
        self.commits += 1
        self.signature = f"{author.title()} <{author}@example.org> {time} +0000"
        self.stream.append(f"commit refs/heads/main\nmark :{self.commits}\ncommitter {self.signature}\n".encode() + data(message.encode()))
        self.stream.extend(f"M 100644 inline {path}\n".encode() + data(content) for path, content in changes.items())

    def tag(self, name: str) -> None:
        """Gives the last commit an annotated tag, as `npm version` does."""
        self.stream.append(f"tag {name}\nfrom :{self.commits}\ntagger {self.signature}\n".encode() + data(name.encode()))

    def write(self, root: Path) -> dict[int, str]:
        """Creates a bare repository below `root`, and returns the id of each commit by its number."""
        directory = root / self.repository
        # This is all that git needs, and saves one `git init` for each repository.
        (directory / "objects/pack").mkdir(parents=True)
        (directory / "refs").mkdir()
        (directory / "HEAD").write_text("ref: refs/heads/main\n")
        marks = directory / "marks"
        command = ["git", "--git-dir", str(directory), "-c", "fastimport.unpackLimit=0", "-c", "core.fsync=none", "fast-import"]
        subprocess.run([*command, "--quiet", f"--export-marks={marks}"], input=b"".join(self.stream), env=GIT_ENVIRONMENT, check=True)
        return {int(mark[1:]): commit for mark, commit in map(str.split, marks.read_text().splitlines())}


@dataclass(frozen=True)
class Release:
    manifest: Json
    # The files other than `package.json`.
    files: Files
    time: int
    tag: str
    # The number of the commit that the registry reports as `gitHead`. Only some publishing tools record it.
    commit: int | None = None
    top_directory: str = "package"

    def tarball(self) -> bytes:
        buffer = io.BytesIO()
        with tarfile.open(fileobj=buffer, mode="w", format=tarfile.USTAR_FORMAT) as archive:
            for path, content in {"package.json": json_file(self.manifest), **self.files}.items():
                member = tarfile.TarInfo(f"{self.top_directory}/{path}")
                member.size = len(content)
                archive.addfile(member, io.BytesIO(content))
        return gzip.compress(buffer.getvalue(), compresslevel=1, mtime=0)


def publish(registry: Path, releases: list[Release], commit_ids: dict[int, str]) -> dict[str, Json]:
    """Writes the tarballs and the packument of one package, and returns the packument's entry for each version."""
    name = releases[0].manifest["name"]
    directory = registry / name
    directory.mkdir(parents=True)
    versions = {}
    times = {}
    for release in releases:
        version = release.manifest["version"]
        file_name = f"{directory.name}-{version}.tgz"
        tarball = release.tarball()
        (directory / file_name).write_bytes(tarball)
        dist = {
            "tarball": f"{REGISTRY_PLACEHOLDER}/{name}/-/{file_name}",
            "integrity": "sha512-" + base64.b64encode(hashlib.sha512(tarball).digest()).decode(),
            "shasum": hashlib.sha1(tarball).hexdigest(),
        }
        git_head = {"gitHead": commit_ids[release.commit]} if release.commit else {}
        versions[version] = {**release.manifest, "_id": f"{name}@{version}", **git_head, "dist": dist}
        times[version] = f"{datetime.fromtimestamp(release.time, UTC):%Y-%m-%dT%H:%M:%S}.000Z"
    packument = {
        "name": name,
        "dist-tags": {"latest": releases[-1].manifest["version"]},
        "versions": versions,
        "time": {"created": min(times.values()), "modified": max(times.values()), **times},
        "repository": releases[-1].manifest["repository"],
    }
    (directory / "packument.json").write_text(json.dumps(packument))
    return versions
