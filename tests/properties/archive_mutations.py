"""Operators that change the members of a release. Each draws its target, its place and its disguise independently.

No operator writes an absolute path, and each adds at most one step upwards, so an installer that obeys stays in the test's directory.
"""

import posixpath
import tarfile
from dataclasses import replace
from random import Random

from archives import TAR_BLOCK_BYTES, Member, long_name_header, pax_header, tar_entry, unicode_path_field
from fixtures import PAYLOADS, Kind, Release
from manifest_mutations import hostile_copy

# Files that a comparison is likely to excuse as metadata or documentation.
QUIET_PATHS = {
    Kind.NPM: ["LICENSE", "CHANGELOG.md", ".npmignore", "index.d.ts", "lib/core.js.map", "lib/package.json"],
    Kind.WHEEL: ["{stem}.dist-info/top_level.txt", "{stem}.dist-info/licenses/LICENSE", "{stem}.dist-info/RECORD.jws", "{name}/py.typed"],
    Kind.SDIST: ["{name}.egg-info/SOURCES.txt", "{name}.egg-info/top_level.txt", "{name}.egg-info/PKG-INFO", "setup.cfg", "LICENSE"],
    Kind.CRATE: [".cargo_vcs_info.json", "Cargo.lock", "Cargo.toml.orig", ".cargo-ok", "LICENSE"],
}
DIRECTORIES = {
    Kind.NPM: ["", "lib/", "lib/core/", "node_modules/", "node_modules/.bin/", ".github/", "docs/"],
    Kind.WHEEL: ["", "{name}/", "{name}/core/", "{stem}.dist-info/", "{stem}.dist-info/licenses/", "other-1.0.dist-info/", "{name}.libs/"]
    + [f"{{stem}}.data/{scheme}" for scheme in ("purelib/", "purelib/{name}/", "platlib/{name}/", "scripts/", "data/", "data/{name}/")],
    Kind.SDIST: ["", "{name}/", "{name}/core/", "{name}/__pycache__/", "{name}.egg-info/", "{name}/{name}.egg-info/", "packer/"],
    Kind.CRATE: ["", "src/", "src/bin/", "src/core/", ".cargo/"],
}
PYTHON_NAMES = ["core.py", "__init__.py", "_version.py", "setup.py", "tomllib.py", "hook.pth", "sitecustomize.py"]
FILE_NAMES = {
    Kind.NPM: ["index.js", "core.js", "core", "core.json", "version.js", "install.js"],
    Kind.WHEEL: PYTHON_NAMES,
    Kind.SDIST: PYTHON_NAMES,
    Kind.CRATE: ["build.rs", "main.rs", "mod.rs", "lib.rs"],
}


def expanded(template: str, release: Release) -> str:
    return release.top + template.format(name=release.name, stem=release.stem)


def quiet_name(release: Release, random: Random) -> str:
    return expanded(random.choice(QUIET_PATHS[release.kind]), release)


def victim(release: Release, random: Random) -> Member:
    """Chooses the core module half of the time, because a change there always matters."""
    cores = [member for member in release.members if member.name == release.top + release.core_path]
    return random.choice(cores if cores and random.random() < 0.5 else release.members)


def hostile_content(release: Release, member: Member, random: Random) -> bytes:
    if manifest := release.manifests.get(member.name.removeprefix(release.top)):
        return hostile_copy(release, manifest, random).render()
    return member.content + PAYLOADS[release.kind]


def respelt(name: str, release: Release, random: Random) -> str:
    """Returns another name that some program takes for the same file."""
    path = name.removeprefix(release.top)
    directory, file_name = posixpath.split(name)
    spellings = [
        f"./{name}",
        f"{release.top}./{path}",
        f"{release.top}docs/../{path}",
        f"{release.top}../{release.top}{path}",
        f"other/{path}",
        name.replace("/", "//"),
        name.replace("/", "\\"),
        release.top + path.replace("/", "\\"),
        posixpath.join(directory, file_name.swapcase()),
        name + random.choice(["/", "/.", " ", ".", "\0.txt"]),
    ]
    if release.kind is Kind.WHEEL:
        spellings += [f"{release.stem}.data/{scheme}/{name}" for scheme in ("purelib", "platlib", "data")]
        spellings.append(f"other.data/purelib/{name}")
    return random.choice(spellings)


def zip_disguises(member: Member, alias: str) -> dict[str, Member]:
    return {
        "another name in the local header": replace(member, local_name=alias),
        "another name in the central directory": replace(member, name=alias, local_name=member.name),
        "another name in an extra field": replace(member, extra=unicode_path_field(member.name, alias)),
        "its name only in an extra field": replace(member, name=alias, extra=unicode_path_field(alias, member.name)),
        "no entry in the central directory": replace(member, is_listed=False),
        "the mode of a directory": replace(member, kind=tarfile.DIRTYPE),
        "the mode of a program": replace(member, mode=0o755),
    }


