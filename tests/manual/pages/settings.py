"""settings.md: every key of the settings files, from the serde types that read them.

A field's doc comment is the key's meaning. The default comes from the code if it is a literal there. Otherwise, the comment ends with
`Default: TEXT.` The programs name their keys when they refuse an unknown one, which shows that no key was missed.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from . import PageError, prose, run, table
from .serde_types import TYPE_DEFAULT, Item, Member, read_item


@dataclass(frozen=True)
class SettingsFile:
    title: str
    name: str
    # A command that reads the file before it does anything else.
    command: str
    root_type: str
    # The Rust files with its types, separated by white space. The first one has the root type.
    sources: str
    introduction: str


FILES = [
    SettingsFile(
        "Project",
        "quorate.toml",
        "quorate scan",
        "Settings",
        """proto/scan/run/src/settings/file.rs proto/scan/run/src/settings/trust.rs proto/scan/projects/src/settings/company.rs
        proto/scan/lockfile/src/private/scopes.rs proto/tally/src/cooldown.rs""",
        """A [scan](scan.md) reads the nearest `quorate.toml`, from the current directory up to the top of its checkout.

        Your own `~/.config/quorate/quorate.toml`, or the file that `QUORATE_CONFIG` names, can have `[git]`, `[registries]` and
        `[[private]]`, and takes precedence. A node's `company.toml` has the same format as your own file.""",
    ),
    SettingsFile(
        "Policy",
        "policy.toml",
        "quorate verify --policy policy.toml policy.toml",
        "PolicyFile",
        """proto/tally/src/policy/file.rs proto/tally/src/policy/gate.rs proto/tally/src/cooldown.rs proto/tally/src/attribute.rs
        proto/tally/src/grade.rs proto/tally/src/severity.rs proto/src/comparison.rs proto/src/result/source.rs proto/src/attested.rs
        proto/src/declaration/package_vouch.rs proto/tally/src/state.rs""",
        """A policy lists the operators that you trust, and how many of them must agree. It has at most 256 KiB.
        See the [example](../policy.example.toml).""",
    ),
    SettingsFile(
        "Node",
        "node.toml",
        "quorate-node run --config node.toml",
        "Config",
        """node/src/config.rs node/src/config/deb.rs node/src/config/source.rs node/src/config/participation.rs node/src/farm.rs
        node/src/witness.rs node/src/watch/settings.rs node/src/watch/machine.rs node/engine/src/sandbox.rs
        proto/support/postgres/src/settings.rs proto/src/package_type.rs""",
        "Restart the node after you change `node.toml`. See the [example](../../node/node.example.toml).",
    ),
    SettingsFile(
        "Coordinator",
        "coordinator.toml",
        "quorate-coordinator run --config coordinator.toml",
        "Config",
        """coordinator/src/config.rs coordinator/src/config/log_settings.rs coordinator/src/store/shared.rs proto/tally/src/severity.rs
        coordinator/src/store/shared/bucket.rs coordinator/src/verdicts/filter.rs proto/support/postgres/src/settings.rs
        proto/tally/src/state.rs""",
        "Restart the coordinator after you change `coordinator.toml`. See the [example](../../coordinator/coordinator.example.toml).",
    ),
    SettingsFile(
        "Build definition",
        "definition.yaml",
        "quorate-node definition check definition.yaml",
        "Text",
        "proto/scan/compare/src/definition.rs",
        """A build definition overrides the build settings that are inferred for one release. It is a `.yaml` file of at most 64 KiB,
        below the directory that `--definitions` or a node's `build.definitions` names. A definition of version 2 has a
        [recipe for a range of versions](recipes.md#adopt-a-recipe-as-an-operator) instead.""",
    ),
]
# The page's name for each Rust type that is not described by its fields or variants.
TYPE_NAMES = {
    "boolean": "bool",
    "integer": "u8 u32 u64 usize NonZeroUsize IgnoredAny",
    "string": "String Pattern ImageRule ImageRepository MirrorEnd Forge ForgeHost TokenFile",
    "path": "PathBuf",
    "URL": "RegistryUrl FolderUrl PublicRepository",
    "`IP:PORT`": "SocketAddr",
    "multiaddress": "Multiaddr",
    "package URL": "Purl",
    "package pattern": "PurlPattern",
    "public key": "OperatorId NodeId SignerId RebuilderKey",
    "digest": "Digest",
    "time": "Timestamp",
    "duration": "Span",
    'integer or `"majority"`': "Threshold",
    "table: [risk signal](results.md#risk-signals) = string": "SignalTable",
}
# Enums with too many values for a table cell.
LONG_ENUMS = {"State": "[state](results.md#states)"}
IMPORTED_AS = {"Kind": "PackageType"}
INTRODUCTION = """Unknown keys are errors in every file, because a misspelt setting would otherwise have no effect. A relative path starts
at the file's directory. A required key of an optional table is needed only if the table is present.

A *duration* is `0`, or a whole number with the unit `s`, `m`, `h`, `d` or `w`, such as `"36h"`. A *time* is a string in RFC 3339.
A *digest* is `sha256:` and 64 hex digits, and a *public key* is `ed25519:` and 64 hex digits. A *multiaddress* looks like
`/ip4/192.0.2.1/tcp/4001`. A *package pattern* is a package URL in which `*` stands for any text, such as `pkg:pypi/internal-*`.
Without a version, it matches every version."""
UNKNOWN_KEY = "no-such-key"


