"""Runs the commands of the manual as they are written, against the demo network, and checks their exit codes and output.

A command follows `$ ` in a `console` block, and a backslash continues it on the next line. It must exit with 0, unless the line before
the block is `<!-- exit: 0 3 -->`, with one code for each command. A block after `<!-- not run: REASON -->` is only listed.

If a block shows output, the command must print that output. A line `…` stands for any lines, and `…` within a line for any text.
"""

import argparse
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The incident guide comes last, because it signs advisories that change the verdicts for every later page.
PAGES = ["README.md", "docs/quick-start.md", "docs/demo.md", "docs/incident.md"]
# The pages name this directory. Each page gets its own copy of it, at another path.
DOCUMENTED_DIRECTORY = "/tmp/quorate-demo"
COMMAND_SECONDS = 300
# These commands only read, so they can be repeated until nodes and witnesses have signed what an earlier command asked for.
REPEATABLE = re.compile(r"quorate (verify|log (history|monitor)|incident (affected|what-if|update))\b")
# Text that differs between runs: times, places in the log, keys, digests and ports.
VARYING = re.compile(
    r"\d{4}-\d\d-\d\d([T ][\d:]+Z?)?|(?<=index )\d+|(?<=size )\d+"
    r"|(?<=ed25519:)[0-9a-f]+|(?<=sha256:)[0-9a-f]+|(?<=127\.0\.0\.1:)\d+"
)


@dataclass
class Command:
    place: str
    text: str
    exit_code: int = 0
    shown: list[str] = field(default_factory=list)


def read_commands(page: str) -> list[Command]:
    """Returns the commands of a page that must run, and prints the blocks that are left out."""
    text = (ROOT / page).read_text()
    commands = []
    for block in re.finditer(r"^(?: *<!-- (exit|not run): (.+) -->\n+)?( *)```console\n((?s:.*?))^ *```$", text, re.MULTILINE):
        marker, value, indent, body = block.groups()
        first_line = text.count("\n", 0, block.start(4)) + 1
        if marker == "not run":
            print(f"not run: {page}:{first_line}: {value}")
            continue
        found = read_block(page, first_line, [line.removeprefix(indent) for line in body.splitlines()])
        codes = [int(code) for code in value.split()] if marker else [0] * len(found)
        if len(codes) != len(found):
            sys.exit(f"{page}:{first_line}: the block has {len(found)} commands, but {len(codes)} exit codes")
        for command, code in zip(found, codes, strict=True):
            command.exit_code = code
        commands += found
    if not commands:
        sys.exit(f"{page} has no command that runs")
    return commands


def read_block(page: str, first_line: int, lines: list[str]) -> list[Command]:
    commands: list[Command] = []
    for number, line in enumerate(lines, start=first_line):
        if line.startswith("$ "):
            commands.append(Command(f"{page}:{number}", line.removeprefix("$ ")))
        elif not commands:
            sys.exit(f"{page}:{number}: a console block must begin with `$ `")
        elif commands[-1].text.endswith("\\"):
            commands[-1].text += f"\n{line}"
        else:
            commands[-1].shown.append(line)
    return commands


def shows(shown: list[str], printed: str) -> bool:
    """Tells whether the lines of a page are the printed output, except for what the page cuts and what varies between runs."""
    pattern = ""
    for line in shown:
        parts = VARYING.sub("*", line.rstrip()).split("…")
        pattern += r"(?:.*\n)*" if line.strip() == "…" else ".*".join(map(re.escape, parts)) + r"\n"
    # Only a busy machine prints progress.
    lines = [VARYING.sub("*", line.rstrip()) for line in printed.splitlines() if not line.startswith("progress: ")]
    return not shown or re.fullmatch(pattern, "".join(f"{line}\n" for line in lines)) is not None


