//! The texts of `policy.toml` and `node.toml`. Pure.

use std::fmt::Write as _;
use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use quorate_engine::resolve::git::Mirror;
use quorate_proto::invitation::{Invitation, Joined, enrolment};
use quorate_proto::{OperatorId, PackageType, Purl};
use quorate_tally::Policy;
use quorate_tlog::VerifierKey;
use url::Url;

use super::allowed::Allowed;
use super::places::Places;

/// The end of a volunteer's section `[coordinator]`, and limits that suit a machine with other uses.
const VOLUNTEER: &str = "volunteer = true

[limits]
# The share of the time in which the node works, and its daily downloads (20 GiB). 0 bytes is no limit.
processor_percent = 50
download_bytes_per_day = 21474836480
";

/// The policy of a node that is in no network yet.
pub(super) fn own_policy(name: &str, operator: OperatorId) -> String {
    format!(
        "# The operators whose results this node accepts and passes on. Add others below, and restart the node.\n\
         version = 6\nthreshold = 1\n\n{}\n{}",
        quorate_tally::policy::GateRules::NEW_SECTION,
        enrolment(name, operator)
    )
}

/// The coordinator's policy as it is, with the log of the invitation if it names none.
pub(super) fn joined_policy(joined: &Joined, invitation: &Invitation) -> anyhow::Result<String> {
    let policy = Policy::parse(&joined.policy).context("reading the coordinator's policy")?;
    let mut text = format!(
        "# The policy of {}, as it was when this operator joined. The node follows the operators in its log.\n{}",
        invitation.address, joined.policy
    );
    if let Some(log) = policy.log() {
        ensure!(log.key == invitation.log, "the coordinator's policy names another log than the invitation: ask its owner");
        return Ok(text);
    }
    let log: VerifierKey = invitation.log.parse().context("reading the log's key in the invitation")?;
    let _ = write!(text, "\n[log]\norigin = {}\nkey = {}\n", quoted(log.name().as_str()), quoted(invitation.log.as_str()));
    Policy::parse(&text).context("the policy with the coordinator's log would not be valid")?;
    Ok(text)
}

/// Whether a policy names the log of this invitation.
pub(super) fn is_of_network(policy: &str, invitation: &Invitation) -> bool {
    Policy::parse(policy).is_ok_and(|policy| policy.log().is_some_and(|log| log.key == invitation.log))
}

/// What the configuration adds to the defaults.
#[derive(Default)]
pub(super) struct Wishes<'a> {
    pub(super) coordinator: Option<(&'a Invitation, &'a Joined)>,
    pub(super) is_volunteer: bool,
    pub(super) follows_requests: bool,
    pub(super) watch: &'a [Purl],
    pub(super) allowed: Allowed,
    pub(super) npm_feed: Option<&'a Url>,
    pub(super) mirrors: &'a [Mirror],
    pub(super) git_hosts: Vec<String>,
    pub(super) git_tokens: Vec<String>,
    pub(super) registries: &'a [(PackageType, Url)],
    pub(super) authorities: Option<&'a str>,
    pub(super) monitoring: Option<SocketAddr>,
}

/// The node's configuration.
pub(super) fn configuration(places: &Places, wishes: &Wishes<'_>) -> String {
    let data = |name: &str| quoted(places.data.join(name).to_string_lossy().as_ref());
    let mut text = format!(
        "# Written by `quorate-node setup`. `node.example.toml` explains every key. Restart the node after a change.\n\
         data_dir = {}\n\n[node]\nkey = {}\ncertificate = {}\npolicy = \"policy.toml\"\n",
        quoted(places.data.to_string_lossy().as_ref()),
        data("node.key"),
        data("certificate.json")
    );
    if let Some(file) = wishes.authorities {
        let _ = writeln!(text, "authorities = {}", quoted(file));
    }
    if let Some(address) = wishes.monitoring {
        let _ = write!(text, "\n[monitoring]\nlisten = \"{address}\"\n");
    }
    if let Some((invitation, joined)) = wishes.coordinator {
        let (submit, peers) = (quoted(invitation.address.as_str()), quoted(joined.mesh.clone()));
        let _ = write!(text, "\n[coordinator]\nsubmit = {submit}\n");
        let _ = writeln!(
            text,
            "# Whether the signers in the network's policy may request rebuilds.\nfollow_requests = {}",
            wishes.follows_requests
        );
        text.push_str(if wishes.is_volunteer { VOLUNTEER } else { "" });
        let _ = write!(text, "\n[mesh]\nbootstrap = {peers}\n");
    }
    if !wishes.registries.is_empty() {
        text.push_str(
            "\n# The registries of the user who ran `setup`. Without these, the node asks the package clients of its own user.\n",
        );
    }
    for (kind, address) in wishes.registries {
        let section = if *kind == PackageType::Golang { quorate_engine::go::REGISTRY } else { kind.as_str() };
        let _ = writeln!(text, "[registry.{section}]\nindex_url = {}", quoted(address.as_str()));
    }
    text.push_str("\n# Releases are held against their repositories, which are cloned unless they have a mirror.\n");
    text.push_str("[source]\ngit_direct = \"clone\"\n");
    let mirrors: Vec<_> = wishes.mirrors.iter().map(|mirror| format!("{}={}", mirror.prefix, mirror.template)).collect();
    for (key, values) in [("git_mirrors", &mirrors), ("git_forges", &wishes.git_hosts), ("git_tokens", &wishes.git_tokens)] {
        if !values.is_empty() {
            let _ = writeln!(text, "{key} = {}", quoted(values.clone()));
        }
    }
    let packages = quoted(wishes.watch.iter().map(Purl::to_string).collect::<Vec<_>>());
    let _ = write!(text, "\n# Packages whose new releases are rebuilt, such as \"pkg:pypi/click\".\n[watch]\npackages = {packages}\n");
    let _ =
        writeln!(text, "# Registries that the network may have this node follow whole, such as \"pypi\".\n{}", wishes.allowed.setting());
    if let Some(url) = wishes.npm_feed {
        let _ = writeln!(text, "\n# The database with npm's change feed.\n[watch.npm]\n{}", npm_feed_setting(url));
    }
    text
}

