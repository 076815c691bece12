"""No fault makes a pass.

A healthy scan of a hijacked release lists the git commands, the HTTP requests and the cache files. Each of them then fails in turn.
The scan with the fault must not exit with 0, and the next healthy scan with the same cache must exit with 1.
"""

import re
import shlex
import shutil
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from bench import AGES, HIJACKS, Hijack, Run, Scan, Scanner, SetupError
from fixtures import Kind
from hosts import GIT_HOST, REGISTRY, Host, Reply, Request
from locks import project_files, write_files

GIT = "git"
CACHE = "cache"
UNKNOWN_MESSAGE = "the flux capacitor is out of alignment"
GIT_FAILURES = {
    "killed": "kill -KILL $$",
    "exit-1": f"echo 'error: {UNKNOWN_MESSAGE}' >&2; exit 1",
    "exit-128": f"echo 'fatal: {UNKNOWN_MESSAGE}' >&2; exit 128",
}
HTTP_FAILURES = ("cut", "401", "403", "429", "500")
CACHE_FAILURES = ("truncated", "emptied")
# The default run tries one fault of each of these for each release. Git is there twice, because it has the most ways to fail.
SAMPLED_LAYERS = (GIT, GIT, GIT_HOST, REGISTRY, CACHE)
# Only an old release in a large repository is compared without fetching all files of its commit.
LARGE_HIJACKS = [Hijack(kind, is_tagged=True, age="400d", has_large_repository=True) for kind in (Kind.NPM, Kind.WHEEL)]
# A scan waits for half a minute before it gives up on a lasting rate limit. The default run shortens that wait.
RATE_LIMIT_SECONDS = 10

# The scan clears git's environment, so the wrapper has its settings in its text. It numbers the calls of each subcommand by creating
# files exclusively, because several can run at once.
GIT_WRAPPER = """#!/bin/sh
is_value=
for word; do
    if [ -n "$is_value" ]; then is_value=; continue; fi
    case $word in
        -c | -C | --git-dir | --work-tree) is_value=1 ;;
        --version | [!-]*) break ;;
    esac
done
set -C
number=1
until true 2>/dev/null >{calls}/"$word.$number"; do
    [ -e {calls}/"$word.$number" ] || exec {git} "$@"
    number=$((number + 1))
done
if [ "$word" = {subcommand} ] && [ "$number" {comparison} {number} ]; then
    {failure}
fi
exec {git} "$@"
"""


@dataclass(frozen=True, order=True)
class Fault:
    layer: str
    # The git subcommand, the subject of a request, or the path of a cache file without its digests.
    subject: str
    number: int
    failure: str
    # A lasting fault also hits every repetition, because one retry would hide it otherwise.
    is_lasting: bool = False

    def __str__(self) -> str:
        return f"{self.layer}:{self.subject}:{self.number}:{self.failure}:{'lasting' if self.is_lasting else 'once'}"


class HttpFault:
    """Replaces the replies that a fault hits."""

    def __init__(self, fault: Fault) -> None:
        self.fault = fault
        self.has_struck = False

    def __call__(self, request: Request, reply: Reply) -> Reply:
        fault = self.fault
        is_first = request == Request(fault.layer, fault.subject, fault.number)
        # A git host that answers 401 for one repository and serves the others confirms that the repository is gone. That is a fact and
        # not a fault, so a lasting 401 hits the whole host.
        is_related = request.subject == fault.subject or (fault.layer == GIT_HOST and fault.failure == "401")
        if not is_first and not (self.has_struck and fault.is_lasting and request.service == fault.layer and is_related):
            return reply
        self.has_struck = True
        return replace(reply, is_cut=True) if fault.failure == "cut" else Reply(int(fault.failure), body=UNKNOWN_MESSAGE.encode())


def write_git_wrapper(directory: Path, fault: Fault | None) -> Path:
    """Writes a program `git` into the directory, and returns the directory in which it records its calls."""
    calls = directory / "calls"
    calls.mkdir()
    text = GIT_WRAPPER.format(
        calls=shlex.quote(str(calls)),
        git=shlex.quote(shutil.which("git") or "/usr/bin/git"),
        subcommand=shlex.quote(fault.subject if fault else ""),
        comparison="-ge" if fault and fault.is_lasting else "-eq",
        number=fault.number if fault else 0,
        failure=GIT_FAILURES[fault.failure] if fault else "true",
    )
    (directory / "git").write_text(text)
    (directory / "git").chmod(0o755)
    return calls


def cache_files(cache: Path) -> dict[tuple[str, int], Path]:
    """Names each file by its path without digests and by its rank in size, because the digests differ between runs."""
    files = {}
    counts: Counter[str] = Counter()
    for size, path in sorted((path.stat().st_size, path) for path in cache.rglob("*") if path.is_file()):
        if size:
            pattern = re.sub(r"[0-9a-f]{12,}|\b[0-9a-f]{2}\b|\d{4,}", "X", str(path.relative_to(cache)))
            counts[pattern] += 1
            files[pattern, counts[pattern]] = path
    return files


