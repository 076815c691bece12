"""A coordinator and its nodes, set up as the manual says, against the registry and the git host of a `World`."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from world import World

PATIENCE_SECONDS = 900


def report(what: str, figure: float, limit: int) -> bool:
    print(f"{figure:10,.0f}  {what}; goal: at most {limit:,}{'' if figure <= limit else ', MISSED'}", flush=True)
    return figure <= limit


def wait(what: str, is_done: Callable[[], object], seconds: float = PATIENCE_SECONDS) -> None:
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        try:
            if is_done():
                return
        except OSError:
            pass
        time.sleep(0.5)
    sys.exit(f"gave up waiting for {what}")


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


class Network:
    def __init__(self, programs: Path, folder: Path, world: World, running: ExitStack) -> None:
        self.programs, self.folder, self.world, self.running = programs, folder, world, running
        listen = f"127.0.0.1:{free_port()}"
        self.url = f"http://{listen}"
        self.owner("setup", "--address", self.url, "--listen", listen, "--mesh-listen", f"127.0.0.1:{free_port()}", "--no-start")
        self.append("coordinator.toml", f'[[alerts.webhook]]\nname = "team"\nurl = "{world.url}/webhook"\nonly = {{ early = true }}')
        self.start("coordinator", "quorate-coordinator", "run", "--config", "coordinator.toml")
        wait("the coordinator", lambda: self.get("healthz"))

    def join(self, node: str, *more_options: str) -> subprocess.Popen[bytes]:
        self.set_up(node, "--join", self.owner("invite", "--name", node).split()[-1], *more_options)
        return self.run_node(node)

    def set_up(self, node: str, *more_options: str) -> None:
        options = ["--dir", node, "--first", "none", "--yes", "--git-mirror", f"https://github.com/={self.world.url}/{node}/git/{{name}}"]
        self.run(node, "quorate-node", "setup", "--no-start", *options, *more_options)
        settings = self.folder / node / "node.toml"
        settings.write_text(settings.read_text().replace("[mesh]\n", '[mesh]\nlisten = ["/ip4/127.0.0.1/tcp/0"]\n'))
        self.append(f"{node}/node.toml", '[build]\ntoolchains = "machine"')

    def run_node(self, node: str) -> subprocess.Popen[bytes]:
        return self.start(node, "quorate-node", "run", "--config", f"{node}/node.toml")

    def variables(self, name: str) -> dict[str, str]:
        registry = f"{self.world.url}/{name}/npm/"
        offline = {"QUORATE_GIT_DIRECT": "never", "QUORATE_OSV": "off"}
        return {"PATH": os.environ["PATH"], "HOME": str(self.folder / name), **offline, "npm_config_registry": registry}

    def run(self, name: str, program: str, *words: str) -> str:
        command = [str(self.programs / program), *words]
        ended = subprocess.run(command, cwd=self.folder, env=self.variables(name), capture_output=True, text=True, check=False)
        if ended.returncode != 0:
            sys.exit(f"`{program} {words[0]}` failed: {ended.stderr}")
        return ended.stdout

    def start(self, name: str, program: str, *words: str) -> subprocess.Popen[bytes]:
        with (self.folder / f"{name}.log").open("w") as log:
            child = subprocess.Popen([self.programs / program, *words], cwd=self.folder, env=self.variables(name), stdout=log, stderr=log)
        self.running.enter_context(child)
        self.running.callback(child.terminate)
        return child

    def owner(self, *words: str) -> str:
        return self.run("coordinator", "quorate-coordinator", *words, "--config", "coordinator.toml")

    def append(self, path: str, text: str) -> None:
        with (self.folder / path).open("a") as file:
            file.write(f"\n{text}\n")

    def get(self, path: str) -> str:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{self.url}/{path}", timeout=10) as answer:
            return str(answer.read().decode())

    def is_confirmed(self, release: str) -> bool:
        files = json.loads(self.get(f"api/v1/packages?purl=pkg:npm/{release}"))["artifacts"]
        return any(file.get("state") in ("reproduced", "equivalent") for file in files)

    def jobs(self, node: str, state: str) -> int:
        return len(self.run(node, "quorate-node", "queue", "--dir", f"{node}/data", "--state", state, "--format", "json").splitlines())