@contextmanager
def demo_network(running: Path | None) -> Iterator[Path]:
    """Yields the directory of the demo that is already running, or else starts one and stops it afterwards."""
    if running:
        yield running.resolve()
        return
    scratch = Path(tempfile.mkdtemp()).resolve()
    with subprocess.Popen([ROOT / "deploy/devnet/run", "--dir", scratch / "demo"], stderr=subprocess.PIPE, text=True) as demo:
        try:
            for line in demo.stderr or []:
                print(line, end="")
                if line.strip().startswith("source "):
                    break
            else:
                sys.exit("the demo ended before it was ready")
            yield scratch / "demo"
        finally:
            demo.terminate()
            demo.communicate()
    if demo.returncode != 0:
        sys.exit(f"the demo's verdicts were not as expected; its files are in {scratch}")
    shutil.rmtree(scratch, ignore_errors=True)


@contextmanager
def private_copy(demo: Path) -> Iterator[Path]:
    """Yields a directory that looks like that of the demo, with its own project, policy and cache."""
    with tempfile.TemporaryDirectory() as name:
        copy = Path(name).resolve()
        subprocess.run(["cp", "-R", demo / "shop", demo / "my-policy.toml", copy], check=True)
        (copy / "env").write_text((demo / "env").read_text().replace(f"{demo}/my-", f"{copy}/my-"))
        for entry in demo.iterdir():
            if not (copy / entry.name).exists() and entry.name != "my-cache":
                (copy / entry.name).symlink_to(entry)
        yield copy


class Shell:
    """One terminal, in which variables and the working directory last from one command to the next."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.output = directory / ".output"
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "RUST_LOG"))}
        self.bash = subprocess.Popen(
            ["bash"], cwd=directory / "shop", env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        )

    def enter(self, command: str) -> tuple[int, str]:
        """Runs a command, and returns its exit code and output."""
        assert self.bash.stdin and self.bash.stdout
        command = command.replace(DOCUMENTED_DIRECTORY, str(self.directory))
        self.bash.stdin.write(f"eval {shlex.quote(command)} </dev/null >{shlex.quote(str(self.output))} 2>&1; echo $?\n".encode())
        self.bash.stdin.flush()
        if not select.select([self.bash.stdout], [], [], COMMAND_SECONDS)[0]:
            sys.exit(f"`{command}` did not end within {COMMAND_SECONDS} seconds")
        return int(self.bash.stdout.readline()), self.output.read_text().replace(str(self.directory), DOCUMENTED_DIRECTORY)

    def close(self) -> None:
        os.killpg(self.bash.pid, signal.SIGKILL)
        self.bash.wait()


def check(shell: Shell, command: Command, patience: int) -> bool:
    deadline = time.monotonic() + patience
    while True:
        code, printed = shell.enter(command.text)
        if code == command.exit_code and shows(command.shown, printed):
            print(f"ok: {command.place}: exit code {code}: {command.text.splitlines()[0]}")
            return True
        if not REPEATABLE.match(command.text) or time.monotonic() > deadline:
            break
        time.sleep(1)
    problem = "the page shows other output" if code == command.exit_code else f"exit code {code}, but the page says {command.exit_code}"
    print(f"FAILED: {command.place}: {problem}\n$ {command.text}\n{printed}")
    return False


def check_page(demo: Path, commands: list[Command], patience: int) -> list[bool]:
    with private_copy(demo) as directory:
        shell = Shell(directory)
        try:
            shell.enter(f"source {DOCUMENTED_DIRECTORY}/env")
            return [check(shell, command, patience) for command in commands]
        finally:
            shell.close()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pages", nargs="*", default=PAGES, help="paths within the repository (default: %(default)s)")
    parser.add_argument("--demo", type=Path, help="the directory of a running demo (default: start one)")
    parser.add_argument("--patience", type=int, default=120, help="seconds to wait for the network's answer (default: %(default)s)")
    arguments = parser.parse_args()
    pages = [read_commands(page) for page in arguments.pages]
    with demo_network(arguments.demo) as demo:
        outcomes = [outcome for commands in pages for outcome in check_page(demo, commands, arguments.patience)]
    print(f"{sum(outcomes)} of {len(outcomes)} commands behave as the manual says")
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
