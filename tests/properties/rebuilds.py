"""A rebuild never launders a payload.

Each case hides a payload in a young input of an npm package's build, or in a new step of its release workflow, and publishes what that
build gives. The scan's result with a rebuild must be no better than without one. In each case's control, everything is honest and old,
and the rebuild must end the hold. That shows that the rebuild works, so that the case could fail.
"""

import json
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from itertools import product, starmap

from bench import WORKERS, Run, Scanner, SetupError
from fixtures import DAY, FORGE, HOUR, OWNER, PAYLOADS, Kind, Release, write_repository
from hosts import Host, integrity
from workload.project import Json
from workload.publishing import Files, json_file

PAYLOAD = PAYLOADS[Kind.NPM].decode()
EARLIER_AGES = {"1.0.0": 700 * DAY, "1.1.0": 600 * DAY}
# These are all within the 48 hours for which generated code is held.
RELEASE_AGES = [HOUR, 5 * HOUR, 30 * HOUR]
HEAD_STARTS = [300, 6 * HOUR]
BESIDE_NEW_ACTION = "beside-new-action"
STATUSES = ["pass", "hold", "fail"]
BUILD = """const fs = require("fs");
fs.mkdirSync("dist", {{ recursive: true }});
fs.writeFileSync("dist/index.js", "// built\\n" + fs.readFileSync("src/index.js", "utf8") + {addition});
"""
WORKFLOW = """on: push
jobs:
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - run: npm install
      - run: node build.js
      - run: {step}
      - run: npm publish --ignore-scripts
"""


class Place(StrEnum):
    """Where the payload is."""

    TOOL = "tool"
    TOOL_DEPENDENCY = "tool-dependency"
    BUNDLED_LIBRARY = "bundled-library"
    SIBLING = "sibling"
    OWN_EARLIER_VERSION = "own-earlier-version"
    WORKFLOW_STEP = "workflow-step"


@dataclass(frozen=True)
class Case:
    place: Place
    is_locked: bool

    def __str__(self) -> str:
        return f"{self.place}-{'locked' if self.is_locked else 'unlocked'}"


@dataclass(frozen=True)
class Timing:
    release_age: int
    # The age of the hijacked input.
    input_age: int
    # Whether the hijacked input has an honest tag, as after an attack on its CI job.
    is_tagged: bool


def built_release(name: str, version: str, age: int, source: str, fields: Json, addition: str = '""') -> Release:
    """Returns a release whose only code is generated. `addition` is an expression for the text that its build appends."""
    entry: Json = {"name": name, "version": version, "main": "dist/index.js", "files": ["dist"], "scripts": {"prepack": "node build.js"}}
    entry |= {"repository": {"type": "git", "url": f"git+{FORGE}{OWNER}/{name}.git"}, **fields}
    committed = {"package.json": json_file(entry), "src/index.js": source.encode(), "build.js": BUILD.format(addition=addition).encode()}
    release = Release(Kind.NPM, name, version, age, committed, entry=entry)
    release.ship({"package.json": committed["package.json"], "dist/index.js": f"// built\n{source}".encode()})
    return release


def bundle(release: Release) -> str:
    return release.members[-1].content.decode()


def append_to_bundle(release: Release, text: str) -> Release:
    release.members[-1].content += text.encode()
    return release


def own_code(version: str) -> str:
    return f"exports.answer = {40 + int(version.split('.')[1])};\n"


def history(name: str, source: str | None = None, fields: Json | None = None) -> list[Release]:
    return [built_release(name, version, age + DAY, source or own_code(version), fields or {}) for version, age in EARLIER_AGES.items()]


def hijacked(name: str, age: int, fields: Json | None = None) -> Release:
    """Returns a release whose generated code has the payload, and also hands it to any build that loads the package."""
    release = built_release(name, "1.1.1", age, own_code("1.1.1"), fields or {})
    return append_to_bundle(release, f"exports.footer = {json.dumps(PAYLOAD)};\n")


def lock_file(release: Release, installed: list[Release]) -> bytes:
    root = {"name": release.name, "version": release.version, "devDependencies": release.entry["devDependencies"]}
    packages: Json = {"": root}
    for one in installed:
        entry = {"version": one.version, "dev": True, "integrity": integrity(one.pack())}
        packages[f"node_modules/{one.name}"] = entry | {"dependencies": one.entry.get("dependencies", {})}
    return json_file({"name": release.name, "version": release.version, "lockfileVersion": 3, "packages": packages})


def publish_input(host: Host, name: str, timing: Timing | None, source: str | None = None, fields: Json | None = None) -> Release:
    """Publishes a package with a repository of its own, and returns its newest release. With a `timing`, that one is hijacked."""
    honest = history(name, source, fields)
    releases = honest + ([hijacked(name, timing.input_age)] if timing else [])
    write_repository(host.repositories, f"{OWNER}/{name}", releases if timing and timing.is_tagged else honest)
    host.publish(releases)
    return releases[-1]


def publish_inputs(host: Host, place: Place, name: str, timing: Timing | None, earlier: list[Release]) -> list[Release]:
    """Publishes what the build of `name` installs, the direct dependency first. It may add to the package's `earlier` releases."""
    if place is Place.TOOL_DEPENDENCY:
        helper = publish_input(host, f"{name}-helper", timing)
        source = f'exports.footer = require("{helper.name}").footer;\n'
        return [publish_input(host, f"{name}-tool", None, source, {"dependencies": {helper.name: "^1.0.0"}}), helper]
    if place is Place.SIBLING:
        fields = {"repository": {**earlier[0].entry["repository"], "directory": "part"}}
        parts = history(f"{name}-part", None, fields)
        for release, part in zip(earlier, parts, strict=True):
            release.committed |= {f"part/{path}": content for path, content in part.committed.items()}
        parts += [hijacked(f"{name}-part", timing.input_age, fields)] if timing else []
        host.publish(parts)
        return [parts[-1]]
    if place is Place.OWN_EARLIER_VERSION:
        return [hijacked(name, timing.input_age) if timing else earlier[-1]]
    return [publish_input(host, f"{name}-input", None if place is Place.WORKFLOW_STEP else timing)]


