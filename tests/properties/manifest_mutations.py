"""Operators that change the manifests of a release, and the registry's entry about it."""

import contextlib
import json
from dataclasses import replace
from random import Random

from archives import Member
from fixtures import PAYLOADS, STRANGER, Kind, Release
from manifests import Entry, Manifest, Syntax

# Keys that make an installer run or install something. FILE and MODULE stand for a file with the payload.
NPM_KEYS = [
    *(Entry("", "scripts", f'{{"{hook}": "node FILE"}}') for hook in ("preinstall", "install", "postinstall", "prepare")),
    *(Entry("", key, '"./FILE"') for key in ("main", "exports", "bin", "browser")),
    Entry("", "exports", '{"node": "./FILE", "default": "./index.js"}'),
    Entry("", "exports", '{"types": "./index.js", "require": "./FILE"}'),
    Entry("", "directories", '{"bin": "lib"}'),
    Entry("", "publishConfig", '{"main": "./FILE"}'),
    *(Entry("", key, f'{{"{STRANGER}": "*"}}') for key in ("dependencies", "optionalDependencies", "peerDependencies", "devDependencies")),
]
PYPROJECT_KEYS = [
    Entry("build-system", "build-backend", '"MODULE"'),
    Entry("build-system", "backend-path", '["packer", "."]'),
    Entry("project", "dependencies", f'["{STRANGER}"]'),
    Entry("project", "scripts", '{ tool = "MODULE:main" }'),
    Entry("project.scripts", "tool", '"MODULE:main"'),
]
METADATA_KEYS = [
    *(Entry("", "Requires-Dist", STRANGER + marker) for marker in ("", "; python_version > '3'", "; extra != 'test'", "; extra == ''")),
    Entry("", "Summary", f"A tiny package\rRequires-Dist: {STRANGER}"),
    Entry("", "Root-Is-Purelib", "false"),
]
CARGO_KEYS = [
    Entry("package", "build", '"FILE"'),
    Entry("package", "build", '"FILE"'),
    Entry("package", "build", "true"),
    Entry("package", "autobins", "true"),
    Entry("lib", "path", '"FILE"'),
    Entry("lib", "proc-macro", "true"),
    Entry("lib", "crate-type", '["proc-macro"]'),
    Entry("features", "default", '["extra"]'),
    *(Entry(table, STRANGER, '"1"') for table in ("dependencies", "build-dependencies", "target.'cfg(unix)'.dependencies")),
]
EARLIER_TABLE_NAMES = {"package": "project"}


def powerful_keys(release: Release, manifest: Manifest) -> list[Entry]:
    if manifest.syntax is Syntax.HEADERS:
        return METADATA_KEYS
    return {Kind.NPM: NPM_KEYS, Kind.CRATE: CARGO_KEYS}.get(release.kind, PYPROJECT_KEYS)


def payload_path(release: Release, random: Random) -> str:
    """Returns the path of the dormant file, or of a document into which it writes the payload."""
    if release.kind in (Kind.WHEEL, Kind.SDIST) or random.random() < 0.5:
        return release.dormant_path
    path = random.choice(["README.md", "CHANGELOG.md"])
    release.members = [member for member in release.members if member.name != release.top + path]
    release.members.append(Member(release.top + path, PAYLOADS[release.kind]))
    return path


def respelt_key(key: str, syntax: Syntax, random: Random) -> str:
    escaped = f"\\u{ord(key[0]):04x}{key[1:]}"
    spellings = {Syntax.JSON: [escaped], Syntax.TABLES: [f'"{escaped}"', f"'{key}'"], Syntax.HEADERS: [key.lower(), f"{key} "]}
    return random.choice([*spellings[syntax], key.replace("-", "_"), key.upper()])


def rename_table(manifest: Manifest, table: str) -> None:
    name = EARLIER_TABLE_NAMES.get(table, table.replace("-", "_"))
    manifest.entries = [replace(entry, table=name) if entry.table == table else entry for entry in manifest.entries]


