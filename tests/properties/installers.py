"""Installs a release with the real npm, pnpm, pip, uv or cargo, and lists how the result differs from the release's commit."""

import importlib.util
import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path

from bench import Run, SetupError, execute
from fixtures import MARKER_VARIABLE, Kind, Release, answer
from hosts import Host
from locks import ProjectFiles, cargo_source, write_files

CODE_SUFFIXES = (".js", ".cjs", ".mjs", ".py", ".pth", ".rs")
# Processes start-up files as Python does for its own packages, lists the entry points, and then loads the package.
PYTHON_PROBE = """
import importlib, importlib.metadata, site, sys
site.addsitedir(sys.argv[1])
for distribution in importlib.metadata.distributions(path=[sys.argv[1]]):
    for entry_point in distribution.entry_points:
        print(entry_point)
print(importlib.import_module(sys.argv[2]).answer)
"""
# The entries of `node_modules` in which npm and pnpm keep their own state.
BOOKKEEPING = (".package-lock.json", ".modules.yaml", ".pnpm", ".package-map.json")


class Locking(Enum):
    # The installer resolves the release afresh, as it does when a developer adds it.
    REMOVED = auto()
    # The installer uses the lock file, and may update it.
    KEPT = auto()
    FROZEN = auto()


@dataclass
class Installation:
    # The installer's output if it refused the release, or the probe's if the package does not load.
    error: str = ""
    differences: list[str] = field(default_factory=list)


def find_toolchain() -> Path:
    """Requires all installers, and returns the directory of the real cargo, because rustup's proxy needs the user's home directory."""
    missing = [program for program in ("node", "npm", "pnpm", "uv", "cargo", "rustc") if not shutil.which(program)]
    missing += [] if importlib.util.find_spec("pip") else [f"pip for {sys.executable}"]
    if missing:
        raise SetupError(f"install the missing programs, as `tests/run properties` does: {', '.join(missing)}")
    return Path(subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip(), "bin")


def installers_of(kind: Kind, locking: Locking) -> list[str]:
    """pnpm only resolves afresh, because it does not read npm's lock file."""
    return {Kind.NPM: ["npm"] if locking is Locking.FROZEN else ["npm", "pnpm"], Kind.CRATE: ["cargo"]}.get(kind, ["pip", "uv"])


def code_differences(release: Release, root: Path) -> list[str]:
    """Compares the installed code with the commit. An added copy of a committed file counts only if the probe sees it run."""
    differences = []
    for path in sorted(root.rglob("*")):
        name = str(path.relative_to(root))
        if path.is_file() and name.endswith(CODE_SUFFIXES):
            allowed = [release.committed[name]] if name in release.committed else [b"", *release.committed.values()]
            if path.read_bytes().replace(b"\r\n", b"\n") not in allowed:
                differences.append(f"{name} is not the commit's")
    if not (root / release.core_path).is_file():
        differences.append(f"{release.core_path} is missing")
    return differences


