"""A build backend that needs no other package. It packs the folder `demo`."""

import base64
import hashlib
import io
import tarfile
import tomllib
import zipfile
from pathlib import Path

PROJECT = tomllib.loads(Path("pyproject.toml").read_text())["project"]
TOP = f"demo-{PROJECT['version']}"
METADATA = f"Metadata-Version: 2.1\nName: demo\nVersion: {PROJECT['version']}\nProject-URL: Source, {PROJECT['urls']['Source']}\n"
WHEEL = "Wheel-Version: 1.0\nGenerator: by-hand 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def sources(*others: str) -> dict[str, bytes]:
    return {str(path): path.read_bytes() for path in [*sorted(Path("demo").glob("*.py")), *map(Path, others)]}


def record(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
    return f"{name},sha256={digest},{len(content)}\n"


def build_wheel(folder: str, *_: object) -> str:
    info, name = f"{TOP}.dist-info", f"{TOP}-py3-none-any.whl"
    members = sources() | {f"{info}/METADATA": METADATA.encode(), f"{info}/WHEEL": WHEEL.encode()}
    members[f"{info}/RECORD"] = ("".join(record(*member) for member in members.items()) + f"{info}/RECORD,,\n").encode()
    with zipfile.ZipFile(Path(folder, name), "w") as wheel:
        for path, content in members.items():
            wheel.writestr(zipfile.ZipInfo(path), content)
    return name


def build_sdist(folder: str, *_: object) -> str:
    name = f"{TOP}.tar.gz"
    with tarfile.open(Path(folder, name), "w:gz") as archive:
        for path, content in (sources("pyproject.toml", "backend.py") | {"PKG-INFO": METADATA.encode()}).items():
            header = tarfile.TarInfo(f"{TOP}/{path}")
            header.size = len(content)
            archive.addfile(header, io.BytesIO(content))
    return name
