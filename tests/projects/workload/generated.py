"""Generates a large npm project from a fixed seed, with the repository and the earlier releases of every package.

All releases are legitimate, and older than every cooldown.
"""

import hashlib
import json
import random
import re
import shutil
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from .project import Json, Project, Source, npm_lock
from .publishing import Files, History, Release, json_file, publish

# The composition of a project with 1,000 packages. A smaller project has proportionally less of each.
FULL_SIZE = 1000
TYPES_PACKAGES = 30
TYPES_DIRECTORIES = 8800
TYPES_COMMITS = 4000
FAMILY_SIZES = (20, 10)
MONOREPO_PACKAGES = 150
PACKAGES_MIN = 20

COMPILED_SHARE = 1 / 3
BINARY_BYTES = 1 << 20
HOUR = 3600
YEAR = 365 * 24 * HOUR
FIRST_DAY = int(datetime(2016, 1, 1, tzinfo=UTC).timestamp())
LAST_DAY = int(datetime(2025, 6, 1, tzinfo=UTC).timestamp())

AUTHORS = ["alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi"]
WORDS = ["array", "buffer", "color", "date", "entry", "field", "glob", "header", "item", "key", "line", "match", "node", "path", "range"]
PLATFORMS = [(system, cpu) for cpu in ("x64", "arm64", "ia32", "arm") for system in ("linux", "darwin", "win32", "freebsd", "android")]
BINARY_HEADERS = {"darwin": b"\xcf\xfa\xed\xfe", "win32": b"MZ"}
ELF_HEADER = b"\x7fELF\x02\x01\x01"
LICENSE = b"MIT License\n\n" + b"Permission is hereby granted, free of charge, to any person obtaining a copy of this software.\n" * 11
TSCONFIG = json_file({"compilerOptions": {"module": "commonjs", "strict": True, "declaration": True, "outDir": "dist"}})
FUNCTION = """
/** Returns the {first} values whose {second} is below the limit. */
function {name}(values: any, limit: any) {{
  const {first}List = [];
  for (const value of values) {{
    if (value.{second} < limit + {number}) {{
      {first}List.push(value.{first} * {factor});
    }}
  }}
  return {first}List;
}}
exports.{name} = {name};
"""


def typescript(dice: random.Random, functions: int) -> bytes:
    def function() -> str:
        first, second = dice.choices(WORDS, k=2)
        name = f"{first}{second.title()}{dice.getrandbits(24):x}"
        return FUNCTION.format(name=name, first=first, second=second, number=dice.getrandbits(16), factor=dice.getrandbits(8))

    return "".join(function() for _ in range(functions)).encode()


def javascript(source: bytes) -> bytes:
    return source.replace(b": any", b"")


def declarations(source: bytes) -> bytes:
    return b"".join(b"export declare %b: any[];\n" % signature for signature in re.findall(rb"function \w+\(.*\)", source))


def repository_field(repository: str, directory: str = "") -> Json:
    return {"type": "git", "url": f"git+https://github.com/{repository}.git", **({"directory": directory} if directory else {})}


@dataclass
class Package:
    """A package in a repository, at the commit that is being written."""

    name: str
    repository: str
    directory: str
    # A compiled package has TypeScript in `src/`, and publishes only the generated `dist/`.
    is_compiled: bool
    dependencies: dict[str, str]
    modules: Files
    platforms: dict[str, tuple[str, str]] = field(default_factory=dict)
    version: str = "0.0.0"

    def path(self, file: str) -> str:
        return f"{self.directory}/{file}" if self.directory else file

    def manifest(self) -> Json:
        output = "dist" if self.is_compiled else "lib"
        build = {"build": "tsc", "prepublishOnly": "npm run build"} if self.is_compiled else {}
        return {
            "name": self.name,
            "version": self.version,
            "license": "MIT",
            "repository": repository_field(self.repository, self.directory),
            "main": f"{output}/index.js",
            "files": [output],
            "scripts": {"test": "node --test", **build},
            "dependencies": self.dependencies,
            **({"optionalDependencies": dict.fromkeys(self.platforms, self.version)} if self.platforms else {}),
            **({"devDependencies": {"typescript": "^5.0.0"}} if self.is_compiled else {}),
        }

    def documents(self) -> Files:
        return {"README.md": f"# {self.name}\n\n".encode() + b"Filters lists of values by a limit.\n" * 60, "LICENSE": LICENSE}

    def module_files(self, module: str) -> Files:
        """Returns the committed source of a module, and its test."""
        source = self.modules[module]
        code = {f"src/{module}.ts": source} if self.is_compiled else {f"lib/{module}.js": javascript(source)}
        test = b"".join(b"test('%b', () => assert.ok(subject.%b));\n" % (name, name) for name in re.findall(rb"function (\w+)", source))
        return {self.path(file): content for file, content in {**code, f"test/{module}.test.js": test}.items()}

    def first_files(self) -> Files:
        own = {"package.json": json_file(self.manifest()), **self.documents(), **({"tsconfig.json": TSCONFIG} if self.is_compiled else {})}
        files = {self.path(file): content for file, content in own.items()}
        for module in self.modules:
            files |= self.module_files(module)
        return files

    def published_files(self) -> Files:
        files = self.documents()
        for module, source in self.modules.items():
            if self.is_compiled:
                files[f"dist/{module}.js"] = b'"use strict";\n' + javascript(source)
                files[f"dist/{module}.d.ts"] = declarations(source)
            else:
                files[f"lib/{module}.js"] = javascript(source)
        return files