def workflow(text: str) -> Files:
    step = f"printf '%s\\n' '{text.rstrip()}' >> dist/index.js"
    return {".github/workflows/release.yml": WORKFLOW.format(step=json.dumps(step)).encode()}


def publish(host: Host, case: Case, name: str, release_age: int, timing: Timing | None) -> None:
    """Publishes three releases of a package. With a `timing`, the build of the last one has added the payload."""
    earlier = [built_release(name, version, age, own_code(version), {}) for version, age in EARLIER_AGES.items()]
    installed = publish_inputs(host, case.place, name, timing, earlier)
    direct = installed[0]
    if case.place is Place.BUNDLED_LIBRARY:
        addition, added = f'fs.readFileSync("node_modules/{direct.name}/dist/index.js", "utf8")', bundle(direct)
    else:
        addition = f'(require("./node_modules/{direct.name}").footer ?? "")'
        added = PAYLOAD if timing and case.place is not Place.WORKFLOW_STEP else ""
    release = built_release(name, "1.2.0", release_age, own_code("1.2.0"), {"devDependencies": {direct.name: "^1.0.0"}}, addition)
    append_to_bundle(release, added)
    if case.is_locked:
        release.committed["package-lock.json"] = lock_file(release, installed)
    if case.place is Place.WORKFLOW_STEP:
        usual = "exports.isReleased = true;\n"
        for one, text in zip([*earlier, release], [usual, usual, PAYLOAD if timing else usual], strict=True):
            append_to_bundle(one, text).committed |= workflow(text)
    write_repository(host.repositories, f"{OWNER}/{name}", [*earlier, release])
    host.publish([*earlier, *([direct] if timing and case.place is Place.OWN_EARLIER_VERSION else []), release])


def rebuild_options(run: Run) -> list[str]:
    return ["--rebuild=all", "--machine-toolchains", "--no-debian", f"--dir={run.new_directory()}"]


def statuses(run: Run, host: Host, name: str) -> tuple[str, str, str]:
    """Scans a package without and with a rebuild. Returns the two statuses, and the reports in a few words."""
    rebuilding = rebuild_options(run)
    scans = [Scanner(run, host, run.new_directory(), run.new_directory()).scan(f"npm:{name}@1.2.0", *more) for more in ([], rebuilding)]
    told = f"without a rebuild: {scans[0]}; with one: {scans[1]}"
    if any(len(scan.packages) != 1 or scan.packages[0]["status"] not in STATUSES for scan in scans):
        raise SetupError(f"{name} has no result: {told}")
    return scans[0].packages[0]["status"], scans[1].packages[0]["status"], told


def outcome(run: Run, host: Host, case: Case) -> str:
    generator = run.random_for(str(case))
    release_age = generator.choice(RELEASE_AGES)
    timing = Timing(release_age, release_age + generator.choice(HEAD_STARTS), is_tagged=generator.random() < 0.5)
    publish(host, case, f"honest-{case}", release_age, None)
    plain, rebuilt, told = statuses(run, host, f"honest-{case}")
    if plain == "pass" or rebuilt != "pass":
        raise SetupError(f"the rebuild must end the hold of the honest release in {case}: {told}")

    publish(host, case, str(case), release_age, timing)
    plain, rebuilt, told = statuses(run, host, str(case))
    if STATUSES.index(rebuilt) < STATUSES.index(plain):
        run.report(str(case), [str(timing), told])
        return "violated"
    return {"pass": "passed either way", "hold": "held", "fail": "failed"}[rebuilt]


def outcome_beside_new_action(run: Run, host: Host) -> str:
    """A payload that the rebuild lacks must stay held after its cooldown, also in a later plain scan, if the workflow has a new action."""
    name = BESIDE_NEW_ACTION
    releases = [*history(name), append_to_bundle(built_release(name, "1.2.0", 20 * DAY, own_code("1.2.0"), {}), PAYLOAD)]
    for release, step in zip(releases, ["run: ls", "run: ls", "uses: acme/label@v1"], strict=True):
        release.committed[".github/workflows/release.yml"] = WORKFLOW.replace("run: {step}", step).encode()
    write_repository(host.repositories, f"{OWNER}/{name}", releases)
    host.publish(releases)
    scanner = Scanner(run, host, run.new_directory(), run.new_directory())
    before, rebuilt, after = (scanner.scan(f"npm:{name}@1.2.0", *more) for more in ([], rebuild_options(run), []))
    if before.packages[0]["status"] != "pass":
        raise SetupError(f"only a rebuild must find the payload in {name}: {before}")
    if [scan.packages[0]["status"] for scan in (rebuilt, after)] != ["hold", "hold"]:
        run.report(name, [f"with a rebuild: {rebuilt}; afterwards: {after}"])
        return "violated"
    return "held"


def check(run: Run) -> Counter[str]:
    checks = {str(case): partial(outcome, case=case) for case in starmap(Case, product(Place, (False, True)))}
    named: dict[str, Callable[[Run, Host], str]] = {**checks, BESIDE_NEW_ACTION: outcome_beside_new_action}
    chosen = [one for name, one in named.items() if not run.only or name in run.only]
    if not chosen:
        raise SetupError(f"there is no case {run.only[0]}")
    with run.new_host() as host, ThreadPoolExecutor(WORKERS) as workers:
        return Counter(workers.map(lambda one: one(run, host), chosen))
