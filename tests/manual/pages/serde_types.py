"""Reads serde's structs and enums from Rust files. It relies on rustfmt's layout, and knows only the attributes that settings use."""

import re
from dataclasses import dataclass

from . import ROOT

ITEM = re.compile(r"^((?:#\[.*\n)+)(?:pub\S* )?(struct|enum) (\w+)(?: \{\n((?s:.*?))^\}|\(.*\);)", re.MULTILINE)
MEMBER = re.compile(r"((?:^    (?://|#\[).*\n)*)^    (?:pub\S* )?(\w+)(?:: (.+))?,$", re.MULTILINE)
TYPE_DEFAULT = "Default::default()"


@dataclass(frozen=True)
class Member:
    """A field or a variant."""

    name: str
    key: str
    alias: str | None
    type: str
    doc: str
    # The Rust expression for a missing key, or None if the key is required. Among variants, only the default one has it.
    default: str | None


@dataclass(frozen=True)
class Item:
    path: str
    is_enum: bool
    members: list[Member]
    # The type that serde reads in place of this one.
    read_as: str | None


def serde_options(attributes: str) -> dict[str, str]:
    return dict(re.findall(r'(\w+)(?: = "(.*?)")?', ",".join(re.findall(r"#\[serde\((.*)\)\]", attributes))))


def renamed(name: str, rule: str) -> str:
    kebab = re.sub(r"\B(?=[A-Z])|_", "-", name).lower()
    return {"": name, "lowercase": name.lower(), "kebab-case": kebab}[rule]


def function_body(code: str, path: str) -> str:
    """Returns the body of a function without parameters, or its call if it is in another file."""
    found = re.search(rf"(?ms)^( *)(?:pub\S* )?fn {path.split('::')[-1]}\(\).*?\{{\n(.*?)^\1\}}", code)
    return found[2].strip() if found else f"{path}()"


def struct_default(code: str, struct: str, function: str, field: str) -> str:
    """Returns a field's expression in a struct with `serde(default)` or `serde(default = "function")`."""
    implementation = code.partition(f"impl Default for {struct} ")[2]
    if not function and not implementation:
        return TYPE_DEFAULT
    body = function_body(code, function) if function else function_body(implementation, "default")
    if found := re.search(rf"(?m)\b{field}: (.+?)(?:,$|, \w+: |, \.\.| \}}$)", body):
        return found[1]
    return struct_default(code, struct, "", field) if function and "..Self::default()" in body else body


def read_item(path: str, name: str) -> Item | None:
    """Returns the type with this name, if the file derives `Deserialize` for it."""
    code = (ROOT / path).read_text(encoding="utf-8")
    found = next((item for item in ITEM.finditer(code) if item[3] == name and "Deserialize" in item[1]), None)
    if not found:
        return None
    outer = serde_options(found[1])
    members = []
    for above, member, rust_type in MEMBER.findall(found[4] or ""):
        options = serde_options(above)
        if "skip" in options:
            continue
        default: str | None
        if "default" in options:
            default = function_body(code, options["default"]) if options["default"] else TYPE_DEFAULT
        elif "default" in outer:
            default = struct_default(code, name, outer["default"], member)
        else:
            default = TYPE_DEFAULT if rust_type.startswith("Option<") or "#[default]" in above else None
        key = options.get("rename") or renamed(member, outer.get("rename_all", ""))
        doc = " ".join(re.findall(r"(?m)^    /// (.*)", above))
        members.append(Member(member, key, options.get("alias"), rust_type, doc, default))
    return Item(path, found[2] == "enum", members, outer.get("from") or outer.get("try_from"))
