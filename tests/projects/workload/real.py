"""The real projects of `files.json`, whose repositories are read from local mirrors."""

import base64
import glob
import json
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from .project import GIT_ENVIRONMENT, Json, Project, Source, npm_lock

FILES = Path(__file__).parent.parent / "files.json"
FORGE = "https://github.com/"
CRATES_SOURCE = f"registry+{FORGE}rust-lang/crates.io-index"


class Mirrors:
    """The local mirrors of repositories, and the times at which they were last updated."""

    def __init__(self, template: str, ends_file: Path | None) -> None:
        self.template = template
        # Git hosts ignore the case of names.
        self.directories = {path.lower(): Path(path) for path in glob.glob(template.format(owner="*", name="*"))}
        self.ends: dict[str, datetime] = {}
        for line in ends_file.read_text().splitlines() if ends_file else []:
            if line.strip() and not line.startswith("#"):
                prefix, _, end = line.strip().rpartition("=")
                time = datetime.fromisoformat(end)
                self.ends[prefix.lower().rstrip("/")] = time if time.tzinfo else time.replace(tzinfo=UTC)

    def locate(self, repository: str) -> Path | None:
        owner, _, name = repository.partition("/")
        return self.directories.get(self.template.format(owner=owner, name=name).lower())

    def end_of(self, repository: str) -> datetime | None:
        """As in the scan, the end with the longest prefix counts."""
        url = f"{FORGE}{repository}/".lower()
        prefixes = [prefix for prefix in self.ends if not prefix or url.startswith(f"{prefix}/")]
        return self.ends[max(prefixes, key=len)] if prefixes else None

    def ends_before(self, repository: str, published: str) -> bool:
        end = self.end_of(repository)
        return end is not None and end < datetime.fromisoformat(published)


def git(directory: Path, *arguments: str) -> str:
    command = ["git", "-c", "safe.directory=*", "--git-dir", str(directory), *arguments]
    return subprocess.check_output(command, env=GIT_ENVIRONMENT, text=True)


def lacks_objects(directory: Path, tag: str) -> bool:
    """A mirror can be a partial clone without large files. Unlike the real host, it then cannot serve the tag."""
    revision = f"refs/tags/{tag}" if tag else "HEAD"
    return bool(git(directory, "rev-list", "--objects", "--missing=print", "--quiet", f"{revision}^{{tree}}"))


def tag_of(release: Json, directory: Path) -> str:
    """Returns the release's tag, or an empty string. The scan is not asked, because the baseline must not depend on it."""
    tags = set(git(directory, "for-each-ref", "--format=%(refname:strip=2)", "refs/tags").split())
    version = release["version"]
    # A monorepo's tags have the package's name, or its last part.
    names = [release["name"], *(release["name"].rpartition(separator)[2] for separator in "/-")]
    candidates = [f"{name}{separator}{version}" for name in names for separator in ("@", "-v", "-", "/v")]
    candidates += [f"v{version}", version, f"rel_{version.replace('.', '_')}"]
    # Calendar versions lose their leading zeros in the registry.
    candidates.append(".".join(part.zfill(2) for part in version.split(".")))
    return next((tag for tag in candidates if tag in tags), "")


def package_lock(releases: list[list[Json]]) -> str:
    def entry(file: Json) -> Json:
        integrity = "sha256-" + base64.b64encode(bytes.fromhex(file["sha256"])).decode()
        return {"name": file["name"], "version": file["version"], "integrity": integrity}

    return npm_lock([entry(files[0]) for files in releases])


def requirements(releases: list[list[Json]]) -> str:
    def line(files: list[Json]) -> str:
        hashes = "".join(f" --hash=sha256:{file['sha256']}" for file in files)
        return f"{files[0]['name']}=={files[0]['version']}{hashes}\n"

    return "".join(map(line, releases))


def cargo_lock(releases: list[list[Json]]) -> str:
    table = '\n[[package]]\nname = "{name}"\nversion = "{version}"\nsource = "{source}"\nchecksum = "{sha256}"\n'
    return "version = 4\n" + "".join(table.format(source=CRATES_SOURCE, **files[0]) for files in releases)


LOCKS: dict[str, tuple[str, Callable[[list[list[Json]]], str]]] = {
    "npm-app": ("package-lock.json", package_lock),
    "python-service": ("requirements.txt", requirements),
    "rust-cli": ("Cargo.lock", cargo_lock),
}


def real_project(name: str, mirrors: Mirrors) -> Project:
    files_by_release: dict[str, list[Json]] = {}
    for file in json.loads(FILES.read_text()):
        # The list has a random sample of the npm project, and ten chosen packages of the same project.
        if file["project"].removesuffix("-chosen") == name:
            files_by_release.setdefault(f"{file['name']}@{file['version']}", []).append(file)
    releases = []
    sources = {}
    left_out = {}
    for label, files in files_by_release.items():
        repository = files[0]["repository"]
        directory = mirrors.locate(repository)
        if directory is None:
            left_out[label] = "no mirror"
        elif mirrors.ends_before(repository, files[0]["published"]):
            left_out[label] = "the mirror ends before the release"
        elif lacks_objects(directory, tag := tag_of(files[0], directory)):
            left_out[label] = "the mirror lacks files of the release"
        else:
            releases.append(files)
            sources[label] = Source(repository.lower(), tag)
    lock_name, write_lock = LOCKS[name]
    return Project(name, lock_name, write_lock(releases), sources, mirrors.locate, left_out=left_out)
