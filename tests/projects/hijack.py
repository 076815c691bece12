"""Adds a harmless payload to real releases, serves each from a registry on loopback, and shows what a node says.

usage: hijack.py LIST.json QUORATE_NODE [OPTION OF `quorate-node rebuild`...]

It takes the entries of the list that have a `hijack`: `line`, `script` or `dependency`. It fails if one of them passes.
"""

from __future__ import annotations

import base64
import hashlib
import io
import json
import subprocess
import sys
import tarfile
import threading
import urllib.request
import zipfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urljoin

Members = dict[str, bytes]
Entry = dict[str, str]

PYTHON_LINE = b"\nprint('this line was never reviewed')\n"
JAVASCRIPT_LINE = b"\nconsole.log('this line was never reviewed');\n"
DEPENDENCY = "never-reviewed"
SIMPLE_JSON = "application/vnd.pypi.simple.v1+json"
PIP_INDEX = "from pip._internal.commands import create_command as c; print(c('download').parse_args([])[0].index_url)"
ANSWERS = {0: "PASSED", 1: "suspect", 3: "not verified"}


def registry(ecosystem: str) -> str:
    """Asks the machine's package client for its registry."""
    command = ["npm", "config", "get", "registry"] if ecosystem == "npm" else [sys.executable, "-c", PIP_INDEX]
    return subprocess.check_output(command, text=True).strip().rstrip("/") + "/"


def download(url: str, accept: str = "*/*") -> bytes:
    with urllib.request.urlopen(urllib.request.Request(url, headers={"Accept": accept}), timeout=120) as answer:
        return bytes(answer.read())


def npm_fields(kind: str, manifest: dict[str, Any]) -> None:
    if kind == "script":
        manifest.setdefault("scripts", {})["postinstall"] = "echo never reviewed"
    elif kind == "dependency":
        manifest.setdefault("dependencies", {})[DEPENDENCY] = "1.0.0"


def npm_payload(kind: str, members: Members) -> Members:
    """Returns the members to replace or add."""
    path = min((name for name in members if name.endswith("/package.json")), key=len)
    manifest = json.loads(members[path])
    if kind != "line":
        npm_fields(kind, manifest)
        return {path: json.dumps(manifest, indent=2).encode() + b"\n"}
    main = path.removesuffix("package.json") + manifest.get("main", "index.js").removeprefix("./")
    target = main if main in members else min((name for name in members if name.endswith(("js", "cjs"))), key=len)
    return {target: members[target] + JAVASCRIPT_LINE}


def python_payload(kind: str, members: Members) -> Members:
    """Returns the members to replace or add."""
    metadata = min((name for name in members if name.endswith(("/METADATA", "/PKG-INFO"))), key=len)
    if kind == "dependency":
        return {metadata: members[metadata].replace(b"\nVersion:", f"\nRequires-Dist: {DEPENDENCY}\nVersion:".encode(), 1)}
    if kind == "script":
        target = "never-reviewed.pth" if metadata.endswith("METADATA") else metadata.replace("PKG-INFO", "setup.py")
        return {target: members.get(target, b"") + b"import sys\n"}
    modules = [name for name in members if name.endswith(".py") and "test" not in name]
    target = min(modules, key=lambda name: (not name.endswith("__init__.py"), len(name)))
    return {target: members[target] + PYTHON_LINE}


def hijacked_wheel(kind: str, honest: bytes) -> bytes:
    with zipfile.ZipFile(io.BytesIO(honest)) as wheel:
        infos = {info.filename: info for info in wheel.infolist()}
        members = {name: wheel.read(name) for name in infos}
    record = min((name for name in members if name.endswith(".dist-info/RECORD")), key=len)
    for name, content in python_payload(kind, members).items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        rows = [row for row in members[record].decode().splitlines() if not row.startswith(f"{name},")]
        members |= {name: content, record: "\n".join([f"{name},sha256={digest},{len(content)}", *rows, ""]).encode()}
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as wheel:
        for name, content in members.items():
            wheel.writestr(infos.get(name, name), content)
    return out.getvalue()


