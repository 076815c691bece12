//! Which host gets the job's token, and when it is sent without asking whether a repository is public.

use quorate_tests::ci::{PullRequest, Runner};

use super::{COMMENT, Machine, QUORATE};

const PUBLIC_GITHUB: &str = "https://github.com";
const ENTERPRISE: &str = "https://forge.example";
const ALL_PUBLIC: &str = "--git-all-public";

fn on(machine: &Machine, server: &str, visibility: &str) -> Runner<'static> {
    machine.runner().context("github.server_url", server).context("github.event.repository.visibility", visibility)
}

#[test]
fn the_action_and_the_publishing_workflows_give_the_token_only_to_their_own_server() {
    let machine = Machine::new();
    machine.program("quorate-node", &format!("[ \"$1\" = check ] || exit 0\n{QUORATE}"));
    for (server, visibility, all_public) in [
        (PUBLIC_GITHUB, "public", Some("github.com")),
        (PUBLIC_GITHUB, "private", None),
        (PUBLIC_GITHUB, "internal", None),
        (PUBLIC_GITHUB, "", None),
        (ENTERPRISE, "public", None),
    ] {
        let runner = on(&machine, server, visibility);
        runner.action("deploy/github", &[]);
        for registry in ["cargo", "npm", "pypi"] {
            runner.workflow(&format!("deploy/github/publish-{registry}.yml"), "check");
        }
        let scans = machine.scans();
        assert_eq!(scans.len(), 4, "{scans:?}");
        for scan in scans {
            assert_eq!([scan.server_token.as_str(), scan.other_tokens.as_str()], [PullRequest::TOKEN, ""], "{server}: {scan:?}");
            assert_eq!(scan.value(ALL_PUBLIC), all_public, "{server}, {visibility}: {scan:?}");
        }
    }
}

#[test]
fn a_token_that_may_read_private_repositories_is_not_sent_for_every_repository() {
    let machine = Machine::new();
    let public = || on(&machine, PUBLIC_GITHUB, "public");
    public().action("deploy/github", &[("token", "personal")]);
    public().variable("GH_TOKEN", "personal").action("deploy/github", &[]);
    public().action("deploy/github", &[("arguments", "--git-token=github.com=personal.token")]);
    // Without a token, the scan may use the one that `gh` has stored on the runner.
    public().action("deploy/github", &[("token", "")]);
    assert_eq!(machine.scans().iter().map(|scan| scan.count(ALL_PUBLIC)).collect::<Vec<_>>(), [0; 4]);

    public().action("deploy/github", &[COMMENT]);
    let scans: Vec<_> = machine.scans().iter().map(|scan| (scan.has_token(), scan.count(ALL_PUBLIC))).collect();
    assert_eq!(scans, [(true, 1), (false, 0)]);
}

#[test]
fn on_an_enterprise_server_only_another_token_is_left_for_the_public_github() {
    let machine = Machine::new();
    for (value, expected) in [(PullRequest::TOKEN, ""), ("of-the-input", ""), ("for-the-public", "for-the-public")] {
        on(&machine, ENTERPRISE, "private").variable("GH_TOKEN", value).action("deploy/github", &[("token", "of-the-input")]);
        let scan = machine.only_scan();
        assert_eq!([scan.server_token.as_str(), scan.other_tokens.as_str()], ["of-the-input", expected], "{value}");
    }
}
