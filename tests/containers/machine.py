"""Runs containers without an image or an engine: this machine's /usr, the built programs, and what the container's description says.

Each has its own network namespace, mounts, environment and user. Profiles of seccomp and AppArmor, and limits, are not applied.
"""

import os
import shutil
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
USER = 1000
HOME = "/home/quorate"
# The machine itself, as containers see it.
HOST = "198.51.100.1"
PATIENCE_SECONDS = 180
# What programs read from /etc. The machine's settings for package clients stay outside.
ETC = ["alternatives", "ld.so.cache", "ssl"]


@dataclass
class Mount:
    source: Path
    target: str
    is_writable: bool = False


@dataclass
class Container:
    name: str
    command: list[str]
    environment: dict[str, str]
    mounts: list[Mount]
    # The names under which containers on one of its networks find it.
    hosts: list[str]
    networks: set[str] = field(default_factory=lambda: {"default"})
    is_read_only: bool = False
    user: int = USER


def output(*command: str | Path, given: str | None = None, environment: dict[str, str] | None = None) -> str:
    ended = subprocess.run(command, input=given, env=environment, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, f"{' '.join(map(str, command))}:\n{ended.stdout}{ended.stderr}"
    return ended.stdout


class Machine:
    """Needs root, and network, mount and process namespaces of its own."""

    def __init__(self, folder: Path, programs: Path) -> None:
        self.folder = folder
        self.programs = [programs / name for name in ["quorate", "quorate-node", "quorate-coordinator"]] + [
            ROOT / "deploy/image/start-node"
        ]
        self.programs.append(Path(shutil.which("weed") or "weed"))
        self.containers: dict[str, Container] = {}
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.ports: list[str] = []

    @staticmethod
    def make_network() -> None:
        os.makedirs("/run/netns", exist_ok=True)
        output("mount", "-t", "tmpfs", "none", "/run/netns")
        for words in ["link set lo up", "link add name switch type bridge", f"address add {HOST}/24 dev switch", "link set switch up"]:
            output("ip", *words.split())

    def volume(self, name: str, owner: int = USER) -> Path:
        path = self.folder / "volumes" / name
        path.mkdir(parents=True, exist_ok=True)
        if owner != 0:
            os.chown(path, owner, owner)
        return path

    def file(self, name: str, content: str) -> Path:
        """Writes a file that everybody can read, as engines make those of secrets."""
        path = self.folder / "files" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
        return path

    def declare(self, container: Container) -> None:
        """Gives a container its address, or changes the description of one that has an address."""
        is_new = container.name not in self.containers
        self.containers[container.name] = container
        if is_new:
            space, port = self.space(container.name), f"port{len(os.listdir('/run/netns'))}"
            output("ip", "netns", "add", space)
            output("ip", "link", "add", port, "master", "switch", "up", "type", "veth", "peer", "name", "eth0", "netns", space)
            for words in ["link set lo up", f"address add {self.address(container.name)}/24 dev eth0", "link set eth0 up"]:
                output("ip", "-n", space, *words.split())
            self.ports.append(port)
        for one in self.containers.values():
            near = [other for other in self.containers.values() if other.networks & one.networks]
            lines = [f"{self.address(other.name)} {' '.join(other.hosts)}\n" for other in near if other.hosts]
            self.file(f"{one.name}/hosts", f"127.0.0.1 localhost\n{HOST} registry.example proxy.example\n{''.join(lines)}")

    def space(self, name: str) -> str:
        return f"{self.folder.name}-{name}"

    def address(self, name: str) -> str:
        return f"198.51.100.{10 + list(self.containers).index(name)}"

    def inside(self, name: str, command: list[str]) -> list[str]:
        container = self.containers[name]
        users = f"root:x:0:0::/root:/bin/sh\nquorate:x:{USER}:{USER}::{HOME}:/bin/sh\n"
        mounts = [Mount(Path("/etc", entry), f"/etc/{entry}") for entry in ETC]
        mounts += [Mount(program.resolve(), f"/usr/local/bin/{program.name}") for program in self.programs]
        mounts += [Mount(self.file("passwd", users), "/etc/passwd"), Mount(self.folder / "files" / name / "hosts", "/etc/hosts")]
        if not container.is_read_only:
            mounts += [Mount(self.volume(f"{name}-layer{path}", container.user), path, is_writable=True) for path in ["/tmp", HOME]]
        words = ["ip", "netns", "exec", self.space(name), "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        # Nothing covers this /proc, as the options for sandboxes demand.
        words += ["bwrap", "--bind", "/proc", "/proc", "--dev", "/dev"]
        words += ["--ro-bind", "/usr", "/usr", "--tmpfs", "/usr/local", "--clearenv", "--chdir", HOME]
        for top in ["bin", "sbin", "lib", "lib64"]:
            words += ["--symlink", f"usr/{top}", f"/{top}"]
        for mount in mounts + container.mounts:
            words += [
                "--dir",
                str(Path(mount.target).parent),
                "--bind" if mount.is_writable else "--ro-bind",
                str(mount.source),
                mount.target,
            ]
        for variable, value in ({"HOME": HOME, "PATH": "/usr/local/bin:/usr/bin:/bin"} | container.environment).items():
            words += ["--setenv", variable, value]
        user = [f"--reuid={container.user}", f"--regid={container.user}", "--clear-groups", "--no-new-privs", "--bounding-set=-all"]
        return [*words, "--remount-ro", "/", "setpriv", *user, *command]

    def start(self, name: str) -> None:
        with (self.folder / f"{name}.log").open("a") as log:
            command = self.inside(name, self.containers[name].command)
            self.running[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run(self, name: str, words: str) -> str:
        """Runs a command with a container's files and network, as `exec` does."""
        return output(*self.inside(name, words.split()))

    def works(self, name: str, command: list[str]) -> bool:
        return subprocess.run(self.inside(name, command), capture_output=True, check=False).returncode == 0

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text()

    def until(self, what: str, is_reached: Callable[[], object]) -> None:
        """Waits. No container may end meanwhile."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not is_reached():
            for name, process in self.running.items():
                assert process.poll() is None, f"{name} has ended before {what}:\n{self.log(name)}"
            assert time.monotonic() < deadline, f"waited in vain for {what}"
            time.sleep(0.3)

    def finish(self, name: str) -> None:
        assert self.running.pop(name).wait(PATIENCE_SECONDS) == 0, f"{name} has failed:\n{self.log(name)}"

    def kill(self, name: str) -> None:
        process = self.running.pop(name)
        process.kill()
        process.wait()
        self.until(f"the end of {name}", lambda: not output("ip", "netns", "pids", self.space(name)))

    def clear(self) -> None:
        for process in self.running.values():
            process.kill()
            process.wait()
        for port in self.ports:
            output("ip", "link", "delete", port)
