"""Starts the services of a compose file, as `docker-compose config` renders it."""

import json
import os
from pathlib import Path
from typing import Any

from machine import HOME, ROOT, USER, Container, Machine, Mount, output

# The folders that the image gives to its user. Other volumes belong to root.
OWNED = [HOME, "/mnt/downloads"]

# What the entry point of PostgreSQL's image does, with this machine's server.
POSTGRES = """
PATH=$(printf %s: /usr/lib/postgresql/*/bin)$PATH
export PGDATA=/var/lib/postgresql/data/files
if [ ! -e $PGDATA ]; then
    initdb --no-sync --locale=C --username "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE"
    echo 'host all all all scram-sha-256' >>$PGDATA/pg_hba.conf
    echo "create database $POSTGRES_USER" | postgres --single postgres
    for file in /docker-entrypoint-initdb.d/*.sql; do postgres --single postgres <"$file"; done
fi
exec postgres -h '*' -k /tmp --dynamic_shared_memory_type=mmap
"""

# No test asks a real registry or forge.
OFFLINE = {"PIP_INDEX_URL": "http://registry.example/simple", "QUORATE_GIT_DIRECT": "never", "QUORATE_OSV": "off"}


class Project:
    def __init__(self, machine: Machine, file: str) -> None:
        self.machine, self.file = machine, ROOT / "deploy/compose" / file
        # What the manual writes into `.env`.
        self.variables: dict[str, str] = {}
        self.started: set[str] = set()

    def render(self) -> Any:
        words = ["--file", str(self.file), "--env-file", os.devnull, "config", "--format", "json"]
        rendered = output("docker-compose", *words, environment={"PATH": os.environ["PATH"]} | self.variables)
        return json.loads(rendered.replace("$$", "$"))

    def up(self, *names: str) -> None:
        project = self.render()
        for name, service in project["services"].items():
            if name not in self.started and name not in ["prometheus", "grafana"]:
                self.machine.declare(self.container(name, service, project))
        for name in names:
            self.start(name, project["services"])

    def start(self, name: str, services: Any) -> None:
        if name in self.started:
            return
        self.started.add(name)
        needs = services[name].get("depends_on", {})
        for other in needs:
            self.start(other, services)
        for other, need in needs.items():
            if need["condition"] == "service_healthy":
                self.await_health(other)
            elif need["condition"] == "service_completed_successfully" and other in self.machine.running:
                self.machine.finish(other)
        self.machine.start(name)

    def await_health(self, name: str) -> None:
        kind, *words = self.render()["services"][name]["healthcheck"]["test"]
        command = words if kind == "CMD" else ["sh", "-c", *words]
        self.machine.until(f"the health of {name}", lambda: self.machine.works(name, command))

    def container(self, name: str, service: Any, project: Any) -> Container:
        image = service["image"].split(":")[0]
        command = ["sh", "-ec", POSTGRES] if image == "postgres" else (service.get("entrypoint") or []) + (service.get("command") or [])
        networks = service["networks"]
        hosts = [name] + [alias for network in networks.values() for alias in (network or {}).get("aliases", [])]
        environment = OFFLINE | service.get("environment", {})
        user = USER if image in ["quorate", "postgres"] else 0
        return Container(name, command, environment, self.mounts(service, project), hosts, set(networks), user=user)

    def mounts(self, service: Any, project: Any) -> list[Mount]:
        mounts = []
        for volume in service.get("volumes", []):
            is_owned = volume["target"] in OWNED or service["image"].startswith("postgres:")
            path = self.machine.volume(volume["source"], USER if is_owned else 0)
            mounts.append(Mount(path, volume["target"], is_writable=not volume.get("read_only")))
        for config in service.get("configs", []):
            mounts.append(Mount(self.machine.file(config["source"], project["configs"][config["source"]]["content"]), config["target"]))
        for secret in service.get("secrets", []):
            value = self.variables.get(project["secrets"][secret["source"]]["environment"], "")
            target = Path("/run/secrets", secret.get("target", secret["source"]))
            mounts.append(Mount(self.machine.file(f"secrets/{secret['source']}", value), str(target)))
        return mounts
