"""Private releases that a registry without upload times, or a missing token, could let pass."""

import json
import zipfile
from pathlib import Path

from company import GITEA, PASSWORD, Company, write
from laptop import AFTER_COOLDOWN
from releases import GITEA_NPM, INJECTED

MODULE = "git.corp.example/corp/tool"
GO_PROXY = f"{GITEA}/api/packages/corp/go"


def check(company: Company, project: Path) -> None:
    directory = company.root / "unusual"
    scopes = ((f"go:{MODULE}", GO_PROXY), ("npm:@team/tool", GITEA_NPM))
    tables = "".join(f'[[private]]\npackages = ["{name}"]\nregistry = "{registry}"\n' for name, registry in scopes)
    write(directory, {"quorate.toml": (project / "quorate.toml").read_text() + tables})
    publish(company)

    def status(target: str, clock: str = "", **variables: str) -> str:
        report = company.run(f"{clock} quorate scan --format json {target}", directory, code=None, GOSUMDB="off", **variables).stdout
        return str(json.loads(report)["packages"][0]["status"])

    assert status(f"go:{MODULE}@v1.0.0", QUORATE_CONFIG="/dev/null") == "error"
    assert status(f"go:{MODULE}@v1.0.0") == "fail"
    assert status("npm:@team/tool@0.9.0") == status("npm:@team/tool@0.9.0", AFTER_COOLDOWN) == "fail"
    # An honest first release is compared with its successor too, and must keep its long cooldown.
    clocks = ("", AFTER_COOLDOWN.replace("15d", "3d"), AFTER_COOLDOWN)
    assert [status("npm:@team/ledger@1.0.0", clock) for clock in clocks] == ["hold", "hold", "pass"]


def publish(company: Company) -> None:
    """Publishes a hijacked Go module, and a hijacked npm release whose version is below the only honest one."""
    checkout = company.repository("corp", "tool")
    manifest = json.dumps({"name": "@team/tool", "version": "1.0.0", "repository": f"{GITEA}/corp/tool"})
    files = {"go.mod": f"module {MODULE}\n", "tool.go": "package tool\n", "package.json": manifest, "index.js": "answer = 42\n"}
    company.commit(checkout, files)
    for command in ("git tag v1.0.0", "git push -q --tags origin main", f"npm publish --registry {GITEA_NPM}"):
        company.run(command, checkout)
    write(checkout, {"package.json": json.dumps({"name": "@team/tool", "version": "0.9.0"}), "index.js": INJECTED})
    company.run(f"npm publish --tag old --registry {GITEA_NPM}", checkout)
    with zipfile.ZipFile(company.root / "tool.zip", "w") as archive:
        for name, text in (files | {"tool.go": f"package tool\nvar {INJECTED}\n"}).items():
            archive.writestr(f"{MODULE}@v1.0.0/{name}", text)
    company.run(f"curl -fsS -u dev:{PASSWORD} --upload-file tool.zip {GO_PROXY}/upload")
