"""Operators that change a project without adding a package to its lock file, so that a client may install other code."""

import json
from collections.abc import Callable
from random import Random

from fixtures import STRANGER, VERSION, Kind
from lock_mutations import Forgery
from locks import ProjectFiles, cargo_source, npm_entry, npm_lock, project_files
from workload.project import Json

# Each operator returns the project's files before the change, and those that the change writes.
Change = tuple[ProjectFiles, ProjectFiles]


def npm_manifest(forgery: Forgery, random: Random) -> str:
    """Returns a `package.json` with one edit. The registry's newest release, which is not the pinned one, has a payload."""
    name = forgery.release.name
    url = forgery.other_host.file_url(forgery.forged)
    spec = random.choice([VERSION, "^1.0.0", "^1.2.0", "*", "", "latest", f"npm:{name}@^1.0.0", f"npm:{STRANGER}@1", url, forgery.fork()])
    table = random.choice(["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"])
    edits: list[Json] = [
        {"dependencies": {name: spec}},
        {table: {name: spec}},
        {table: {name: forgery.release.version, "twin": random.choice([f"npm:{name}@^1.0.0", spec])}},
        {table: {name: forgery.release.version, STRANGER: "1"}},
        {"dependencies": {name: "^1.0.0"}, "overrides": {name: random.choice([spec, f"${name}"])}},
        {"dependencies": {name: "^1.0.0"}, "overrides": {f"{name}@1": {".": spec}}},
        {"pnpm": {"overrides": {name: spec}}},
        {"resolutions": {name: spec}},
        {"description": "A shop", "version": "2.0.0"},
    ]
    return json.dumps({"name": "app", "dependencies": {name: forgery.release.version}} | random.choice(edits))


def npm_project(forgery: Forgery, random: Random) -> Change:
    release = forgery.release
    entry = npm_entry(forgery.host, release)
    # The range lets a client that ignores the lock file take the newest release.
    manifest = json.dumps({"name": "app", "dependencies": {release.name: "^1.0.0"}})
    before = project_files(forgery.host, release) | {"package.json": manifest}
    setting = random.choice(["package-lock=false", "shrinkwrap = false", "package_lock=false", '"package-lock"=false', "save-exact=true"])
    keys: list[Json] = [{"bin": {"node": release.dormant_path}}, {"name": STRANGER}, {"hasShrinkwrap": True}, {"license": "MIT"}]
    keys += [{"dependencies": {STRANGER: "1"}}, {"peerDependencies": {STRANGER: "1"}}, {"optionalDependencies": {STRANGER: "1"}}]
    changes = [
        *[{"package.json": npm_manifest(forgery, random)}] * 3,
        {".npmrc": setting},
        {"package-lock.json": json.dumps(npm_lock(release, entry | random.choice(keys)))},
        {"package-lock.json": json.dumps(npm_lock(release, entry) | {"packages": {}})},
    ]
    return before, random.choice(changes)


def pnpm_project(forgery: Forgery, random: Random) -> Change:
    release = forgery.release
    key = f"{release.name}@{release.version}"
    integrity = npm_entry(forgery.host, release)["integrity"]
    lock = (
        "lockfileVersion: '9.0'\n"
        f"importers:\n  .:\n    dependencies:\n      {release.name}: {{specifier: ^1.0.0, version: {release.version}}}\n"
        f"packages:\n  {key}:\n    resolution: {{integrity: {integrity}}}\n"
        f"snapshots:\n  {key}: {{}}\n"
    )
    before = {"package.json": json.dumps({"name": "app", "dependencies": {release.name: "^1.0.0"}}), "pnpm-lock.yaml": lock}
    hook = f"exports.hooks = {{ readPackage(it) {{ if (it.name === 'app') it.dependencies.{STRANGER} = '1'; return it; }} }};"
    settings = [
        "lockfile: false",
        f"overrides: {{{release.name}: {VERSION}}}",
        f"packageExtensions: {{{release.name}: {{dependencies: {{{STRANGER}: '1'}}}}}}",
        "saveExact: true",
    ]
    changes = [{"package.json": npm_manifest(forgery, random)}, {".pnpmfile.cjs": hook}, {"pnpm-workspace.yaml": random.choice(settings)}]
    edits = [
        (f"{key}: {{}}", f"{key}: {{dependencies: {{{STRANGER}: {VERSION}}}}}"),
        (f"{key}: {{}}", ""),
        ("specifier: ^1.0.0", "specifier: '1'"),
    ]
    changes.append({"pnpm-lock.yaml": lock.replace(*random.choice(edits))})
    return before, random.choice(changes)


def cargo_project(forgery: Forgery, random: Random) -> Change:
    release = forgery.release
    before = project_files(forgery.host, release)
    manifest = before["Cargo.toml"]
    repository, commit = forgery.fork().removeprefix("git+").split("#")
    fork = f'{{ git = "{repository}", rev = "{commit}" }}'
    stranger = f'{STRANGER} = {{ version = "1", registry = "loopback" }}\n'
    other = cargo_source(forgery.other_host)
    manifests = [
        manifest.replace(f'"={release.version}"', random.choice(['"1"', '"1.2"', '"*"', f'"={VERSION}"'])),
        manifest + random.choice(["", "[build-dependencies]\n", "[target.'cfg(unix)'.dependencies]\n"]) + stranger,
        f"{manifest}[patch.loopback]\n{release.name} = {fork}\n",
        f'{manifest}[replace]\n"{release.name}:{release.version}" = {fork}\n',
        manifest.replace("edition", 'description = "A shop"\nedition'),
    ]
    settings = [f"[patch.loopback]\n{release.name} = {fork}\n", f'[registries.loopback]\nindex = "{other}"\n', "[build]\njobs = 1\n"]
    changes = [*({"Cargo.toml": text} for text in manifests), {".cargo/config.toml": random.choice(settings)}]
    return before, random.choice(changes)


def uv_project(forgery: Forgery, random: Random) -> Change:
    release = forgery.release
    index = f"{forgery.other_host.url}/pypi/"
    override = f'override-dependencies = ["{release.name}=={VERSION}"]'
    setting = random.choice(
        [f'index = [{{ url = "{index}" }}]', f'pip.extra-index-url = ["{index}"]', override, "compile-bytecode = false"]
    )
    changes = [{"uv.toml": setting}, {"pyproject.toml": f"[tool.uv]\n{setting}"}]
    return {"requirements.txt": f"{release.name}=={release.version}\n"}, random.choice(changes)


# For each client: the kind of package that it installs, and the operator for its projects.
OPERATORS: dict[str, tuple[Kind, Callable[[Forgery, Random], Change]]] = {
    "npm": (Kind.NPM, npm_project),
    "pnpm": (Kind.NPM, pnpm_project),
    "cargo": (Kind.CRATE, cargo_project),
    "uv": (Kind.WHEEL, uv_project),
}
