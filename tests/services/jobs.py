"""Runs the workflows that `quorate init` wrote, under act and gitlab-ci-local."""

import json
import os
import re
from pathlib import Path

from company import GIT_HOST, GITEA, Company, write
from laptop import AFTER_COOLDOWN
from releases import PACKAGES

# Not every machine can download GitHub's own actions, so these scripts stand in for them unless QUORATE_TEST_ACTIONS is set.
STAND_INS = {
    "checkout": f"git init -q . && git remote add origin {GITEA}/corp/app && git fetch -q --depth 1 origin $GITHUB_SHA && "
    "git checkout -q FETCH_HEAD",
    "cache/restore": "[ ! -d ~/kept ] || cp -aT ~/kept ${{ inputs.path }}",
    "cache/save": "cp -afT ${{ inputs.path }} ~/kept",
}


def variables(company: Company, *, is_later: bool) -> dict[str, str]:
    """Returns the environment of a runner, which lacks the user's own settings. Only Quorate's clock can be later."""
    write(company.root, {"clock/quorate": f'#!/bin/sh\nexec {AFTER_COOLDOWN * is_later} {company.programs}/quorate "$@"\n'})
    (company.root / "clock/quorate").chmod(0o755)
    return {"PATH": f"{company.root}/clock:{company.variables['PATH']}", "QUORATE_CONFIG": "/dev/null", "ACT_DISABLE_VERSION_CHECK": "1"}


def replaced_actions(company: Company, project: Path) -> str:
    directory = Path(os.environ.get("QUORATE_TEST_ACTIONS") or company.root / "actions")
    for name, script in STAND_INS.items():
        action = {"name": name, "inputs": {"path": {}}, "runs": {"using": "composite", "steps": [{"shell": "bash", "run": script}]}}
        write(company.root / "actions", {f"{name}/action.yml": json.dumps(action)})
    text = (project / ".github/workflows/quorate.yml").read_text() + (project / "../quorate/deploy/github/action.yml").read_text()
    used = set(re.findall(r"uses: actions/(\w+)\S*@(\w+)", text))
    return " ".join(f"--local-repository actions/{name}@{commit}={directory / name}" for name, commit in used)


def check_github(company: Company, project: Path) -> None:
    company.run("actionlint", project)
    company.run("zizmor --offline .github/workflows", project)
    shallow = company.root / "shallow"
    company.run(f"git clone -q --depth 1 --branch honest {GITEA}/corp/app {shallow}")
    company.run(f"{project}/../quorate/deploy/github/base", shallow, GITHUB_EVENT_NAME="schedule", GITHUB_SERVER_URL=GITEA)
    assert company.run("git rev-list --count HEAD", shallow).stdout == "2\n", "a scheduled job needs the history of its pins"
    options = [
        f"-P ubuntu-24.04=-self-hosted --container-daemon-socket - --github-instance {GIT_HOST} --no-skip-checkout",
        f"--cache-server-addr 127.0.0.1 --artifact-server-addr 127.0.0.1 --env GITHUB_API_URL={GITEA}/api/v1",
        f"-s GITHUB_TOKEN={company.token} -s QUORATE_GIT_TOKENS={GIT_HOST}={company.token} -e {company.root}/event.json",
        replaced_actions(company, project),
    ]
    # The merge queue comes first, because it must pass with an empty cache. The last run needs the first sightings of an earlier one.
    for event, branch, is_later, outcome in (
        ("merge_group", "honest", False, "Scan passed"),
        ("merge_group", "hijacked", False, f"{len(PACKAGES)} failed"),
        ("pull_request", "honest", False, f"{len(PACKAGES)} on hold"),
        ("pull_request", "hijacked", True, f"{len(PACKAGES)} failed"),
        ("pull_request", "honest", True, f"{len(PACKAGES)} passed"),
    ):
        company.run(f"git switch -q {branch}", project)
        base, head = company.run("git rev-parse main HEAD", project).stdout.split()
        details = {"base_sha": base, "base": {"sha": base, "ref": "main"}, "head": {"sha": head, "ref": branch}}
        write(company.root, {"event.json": json.dumps({event: details, "number": 1, "repository": {"default_branch": "main"}})})
        code = 0 if "passed" in outcome else 1
        log = company.run(f"act {event} {' '.join(options)}", project, code=code, **variables(company, is_later=is_later)).stdout
        assert outcome in log, log


def check_gitlab(company: Company, project: Path) -> None:
    base = company.run("git rev-parse main", project).stdout.strip()
    given = [
        "CI_PIPELINE_SOURCE=merge_request_event",
        f"CI_MERGE_REQUEST_DIFF_BASE_SHA={base}",
        f"QUORATE_GIT_TOKENS={GIT_HOST}={company.token}",
    ]
    command = "gitlab-ci-local --force-shell-executor --shell-isolation " + " ".join(f"--variable {pair}" for pair in given)
    for branch, is_later, outcome in (("honest", False, "on hold"), ("hijacked", True, "failed"), ("honest", True, "passed")):
        company.run(f"git switch -q {branch}", project)
        log = company.run(command, project, code=0 if outcome == "passed" else 1, **variables(company, is_later=is_later)).stdout
        assert f"{len(PACKAGES)} {outcome}" in log, log
