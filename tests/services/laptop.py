"""What a developer does: `quorate init`, one edit, and scans without options."""

import json
import re
import shutil
import time
from pathlib import Path

from company import GIT_HOST, Company, write
from releases import BASE, HIJACKED, HONEST, INJECTED, PACKAGES, PRIVATE, PUBLIC, lock

# The packages are new, so their releases have the longest cooldown.
AFTER_COOLDOWN = "faketime --exclude-monotonic -m -f +15d"


def set_up(company: Company) -> Path:
    """Returns a project with the branches `main`, `honest` and `hijacked`."""
    copy = company.repository("corp", "quorate")
    for service in ("github", "gitlab"):
        shutil.copytree(Path(__file__).resolve().parents[2] / "deploy" / service, copy / "deploy" / service)
    company.commit(copy, {})
    company.run("git push -q origin main", copy)

    project = company.repository("corp", "app")
    lock(company, project, BASE)
    company.run("quorate init", project)
    company.run("quorate init --ci gitlab", project)
    settings = (project / "quorate.toml").read_text() + "[registries]\n"
    settings += "".join(f'{package.kind} = "{package.registry}"\n' for package in PUBLIC)
    for package in PRIVATE:
        settings += f'[[private]]\npackages = ["{package.kind}:{package.name}"]\nregistry = "{package.registry}"\n'
    company.commit(project, {"quorate.toml": settings})
    for branch, version in (("honest", HONEST), ("hijacked", HIJACKED)):
        company.run(f"git switch -q -c {branch} main", project)
        lock(company, project, version)
        company.commit(project, {})
    company.run("git push -q --all origin", project)
    write(company.root, {"token": company.token, "home/.config/quorate/quorate.toml": f'git.tokens."{GIT_HOST}" = "{company.root}/token"'})
    return project


def check(company: Company, project: Path) -> None:
    def decisions(code: int, clock: str = "", **variables: str) -> list[str]:
        report = company.run(f"{clock} quorate scan --format json", project, code=code, **variables).stdout
        return sorted(package["status"] for package in json.loads(report)["packages"] if package["status"] != "skipped")

    company.run("git switch -q honest", project)
    assert decisions(3) == ["hold"] * len(PACKAGES)
    assert decisions(0, AFTER_COOLDOWN) == ["pass"] * len(PACKAGES)

    company.run("git switch -q hijacked", project)
    for tokens in ("", f"{GIT_HOST}=expired"):
        without_access = {"QUORATE_CONFIG": "/dev/null", "QUORATE_GIT_TOKENS": tokens, "QUORATE_CACHE_DIR": f"{company.root}/other-cache"}
        found = decisions(1, AFTER_COOLDOWN, QUORATE_OLD_FINDINGS="block", **without_access)
        assert found == ["error"] * len(PRIVATE) + ["fail"] * len(PUBLIC), found
    assert decisions(1) == decisions(1, AFTER_COOLDOWN, QUORATE_OLD_FINDINGS="block") == ["fail"] * len(PACKAGES)
    # `quorate init` makes an old finding a warning, but only for a public package whose registry states upload times, which devpi does not.
    old = [package for package in PUBLIC if package.kind == "npm"]
    assert decisions(1, AFTER_COOLDOWN) == ["fail"] * (len(PACKAGES) - len(old)) + ["warn"] * len(old)
    screen = company.run("quorate scan --since main", project, code=1).stdout
    diffs = re.findall("quorate diff .*", screen)
    searches = re.findall("echo .* --against affected.txt", screen)
    assert len(diffs) == len(searches) == len(PACKAGES), screen
    for diff, search in zip(diffs, searches, strict=True):
        assert INJECTED in company.run(diff, project).stdout, diff
        company.run(f'sh -c "{search}"', project, code=1)
    (project / "affected.txt").unlink()

    # The second scan of a CI job has no token, and reuses the lists of tags that the first one has fetched.
    again = f"quorate scan --refresh npm:{PRIVATE[0].name}@{HONEST} --cache-dir {company.root}/job-cache"
    began = str(int(time.time()))
    company.run(again, project, code=3)
    for since, label in ((began, "HOLD"), ("", "ERROR")):
        assert label in company.run(again, project, code=3, QUORATE_CONFIG="/dev/null", QUORATE_LISTED_SINCE=since).stdout

    # The cache now has the private repositories, but a package that is not listed as private must not reach them.
    settings = (project / "quorate.toml").read_text()
    write(project, {"quorate.toml": settings.replace(PRIVATE[0].name, "@corp/other")})
    assert "[[private]]" in company.run(f"{AFTER_COOLDOWN} quorate scan npm:{PRIVATE[0].name}@{HIJACKED}", project, code=3).stdout
    write(project, {"quorate.toml": settings})
