"""One loopback server that is a registry for npm, PyPI and cargo, and a git host. It can fail chosen requests.

The programs under test also have it as their proxy. It forwards nothing, so no request leaves this machine.
"""

import base64
import gzip
import hashlib
import json
import re
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from fixtures import Kind, Release
from workload.project import GIT_ENVIRONMENT, Json
from workload.servers import CAPABILITIES, GIT_PATH, UPLOAD_PACK, describe

REGISTRY = "registry"
GIT_HOST = "git-host"
# The scan believes that a repository is gone only while the host serves one that is known to be public.
PUBLIC_REPOSITORY = "well-known/public"


@dataclass(frozen=True)
class Request:
    service: str
    # The path in a registry, or the command of git's protocol.
    subject: str
    # Counts the requests with this service and subject, from 1.
    number: int


@dataclass(frozen=True)
class Reply:
    status: int
    content_type: str = "text/plain"
    body: bytes = b""
    # Whether the connection ends in the middle of the body.
    is_cut: bool = False


Interference = Callable[[Request, Reply], Reply]


def integrity(content: bytes, algorithm: str = "sha512") -> str:
    return f"{algorithm}-{base64.b64encode(hashlib.new(algorithm, content).digest()).decode()}"


def sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def upload_time(release: Release) -> str:
    return f"{datetime.fromtimestamp(time.time() - release.age_seconds, UTC):%Y-%m-%dT%H:%M:%SZ}"


def file_path(release: Release) -> str:
    directory = {Kind.NPM: f"npm/{release.name}/-", Kind.CRATE: "cargo/files"}.get(release.kind, "pypi/files")
    return f"/{directory}/{release.file_name}"


def json_reply(value: Json, content_type: str = "application/json") -> Reply:
    return Reply(HTTPStatus.OK, content_type, json.dumps(value).encode())


class Host(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, repositories: Path, address: str = "127.0.0.1") -> None:
        super().__init__((address, 0), Handler)
        self.repositories = repositories
        self.url = f"http://{address}:{self.server_port}"
        self.pages = {"/cargo/config.json": json_reply({"dl": self.url + "/cargo/files/{crate}-{version}.crate"})}
        # The repositories that the host reports as not found, although they exist.
        self.hidden: set[str] = set()
        self.lock = threading.Lock()
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self, interference: Interference | None = None) -> None:
        """Starts a new log of requests. The interference may replace each reply."""
        self.requests: list[Request] = []
        self.counts: Counter[tuple[str, str]] = Counter()
        self.interference = interference

    def final_reply(self, service: str, subject: str, reply: Reply) -> Reply:
        with self.lock:
            self.counts[service, subject] += 1
            request = Request(service, subject, self.counts[service, subject])
            self.requests.append(request)
            return self.interference(request, reply) if self.interference else reply

    def file_url(self, release: Release) -> str:
        return self.url + file_path(release)

    def publish(self, releases: list[Release]) -> None:
        """Serves the files and the index page of one package."""
        for release in releases:
            self.pages[file_path(release)] = Reply(HTTPStatus.OK, "application/octet-stream", release.pack())
        list_releases = {Kind.NPM: self.list_npm, Kind.CRATE: self.list_crates}.get(releases[0].kind, self.list_python)
        list_releases(releases[0].name, releases)

    def list_npm(self, name: str, releases: list[Release]) -> None:
        versions = {}
        for release in releases:
            content = release.pack()
            dist = {"tarball": self.file_url(release), "integrity": integrity(content), "shasum": hashlib.sha1(content).hexdigest()}
            versions[release.version] = {**release.entry, "name": name, "version": release.version, "dist": dist}
            self.pages[f"/npm/{name}/{release.version}"] = json_reply(versions[release.version])
        times = {release.version: upload_time(release) for release in releases}
        page = {"name": name, "dist-tags": {"latest": releases[-1].version}, "versions": versions, "time": times}
        self.pages[f"/npm/{name}"] = json_reply(page)

    def list_python(self, name: str, releases: list[Release]) -> None:
        files = [
            {
                "filename": release.file_name,
                "url": self.file_url(release),
                "hashes": {"sha256": sha256(release.pack())},
                "size": len(release.pack()),
                "upload-time": upload_time(release),
            }
            for release in releases
        ]
        page = {"meta": {"api-version": "1.1"}, "name": name, "files": files}
        self.pages[f"/pypi/{name}"] = json_reply(page, "application/vnd.pypi.simple.v1+json")

    def list_crates(self, name: str, releases: list[Release]) -> None:
        lines = []
        for release in releases:
            line = {"name": name, "vers": release.version, "cksum": sha256(release.pack()), "pubtime": upload_time(release)}
            lines.append(json.dumps({**line, "yanked": False, **release.entry}) + "\n")
        self.pages[f"/cargo/{name[:2]}/{name[2:4]}/{name}"] = Reply(HTTPStatus.OK, body="".join(lines).encode())

    def handle_error(self, request: Any, client_address: Any) -> None:
        # A client may close its connection at any time.
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Host

    def log_message(self, *_: Any) -> None:
        """Prints nothing, because the server has its own log."""

    def do_CONNECT(self) -> None:
        self.send_reply(Reply(HTTPStatus.BAD_GATEWAY))

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers.get("Content-Encoding") == "gzip":
            body = gzip.decompress(body)
        if match := GIT_PATH.fullmatch(self.path.removeprefix("/git")):
            command = describe(body)[0] if self.command == "POST" else "advertise"
            self.send_reply(self.server.final_reply(GIT_HOST, command, self.git_reply(match[1], body)))
        else:
            path = re.sub(r"/?(\?.*)?$", "", self.path)
            self.send_reply(self.server.final_reply(REGISTRY, path, self.server.pages.get(path, Reply(HTTPStatus.NOT_FOUND))))

    def do_POST(self) -> None:
        self.do_GET()

    def do_HEAD(self) -> None:
        self.do_GET()

    def git_reply(self, repository: str, body: bytes) -> Reply:
        directory = self.server.repositories / repository
        if repository in self.server.hidden or not directory.is_dir():
            return Reply(HTTPStatus.NOT_FOUND, body=b"Repository not found.\n")
        protocol = self.headers.get("Git-Protocol", "")
        environment = {**GIT_ENVIRONMENT, "GIT_PROTOCOL": protocol}
        if self.command == "POST":
            ended = subprocess.run([*UPLOAD_PACK, str(directory)], input=body, env=environment, capture_output=True, check=False)
            return Reply(HTTPStatus.OK, "application/x-git-upload-pack-result", ended.stdout)
        if "version=2" in protocol:
            listing = "".join(f"{len(line) + 5:04x}{line}\n" for line in CAPABILITIES).encode() + b"0000"
        else:
            listing = subprocess.check_output([*UPLOAD_PACK, "--advertise-refs", str(directory)], env=environment)
        return Reply(HTTPStatus.OK, "application/x-git-upload-pack-advertisement", b"001e# service=git-upload-pack\n0000" + listing)

    def send_reply(self, reply: Reply) -> None:
        self.send_response(reply.status)
        self.send_header("Content-Type", reply.content_type)
        self.send_header("Content-Length", str(len(reply.body)))
        if reply.status == HTTPStatus.UNAUTHORIZED:
            self.send_header("WWW-Authenticate", 'Basic realm="loopback"')
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(reply.body[: len(reply.body) // 2] if reply.is_cut else reply.body)
        if reply.is_cut:
            self.close_connection = True
