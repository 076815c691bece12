"""Holds a manifest as a list of entries, because a parsed document cannot have a key twice or in an unusual spelling."""

from dataclasses import dataclass, replace
from enum import Enum, auto


class Syntax(Enum):
    JSON = auto()
    # TOML, and the INI files of Python, which look the same at this level.
    TABLES = auto()
    HEADERS = auto()


@dataclass(frozen=True)
class Entry:
    table: str
    key: str
    # The value as the file spells it, with its quotes.
    value: str


@dataclass
class Manifest:
    syntax: Syntax
    entries: list[Entry]

    def copy(self) -> Manifest:
        return replace(self, entries=list(self.entries))

    def render(self) -> bytes:
        if self.syntax is Syntax.JSON:
            lines = ["{", ",\n".join(f'  "{entry.key}": {entry.value}' for entry in self.entries), "}"]
        elif self.syntax is Syntax.HEADERS:
            lines = [f"{entry.key}: {entry.value}" for entry in self.entries]
        else:
            lines = []
            for table in dict.fromkeys(entry.table for entry in self.entries):
                lines.append(f"[{table}]")
                lines += [f"{entry.key} = {entry.value}" for entry in self.entries if entry.table == table]
        return "".join(f"{line}\n" for line in lines).encode()


def manifest(syntax: Syntax, tables: dict[str, dict[str, str]]) -> Manifest:
    return Manifest(syntax, [Entry(table, key, value) for table, values in tables.items() for key, value in values.items()])