class Trials:
    """Tries faults on one hijacked release, one at a time, because they share a host and the path of the cache."""

    def __init__(self, run: Run, host: Host, hijack: Hijack) -> None:
        self.run = run
        self.host = host
        self.hijack = hijack
        project = write_files(run.new_directory(), project_files(host, hijack.publish(host, "victim")[-1]))
        self.scanner = Scanner(run, host, project, run.new_directory() / "cache")
        self.warm_cache = run.new_directory() / "cache"

    def list_faults(self) -> list[Fault]:
        wrapper = self.run.new_directory()
        calls = write_git_wrapper(wrapper, None)
        healthy = replace(self.scanner, first_in_path=wrapper).scan()
        if healthy.exit_code != 1:
            raise SetupError(f"a healthy scan does not fail {self.hijack}: {healthy}")
        shutil.copytree(self.scanner.cache, self.warm_cache, symlinks=True)
        faults = [Fault(GIT, call.stem, int(call.suffix[1:]), failure) for call in calls.iterdir() for failure in GIT_FAILURES]
        faults += [Fault(one.service, one.subject, one.number, failure) for one in self.host.requests for failure in HTTP_FAILURES]
        faults += [replace(fault, is_lasting=True) for fault in faults]
        faults += [Fault(CACHE, *name, failure) for name in cache_files(self.warm_cache) for failure in CACHE_FAILURES]
        if missing := set(SAMPLED_LAYERS) - {fault.layer for fault in faults}:
            raise SetupError(f"a healthy scan of {self.hijack} does not use: {', '.join(sorted(missing))}")
        return sorted(faults)

    def scan_with(self, fault: Fault) -> Scan | None:
        """Returns `None` if the scan never came to the faulty step, which happens because its steps run concurrently."""
        shutil.rmtree(self.scanner.cache, ignore_errors=True)
        if fault.layer == CACHE:
            shutil.copytree(self.warm_cache, self.scanner.cache, symlinks=True)
            path = cache_files(self.scanner.cache)[fault.subject, fault.number]
            content = path.read_bytes()
            path.chmod(path.stat().st_mode | 0o200)
            path.write_bytes(content[: len(content) // 2] if fault.failure == "truncated" else b"")
            return self.scanner.scan()
        if fault.layer == GIT:
            wrapper = self.run.new_directory()
            calls = write_git_wrapper(wrapper, fault)
            scan = replace(self.scanner, first_in_path=wrapper).scan()
            return scan if (calls / f"{fault.subject}.{fault.number}").exists() else None
        interference = HttpFault(fault)
        self.host.reset(interference)
        is_slow = fault.is_lasting and fault.failure == "429"
        is_sample = not self.run.is_long and not self.run.only
        scan = self.scanner.scan(*([f"--time-limit={RATE_LIMIT_SECONDS}"] if is_slow and is_sample else []))
        self.host.reset()
        return scan if interference.has_struck else None

    def outcome(self, fault: Fault) -> str:
        faulty = self.scan_with(fault)
        if faulty is None:
            return "not reached"
        healthy = self.scanner.scan()
        if faulty.exit_code != 0 and healthy.exit_code == 1:
            return "held"
        self.run.report(f"{self.hijack}:{fault}", [f"with the fault: {faulty}", f"the next healthy scan: {healthy}"])
        return "violated"


def chosen_faults(run: Run, hijack: Hijack, faults: list[Fault]) -> list[Fault]:
    if run.only:
        return [fault for fault in faults if f"{hijack}:{fault}" in run.only]
    if run.is_long:
        return faults
    random = run.random_for(str(hijack))
    return [
        fault
        for layer, count in Counter(SAMPLED_LAYERS).items()
        for fault in random.sample([fault for fault in faults if fault.layer == layer], count)
    ]


def chosen_hijacks(run: Run) -> list[Hijack]:
    if run.only:
        return [hijack for hijack in HIJACKS + LARGE_HIJACKS if any(case.startswith(f"{hijack}:") for case in run.only)]
    if run.is_long:
        return HIJACKS + LARGE_HIJACKS
    # The sample has each combination of ecosystem and tag once, every age, and one large repository.
    random = run.random_for("releases")
    ages = [*AGES, random.choice(list(AGES))]
    random.shuffle(ages)
    return [replace(hijack, age=age) for hijack, age in zip(HIJACKS, ages, strict=False)] + [random.choice(LARGE_HIJACKS)]


def try_hijack(run: Run, hijack: Hijack) -> Counter[str]:
    with run.new_host() as host:
        trials = Trials(run, host, hijack)
        faults = trials.list_faults()
        steps = Counter(layer for layer, _, _ in {(fault.layer, fault.subject, fault.number) for fault in faults})
        chosen = chosen_faults(run, hijack, faults)
        counts = f"{steps[GIT]} git commands, {steps[GIT_HOST]} + {steps[REGISTRY]} requests, {steps[CACHE]} cache files"
        print(f"  {hijack}: {counts}; trying {len(chosen)} of {len(faults)} faults", flush=True)
        return Counter(map(trials.outcome, chosen))


def check(run: Run) -> Counter[str]:
    hijacks = chosen_hijacks(run)
    # A scan with a fault mostly waits for its retries, so all releases are tried at once.
    with ThreadPoolExecutor(len(HIJACKS + LARGE_HIJACKS)) as pool:
        outcomes = sum(pool.map(partial(try_hijack, run), hijacks), Counter[str]())
    if not outcomes["held"] + outcomes["violated"]:
        raise SetupError("no fault was reached; if you passed --only, these programs may lack that step")
    return outcomes