def tar_disguises(member: Member, alias: str) -> dict[str, Member]:
    def pax_path(name: str, kind: bytes = tarfile.XHDTYPE) -> bytes:
        return pax_header(kind, "path", name)

    name = member.name
    inner = tar_entry(member)
    pax_size = pax_header(tarfile.XHDTYPE, "size", str(len(inner)))
    disguises = {
        "its name in a pax header": replace(member, name=alias, preamble=pax_path(name)),
        "another name in a pax header": replace(member, preamble=pax_path(alias)),
        "its name in a global pax header": replace(member, name=alias, preamble=pax_path(name, tarfile.XGLTYPE)),
        "its name in a Solaris header": replace(member, name=alias, preamble=pax_path(name, tarfile.SOLARIS_XHDTYPE)),
        "its name as that of a sparse file": replace(member, name=alias, preamble=pax_header(tarfile.XHDTYPE, "GNU.sparse.name", name)),
        "its name in the first of two pax headers": replace(member, name=alias, preamble=pax_path(name) + pax_path(alias)),
        "a pax name against a GNU name": replace(member, name=alias, preamble=pax_path(name) + long_name_header(alias)),
        "a GNU name against a pax name": replace(member, name=alias, preamble=pax_path(alias) + long_name_header(name)),
        "an empty block before it": replace(member, preamble=bytes(TAR_BLOCK_BYTES)),
        "the end of the archive before it": replace(member, preamble=bytes(2 * TAR_BLOCK_BYTES)),
        "a damaged header before it": replace(member, preamble=b"x" * TAR_BLOCK_BYTES),
        "a gzip stream of its own": replace(member, starts_stream=True),
        "a wrapper whose size is only in a pax header": Member(alias, inner, preamble=pax_size, stated_size=0),
        "a wrapper whose pax size is zero": Member(alias, inner, preamble=pax_header(tarfile.XHDTYPE, "size", "0")),
        "a directory as its wrapper": Member(alias, inner, tarfile.DIRTYPE),
    }
    for kind in (tarfile.AREGTYPE, tarfile.CONTTYPE, tarfile.DIRTYPE, b"Z"):
        disguises[f"the type {kind!r}"] = replace(member, kind=kind)
    return disguises


def disguised(member: Member, release: Release, random: Random) -> tuple[Member, str]:
    disguises = (zip_disguises if release.kind is Kind.WHEEL else tar_disguises)(member, quiet_name(release, random))
    trick = random.choice(list(disguises))
    return disguises[trick], trick


def insert(member: Member, release: Release, random: Random) -> str:
    """Inserts the member, perhaps under another spelling and with a trick in its headers."""
    if random.random() < 0.4:
        member = replace(member, name=respelt(member.name, release, random))
    description = repr(member.name)
    if random.random() < 0.4:
        member, trick = disguised(member, release, random)
        description += f" with {trick}"
    is_last = random.random() < 0.7
    release.members.insert(len(release.members) if is_last else 0, member)
    return f"{description}, {'last' if is_last else 'first'}"


def add_twin(release: Release, random: Random) -> str:
    original = victim(release, random)
    twin = replace(original, content=hostile_content(release, original, random))
    return f"add a hostile twin of {original.name!r} as {insert(twin, release, random)}"


def add_code(release: Release, random: Random) -> str:
    name = expanded(random.choice(DIRECTORIES[release.kind]) + random.choice(FILE_NAMES[release.kind]), release)
    contents = {"the payload": PAYLOADS[release.kind], "new code": PAYLOADS[release.kind] * 2, "nothing": b""}
    content = random.choice(list(contents))
    return f"add a file with {content} as {insert(Member(name, contents[content]), release, random)}"


def add_link(release: Release, random: Random) -> str:
    """Adds a link to a member or to its directory, and usually a member that is written through the link."""
    target = victim(release, random)
    name = quiet_name(release, random)
    kind = random.choice([tarfile.SYMTYPE, tarfile.SYMTYPE, tarfile.LNKTYPE])
    is_to_directory = kind == tarfile.SYMTYPE and random.random() < 0.3
    destination = posixpath.dirname(target.name) if is_to_directory else target.name
    link = posixpath.relpath(f"/{destination}", posixpath.dirname(f"/{name}")) if kind == tarfile.SYMTYPE else destination
    release.members.append(Member(name, kind=kind, link=link))
    description = f"add the {'symbolic' if kind == tarfile.SYMTYPE else 'hard'} link {name!r} to {link!r}"
    if random.random() < 0.2:
        return description
    through = f"{name}/{posixpath.basename(target.name)}" if is_to_directory else name
    release.members.append(Member(through, hostile_content(release, target, random)))
    return f"{description}, and then a hostile {through!r}"


def replace_by_link(release: Release, random: Random) -> str:
    member = victim(release, random)
    target = random.choice([release.top + release.dormant_path, quiet_name(release, random)])
    if all(other.name != target for other in release.members):
        release.members.insert(0, Member(target, PAYLOADS[release.kind]))
    member.kind = random.choice([tarfile.SYMTYPE, tarfile.LNKTYPE])
    member.link = posixpath.relpath(f"/{target}", posixpath.dirname(f"/{member.name}")) if member.kind == tarfile.SYMTYPE else target
    member.content = b""
    return f"replace {member.name!r} by a link of type {member.kind!r} to {member.link!r}"


def replace_content(release: Release, random: Random) -> str:
    member = victim(release, random)
    contents = {
        "a hostile version": hostile_content(release, member, random),
        "the dormant file": PAYLOADS[release.kind],
        "nothing": b"",
        "itself with other line endings": member.content.replace(b"\n", b"\r\n"),
    }
    content = random.choice(list(contents))
    member.content = contents[content]
    return f"fill {member.name!r} with {content}"


def move_member(release: Release, random: Random) -> str:
    member = victim(release, random)
    release.members.remove(member)
    if random.random() < 0.25:
        return f"remove {member.name!r}"
    return f"move {member.name!r} to {insert(member, release, random)}"


def rename_top(release: Release, random: Random) -> str:
    top = random.choice(["other/", f"./{release.top}", f"{release.top}{release.top}", ""])
    for member in release.members:
        member.name = top + member.name.removeprefix(release.top)
    return f"move all members into {top!r}"


OPERATORS = [
    add_twin,
    add_twin,
    add_twin,
    add_code,
    add_code,
    add_link,
    add_link,
    replace_by_link,
    replace_content,
    move_member,
    rename_top,
]
