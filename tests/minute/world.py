"""An npm registry with its feed, a forge and a webhook receiver on loopback. They count what each node asks."""

from __future__ import annotations

import base64
import gzip
import hashlib
import io
import json
import os
import subprocess
import tarfile
import threading
import time
from collections import Counter
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

DAY = 86_400
Files = dict[str, str]


@dataclass(frozen=True)
class Upload:
    version: str
    at: float
    tarball: bytes


@dataclass(frozen=True)
class Request:
    node: str
    kind: str
    """`feed`, `page`, `tarball`, `forge`, or `sweep` for the short page that a listed package gets in turn, changed or not."""
    package: str


def stamp(at: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))


def manifest(name: str, version: str, **fields: Any) -> Files:
    return {"package.json": json.dumps({"name": name, "version": version, "repository": f"github:example/{name}", **fields}) + "\n"}


def tarball(files: Files) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz", compresslevel=6) as tar:
        for path, text in files.items():
            info = tarfile.TarInfo(f"package/{path}")
            info.size = len(text.encode())
            tar.addfile(info, io.BytesIO(text.encode()))
    return out.getvalue()


class World(ThreadingHTTPServer):
    """Each node has its own addresses: `/NODE/npm/` and `/NODE/git/`."""

    request_queue_size = 128

    def __init__(self, folder: Path, latency_seconds: float = 0) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.folder, self.url = folder, f"http://127.0.0.1:{self.server_port}"
        self.latency_seconds = latency_seconds
        self.uploads: dict[str, list[Upload]] = {}
        self.changes: list[dict[str, Any]] = []
        self.requests: list[Request] = []
        self.messages: list[tuple[float, dict[str, Any]]] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Nodes are stopped in the middle of their requests."""

    def tag(self, name: str, version: str, files: Files, days: int) -> None:
        folder = self.folder / name
        folder.mkdir(parents=True, exist_ok=True)
        for path, text in files.items():
            (folder / path).write_text(text)
        date = stamp(time.time() - days * DAY - 60)
        variables = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull, "GIT_AUTHOR_DATE": date, "GIT_COMMITTER_DATE": date}
        git = ["git", "-c", "init.defaultBranch=main", "-c", "user.name=Maintainer", "-c", "user.email=maintainer@forge.example"]
        for words in (["init", "-q"], ["add", "."], ["commit", "-qm", version], ["tag", f"v{version}"]):
            subprocess.run([*git, *words], cwd=folder, env=variables, check=True)

    def upload(self, name: str, version: str, files: Files, days: int) -> None:
        self.publish(name, Upload(version, time.time() - days * DAY, tarball(files)))

    def publish(self, name: str, upload: Upload) -> None:
        uploads = self.uploads.setdefault(name, [])
        uploads.append(upload)
        self.changes.append({"seq": len(self.changes) + 1, "id": name, "changes": [{"rev": f"{len(uploads)}-0"}]})

    def packument(self, node: str, name: str) -> dict[str, Any]:
        uploads, versions = list(self.uploads[name]), {}
        for upload in uploads:
            integrity = "sha512-" + base64.b64encode(hashlib.sha512(upload.tarball).digest()).decode()
            dist = {"tarball": f"{self.url}/{node}/npm/{name}/-/{name}-{upload.version}.tgz", "integrity": integrity}
            versions[upload.version] = {"name": name, "version": upload.version, "repository": f"github:example/{name}", "dist": dist}
        times = {upload.version: stamp(upload.at) for upload in uploads}
        tags = {"latest": uploads[-1].version} if uploads else {}
        return {"name": name, "_rev": f"{len(uploads)}-0", "dist-tags": tags, "versions": versions, "time": times}

    def most_by_one_node(self, since: int, kinds: set[str], package: str | None = None) -> int:
        """Counts the requests after the first `since` ones."""
        requests = (one for one in self.requests[since:] if one.kind in kinds and package in (None, one.package))
        return max(Counter(one.node for one in requests).values(), default=0)


class Handler(BaseHTTPRequestHandler):
    server: World
    protocol_version = "HTTP/1.1"
    # Otherwise each answer on a kept connection waits for a delayed acknowledgement.
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        address = urlsplit(self.path)
        _, node, service, path = address.path.split("/", 3)
        time.sleep(self.server.latency_seconds)
        if service == "git":
            self.forge(node, path, address.query)
        else:
            self.registry(node, path, parse_qs(address.query))

    def do_POST(self) -> None:
        if self.path == "/webhook":
            self.server.messages.append((time.time(), json.loads(self.body())))
            self.answer(200, b"")
        else:
            self.do_GET()

    def registry(self, node: str, path: str, query: dict[str, list[str]]) -> None:
        world, (name, _, file) = self.server, path.partition("/-/")
        page = "sweep" if self.headers.get("Accept", "").startswith("application/vnd.npm.install-v1+json") else "page"
        kind = "feed" if name in ("", "_changes") else "tarball" if file else page
        world.requests.append(Request(node, kind, name))
        if name == "":
            self.document({"db_name": "registry", "update_seq": len(world.changes)})
        elif name == "_changes":
            since, changes = query["since"][0], list(world.changes)
            self.document({"results": [] if since == "now" else changes[int(since) :], "last_seq": len(changes)})
        elif name not in world.uploads:
            self.answer(404, b"")
        elif file:
            self.answer(200, next(upload.tarball for upload in world.uploads[name] if file == f"{name}-{upload.version}.tgz"))
        else:
            self.document(world.packument(node, name))

    def forge(self, node: str, path: str, query: str) -> None:
        self.server.requests.append(Request(node, "forge", path.partition("/")[0]))
        variables = {
            "PATH": os.environ["PATH"],
            "GIT_PROJECT_ROOT": str(self.server.folder),
            "GIT_HTTP_EXPORT_ALL": "1",
            "GIT_PROTOCOL": self.headers.get("Git-Protocol", ""),
            "REQUEST_METHOD": self.command,
            "PATH_INFO": f"/{path}",
            "QUERY_STRING": query,
            "CONTENT_TYPE": self.headers.get("Content-Type", ""),
        }
        output = subprocess.run(["git", "http-backend"], input=self.body(), env=variables, capture_output=True, check=False).stdout
        head, _, body = output.partition(b"\r\n\r\n")
        headers = dict(line.split(": ", 1) for line in head.decode().splitlines())
        self.answer(int(headers.pop("Status", "200")[:3]), body, headers)

    def body(self) -> bytes:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        return gzip.decompress(body) if self.headers.get("Content-Encoding") == "gzip" else body

    def document(self, value: dict[str, Any]) -> None:
        body = json.dumps(value).encode()
        headers = {"Content-Type": "application/json", "ETag": f'"{hashlib.sha256(body).hexdigest()}"'}
        if self.headers.get("If-None-Match") == headers["ETag"]:
            self.answer(304, b"", headers)
        else:
            self.answer(200, body, headers)

    def answer(self, status: int, body: bytes, headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in {**(headers or {}), "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        pass
