"""The generated pages of the manual. Each page's module has a function `page`, which yields blocks of Markdown."""

import re
import subprocess
import tempfile
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


class PageError(Exception):
    """A page cannot be generated. The message says what to change."""


def run(bin_dir: Path, command: str, files: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Runs one of our programs without the caller's environment, in a new home directory that has only `files`."""
    program, *arguments = command.split()
    with tempfile.TemporaryDirectory() as home:
        for name, text in (files or {}).items():
            Path(home, name).write_text(text, encoding="utf-8")
        environment = {"HOME": home, "PATH": str(bin_dir), "COLUMNS": "100", "QUORATE_GIT_DIRECT": "never", "QUORATE_OSV": "off"}
        # No stream is a terminal, because its width would take precedence over COLUMNS.
        done = subprocess.run([bin_dir / program, *arguments], cwd=home, env=environment, input="", capture_output=True, encoding="utf-8")
    if home in done.stdout or str(bin_dir) in done.stdout:
        raise PageError(f"`{command}` prints a path of this machine:\n{done.stdout}")
    return done


def link(text: str) -> str:
    """Turns the pages that the sources cite, such as `docs/spec/log.md`, into links."""
    return re.sub(r"`docs/([\w/-]+\.md)`", r"[\1](../\1)", text)


def prose(text: str) -> str:
    paragraphs = (" ".join(paragraph.split()) for paragraph in link(text).split("\n\n"))
    return "\n\n".join(textwrap.fill(paragraph, 140, break_long_words=False, break_on_hyphens=False) for paragraph in paragraphs)


def table(header: list[str], rows: list[list[str]]) -> str:
    lines = [header, ["---"] * len(header), *rows] if rows else []
    return "\n".join("| " + " | ".join(link(cell).replace("|", r"\|") for cell in line) + " |" for line in lines)
