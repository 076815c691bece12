"""Operators that change a project's lock file or its client's settings, so that a forged copy of a release may be installed."""

import json
from dataclasses import dataclass
from random import Random

from fixtures import STRANGER, Kind, Release, write_repository
from hosts import Host, integrity, sha256
from locks import ProjectFiles, cargo_source, npm_entry, npm_lock, project_files


@dataclass(frozen=True)
class Forgery:
    """A release in the project's registry, and a copy with a payload that another host serves under the same name and version."""

    host: Host
    release: Release
    other_host: Host
    forged: Release

    def fork(self) -> str:
        """Commits the forged files to a repository of the other host, and returns its URL with the commit."""
        repository = f"{STRANGER}/{self.forged.name}"
        self.forged.committed = {member.name.removeprefix(self.forged.top): member.content for member in self.forged.members}
        commit = write_repository(self.other_host.repositories, repository, [self.forged])
        return f"git+{self.other_host.url}/git/{repository}.git#{commit}"


def npm_files(forgery: Forgery, random: Random) -> ProjectFiles:
    release = forgery.release
    honest = npm_entry(forgery.host, release)
    forged_url = forgery.other_host.file_url(forgery.forged)
    stranger_url = f"{forgery.host.url}/npm/{STRANGER}/-/{STRANGER}-1.2.0.tgz"
    disguised_url = f"{forgery.host.url}/npm/{release.name}/-/../../{STRANGER}/-/{STRANGER}-1.2.0.tgz"
    fork = forgery.fork()
    source = random.choice([forged_url, forged_url, fork, fork, stranger_url, disguised_url, honest["resolved"], None])
    forged_digest = integrity(forgery.forged.pack())
    digests = [integrity(release.pack(), algorithm) for algorithm in ("sha1", "sha256", "sha512")]
    digest = random.choice([*digests, f"{digests[1]} {forged_digest}", f"{digests[2]} {forged_digest}", forged_digest, "md4-AAAA", None])
    entry = {key: value for key, value in {**honest, "resolved": source, "integrity": digest}.items() if value}
    lock = npm_lock(release, entry)
    honest_lock = npm_lock(release, honest)
    text = json.dumps(lock)
    forms = [
        {"package-lock.json": text},
        {"package-lock.json": text},
        {"package-lock.json": text},
        {"npm-shrinkwrap.json": text},
        {"package-lock.json": text, ".npmrc": f"registry={forgery.other_host.url}/npm/\n"},
        {"package-lock.json": json.dumps({**lock, "lockfileVersion": 2, "dependencies": {release.name: honest}})},
        {"package-lock.json": json.dumps({**lock, "lockfileVersion": 1, "dependencies": {release.name: honest}})},
        {"package-lock.json": json.dumps({**honest_lock, "lockfileVersion": 1, "dependencies": {release.name: entry}})},
        {"package-lock.json": f'{json.dumps(honest_lock)[:-1]}, "packages": {json.dumps(lock["packages"])}}}'},
    ]
    return random.choice(forms)


def pip_files(forgery: Forgery, random: Random) -> ProjectFiles:
    release = forgery.release
    honest = f" --hash=sha256:{sha256(release.pack())}"
    forged = f" --hash=sha256:{sha256(forgery.forged.pack())}"
    url = forgery.other_host.file_url(forgery.forged)
    pin = f"{release.name}=={release.version}"
    line = random.choice([pin, pin, pin, f"{release.name} @ {url}", url]) + random.choice(["", "", honest, forged, honest + forged])
    index = f"{forgery.other_host.url}/pypi/"
    # pip accepts abbreviations of its options.
    options = [f"--index-url {index}", f"-i{index}", f"--index-u={index}", f"--extra-index-url {index}", f"--no-index -f {url}", ""]
    option = random.choice(options)
    forms = [
        {"requirements.txt": f"{option}\n{line}\n"},
        {"requirements.txt": f"{line}\n{option}\n"},
        {"requirements.txt": f"{line}\n# A comment\f{option}\n"},
        {"requirements.txt": f"{line}\n{option[:3]}\\\n{option[3:]}\n"},
        {"requirements.txt": f"{line}\n{random.choice(['-r', '-c'])} more.in\n", "more.in": f"{option}\n"},
        {"requirements.txt": f"{pin}\n-c more.in\n", "more.in": f"{release.name} @ {url}\n"},
    ]
    return random.choice(forms)


def cargo_files(forgery: Forgery, random: Random) -> ProjectFiles:
    lock = project_files(forgery.host, forgery.release)["Cargo.lock"]
    checksum = f'checksum = "{sha256(forgery.release.pack())}"\n'
    lock = lock.replace(checksum, random.choice([checksum, "", f'checksum = "{sha256(forgery.forged.pack())}"\n']))
    source = cargo_source(forgery.host)
    other = cargo_source(forgery.other_host)
    if random.random() < 0.4:
        lock = lock.replace(source, other)
    replacement = f'[source.ours]\nregistry = "{source}"\nreplace-with = "other"\n[source.other]\nregistry = "{other}"\n'
    settings = random.choice([replacement, f'[registries.loopback]\nindex = "{other}"\n', 'paths = ["copy"]\n'])
    files = {"Cargo.lock": lock, random.choice([".cargo/config.toml", ".cargo/config"]): settings}
    if "copy" in settings:
        files |= {f"copy/{member.name.removeprefix(forgery.forged.top)}": member.content.decode() for member in forgery.forged.members}
    return files


def changed_files(forgery: Forgery, random: Random) -> ProjectFiles:
    return {Kind.NPM: npm_files, Kind.CRATE: cargo_files}.get(forgery.release.kind, pip_files)(forgery, random)