/// The line of the section `[watch.npm]`.
pub(super) fn npm_feed_setting(url: &Url) -> String {
    format!("changes_url = {}", quoted(url.as_str()))
}

/// A text or a list as it is written in TOML.
fn quoted(value: impl Into<toml::Value>) -> String {
    value.into().to_string()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_node::config::Config;
    use quorate_proto::SecretKey;
    use quorate_proto::invitation::Token;
    use quorate_tlog::Signer;

    use super::*;

    fn invitation() -> Invitation {
        let log = Signer::from_seed("quorate.example/log".parse().unwrap(), &[5; 32]).verifier().to_string();
        Invitation { token: Token::from_bytes([0; 16]), name: None, address: "https://quorate.example".to_owned(), log }
    }

    #[test]
    fn a_joining_node_takes_over_the_policy_and_checks_the_log_that_it_was_invited_to() {
        let operator = SecretKey::from_seed(&[1; 32]).operator_id();
        let policy = own_policy("alpha", operator);
        let joined = |policy: &str| Joined { policy: policy.to_owned(), mesh: Vec::new() };
        let text = joined_policy(&joined(&policy), &invitation()).unwrap();
        let log = Policy::parse(&text).unwrap().log().unwrap().key.clone();
        assert_eq!((text.contains(&policy), log), (true, invitation().log));
        assert!(is_of_network(&text, &invitation()) && !is_of_network(&policy, &invitation()));
        let again = joined_policy(&joined(&text), &invitation()).unwrap();
        assert_eq!(again.matches("[log]").count(), 1);
        let other = Invitation { log: Signer::from_seed("x.example".parse().unwrap(), &[6; 32]).verifier().to_string(), ..invitation() };
        assert!(joined_policy(&joined(&text), &other).is_err());
    }

    #[test]
    fn the_configuration_is_valid_and_names_what_was_asked_for() {
        let dir = tempfile::tempdir().unwrap();
        let places = Places::choose(Some(&dir.path().join("a \"node\""))).unwrap();
        places.make_folders().unwrap();
        let joined = Joined { policy: String::new(), mesh: vec!["/ip4/192.0.2.1/tcp/4001".to_owned()] };
        let (invitation, watch) = (invitation(), ["pkg:pypi/click".parse().unwrap()]);
        let registries = [
            (PackageType::Npm, "https://registry.example/npm/".parse().unwrap()),
            (PackageType::Golang, "https://registry.example/go".parse().unwrap()),
        ];
        let wishes = Wishes { coordinator: Some((&invitation, &joined)), watch: &watch, registries: &registries, ..Wishes::default() };
        let text = configuration(&places, &wishes);
        std::fs::write(places.config(), text).unwrap();
        let config = Config::load(&places.config()).unwrap();
        let found = config.registry.by_type();
        assert_eq!([&found["npm"], &found["golang"]], ["https://registry.example/npm/", "https://registry.example/go"]);
        assert_eq!((config.data_dir, config.node.policy), (places.data.clone(), places.settings.join("policy.toml")));
        assert_eq!(config.coordinator.submit.as_deref(), Some("https://quorate.example"));
        assert_eq!((config.mesh.bootstrap.len(), config.watch.packages.as_slice()), (1, watch.as_slice()));
        std::fs::write(places.config(), configuration(&places, &Wishes::default())).unwrap();
        assert!(Config::load(&places.config()).unwrap().coordinator.submit.is_none());
    }
}