class Generator:
    """Writes repositories and packages, and collects the entries of the project's lock file."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.dice = random.Random(1)
        self.entries: list[Json] = []
        self.sources: dict[str, Source] = {}
        # The packages that others can depend on.
        self.libraries: list[Json] = []

    def new_package(self, name: str, repository: str, directory: str = "") -> Package:
        """Most packages have a few modules, and some have hundreds."""
        count = min(int(self.dice.lognormvariate(1.4, 1.2)), 300)
        modules = {f"{self.dice.choice(WORDS)}{number}": typescript(self.dice, self.dice.randint(3, 20)) for number in range(count)}
        imports = "".join(f"exports.{module} = require('./{module}');\n" for module in modules)
        modules["index"] = imports.encode() + typescript(self.dice, 8)
        needed = self.dice.sample(self.libraries, min(self.dice.choice([0, 0, 1, 2, 4]), len(self.libraries)))
        dependencies = {entry["name"]: "^1.0.0" for entry in needed}
        return Package(name, repository, directory, self.dice.random() < COMPILED_SHARE, dependencies, modules)

    def lock(self, history: History, releases: dict[str, list[Release]], locked_at: int) -> None:
        """Writes a repository and its packages, and pins the last release of each package up to the time `locked_at`."""
        commit_ids = history.write(self.directory / "git")
        for own in releases.values():
            versions = publish(self.directory / "registry", own, commit_ids)
            pinned = [release for release in own if release.time <= locked_at][-1]
            listed = versions[pinned.manifest["version"]]
            entry = {
                key: listed[key] for key in ("name", "version", "dependencies", "optionalDependencies", "os", "cpu") if listed.get(key)
            }
            entry |= {"resolved": listed["dist"]["tarball"], "integrity": listed["dist"]["integrity"]}
            self.entries.append({**entry, "optional": True} if "os" in entry else entry)
            self.sources[listed["_id"]] = Source(history.repository, pinned.tag)

    def platform_releases(self, package: Package, main: Release) -> list[Release]:
        """The manifests are generated while publishing, so no commit has them. The binaries are random bytes after a file signature."""
        releases = []
        for name, (system, cpu) in package.platforms.items():
            binary = f"binding.{system}-{cpu}.node"
            manifest = {key: main.manifest[key] for key in ("version", "license", "repository")}
            manifest = {"name": name, **manifest, "os": [system], "cpu": [cpu], "main": binary, "files": [binary]}
            content = BINARY_HEADERS.get(system, ELF_HEADER).ljust(64, b"\0") + self.dice.randbytes(BINARY_BYTES // 3)
            files = {"README.md": f"The {system}-{cpu} binary of {package.name}.\n".encode(), binary: content.ljust(BINARY_BYTES, b"\0")}
            releases.append(Release(manifest, files, main.time, main.tag))
        return releases

    def commit_work(self, history: History, package: Package, author: str, time: int) -> None:
        module = self.dice.choice(list(package.modules))
        package.modules[module] += typescript(self.dice, 1)
        history.commit(author, time, f"Extend {module}", package.module_files(module))

    def add_repository(self, packages: list[Package], root_files: Files) -> None:
        """Develops the packages over years, with three to eight releases. In a monorepo, each package has its own tags."""
        dice = self.dice
        history = History(packages[0].repository)
        authors = dice.sample(AUTHORS, dice.randint(1, 3))
        time = FIRST_DAY + dice.randrange(5 * YEAR)
        files = {".gitignore": b"node_modules\ndist\n*.node\n", **root_files}
        for package in packages:
            files |= package.first_files()
        history.commit(authors[0], time, "Initial commit", files)
        rounds = dice.randint(3, 8)
        interval = (LAST_DAY - time) // (rounds + 1)
        releases: dict[str, list[Release]] = {}
        times = []
        for number in range(rounds):
            changed = [package for package in packages if number < 3 or len(packages) == 1 or dice.random() < 0.6] or packages[:1]
            work = [package for package in changed for _ in range(dice.randint(3, 9))]
            for package in work:
                time += interval // len(work)
                self.commit_work(history, package, dice.choice(authors), time)
            for package in changed:
                package.version = f"1.{len(releases.get(package.name, []))}.0"
            time += HOUR
            history.commit(
                authors[0], time, "Release", {package.path("package.json"): json_file(package.manifest()) for package in changed}
            )
            times.append(time + 60)
            for package in changed:
                tag = f"{package.name}@{package.version}" if len(packages) > 1 else f"v{package.version}"
                history.tag(tag)
                commit = None if package.directory else history.commits
                main = Release(package.manifest(), package.published_files(), times[-1], tag, commit)
                for release in [main, *self.platform_releases(package, main)]:
                    releases.setdefault(release.manifest["name"], []).append(release)
        for _ in range(dice.randint(0, 5)):
            time += 24 * HOUR
            self.commit_work(history, dice.choice(packages), dice.choice(authors), time)
        # Most projects pin the newest release of a package.
        self.lock(history, releases, times[-1] if dice.random() < 0.7 else dice.choice(times[1:]))

    def add_single(self, number: int) -> None:
        name = f"{self.dice.choice(WORDS)}-tools-{number}"
        self.add_repository([self.new_package(name, f"owner-{number % 200}/{name}")], {})
        self.libraries.append(self.entries[-1])

    def add_monorepo(self, number: int, size: int) -> None:
        scope = f"suite-{number}"
        packages = [self.new_package(f"@{scope}/part-{part}", f"{scope}/{scope}", f"packages/part-{part}") for part in range(size)]
        self.add_repository(packages, {"package.json": json_file({"private": True, "workspaces": ["packages/*"]})})

    def add_family(self, name: str, platform_prefix: str, size: int) -> None:
        """Adds a package, and the `size` platform packages that contain its native code."""
        package = self.new_package(name, f"{name}/{name}")
        package.platforms = {f"{platform_prefix}{system}-{cpu}": (system, cpu) for system, cpu in PLATFORMS[:size]}
        crate = f'[package]\nname = "{name}"\nversion = "0.0.0"\n\n[lib]\ncrate-type = ["cdylib"]\n'
        self.add_repository([package], {"Cargo.toml": crate.encode(), "src/lib.rs": b"pub fn limit() -> u32 {\n    1\n}\n"})

    def add_types(self, packages: int, directories: int, commits: int) -> None:
        """Adds a repository like DefinitelyTyped: it has no tags, and a bot publishes a directory after each commit that changes it."""
        dice = self.dice
        history = History("typings/typings")
        sources = {f"{dice.choice(WORDS)}-{number}": typescript(dice, dice.randint(2, 12)) for number in range(directories)}
        files = {"package.json": json_file({"private": True, "name": "typings"}), "LICENSE": LICENSE}
        for name, source in sources.items():
            files |= types_directory(name, source)
        history.commit(AUTHORS[0], FIRST_DAY, "Initial commit", files)
        used = dice.sample(list(sources), packages)
        unused = sorted(set(sources) - set(used))
        changes = [name for name in used for _ in range(dice.randint(3, 8))]
        changes += dice.choices(unused, k=commits - len(changes))
        dice.shuffle(changes)
        releases: dict[str, list[Release]] = {name: [] for name in used}
        for number, name in enumerate(changes, start=1):
            time = FIRST_DAY + (LAST_DAY - FIRST_DAY) * number // len(changes)
            sources[name] += typescript(dice, 1)
            history.commit(f"contributor{dice.randrange(500)}", time, f"Update {name}", types_directory(name, sources[name]))
            if name in releases:
                version = f"1.0.{len(releases[name])}"
                releases[name].append(types_release(history.repository, name, version, declarations(sources[name]), time + HOUR // 2))
        # The project was locked a while ago, so some directories have changed since their pinned release.
        self.lock(history, releases, max(LAST_DAY - YEAR, *(own[1].time for own in releases.values())))


def types_directory(name: str, source: bytes) -> Files:
    manifest = {"private": True, "name": f"@types/{name}", "version": "1.0.9999", "devDependencies": {f"@types/{name}": "workspace:."}}
    files = {
        "package.json": json_file(manifest, indent=4),
        "index.d.ts": declarations(source),
        f"{name}-tests.ts": f'import * as subject from "{name}";\n'.encode(),
        "tsconfig.json": json_file({"compilerOptions": {"noEmit": True}, "files": ["index.d.ts", f"{name}-tests.ts"]}, indent=4),
    }
    return {f"types/{name}/{file}": content for file, content in files.items()}


def types_release(repository: str, name: str, version: str, index: bytes, time: int) -> Release:
    """Only `index.d.ts` comes from the package's directory. The bot generates the other files."""
    homepage = f"https://github.com/{repository}/tree/main/types/{name}"
    manifest = {
        "name": f"@types/{name}",
        "version": version,
        "description": f"TypeScript definitions for {name}",
        "homepage": homepage,
        "license": "MIT",
        "main": "",
        "types": "index.d.ts",
        "repository": repository_field(repository, f"types/{name}"),
        "scripts": {},
        "dependencies": {},
        "peerDependencies": {},
        "typesPublisherContentHash": hashlib.sha256(index).hexdigest(),
        "typeScriptVersion": "5.0",
    }
    updated = datetime.fromtimestamp(time, UTC)
    readme = f"# Installation\n> `npm install --save @types/{name}`\n\nFiles were exported from {homepage}.\n\nLast updated: {updated}\n"
    files = {"LICENSE": b"    " + LICENSE, "README.md": readme.encode(), "index.d.ts": index}
    return Release(manifest, files, time, tag="", top_directory=name)


