"""recipe-format.md: every key and value of a recipe, from the doc comments of the serde types that read it."""

import re
from collections.abc import Iterator

from . import ROOT, PageError, prose, table
from .serde_types import read_item

SOURCE = "node/engine/src/recipe.rs"
INTRODUCTION = """A [recipe](recipes.md) is a TOML file of at most 64 KiB, with at most 64 steps in each list. Only `version` is required.
`tools` and `env` add to the inferred values. Each other key replaces the inferred one as a whole, so `build = []` runs no command. Every
directory is relative to the top of the repository, and is `.` by default."""
# The heading of each type's table.
SECTIONS = {
    "Recipe": "Top level",
    "FromUpload": "Values of `from-upload`",
    "SourceLayout": "`[source]`",
    "Install": "`[[install]]`",
    "NodeInstall": "Keys of an installation for Node.js",
    "Versions": "Values of `versions`",
    "Command": "`[[build]]`",
    "Output": "`[output]`",
    "NodePack": "Keys for packing an npm package",
    "PythonBuild": "Keys of `python/build`",
    "Route": "Values of `route`",
    "CargoPackage": "Keys of `cargo/package`",
    "MavenPackage": "Keys of `maven/package`",
}
# The enums whose variants are chosen by the key `uses`.
STEPS = ("Install", "Output")


def members(name: str) -> list[tuple[str, str]]:
    """Returns each key or value of a type, with its doc comment."""
    if name in STEPS:
        body = (ROOT / SOURCE).read_text(encoding="utf-8").partition(f" enum {name} {{\n")[2].partition("\n}")[0]
        variants = re.findall(r'(?m)((?:^    /// .*\n)*)^    #\[serde\(rename = "(.*)"\)\]', body)
        return [(key, doc.replace("    /// ", "").replace("\n", " ").strip()) for doc, key in variants]
    item = read_item(SOURCE, name)
    return [(member.key, member.doc) for member in item.members] if item else []


def page() -> Iterator[str]:
    yield "# Recipe format"
    yield prose(INTRODUCTION)
    for name, heading in SECTIONS.items():
        found = members(name)
        if not found or not all(doc for _, doc in found):
            raise PageError(f"give each member of `{name}` in {SOURCE} a doc comment")
        yield f"## {heading}"
        column = "`uses`" if name in STEPS else "Value" if heading.startswith("Values") else "Key"
        yield table([column, "Meaning"], [[f"`{key}`", doc] for key, doc in found])
