"""commands.md: the `--help` of every visible command."""

import re
from collections.abc import Iterator
from pathlib import Path

from . import PageError, prose, run

PROGRAMS = ["quorate", "quorate-node", "quorate-coordinator"]
# Options that select another form of a command, which has its own help.
FORMS = {"quorate scan": ["--verdicts-only"], "quorate diff": ["--files"]}
# An option with its description, which is indented further and can have empty lines.
OPTION = re.compile(r"^(?:  -\w, | {6})(--[\w-]+(?: <\w+>)?).*\n(?: {7}.*\n|\n)*", re.MULTILINE)


def sections(text: str) -> list[str]:
    """Splits a help text before each line that is not indented."""
    return re.split(r"(?m)^(?=\S)", text)


def walk(bin_dir: Path, command: str) -> Iterator[tuple[str, str]]:
    """Yields a command and all visible commands below it, each with its help."""
    done = run(bin_dir, f"{command} --help")
    if done.returncode != 0:
        raise PageError(f"`{command} --help` failed:\n{done.stderr}")
    text = "".join(f"{line.rstrip()}\n" for line in done.stdout.splitlines())
    yield command, text
    listing = "".join(section for section in sections(text) if section.startswith("Commands:\n"))
    # Group titles have one space of indentation, and wrapped descriptions have more than two.
    for name in FORMS.get(command, []) + re.findall(r"(?m)^  (\w[\w-]*)", listing):
        if name != "help":
            yield from walk(bin_dir, f"{command} {name}")


def without_repeats(text: str, printed: set[tuple[str, str]], is_program: bool) -> str:
    """Removes the global options that are in `printed`, by section and name, and adds the other global options to it."""
    kept = []
    for section in sections(text):
        title = section.partition("\n")[0]
        rest = section
        for option in OPTION.finditer(section):
            if (title, option[1]) in printed:
                rest = rest.replace(option[0], "")
            elif is_program or title == "Global options:":
                printed.add((title, option[1]))
        if rest == section:
            kept.append(section)
        elif rest.strip() != title:
            kept.append(rest.rstrip() + "\n\n")
    return "".join(kept).strip()


def page(bin_dir: Path) -> Iterator[str]:
    yield "# Commands"
    yield prose("This page has the `--help` of every command. Each program's global options are shown only once.")
    helps = {program: dict(walk(bin_dir, program)) for program in PROGRAMS}
    for program, commands in helps.items():
        names = [command.split()[1] for command in commands if command.count(" ") == 1]
        yield prose(f"**[{program}](#{program}):** " + ", ".join(f"[{name}](#{program}-{name})" for name in names))
    for program, commands in helps.items():
        printed: set[tuple[str, str]] = set()
        for command, text in commands.items():
            yield f"{'##' if command == program else '###'} `{command}`"
            yield f"```text\n{without_repeats(text, printed, is_program=command == program)}\n```"