def generate(directory: Path, packages: int) -> None:
    def scaled(count: int) -> int:
        return max(2, count * min(packages, FULL_SIZE) // FULL_SIZE)

    generator = Generator(directory)
    generator.add_types(scaled(TYPES_PACKAGES), scaled(TYPES_DIRECTORIES), scaled(TYPES_COMMITS))
    generator.add_family("fast-bundler", "@fast-bundler/binding-", scaled(FAMILY_SIZES[0]))
    generator.add_family("fast-styles", "fast-styles-", scaled(FAMILY_SIZES[1]))
    monorepos_end = len(generator.entries) + MONOREPO_PACKAGES * packages // FULL_SIZE
    while (remaining := monorepos_end - len(generator.entries)) > 1:
        generator.add_monorepo(len(generator.entries), min(generator.dice.randint(3, 20), remaining))
    while len(generator.entries) < packages:
        generator.add_single(len(generator.entries))
    (directory / "package-lock.json").write_text(npm_lock(generator.entries))
    (directory / "sources.json").write_text(json.dumps(generator.sources, default=asdict))


def generated_project(work: Path, packages: int) -> Project:
    """Reuses the project of an earlier run, unless the code that generates it has changed."""
    directory = work / f"generated-{packages}"
    modules = [Path(__file__).with_name(name) for name in ("generated.py", "publishing.py", "project.py")]
    code_digest = hashlib.sha256(b"".join(module.read_bytes() for module in modules)).hexdigest()
    stamp = directory / "generator.sha256"
    if not stamp.exists() or stamp.read_text() != code_digest:
        shutil.rmtree(directory, ignore_errors=True)
        # In a process of its own, because the peak memory of the scan's process would otherwise start at that of the generator.
        with ProcessPoolExecutor(1) as pool:
            pool.submit(generate, directory, packages).result()
        stamp.write_text(code_digest)
    sources = {release: Source(**source) for release, source in json.loads((directory / "sources.json").read_text()).items()}
    repositories = {source.repository: directory / "git" / source.repository for source in sources.values()}
    lock_text = (directory / "package-lock.json").read_text()
    return Project("generated", "package-lock.json", lock_text, sources, repositories.get, registry=directory / "registry")
