"""A git host and an npm registry on the loopback interface. Both delay and record every request, and can simulate a rate limit."""

import contextlib
import gzip
import os
import re
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from .project import GIT_ENVIRONMENT, REGISTRY_PLACEHOLDER

LATENCY_SECONDS = 0.05
# Like GitHub, the host serves partial clones and any object by its id. Refs of pull requests are hidden.
UPLOAD_PACK = [
    "git",
    *("-c", "uploadpack.allowFilter=true"),
    *("-c", "uploadpack.allowAnySHA1InWant=true"),
    *("-c", "uploadpack.hideRefs=refs/pull"),
    *("-c", "safe.directory=*"),
    *("upload-pack", "--stateless-rpc"),
]
# The advertisement of protocol version 2 lists no refs, so it is the same for all repositories.
CAPABILITIES = ["version 2", "agent=git/benchmark", "ls-refs=unborn", "fetch=shallow wait-for-done filter", "object-format=sha1"]
GIT_PATH = re.compile(r"/([\w.-]+/[\w.-]+?)(?:\.git)?/(info/refs\?service=git-upload-pack|git-upload-pack)")
REGISTRY_PATH = re.compile(r"/((?:@[\w-]+/)?[\w-]+)(?:/-/([\w-][\w.-]*\.tgz))?")


@dataclass
class Request:
    # Seconds since the server's log was last cleared.
    start: float
    # The repository or package.
    subject: str
    kind: str
    details: str
    status: int = 0
    size: int = 0
    seconds: float = 0
    # Whether git failed after the status was sent, for example because a mirror lacks an object.
    has_failed: bool = False

    def __str__(self) -> str:
        status = "failed" if self.has_failed else self.status
        return f"{self.start:.3f}\t{self.seconds:.3f}\t{status}\t{self.size}\t{self.subject}\t{self.kind}\t{self.details}"


class Server(ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self, handler: type[Handler], locate: Callable[[str], Path | None]) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.locate = locate
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.lock = threading.Lock()
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self, refuse_every: int = 0) -> None:
        """Starts a new log. Unless `refuse_every` is 0, one of that many requests is answered with status 429."""
        self.requests: list[Request] = []
        self.refuse_every = refuse_every
        self.began = time.monotonic()

    def admit(self, request: Request) -> bool:
        with self.lock:
            self.requests.append(request)
            return not self.refuse_every or len(self.requests) % self.refuse_every != 0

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
    server: Server
    record: Request

    def log_message(self, *_: Any) -> None:
        """Prints nothing, because the server has its own log."""

    def serve(self, subject: str, kind: str, details: str, answer: Callable[[], None]) -> None:
        began = time.monotonic()
        self.record = Request(began - self.server.began, subject, kind, details)
        is_admitted = self.server.admit(self.record)
        time.sleep(LATENCY_SECONDS)
        try:
            if is_admitted:
                answer()
            else:
                self.reply(HTTPStatus.TOO_MANY_REQUESTS, {"Retry-After": "1"})
        finally:
            self.record.seconds = time.monotonic() - began

    def serve_unknown(self) -> None:
        self.serve("-", "unknown", f"{self.command} {self.path}", lambda: self.reply(HTTPStatus.NOT_FOUND, {}))

    def begin_reply(self, status: HTTPStatus, headers: dict[str, str]) -> None:
        self.record.status = status.value
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def reply(self, status: HTTPStatus, headers: dict[str, str], body: bytes = b"") -> None:
        self.record.size = len(body)
        self.begin_reply(status, {**headers, "Content-Length": str(len(body))})
        self.wfile.write(body)


def packet_lines(body: bytes) -> list[str]:
    """Splits a request in git's pkt-line format."""
    lines = []
    offset = 0
    while offset < len(body):
        length = max(int(body[offset : offset + 4], 16), 4)
        if length > 4:
            lines.append(body[offset + 4 : offset + length].decode(errors="replace").strip())
        offset += length
    return lines


def describe(body: bytes) -> tuple[str, str]:
    """Returns the command of a request to `git upload-pack`, and the arguments that decide its cost."""
    lines = packet_lines(body)
    command = next((line.removeprefix("command=") for line in lines if line.startswith("command=")), "fetch" if lines else "probe")
    words = [line.partition(" ")[0] for line in lines]
    counts = [f"{word}={words.count(word)}" for word in ("want", "have", "shallow", "ref-prefix") if word in words]
    limits = [line.replace(" ", "=") for line in lines if line.startswith(("deepen", "filter"))]
    return command, " ".join(counts + limits)