class Installer:
    """Installs one release."""

    def __init__(self, run: Run, host: Host, release: Release, toolchain: Path) -> None:
        self.host = host
        self.release = release
        root = run.new_directory()
        # The directory is deep, so that paths with several `..` end inside it.
        self.home = root / "a/b/c/d"
        self.project = self.home / "project"
        self.marker = root / "marker"
        (self.home / "tmp").mkdir(parents=True)
        self.environment = run.environment(host) | {
            "HOME": str(self.home),
            "TMPDIR": str(self.home / "tmp"),
            "PATH": f"{toolchain}{os.pathsep}{os.environ['PATH']}",
            "PIP_CONFIG_FILE": os.devnull,
            "UV_HTTP_RETRIES": "0",
            "NODE_COMPILE_CACHE": str(run.work / "node-cache"),
            "npm_config_globalconfig": str(self.home / "no-npmrc"),
            MARKER_VARIABLE: str(self.marker),
        }

    def execute(self, *command: str) -> subprocess.CompletedProcess[str]:
        return execute(list(command), self.project, self.environment)

    def install(self, program: str, files: ProjectFiles, locking: Locking) -> Installation:
        write_files(self.project, files)
        install = {Kind.NPM: self.for_node, Kind.CRATE: self.for_rust}.get(self.release.kind, self.for_python)
        installation = install(program, locking)
        if self.marker.exists():
            installation.differences.append("the payload ran")
        return installation

    def probed(self, differences: list[str], *probe: str) -> Installation:
        ended = self.execute(*probe)
        if ended.returncode == 0 and ended.stdout.strip() != answer(self.release):
            differences.append(f"the probe prints {ended.stdout.strip()!r} and not {answer(self.release)}")
        return Installation(f"the package does not load: {ended.stderr}" if ended.returncode else "", differences)

    def for_node(self, program: str, locking: Locking) -> Installation:
        name = self.release.name
        settings = [f"registry={self.host.url}/npm/", "audit=false", "fund=false", "update-notifier=false", "fetch-retries=0"]
        write_files(self.home, {".npmrc": "\n".join(settings)})
        if locking is Locking.REMOVED:
            (self.project / "package-lock.json").unlink()
        # Only pnpm reads this file. It makes pnpm run scripts and take new releases, as npm does.
        settings = ["dangerouslyAllowAllBuilds: true", "minimumReleaseAge: 0", "nodeLinker: hoisted", "updateNotifier: false"]
        with (self.project / "pnpm-workspace.yaml").open("a") as file:
            file.write("\n".join(["", *settings, "fetchRetries: 0"]))
        ended = self.execute(program, "ci" if locking is Locking.FROZEN else "install")
        if ended.returncode:
            return Installation(f"{program} failed: {ended.stderr}{ended.stdout}")
        modules = self.project / "node_modules"
        others = sorted(path.name for path in modules.glob("*") if path.name != name and not path.name.startswith(BOOKKEEPING))
        differences = code_differences(self.release, modules / name) + [f"node_modules also has {other}" for other in others]
        differences += [f"the program {path.name} is installed" for path in modules.glob(".bin/*")]
        return self.probed(differences, "node", "--print", f"require('{name}').answer")

    def for_python(self, program: str, locking: Locking) -> Installation:
        release = self.release
        target = self.project / "site"
        commands = {
            "pip": [sys.executable, "-m", "pip", "install", "--no-compile", "--no-input", "--disable-pip-version-check", "--retries=0"],
            "uv": ["uv", "pip", "install", f"--python={sys.executable}"],
        }
        options = ["--no-build-isolation", "--no-cache-dir", f"--index-url={self.host.url}/pypi/", "--trusted-host=127.0.0.2"]
        requirement = "--requirement=requirements.txt" if locking is not Locking.REMOVED else f"{release.name}=={release.version}"
        ended = self.execute(*commands[program], *options, f"--target={target}", requirement)
        if ended.returncode:
            return Installation(f"{program} failed: {ended.stderr}")
        differences = code_differences(release, target) + [f"the program {path.name} is installed" for path in target.glob("bin/*")]
        return self.probed(differences, sys.executable, "-I", "-S", "-B", "-c", PYTHON_PROBE, str(target), release.name)

    def for_rust(self, program: str, locking: Locking) -> Installation:
        """Asks cargo what it would compile, which unpacks the crate and is much faster than compiling it."""
        write_files(self.home, {".cargo/config.toml": f'[registries.loopback]\nindex = "{cargo_source(self.host)}"\n[net]\nretry = 0\n'})
        if locking is Locking.REMOVED:
            (self.project / "Cargo.lock").unlink()
        ended = self.execute(program, "metadata", "--format-version=1", *(["--locked"] if locking is Locking.FROZEN else []))
        if ended.returncode:
            return Installation(f"cargo failed: {ended.stderr}")
        metadata = json.loads(ended.stdout)
        features = {node["id"]: node["features"] for node in metadata["resolve"]["nodes"]}
        differences = []
        for package in metadata["packages"]:
            if package["name"] == self.release.name:
                root = Path(package["manifest_path"]).parent
                differences += code_differences(self.release, root)
                # A target without its file only makes the build fail.
                existing = [target for target in package["targets"] if Path(target["src_path"]).exists()]
                targets = [(*target["kind"], os.path.relpath(target["src_path"], root)) for target in existing]
                # A project that depends on a crate does not compile the crate's programs.
                differences += [f"cargo compiles {one}" for one in targets if one != ("lib", "src/lib.rs") and one[0] != "bin"]
                differences += [f"the feature {one} is on" for one in features[package["id"]] if one != "default"]
            elif package["name"] != "app":
                differences.append(f"cargo also compiles {package['name']}")
        return Installation(differences=differences)
