"""A build backend for small projects. It needs no downloads, and always makes the same bytes."""

import base64
import gzip
import hashlib
import io
import json
import platform
import re
import subprocess
import tarfile
import tempfile
import zipfile
from pathlib import Path

VERSION = "1.0"
ADDED = b""


def setting(key: str) -> str:
    """Reads a text from `pyproject.toml`. Python 3.10 has no parser for it."""
    return str(json.loads(re.findall(f"^{key} = (.*)$", Path("pyproject.toml").read_text(), re.M)[0]))


def metadata() -> bytes:
    fields = {"Name": setting("name"), "Version": setting("version"), "Project-URL": f"Source, {setting('Source')}"}
    return ("Metadata-Version: 2.1\n" + "".join(f"{field}: {value}\n" for field, value in fields.items())).encode()


def compiled(source: Path) -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["cc", "-shared", "-fPIC", "-o", f"{folder}/out", source], check=True)
        return Path(folder, "out").read_bytes()


def build_wheel(out: str, *_: object) -> str:
    name, version = setting("name"), setting("version")
    info = f"{name}-{version}.dist-info"
    native = {str(path.with_suffix(".abi3.so")): compiled(path) for path in Path(name).glob("*.c")}
    tag, pure = (f"cp38-abi3-manylinux_2_17_{platform.machine()}", "false") if native else ("py3-none-any", "true")
    files = {str(path): path.read_bytes() + ADDED for path in sorted([*Path(name).glob("*.py"), *Path().glob("*.pth")])} | native
    files[f"{info}/METADATA"] = metadata()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: maker {VERSION}\nRoot-Is-Purelib: {pure}\nTag: {tag}\n".encode()
    record = ""
    wheel = f"{name}-{version}-{tag}.whl"
    with zipfile.ZipFile(f"{out}/{wheel}", "w") as archive:
        for path, content in files.items():
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
            record += f"{path},sha256={digest},{len(content)}\n"
            archive.writestr(zipfile.ZipInfo(path), content)
        archive.writestr(zipfile.ZipInfo(f"{info}/RECORD"), f"{record}{info}/RECORD,,\n")
    return wheel


def build_sdist(out: str, *_: object) -> str:
    top = f"{setting('name')}-{setting('version')}"
    paths = (path for path in Path().rglob("*") if path.is_file() and not {".git", "__pycache__"} & set(path.parts))
    files = {str(path): path.read_bytes() for path in paths} | {"PKG-INFO": metadata()}
    with gzip.GzipFile(f"{out}/{top}.tar.gz", "wb", 9, mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as archive:
        for path, content in sorted(files.items()):
            member = tarfile.TarInfo(f"{top}/{path}")
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return f"{top}.tar.gz"