@dataclass(frozen=True)
class Type:
    name: str
    item: Item | None = None
    is_list: bool = False


@dataclass(frozen=True)
class Key:
    name: str
    alias: str | None
    type: Type
    default: str
    meaning: str
    children: list[Key]


def resolve(file: SettingsFile, rust_type: str, used_in: str) -> Type:
    if generic := re.fullmatch(r"(Option|Vec|BTreeSet|BTreeMap)<(.+)>", rust_type):
        if generic[1] == "BTreeMap":
            return Type("table: " + " = ".join(resolve(file, part, used_in).name for part in generic[2].split(", ", 1)))
        inner = resolve(file, generic[2], used_in)
        return inner if generic[1] == "Option" else Type(f"list: {inner.name}", inner.item, is_list=True)
    for name, rust_types in TYPE_NAMES.items():
        if rust_type in rust_types.split():
            return Type(name)
    module, _, name = IMPORTED_AS.get(rust_type, rust_type).rpartition("::")
    others = [path for path in file.sources.split() if path != used_in]
    for path in others if module else [used_in, *others]:
        if item := read_item(path, name):
            if item.read_as:
                return resolve(file, item.read_as, path)
            values = LONG_ENUMS.get(name) or " / ".join(f"`{variant.key}`" for variant in item.members)
            return Type(values if item.is_enum else "table", item)
    raise PageError(f"{used_in}: the type `{rust_type}` is unknown: add it to TYPE_NAMES, or its file to FILES, in {__file__}")


def literal(expression: str, kind: Type) -> str | None:
    """Returns the value of a simple Rust expression, as it is written in TOML."""
    if elements := re.fullmatch(r"vec!\[(.+)\]", expression):
        values = [literal(element, kind) for element in elements[1].split(", ")]
        return f"[{', '.join(map(str, values))}]" if all(values) else None
    if number := re.fullmatch(r"([\d_]+)(?: << (\d+))?", expression):
        return str(int(number[1]) << int(number[2] or 0))
    if text := re.fullmatch(r'(true|false)|(".*")\.into\(\)|PathBuf::from\((".*")\)', expression):
        return text[1] or text[2] or text[3]
    last = expression.rpartition("::")[2]
    for variant in kind.item.members if kind.item else []:
        if last == variant.name or (last == "default()" and variant.default):
            return f'"{variant.key}"'
    return {"boolean": "false", "integer": "0"}.get(kind.name) if last == "default()" else None


