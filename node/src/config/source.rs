//! The section `[source]`.

use std::path::PathBuf;

use quorate_engine::release::repository::Forge;
use quorate_engine::resolve::git::{Direct, ForgeHost, MirrorEnd, PublicRepository, TokenFile};
use serde::Deserialize;

/// `[source]`: where to find sources.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourceConfig {
    /// Mirrors as `PREFIX=TEMPLATE`. Repositories under the prefix are read from the template, which contains `{owner}` and
    /// `{name}`.
    pub git_mirrors: Vec<String>,
    /// When mirrors were last updated, as `[PREFIX=]TIME`. A newer release that its mirror lacks waits. Without this key, mirrors count as
    /// current, so an outdated one makes legitimate releases suspect.
    pub git_mirror_ends: Vec<MirrorEnd>,
    /// A file with one `[PREFIX=]TIME` on each line, which the mirror's update job writes. It is read again for each job.
    pub git_mirror_ends_file: Option<PathBuf>,
    /// The self-hosted git hosts that the node may clone from, as host names or URL prefixes.
    pub git_forges: Vec<Forge>,
    /// Tokens for git hosts, as `HOST=FILE`. Without a token, large hosts limit downloads, and jobs wait. Default: the host's usual
    /// variable, such as `GITHUB_TOKEN`.
    pub git_tokens: Vec<TokenFile>,
    /// Hosts on which everything that the token can read may appear in public attestations, so a wrong entry can publish private code. On
    /// other hosts, a token is used only for public repositories.
    pub git_all_public: Vec<ForgeHost>,
    /// Public repositories on self-hosted git hosts and mirrors. The node believes a host's "not found" while one of them answers. Default:
    /// the repositories that the node has read there.
    pub git_public_repositories: Vec<PublicRepository>,
    /// Whether to clone repositories that have no mirror. With `never`, their releases get no attestation. `setup` writes `clone`, and
    /// `QUORATE_GIT_DIRECT=never` overrides it.
    pub git_direct: GitDirect,
    /// An allowed-signers file for ssh-keygen. Without it, SSH signatures of tags and commits are recorded, but not verified.
    pub git_allowed_signers: Option<PathBuf>,
    /// A keyring for gpgv, for OpenPGP signatures of tags and commits.
    pub git_keyring: Option<PathBuf>,
    /// Whether to search Debian for signed source archives. `this-machine` uses `registry.deb.mirror_url` or apt's mirror.
    pub debian: DebianSource,
}

impl SourceConfig {
    /// A warning for the operator if cloning is off: why, what follows, and what to do.
    pub fn git_warning(&self) -> Option<String> {
        let remedy = match (self.git_direct, Direct::Clone.unless_forbidden()) {
            (GitDirect::Clone, Direct::Clone) => return None,
            (GitDirect::Clone, Direct::Never) => format!("unset {}", Direct::VARIABLE),
            (GitDirect::Never, Direct::Clone) => "set `source.git_direct = \"clone\"`".to_owned(),
            (GitDirect::Never, Direct::Never) => format!("set `source.git_direct = \"clone\"` and unset {}", Direct::VARIABLE),
        };
        let waiting = if self.git_mirrors.is_empty() { "that name a repository" } else { "whose repository has no mirror rule" };
        Some(format!("git cloning is off, so releases {waiting} get no result; to switch it on, {remedy}"))
    }
}

/// Whether to clone repositories that have no mirror.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GitDirect {
    /// Do not contact forges.
    #[default]
    Never,
    /// Clone from the forge.
    Clone,
}

/// Whether to search for sources in Debian.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DebianSource {
    /// Do not search in Debian.
    Off,
    /// Use the mirror that apt uses on this machine.
    #[default]
    ThisMachine,
}