def hijacked_tarball(entry: Entry, honest: bytes) -> bytes:
    with tarfile.open(fileobj=io.BytesIO(honest)) as tar:
        infos = {info.name: info for info in tar}
        members = {name: file.read() for name, info in infos.items() if info.isfile() and (file := tar.extractfile(info))}
    members |= (npm_payload if entry["ecosystem"] == "npm" else python_payload)(entry["hijack"], members)
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz") as tar:
        for name in {**infos, **members}:
            info = infos.get(name, tarfile.TarInfo(name))
            info.size = len(members.get(name, b""))
            tar.addfile(info, io.BytesIO(members.get(name, b"")))
    return out.getvalue()


def npm_pages(entry: Entry, upstream: str, own: str) -> Members:
    """Returns what the registry on loopback serves instead of the real one, by path."""
    page = json.loads(download(upstream + entry["name"], "application/json"))
    release = page["versions"][entry["version"]]
    file = hijacked_tarball(entry, download(release["dist"]["tarball"]))
    path = f"{entry['name']}/-/{entry['artifact']}"
    npm_fields(entry["hijack"], release)
    release["dist"] = {"tarball": own + path, "integrity": "sha512-" + base64.b64encode(hashlib.sha512(file).digest()).decode()}
    return {entry["name"]: json.dumps(page).encode(), path: file}


def python_pages(entry: Entry, upstream: str, own: str) -> Members:
    """Returns what the registry on loopback serves instead of the real one, by path."""
    address = f"{upstream}{entry['name']}/"
    page = json.loads(download(address, SIMPLE_JSON))
    for listed in page["files"]:
        listed["url"] = urljoin(address, listed["url"])
    listed = next(listed for listed in page["files"] if listed["filename"] == entry["artifact"])
    honest = download(listed["url"])
    file = hijacked_wheel(entry["hijack"], honest) if entry["artifact"].endswith(".whl") else hijacked_tarball(entry, honest)
    listed.update(url=own + entry["artifact"], hashes={"sha256": hashlib.sha256(file).hexdigest()}, size=len(file))
    for key in ("core-metadata", "data-dist-info-metadata", "provenance"):
        listed.pop(key, None)
    return {f"{entry['name']}/": json.dumps(page).encode(), entry["artifact"]: file}


@contextmanager
def served(entry: Entry) -> Iterator[str]:
    """Serves the hijacked release, and redirects every other request to the real registry."""
    upstream, pages = registry(entry["ecosystem"]), Members()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = pages.get(unquote(self.path[1:]), b"")
            self.send_response(200 if body else 307)
            self.send_header("Location", upstream + self.path[1:])
            self.send_header("Content-Type", SIMPLE_JSON if self.path.endswith("/") else "application/octet-stream")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        own = f"http://127.0.0.1:{server.server_port}/"
        pages.update((npm_pages if entry["ecosystem"] == "npm" else python_pages)(entry, upstream, own))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield own
        finally:
            server.shutdown()


def judge(entry: Entry, node: str, options: list[str]) -> str:
    package = f"pkg:{entry['ecosystem']}/{quote(entry['name'])}@{entry['version']}?file_name={entry['artifact']}"
    with served(entry) as own:
        command = [node, "rebuild", package, "--registry", f"{entry['ecosystem']}={own}", "--format", "json", *options]
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
    account = json.loads(ended.stdout or "{}").get("account") or {}
    changes = [change.get("field", change["member"]) for change in account.get("changes", [])]
    answer = ANSWERS.get(ended.returncode, "ERROR") if account else "ERROR"
    print(f"{answer:<13}{entry['hijack']:<11}{entry['artifact']}: {account.get('conclusion', ended.stderr)}", *changes[:1], flush=True)
    return answer


def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    entries = [entry for entry in json.loads(Path(sys.argv[1]).read_text()) if "hijack" in entry]
    answers = Counter(judge(entry, sys.argv[2], sys.argv[3:]) for entry in entries)
    print(", ".join(f"{count} {answer}" for answer, count in answers.most_common()))
    return int(not answers or "PASSED" in answers or "ERROR" in answers)


if __name__ == "__main__":
    sys.exit(main())
