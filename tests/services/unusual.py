"""Private releases that a registry without upload times, or a missing token, could let pass."""

import json
import zipfile
from pathlib import Path

from company import GITEA, PASSWORD, Company, write
from laptop import AFTER_COOLDOWN
from releases import GITEA_NPM, INJECTED

MODULE = "git.corp.example/corp/tool"
MAVEN = f"{GITEA}/api/packages/corp/maven"
GO_PROXY = f"{GITEA}/api/packages/corp/go"


def check(company: Company, project: Path) -> None:
    directory = company.root / "unusual"
    scopes = ((f"go:{MODULE}", GO_PROXY), ("npm:@team/tool", GITEA_NPM), ("npm:@team/forked", GITEA_NPM), ("maven:example.corp", MAVEN))
    tables = "".join(f'[[private]]\npackages = ["{name}"]\nregistry = "{registry}"\n' for name, registry in scopes)
    write(directory, {"quorate.toml": (project / "quorate.toml").read_text() + tables})
    publish(company)
    publish_parents(company, "parent")

    def status(target: str, clock: str = "", **variables: str) -> str:
        report = company.run(f"{clock} quorate scan --format json {target}", directory, code=None, GOSUMDB="off", **variables).stdout
        return str(json.loads(report)["packages"][0]["status"])

    assert status(f"go:{MODULE}@v1.0.0", QUORATE_CONFIG="/dev/null") == "error"
    assert status(f"go:{MODULE}@v1.0.0") == "fail"
    assert status("npm:@team/tool@0.9.0") == status("npm:@team/tool@0.9.0", AFTER_COOLDOWN) == "fail"
    company.run("npm pkg set version=0.8.0", company.root / "checkouts/tool")
    company.run(f"npm publish --tag old --registry {GITEA_NPM}", company.root / "checkouts/tool")
    for clock in ("", AFTER_COOLDOWN):
        for version in ("0.8.0", "0.9.0"):
            assert status(f"npm:@team/tool@{version} --cache-dir ../other-cache", clock) in ("hold", "fail")
    parents = [f"pkg:maven/example.corp/parent@{version}?type=pom" for version in ("1.0.0", "1.0.1")]
    assert [status(parent, clock) for clock in ("", AFTER_COOLDOWN) for parent in parents] == ["hold", "hold", "pass", "hold"]
    # An honest first release is compared with its successor too, and must keep its long cooldown.
    clocks = ("", AFTER_COOLDOWN.replace("15d", "3d"), AFTER_COOLDOWN)
    assert [status("npm:@team/ledger@1.0.0", clock) for clock in clocks] == ["hold", "hold", "pass"]

    publish_from(company, "corp", "forked", ("1.0.0",))
    assert status("npm:@team/forked@1.0.0") == "hold"
    publish_from(company, "corp", "forked", ("1.0.1",))
    publish_from(company, "oss", "fork", ("0.1.0", "0.2.0", "2.0.0"))
    for clock in ("", AFTER_COOLDOWN):
        for version in ("0.1.0", "0.2.0", "2.0.0"):
            assert status(f"npm:@team/forked@{version} --cache-dir ../other-cache", clock) in ("hold", "fail"), version
    # This cache has seen the honest repository first.
    assert [status("npm:@team/forked@1.0.1", clock) for clock in ("", AFTER_COOLDOWN)] == ["hold", "pass"]
    company.run("git init -q", directory)
    company.commit(directory, locking("1.0.0"))
    for version, expected in (("2.0.0", "hold"), ("1.0.1", "pass")):
        write(directory, locking(version))
        assert [status(f"--since HEAD --cache-dir ../pinned-{version}", clock) for clock in ("", AFTER_COOLDOWN)] == ["hold", expected]


def locking(version: str) -> dict[str, str]:
    return {"package-lock.json": json.dumps({"lockfileVersion": 3, "packages": {"node_modules/@team/forked": {"version": version}}})}


def publish_from(company: Company, owner: str, name: str, versions: tuple[str, ...]) -> None:
    """Publishes releases of `@team/forked` that match their tags in this repository."""
    checkout = company.root / "checkouts" / name
    if not checkout.exists():
        company.repository(owner, name)
    for version in versions:
        manifest = json.dumps({"name": "@team/forked", "version": version, "repository": f"{GITEA}/{owner}/{name}"})
        company.commit(checkout, {"package.json": manifest, "index.js": f"owner = '{owner}'\n"})
        for command in (f"git tag v{version}", "git push -q --tags origin main", f"npm publish --tag any --registry {GITEA_NPM}"):
            company.run(command, checkout)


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


def publish_parents(company: Company, artifact: str) -> None:
    """Publishes an honest parent POM, and one with a plugin that its tag lacks."""
    checkout = company.repository("corp", artifact)
    for version, added in (("1.0.0", ""), ("1.0.1", "<build><plugins><plugin><artifactId>other</artifactId></plugin></plugins></build>")):
        name = f"<groupId>example.corp</groupId><artifactId>{artifact}</artifactId><version>{version}</version>"
        start = f"<project>{name}<packaging>pom</packaging><scm><url>{GITEA}/corp/{artifact}</url></scm>"
        company.commit(checkout, {"pom.xml": f"{start}</project>"})
        company.run(f"git tag v{version}", checkout)
        write(company.root, {"pom.xml": f"{start}{added}</project>"})
        company.run(f"curl -fsS -u dev:{PASSWORD} --upload-file pom.xml {MAVEN}/example/corp/{artifact}/{version}/{artifact}-{version}.pom")
    company.run("git push -q --tags origin main", checkout)
