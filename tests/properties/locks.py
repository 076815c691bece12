"""Writes the manifest and the lock file of a project that depends on one release."""

import json
from pathlib import Path

from fixtures import Kind, Release
from hosts import Host, integrity, sha256
from workload.project import Json

ProjectFiles = dict[str, str]


def npm_entry(host: Host, release: Release) -> Json:
    entry: Json = {"version": release.version, "resolved": host.file_url(release), "integrity": integrity(release.pack())}
    scripts = release.entry.get("scripts")
    if isinstance(scripts, dict) and any(name.endswith("install") for name in scripts):
        entry["hasInstallScript"] = True
    return entry


def npm_lock(release: Release, entry: Json) -> Json:
    root = {"name": "app", "dependencies": {release.name: release.version}}
    return {"name": "app", "lockfileVersion": 3, "packages": {"": root, f"node_modules/{release.name}": entry}}


def cargo_source(host: Host) -> str:
    return f"sparse+{host.url}/cargo/"


def project_files(host: Host, release: Release) -> ProjectFiles:
    if release.kind is Kind.NPM:
        lock = npm_lock(release, npm_entry(host, release))
        return {"package.json": json.dumps(lock["packages"][""]), "package-lock.json": json.dumps(lock, indent=2)}
    digest = sha256(release.pack())
    if release.kind is not Kind.CRATE:
        return {"requirements.txt": f"{release.name}=={release.version} --hash=sha256:{digest}\n"}
    app = 'name = "app"\nversion = "0.1.0"\n'
    dependency = f'{release.name} = {{ version = "={release.version}", registry = "loopback" }}\n'
    locked = f'name = "{release.name}"\nversion = "{release.version}"\nsource = "{cargo_source(host)}"\nchecksum = "{digest}"\n'
    return {
        "Cargo.toml": f'[package]\n{app}edition = "2021"\n\n[dependencies]\n{dependency}',
        "Cargo.lock": f'version = 3\n\n[[package]]\n{app}dependencies = [\n "{release.name}",\n]\n\n[[package]]\n{locked}',
        "src/lib.rs": "",
    }


def write_files(directory: Path, files: ProjectFiles) -> Path:
    for path, text in files.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(text)
    return directory