def default_of(field: Member, kind: Type, stated: str, place: str) -> str:
    can_be_empty = field.type.startswith("Option<") or kind.is_list or kind.name.startswith("table")
    if field.default is None:
        derived = "required"
    elif kind.name == "table":
        return stated or "optional"
    elif can_be_empty and field.default in (TYPE_DEFAULT, "None", "Vec::new()"):
        return stated or "none"
    elif value := literal(field.default, kind):
        size = re.fullmatch(r"(\d+) << ([23]0)", field.default)
        derived = f"`{value}`" + (f" ({size[1]} {'MiB' if size[2] == '20' else 'GiB'})" if size else "")
    elif stated:
        return stated
    else:
        raise PageError(f"{place} has a default that is not a literal: end its doc comment with `Default: TEXT.`")
    if stated:
        raise PageError(f"{place} is {derived} according to the code: remove the default from its doc comment")
    return derived


def keys_of(file: SettingsFile, item: Item | None) -> Iterator[Key]:
    if item is None or item.is_enum:
        return
    for field in item.members:
        place = f"{item.path}: `{field.name}`"
        meaning, _, stated = field.doc.partition("Default: ")
        if not meaning:
            raise PageError(f"{place} is a key of {file.name}, so it needs a doc comment that says what it means")
        kind = resolve(file, field.type, item.path)
        default = default_of(field, kind, stated.removesuffix("."), place)
        yield Key(field.key, field.alias, kind, default, meaning.strip(), list(keys_of(file, kind.item)))


def with_unknown_key(file: SettingsFile, parents: list[Key]) -> str:
    """Returns a file that has an unknown key in the table at `parents`."""
    content: dict[str, object] = {UNKNOWN_KEY: 1}
    for parent in reversed(parents):
        content = {parent.name: [content] if parent.type.is_list else content}
    if file.name.endswith(".yaml"):
        return json.dumps({"version": 1} | content)
    # With these separators, JSON is an inline table of TOML.
    return json.dumps(content, separators=(",", "="))[1:-1]


def cross_check(bin_dir: Path, file: SettingsFile, parents: list[Key], keys: list[Key]) -> None:
    """Requires that the program knows exactly these keys in the table at `parents`, and likewise in the tables below it."""
    place = " > ".join([file.name, *(parent.name for parent in parents)])
    refusal = run(bin_dir, file.command, {file.name: with_unknown_key(file, parents)}).stderr
    # The message may be wrapped.
    listed = re.search(rf"{UNKNOWN_KEY}, expected (?:one of )?([\w-]+(?:(?:, | or )[\w-]+)*)", " ".join(refusal.replace("`", "").split()))
    if not listed:
        raise PageError(f"{place}: `{file.command}` did not refuse an unknown key by naming the known ones:\n{refusal}")
    known = set(re.split(", | or ", listed[1]))
    found = {name for key in keys for name in (key.name, key.alias) if name}
    if known != found:
        raise PageError(f"{place}: only the program has {sorted(known - found)}, and only its source has {sorted(found - known)}")
    for key in keys:
        if key.children:
            cross_check(bin_dir, file, [*parents, key], key.children)


def rows(keys: list[Key], prefix: str = "") -> Iterator[list[str]]:
    for key in keys:
        names = " or ".join(f"`{prefix}{name}`" for name in (key.name, key.alias) if name)
        yield [names, key.type.name, key.default, key.meaning]
        yield from rows(key.children, f"{prefix}{key.name}.")


def page(bin_dir: Path) -> Iterator[str]:
    header = ["Key", "Type", "Default", "Meaning"]
    yield "# Settings"
    yield " · ".join(f"[{file.title}](#{file.title.lower().replace(' ', '-')})" for file in FILES)
    yield prose(INTRODUCTION)
    for file in FILES:
        keys = list(keys_of(file, resolve(file, file.root_type, file.sources.split()[0]).item))
        cross_check(bin_dir, file, [], keys)
        sections = [key for key in keys if key.children and file.name.endswith(".toml")]
        yield f"## {file.title}"
        yield prose(file.introduction)
        yield table(header, list(rows([key for key in keys if key not in sections])))
        for key in sections:
            # The file's name keeps the node's `[coordinator]` from taking the anchor of the coordinator's file.
            yield f"### `[{f'[{key.name}]' if key.type.is_list else key.name}]` in {file.name}"
            notes = {"required": "This table is required.", "optional": "", "none": ""}
            yield prose(f"{key.meaning} {notes.get(key.default, f'Default: {key.default}.')}")
            yield table(header, list(rows(key.children)))
