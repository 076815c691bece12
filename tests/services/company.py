"""Starts Gitea, Verdaccio and devpi on loopback, and configures the clients of one user for them."""

import json
import os
import shlex
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

GIT_HOST = "git.corp.example:3000"
GITEA = f"https://{GIT_HOST}"
VERDACCIO = "http://npm.corp.example:4873/"
DEVPI = "http://pypi.corp.example:3141"
PASSWORD = "only-for-this-test"
WAIT_SECONDS = 300
# Gitea refuses to run as root.
AS_NOBODY = "setpriv --reuid 65534 --regid 65534 --clear-groups"

GITEA_SETTINGS = """\
RUN_USER = nobody
WORK_PATH = {directory}
[server]
PROTOCOL = https
HTTP_ADDR = 127.0.0.1
ROOT_URL = {url}/
CERT_FILE = {directory}/host.pem
KEY_FILE = {directory}/host.key
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
"""


def wait_for(what: str, is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while not is_done():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(1)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def write(directory: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


class Company:
    """The servers and a user's machine. Its processes end with the namespace."""

    def __init__(self, root: Path, programs: Path) -> None:
        self.root = root
        self.programs = programs
        self.variables = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": f"{root}/home", "QUORATE_OSV": "off", "QUORATE_TUF": "off"}
        for name in ("SSL_CERT_FILE", "GIT_SSL_CAINFO", "NODE_EXTRA_CA_CERTS", "REQUESTS_CA_BUNDLE"):
            self.variables[name] = f"{root}/ca.pem"
        write(root, {"hosts": "127.0.0.1 localhost git.corp.example npm.corp.example pypi.corp.example\n", "home/.profile": ""})
        self.run("ip link set lo up")
        self.run("mount --bind hosts /etc/hosts")
        self.run("mount -t tmpfs tmpfs /etc/apt")
        self.run("mount -t tmpfs tmpfs /dev/shm")
        self.token = self.start_gitea()
        self.configure_clients(self.start_verdaccio())
        self.start_devpi()

    def run(self, command: str, at: Path | None = None, *, code: int | None = 0, **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs a command, and requires its exit code unless `code` is None."""
        done = subprocess.run(
            shlex.split(command),
            cwd=at or self.root,
            env=self.variables | variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=2 * WAIT_SECONDS,
        )
        assert code in (None, done.returncode), f"`{command}` ended with {done.returncode}, not {code}:\n{done.stdout}{done.stderr}"
        return done

    def start(self, name: str, command: str, port: int, **variables: str) -> subprocess.Popen[bytes]:
        log = self.root / f"{name}.log"
        with log.open("w") as output:
            process = subprocess.Popen(shlex.split(command), cwd=self.root, env=self.variables | variables, stdout=output, stderr=output)
        wait_for(name, lambda: is_listening(port) or process.poll() is not None)
        assert process.poll() is None, log.read_text()
        return process

    def ask_gitea(self, path: str, **body: object) -> None:
        self.run(f"curl --fail-with-body -sS -u dev:{self.token} --json '{json.dumps(body)}' {GITEA}/api/v1/{path}")

    def repository(self, owner: str, name: str) -> Path:
        """Creates a repository and its checkout. Only those of the owner `oss` are public."""
        self.ask_gitea(f"orgs/{owner}/repos", name=name, private=owner != "oss")
        checkout = self.root / "checkouts" / name
        self.run(f"git init -q -b main {checkout}")
        self.run(f"git remote add origin {GITEA}/{owner}/{name}.git", checkout)
        return checkout

    def commit(self, checkout: Path, files: dict[str, str]) -> str:
        write(checkout, files)
        self.run("git add -A", checkout)
        self.run("git commit -q -m Change", checkout)
        return self.run("git rev-parse HEAD", checkout).stdout.strip()

    def start_gitea(self) -> str:
        directory = self.root / "gitea"
        write(directory, {"app.ini": GITEA_SETTINGS.format(directory=directory, url=GITEA)})
        certify = "openssl req -x509 -days 90 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
        self.run(f"{certify} -subj /CN=authority -keyout ca.key -out ca.pem -addext keyUsage=keyCertSign")
        extensions = "-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:git.corp.example"
        self.run(f"{certify} -subj /CN=server -keyout gitea/host.key -out gitea/host.pem -CA ca.pem -CAkey ca.key {extensions}")
        # The target directory may be in a home directory that other users cannot enter.
        self.run("sh -c 'cp \"$(command -v gitea)\" gitea/ && chown -R 65534:65534 gitea'")
        gitea = f"{AS_NOBODY} env HOME={directory} USER=nobody {directory}/gitea --config {directory}/app.ini"
        self.run(f"{gitea} migrate")
        self.run(f"{gitea} admin user create --admin --username dev --password {PASSWORD} --email dev@corp.example")
        token = self.run(f"{gitea} admin user generate-access-token --raw --username dev --scopes all").stdout.split()[-1]
        self.start("gitea", f"{gitea} web", 3000)
        return token

    def start_verdaccio(self) -> str:
        packages = {name: {"access": who, "publish": "$authenticated"} for name, who in (("@corp/*", "$authenticated"), ("**", "$all"))}
        settings = {"storage": "storage", "auth": {"htpasswd": {"file": "users"}}, "uplinks": {}, "packages": packages}
        write(self.root, {"verdaccio/config.yaml": json.dumps(settings | {"max_body_size": "200mb"})})
        self.start("verdaccio", "verdaccio -c verdaccio/config.yaml -l 127.0.0.1:4873", 4873)
        user = json.dumps({"name": "dev", "password": PASSWORD})
        return str(json.loads(self.run(f"curl -fsS -X PUT --json '{user}' {VERDACCIO}-/user/org.couchdb.user:dev").stdout)["token"])

    def start_devpi(self) -> None:
        self.run(f"devpi-init --serverdir devpi --no-root-pypi --root-passwd {PASSWORD}")
        self.start("devpi", "devpi-server --serverdir devpi --offline-mode --host 127.0.0.1", 3141)
        for index in ("public", "private"):
            self.run(f"""curl -fsS -u root:{PASSWORD} -X PUT --json '{{"bases": []}}' {DEVPI}/root/{index}""")

    def configure_clients(self, npm_token: str) -> None:
        """Gives the clients their credentials. Their default registries stay the public ones, which nothing here can reach."""
        self.ask_gitea("orgs", username="oss", visibility="public")
        self.ask_gitea("orgs", username="corp", visibility="private")
        npm = [
            f"cafile={self.root}/ca.pem\nfetch-retries=0\naudit=false\nupdate-notifier=false",
            f"{VERDACCIO.removeprefix('http:')}:_authToken={npm_token}",
            f"//{GIT_HOST}/api/packages/corp/npm/:_authToken={self.token}",
        ]
        files = {
            ".npmrc": "\n".join(npm) + "\n",
            ".netrc": f"machine git.corp.example login dev password {self.token}\n",
            ".gitconfig": "[user]\nname = dev\nemail = dev@corp.example\n",
        }
        write(self.root / "home", files)
