"""Starts a coordinator and one node on loopback, and lets the node judge releases whose repositories the host hides."""

import contextlib
import json
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from bench import Run, SetupError, execute, mirror_rule
from fixtures import Kind, Release
from hosts import PUBLIC_REPOSITORY, Host, sha256

VERDICT_SECONDS_MAX = 600
ORIGIN = "quorate.example/log"
MESH = '[mesh]\nlisten = ["/ip4/127.0.0.1/tcp/0"]\n'
POLICY = """version = 5
threshold = 1
{operator}
[[person]]
name = "packer"
key = "{pack_key}"
may = ["pack"]
[log]
origin = "{origin}"
key = "{key}"
"""
COORDINATOR = """data_dir = "log"
listen = "127.0.0.1:0"
policy = "policy.toml"
[log]
origin = "{origin}"
key_file = "log/log.key"
"""
NODE = """data_dir = "node"
[node]
key = "node/node.key"
certificate = "node/certificate.json"
policy = "policy.toml"
[coordinator]
submit = "{server}"
[build]
toolchains = "machine"
[watch]
packages = {packages}
[source]
debian = "off"
git_mirrors = ["{mirror}"]
git_public_repositories = ["{url}/git/{public}"]
[registry.npm]
index_url = "{url}/npm/"
[registry.pypi]
index_url = "{url}/pypi/"
"""


class Network:
    def __init__(self, run: Run, host: Host) -> None:
        self.run = run
        self.host = host
        self.directory = run.new_directory()
        self.policy = self.directory / "policy.toml"
        self.server = ""
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}

    def call(self, program: str, *arguments: str) -> str:
        ended = execute([str(self.run.programs / program), *arguments], self.directory, self.run.environment(self.host))
        if ended.returncode:
            raise SetupError(f"`{program} {' '.join(arguments)}` failed: {ended.stderr}")
        return ended.stdout.strip()

    def start_daemon(self, program: str, settings: str) -> None:
        (self.directory / f"{program}.toml").write_text(settings + MESH)
        command = [str(self.run.programs / program), "run", "--config", f"{program}.toml"]
        with (self.directory / f"{program}.log").open("w") as log:
            self.daemons[program] = subprocess.Popen(
                command, cwd=self.directory, env=self.run.environment(self.host), stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def wait_for(self, event: str, has_happened: Callable[[], bool]) -> None:
        deadline = time.monotonic() + VERDICT_SECONDS_MAX
        while not has_happened():
            if time.monotonic() > deadline or any(daemon.poll() is not None for daemon in self.daemons.values()):
                logs = [(self.directory / f"{program}.log").read_text()[-1500:] for program in self.daemons]
                raise SetupError("\n".join([f"waited in vain for {event}", *logs]))
            time.sleep(0.2)

    def start_coordinator(self) -> None:
        operator = self.call("quorate-node", "operator", "init", "--dir=operator", "--name=alpha")
        self.call("quorate-node", "key", "init", "--dir=node")
        keys = ["--root=operator/operator.key", "--node-key=node/node.key"]
        self.call("quorate-node", "operator", "certify", *keys, "--out=node/certificate.json")
        key = self.call("quorate-coordinator", "init", "--dir=log", f"--origin={ORIGIN}")
        pack_key = self.call("quorate", "declare", "key", "pack.key")
        self.policy.write_text(POLICY.format(operator=operator, origin=ORIGIN, key=key, pack_key=pack_key))
        self.start_daemon("quorate-coordinator", COORDINATOR.format(origin=ORIGIN))
        ready = self.directory / "log/ready.json"
        self.wait_for("the coordinator", lambda: ready.exists() and ready.stat().st_size > 0)
        self.server = "http://" + json.loads(ready.read_text())["http"].removeprefix("http://")

    def has_verdict(self, release: Release) -> bool:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            opener.open(f"{self.server}/api/v1/artifacts/sha256:{sha256(release.pack())}/verdict").close()
        except urllib.error.HTTPError:
            return False
        return True

    def judge(self, releases: list[Release]) -> None:
        packages = json.dumps([f"pkg:{'npm' if one.kind is Kind.NPM else 'pypi'}/{one.name}@{one.version}" for one in releases])
        mirror = mirror_rule(self.host)
        settings = NODE.format(server=self.server, packages=packages, mirror=mirror, url=self.host.url, public=PUBLIC_REPOSITORY)
        self.start_daemon("quorate-node", settings)
        self.wait_for("the verdicts", lambda: all(map(self.has_verdict, releases)))
        # The node must not correct its results once the repositories are back.
        self.stop("quorate-node")

    def write_pack(self) -> Path:
        self.call("quorate", "pack", "--key=pack.key", "--output=verdicts.pack", f"--server={self.server}", f"--policy={self.policy}")
        return self.directory / "verdicts.pack"

    def stop(self, program: str) -> None:
        daemon = self.daemons.pop(program)
        daemon.kill()
        daemon.wait()


@contextlib.contextmanager
def running_network(run: Run, host: Host) -> Iterator[Network]:
    network = Network(run, host)
    try:
        network.start_coordinator()
        yield network
    finally:
        for program in list(network.daemons):
            network.stop(program)