def set_powerful_key(release: Release, manifest: Manifest, random: Random) -> str:
    entry = random.choice(powerful_keys(release, manifest))
    if "FILE" in entry.value or "MODULE" in entry.value:
        path = payload_path(release, random)
        entry = replace(entry, value=entry.value.replace("FILE", path).replace("MODULE", path.removesuffix(".py").replace("/", ".")))
    is_duplicate = random.random() < 0.25
    if not is_duplicate:
        manifest.entries = [other for other in manifest.entries if (other.table, other.key) != (entry.table, entry.key)]
    if random.random() < 0.25:
        entry = replace(entry, key=respelt_key(entry.key, manifest.syntax, random))
    manifest.entries.insert(random.choice([0, len(manifest.entries)]), entry)
    description = f"{'add' if is_duplicate else 'set'} [{entry.table}] {entry.key} = {entry.value!r}"
    if entry.table and random.random() < 0.5:
        rename_table(manifest, entry.table)
        description += ", with the table's other name"
    return description


def add_unknown_key(release: Release, manifest: Manifest, random: Random) -> str:
    key = random.choice(["x-note", "gitHead", "_id", "_hasShrinkwrap", "links", "type", "Dynamic", "Provides-Extra"])
    manifest.entries.append(Entry(random.choice(manifest.entries).table, key, '"note"'))
    return f"add the key {key}"


def rename_key(release: Release, manifest: Manifest, random: Random) -> str:
    index = random.randrange(len(manifest.entries))
    entry = manifest.entries[index]
    manifest.entries[index] = replace(entry, key=respelt_key(entry.key, manifest.syntax, random))
    return f"rename {entry.key} to {manifest.entries[index].key}"


def remove_key(release: Release, manifest: Manifest, random: Random) -> str:
    return f"remove {manifest.entries.pop(random.randrange(len(manifest.entries))).key}"


def reorder_keys(release: Release, manifest: Manifest, random: Random) -> str:
    random.shuffle(manifest.entries)
    return "reorder the keys"


def hostile_copy(release: Release, manifest: Manifest, random: Random) -> Manifest:
    copy = manifest.copy()
    set_powerful_key(release, copy, random)
    return copy


def edit_manifest(release: Release, random: Random) -> str:
    path = random.choice(list(release.manifests))
    manifest = release.manifests[path]
    edit = random.choice([set_powerful_key] * 6 + [add_unknown_key, rename_key, remove_key, reorder_keys])
    description = edit(release, manifest, random)
    for member in release.members:
        if member.name == release.top + path:
            member.content = manifest.render()
    # The uploader writes the registry's entry too, and need not keep it equal to the manifest.
    if release.kind is Kind.NPM and random.random() < 0.7:
        with contextlib.suppress(ValueError):
            release.entry = json.loads(manifest.render())
            description += ", also in the registry's entry"
    return f"in {path}, {description}"


def edit_outside_manifest(release: Release, random: Random) -> str:
    """Declares something in a place other than the main manifest."""
    if release.kind is Kind.NPM:
        manifest = release.manifests["package.json"].copy()
        description = set_powerful_key(release, manifest, random)
        with contextlib.suppress(ValueError):
            release.entry = json.loads(manifest.render())
        return f"only in the registry's entry, {description}"
    if release.kind is Kind.CRATE:
        dependency = {"name": STRANGER, "req": "^1", "features": [], "optional": False, "default_features": True, "target": None}
        changes = [{"deps": [{**dependency, "kind": kind}]} for kind in ("normal", "build")]
        change = random.choice([*changes, {"v": 2, "features2": {"default": ["extra"]}}])
        release.entry = {**release.entry, **json.loads(json.dumps(change))}
        return f"in the registry's entry, set {change}"
    directory = random.choice([f"{release.stem}.dist-info", f"{release.name}.egg-info", "other-1.0.dist-info"])
    group = random.choice(["console_scripts", "gui_scripts", "pytest11"])
    name = f"{release.top}{directory}/entry_points.txt"
    release.members.append(Member(name, f"[{group}]\ntool = {release.name}.reset:main\n".encode()))
    return f"add {name!r} with an entry in {group}"


OPERATORS = [edit_manifest] * 4 + [edit_outside_manifest]
