"""Publishes honest and hijacked releases with npm and twine, and locks them in a project."""

import hashlib
import json
from dataclasses import dataclass
from pathlib import Path

from company import DEVPI, GITEA, PASSWORD, VERDACCIO, Company, write

BASE, HONEST, HIJACKED = "1.0.0", "1.1.0", "1.1.1"
# It stands for malware, and is harmless in both languages.
INJECTED = 'injected = "this line is in no commit"'
GITEA_NPM = f"{GITEA}/api/packages/corp/npm/"

PYPROJECT = """\
[build-system]
requires = ["flit_core"]
build-backend = "flit_core.buildapi"
[project]
name = "{name}"
version = "{version}"
description = "A test package"
urls.Source = "{source}"
"""


@dataclass(frozen=True)
class Package:
    kind: str
    name: str
    registry: str
    is_private: bool

    def checkout(self, company: Company) -> Path:
        return company.root / "checkouts" / self.name.split("/")[-1]

    def wheel(self, company: Company, version: str) -> Path:
        return self.checkout(company) / f"dist/{self.name}-{version}-py2.py3-none-any.whl"

    def publish(self, company: Company) -> None:
        owner, repository = "corp" if self.is_private else "oss", self.checkout(company).name
        checkout = company.repository(owner, repository)
        source = f"{GITEA}/{owner}/{repository}"
        for version in (BASE, HONEST, HIJACKED):
            if self.kind == "npm":
                code, manifest = "index.js", {"package.json": json.dumps({"name": self.name, "version": version, "repository": source})}
            else:
                code, manifest = f"{self.name}.py", {"pyproject.toml": PYPROJECT.format(name=self.name, version=version, source=source)}
            files = manifest | {code: f"answer = {41 if version == BASE else 42}\n", ".gitignore": "dist\n"}
            if version == HIJACKED:
                # A stolen registry token gives no access to the repository.
                write(checkout, files | {code: f"{files[code]}{INJECTED}\n"})
            else:
                company.commit(checkout, files)
                company.run(f"git tag v{version}", checkout)
            company.run(f"npm publish --registry {self.registry}" if self.kind == "npm" else "python3 -m flit_core.wheel", checkout)
        company.run("git push -q --tags origin main", checkout)
        if self.kind == "pypi":
            upload(company, self.registry, f"{checkout}/dist/*")


PACKAGES = [
    Package("npm", "tidy", VERDACCIO, is_private=False),
    Package("npm", "@corp/payroll", VERDACCIO, is_private=True),
    Package("npm", "@team/ledger", GITEA_NPM, is_private=True),
    Package("pypi", "wordy", f"{DEVPI}/root/public/+simple/", is_private=False),
    Package("pypi", "corpbilling", f"{DEVPI}/root/private/+simple/", is_private=True),
    Package("pypi", "corpstaff", f"{GITEA}/api/packages/corp/pypi/simple/", is_private=True),
]
PUBLIC = [package for package in PACKAGES if not package.is_private]
PRIVATE = [package for package in PACKAGES if package.is_private]


def upload(company: Company, index: str, files: str) -> None:
    user = "dev" if index.startswith(GITEA) else "root"
    company.run(f"twine upload -u {user} -p {PASSWORD} --repository-url {index.rsplit('/', 2)[0]}/ {files}")


def lock(company: Company, project: Path, version: str) -> None:
    """Makes the project depend on this version of every package."""
    dependencies = {package.name: version for package in PACKAGES if package.kind == "npm"}
    wheels = {package.name: package.wheel(company, version).read_bytes() for package in PACKAGES if package.kind == "pypi"}
    pins = [f"{name}=={version} --hash=sha256:{hashlib.sha256(wheel).hexdigest()}\n" for name, wheel in wheels.items()]
    files = {
        "package.json": json.dumps({"name": "app", "dependencies": dependencies}),
        ".npmrc": f"registry={VERDACCIO}\n@team:registry={GITEA_NPM}\n",
        "requirements.txt": "".join(pins),
    }
    write(project, files)
    company.run("npm install --package-lock-only", project)