class GitHandler(Handler):
    """Serves git's smart HTTP protocol at `/OWNER/NAME`."""

    def do_GET(self) -> None:
        if match := GIT_PATH.fullmatch(self.path):
            self.serve_repository(match[1], "info/refs", "", self.advertise)
        else:
            self.serve_unknown()

    def do_POST(self) -> None:
        body = self.read_body()
        if match := GIT_PATH.fullmatch(self.path):
            self.serve_repository(match[1], *describe(body), lambda directory: self.upload_pack(directory, body))
        else:
            self.serve_unknown()

    def serve_repository(self, repository: str, kind: str, details: str, answer: Callable[[Path], None]) -> None:
        directory = self.server.locate(repository)
        self.serve(repository.lower(), kind, details, lambda: answer(directory) if directory else self.reply(HTTPStatus.NOT_FOUND, {}))

    def read_body(self) -> bytes:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers.get("Transfer-Encoding") == "chunked":
            while size := int(self.rfile.readline(), 16):
                body += self.rfile.read(size)
                self.rfile.readline()
            self.rfile.readline()
        return gzip.decompress(body) if self.headers.get("Content-Encoding") == "gzip" else body

    def git_environment(self) -> dict[str, str]:
        return {**GIT_ENVIRONMENT, "GIT_PROTOCOL": self.headers.get("Git-Protocol", ""), "GIT_NO_LAZY_FETCH": "1"}

    def advertise(self, directory: Path) -> None:
        if "version=2" in self.headers.get("Git-Protocol", ""):
            body = "".join(f"{len(line) + 5:04x}{line}\n" for line in CAPABILITIES).encode() + b"0000"
        else:
            body = subprocess.check_output([*UPLOAD_PACK, "--advertise-refs", str(directory)], env=self.git_environment())
        headers = {"Content-Type": "application/x-git-upload-pack-advertisement"}
        self.reply(HTTPStatus.OK, headers, b"001e# service=git-upload-pack\n0000" + body)

    def upload_pack(self, directory: Path, body: bytes) -> None:
        command = [*UPLOAD_PACK, str(directory)]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, env=self.git_environment()) as git:
            assert git.stdin and git.stdout
            # Git stops reading at the first error in a request, and reports that error in its answer.
            with contextlib.suppress(BrokenPipeError), git.stdin:
                git.stdin.write(body)
            self.begin_reply(HTTPStatus.OK, {"Content-Type": "application/x-git-upload-pack-result", "Transfer-Encoding": "chunked"})
            while chunk := os.read(git.stdout.fileno(), 1 << 16):
                self.record.size += len(chunk)
                self.wfile.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))
            self.wfile.write(b"0\r\n\r\n")
        self.record.has_failed = git.returncode != 0


class RegistryHandler(Handler):
    """Serves the packument and the tarballs of each package from the package's directory."""

    def do_GET(self) -> None:
        match = REGISTRY_PATH.fullmatch(unquote(self.path))
        if match is None:
            self.serve_unknown()
            return
        name, tarball = match.groups()
        self.serve(name, "tarball" if tarball else "packument", tarball or "", lambda: self.send_file(name, tarball))

    def send_file(self, name: str, tarball: str | None) -> None:
        file = self.server.locate(f"{name}/{tarball or 'packument.json'}")
        if file is None:
            self.reply(HTTPStatus.NOT_FOUND, {})
        elif tarball:
            self.reply(HTTPStatus.OK, {"Content-Type": "application/octet-stream"}, file.read_bytes())
        else:
            body = file.read_bytes().replace(REGISTRY_PLACEHOLDER.encode(), self.server.url.encode())
            headers = {"Content-Type": "application/json", "Cache-Control": "public, max-age=300", "ETag": f'"{zlib.crc32(body):x}"'}
            if self.headers.get("If-None-Match") == headers["ETag"]:
                self.begin_reply(HTTPStatus.NOT_MODIFIED, headers)
            else:
                self.reply(HTTPStatus.OK, headers, body)


def git_host(locate: Callable[[str], Path | None]) -> Server:
    return Server(GitHandler, locate)


def npm_registry(directory: Path | None) -> Server:
    """Without a directory, the registry is empty."""
    return Server(RegistryHandler, lambda path: directory / path if directory and (directory / path).is_file() else None)
