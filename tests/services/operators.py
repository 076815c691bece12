"""What operators and maintainers do in the project's directory, without any option for hosts or registries."""

import json
import re
from functools import partial
from pathlib import Path
from urllib.parse import urljoin

from company import PASSWORD, Company, wait_for, write
from laptop import AFTER_COOLDOWN
from releases import HIJACKED, HONEST, PACKAGES, PRIVATE, PUBLIC
from unusual import MAVEN, publish_parents

COORDINATOR = "http://127.0.0.1:8080"
GATE = "http://127.0.0.1:8620"
MONITORING = "127.0.0.1:9100"


def check_rebuilds(company: Company, project: Path) -> None:
    company.run("git switch -q honest", project)
    report = company.run("quorate scan --rebuild=all --machine-toolchains --format json", project, code=3).stdout
    states = [package["state"] for package in json.loads(report)["packages"] if package["status"] != "skipped"]
    assert len(states) == len(PACKAGES) and set(states) <= {"reproduced", "equivalent"}, report

    company.run(f"quorate-node attest build --machine-toolchains --out {company.root}/findings.json", project)
    assert_only_public((company.root / "findings.json").read_text())

    own = PRIVATE[-1]
    company.run("git restore .", own.checkout(company))
    company.run(f"quorate-node check --machine-toolchains --checkout {own.checkout(company)} {own.wheel(company, HONEST)}", project)


def check_node(company: Company, project: Path) -> None:
    company.run("git switch -q honest", project)
    config = f"--config {company.root}/coordinator/coordinator.toml"
    addresses = f"--address {COORDINATOR} --listen 127.0.0.1:8080 --mesh-listen 127.0.0.1:4002"
    invitation = company.run(f"quorate-coordinator setup {addresses} --no-start {config}").stdout.strip()
    company.run("sed -i s/^..private/[[Private/ quorate.toml", project)
    for directory in (project, company.root):
        assert "Private" in company.run(f"quorate-coordinator watch add {project} {config}", directory, code=2).stderr
    company.run("git restore quorate.toml", project)
    company.run(f"quorate-coordinator watch add . {config}", project)
    assert_only_public(company.run(f"quorate-coordinator watch list {config}").stdout)
    coordinator = company.start("coordinator", f"quorate-coordinator run {config}", 8080)
    company.run(f"{invitation} --name corp --dir ../../node --monitoring {MONITORING} --no-start", project)
    with (company.root / "node/node.toml").open("a") as settings:
        settings.write('\n[build]\ntoolchains = "machine"\n')
    node = company.start("node", "quorate-node run --config node/node.toml", 9100)

    def has_logged(pattern: str) -> bool:
        return re.search(pattern, (company.root / "node.log").read_text()) is not None

    for package in PUBLIC:
        for line in (f"result signed.*{package.name}@{HONEST}", f"flags a release.*{package.name}@{HIJACKED}"):
            wait_for(f"`{line}` in the node's log", partial(has_logged, line))
    assert not has_logged(f"flags a release.*@{HONEST}")
    company.run(f"curl --fail-with-body -sS http://{MONITORING}/readyz")
    # The network's owner may not know that a name is private.
    private = f"pkg:pypi/corpbilling@{HONEST}"
    company.run(f"quorate-coordinator watch add {private} {config}", company.root)
    wait_for("/readyz to name the entry", lambda: "private names" in company.run(f"curl -sS http://{MONITORING}/readyz").stdout)
    check_gradle_modules(company, project)
    check_gate(company, project)
    assert_only_public(company.run("quorate-node feed --dir node/data").stdout)
    assert not has_logged("corpbilling")
    node.terminate()
    node.wait()

    # Without the company's statement, a registry that has credentials counts as private, and the node must say so.
    (company.root / "node/company.toml").unlink()
    assert "is not followed" in company.run("quorate-node doctor --config node/node.toml").stdout
    node = company.start("node", "quorate-node run --config node/node.toml", 9100)
    wait_for("/readyz to name the list", lambda: "is not followed" in company.run(f"curl -sS http://{MONITORING}/readyz").stdout)
    node.terminate()
    coordinator.terminate()


def check_gate(company: Company, project: Path) -> None:
    command = gate_command(company, project)
    gate = company.start("gate", command, 8620)
    for package in PACKAGES:
        page = f"npm/{package.name}" if package.kind == "npm" else f"pypi/simple/{package.name}/"
        assert package.name in company.run(f"curl --fail-with-body -sS {GATE}/{page}").stdout
    assert_private_downloads(company, honest="HOLD")
    gate.terminate()
    gate.wait()
    # faketime does not pass a signal on to its child, but `timeout` sends it to both.
    gate = company.start("gate", f"timeout 600 {AFTER_COOLDOWN} {command}", 8620)
    assert_private_downloads(company, honest=None)
    gate.terminate()


def check_gradle_modules(company: Company, project: Path) -> None:
    """Requires that the gate holds a module file that sends Gradle to another jar, although its POM is honest."""
    directory = company.root / "gradle"
    table = f'[[private]]\npackages = ["maven:example.corp"]\nregistry = "{MAVEN}"\n'
    write(directory, {"quorate.toml": (project / "quorate.toml").read_text() + table})
    gate = company.start("gate", gate_command(company, directory), 8620)
    for name, files, expected in (("plain", [], "200 OK"), ("diverted", [{"url": "other.jar"}], "differs from its POM: other.jar")):
        publish_parents(company, name)
        path = f"example/corp/{name}/1.0.0/{name}-1.0.0.module"
        write(directory, {"module": json.dumps({"variants": [{"files": files}]})})
        company.run(f"curl -fsS -u dev:{PASSWORD} --upload-file module {MAVEN}/{path}", directory)
        answer = company.run(f"curl -sSi {GATE}/maven/{path}").stdout
        assert expected in answer, answer
    gate.terminate()
    gate.wait()


def gate_command(company: Company, project: Path) -> str:
    return f"env -C {project} quorate gate --policy {company.root}/node/policy.toml --server {COORDINATOR}"


def assert_private_downloads(company: Company, honest: str | None) -> None:
    """Requires that each hijacked release fails, and that each honest one has this refusal."""
    for package in PRIVATE:
        for version, refusal in ((HONEST, honest), (HIJACKED, "FAIL")):
            if package.kind == "npm":
                url = f"{GATE}/npm/{package.name}/-/{package.name.split('/')[-1]}-{version}.tgz"
            else:
                page = f"{GATE}/pypi/simple/{package.name}/"
                links = re.findall('href="([^"#]*)', company.run(f"curl -fsS {page}").stdout)
                url = urljoin(page, next(link for link in links if f"-{version}-" in link))
            status = company.run(f"curl -sS -o /dev/null -D - {url}").stdout.splitlines()[0]
            assert (f"403 quorate: {refusal}" if refusal else "200 OK") in status, f"{url}: {status}"


def assert_only_public(text: str) -> None:
    assert [package for package in PACKAGES if package.name.split("/")[-1] in text] == PUBLIC, text
